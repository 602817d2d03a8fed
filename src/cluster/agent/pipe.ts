import { type ClientHttp2Stream, constants, type ServerHttp2Stream } from 'node:http2';
import type { Socket } from 'node:net';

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
