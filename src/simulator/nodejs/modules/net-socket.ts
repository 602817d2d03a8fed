// `net.Socket` for simulated programs: a Duplex stream over a socket of the simulated kernel
// (world/sockets.ts), which this file calls its handle.
//
// Node's own HTTP, TLS and HTTP/2 code runs on top of it, and so do database drivers. They depend
// on the order of events and on the tick in which each comes, so this class matches Node in both
// respects. The programs in test/simulator/nodejs/programs compare it with real sockets.
//
// `simProcess.callSites` exists only if the run records traces. It finds the line of the user's
// code behind a message or a crash, and its `remember(socket)` saves the current stack for that
// purpose.

import { AsyncResource } from 'node:async_hooks';
import net, { type AddressInfo, isIP, type TcpNetConnectOpts } from 'node:net';
import { nextTick } from 'node:process';
import { Duplex } from 'node:stream';
import { bindContext } from '../../../base/bind-context.ts';
import type { ChaosError } from '../../../base/errors.ts';
import type { Socket as KernelSocket, SocketEvents } from '../../../base/ports/sockets.ts';
import { unknownHostWarning } from '../../../system/stubs.ts';
import {
  createTraceDecoder,
  type TracedClose,
  type TracedMessage,
  type TrafficDecoder,
  tracedLayer,
} from '../../tracing/traffic.ts';
import { legacyBaseClass } from '../callable-class.ts';
import type { SimProcess } from '../sim-process.ts';
import { type SyscallDetails, systemError } from '../system-error.ts';
import type { Lookup } from './dns.ts';
import { isPort, type OnReadOptions, parseSocketArgs, type SocketOptions } from './net-arguments.ts';
import { IdleTimer, type SimTimers } from './timers.ts';
import type { UnixSockets } from './unix-sockets.ts';

type SocketFamily = 'IPv4' | 'IPv6' | 'unix';

type Done = (error?: Error | null) => void;

/** The parts of a simulated process that are used by its sockets and servers. */
export interface NetHost {
  readonly simProcess: SimProcess;
  readonly timers: SimTimers;
  readonly lookup: Lookup;
  readonly unixSockets: UnixSockets;
  createSocket(options: SocketOptions): SimSocket;
  /**
   * The socket that most recently received data or was accepted. The TLS and HTTP/2 modules use it
   * to find the socket underneath a new session.
   */
  activeSocket: SimSocket | null;
}

/** A `node:net` socket on the simulated network. */
export class SimSocket extends legacyBaseClass(Duplex) {
  connecting = false;
  bytesRead = 0;
  timeout: number | undefined;
  /** The server that accepted the socket. Node's HTTP code uses this field. */
  server: object | null = null;
  /**
   * Called when data arrives, so that an HTTP server can time out requests that arrive too slowly.
   */
  onActivity: (() => void) | null = null;
  /**
   * The idle timers that reset whenever this socket sends or receives data: the socket's own timer,
   * plus those of any TLS and HTTP/2 objects on top of it.
   */
  readonly idleTimers: IdleTimer[] = [];
  readonly #host: NetHost;
  readonly #options: SocketOptions;
  /**
   * The `AsyncLocalStorage` context for this socket's events, captured when the socket connects.
   */
  #asyncResource = new AsyncResource('TCPWRAP');
  #handle: KernelSocket | null = null;
  /**
   * The peer's address, cached on first access. As in Node, a closed socket reports the address
   * only if the program read it earlier.
   */
  #remote: AddressInfo | undefined;
  #local: AddressInfo | undefined;
  #isOpen = false;
  #family: SocketFamily = 'IPv4';
  /** Whether this side has finished writing, and sent its FIN. */
  #hasEnded = false;
  #isReferenced = true;
  #hasKeepAlive = false;
  /** Linux's default for `tcp_keepalive_time` is two hours. */
  #keepAliveIdleMs = 7_200_000;
  #flushedBytes = 0;
  readonly #decoders: { [direction in TracedMessage['what']]?: TrafficDecoder } = {};
  /** The virtual time at which data last arrived, in nanoseconds. */
  #receivedNs: number | null = null;
  readonly #idleTimer: IdleTimer;
  /**
   * The pending write's callback. Called once the simulated kernel has accepted all of the data.
   */
  #drainCallback: Done | null = null;
  #onRelease: (() => void) | null = null;
  /**
   * The owner and peer of this connection, for the report of a crash. Undefined unless the run is
   * traced.
   */
  #description: string | undefined;

