import { present } from '../../base/assert.ts';
import { ChaosError } from '../../base/errors.ts';
import type { Clock, Timer } from '../../base/ports/clock.ts';
import { type Address, type Connection, formatAddress, type Network } from '../../base/ports/network.ts';
import type { NoticeCode, Refusal } from '../notices.ts';
import type { NodeId } from '../protocol/messages.ts';
import { encodeFrame, type Frame, FrameReader, type KnownDirectories, protocolVersion } from './frames.ts';
import {
  farewellTimeoutMs,
  type LinkTimeouts,
  maxAnswerBytes,
  maxReconnectDelayMs,
  maxRefusedDelayMs,
  pingIntervalMs,
  reconnectDelayMs,
} from './limits.ts';
import { Outage, reasonOf, type Trouble, unfinished } from './outage.ts';
import { type Greeting, quoted, shownName } from './roster.ts';
import { SendQueue } from './send-queue.ts';

export interface LinkPorts {
  readonly clock: Clock;
  readonly network: Network;
  readonly greeting: () => Greeting;
  /** Handles a reply from the peer. Returns a refusal if the peer has the wrong directory id. */
  readonly answered: (directories: KnownDirectories) => Refusal | null;
  readonly notice: (what: string, code: NoticeCode) => void;
  /** Reports a notice, even if the same one was reported before. */
  readonly noticeAgain: (what: string, code: NoticeCode) => void;
  readonly timeouts: LinkTimeouts;
  /** Returns the number for the next frame that is sent in fragments. It increases for as long as this node runs. */
  readonly nextStream: () => number;
}

/**
 * The outbound connection to one peer. The link reconnects when the connection breaks or goes silent. Frames are flushed at the end of an event loop
 * turn. Large ones are paced (see `SendQueue`). They are held until the peer has answered `hello`, so that they never reach the wrong node.
 */
export class PeerLink {
  readonly #ports: LinkPorts;
  readonly #to: NodeId;
  /** The peer's candidate addresses, which are tried in turn. */
  #addresses: readonly Address[];
  /** The index of the current address in `#addresses`. */
  #turn = 0;
  #connection: Connection | null = null;
  #phase: 'waiting' | 'connecting' | 'greeting' | 'open' | 'stopped' = 'waiting';
  readonly #queue: SendQueue;
  #flushIsDue = false;
  /** The callback passed to `leave`, called once the link has stopped. While it is set, the link accepts no more frames. */
  #left: (() => void) | null = null;
  /** Whether the last attempt ended in a refusal or a wrong certificate. Only then may the reconnect delay grow to the higher limit. */
  #refused = false;
  #delayMs = reconnectDelayMs;
  #retry: Timer | null = null;
  #silence: Timer | null = null;
  /** The timeout that expired if this node closed the connection because the peer was silent; otherwise null. */
  #silentMs: number | null = null;
  readonly #outage: Outage;
  #nextPing: Timer | null = null;
  #farewell: Timer | null = null;

