// The connections of the simulated network. Each has two ends, and a `Pipe` for each direction:
//
//   client end --- outbound pipe ---> server end
//   client end <-- outbound pipe ---- server end
//
// An end is what a process holds: an `Endpoint` if it uses the `Network` interface, as the Raft
// library does, or a `SocketEnd` (sockets.ts) if it uses `Sockets`, on which `node:net` is built.
// Pipes stand for the kernel's TCP, so they keep working while a process is paused. Whatever the
// process itself must see goes through `process.deliver`.
//
// A *link* is the one-way path between two hosts, which all their pipes share. Faults can *cut* a
// link, so that nothing passes, or *degrade* it, for example with delay, loss or resets. A
// *message* is the data of one write.

import { assert } from '../../base/assert.ts';
import { concatBytes } from '../../base/bytes.ts';
import { ChaosError } from '../../base/errors.ts';
import { idleMs } from '../../base/ports/conditions.ts';
import type { Connection, ConnectionEvents } from '../../base/ports/network.ts';
import { invariant } from './invariant.ts';
import type { Degradation, VirtualLink } from './link.ts';
import type { VirtualProcess } from './process.ts';

export type TransmissionKind = 'connect' | 'accept' | 'establish' | 'data' | 'acknowledge' | 'end' | 'reset';

/** The delay that `transmit` returns for a lost transmission. */
export const lostTransmission = -1;

/** The network operations that connections depend on. */
export interface NetworkLayer {
  nowNs(): number;
  schedule(delayNs: number, action: () => void): void;
  /**
   * Decides the fate of one transmission. Returns its delay in nanoseconds, or `lostTransmission`.
   */
  transmit(link: VirtualLink, kind: TransmissionKind, byteCount: number): number;
  /** Whether the host has power. A host without power does not respond. */
  isPowered(host: string): boolean;
  /**
   * Returns the offset at which to split received bytes into two chunks, or 0 for no split.
   * Splitting checks that programs do not rely on chunk boundaries.
   */
  pickSplitOffset(byteCount: number): number;
  readonly initialRetransmitNs: number;
  readonly initialConnectRetryNs: number;
  readonly maxRetransmitNs: number;
  readonly ackTimeoutNs: number;
  /**
   * Whether messages lost to simulated packet loss are retransmitted, as in TCP. If true,
   * `transmit` decides which messages are lost. If false, the connection decides, and a lost
   * message never arrives.
   */
  readonly retransmitsOnLoss: boolean;
}

/**
 * An item sent in one direction of a connection: data, `establish` (the client's final handshake
 * step, which opens the connection at the server), `end` (a graceful close) or `reset`.
 */
export type Segment = Uint8Array | 'establish' | 'end' | 'reset';

/**
 * How an end leaves its connection. `graceful` sends the pending data and notifies the peer, as the
 * kernel does for a dead process. `silent` sends nothing more, as in a power failure.
 */
export type DetachMode = 'graceful' | 'silent';

/**
 * One end of a connection, as seen by its pipes. A pipe carries one direction of the connection.
 */
export interface PipeEnd {
  /** The state of the connection at this end. A closed end answers everything with a reset. */
  readonly state: 'connecting' | 'open' | 'closed';
  readonly process: VirtualProcess;
  readonly outbound: Pipe;
  /**
   * Whether this is the server end, which accepted the connection. All data sent from this end
   * counts as a response.
   */
  readonly isServer: boolean;
  /** Handles the next segment from the peer. */
  receive(segment: Segment): void;
  /**
   * Closes the connection with an error. Must be called through `process.deliver`, which defers the
   * call while the process is paused.
   */
  destroy(error: ChaosError): void;
}

/** A listener for either `Network` connections or sockets. */
export interface HostListener<End> {
  /** Creates the server end of a connection. */
  createServerEnd(outbound: Pipe, client: End): End;
}

/** One end of a connection. */
export class Endpoint implements Connection, PipeEnd {
  readonly peerNames = null;
  /** The state of the connection, as the process sees it. */
  state: 'connecting' | 'open' | 'closed' = 'connecting';
  readonly outbound: Pipe;
  readonly process: VirtualProcess;
  #events: ConnectionEvents | null = null;
  readonly #ownerSets: readonly Set<Endpoint>[];
  /**
   * Hands the connection to the listening process once the client has completed the handshake. Null
   * on the client end.
   */
  readonly #accept: ((endpoint: Endpoint) => void) | null;

