import { type AddressInfo, createServer, isIP, type LookupFunction, type Server, type Socket } from 'node:net';
import { present } from '../assert.ts';
import { type Callback, type ChaosError, failure, success } from '../errors.ts';
import {
  type Address,
  type Connection,
  type ConnectionEvents,
  formatAddress,
  type Listener,
  type Network,
} from '../ports/network.ts';
import { cachingLookup } from './dns-cache.ts';

/** The behaviour that differs between TCP and TLS sockets. */
export interface SocketAdapter {
  /** Opens a connection. `lookup` resolves the host name to an IP address. */
  connect(options: Address & { readonly lookup: LookupFunction }): Socket;
  /** The event emitted when the connection is ready for use. */
  readonly readyEvent: 'connect' | 'secureConnect';
  /**
   * Returns a function that authenticates the peer of each accepted TCP socket. On success, that
   * function calls `opened` with two sockets: the accepted one, and the one that carries the data.
   * With TLS, the second is the encrypted wrapper; with plain TCP, they are the same.
   */
  acceptor(opened: (accepted: Socket, dataSocket: Socket) => void): (accepted: Socket) => void;
  /**
   * Returns the authenticated names from the peer's certificate (`Connection.peerNames`). Called
   * once, when the socket opens.
   */
  peerNames(socket: Socket): readonly string[] | null;
  toError(error: Error, context: string): ChaosError;
}

/**
 * Creates a `Network` backed by Node sockets.
 *
 * - Nagle's algorithm is disabled because callers already batch small writes.
 * - `close` flushes pending data, but gives up if the peer accepts nothing for one second.
 * - A listener's `accept` callback runs before the TLS handshake, but no data is sent or received
 *   until the peer has authenticated.
 * - Buffers must not be modified after they are written.
 */
export function socketNetwork(adapter: SocketAdapter): Network {
  const lookup = cachingLookup();
  return {
    listen: (address, accept, done) => listen(adapter, address, accept, done),
    connect: (address, events) => {
      const socket = adapter.connect({ ...address, lookup });
      const connection = new SocketConnection(adapter, socket, `connection to ${formatAddress(address)}`);
      connection.observe(events);
      if (isIP(address.host) === 0) {
        // Report the start (true) and the end (false) of the DNS lookup.
        process.nextTick(() => events.onLookup?.(true));
        socket.once('lookup', () => events.onLookup?.(false));
      }
      connection.forwardEvents();
      return connection;
    },
  };
}

/**
 * How long a closed connection waits for the peer to accept the remaining data, in milliseconds.
 */
const closeLingerMs = 1000;

function listen(
  adapter: SocketAdapter,
  address: Address,
  accept: Parameters<Network['listen']>[1],
  done: Parameters<Network['listen']>[2],
): void {
  const accepted = new Map<Socket, SocketConnection>();
  const authenticate = adapter.acceptor((socket, dataSocket) => accepted.get(socket)?.onAuthenticated(dataSocket));

  const server = createServer((socket) => {
    const from = `connection from ${socket.remoteAddress}:${socket.remotePort}`;
    const connection = new SocketConnection(adapter, socket, from);
    connection.awaitAuthentication();
    accepted.set(socket, connection);
    socket.once('close', () => {
      accepted.delete(socket);
      connection.onRawSocketClosed();
    });
    accept(connection);
    authenticate(socket);
  });

  const closeAll = (): void => {
    for (const socket of accepted.keys()) {
      socket.destroy();
    }
  };
  listenAt(server, address, (error) => adapter.toError(error, `listen on ${formatAddress(address)}`), closeAll, done);
}

/**
 * Starts a server listening on `address`. Calls `done` with the bound address or an error.
 * `closeAll` is called when the server stops, and must close its connections.
 */
export function listenAt(
  server: Server,
  address: Address,
  toError: (error: Error) => ChaosError,
  closeAll: () => void,
  done: Callback<Listener>,
): void {
  const onListenError = (error: Error): void => done(failure(toError(error)));
  server.once('error', onListenError);
  server.listen({ host: address.host, port: address.port }, () => {
    server.off('error', onListenError);
    // Ignore errors once the server is listening. They only mean that a single connection could not
    // be accepted, and that client sees the failure itself.
    server.on('error', () => {});
    const bound = present(server.address() as AddressInfo | null, 'a listening server must have an address');
    const close = (): void => {
      server.close();
      closeAll();
    };
    done(success({ address: { host: address.host, port: bound.port }, close }));
  });
}

