import { AsyncResource } from 'node:async_hooks';
import { EventEmitter } from 'node:events';
import net, { type AddressInfo, isIP } from 'node:net';
import { nextTick } from 'node:process';
import type { Socket as KernelSocket } from '../../../base/ports/sockets.ts';
import { legacyBaseClass } from '../callable-class.ts';
import { systemError } from '../system-error.ts';
import { isLoopback } from './host-addresses.ts';
import {
  connectionOptionsOf,
  isPort,
  type ListenOptions,
  parseSocketArgs,
  type SocketOptions,
} from './net-arguments.ts';
import type { NetHost, SimSocket } from './net-socket.ts';

/** A `node:net` server on the simulated network. */
export class SimServer extends legacyBaseClass(EventEmitter) {
  maxConnections: number | undefined;
  listening = false;
  readonly #host: NetHost;
  readonly #options: SocketOptions & { readonly pauseOnConnect?: boolean };
  #listener: { readonly port: number; close(): void } | null = null;
  /** The path of a Unix socket. Null for a TCP server. */
  #path: string | null = null;
  #address = '::';
  #asyncResource = new AsyncResource('TCPSERVERWRAP');
  #isStarting = false;
  #isClosing = false;
  #isReferenced = true;
  #connectionCount = 0;

  /**
   * `args` holds the arguments to `createServer`: an options object and a listener, both optional.
   */
  constructor(host: NetHost, args: readonly unknown[]) {
    super();
    this.#host = host;
    this.#options = args.find((value) => typeof value === 'object' && value !== null) ?? {};
    const listener = args.find((value) => typeof value === 'function');
    // Let Node throw its usual error for invalid options.
    if (typeof args[0] === 'string') {
      net.createServer(args[0] as never);
    }
    if (listener !== undefined) {
      this.on('connection', listener as () => void);
    }
  }

