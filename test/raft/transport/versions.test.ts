import { describe, expect, it } from 'vitest';
import { ByteWriter } from '../../../src/base/bytes.ts';
import type { Connection } from '../../../src/base/ports/network.ts';
import { checksum } from '../../../src/raft/checksum.ts';
import { encodeFrame, type Frame, FrameReader, protocolVersion } from '../../../src/raft/transport/frames.ts';
import { maxFrameBytes } from '../../../src/raft/transport/limits.ts';
import { type MemoryWorld, memoryWorld } from '../../../src/simulator/world/world.ts';
import { hello, pass, port, start } from './peers.ts';

/** The response of node b to a hello that is written by the test and not by a node. */
async function replies(
  world: MemoryWorld,
  from: string,
  hello: Uint8Array,
): Promise<(Frame | { readonly kind: 'closed' })[]> {
  const { network } = world.host(from).start();
  const received: (Frame | { readonly kind: 'closed' })[] = [];
  const reader = new FrameReader(maxFrameBytes);
  const connection = network.connect(
    { host: 'b', port },
    {
      opened: () => connection.write(hello),
      received: (chunk) => {
        reader.push(chunk);
        for (let item = reader.next(); item !== null; item = reader.next()) {
          received.push(item);
        }
      },
      closed: () => void received.push({ kind: 'closed' }),
    },
  );
  await pass(world, 100);
  return received;
}

describe('the version of a connection', () => {
  it('is that of the hello', async () => {
    const world = memoryWorld(1);
    start(world, 'b', ['a']);
    const [first, second] = await replies(world, 'one', encodeFrame(hello));
    expect([first, second?.kind]).toEqual([{ kind: 'understands', newest: protocolVersion }, 'pong']);
  });

  it('is refused if it is older', async () => {
    const world = memoryWorld(1);
    const b = start(world, 'b', ['a']);
    const older = protocolVersion - 1;
    expect(await replies(world, 'one', encodeFrame({ ...hello, version: older }))).toEqual([{ kind: 'closed' }]);
    expect(b.noticed).toEqual([expect.stringContaining(`protocol version ${older}`)]);
  });

  it('is announced to a newer peer, without a notice', async () => {
    const world = memoryWorld(1);
    const b = start(world, 'b', ['a']);
    const body = new ByteWriter()
      .u8(0)
      .u32(protocolVersion + 1)
      .text('whatever a later program says')
      .finish();
    const hello = new ByteWriter().u32(body.length).u32(checksum(body)).raw(body).finish();
    expect(await replies(world, 'one', hello)).toEqual([
      { kind: 'understands', newest: protocolVersion },
      { kind: 'closed' },
    ]);
    expect(b.noticed).toEqual([]);
  });

  it('is too old for a connection if neither program understands that of the other', async () => {
    const world = memoryWorld(1);
    const { network } = world.host('b').start();
    const accept = (connection: Connection) =>
      connection.observe({
        opened: () => {},
        received: () => connection.write(encodeFrame({ kind: 'understands', newest: protocolVersion - 1 })),
        closed: () => {},
      });
    network.listen({ host: 'b', port }, accept, () => {});
    const a = start(world, 'a', ['b']);
    await pass(world, 1000);
    expect(a.noticed).toEqual([
      `cannot connect to b at b:7000: its protocol version is too old. Upgrade it to a release that supports version ${protocolVersion}`,
    ]);
  });
});
