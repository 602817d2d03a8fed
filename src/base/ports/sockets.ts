import type { ChaosError, Outcome } from '../errors.ts';
import type { Address } from './network.ts';

/**
 * Kernel-style TCP sockets, which back the simulated `node:net`. Programs written for this project
 * use the simpler `Network` interface in network.ts.
 */
export interface Sockets {
  /**
   * Listens on a port of this host; port 0 selects a free one. Fails with `EADDRINUSE` if the port
   * is in use. If `scope` is `local`, only programs on the same host can connect. Closing the
   * listener leaves accepted sockets open.
   *
   * These ports are separate from those of the `Network` interface, so both can listen on the same
   * number.
   */
  listen(
    port: number,
    accept: (socket: Socket) => void,
    scope?: 'everywhere' | 'local',
  ): Outcome<{
    readonly port: number;
    close(): void;
  }>;
  /**
   * Starts connecting to a host and later reports `opened` or `failed`. A program can always reach
   * its own host by name within microseconds, regardless of link faults.
   */
  connect(address: Address, events: SocketEvents): Socket;
}

/**
 * One end of a connection. The byte stream is reliable: lost bytes are retransmitted, and later
 * bytes wait for them. The two kernels buffer up to 128 KiB per direction; anything beyond that is
 * buffered by the writer.
 */
export interface Socket {
  /** The host name and port of this end (`local`) and of the peer (`remote`). */
  readonly local: Address;
  readonly remote: Address;
  /**
   * The number of written bytes that the kernel has not yet accepted. If it is nonzero, the writer
   * should wait for `drained`.
   */
  readonly bufferedBytes: number;
  /** Sets the event handlers of an accepted socket. Must be called within `accept`. */
  observe(events: SocketEvents): void;
  /** Writes bytes. The caller must not modify them afterwards. */
  write(bytes: Uint8Array): void;
  /**
   * Half-closes the connection once all pending writes have been sent. The socket can still
   * receive.
   */
  end(): void;
  /** Stops reading. The peer can keep writing until the kernel buffers are full. */
  pause(): void;
  resume(): void;
  /**
   * Sets TCP keepalive, or turns it off with null. After `idleMs` without a segment from the peer,
   * the kernel probes it. The socket fails with `ECONNRESET` if the peer's host has forgotten the
   * connection, and with `ETIMEDOUT` after ten unanswered probes, one second apart.
   */
  setKeepAlive(idleMs: number | null): void;
  /**
   * Closes the socket in both directions. This end receives no further events, and bytes that the
   * kernel has not yet accepted are lost. The peer gets `ECONNRESET` if `mode` is `reset` or if
   * this end has unread data. Otherwise the peer gets `ended`, followed by an error if it writes
   * again.
   */
  close(mode?: 'reset'): void;
}

export interface SocketEvents {
  opened(): void;
  /**
   * Delivers the next chunk of the stream. The receiver owns the bytes. Chunk boundaries are
   * arbitrary.
   */
  received(bytes: Uint8Array): void;
  /** The peer has half-closed the connection and will send nothing more. */
  ended(): void;
  /** The kernel has accepted all written bytes, so `bufferedBytes` is 0 again. */
  drained(): void;
  /**
   * The connection broke. This is the final event; it is reported at most once and never after
   * `close`. The error carries the OS error code, such as `ECONNREFUSED`, `ECONNRESET`, `EPIPE` or
   * `ETIMEDOUT`.
   *
   * A program that is not reading, because it has paused or has already received `ended`, gets this
   * event only when it writes.
   */
  failed(error: ChaosError): void;
}
