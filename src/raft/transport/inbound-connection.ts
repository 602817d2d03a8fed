import { ChaosError } from '../../base/errors.ts';
import { type Clock, nowMs, type Timer } from '../../base/ports/clock.ts';
import type { Connection } from '../../base/ports/network.ts';
import type { NoticeCode, Refusal } from '../notices.ts';
import type { NodeId } from '../protocol/messages.ts';
import { encodeFrame, type Frame, FrameReader, type KnownDirectories, protocolVersion } from './frames.ts';
import { greetingTimeoutMs, maxFrameBytes, maxGreetingBytes, maxUnreadAnswerBytes, pingIntervalMs } from './limits.ts';
import { type Greeting, shownName } from './roster.ts';

/** The frame that is arriving from a node in fragments. It outlives a connection. `offset` is that of the next fragment. */
export interface Reassembly {
  current: { readonly stream: number; readonly reader: FrameReader; offset: number } | null;
}

export interface InboundEvents {
  reassembly(connection: InboundConnection): Reassembly;
  /**
   * Decides whether to accept a node that has sent its greeting. If this method returns no refusal, the implementation must call `accept` once the
   * node is allowed to send messages.
   */
  introduced(greeting: Greeting, connection: InboundConnection): Refusal | null;
  received(frame: Frame & { kind: 'message' }, connection: InboundConnection): void;
  /** Returns the directory ids of this node and the other members, for inclusion in replies to greetings and pings. */
  directories(): KnownDirectories;
  noticed(what: string, code: NoticeCode): void;
  /** Called when the connection closes, regardless of which side closed it. */
  ended(connection: InboundConnection): void;
}

const understood: Frame = { kind: 'understands', newest: protocolVersion };

/** A connection opened by another node. It is closed on a malformed or unexpected frame. */
export class InboundConnection {
  readonly #clock: Clock;
  readonly #connection: Connection;
  readonly #events: InboundEvents;
  readonly #reader = new FrameReader(maxGreetingBytes);
  readonly #greetingTimer: Timer;
  #from: NodeId | null = null;
  #isAccepted = false;
  #ended = false;
  /** The rest of the fragment whose bytes are arriving. */
  #fragment = { stream: 0, offset: 0, bytes: 0 };
  #pingSequence = 0;
  #isPongDue = false;
  #pongMs = 0;