  constructor(host: NetHost, options: SocketOptions = {}) {
    const duplexOptions = toDuplexOptions(options);
    super(duplexOptions);
    this.#host = host;
    this.#options = options;
    host.simProcess.streams.add(this);
    this.#idleTimer = new IdleTimer(this, host.timers);
    this.idleTimers.push(this.#idleTimer);
    this.on('end', this.#rejectWritesAfterEnd);
    this.setKeepAlive(options.keepAlive, options.keepAliveInitialDelay);
  }

  get bytesWritten(): number {
    return this.#flushedBytes + this.writableLength;
  }

  get pending(): boolean {
    return !this.#isOpen;
  }

  get readyState(): string {
    if (this.connecting) {
      return 'opening';
    }
    if (this.readable) {
      return this.writable ? 'open' : 'readOnly';
    }
    return this.writable ? 'writeOnly' : 'closed';
  }

  get remoteAddress(): string | undefined {
    return this.#remoteInfo?.address;
  }

  get remotePort(): number | undefined {
    return this.#remoteInfo?.port;
  }

  get remoteFamily(): string | undefined {
    return this.#remoteInfo?.family;
  }

  get localAddress(): string | undefined {
    return this.#localInfo?.address;
  }

  get localPort(): number | undefined {
    return this.#localInfo?.port;
  }

  get localFamily(): string | undefined {
    return this.#localInfo?.family;
  }

  address(): AddressInfo | object {
    return this.#localInfo ?? {};
  }

  /**
   * The peer on the simulated network. Unlike `remoteAddress`, reading it does not fill the cache
   * `#remote`, which the program could notice.
   */
  get simulatedPeer(): KernelSocket['remote'] | undefined {
    return this.#handle?.remote;
  }

  get #remoteInfo(): AddressInfo | undefined {
    const { addresses } = this.#host.simProcess;
    if (this.#isOpen && this.#handle !== null && this.#family !== 'unix') {
      const { host, port } = this.#handle.remote;
      this.#remote ??= this.#addressInfo(addresses.machineAddress(host), port);
    }
    return this.#remote;
  }

  get #localInfo(): AddressInfo | undefined {
    const { addresses, name } = this.#host.simProcess;
    if (this.#isOpen && this.#handle !== null && this.#family !== 'unix') {
      const address = this.#handle.remote.host === name ? '127.0.0.1' : addresses.localAddress;
      this.#local ??= this.#addressInfo(address, this.#handle.local.port);
    }
    return this.#local;
  }

  /**
   * The simulated network has only IPv4. A server that listens on `::` sees IPv4-mapped IPv6
   * addresses.
   */
  #addressInfo(ipv4: string, port: number): AddressInfo {
    return { address: this.#family === 'IPv6' ? `::ffff:${ipv4}` : ipv4, family: this.#family, port };
  }

  setNoDelay(): this {
    return this;
  }

  setKeepAlive(isEnabled?: boolean, initialDelayMs = 0): this {
    // Node rounds the delay down to whole seconds. If that gives zero, an open socket keeps its
    // previous delay, and a connecting one gets libuv's 60 s.
    if (initialDelayMs >= 1000) {
      this.#keepAliveIdleMs = Math.floor(initialDelayMs / 1000) * 1000;
    } else if (this.connecting) {
      this.#keepAliveIdleMs = 60_000;
    }
    this.#hasKeepAlive = Boolean(isEnabled);
    this.#applyKeepAlive();
    return this;
  }

  ref(): this {
    this.#isReferenced = true;
    if (this.connecting || this.#isOpen) {
      this.#host.simProcess.refHandle(this);
    }
    return this;
  }

  unref(): this {
    this.#isReferenced = false;
    this.#host.simProcess.unrefHandle(this);
    return this;
  }

  setTimeout(delayMs: number, done?: () => void): this {
    // Let Node throw its usual error for an invalid delay.
    if (typeof delayMs !== 'number') {
      new net.Socket().setTimeout(delayMs);
    }
    if (!this.destroyed) {
      this.#idleTimer.set(delayMs, done);
    }
    return this;
  }

