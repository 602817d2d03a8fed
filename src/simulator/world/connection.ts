import { assert } from '../../base/assert.ts';
import { joined } from '../../base/bytes.ts';
import { ChaosError } from '../../base/errors.ts';
import type { Connection, ConnectionEvents } from '../../base/ports/network.ts';
import { invariant } from './invariant.ts';
import type { Degradation, VirtualLink } from './link.ts';
import type { VirtualProcess } from './process.ts';

export type TransmissionKind = 'connect' | 'accept' | 'establish' | 'data' | 'acknowledge' | 'end' | 'reset';

/** The delay that `transmit` returns for a lost transmission. */
export const lostTransmission = -1;

/** The network operations that connections depend on. */
export interface Wire {
  nowNs(): number;
  schedule(delayNs: number, action: () => void): void;
  /** Decides the fate of one transmission. Returns its delay in nanoseconds, or `lostTransmission`. */
  transmit(link: VirtualLink, kind: TransmissionKind, byteCount: number): number;
  /** Whether the host has power. A host without power does not answer. */
  isPowered(host: string): boolean;
  /**
   * Returns the offset at which to split received bytes into two chunks, or 0 for no split. Splitting checks that programs do not rely on chunk
   * boundaries.
   */
  splitAt(byteCount: number): number;
  readonly retransmitFirstNs: number;
  readonly retransmitMaxNs: number;
  readonly giveUpNs: number;
  /**
   * Whether messages lost to simulated packet loss are retransmitted, as in TCP. If true, `transmit` decides which messages are lost. If false, the
   * connection decides, and a lost message never arrives.
   */
  readonly repairsLosses: boolean;
}

/**
 * An item sent in one direction of a connection: data, `establish` (the client's final handshake step, which opens the connection at the server),
 * `end` (a graceful close) or `reset`.
 */
export type Segment = Uint8Array | 'establish' | 'end' | 'reset';

/** One end of a connection, as seen by its pipes. A pipe carries one direction of the connection. */
export interface PipeEnd {
  /** The state of the connection at this end. A closed end answers everything with a reset. */
  readonly state: 'connecting' | 'open' | 'closed';
  readonly process: VirtualProcess;
  /** Whether this is the server end, which accepted the connection. The fault that drops responses applies to all data sent from this end. */
  readonly isServer: boolean;
  /** Handles the next segment from the peer. */
  receive(segment: Segment): void;
  /** Closes the connection with an error. Must be called through `process.deliver`, which defers the call while the process is paused. */
  break(error: ChaosError): void;
}

/** One end of a connection. */
export class Endpoint implements Connection, PipeEnd {
  readonly peerNames = null;
  /** The state of the connection, as the process sees it. */
  state: 'connecting' | 'open' | 'closed' = 'connecting';
  readonly out: Pipe;
  readonly process: VirtualProcess;
  #events: ConnectionEvents | null = null;
  readonly #memberOf: readonly Set<Endpoint>[];
  /** Hands the connection to the listening process once the client has completed the handshake. Null on the client end. */
  readonly #accept: ((endpoint: Endpoint) => void) | null;

  /** Creates one end of a connection. The endpoint is added to each set in `memberOf` and removed when it closes. */
  constructor(
    out: Pipe,
    process: VirtualProcess,
    memberOf: readonly Set<Endpoint>[],
    accept: ((endpoint: Endpoint) => void) | null,
  ) {
    this.out = out;
    this.process = process;
    this.#memberOf = memberOf;
    this.#accept = accept;
    out.sender = this;
    for (const endpoints of memberOf) endpoints.add(this);
  }

  get isServer(): boolean {
    return this.#accept !== null;
  }

  get remoteHost(): string {
    return this.out.to;
  }

  get bufferedBytes(): number {
    return this.out.bufferedBytes;
  }

  observe(events: ConnectionEvents): void {
    this.#events = events;
  }