  constructor(clock: Clock, connection: Connection, events: InboundEvents) {
    this.#clock = clock;
    this.#connection = connection;
    this.#events = events;
    this.#greetingTimer = clock.setTimer(greetingTimeoutMs, () =>
      this.#reject('a connection that does not say hello', 'no-greeting'),
    );
    connection.observe({
      opened: () => {},
      received: (bytes) => this.#onReceived(bytes),
      closed: () => this.#end(),
    });
  }

  get host(): string {
    return this.#connection.remoteHost ?? 'an unknown host';
  }

  /** The remote node's id; null until that node has introduced itself. */
  get from(): NodeId | null {
    return this.#from;
  }

  close(): void {
    this.#connection.close();
    this.#end();
  }

  /** Tells the other node that it may send messages. */
  accept(): void {
    if (this.#ended) return;
    this.#isAccepted = true;
    this.#answer();
  }

  /** Sends the refusal reason to the other node and closes the connection. */
  refuse({ code, who }: Refusal): void {
    this.#write({ kind: 'refused', reason: who, isRemoved: code === 'former-member' });
    this.close();
  }

  #onReceived(bytes: Uint8Array): void {
    if (this.#ended) return;
    this.#reader.push(bytes);
    while (this.#readFragment()) {
      const frame = this.#next(this.#reader);
      if (frame === null) break;
      this.#onFrame(frame);
    }
    // Bytes that arrive prove that the connection is alive, even if the next ping is still behind a large frame.
    if (
      (this.#fragment.bytes > 0 || this.#reader.isWithinFrame) &&
      nowMs(this.#clock) - this.#pongMs > 2 * pingIntervalMs
    )
      this.#answerSoon();
  }

  #next(reader: FrameReader): Frame | null {
    if (this.#ended) return null;
    try {
      return reader.next();
    } catch (error) {
      if (!(error instanceof ChaosError)) throw error;
      if (error.code !== 'newer-version') this.#reject(`a broken frame: ${error.message}`);
      else {
        this.#write(understood);
        this.close();
      }
      return null;
    }
  }

  #onFrame(frame: Frame): void {
    if (this.#from === null) this.#onFirst(frame);
    else if (frame.kind === 'message') this.#events.received(frame, this);
    else if (frame.kind === 'fragment') this.#fragment = frame;
    else if (frame.kind === 'ping') {
      this.#pingSequence = Math.max(this.#pingSequence, frame.sequence);
      this.#answerSoon();
    } else this.#reject(`${shownName(this.#from)}, which sent an unexpected ${frame.kind}`);
  }

  /**
   * Passes on the bytes of the current fragment, and returns whether it is complete. If a fragment is lost or out of order, its whole message is lost.
   */
  #readFragment(): boolean {
    const { stream, offset, bytes } = this.#fragment;
    if (bytes === 0) return true;
    const data = this.#reader.raw(bytes);
    this.#fragment = { stream, offset: offset + data.length, bytes: bytes - data.length };
    const reassembly = this.#events.reassembly(this);
    if (offset === 0 && stream > (reassembly.current?.stream ?? 0)) {
      reassembly.current = { stream, offset, reader: new FrameReader(maxFrameBytes) };
    }
    const { current } = reassembly;
    if (current?.stream === stream && current.offset === offset) {
      current.offset += data.length;
      current.reader.push(data);
      for (let frame = this.#next(current.reader); frame !== null; frame = this.#next(current.reader)) {
        if (frame.kind === 'message') this.#events.received(frame, this);
        else this.#reject(`a ${frame.kind} in fragments`);
      }
      // After a malformed frame the reader is unusable.
      if (this.#ended) reassembly.current = null;
    }
    return data.length === bytes;
  }

  #onFirst(frame: Frame): void {
    if (frame.kind !== 'hello') {
      this.#reject(`a ${frame.kind} before hello`);
      return;
    }
    const { kind, version, ...greeting } = frame;
    this.#write(understood);
    const refusal = this.#foreignCertificate(frame.from) ?? this.#events.introduced(greeting, this);
    if (refusal !== null) {
      this.#events.noticed(`refused ${refusal.who}`, refusal.code);
      this.refuse(refusal);
      return;
    }
    this.#from = frame.from;
    this.#greetingTimer.cancel();
    this.#reader.maxBodyBytes = maxFrameBytes;
  }

  #foreignCertificate(from: NodeId): Refusal | null {
    const { peerNames } = this.#connection;
    if (peerNames === null || peerNames.includes(from)) return null;
    return {
      code: 'untrusted',
      who: `${shownName(from)}, whose certificate is of ${peerNames.map(shownName).join(', ')}`,
    };
  }

  /** Answers all pings of this event loop turn with one pong. */
  #answerSoon(): void {
    if (this.#isPongDue || !this.#isAccepted) return;
    this.#isPongDue = true;
    this.#clock.soon(() => {
      this.#isPongDue = false;
      if (!this.#ended) this.#answer();
    });
  }

  #answer(): void {
    this.#pongMs = nowMs(this.#clock);
    if (this.#connection.bufferedBytes > maxUnreadAnswerBytes) {
      this.#reject(`${shownName(this.#from ?? '')}, which does not read its answers`);
      return;
    }
    const fragments = this.#events.reassembly(this).current;
    this.#write({ kind: 'pong', sequence: this.#pingSequence, fragments, ...this.#events.directories() });
  }

  #write(frame: Frame): void {
    if (!this.#ended) this.#connection.write(encodeFrame(frame));
  }

  #reject(who: string, code: NoticeCode = 'bad-connection'): void {
    this.#events.noticed(`refused ${who}`, code);
    this.close();
  }

  #end(): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#greetingTimer.cancel();
    this.#events.ended(this);
  }
}