  listen(...args: readonly unknown[]): this {
    const { options, done } = parseSocketArgs(args);
    if (done !== undefined) {
      this.once('listening', done);
    }
    if (this.listening || this.#isStarting) {
      const error = new Error('Listen method has been called more than once without closing.');
      throw Object.assign(error, { code: 'ERR_SERVER_ALREADY_LISTEN' });
    }
    // Let Node throw its usual error for an invalid port.
    if (options.port !== undefined && options.port !== null && !isPort(options.port)) {
      net.createServer().listen(options);
    }

    this.#isStarting = true;
    this.#asyncResource = new AsyncResource('TCPSERVERWRAP');
    this.#closeOnAbort(options.signal);
    const { host } = options;
    if (host && isIP(host) === 0) {
      this.#host.lookup(host, {}, (error, address) => {
        if (error === null) {
          this.#bind(options, address as string);
        } else {
          this.#emitError(error);
        }
      });
    } else {
      this.#bind(options, host || '::');
    }
    return this;
  }

  address(): AddressInfo | string | null {
    if (!this.listening || this.#listener === null) {
      return null;
    }
    const family = this.#address.includes(':') ? 'IPv6' : 'IPv4';
    return this.#path ?? { address: this.#address, family, port: this.#listener.port };
  }

  getConnections(done: (error: null, count: number) => void): this {
    nextTick(done, null, this.#connectionCount);
    return this;
  }

  close(done?: (error?: Error) => void): this {
    if (!this.listening) {
      const error = Object.assign(new Error('Server is not running.'), { code: 'ERR_SERVER_NOT_RUNNING' });
      if (done !== undefined) {
        this.once('close', () => done(error));
      }
      nextTick(() => this.emit('close'));
      return this;
    }

    if (done !== undefined) {
      this.once('close', done);
    }
    this.listening = false;
    this.#isClosing = true;
    this.#listener?.close();
    this.#listener = null;
    this.#host.simProcess.unrefHandle(this);
    if (this.#path !== null) {
      this.#host.unixSockets.remove(this.#path);
    }
    this.#closeIfUnused();
    return this;
  }

  ref(): this {
    this.#isReferenced = true;
    if (this.listening) {
      this.#host.simProcess.refHandle(this);
    }
    return this;
  }

  unref(): this {
    this.#isReferenced = false;
    this.#host.simProcess.unrefHandle(this);
    return this;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await new Promise((resolve) => this.close(resolve));
  }

  #closeOnAbort(signal: AbortSignal | undefined): void {
    if (signal === undefined) {
      return;
    }
    const close = (): void => void this.close();
    if (signal.aborted) {
      nextTick(close);
      return;
    }
    signal.addEventListener('abort', close, { once: true });
    this.once('close', () => signal.removeEventListener('abort', close));
  }

  #bind({ port, path }: ListenOptions, address: string): void {
    this.#isStarting = false;
    this.#address = address;
    this.#path = path ?? null;
    const { simProcess, unixSockets } = this.#host;
    const requestedPort = Number(port ?? 0);
    // A server can listen only on an address of its own host.
    if (simProcess.addresses.hostAt(address) !== simProcess.addresses.localHost) {
      this.#emitError(systemError('EADDRNOTAVAIL', 'listen', { address, port: requestedPort }));
      return;
    }

    const scope = path || isLoopback(address) ? 'local' : 'everywhere';
    const outcome = simProcess.machine.sockets.listen(requestedPort, (handle) => this.#onConnection(handle), scope);
    if (!outcome.ok) {
      this.#emitError(systemError('EADDRINUSE', 'listen', { address, port: requestedPort }));
      return;
    }

    // A Unix socket is simulated by a local port, to which its path refers.
    if (path) {
      const errorCode = unixSockets.add(path, outcome.value.port);
      if (errorCode !== null) {
        outcome.value.close();
        this.#emitError(systemError(errorCode, 'listen', { address: path }));
        return;
      }
    }

    this.#listener = outcome.value;
    this.listening = true;
    if (this.#isReferenced) {
      simProcess.refHandle(this);
    }
    simProcess.onListening(outcome.value.port);
    nextTick(() => {
      if (this.listening) {
        this.emit('listening');
      }
    });
  }

  #emitError(error: Error): void {
    this.#isStarting = false;
    nextTick(() => this.emit('error', error));
  }

  /**
   * Reproduces Node's `AsyncLocalStorage` behaviour. A store that was active when `listen` was
   * called is visible in the `connection` listener, but not in the socket's later events. So the
   * socket is created outside that context, and `connection` is emitted inside it.
   */
  #onConnection(handle: KernelSocket): void {
    const createSocket = (): SimSocket => this.#host.createSocket(connectionOptionsOf(this.#options));
    const socket = this.#host.simProcess.asyncResource.runInAsyncScope(createSocket);
    this.#asyncResource.runInAsyncScope(() => this.#accept(handle, socket));
  }

  #accept(handle: KernelSocket, socket: SimSocket): void {
    const ipFamily = this.#address === '::' ? 'IPv6' : 'IPv4';
    const family = this.#path === null ? ipFamily : 'unix';
    if (this.maxConnections !== undefined && this.#connectionCount >= this.maxConnections) {
      socket.accept(handle, family, () => undefined);
      socket.destroy();
      this.emit('drop', socket.address());
      return;
    }

    this.#connectionCount += 1;
    socket.server = this;
    socket.accept(handle, family, () => {
      this.#connectionCount -= 1;
      this.#closeIfUnused();
    });

    // Lets the TLS and HTTP/2 modules find the simulated socket under the connection that Node's
    // own code is about to create.
    this.#host.activeSocket = socket;
    if (this.#options.pauseOnConnect === true) {
      socket.pause();
    } else {
      socket.read(0);
    }
    this.emit('connection', socket);
  }

  #closeIfUnused(): void {
    if (!this.#isClosing || this.#connectionCount > 0) {
      return;
    }
    this.#isClosing = false;
    nextTick(() => this.emit('close'));
  }
}
