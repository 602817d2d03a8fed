// Implements the interface `Sockets`: TCP sockets as Linux shows them to a program, with
// backpressure, half-open connections and keepalive. Bytes take this path:
//
//   write() -> #unsent -> pipe (connection.ts) -> the peer's #unread -> its `received` event
//
// They leave `#unsent` only while the pipe and the peer's `#unread` together have room. So a reader
// that pauses eventually blocks the writer.
//
// A *pipe* is one direction of a connection. Its `wire` is the simulated network, which also
// provides the clock and the timers used here.

import { assert } from '../../base/assert.ts';
import { concatBytes } from '../../base/bytes.ts';
import { ChaosError, failure, type Outcome, success } from '../../base/errors.ts';
import { type Address, formatAddress } from '../../base/ports/network.ts';
import type { Socket, SocketEvents, Sockets } from '../../base/ports/sockets.ts';
import type { DetachMode, HostListener, Pipe, PipeEnd, Segment } from './connection.ts';
import { invariant } from './invariant.ts';
import type { VirtualProcess } from './process.ts';

/**
 * The maximum number of bytes buffered in one direction by the two hosts' kernels: a 64 KiB send
 * buffer plus a 64 KiB receive buffer.
 */
const kernelBufferBytes = 128 * 1024;
/** The maximum number of bytes sent or read in one chunk. */
const maxChunkBytes = 64 * 1024;
/**
 * The ephemeral port range, used for clients and for listeners on port 0. It matches the range on
 * Linux.
 */
const minEphemeralPort = 32_768;
const maxEphemeralPort = 60_999;
/** The values that libuv gives to TCP_KEEPINTVL and TCP_KEEPCNT. */
const probeIntervalNs = 1e9;
const maxProbes = 10;

/** The sockets of one host. */
export class SocketTable {
  readonly listeners = new Map<number, HostListener<SocketEnd>>();
  /** The listeners that other hosts can reach, by port. */
  readonly publicListeners = new Map<number, HostListener<SocketEnd>>();
  readonly #host: string;
  readonly #sockets = new Set<SocketEnd>();
  readonly #clients = new Map<number, SocketEnd>();
  #nextPort = minEphemeralPort;

  constructor(host: string) {
    this.#host = host;
  }