  /**
   * Creates one end of a connection. The endpoint is added to each set in `ownerSets` and removed
   * when it closes.
   */
  constructor(
    outbound: Pipe,
    process: VirtualProcess,
    ownerSets: readonly Set<Endpoint>[],
    accept: ((endpoint: Endpoint) => void) | null,
  ) {
    this.outbound = outbound;
    this.process = process;
    this.#ownerSets = ownerSets;
    this.#accept = accept;
    outbound.sender = this;
    for (const endpoints of ownerSets) {
      endpoints.add(this);
    }
  }

  get isServer(): boolean {
    return this.#accept !== null;
  }

  get remoteHost(): string {
    return this.outbound.to;
  }

  get bufferedBytes(): number {
    return this.outbound.bufferedBytes;
  }

  observe(events: ConnectionEvents): void {
    this.#events = events;
  }

  write(...parts: readonly Uint8Array[]): void {
    const bytes = concatBytes(parts);
    if (this.state !== 'closed' && bytes.length > 0) {
      this.outbound.send(bytes);
    }
  }

  close(): void {
    if (this.state === 'closed') {
      return;
    }
    this.detach('graceful');
    this.outbound.wire.schedule(0, () => this.process.deliver(() => this.#events?.closed(null)));
  }

  /**
   * Opens the client end of the connection after the server has responded. `server` is the other
   * end.
   */
  opened(server: Endpoint): void {
    this.state = 'open';
    this.outbound.receiver = server;
    server.outbound.receiver = this;
    this.outbound.open('establish');
    this.process.deliver(() => {
      if (this.state === 'open') {
        this.#events?.opened();
      }
    });
  }

  /** Handles the next segment from the peer. */
  receive(segment: Segment): void {
    if (typeof segment !== 'string') {
      this.process.deliver(() => this.#deliverBytes(segment));
    } else if (segment === 'end') {
      this.process.deliver(() => this.destroy(null));
    } else {
      this.#establish();
    }
  }

  /** Closes the connection and reports `closed` to the process. Nothing more is sent. */
  destroy(error: ChaosError | null): void {
    if (this.state === 'closed') {
      return;
    }
    this.detach('silent');
    this.#events?.closed(error);
  }

  /** Detaches the connection from its process without notifying the process. */
  detach(mode: DetachMode): void {
    const wasOpen = this.state === 'open';
    this.state = 'closed';
    for (const endpoints of this.#ownerSets) {
      endpoints.delete(this);
    }
    if (mode === 'graceful' && wasOpen) {
      this.outbound.send('end');
    } else {
      this.outbound.drop();
    }
  }

  #establish(): void {
    const accept = this.#accept;
    invariant(accept !== null, 'only the server end can receive the final handshake segment');
    this.state = 'open';
    this.outbound.open();
    this.process.deliver(() => {
      if (this.state === 'open') {
        accept(this);
      }
    });
  }

  #deliverBytes(bytes: Uint8Array): void {
    if (this.state !== 'open') {
      return;
    }
    assert(this.#events !== null, 'the accept callback must call observe() synchronously');
    const split = this.outbound.wire.pickSplitOffset(bytes.length);
    if (split > 0) {
      this.#events.received(bytes.subarray(0, split));
    }
    // The process may have closed the connection when it saw the first part.
    if (this.#isOpen()) {
      this.#events.received(split > 0 ? bytes.subarray(split) : bytes);
    }
  }

  #isOpen(): boolean {
    return this.state === 'open';
  }
}

/**
 * One direction of a connection, modelled on TCP. Segments arrive in order. A lost segment is
 * retransmitted after 200 ms, and the interval doubles on each retry until the sender gives up.
 * Later segments are blocked in the meantime. A lost acknowledgement has the same effect.
 *
 * There is one exception: data dropped by a packet-loss fault, as opposed to a cut link, is
 * retransmitted only on connections opened through the `Sockets` interface. On `Network`
 * connections the whole message is lost, and later ones still arrive.
 */
export class Pipe {
  readonly wire: NetworkLayer;
  /**
   * The number of bytes that the pipe has not sent yet, because the connection is not open or an
   * earlier segment was lost.
   */
  bufferedBytes = 0;
  /** The end of the connection that sends through this pipe. Null until it exists. */
  sender: PipeEnd | null = null;
  /** The end of the connection that receives from this pipe. Null until it exists. */
  receiver: PipeEnd | null = null;
  /** The time of the latest acknowledgement. */
  acknowledgedNs = 0;
  readonly #link: VirtualLink;
  readonly #reverseLink: VirtualLink;
  readonly #sendQueue: Segment[] = [];
  /**
   * `connecting`: waiting for the connection to open. `flowing`: sending immediately. `stalled`:
   * waiting for a retransmission. `dropped`: no longer sending.
   */
  #state: 'connecting' | 'flowing' | 'stalled' | 'dropped' = 'connecting';
  /**
   * The faults, such as delay or loss, that were degrading the link when the connection was opened.
   */
  readonly #firstDegradation: Degradation | null;
  /**
   * The number of responses sent while `#firstDegradation` was in effect. The fault
   * `reset-handshakes` resets connections during their first few responses, which it takes for the
   * application's handshake.
   */
  #responseCount = 0;
  /** When the latest segment arrives, which may be in the future. */
  #lastArrivalNs = 0;
  #arrivalCount = 0;
  #stalledSinceNs = 0;
  /** The current interval between retransmissions. */
  #retransmitNs = 0;

