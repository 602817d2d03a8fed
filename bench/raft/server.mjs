/**
 * The node that compare.mjs measures: the library's public API behind a minimal
 * client protocol (raft-client.mjs). It is forked with its settings, reports its status to its
 * parent on request, and exits with the parent.
 */
import { createServer } from 'node:net';
import { crc32 } from 'node:zlib';
import { Raft } from '#dist/raft/index.js';
import { requestHeaderBytes, responseBytes } from './raft-client.mjs';

const { id, peers, path, clientPort, config } = JSON.parse(process.argv[2]);

/** A constant-size state: the number of delivered messages and their CRC-32. */
const counter = {
  count: 0,
  hash: 0,
  apply: ({ payload }) => {
    counter.hash = crc32(payload, counter.hash);
    counter.count += 1;
  },
  snapshot: () => {
    const bytes = new Uint8Array(12);
    const view = new DataView(bytes.buffer);
    view.setFloat64(0, counter.count);
    view.setUint32(8, counter.hash);
    return bytes;
  },
  restore: async (snapshot) => {
    const bytes = await snapshot.bytes();
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    counter.count = view.getFloat64(0);
    counter.hash = view.getUint32(8);
  },
};

const raft = new Raft({ self: id, clusterId: 'bench', peers, path, stateMachine: counter, ...config });
await raft.start();

const server = createServer({ noDelay: true }, serve);
server.listen(clientPort, '127.0.0.1', () => process.send('ready'));

process.on('message', () => {
  const { role, term } = raft.status();
  process.send({ role, term });
});
process.on('disconnect', () => process.exit());
process.once('SIGTERM', () => raft.stop().then(() => process.exit()));

/** Broadcasts each request of a connection. `needed` is the bytes that the next one must have. */
function serve(socket) {
  let chunks = [];
  let length = 0;
  let needed = requestHeaderBytes;

  socket.on('error', () => socket.destroy());
  socket.on('data', (chunk) => {
    chunks.push(chunk);
    length += chunk.length;
    if (length < needed) {
      return;
    }

    const bytes = chunks.length === 1 ? chunk : Buffer.concat(chunks);
    let at = 0;
    for (;;) {
      needed = requestHeaderBytes;
      if (bytes.length - at >= needed) {
        needed += bytes.readUInt32BE(at + 4);
      }
      if (bytes.length - at < needed) {
        break;
      }
      respond(socket, bytes.readUInt32BE(at), bytes.subarray(at + requestHeaderBytes, at + needed));
      at += needed;
    }
    chunks = at === bytes.length ? [] : [bytes.subarray(at)];
    length = bytes.length - at;
  });
}

function respond(socket, number, payload) {
  const reply = (ok, position) => {
    const bytes = Buffer.allocUnsafe(responseBytes);
    bytes.writeUInt32BE(number, 0);
    bytes[4] = ok ? 1 : 0;
    bytes.writeDoubleBE(position, 5);
    socket.write(bytes);
  };
  raft.broadcast(payload).then(
    (position) => reply(true, position),
    () => reply(false, 0),
  );
}
