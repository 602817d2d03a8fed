import type { Connection } from '../../src/base/ports/network.ts';
import type { Frame } from '../../src/raft/transport/frames.ts';
import type { MemoryWorld } from '../../src/simulator/world/world.ts';
import { bytesOf, port } from './peers.ts';

/** A client that connects to b over the in-memory network. */
export function probe(world: MemoryWorld, host = 'elsewhere') {
  const { network } = world.host(host).start();
  return (...frames: Frame[]): { readonly connection: Connection; open: boolean; heard: number } => {
    const connection = network.connect(
      { host: 'b', port },
      {
        opened: () => {
          if (frames.length > 0) {
            connection.write(bytesOf(...frames));
          }
        },
        received: (bytes) => {
          visit.heard += bytes.length;
        },
        closed: () => {
          visit.open = false;
        },
      },
    );
    const visit = { connection, open: true, heard: 0 };
    return visit;
  };
}