  write(...parts: readonly Uint8Array[]): void {
    const bytes = joined(parts);
    if (this.state !== 'closed' && bytes.length > 0) this.out.send(bytes);
  }

  close(): void {
    if (this.state === 'closed') return;
    this.leave(true);
    this.out.wire.schedule(0, () => this.process.deliver(() => this.#events?.closed(null)));
  }

  /** Opens the client end of the connection after the server has responded. `server` is the other end. */
  opened(server: Endpoint): void {
    this.state = 'open';
    this.out.receiver = server;
    server.out.receiver = this;
    this.out.open('establish');
    this.process.deliver(() => {
      if (this.state === 'open') this.#events?.opened();
    });
  }

  /** Handles the next segment from the peer. */
  receive(segment: Segment): void {
    if (typeof segment === 'string') {
      if (segment === 'end') this.process.deliver(() => this.break(null));
      else this.#establish();
    } else {
      this.process.deliver(() => this.#deliverBytes(segment));
    }
  }

  /** Closes the connection and reports `closed` to the process. Nothing more is sent. */
  break(error: ChaosError | null): void {
    if (this.state === 'closed') return;
    this.leave(false);
    this.#events?.closed(error);
  }

  /**
   * Detaches the connection from its process without notifying the process. If `end` is true, pending data is still sent and the stream is closed
   * gracefully, as the kernel does for a dead process. Otherwise pending data is discarded, as in a power failure.
   */
  leave(end: boolean): void {
    const wasOpen = this.state === 'open';
    this.state = 'closed';
    for (const endpoints of this.#memberOf) endpoints.delete(this);
    if (end && wasOpen) this.out.send('end');
    else this.out.drop();
  }

  #establish(): void {
    const accept = this.#accept;
    invariant(accept !== null, 'only the end that accepts is told of the establishment');
    this.state = 'open';
    this.out.open();
    this.process.deliver(() => {
      if (this.state === 'open') accept(this);
    });
  }

  #deliverBytes(bytes: Uint8Array): void {
    if (this.state !== 'open') return;
    assert(this.#events !== null, 'accepted connections are observed at once in accept');
    const split = this.out.wire.splitAt(bytes.length);
    if (split > 0) this.#events.received(bytes.subarray(0, split));
    if (this.#isOpen()) this.#events.received(split > 0 ? bytes.subarray(split) : bytes);
  }

  #isOpen(): boolean {
    return this.state === 'open';
  }
}

/**
 * One direction of a connection, modelled on TCP. Segments arrive in order. A lost segment is retransmitted after 200 ms, and the interval doubles on
 * each retry until the sender gives up. Later segments are blocked in the meantime. A lost acknowledgement has the same effect.
 *
 * There is one exception: data dropped by a packet-loss fault, as opposed to a cut link, is retransmitted only on connections opened through the
 * `Sockets` interface. On other connections it never arrives. See MemoryNetwork.
 */
export class Pipe {
  readonly wire: Wire;
  /** The number of bytes that the pipe has not sent yet, because the connection is not open or an earlier segment was lost. */
  bufferedBytes = 0;
  /** The end of the connection that sends through this pipe. Null until it exists. */
  sender: PipeEnd | null = null;
  /** The end of the connection that receives from this pipe. Null until it exists. */
  receiver: PipeEnd | null = null;
  readonly #link: VirtualLink;
  readonly #back: VirtualLink;
  readonly #waiting: Segment[] = [];
  /**
   * `shut`: waiting for the connection to open. `flowing`: sending immediately. `stalled`: waiting for a retransmission. `dropped`: no longer
   * sending.
   */
  #state: 'shut' | 'flowing' | 'stalled' | 'dropped' = 'shut';
  #lastArrivalNs = 0;
  #arrivals = 0;
  #stalledSinceNs = 0;
  #retransmitNs = 0;

  constructor(wire: Wire, link: VirtualLink, back: VirtualLink) {
    this.wire = wire;
    this.#link = link;
    this.#back = back;
  }

  /** The name of the host that receives the segments. */
  get to(): string {
    return this.#link.to;
  }

  send(segment: Segment): void {
    if (this.#state === 'dropped' || (this.#state === 'flowing' && this.#leave(segment))) return;
    this.#waiting.push(segment);
    this.bufferedBytes += sizeOf(segment);
    if (this.#state === 'flowing') this.#stall();
  }

  /** Starts sending: `first`, if given, followed by everything written so far. */
  open(first?: Segment): void {
    if (this.#state !== 'shut') return;
    if (first !== undefined) this.#waiting.unshift(first);
    this.#flow();
  }

  drop(): void {
    this.#state = 'dropped';
    this.#waiting.length = 0;
    this.bufferedBytes = 0;
  }

  /** Drops all queued segments and sends a reset, which arrives after any segments in flight. A lost reset is not retransmitted. */
  reset(): void {
    this.drop();
    this.#leave('reset');
  }

  /** Sends a segment. Returns false if it was lost and must be retransmitted. */
  #leave(segment: Segment): boolean {
    const { degradation, cuts } = this.#link;
    if (degradation !== null && typeof segment !== 'string') {
      if (cuts === 0 && this.sender?.isServer === true && degradation.losesAnswer()) return this.#loseAnswer(segment);
      if (!this.wire.repairsLosses) return this.#leaveDegraded(segment, degradation);
    }
    const inNs = this.#transmitInOrder(segment);
    if (inNs === lostTransmission) return false;
    this.wire.schedule(inNs, () => this.#arrive(segment));
    return true;
  }

  /**
   * Drops a response and resets its connection. At the time the response would have arrived, first the client and then the server gets ECONNRESET.
   */
  #loseAnswer(answer: Uint8Array): boolean {
    const inNs = this.#transmitInOrder(answer);
    if (inNs === lostTransmission) return false;
    this.drop();
    this.wire.schedule(inNs, () => {
      const { from, to } = this.#link;
      const { receiver } = this;
      const error = new ChaosError('ECONNRESET', `connection from ${to} to ${from}: the peer has reset the connection`);
      receiver?.process.deliver(() => receiver.break(error));
      this.#breakSender('ECONNRESET', 'the peer has reset the connection');
    });
    return true;
  }

  /**
   * Sends a message over a link with a fault that may randomly lose, delay or duplicate it. If the link is also cut, the cut takes precedence and the
   * message waits for retransmission.
   */
  #leaveDegraded(message: Uint8Array, degradation: Degradation): boolean {
    const fate = this.#link.cuts > 0 ? onTime : degradation.fate(this.wire.nowNs());
    if (fate === null) return true;
    const inNs = this.#transmitInOrder(message);
    if (inNs === lostTransmission) return false;
    const { lateNs, againNs } = fate;
    this.wire.schedule(inNs, () => (lateNs > 0 ? this.#holdBack(message, lateNs) : this.#arrive(message)));
    if (againNs > 0) this.wire.schedule(inNs + againNs, () => this.#arriveBeside(message.slice()));
    return true;
  }

  /** Sends a segment over the link. Returns its delay in nanoseconds, or `lostTransmission`. A segment never overtakes an earlier one. */
  #transmitInOrder(segment: Segment): number {
    const delayNs = this.wire.transmit(this.#link, kindOf(segment), sizeOf(segment));
    if (delayNs === lostTransmission) return lostTransmission;
    const now = this.wire.nowNs();
    this.#lastArrivalNs = Math.max(now + delayNs, this.#lastArrivalNs);
    return this.#lastArrivalNs - now;
  }

  /** Delivers the message late, so that later messages overtake it. */
  #holdBack(message: Uint8Array, lateNs: number): void {
    const arrivals = this.#arrivals;
    this.wire.schedule(lateNs, () => {
      if (this.#arriveBeside(message) && this.#arrivals > arrivals) this.#link.traffic.reordered += 1;
    });
  }

  /** Delivers a message out of order. The message is not acknowledged, and is ignored if the connection has closed. */
  #arriveBeside(message: Uint8Array): boolean {
    if (this.receiver?.state !== 'open') return false;
    this.receiver.receive(message);
    return true;
  }

  #arrive(segment: Segment): void {
    this.#arrivals += 1;
    const { receiver } = this;
    if (receiver === null || receiver.state === 'closed') {
      if (!this.#refused() && this.#state === 'flowing') this.#stall();
      return;
    }
    receiver.receive(segment);
    const acknowledged = this.wire.transmit(this.#back, 'acknowledge', 0) !== lostTransmission;
    if (!acknowledged && this.#state === 'flowing') this.#stall();
  }

  /**
   * Notifies the sender that the receiving host does not recognize the connection. Returns false if the notification was lost or the host is powered
   * off.
   */
  #refused(): boolean {
    if (!this.wire.isPowered(this.#link.to)) return false;
    const delayNs = this.wire.transmit(this.#back, 'reset', 0);
    if (delayNs === lostTransmission) return false;
    this.wire.schedule(delayNs, () => this.#breakSender('ECONNRESET', 'the peer has reset the connection'));
    return true;
  }

  #stall(): void {
    this.#state = 'stalled';
    this.#stalledSinceNs = this.wire.nowNs();
    this.#retransmitNs = this.wire.retransmitFirstNs;
    this.wire.schedule(this.#retransmitNs, () => this.#retransmit());
  }

  /** Retransmits the first queued segment to probe whether the link works in both directions. */
  #retransmit(): void {
    if (this.#state !== 'stalled') return;
    if (this.wire.nowNs() - this.#stalledSinceNs >= this.wire.giveUpNs) {
      this.#breakSender('ETIMEDOUT', 'the peer has acknowledged nothing for too long');
      return;
    }
    const delayNs = this.wire.transmit(this.#link, kindOf(this.#waiting[0]), sizeOf(this.#waiting[0]));
    if (delayNs === lostTransmission) this.#backOff();
    else this.wire.schedule(delayNs, () => this.#retransmissionArrived());
  }

  #retransmissionArrived(): void {
    if (this.receiver === null || this.receiver.state === 'closed') {
      if (!this.#refused()) this.#backOff();
      return;
    }
    const delayNs = this.wire.transmit(this.#back, 'acknowledge', 0);
    if (delayNs === lostTransmission) this.#backOff();
    else this.wire.schedule(delayNs, () => this.#state === 'stalled' && this.#flow());
  }

  #backOff(): void {
    this.#retransmitNs = Math.min(2 * this.#retransmitNs, this.wire.retransmitMaxNs);
    this.wire.schedule(this.#retransmitNs, () => this.#retransmit());
  }

  /** Sends the waiting segments in order until one is lost. */
  #flow(): void {
    this.#state = 'flowing';
    for (let sent = 0; sent < this.#waiting.length; sent++) {
      const segment = this.#waiting[sent] as Segment;
      if (!this.#leave(segment)) {
        this.#waiting.splice(0, sent);
        this.#stall();
        return;
      }
      this.bufferedBytes -= sizeOf(segment);
    }
    this.#waiting.length = 0;
  }

  #breakSender(code: string, message: string): void {
    const link = this.#link;
    const { sender } = this;
    this.drop();
    if (sender === null) return;
    const error = new ChaosError(code, `connection from ${link.from} to ${link.to}: ${message}`);
    sender.process.deliver(() => sender.break(error));
  }
}

const onTime = { lateNs: 0, againNs: 0 };

function kindOf(segment: Segment | undefined): TransmissionKind {
  return typeof segment === 'string' ? segment : 'data';
}

function sizeOf(segment: Segment | undefined): number {
  return typeof segment === 'object' ? segment.length : 0;
}
