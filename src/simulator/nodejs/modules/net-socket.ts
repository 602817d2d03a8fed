import { AsyncResource } from 'node:async_hooks';
import net, { type AddressInfo, isIP, type TcpNetConnectOpts } from 'node:net';
import { nextTick } from 'node:process';
import { Duplex } from 'node:stream';
import type { ChaosError } from '../../../base/errors.ts';
import type { Socket as KernelSocket, SocketEvents } from '../../../base/ports/sockets.ts';
import { placeOf, type TracedMessage, TrafficReader } from '../../tracing/traffic.ts';
import { adoptingClass } from '../callable-class.ts';
import type { HostedProcess } from '../hosted-process.ts';
import { type CallDetails, systemError } from '../system-error.ts';
import type { Lookup } from './dns.ts';
import { connectArguments, isPort, type ReadInto, type SocketOptions } from './net-arguments.ts';
import { type HostedTimers, IdleTimer } from './timers.ts';
import type { UnixSockets } from './unix-sockets.ts';

type Done = (error?: Error | null) => void;

/** The parts of a simulated process that are used by its sockets and servers. */
export interface NetHost {
  readonly hosted: HostedProcess;
  readonly timers: HostedTimers;
  readonly lookup: Lookup;
  readonly unixSockets: UnixSockets;
  newSocket(options: SocketOptions): HostedSocket;
  /** The socket that most recently received data or was accepted. */
  active: HostedSocket | null;
}

/** A `node:net` socket on the simulated network. */
export class HostedSocket extends adoptingClass(Duplex) {
  connecting = false;
  bytesRead = 0;
  timeout: number | undefined;
  /** The server that accepted the socket. Node's HTTP code uses this field. */
  server: object | null = null;
  /** Called when data arrives, so that HTTP servers can detect slow requests. */
  onBytes: (() => void) | null = null;
  /**
   * The idle timers that reset whenever this socket sends or receives data: the socket's own timer, plus those of any TLS and HTTP/2 objects on top
   * of it.
   */
  readonly idleTimers: IdleTimer[] = [];
  readonly #host: NetHost;
  readonly #options: SocketOptions;
  /** The `AsyncLocalStorage` context for this socket's events, captured when the socket connects. */
  #scope = new AsyncResource('TCPWRAP');
  #kernel: KernelSocket | null = null;
  /** The peer's address, cached on first access. As in Node, a closed socket reports the address only if the program read it earlier. */
  #remote: AddressInfo | undefined;
  #local: AddressInfo | undefined;
  #isOpen = false;
  #isUnix = false;
  #hasEnded = false;
  #isReferenced = true;
  #written = 0;
  readonly #traffic: { [what in TracedMessage['what']]?: TrafficReader } = {};
  /** The virtual time at which data last arrived, in nanoseconds. */
  #receivedNs = -1;
  readonly #timer: IdleTimer;
  /** The pending write's callback. Called once the simulated kernel has accepted all of the data. */
  #drained: Done | null = null;
  #released: (() => void) | null = null;