/**
 * A `Connection` on a socket. It is open once the handshake has succeeded, and reports `closed`
 * exactly once: after `#closing` is set, the socket's own events are ignored.
 */
class SocketConnection implements Connection {
  peerNames: readonly string[] | null = null;
  readonly remoteHost: string | undefined;
  readonly #adapter: SocketAdapter;
  /** Describes the connection in error messages. */
  readonly #context: string;
  #socket: Socket;
  #events: ConnectionEvents | null = null;
  #open = false;
  /**
   * Buffers writes to an accepted connection until the peer has authenticated, when they are sent.
   * Null after that, and for outgoing connections.
   */
  #pendingWrites: Uint8Array[] | null = null;
  #closing = false;
  #error: ChaosError | null = null;

  constructor(adapter: SocketAdapter, socket: Socket, context: string) {
    this.#adapter = adapter;
    this.#socket = socket;
    this.#context = context;
    this.remoteHost = socket.remoteAddress;
    socket.setNoDelay(true);
    this.#recordErrors();
  }

  awaitAuthentication(): void {
    this.#pendingWrites = [];
  }

  /**
   * Called when the peer of an accepted connection has authenticated. `socket` is the socket to use
   * from then on.
   */
  onAuthenticated(socket: Socket): void {
    if (this.#closing) {
      socket.destroy();
      return;
    }
    if (socket !== this.#socket) {
      this.#socket = socket;
      this.#recordErrors();
    }

    this.#open = true;
    this.peerNames = this.#adapter.peerNames(socket);
    this.forwardEvents();

    const pendingWrites = this.#pendingWrites ?? [];
    this.#pendingWrites = null;
    if (pendingWrites.length > 0) {
      this.write(...pendingWrites);
    }
  }

  /**
   * Called when an accepted connection's socket closes. Emits the `closed` event if the peer never
   * authenticated. After authentication, the regular socket handlers emit it instead.
   */
  onRawSocketClosed(): void {
    if (!this.#open && !this.#closing) {
      this.#events?.closed(this.#error);
    }
  }

  get bufferedBytes(): number {
    return this.#socket.destroyed ? 0 : this.#socket.writableLength;
  }

  observe(events: ConnectionEvents): void {
    this.#events = events;
  }

  /** Forwards the socket's events to the connection's event handlers. */
  forwardEvents(): void {
    this.#socket.on(this.#adapter.readyEvent, () => {
      if (this.#open || this.#closing) {
        return;
      }
      this.#open = true;
      this.peerNames = this.#adapter.peerNames(this.#socket);
      this.#events?.opened();
    });

    this.#socket.on('data', (chunk: Buffer) => {
      if (!this.#closing) {
        this.#events?.received(new Uint8Array(chunk.buffer, chunk.byteOffset, chunk.length));
      }
    });

    // The peer has closed its side and would not receive any further writes. Report `closed` now
    // rather than when our side has finished closing.
    this.#socket.on('end', () => {
      if (this.#closing) {
        return;
      }
      this.#finish();
      this.#events?.closed(null);
    });

    this.#socket.on('close', () => {
      if (!this.#closing) {
        this.#events?.closed(this.#error);
      }
    });
  }

  write(...parts: readonly Uint8Array[]): void {
    if (this.#pendingWrites !== null) {
      this.#pendingWrites.push(...parts);
      return;
    }
    if (this.#closing || !this.#socket.writable) {
      return;
    }

    // Corking combines the parts into a single system call.
    this.#socket.cork();
    for (const part of parts) {
      this.#socket.write(part);
    }
    this.#socket.uncork();
  }

  close(): void {
    if (this.#closing || this.#socket.closed) {
      return;
    }
    // The peer may be unreachable, so `closed` is reported without waiting for it.
    setImmediate(() => this.#events?.closed(this.#error));
    this.#finish();
  }

  /** Closes the socket after flushing pending writes. */
  #finish(): void {
    this.#closing = true;
    if (!this.#open) {
      this.#socket.destroy();
      return;
    }
    this.#socket.setTimeout(closeLingerMs, () => this.#socket.destroy());
    this.#socket.destroySoon();
  }

  #recordErrors(): void {
    this.#socket.on('error', (error) => {
      this.#error ??= this.#adapter.toError(error, this.#context);
    });
  }
}