  listen(
    requestedPort: number,
    process: VirtualProcess,
    accept: (socket: Socket) => void,
    scope: 'everywhere' | 'local',
  ): ReturnType<Sockets['listen']> {
    const fail = (code: string, reason: string): Outcome<never> =>
      failure(new ChaosError(code, `listen on port ${requestedPort} at ${this.#host}: ${reason}`));
    if (!process.alive) {
      return fail('ESRCH', 'the process is dead');
    }
    if (this.listeners.has(requestedPort)) {
      return fail('EADDRINUSE', 'the port is in use');
    }

    const port = requestedPort === 0 ? this.#allocatePort() : requestedPort;
    const local = { host: this.#host, port };
    const isOpen = (): boolean => this.listeners.get(port) === listener;
    // The listener may have been closed before the client completed the handshake.
    const acceptIfOpen = (socket: SocketEnd): void => (isOpen() ? accept(socket) : socket.close('reset'));
    const listener: HostListener<SocketEnd> = {
      createServerEnd: (outbound, client) =>
        new SocketEnd({ outbound, process, table: this, local, remote: client.local, accept: acceptIfOpen }),
    };
    this.listeners.set(port, listener);
    if (scope === 'everywhere') {
      this.publicListeners.set(port, listener);
    }

    const close = (): void => {
      if (!isOpen()) {
        return;
      }
      this.listeners.delete(port);
      this.publicListeners.delete(port);
    };
    return success({ port, close });
  }

  /** Creates the client end of a connection. */
  client(outbound: Pipe, process: VirtualProcess, remote: Address): SocketEnd {
    const port = this.#allocatePort();
    const local = { host: this.#host, port };
    const client = new SocketEnd({ outbound, process, table: this, local, remote, accept: null });
    this.#clients.set(port, client);
    return client;
  }

  get ends(): ReadonlySet<SocketEnd> {
    return this.#sockets;
  }

  add(socket: SocketEnd): void {
    this.#sockets.add(socket);
  }

  remove(socket: SocketEnd): void {
    this.#sockets.delete(socket);
    if (this.#clients.get(socket.local.port) === socket) {
      this.#clients.delete(socket.local.port);
    }
  }

  /** Removes all listeners and sockets. */
  closeAll(mode: DetachMode): void {
    this.listeners.clear();
    this.publicListeners.clear();
    for (const socket of [...this.#sockets]) {
      socket.detach(mode);
    }
  }

  /**
   * Returns a free port. Ports are allocated round-robin to delay reuse for as long as possible.
   */
  #allocatePort(): number {
    for (let tries = minEphemeralPort; tries <= maxEphemeralPort; tries++) {
      const port = this.#nextPort;
      this.#nextPort = port === maxEphemeralPort ? minEphemeralPort : port + 1;
      if (!this.#clients.has(port) && !this.listeners.has(port)) {
        return port;
      }
    }
    throw new ChaosError('EADDRNOTAVAIL', `all ports of ${this.#host} are in use`);
  }
}

type SocketEventKind = 'received' | 'ended' | 'failed' | 'drained';

interface SocketEndOptions {
  readonly outbound: Pipe;
  readonly process: VirtualProcess;
  readonly table: SocketTable;
  readonly local: Address;
  readonly remote: Address;
  readonly accept: ((socket: SocketEnd) => void) | null;
}

interface KeepAlive {
  /** How long a connection must be silent before it is probed. */
  readonly idleNs: number;
}

/** One end of a connection. Models both the program's socket and the kernel state behind it. */
export class SocketEnd implements Socket, PipeEnd {
  /**
   * The connection state in the simulated kernel. The program learns of a change only later,
   * through an event.
   */
  state: 'connecting' | 'open' | 'closed' = 'connecting';
  /** The number of bytes in `#unsent`. */
  bufferedBytes = 0;
  readonly process: VirtualProcess;
  readonly local: Address;
  readonly remote: Address;
  readonly outbound: Pipe;
  readonly #table: SocketTable;
  /** Hands the connection to the listening process. Null on the client end. */
  readonly #accept: ((socket: SocketEnd) => void) | null;
  #events: SocketEvents | null = null;
  #peer: SocketEnd | null = null;
  /** Bytes written by the program but not yet accepted by the kernel. */
  readonly #unsent: Uint8Array[] = [];
  /**
   * The number of bytes that this end has passed to the kernel and that the peer program has not
   * yet read. It limits how much more can be sent.
   */
  #inFlightBytes = 0;
  /**
   * Whether the program has written more than the kernel could accept and is waiting for the
   * `drained` event.
   */
  #isBlocked = false;
  /** Whether the program has shut down its write side of the connection. */
  #hasEnded = false;
  /** Whether the kernel has notified the peer that the program has finished writing. */
  #hasSentFin = false;
  /** Bytes received by the kernel but not yet read by the program. */
  readonly #unread: Uint8Array[] = [];
  #hasReceivedFin = false;
  #readState: 'reading' | 'paused' | 'ended' = 'reading';
  /** The error that broke the connection, or null if there is none. */
  #error: ChaosError | null = null;
  /** Whether the program has closed the socket or has been notified that the connection broke. */
  #isClosedForProgram = false;
  /** Whether a notification to the program, such as for received bytes, is already scheduled. */
  #isNotifyScheduled = false;
  /**
   * The keepalive setting, or null if it is off. Each keepalive timer remembers the setting that
   * started it, and stops once this field holds a different object.
   */
  #keepAlive: KeepAlive | null = null;
  /** When the last segment arrived from the peer. */
  #receivedNs = 0;

  constructor({ outbound, process, table, local, remote, accept }: SocketEndOptions) {
    this.outbound = outbound;
    this.process = process;
    this.#table = table;
    this.local = local;
    this.remote = remote;
    this.#accept = accept;
    outbound.sender = this;
    table.add(this);
  }

  get isServer(): boolean {
    return this.#accept !== null;
  }

  /**
   * Whether the peer has dropped the connection without this end knowing. This end finds out only
   * if it sends something.
   */
  get isHalfOpen(): boolean {
    const isUnaware = this.state === 'open' && !this.#hasReceivedFin && !this.outbound.isStalled;
    return isUnaware && this.#peer?.state === 'closed';
  }

  /** Whether the connection is half-open, or either direction waits for a retransmission. */
  get isStalled(): boolean {
    return this.isHalfOpen || this.outbound.isStalled || this.#peer?.outbound.isStalled === true;
  }

  observe(events: SocketEvents): void {
    this.#events = events;
  }

  write(bytes: Uint8Array): void {
    if (this.#isClosedForProgram) {
      return;
    }
    assert(!this.#hasEnded, 'write after end');
    for (let offset = 0; offset < bytes.length; offset += maxChunkBytes) {
      this.#unsent.push(bytes.length <= maxChunkBytes ? bytes : bytes.subarray(offset, offset + maxChunkBytes));
    }
    this.bufferedBytes += bytes.length;
    this.#send();
    if (this.bufferedBytes > 0) {
      this.#isBlocked = true;
    }
  }

  end(): void {
    if (this.#isClosedForProgram) {
      return;
    }
    this.#hasEnded = true;
    this.#send();
  }

  pause(): void {
    if (this.#readState === 'reading') {
      this.#readState = 'paused';
    }
  }

  resume(): void {
    if (this.#readState === 'paused') {
      this.#readState = 'reading';
    }
    this.#scheduleNotify();
  }

  setKeepAlive(idleMs: number | null): void {
    if (idleMs !== null && idleMs * 1e6 === this.#keepAlive?.idleNs) {
      return;
    }
    const setting = idleMs === null ? null : { idleNs: idleMs * 1e6 };
    this.#keepAlive = setting;
    if (setting !== null) {
      this.outbound.wire.schedule(setting.idleNs, () => this.#checkKeepAlive(setting, 0));
    }
  }

  /**
   * Probes the peer if the connection has been silent for long enough, and plans the next check.
   */
  #checkKeepAlive(setting: KeepAlive, lostProbes: number): void {
    if (this.#keepAlive !== setting || this.#isClosedForProgram || this.state === 'closed') {
      return;
    }

    const { wire } = this.outbound;
    const lastHeardNs = Math.max(this.#receivedNs, this.outbound.acknowledgedNs);
    const remainingNs = lastHeardNs + setting.idleNs - wire.nowNs();
    if (remainingNs > 0) {
      wire.schedule(remainingNs, () => this.#checkKeepAlive(setting, 0));
      return;
    }

    // As in Linux, send no probe while data is unacknowledged. The retransmission timeout covers
    // that case.
    const canProbe = this.state === 'open' && !this.outbound.isStalled;
    const outcome = canProbe ? this.outbound.probe() : 'skipped';

    if (outcome === 'reset') {
      this.receive('reset');
    } else if (outcome === 'acknowledged' || outcome === 'skipped') {
      wire.schedule(setting.idleNs, () => this.#checkKeepAlive(setting, 0));
    } else if (lostProbes < maxProbes) {
      wire.schedule(probeIntervalNs, () => this.#checkKeepAlive(setting, lostProbes + 1));
    } else {
      this.outbound.reset();
      this.destroy(new ChaosError('ETIMEDOUT', `${this.#name}: no response to keepalive probes`));
    }
  }

  close(mode?: 'reset'): void {
    if (this.#isClosedForProgram) {
      return;
    }
    const { state } = this;
    this.#isClosedForProgram = true;
    this.#unsent.length = 0;
    this.bufferedBytes = 0;
    this.#table.remove(this);

    if (state === 'connecting') {
      this.#discard();
    } else if (state === 'open' && (mode === 'reset' || this.#unread.length > 0)) {
      // As in Linux, closing with unread data is a reset too, which tells the peer of the loss.
      this.#reset();
    } else if (state === 'open' && !this.#hasSentFin) {
      this.#sendFin();
    }
  }

  /** Detaches the socket from its dead process. */
  detach(mode: DetachMode): void {
    if (mode === 'graceful') {
      this.close();
    } else {
      this.#discard();
    }
  }

  /**
   * Opens the client end of the connection after the server has responded. `server` is the other
   * end.
   */
  opened(server: SocketEnd): void {
    this.state = 'open';
    this.#peer = server;
    server.#peer = this;
    this.outbound.receiver = server;
    server.outbound.receiver = this;
    this.outbound.open('establish');
    // Defer the `opened` event so that a server on the same host sees the connection before the
    // client does.
    this.outbound.wire.schedule(0, () =>
      this.process.deliver(() => {
        if (!this.#isClosedForProgram) {
          this.#events?.opened();
        }
      }),
    );
  }

  receive(segment: Segment): void {
    this.#receivedNs = this.outbound.wire.nowNs();
    if (segment === 'establish') {
      this.#establish();
    } else if (segment === 'reset') {
      this.destroy(new ChaosError('ECONNRESET', `${this.#name}: connection reset by peer`));
    } else if (segment === 'end') {
      this.#hasReceivedFin = true;
      this.#scheduleNotify();
    } else if (this.#isClosedForProgram) {
      // The program has closed the socket and will never read these bytes, so reset the connection
      // to let the peer know.
      this.#reset();
    } else {
      this.#unread.push(segment);
      this.#scheduleNotify();
    }
  }

  destroy(error: ChaosError): void {
    if (this.state === 'closed') {
      return;
    }
    // A failed connection attempt is reported even if the program has paused reading.
    if (this.state === 'connecting') {
      this.#readState = 'reading';
    }
    this.#discard();
    this.#error =
      this.#hasReceivedFin && error.code === 'ECONNRESET'
        ? new ChaosError('EPIPE', `${this.#name}: connection closed by peer`)
        : error;
    this.#scheduleNotify();
  }

  get #name(): string {
    return `connection from ${formatAddress(this.local)} to ${formatAddress(this.remote)}`;
  }

  #establish(): void {
    const accept = this.#accept;
    invariant(accept !== null, 'only the server end can receive the final handshake segment');
    this.state = 'open';
    this.outbound.open();
    this.process.deliver(() => accept(this));
  }

  #reset(): void {
    this.state = 'closed';
    this.outbound.reset();
  }

  /**
   * Removes the connection from the kernel. Any further segments from the peer are answered with a
   * reset.
   */
  #discard(): void {
    this.state = 'closed';
    this.#table.remove(this);
    this.outbound.drop();
  }

  /** Passes as many written bytes to the kernel as it will accept. */
  #send(): void {
    if (this.state !== 'closed') {
      for (let next = this.#unsent[0]; next !== undefined; next = this.#unsent[0]) {
        if (this.#inFlightBytes + next.length > kernelBufferBytes) {
          break;
        }
        this.#unsent.shift();
        this.#inFlightBytes += next.length;
        this.bufferedBytes -= next.length;
        this.outbound.send(next);
      }
      if (this.#hasEnded && !this.#hasSentFin && this.#unsent.length === 0) {
        this.#sendFin();
      }
    }
    this.#scheduleNotify();
  }

  #sendFin(): void {
    this.#hasSentFin = true;
    this.outbound.send('end');
  }

  /** The kind of the next event to report to the program. Null if there is nothing to report. */
  #nextEvent(): SocketEventKind | null {
    if (this.#isClosedForProgram) {
      return null;
    }
    if (this.#readState === 'reading' && this.#unread.length > 0) {
      return 'received';
    }
    if (this.#readState === 'reading' && this.#hasReceivedFin) {
      return 'ended';
    }
    // A program notices an error only while it reads or writes.
    if (this.#error !== null && (this.#readState === 'reading' || this.#unsent.length > 0)) {
      return 'failed';
    }
    return this.#isBlocked && this.bufferedBytes === 0 ? 'drained' : null;
  }

  /**
   * Schedules a notification to the program. More bytes may arrive before it fires, in which case a
   * single read returns them all. As with real TCP, programs cannot rely on one read per write.
   */
  #scheduleNotify(): void {
    if (this.#isNotifyScheduled || this.#nextEvent() === null) {
      return;
    }
    this.#isNotifyScheduled = true;
    this.outbound.wire.schedule(0, this.#deliverNotify);
  }

  // These two callbacks are arrow-function fields instead of methods, so that no closure is
  // allocated for each notification.
  readonly #deliverNotify = (): void => this.process.deliver(this.#notify);

  readonly #notify = (): void => {
    this.#isNotifyScheduled = false;
    const kind = this.#nextEvent();
    if (kind === null) {
      return;
    }
    assert(this.#events !== null, 'the accept callback must call observe() synchronously');
    this.#emit(kind, this.#events);
    this.#scheduleNotify();
  };

  #emit(kind: SocketEventKind, events: SocketEvents): void {
    switch (kind) {
      case 'received':
        events.received(this.#read());
        break;
      case 'ended':
        this.#readState = 'ended';
        events.ended();
        break;
      case 'drained':
        this.#isBlocked = false;
        events.drained();
        break;
      case 'failed':
        this.#isClosedForProgram = true;
        events.failed(this.#error!);
        break;
    }
  }

  /**
   * Returns up to 64 KiB of received bytes for the program, and occasionally fewer than are
   * available, to simulate a short read. Reading frees buffer space, so the peer can send more.
   */
  #read(): Uint8Array {
    const unread = this.#unread;
    let count = 1;
    let byteCount = unread[0]!.length;
    while (count < unread.length && byteCount + unread[count]!.length <= maxChunkBytes) {
      byteCount += unread[count]!.length;
      count += 1;
    }
    let bytes = count === 1 ? unread.shift()! : concatBytes(unread.splice(0, count));

    const split = this.outbound.wire.pickSplitOffset(byteCount);
    if (split > 0) {
      unread.unshift(bytes.subarray(split));
      bytes = bytes.subarray(0, split);
    }

    const peer = this.#peer!;
    peer.#onReadByPeer(bytes.length);
    return bytes;
  }

  #onReadByPeer(byteCount: number): void {
    this.#inFlightBytes -= byteCount;
    this.#send();
  }
}
