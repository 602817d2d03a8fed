import type { Clock, Timer } from '../../base/clock.ts';
import { ChaosError } from '../../base/errors.ts';
import type { Connection } from '../../base/network.ts';
import type { NoticeCode, Refusal } from '../notices.ts';
import type { NodeId } from '../protocol/messages.ts';
import { encodeFrame, type Frame, FrameReader, type KnownDirectories, newestVersion } from './frames.ts';
import { greetingTimeoutMs, maxFrameBytes, maxGreetingBytes, maxUnreadAnswerBytes } from './limits.ts';
import { type Greeting, shownName } from './roster.ts';

export interface InboundEvents {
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

const understood: Frame = { kind: 'understands', newest: newestVersion };

/** A connection opened by another node. It is closed on a malformed or unexpected frame. */
export class InboundConnection {
  readonly #connection: Connection;
  readonly #events: InboundEvents;
  readonly #reader = new FrameReader(maxGreetingBytes);
  readonly #greetingTimer: Timer;
  #from: NodeId | null = null;
  #isAccepted = false;
  #ended = false;

  constructor(clock: Clock, connection: Connection, events: InboundEvents) {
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

  /** The protocol version that the remote node used in its greeting. */
  get version(): number {
    return this.#reader.version;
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
    for (let frame = this.#next(); frame !== null; frame = this.#next()) this.#onFrame(frame);
  }

  #next(): Frame | null {
    if (this.#ended) return null;
    try {
      return this.#reader.next();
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
    else if (frame.kind === 'ping') this.#answer();
    else this.#reject(`${shownName(this.#from)}, which sent an unexpected ${frame.kind}`);
  }

  #onFirst(frame: Frame): void {
    if (frame.kind !== 'hello') {
      this.#reject(`a ${frame.kind} before hello`);
      return;
    }
    const { kind, version, ...greeting } = frame;
    this.#reader.version = version;
    // Tell the other node which versions this program understands, even if the node is about to be refused. Otherwise, it would assume that this
    // program only speaks version 1.
    if (version > 1) this.#write(understood);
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

  #answer(): void {
    if (!this.#isAccepted) return;
    const unread = this.#connection.bufferedBytes > maxUnreadAnswerBytes;
    if (unread) this.#reject(`${shownName(this.#from ?? '')}, which does not read its answers`);
    else this.#write({ kind: 'pong', ...this.#events.directories() });
  }

  #write(frame: Frame): void {
    if (!this.#ended) this.#connection.write(encodeFrame(frame, this.#reader.version));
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
