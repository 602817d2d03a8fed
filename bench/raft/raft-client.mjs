import { connect } from 'node:net';

/**
 * A client of server.mjs with one connection and one broadcast in flight.
 *
 *   request: its number (u32) | length (u32) | payload
 *   response: the request's number (u32) | ok (u8) | position (f64)
 */
export const requestHeaderBytes = 8;
export const responseBytes = 13;

export function raftClient({ host, port }, _name, payload, { opened, onResponse, broken }) {
  const socket = connect({ host, port, noDelay: true });
  const request = Buffer.alloc(requestHeaderBytes + payload.length);
  request.writeUInt32BE(payload.length, 4);
  request.set(payload, requestHeaderBytes);
  let number = 0;
  let left = Buffer.alloc(0);

  socket.on('connect', opened);
  socket.on('error', broken);
  socket.on('close', () => broken(new Error(`the server at ${port} closed the connection`)));
  socket.on('data', (/** @type {Buffer<ArrayBuffer>} */ chunk) => {
    const bytes = left.length === 0 ? chunk : Buffer.concat([left, chunk]);
    if (bytes.length < responseBytes) {
      left = bytes;
      return;
    }
    left = bytes.subarray(responseBytes);
    if (bytes.readUInt32BE(0) !== number) {
      broken(new Error('response does not match the request'));
    } else {
      onResponse(bytes[4] === 1);
    }
  });
  return {
    send: () => {
      number += 1;
      request.writeUInt32BE(number, 0);
      // Nobody reads the bytes after the write: with one request in flight they have left before
      // the response comes.
      socket.write(request);
    },
    close: () => {
      socket.removeAllListeners('close');
      socket.destroy();
    },
  };
}
