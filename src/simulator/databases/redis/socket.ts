import { ChaosError } from '../../../base/errors.ts';
import type { Address } from '../../../base/ports/network.ts';
import type { Socket } from '../../../base/ports/sockets.ts';
import type { OpenStream } from './wasi.ts';

/** A connection exposed to a program as a non-blocking open file. */
export interface OpenConnection extends OpenStream {
  readonly local: Address;
  readonly remote: Address;
  /**
   * Whether a read would return immediately, because data is available or the connection has
   * closed.
   */
  readonly canRead: boolean;
  readonly canWrite: boolean;
}

/**
 * Wraps an accepted socket as an open file. `onReady` is called when it becomes readable or
 * writable.
 */
export function wrapSocket(socket: Socket, onReady: () => void): OpenConnection {
  const received: Uint8Array[] = [];
  let hasEnded = false;
  let failure: ChaosError | null = null;
  let isClosed = false;

  socket.observe({
    opened: () => undefined,
    received: (bytes) => {
      received.push(bytes);
      onReady();
    },
    ended: () => {
      hasEnded = true;
      onReady();
    },
    drained: () => {
      if (isClosed) {
        socket.close();
      } else {
        onReady();
      }
    },
    failed: (error) => {
      failure = error;
      onReady();
    },
  });

  return {
    local: socket.local,
    remote: socket.remote,
    get canRead() {
      return received.length > 0 || hasEnded || failure !== null;
    },
    get canWrite() {
      return socket.bufferedBytes === 0 || failure !== null;
    },
    read: (length) => {
      const next = received.shift();
      if (next === undefined) {
        if (failure !== null) {
          throw failure;
        }
        if (hasEnded) {
          return new Uint8Array(0);
        }
        throw new ChaosError('EAGAIN', 'no data available');
      }
      if (next.length > length) {
        received.unshift(next.subarray(length));
      }
      return next.subarray(0, length);
    },
    write: (bytes) => {
      if (failure !== null) {
        throw failure;
      }
      if (socket.bufferedBytes > 0) {
        throw new ChaosError('EAGAIN', 'the send buffer is full');
      }
      socket.write(bytes);
      return bytes.length;
    },
    close: () => {
      isClosed = true;
      // Like a real kernel, still send any data written before the socket was closed.
      if (failure !== null) {
        return;
      }
      if (socket.bufferedBytes > 0) {
        socket.end();
      } else {
        socket.close();
      }
    },
  };
}