  /** Starts connecting to the peer. `addresses` must not be empty. */
  constructor(ports: LinkPorts, to: NodeId, addresses: readonly Address[]) {
    this.#ports = ports;
    this.#to = to;
    this.#addresses = addresses;
    this.#outage = new Outage(ports.clock, shownName(to), ports.noticeAgain);
    this.#queue = new SendQueue(ports.clock, ports.timeouts.queueDelayMs, ports.nextStream, (what) =>
      ports.noticeAgain(`cannot keep up with sending to ${shownName(to)}: ${what}`, 'slow-link'),
    );
    this.#connect();
  }

  get isBacklogged(): boolean {
    return this.#phase === 'open' && this.#queue.isBacklogged;
  }

  /** The reasons why the peer is not connected; empty if it is connected. */
  get troubles(): readonly Trouble[] {
    return this.#outage.troubles;
  }

  /** Queues an encoded `message` frame. Returns false if the queue is full. */
  send(frame: Uint8Array, isUrgent: boolean): boolean {
    if (this.#left !== null || this.#phase === 'stopped') return false;
    if (!this.#queue.add(frame, isUrgent, this.#connection?.bufferedBytes ?? 0)) return false;
    this.#flushSoon();
    return true;
  }

  /** Replaces the peer's addresses. The most likely address must come first. */
  moveTo(addresses: readonly Address[]): void {
    const before = formatAddress(this.#address());
    const place = addresses.findIndex((address) => formatAddress(address) === before);
    const isSame = addresses.map(formatAddress).join() === this.#addresses.map(formatAddress).join();
    this.#addresses = addresses;
    if (isSame) return;
    this.#outage.forget();
    // Keep a working connection if its address is still in the list.
    this.#turn = Math.max(0, place);
    if (this.#phase === 'waiting') this.retryNow();
    else if (place < 0) this.#connection?.close();
  }

  /**
   * Reconnects immediately in order to send an updated greeting, for example after this node has learned the peer's directory id. A connection whose
   * greeting is still unanswered is dropped. An open connection is left alone.
   */
  greetAgain(): void {
    if (this.#phase === 'greeting') {
      const connection = this.#connection;
      this.#connection = null;
      this.#phase = 'waiting';
      this.#cancelTimers();
      connection?.close();
    }
    this.retryNow();
  }

  /** Skips the remaining reconnect delay. Called when the peer appears to be reachable. */
  retryNow(): void {
    // An attempt that is in progress may still fail, and must not be followed by the long delay of an earlier refusal.
    this.#delayMs = reconnectDelayMs;
    if (this.#phase === 'waiting') this.#connect();
  }

  /** Sends the queued frames, stops the link and calls `done`. Gives up after `farewellTimeoutMs`. */
  leave(done: () => void): void {
    this.#left = done;
    if (this.#queue.isEmpty) this.stop();
    else if (this.#phase === 'open') this.#flush();
    else this.#farewell = this.#ports.clock.setTimer(farewellTimeoutMs, () => this.stop());
  }

  stop(): void {
    this.#phase = 'stopped';
    this.#cancelTimers();
    this.#outage.stop();
    this.#retry?.cancel();
    this.#farewell?.cancel();
    this.#connection?.close();
    this.#connection = null;
    this.#left?.();
  }

  #connect(): void {
    this.#retry?.cancel();
    this.#phase = 'connecting';
    this.#refused = false;
    this.#queue.reset();
    const reader = new FrameReader(maxAnswerBytes);
    const { connectMs } = this.#ports.timeouts;
    const current = (): boolean => connection === this.#connection;
    this.#outage.attempts(this.#place(), unfinished.connecting);
    const connection: Connection = this.#ports.network.connect(this.#address(), {
      lookingUp: (isUnderWay) => {
        if (!current()) return;
        this.#outage.attempts(this.#place(), isUnderWay ? unfinished.lookingUp : unfinished.connecting);
        // No timeout applies while the peer's name is being resolved, because the lookup always finishes on its own.
        if (isUnderWay) this.#silence?.cancel();
        else this.#expectAnswer(connectMs);
      },
      opened: () => {
        if (current()) this.#onOpened(connection);
      },
      received: (bytes) => {
        if (current()) this.#onReceived(connection, reader, bytes);
      },
      closed: (error) => {
        if (current()) this.#onClosed(error);
      },
    });
    this.#connection = connection;
    this.#expectAnswer(connectMs);
  }

  #onOpened(connection: Connection): void {
    const { peerNames } = connection;
    if (peerNames !== null && !peerNames.includes(this.#to)) {
      this.#onRefusal(
        `does not connect to ${this.#where()}, whose certificate is of ${peerNames.map(shownName).join(', ')}`,
        'untrusted',
      );
      connection.close();
      return;
    }
    this.#phase = 'greeting';
    connection.write(encodeFrame({ kind: 'hello', version: protocolVersion, ...this.#ports.greeting() }));
    this.#expectAnswer(this.#ports.timeouts.silenceMs);
    this.#pingLater(connection);
  }

  #onReceived(connection: Connection, reader: FrameReader, bytes: Uint8Array): void {
    try {
      reader.push(bytes);
      for (let frame = reader.next(); frame !== null; frame = reader.next()) this.#onFrame(connection, frame);
    } catch (error) {
      if (!(error instanceof ChaosError)) throw error;
      connection.close();
    }
  }

  #onFrame(connection: Connection, frame: Frame): void {
    if (frame.kind === 'understands') this.#onUnderstood(frame.newest);
    else if (frame.kind === 'pong') this.#onPong(connection, frame);
    else if (frame.kind === 'refused') {
      const code = frame.isRemoved ? 'removed' : 'refused';
      this.#onRefusal(`is refused by ${this.#where()}, as ${quoted(frame.reason)}`, code);
    } else connection.close();
  }

  /** Handles the peer's reply stating the newest protocol version it understands. If that is too old, the peer closes the connection. */
  #onUnderstood(newest: number): void {
    if (newest >= protocolVersion) return;
    const remedy = `upgrade it first to one that understands version ${protocolVersion}`;
    this.#onRefusal(`does not speak to ${this.#where()}, whose program is too old: ${remedy}`, 'refused');
  }

  #onPong(connection: Connection, pong: Frame & { kind: 'pong' }): void {
    const refusal = this.#ports.answered(pong);
    if (refusal !== null) {
      this.#onRefusal(`does not speak to ${refusal.who}`, refusal.code);
      connection.close();
      return;
    }
    this.#expectAnswer(this.#ports.timeouts.silenceMs);
    this.#outage.end();
    this.#delayMs = reconnectDelayMs;
    this.#queue.acknowledged(pong.sequence);
    if (this.#phase === 'greeting') {
      this.#phase = 'open';
      this.#queue.resume(pong.fragments);
    }
    if (!this.#queue.isEmpty) this.#flush();
  }

  #onRefusal(what: string, code: NoticeCode): void {
    this.#refused = true;
    this.#outage.refused(this.#place(), what);
    this.#ports.notice(what, code);
  }

  #pingLater(connection: Connection): void {
    this.#nextPing = this.#ports.clock.setTimer(pingIntervalMs, () => {
      connection.write(this.#queue.tick());
      this.#pingLater(connection);
    });
  }

  /** Closes the connection if the peer sends nothing for `withinMs`. */
  #expectAnswer(withinMs: number): void {
    this.#silence?.cancel();
    this.#silentMs = null;
    this.#silence = this.#ports.clock.setTimer(withinMs, () => {
      this.#silentMs = withinMs;
      this.#connection?.close();
    });
  }

  #flushSoon(): void {
    if (this.#flushIsDue || this.#phase !== 'open') return;
    this.#flushIsDue = true;
    this.#ports.clock.soon(() => {
      this.#flushIsDue = false;
      this.#flush();
    });
  }

  #flush(): void {
    const connection = this.#connection;
    if (this.#phase !== 'open' || connection === null) return;
    for (const frames of this.#queue.take(this.#left !== null)) connection.write(...frames);
    // If the link is shutting down (see `leave`), these were its last frames, so stop it. Closing the connection does not discard frames that have
    // already been written.
    if (this.#left !== null) this.stop();
  }

  #onClosed(error: ChaosError | null): void {
    if (error?.code === 'untrusted')
      this.#onRefusal(`does not connect to ${this.#where()}: ${error.message}`, 'untrusted');
    this.#outage.failed(this.#place(), reasonOf(this.#phase !== 'connecting', this.#silentMs, error));
    const unheard = this.#phase !== 'open' || this.#refused;
    if (unheard) this.#turn = (this.#turn + 1) % this.#addresses.length;
    this.#connection = null;
    this.#phase = 'waiting';
    this.#cancelTimers();
    const maxDelayMs = this.#refused ? maxRefusedDelayMs : maxReconnectDelayMs;
    this.#retry = this.#ports.clock.setTimer(Math.min(this.#delayMs, maxDelayMs), () => this.#connect());
    if (unheard) this.#delayMs = Math.min(2 * this.#delayMs, maxDelayMs);
  }

  #cancelTimers(): void {
    this.#silence?.cancel();
    this.#nextPing?.cancel();
  }

  #address(): Address {
    return present(this.#addresses[this.#turn], 'a peer has an address');
  }

  #place(): string {
    return formatAddress(this.#address());
  }

  #where(): string {
    return `${shownName(this.#to)} at ${this.#place()}`;
  }
}