  constructor(host: NetHost, options: SocketOptions = {}) {
    const duplexOptions = duplexOptionsOf(options);
    super(duplexOptions);
    this.#host = host;
    this.#options = options;
    host.hosted.streams.add(this);
    this.#timer = new IdleTimer(this, host.timers);
    this.idleTimers.push(this.#timer);
    this.on('end', this.#refuseWritesAfterEnd);
  }

  get bytesWritten(): number {
    return this.#written + this.writableLength;
  }

  get pending(): boolean {
    return !this.#isOpen;
  }

  get readyState(): string {
    if (this.connecting) return 'opening';
    if (this.readable) return this.writable ? 'open' : 'readOnly';
    return this.writable ? 'writeOnly' : 'closed';
  }

  get remoteAddress(): string | undefined {
    return this.#remoteEnd?.address;
  }

  get remotePort(): number | undefined {
    return this.#remoteEnd?.port;
  }

  get remoteFamily(): string | undefined {
    return this.#remoteEnd?.family;
  }

  get localAddress(): string | undefined {
    return this.#localEnd?.address;
  }

  get localPort(): number | undefined {
    return this.#localEnd?.port;
  }

  get localFamily(): string | undefined {
    return this.#localEnd?.family;
  }

  address(): AddressInfo | object {
    return this.#localEnd ?? {};
  }

  get #remoteEnd(): AddressInfo | undefined {
    const { addresses } = this.#host.hosted;
    if (this.#isOpen && this.#kernel !== null && !this.#isUnix) {
      const { host, port } = this.#kernel.remote;
      this.#remote ??= { address: addresses.ofMachine(host), family: 'IPv4', port };
    }
    return this.#remote;
  }

  get #localEnd(): AddressInfo | undefined {
    const { addresses, name } = this.#host.hosted;
    if (this.#isOpen && this.#kernel !== null && !this.#isUnix) {
      const address = this.#kernel.remote.host === name ? '127.0.0.1' : addresses.ownAddress;
      this.#local ??= { address, family: 'IPv4', port: this.#kernel.local.port };
    }
    return this.#local;
  }

  setNoDelay(): this {
    return this;
  }

  setKeepAlive(): this {
    return this;
  }

  ref(): this {
    this.#isReferenced = true;
    if (this.connecting || this.#isOpen) this.#host.hosted.waitFor(this);
    return this;
  }

  unref(): this {
    this.#isReferenced = false;
    this.#host.hosted.forget(this);
    return this;
  }

  setTimeout(delayMs: number, done?: () => void): this {
    if (typeof delayMs !== 'number') new net.Socket().setTimeout(delayMs);
    if (!this.destroyed) this.#timer.set(delayMs, done);
    return this;
  }

  connect(...given: readonly unknown[]): this {
    const { options, done } = connectArguments(given);
    // If the arguments are invalid, call Node's `connect` so that it throws the usual error.
    if (!options.path && !isPort(options.port)) net.connect(options as TcpNetConnectOpts);
    if (done !== undefined) this.once('connect', done);
    if (this.destroyed) this.#beginAgain();
    this.connecting = true;
    if (this.#isReferenced) this.#host.hosted.waitFor(this);
    this.#refreshTimers();
    const { unixSockets, lookup } = this.#host;
    this.#scope = new AsyncResource('TCPWRAP');
    this.#isUnix = Boolean(options.path);
    if (options.path) {
      const found = unixSockets.find(options.path);
      if (typeof found === 'string') this.#fail(found, 'connect', { address: options.path });
      else nextTick(() => this.#connectTo('127.0.0.1', found));
      return this;
    }
    const port = Number(options.port);
    const name = options.host || 'localhost';
    if (isIP(name) !== 0) {
      nextTick(() => this.#connectTo(name, port));
      return this;
    }
    (options.lookup ?? lookup)(name, { all: false }, (error, found, family) => {
      const [first] = Array.isArray(found) ? found : [];
      const address = (first as AddressInfo | undefined)?.address ?? (found as string);
      this.emit('lookup', error, address, family, name);
      if (!this.connecting) return;
      if (error) nextTick(() => this.destroy(error));
      else this.#connectTo(address, port);
    });
    return this;
  }

  /** Attaches this socket to a connection accepted by a server. `released` is called once the socket has closed. */
  accept(kernel: KernelSocket, isUnix: boolean, released: () => void): void {
    this.#isUnix = isUnix;
    this.#kernel = kernel;
    this.#isOpen = true;
    this.#host.hosted.waitFor(this);
    this.#released = released;
    kernel.pause();
    kernel.observe(this.#events());
  }

  destroySoon(): void {
    if (this.writable) this.end();
    if (this.writableFinished) this.destroy();
    else this.once('finish', () => this.destroy());
  }

  resetAndDestroy(): this {
    this.#kernel?.close('reset');
    return this.destroy();
  }

  override _read(): void {
    if (this.#isOpen) this.#kernel?.resume();
    else if (this.connecting) this.once('connect', () => this._read());
  }

  override _write(chunk: Buffer, _encoding: BufferEncoding, done: Done): void {
    this.#whenOpen(done, (kernel) => {
      if (this.#hasEnded) {
        done(systemError('EPIPE', 'write'));
        return;
      }
      this.#refreshTimers();
      this.#written += chunk.length;
      this.#trace('sent', kernel, chunk);
      kernel.write(new Uint8Array(chunk));
      if (kernel.bufferedBytes === 0) done();
      else this.#drained = AsyncResource.bind(done);
    });
  }

  override _writev(chunks: readonly { readonly chunk: Buffer }[], done: Done): void {
    this._write(Buffer.concat(chunks.map(({ chunk }) => chunk)), 'utf8', done);
  }

  override _final(done: Done): void {
    if (!this.#isOpen && !this.connecting) {
      done();
      return;
    }
    this.#whenOpen(
      () => done(),
      (kernel) => {
        this.#hasEnded = true;
        kernel.end();
        this.#host.hosted.soon(AsyncResource.bind(() => done()));
      },
    );
  }

  override _destroy(error: Error | null, done: Done): void {
    this.connecting = false;
    this.#isOpen = false;
    this.#timer.stop();
    this.#kernel?.close();
    this.#host.hosted.forget(this);
    done(error);
    this.#host.hosted.inPhase('closing', () =>
      this.#enter(() => {
        this.#host.hosted.streams.delete(this);
        this.emit('close', error !== null && error !== undefined);
        this.#released?.();
      }),
    );
  }

