import { assert } from '../../base/assert.ts';
import { joined } from '../../base/bytes.ts';
import { ChaosError, failure, type Outcome, success } from '../../base/errors.ts';
import { type Address, formatAddress } from '../../base/ports/network.ts';
import type { Socket, SocketEvents, Sockets } from '../../base/ports/sockets.ts';
import type { Pipe, PipeEnd, Segment } from './connection.ts';
import { invariant } from './invariant.ts';
import type { VirtualProcess } from './process.ts';

/** The maximum number of bytes buffered in one direction by the two hosts' kernels: a 64 KiB send buffer plus a 64 KiB receive buffer. */
const kernelBytes = 128 * 1024;
/** The maximum number of bytes sent or read in one chunk. */
const pieceBytes = 64 * 1024;
/** The ephemeral port range, used for clients and for listeners on port 0. It matches the range on Linux. */
const [firstFreePort, lastFreePort] = [32_768, 60_999];

/** The sockets of one host. */
export class SocketTable {
  readonly listeners = new Map<number, SocketListener>();
  /** The listeners that other hosts can reach, by port. */
  readonly publicListeners = new Map<number, SocketListener>();
  readonly #host: string;
  readonly #ends = new Set<SocketEnd>();
  readonly #clients = new Map<number, SocketEnd>();
  #nextPort = firstFreePort;

  constructor(host: string) {
    this.#host = host;
  }