  connect(...args: readonly unknown[]): this {
    const { options, done } = parseSocketArgs(args);
    // If the arguments are invalid, call Node's `connect` so that it throws the usual error.
    if (!options.path && !isPort(options.port)) {
      net.connect(options as TcpNetConnectOpts);
    }
    if (done !== undefined) {
      this.once('connect', done);
    }

    if (this.destroyed) {
      this.#reinitialize();
    }
    this.connecting = true;
    if (this.#isReferenced) {
      this.#host.simProcess.refHandle(this);
    }
    this.#refreshTimers();
    this.#asyncResource = new AsyncResource('TCPWRAP');
    this.#family = options.path ? 'unix' : 'IPv4';
    const hostName = options.host || 'localhost';
    const peer = options.path || `${hostName}:${options.port}`;
    this.#description = this.#host.simProcess.callSites?.describeConnection(peer);
    this.#host.simProcess.callSites?.remember(this);

    if (options.path) {
      this.#connectToPath(options.path);
    } else {
      this.#connectToHost(hostName, Number(options.port), options.lookup ?? this.#host.lookup);
    }
    return this;
  }

  #connectToPath(path: string): void {
    const portOrErrorCode = this.#host.unixSockets.find(path);
    if (typeof portOrErrorCode === 'string') {
      this.#fail(portOrErrorCode, 'connect', { address: path });
    } else {
      nextTick(() => this.#connectToAddress('127.0.0.1', portOrErrorCode));
    }
  }

  #connectToHost(name: string, port: number, lookup: Lookup): void {
    if (isIP(name) !== 0) {
      nextTick(() => this.#connectToAddress(name, port));
      return;
    }

    lookup(name, { all: false }, (error, resolved, family) => {
      // A program's own `lookup` may return a list despite `all: false`.
      const firstOfList = Array.isArray(resolved) ? (resolved[0] as AddressInfo | undefined) : undefined;
      const address = firstOfList?.address ?? (resolved as string);
      this.emit('lookup', error, address, family, name);
      if (!this.connecting) {
        return;
      }
      if (error) {
        nextTick(() => this.destroy(error));
      } else {
        this.#connectToAddress(address, port);
      }
    });
  }

  /**
   * Attaches this socket to a connection accepted by a server. `onRelease` is called once the
   * socket has closed.
   */
  accept(handle: KernelSocket, family: SocketFamily, onRelease: () => void): void {
    this.#family = family;
    if (this.#host.simProcess.callSites !== null) {
      this.#description = `a connection from ${handle.remote.host} to its port ${handle.local.port}`;
    }
    this.#handle = handle;
    this.#isOpen = true;
    this.#host.simProcess.refHandle(this);
    this.#onRelease = onRelease;
    handle.pause();
    handle.observe(this.#createHandlers());
    this.#applyKeepAlive();
  }

  destroySoon(): void {
    if (this.writable) {
      this.#host.simProcess.callSites?.remember(this);
      this.end();
    }
    if (this.writableFinished) {
      this.destroy();
    } else {
      this.once('finish', () => this.destroy());
    }
  }

  resetAndDestroy(): this {
    this.#handle?.close('reset');
    return this.destroy();
  }

  override _read(): void {
    if (this.#isOpen) {
      this.#handle?.resume();
    } else if (this.connecting) {
      this.once('connect', () => this._read());
    }
  }

  override _write(chunk: Buffer, _encoding: BufferEncoding, done: Done): void {
    this.#whenOpen(done, (handle) => {
      if (this.#hasEnded) {
        done(systemError('EPIPE', 'write'));
        return;
      }
      this.#refreshTimers();
      this.#flushedBytes += chunk.length;
      this.trace('sent', chunk);
      handle.write(new Uint8Array(chunk));
      if (handle.bufferedBytes === 0) {
        done();
      } else {
        this.#drainCallback = bindContext(done);
      }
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
      (handle) => {
        this.#hasEnded = true;
        handle.end();
        this.#host.simProcess.scheduleSoon(bindContext(() => done()));
      },
    );
  }

