import type { Connection, Network } from '../../src/base/ports/network.ts';
import { encodeFrame, FrameReader, oldestVersion } from '../../src/raft/transport/frames.ts';
import { maxGreetingBytes } from '../../src/raft/transport/limits.ts';

const understands = encodeFrame({ kind: 'understands', newest: oldestVersion });

/**
 * The network of a program that only speaks the version of the protocol before this one. It rejects a connection whose greeting
 * is newer, and sends no such greeting. The table of frames has the other differences. Pieces must arrive as they were written.
 */
export function versionBefore(network: Network): Network {
  return {
    listen: (address, accept, done) =>
      network.listen(
        address,
        (connection) => {
          const isTooNew = greetingCheck();
          const observe: Connection['observe'] = (events) =>
            connection.observe({
              ...events,
              received: (bytes) => {
                if (!isTooNew(bytes)) return events.received(bytes);
                connection.write(understands);
                connection.close();
              },
            });
          accept(changed(connection, { observe }));
        },
        done,
      ),
    connect: (address, events) => {
      const isTooNew = greetingCheck();
      const connection = network.connect(address, events);
      const write: Connection['write'] = (...parts) => {
        if (!isTooNew(...parts)) return connection.write(...parts);
        events.received(understands);
        connection.close();
      };
      return changed(connection, { write });
    },
  };
}

function changed(connection: Connection, change: Partial<Connection>): Connection {
  return {
    get peerNames() {
      return connection.peerNames;
    },
    get bufferedBytes() {
      return connection.bufferedBytes;
    },
    observe: (events) => connection.observe(events),
    write: (...parts) => connection.write(...parts),
    close: () => connection.close(),
    ...change,
  };
}

/** Tells of the first piece of a connection, which is the greeting, whether it is too new. */
function greetingCheck(): (...pieces: readonly Uint8Array[]) => boolean {
  let isFirst = true;
  return (piece) => {
    if (!isFirst || piece === undefined) return false;
    isFirst = false;
    const reader = new FrameReader(maxGreetingBytes);
    reader.push(piece);
    const frame = reader.next();
    return frame?.kind === 'hello' && frame.version > oldestVersion;
  };
}