  listen(
    requested: number,
    process: VirtualProcess,
    accept: (socket: Socket) => void,
    reach: 'everywhere' | 'local',
  ): ReturnType<Sockets['listen']> {
    const fail = (code: string, reason: string): Outcome<never> =>
      failure(new ChaosError(code, `listen on port ${requested} at ${this.#host}: ${reason}`));
    if (!process.alive) return fail('ESRCH', 'the process is dead');
    if (this.listeners.has(requested)) return fail('EADDRINUSE', 'the port is in use');
    const port = requested === 0 ? this.#freePort() : requested;
    const listener = new SocketListener({ host: this.#host, port }, process, this, accept);
    this.listeners.set(port, listener);
    if (reach === 'everywhere') this.publicListeners.set(port, listener);
    return success({ port, close: () => listener.close() });
  }

  /** Creates the client end of a connection. */
  client(out: Pipe, process: VirtualProcess, remote: Address): SocketEnd {
    const port = this.#freePort();
    const client = new SocketEnd(out, process, this, { host: this.#host, port }, remote, null);
    this.#clients.set(port, client);
    return client;
  }

  add(end: SocketEnd): void {
    this.#ends.add(end);
  }

  remove(end: SocketEnd): void {
    this.#ends.delete(end);
    if (this.#clients.get(end.local.port) === end) this.#clients.delete(end.local.port);
  }

  /** Removes all sockets. If `end` is true, the peers are notified, as they would be by the kernel when a process dies. */
  halt(end: boolean): void {
    for (const listener of [...this.listeners.values()]) listener.close();
    for (const socket of [...this.#ends]) socket.leave(end);
  }

  /** Returns a free port. Ports are allocated round-robin to delay reuse for as long as possible. */
  #freePort(): number {
    for (let tries = firstFreePort; tries <= lastFreePort; tries++) {
      const port = this.#nextPort;
      this.#nextPort = port === lastFreePort ? firstFreePort : port + 1;
      if (!this.#clients.has(port) && !this.listeners.has(port)) return port;
    }
    throw new ChaosError('EADDRNOTAVAIL', `all ports of ${this.#host} are in use`);
  }
}

class SocketListener {
  readonly #address: Address;
  readonly #process: VirtualProcess;
  readonly #table: SocketTable;
  readonly #accept: (socket: Socket) => void;

  constructor(address: Address, process: VirtualProcess, table: SocketTable, accept: (socket: Socket) => void) {
    this.#address = address;
    this.#process = process;
    this.#table = table;
    this.#accept = accept;
  }

  get #isOpen(): boolean {
    return this.#table.listeners.get(this.#address.port) === this;
  }

  close(): void {
    if (!this.#isOpen) return;
    this.#table.listeners.delete(this.#address.port);
    this.#table.publicListeners.delete(this.#address.port);
  }

  /** Creates the server end of a connection. */
  answer(out: Pipe, client: SocketEnd): SocketEnd {
    return new SocketEnd(out, this.#process, this.#table, this.#address, client.local, this);
  }

  accept(socket: SocketEnd): void {
    // The listener may have been closed before the client completed the handshake.
    if (this.#isOpen) this.#accept(socket);
    else socket.close('reset');
  }
}

type News = 'received' | 'ended' | 'failed' | 'drained';

/** One end of a connection. Models both the program's socket and the kernel state behind it. */
export class SocketEnd implements Socket, PipeEnd {
  /** The connection state in the simulated kernel. The program learns of a change only later, through an event. */
  state: 'connecting' | 'open' | 'closed' = 'connecting';
  bufferedBytes = 0;
  readonly process: VirtualProcess;
  readonly local: Address;
  readonly remote: Address;
  readonly #out: Pipe;
  readonly #table: SocketTable;
  /** The listener that accepts the connection. Null on the client end. */
  readonly #listener: SocketListener | null;
  #events: SocketEvents | null = null;
  #peer: SocketEnd | null = null;
  /** Bytes written by the program but not yet accepted by the kernel. */
  readonly #unsent: Uint8Array[] = [];
  /** The number of bytes that this end has passed to the kernel and that the peer program has not yet read. It limits how much more can be sent. */
  #heldBytes = 0;
  /** Whether the program has written more than the kernel could accept and is waiting for the `drained` event. */
  #isBlocked = false;
  /** Whether the program has shut down its write side of the connection. */
  #hasEnded = false;
  /** Whether the kernel has notified the peer that the program has finished writing. */
  #hasSentEnd = false;
  /** Bytes received by the kernel but not yet read by the program. */
  readonly #unread: Uint8Array[] = [];
  #hasReceivedEnd = false;
  #reading: 'on' | 'paused' | 'over' = 'on';
  /** The error that broke the connection, or null if there is none. */
  #error: ChaosError | null = null;
  /** Whether the program has closed the socket or has been notified that the connection broke. */
  #isClosed = false;
  /** Whether a notification to the program, such as for received bytes, is already scheduled. */
  #willTell = false;

  constructor(
    out: Pipe,
    process: VirtualProcess,
    table: SocketTable,
    local: Address,
    remote: Address,
    listener: SocketListener | null,
  ) {
    this.#out = out;
    this.process = process;
    this.#table = table;
    this.local = local;
    this.remote = remote;
    this.#listener = listener;
    out.sender = this;
    table.add(this);
  }

  get isServer(): boolean {
    return this.#listener !== null;
  }

  observe(events: SocketEvents): void {
    this.#events = events;
  }

  write(bytes: Uint8Array): void {
    if (this.#isClosed) return;
    assert(!this.#hasEnded, 'nothing is written after the end');
    for (let at = 0; at < bytes.length; at += pieceBytes) {
      this.#unsent.push(bytes.length <= pieceBytes ? bytes : bytes.subarray(at, at + pieceBytes));
    }
    this.bufferedBytes += bytes.length;
    this.#send();
    if (this.bufferedBytes > 0) this.#isBlocked = true;
  }

  end(): void {
    if (this.#isClosed) return;
    this.#hasEnded = true;
    this.#send();
  }

  pause(): void {
    if (this.#reading === 'on') this.#reading = 'paused';
  }

  resume(): void {
    if (this.#reading === 'paused') this.#reading = 'on';
    this.#tellSoon();
  }

  close(how?: 'reset'): void {
    if (this.#isClosed) return;
    const { state } = this;
    this.#isClosed = true;
    this.#unsent.length = 0;
    this.bufferedBytes = 0;
    this.#table.remove(this);
    if (state === 'connecting') this.#forget();
    else if (state === 'open' && (how === 'reset' || this.#unread.length > 0)) this.#reset();
    else if (state === 'open' && !this.#hasSentEnd) this.#sendEnd();
  }

  /**
   * Detaches the socket from its dead process. Pass true for `end` if only the process died: the kernel then closes the connection. Pass false if the
   * host lost power: the peer is then not notified.
   */
  leave(end: boolean): void {
    if (end) this.close();
    else this.#forget();
  }

  /** Opens the client end of the connection after the server has responded. `server` is the other end. */
  opened(server: SocketEnd): void {
    this.state = 'open';
    this.#peer = server;
    server.#peer = this;
    this.#out.receiver = server;
    server.#out.receiver = this;
    this.#out.open('establish');
    // Defer the `opened` event so that a server on the same host sees the connection before the client does.
    this.#out.wire.schedule(0, () =>
      this.process.deliver(() => {
        if (!this.#isClosed) this.#events?.opened();
      }),
    );
  }

  receive(segment: Segment): void {
    if (segment === 'establish') {
      this.#establish();
    } else if (segment === 'reset') {
      this.break(new ChaosError('ECONNRESET', `${this.#name}: the peer has reset the connection`));
    } else if (segment === 'end') {
      this.#hasReceivedEnd = true;
      this.#tellSoon();
    } else if (this.#isClosed) {
      // The program has closed the socket and will never read these bytes, so reset the connection to let the peer know.
      this.#reset();
    } else {
      this.#unread.push(segment);
      this.#tellSoon();
    }
  }

  break(error: ChaosError): void {
    if (this.state === 'closed') return;
    // A failed connection attempt is reported even if the program has paused reading.
    if (this.state === 'connecting') this.#reading = 'on';
    this.#forget();
    this.#error =
      this.#hasReceivedEnd && error.code === 'ECONNRESET'
        ? new ChaosError('EPIPE', `${this.#name}: the peer has closed the connection`)
        : error;
    this.#tellSoon();
  }

  get #name(): string {
    return `connection from ${formatAddress(this.local)} to ${formatAddress(this.remote)}`;
  }

  #establish(): void {
    const listener = this.#listener;
    invariant(listener !== null, 'only the end that accepts is told of the establishment');
    this.state = 'open';
    this.#out.open();
    this.process.deliver(() => listener.accept(this));
  }

  #reset(): void {
    this.state = 'closed';
    this.#out.reset();
  }

  /** Removes the connection from the kernel. Any further segments from the peer are answered with a reset. */
  #forget(): void {
    this.state = 'closed';
    this.#table.remove(this);
    this.#out.drop();
  }

  /** Passes as many written bytes to the kernel as it will accept. */
  #send(): void {
    if (this.state !== 'closed') {
      for (let next = this.#unsent[0]; next !== undefined; next = this.#unsent[0]) {
        if (this.#heldBytes + next.length > kernelBytes) break;
        this.#unsent.shift();
        this.#heldBytes += next.length;
        this.bufferedBytes -= next.length;
        this.#out.send(next);
      }
      if (this.#hasEnded && !this.#hasSentEnd && this.#unsent.length === 0) this.#sendEnd();
    }
    this.#tellSoon();
  }

  #sendEnd(): void {
    this.#hasSentEnd = true;
    this.#out.send('end');
  }

  /** The kind of the next event to report to the program. Null if there is nothing to report. */
  #news(): News | null {
    if (this.#isClosed) return null;
    if (this.#reading === 'on' && this.#unread.length > 0) return 'received';
    if (this.#reading === 'on' && this.#hasReceivedEnd) return 'ended';
    if (this.#error !== null && (this.#reading === 'on' || this.#unsent.length > 0)) return 'failed';
    return this.#isBlocked && this.bufferedBytes === 0 ? 'drained' : null;
  }

  /**
   * Schedules a notification to the program. More bytes may arrive before it fires, in which case a single read returns them all. As with real TCP,
   * programs cannot rely on one read per write.
   */
  #tellSoon(): void {
    if (this.#willTell || this.#news() === null) return;
    this.#willTell = true;
    this.#out.wire.schedule(0, this.#deliverNews);
  }

  readonly #deliverNews = (): void => this.process.deliver(this.#tell);

  readonly #tell = (): void => {
    this.#willTell = false;
    const news = this.#news();
    if (news === null) return;
    assert(this.#events !== null, 'accepted sockets are observed at once in accept');
    this.#report(news, this.#events);
    this.#tellSoon();
  };

  #report(news: News, events: SocketEvents): void {
    switch (news) {
      case 'received':
        events.received(this.#read());
        break;
      case 'ended':
        this.#reading = 'over';
        events.ended();
        break;
      case 'drained':
        this.#isBlocked = false;
        events.drained();
        break;
      case 'failed':
        this.#isClosed = true;
        events.failed(this.#error as ChaosError);
        break;
    }
  }

  /**
   * Returns up to 64 KiB of received bytes for the program, and occasionally fewer than are available, to simulate a short read. Reading frees buffer
   * space, so the peer can send more.
   */
  #read(): Uint8Array {
    const unread = this.#unread;
    let count = 1;
    let byteCount = (unread[0] as Uint8Array).length;
    for (let next = unread[1]; next !== undefined && byteCount + next.length <= pieceBytes; next = unread[count]) {
      byteCount += next.length;
      count += 1;
    }
    let bytes = count === 1 ? (unread.shift() as Uint8Array) : joined(unread.splice(0, count));
    const split = this.#out.wire.splitAt(byteCount);
    if (split > 0) {
      unread.unshift(bytes.subarray(split));
      bytes = bytes.subarray(0, split);
    }
    const peer = this.#peer as SocketEnd;
    peer.#heldBytes -= bytes.length;
    peer.#send();
    return bytes;
  }
}