  #enter(action: () => void): void {
    this.#scope.runInAsyncScope(action);
  }

  /** Prepares a destroyed socket to reconnect. Rerunning the `Duplex` constructor on the socket resets its stream state. */
  #beginAgain(): void {
    const isFlowing = this.readableFlowing === true;
    Reflect.deleteProperty(this, 'write');
    const begin = Duplex as unknown as (this: Duplex, options: object) => void;
    begin.call(this, duplexOptionsOf(this.#options));
    if (isFlowing) this.resume();
    this.#kernel = null;
    this.#hasEnded = false;
  }

  #fail(code: string, call: string, details: CallDetails = {}): void {
    nextTick(() => this.destroy(systemError(code, call, details)));
  }

  #connectTo(address: string, port: number): void {
    if (!this.connecting) return;
    const { hosted } = this.#host;
    const host = hosted.addresses.hostAt(address);
    if (host === undefined) this.#fail('EHOSTUNREACH', 'connect', { address, port });
    else this.#kernel = hosted.machine.sockets.connect({ host, port }, this.#events(address));
  }

  /**
   * Returns the event handlers for the simulated connection. `asked` is the address that the program tried to connect to, for use in error messages.
   */
  #events(asked?: string): SocketEvents {
    return {
      opened: () => this.#enter(() => this.#opened()),
      received: (bytes) => this.#enter(() => this.#received(bytes)),
      ended: () => {
        const end = (): void => this.#enter(() => this.#ended());
        // As in Node, report the end of the stream in a later event loop turn than the last data.
        if (this.#receivedNs === this.#host.hosted.machine.clock.nowNs()) this.#host.hosted.inPhase('sockets', end);
        else end();
      },
      drained: () => this.#takeDrained()?.(),
      failed: (error) => this.#enter(() => this.#failed(error, asked)),
    };
  }

  #opened(): void {
    if (this.destroyed) return;
    this.connecting = false;
    this.#isOpen = true;
    this.#kernel?.pause();
    this.#refreshTimers();
    this.emit('connect');
    this.emit('ready');
    if (!this.isPaused()) this.read(0);
  }

  #refreshTimers(): void {
    for (const timer of this.idleTimers) timer.refresh();
  }

  /** Extracts messages from sent or received data and adds them to the node's trace. */
  #trace(what: TracedMessage['what'], { local, remote }: KernelSocket, bytes: Uint8Array): void {
    const { trace } = this.#host.hosted.machine;
    if (trace === undefined || trace === null) return;
    const [from, to] = (what === 'sent' ? [local, remote] : [remote, local]).map(placeOf);
    const tell = (text: string): void =>
      trace.append(`${JSON.stringify({ time: trace.nowNs(), what, from, to, text })}\n`);
    this.#traffic[what] ??= new TrafficReader(tell);
    this.#traffic[what].take(bytes);
  }

  #received(bytes: Uint8Array): void {
    if (this.#kernel !== null) this.#trace('received', this.#kernel, bytes);
    this.#host.active = this;
    this.#refreshTimers();
    this.#receivedNs = this.#host.hosted.machine.clock.nowNs();
    this.bytesRead += bytes.length;
    this.onBytes?.();
    const { onread } = this.#options;
    if (onread !== undefined) this.#readInto(bytes, onread);
    else if (!this.push(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength))) this.#kernel?.pause();
  }

  #ended(): void {
    if (this.destroyed) return;
    this.push(null);
    // `read(0)` makes the stream detect EOF even if the program is not reading.
    this.read(0);
    this.#host.hosted.forget(this);
  }

  #readInto(bytes: Uint8Array, { buffer, callback }: ReadInto): void {
    for (let at = 0; at < bytes.length; ) {
      const target = typeof buffer === 'function' ? buffer() : buffer;
      const part = bytes.subarray(at, at + target.length);
      target.set(part);
      at += part.length;
      if (callback(part.length, target) === false) this.#kernel?.pause();
    }
  }

  #failed(error: ChaosError, asked: string | undefined): void {
    const { code } = error;
    const waiting = this.#takeDrained();
    if (this.connecting && asked !== undefined)
      this.destroy(systemError(code, 'connect', { address: asked, port: this.#kernel?.remote.port ?? 0 }));
    else if (waiting !== null) waiting(systemError(code, 'write'));
    else this.destroy(systemError(code, code === 'EPIPE' ? 'write' : 'read'));
  }

  #takeDrained(): Done | null {
    const drained = this.#drained;
    this.#drained = null;
    return drained;
  }

  #whenOpen(failed: Done, action: (kernel: KernelSocket) => void): void {
    if (!this.connecting) {
      if (this.#isOpen && this.#kernel !== null) action(this.#kernel);
      else failed(systemError('EPIPE', 'write'));
      return;
    }
    const closed = (): void => {
      const error = new Error('Socket closed before the connection was established');
      failed(Object.assign(error, { code: 'ERR_SOCKET_CLOSED_BEFORE_CONNECTION' }));
    };
    this.once('close', closed);
    this.once('connect', () => {
      this.off('close', closed);
      this.#whenOpen(failed, action);
    });
  }

  /** Makes all writes fail once the peer has closed its end of the connection, unless `allowHalfOpen` is set. */
  #refuseWritesAfterEnd(): void {
    if (this.allowHalfOpen) return;
    this.write = (_: unknown, ...rest: readonly unknown[]): boolean => {
      const error = Object.assign(new Error('This socket has been ended by the other party'), { code: 'EPIPE' });
      const done = rest.at(-1);
      if (typeof done === 'function') nextTick(done as Done, error);
      this.destroy(error);
      return false;
    };
  }
}

function duplexOptionsOf({ allowHalfOpen = false, highWaterMark, signal }: SocketOptions) {
  return {
    allowHalfOpen,
    emitClose: false,
    autoDestroy: true,
    decodeStrings: true,
    ...(highWaterMark === undefined ? {} : { highWaterMark }),
    ...(signal === undefined ? {} : { signal }),
  };
}