  override _destroy(error: Error | null, done: Done): void {
    if (error) {
      this.#nameInCrashReports();
    }
    this.#traceClose();
    this.connecting = false;
    this.#isOpen = false;
    this.#idleTimer.stop();
    this.#handle?.close();
    this.#host.simProcess.unrefHandle(this);
    done(error);
    this.#host.simProcess.scheduleInPhase('closing', () =>
      this.#runInScope(() => {
        this.#host.simProcess.streams.delete(this);
        this.emit('close', error !== null && error !== undefined);
        this.#onRelease?.();
      }),
    );
  }

  /** Runs the handler of an event in the socket's `AsyncLocalStorage` context. */
  #runInScope(action: () => void): void {
    this.#nameInCrashReports();
    this.#asyncResource.runInAsyncScope(action);
  }

  /** Makes a crash in this turn of the event loop mention this connection. */
  #nameInCrashReports(): void {
    const { callSites } = this.#host.simProcess;
    if (callSites !== null) {
      callSites.connection = this.#description;
    }
  }

  /**
   * Prepares a destroyed socket to reconnect. Rerunning the `Duplex` constructor on the socket
   * resets its stream state.
   */
  #reinitialize(): void {
    const isFlowing = this.readableFlowing === true;
    // Undo `#rejectWritesAfterEnd`.
    Reflect.deleteProperty(this, 'write');
    const construct = Duplex as unknown as (this: Duplex, options: object) => void;
    construct.call(this, toDuplexOptions(this.#options));
    if (isFlowing) {
      this.resume();
    }
    this.#handle = null;
    this.#hasEnded = false;
  }

  #fail(code: string, syscall: string, details: SyscallDetails = {}): void {
    nextTick(() => this.destroy(systemError(code, syscall, details)));
  }

  #connectToAddress(address: string, port: number): void {
    if (!this.connecting) {
      return;
    }
    const { simProcess } = this.#host;
    const host = simProcess.addresses.hostAt(address);
    if (host === undefined) {
      simProcess.machine.warn?.(unknownHostWarning(address));
      this.#fail('EHOSTUNREACH', 'connect', { address, port });
    } else {
      this.#handle = simProcess.machine.sockets.connect({ host, port }, this.#createHandlers(address));
    }
  }

  /**
   * Returns the event handlers for the simulated connection. `requestedAddress` is the address that
   * the program tried to connect to, for use in error messages.
   */
  #createHandlers(requestedAddress?: string): SocketEvents {
    return {
      opened: () => this.#runInScope(() => this.#onOpen()),
      received: (bytes) => this.#runInScope(() => this.#onData(bytes)),
      ended: () => this.#reportEnd(),
      drained: () => this.#takeDrainCallback()?.(),
      failed: (error) => this.#runInScope(() => this.#onError(error, requestedAddress)),
    };
  }

  #onOpen(): void {
    if (this.destroyed) {
      return;
    }
    this.connecting = false;
    this.#isOpen = true;
    this.#handle?.pause();
    this.#applyKeepAlive();
    this.#refreshTimers();
    this.emit('connect');
    this.emit('ready');
    if (!this.isPaused()) {
      this.read(0);
    }
  }

  #applyKeepAlive(): void {
    if (this.#isOpen) {
      this.#handle?.setKeepAlive(this.#hasKeepAlive ? this.#keepAliveIdleMs : null);
    }
  }

  #refreshTimers(): void {
    for (const timer of this.idleTimers) {
      timer.refresh();
    }
  }

  /** Extracts messages from sent or received data and adds them to the node's trace. */
  trace(direction: TracedMessage['what'], bytes: Uint8Array, layer: 'tcp' | 'tls' = 'tcp'): void {
    const handle = this.#handle;
    const { machine, callSites } = this.#host.simProcess;
    const { trace } = machine;
    if (!trace || handle === null || layer !== tracedLayer(handle)) {
      return;
    }
    this.#decoders[direction] ??= createTraceDecoder(trace, direction, handle, (call) =>
      callSites?.originOfMessage(call),
    );
    this.#decoders[direction].push(bytes);
  }

  #traceClose(): void {
    const { machine, callSites } = this.#host.simProcess;
    if (!machine.trace || this.#handle === null) {
      return;
    }
    // Record where the program closed the socket, unless it called `end` earlier. After `end`, the
    // stream destroys itself, and the stack has none of the program's code.
    if (!this.writableEnded) {
      callSites?.remember(this);
    }
    const { host, port } = this.#handle.local;
    const line: TracedClose = { time: machine.trace.nowNs(), what: 'closed', from: `${host}:${port}` };
    machine.trace.append(`${JSON.stringify(line)}\n`);
  }

  #onData(bytes: Uint8Array): void {
    this.trace('received', bytes);
    this.#host.simProcess.errorResponses?.onData(this, bytes);
    this.#host.activeSocket = this;
    this.#refreshTimers();
    this.#receivedNs = this.#host.simProcess.machine.clock.nowNs();
    this.bytesRead += bytes.length;
    this.onActivity?.();
    const { onread } = this.#options;
    if (onread !== undefined) {
      this.#readInto(bytes, onread);
    } else if (!this.push(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength))) {
      this.#handle?.pause();
    }
  }

  /** As in Node, reports the end of the stream in a later event loop turn than the last data. */
  #reportEnd(): void {
    const { simProcess } = this.#host;
    const report = (): void => this.#runInScope(() => this.#onEnd());
    if (this.#receivedNs === simProcess.machine.clock.nowNs()) {
      simProcess.scheduleInPhase('sockets', report);
    } else {
      report();
    }
  }

  #onEnd(): void {
    if (this.destroyed) {
      return;
    }
    this.push(null);
    // `read(0)` makes the stream detect EOF even if the program is not reading.
    this.read(0);
    this.#host.simProcess.unrefHandle(this);
  }

  /** Implements the option `onread`, by which a program receives data in its own buffer. */
  #readInto(bytes: Uint8Array, { buffer, callback }: OnReadOptions): void {
    for (let offset = 0; offset < bytes.length;) {
      const target = typeof buffer === 'function' ? buffer() : buffer;
      const chunk = bytes.subarray(offset, offset + target.length);
      target.set(chunk);
      offset += chunk.length;
      if (callback(chunk.length, target) === false) {
        this.#handle?.pause();
      }
    }
  }

  #onError(error: ChaosError, requestedAddress: string | undefined): void {
    const { code } = error;
    const callback = this.#takeDrainCallback();
    if (this.connecting && requestedAddress !== undefined) {
      this.destroy(systemError(code, 'connect', { address: requestedAddress, port: this.#handle?.remote.port ?? 0 }));
    } else if (callback !== null) {
      callback(systemError(code, 'write'));
    } else {
      this.destroy(systemError(code, code === 'EPIPE' ? 'write' : 'read'));
    }
  }

  #takeDrainCallback(): Done | null {
    const callback = this.#drainCallback;
    this.#drainCallback = null;
    return callback;
  }

  /** Calls `action` as soon as the socket is open, or `onError` if it will not be. */
  #whenOpen(onError: Done, action: (handle: KernelSocket) => void): void {
    if (!this.connecting) {
      if (this.#isOpen && this.#handle !== null) {
        action(this.#handle);
      } else {
        onError(systemError('EPIPE', 'write'));
      }
      return;
    }

    const onClose = (): void => {
      const error = new Error('Socket closed before the connection was established');
      onError(Object.assign(error, { code: 'ERR_SOCKET_CLOSED_BEFORE_CONNECTION' }));
    };
    this.once('close', onClose);
    this.once('connect', () => {
      this.off('close', onClose);
      this.#whenOpen(onError, action);
    });
  }

  /**
   * Makes all writes fail once the peer has closed its end of the connection, unless
   * `allowHalfOpen` is set.
   */
  #rejectWritesAfterEnd(): void {
    if (this.allowHalfOpen) {
      return;
    }
    this.write = (_: unknown, ...rest: readonly unknown[]): boolean => {
      const error = Object.assign(new Error('This socket has been ended by the other party'), { code: 'EPIPE' });
      const done = rest.at(-1);
      if (typeof done === 'function') {
        nextTick(done as Done, error);
      }
      this.destroy(error);
      return false;
    };
  }
}

function toDuplexOptions({ allowHalfOpen = false, highWaterMark, signal }: SocketOptions) {
  return {
    allowHalfOpen,
    emitClose: false,
    autoDestroy: true,
    decodeStrings: true,
    highWaterMark,
    signal,
  };
}
