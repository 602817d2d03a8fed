import { AsyncResource } from 'node:async_hooks';
import { EventEmitter } from 'node:events';
import net, { type AddressInfo, isIP } from 'node:net';
import { nextTick } from 'node:process';
import type { Socket as KernelSocket } from '../../../base/ports/sockets.ts';
import { adoptingClass } from '../callable-class.ts';
import { systemError } from '../system-error.ts';
import { isLoopback } from './host-addresses.ts';
import { isPort, type ListenOptions, listenArguments, type SocketOptions } from './net-arguments.ts';
import type { HostedSocket, NetHost } from './net-socket.ts';

/** A `node:net` server on the simulated network. */
export class HostedServer extends adoptingClass(EventEmitter) {
  maxConnections: number | undefined;
  listening = false;
  readonly #host: NetHost;
  readonly #options: SocketOptions & { readonly pauseOnConnect?: boolean };
  #listener: { readonly port: number; close(): void } | null = null;
  #path: string | null = null;
  #address = '::';
  #scope = new AsyncResource('TCPSERVERWRAP');
  #isStarting = false;
  #isClosing = false;
  #isReferenced = true;
  #connections = 0;

  /** `given` holds the arguments to `createServer`: an options object and a listener, both optional. */
  constructor(host: NetHost, given: readonly unknown[]) {
    super();
    this.#host = host;
    this.#options = given.find((value) => typeof value === 'object' && value !== null) ?? {};
    const listener = given.find((value) => typeof value === 'function');
    if (typeof given[0] === 'string') net.createServer(given[0] as never);
    if (listener !== undefined) this.on('connection', listener as () => void);
  }

  listen(...given: readonly unknown[]): this {
    const { options, done } = listenArguments(given);
    if (done !== undefined) this.once('listening', done);
    if (this.listening || this.#isStarting) {
      const error = new Error('Listen method has been called more than once without closing.');
      throw Object.assign(error, { code: 'ERR_SERVER_ALREADY_LISTEN' });
    }
    if (options.port !== undefined && options.port !== null && !isPort(options.port))
      net.createServer().listen(options);
    this.#isStarting = true;
    this.#scope = new AsyncResource('TCPSERVERWRAP');
    this.#closeOn(options.signal);
    const { host } = options;
    if (host && isIP(host) === 0) {
      this.#host.lookup(host, {}, (error, address) => {
        if (error === null) this.#begin(options, address as string);
        else this.#refuse(error);
      });
    } else {
      this.#begin(options, host || '::');
    }
    return this;
  }

  address(): AddressInfo | string | null {
    if (!this.listening || this.#listener === null) return null;
    const family = this.#address.includes(':') ? 'IPv6' : 'IPv4';
    return this.#path ?? { address: this.#address, family, port: this.#listener.port };
  }

  getConnections(done: (error: null, count: number) => void): this {
    nextTick(done, null, this.#connections);
    return this;
  }

  close(done?: (error?: Error) => void): this {
    if (!this.listening) {
      const error = Object.assign(new Error('Server is not running.'), { code: 'ERR_SERVER_NOT_RUNNING' });
      if (done !== undefined) this.once('close', () => done(error));
      nextTick(() => this.emit('close'));
      return this;
    }
    if (done !== undefined) this.once('close', done);
    this.listening = false;
    this.#isClosing = true;
    this.#listener?.close();
    this.#listener = null;
    this.#host.hosted.forget(this);
    if (this.#path !== null) this.#host.unixSockets.remove(this.#path);
    this.#closeIfUnused();
    return this;
  }

  ref(): this {
    this.#isReferenced = true;
    if (this.listening) this.#host.hosted.waitFor(this);
    return this;
  }

  unref(): this {
    this.#isReferenced = false;
    this.#host.hosted.forget(this);
    return this;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await new Promise((resolve) => this.close(resolve));
  }

  #closeOn(signal: AbortSignal | undefined): void {
    if (signal === undefined) return;
    const close = (): void => void this.close();
    if (signal.aborted) {
      nextTick(close);
      return;
    }
    signal.addEventListener('abort', close, { once: true });
    this.once('close', () => signal.removeEventListener('abort', close));
  }

  #begin({ port, path }: ListenOptions, address: string): void {
    this.#isStarting = false;
    this.#address = address;
    this.#path = path ?? null;
    const { hosted, unixSockets } = this.#host;
    const asked = Number(port ?? 0);
    if (hosted.addresses.hostAt(address) !== hosted.addresses.ownHost) {
      this.#refuse(systemError('EADDRNOTAVAIL', 'listen', { address, port: asked }));
      return;
    }
    const reach = path || isLoopback(address) ? 'local' : 'everywhere';
    const accept = (kernel: KernelSocket): void => {
      const { allowHalfOpen, highWaterMark } = this.#options;
      // Reproduce Node's `AsyncLocalStorage` behaviour. A store that was active when `listen` was called is visible in the `connection` listener, but
      // not in the socket's later events. So create the socket outside that context, and emit `connection` inside it.
      const socket = hosted.scope.runInAsyncScope(() => this.#host.newSocket({ allowHalfOpen, highWaterMark }));
      this.#scope.runInAsyncScope(() => this.#accept(kernel, socket));
    };
    const outcome = hosted.machine.sockets.listen(asked, accept, reach);
    if (!outcome.ok) {
      this.#refuse(systemError('EADDRINUSE', 'listen', { address, port: asked }));
      return;
    }
    const refusal = path ? unixSockets.add(path, outcome.value.port) : null;
    if (refusal !== null) {
      outcome.value.close();
      this.#refuse(systemError(refusal, 'listen', { address: path ?? '' }));
      return;
    }
    this.#listener = outcome.value;
    this.listening = true;
    if (this.#isReferenced) hosted.waitFor(this);
    hosted.listening(outcome.value.port);
    nextTick(() => {
      if (this.listening) this.emit('listening');
    });
  }

  #refuse(error: Error): void {
    this.#isStarting = false;
    nextTick(() => this.emit('error', error));
  }

  #accept(kernel: KernelSocket, socket: HostedSocket): void {
    const isUnix = this.#path !== null;
    if (this.maxConnections !== undefined && this.#connections >= this.maxConnections) {
      socket.accept(kernel, isUnix, () => undefined);
      socket.destroy();
      this.emit('drop', socket.address());
      return;
    }
    this.#connections += 1;
    socket.server = this;
    socket.accept(kernel, isUnix, () => {
      this.#connections -= 1;
      this.#closeIfUnused();
    });
    this.#host.active = socket;
    if (this.#options.pauseOnConnect === true) socket.pause();
    else socket.read(0);
    this.emit('connection', socket);
  }

  #closeIfUnused(): void {
    if (!this.#isClosing || this.#connections > 0) return;
    this.#isClosing = false;
    nextTick(() => this.emit('close'));
  }
}