  constructor(wire: NetworkLayer, link: VirtualLink, reverseLink: VirtualLink) {
    this.wire = wire;
    this.#link = link;
    this.#reverseLink = reverseLink;
    this.#firstDegradation = link.degradation;
  }

  /** The name of the host that receives the segments. */
  get to(): string {
    return this.#link.to;
  }

  send(segment: Segment): void {
    if (this.#state === 'dropped') {
      return;
    }
    if (this.#state === 'flowing' && this.#trySend(segment)) {
      return;
    }

    this.#sendQueue.push(segment);
    this.bufferedBytes += sizeOf(segment);
    if (this.#state === 'flowing') {
      this.#stall();
    }
  }

  /** Starts sending: `first`, if given, followed by everything written so far. */
  open(first?: Segment): void {
    if (this.#state !== 'connecting') {
      return;
    }
    if (first !== undefined) {
      this.#sendQueue.unshift(first);
    }
    this.#flush();
  }

  drop(): void {
    this.#state = 'dropped';
    this.#sendQueue.length = 0;
    this.bufferedBytes = 0;
  }

  /**
   * Drops all queued segments and sends a reset, which arrives after any segments in flight. A lost
   * reset is not retransmitted.
   */
  reset(): void {
    this.drop();
    this.#trySend('reset');
  }

  /**
   * Lets the fault `reset-idle` decide whether to reset the connection. Does nothing unless this is
   * the pipe from the server and both directions are idle.
   */
  resetIfIdle(): void {
    const requests = this.receiver?.outbound;
    if (this.sender?.isServer !== true || requests === undefined || !this.#isIdle() || !requests.#isIdle()) {
      return;
    }
    if (this.#link.degradation?.shouldResetIdle() !== true) {
      return;
    }
    this.drop();
    this.#disconnect();
  }

  /**
   * The outcome of a keepalive probe. Probes take no time and ignore random loss, so that they do
   * not change the simulation's sequence of random numbers.
   */
  probe(): 'acknowledged' | 'reset' | 'lost' {
    const cutLink = [this.#link, this.#reverseLink].find(({ cutCount }) => cutCount > 0);
    if (cutLink !== undefined) {
      cutLink.traffic.dropped += 1;
      return 'lost';
    }
    if (!this.wire.isPowered(this.to)) {
      return 'lost';
    }
    return this.receiver?.state === 'closed' ? 'reset' : 'acknowledged';
  }

  /** Whether the pipe waits for a retransmission. */
  get isStalled(): boolean {
    return this.#state === 'stalled';
  }

  #isIdle(): boolean {
    const isOpen = this.#state === 'flowing' && this.sender?.state === 'open' && this.#link.cutCount === 0;
    return isOpen && this.wire.nowNs() - this.#lastArrivalNs >= idleMs * 1e6;
  }

  /** Sends a segment. Returns false if it was lost and must be retransmitted. */
  #trySend(segment: Segment): boolean {
    const { degradation } = this.#link;
    if (degradation !== null && typeof segment !== 'string') {
      const resetOffset = this.#sampleResetOffset(segment, degradation);
      if (resetOffset !== null) {
        return this.#cutResponse(segment, resetOffset);
      }
      if (!this.wire.retransmitsOnLoss) {
        return this.#sendDegraded(segment, degradation);
      }
    }

