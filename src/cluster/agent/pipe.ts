import { type ClientHttp2Stream, constants, type ServerHttp2Stream } from 'node:http2';
import type { Socket } from 'node:net';
import { Duplex, type Readable, type Writable } from 'node:stream';

/** Joins two streams into one that reads from the first and writes to the second. */
export function duplexOf(readable: Readable, writable: Writable): Duplex {
  // Node.js documents this form, but its type definitions allow only a pair of web streams.
  return Duplex.from({ readable, writable } as unknown as Duplex);
}

/**
 * Pipes a socket and an HTTP/2 stream to each other. A graceful close is propagated as a graceful
 * close, and anything else as a reset.
 */
export function pipeBothWays(socket: Socket, stream: ClientHttp2Stream | ServerHttp2Stream): void {
  socket.setNoDelay(true);
  socket.pipe(stream);
  stream.pipe(socket);
  // Errors can be ignored, because both the socket and the stream emit `close` after an error.
  for (const end of [socket, stream]) {
    end.on('error', () => undefined);
  }
  socket.on('close', (failed) => {
    if (failed) {
      stream.close(constants.NGHTTP2_CONNECT_ERROR);
    }
  });
  stream.on('close', () => {
    if (stream.rstCode !== constants.NGHTTP2_NO_ERROR) {
      socket.resetAndDestroy();
    }
  });
}