    const transitNs = this.#transmitInOrder(segment);
    if (transitNs === lostTransmission) {
      return false;
    }
    this.wire.schedule(transitNs, () => this.#onArrival(segment));
    return true;
  }

  /** How many bytes arrive before a fault resets the connection, or null if no fault does. */
  #sampleResetOffset(data: Uint8Array, degradation: Degradation): number | null {
    const isResponse = this.sender?.isServer === true;
    if (!isResponse || this.#link.cutCount > 0) {
      return null;
    }
    if (degradation !== this.#firstDegradation) {
      // The connection is older than the fault. Claim that it had no earlier responses, so that
      // `reset-handshakes` may hit any of its responses and force the client to reconnect.
      return degradation.sampleResetOffset(data, 0);
    }
    const earlierCount = this.#responseCount;
    this.#responseCount += 1;
    return degradation.sampleResetOffset(data, earlierCount);
  }

  /**
   * Delivers only the bytes before `offset` and resets the connection, at the time the response
   * would have arrived.
   */
  #cutResponse(response: Uint8Array, offset: number): boolean {
    const transitNs = this.#transmitInOrder(response);
    if (transitNs === lostTransmission) {
      return false;
    }
    this.drop();
    this.wire.schedule(transitNs, () => {
      if (offset > 0 && this.receiver?.state === 'open') {
        this.receiver.receive(response.subarray(0, offset));
      }
      this.#disconnect();
    });
    return true;
  }

  /**
   * Breaks the connection. The server sees a reset. Clients see a reset (RST) and a graceful close
   * (FIN) alternately, so that both are tested.
   */
  #disconnect(): void {
    const { from, to } = this.#link;
    const { receiver } = this;
    this.#link.shared.disconnectCount += 1;
    if (this.#link.shared.disconnectCount % 2 === 0 && receiver?.state === 'open') {
      receiver.receive('end');
    } else {
      const error = new ChaosError('ECONNRESET', `connection from ${to} to ${from}: connection reset by peer`);
      receiver?.process.deliver(() => receiver.destroy(error));
    }
    this.#failSender('ECONNRESET', 'connection reset by peer');
  }

  /**
   * Sends a message over a link with a fault that may randomly lose, delay or duplicate it. If the
   * link is also cut, the cut takes precedence and the message waits for retransmission.
   */
  #sendDegraded(message: Uint8Array, degradation: Degradation): boolean {
    const delays = this.#link.cutCount > 0 ? noDelays : degradation.sampleDelays(this.wire.nowNs());
    if (delays === null) {
      // The fault has dropped the message. It counts as sent, so that it is not retransmitted.
      return true;
    }
    const transitNs = this.#transmitInOrder(message);
    if (transitNs === lostTransmission) {
      return false;
    }

    const { reorderDelayNs, duplicateDelayNs } = delays;
    this.wire.schedule(transitNs, () =>
      reorderDelayNs > 0 ? this.#deliverLate(message, reorderDelayNs) : this.#onArrival(message),
    );
    if (duplicateDelayNs > 0) {
      this.wire.schedule(transitNs + duplicateDelayNs, () => this.#deliverOutOfOrder(message.slice()));
    }
    return true;
  }

  /**
   * Sends a segment over the link. Returns its delay in nanoseconds, or `lostTransmission`. A
   * segment never overtakes an earlier one.
   */
  #transmitInOrder(segment: Segment): number {
    const delayNs = this.wire.transmit(this.#link, kindOf(segment), sizeOf(segment));
    if (delayNs === lostTransmission) {
      return lostTransmission;
    }
    const now = this.wire.nowNs();
    this.#lastArrivalNs = Math.max(now + delayNs, this.#lastArrivalNs);
    return this.#lastArrivalNs - now;
  }

  /** Delivers the message late, so that later messages overtake it. */
  #deliverLate(message: Uint8Array, reorderDelayNs: number): void {
    const arrivalCount = this.#arrivalCount;
    this.wire.schedule(reorderDelayNs, () => {
      const isDelivered = this.#deliverOutOfOrder(message);
      const wasOvertaken = this.#arrivalCount > arrivalCount;
      if (isDelivered && wasOvertaken) {
        this.#link.traffic.reordered += 1;
      }
    });
  }

  /**
   * Delivers a message out of order. The message is not acknowledged, and is ignored if the
   * connection has closed.
   */
  #deliverOutOfOrder(message: Uint8Array): boolean {
    if (this.receiver?.state !== 'open') {
      return false;
    }
    this.receiver.receive(message);
    return true;
  }

  #onArrival(segment: Segment): void {
    this.#arrivalCount += 1;
    const { receiver } = this;
    if (receiver === null || receiver.state === 'closed') {
      if (!this.#replyWithReset() && this.#state === 'flowing') {
        this.#stall();
      }
      return;
    }

    receiver.receive(segment);
    const acknowledged = this.wire.transmit(this.#reverseLink, 'acknowledge', 0) !== lostTransmission;
    if (acknowledged) {
      this.acknowledgedNs = this.wire.nowNs();
    } else if (this.#state === 'flowing') {
      this.#stall();
    }
  }

  /**
   * Notifies the sender that the receiving host does not recognize the connection. Returns false if
   * the notification was lost or the host is powered off.
   */
  #replyWithReset(): boolean {
    if (!this.wire.isPowered(this.#link.to)) {
      return false;
    }
    const delayNs = this.wire.transmit(this.#reverseLink, 'reset', 0);
    if (delayNs === lostTransmission) {
      return false;
    }
    this.wire.schedule(delayNs, () => this.#failSender('ECONNRESET', 'connection reset by peer'));
    return true;
  }

  #stall(): void {
    this.#state = 'stalled';
    this.#stalledSinceNs = this.wire.nowNs();
    this.#retransmitNs = this.wire.initialRetransmitNs;
    this.wire.schedule(this.#retransmitNs, () => this.#retransmit());
  }

  /** Retransmits the first queued segment to test whether the link works in both directions. */
  #retransmit(): void {
    if (this.#state !== 'stalled') {
      return;
    }
    if (this.wire.nowNs() - this.#stalledSinceNs >= this.wire.ackTimeoutNs) {
      this.#failSender('ETIMEDOUT', 'timed out waiting for an acknowledgement');
      return;
    }
    // The queue may be empty, if only an acknowledgement was lost. An empty segment is then sent.
    const first = this.#sendQueue[0];
    const delayNs = this.wire.transmit(this.#link, kindOf(first), sizeOf(first));
    if (delayNs === lostTransmission) {
      this.#backOff();
    } else {
      this.wire.schedule(delayNs, () => this.#onRetransmission());
    }
  }

  /** The retransmission has arrived. Sending resumes if its acknowledgement gets through too. */
  #onRetransmission(): void {
    if (this.receiver === null || this.receiver.state === 'closed') {
      if (!this.#replyWithReset()) {
        this.#backOff();
      }
      return;
    }
    const delayNs = this.wire.transmit(this.#reverseLink, 'acknowledge', 0);
    if (delayNs === lostTransmission) {
      this.#backOff();
    } else {
      this.wire.schedule(delayNs, () => {
        if (this.#state === 'stalled') {
          this.#flush();
        }
      });
    }
  }

  #backOff(): void {
    this.#retransmitNs = Math.min(2 * this.#retransmitNs, this.wire.maxRetransmitNs);
    this.wire.schedule(this.#retransmitNs, () => this.#retransmit());
  }

  /** Sends the waiting segments in order until one is lost. */
  #flush(): void {
    this.#state = 'flowing';
    for (let sent = 0; sent < this.#sendQueue.length; sent++) {
      const segment = this.#sendQueue[sent]!;
      if (!this.#trySend(segment)) {
        this.#sendQueue.splice(0, sent);
        this.#stall();
        return;
      }
      this.bufferedBytes -= sizeOf(segment);
    }
    this.#sendQueue.length = 0;
  }

  #failSender(code: string, message: string): void {
    const link = this.#link;
    const { sender } = this;
    this.drop();
    if (sender === null) {
      return;
    }
    const error = new ChaosError(code, `connection from ${link.from} to ${link.to}: ${message}`);
    sender.process.deliver(() => sender.destroy(error));
  }
}

const noDelays = { reorderDelayNs: 0, duplicateDelayNs: 0 };

function kindOf(segment: Segment | undefined): TransmissionKind {
  return typeof segment === 'string' ? segment : 'data';
}

function sizeOf(segment: Segment | undefined): number {
  return typeof segment === 'object' ? segment.length : 0;
}
