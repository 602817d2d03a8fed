import { type Clock, nowMs } from '../../base/ports/clock.ts';
import { checkTimeout } from '../config-checks.ts';
import { RaftError } from '../errors.ts';
import type { AppliedMessage } from '../local-application.ts';
import { rememberedMessages } from '../protocol/applied.ts';
import type { Stamp } from '../protocol/messages.ts';
import { copied } from './message-bytes.ts';
import { Waiters } from './waiters.ts';

/** The node functionality that a session depends on. */
export interface SessionPorts<Result> {
  readonly clock: Clock;
  readonly defaultTimeoutMs: number;
  /** Counts a pending message's memory toward the node's limit until `wait` settles. Rejects with `overloaded` if the limit would be exceeded. */
  held<T>(bytes: number, wait: () => Promise<T>): Promise<T>;
  /** Sends a message with its stamp (session and sequence number), retrying until it is answered. Resolves to the message's position. */
  send(payload: Uint8Array, stamp: Stamp, timeoutMs: number): Promise<number>;
  /** Broadcasts a message by calling `broadcast`, then waits for the state machine's result for that message. */
  resultOf(broadcast: (timeoutMs: number) => Promise<number>, timeoutMs: number): Promise<AppliedMessage<Result>>;
}

/** A session delivers each of its messages exactly once, no matter how many times it is sent (dissertation, section 6.3). */
export class Session<Result = unknown> {
  readonly id: number;
  readonly #ports: SessionPorts<Result>;
  /** The sequence numbers of messages whose outcome is still unknown, in ascending order. */
  readonly #open = new Set<number>();
  /** The broadcasts that are blocked because the session has too many unanswered messages. */
  readonly #waiters: Waiters;
  #last = 0;

  /** @internal */
  constructor(id: number, ports: SessionPorts<Result>) {
    this.id = id;
    this.#ports = ports;
    this.#waiters = new Waiters(ports.clock);
  }

  /**
   * Broadcasts a message, retrying until it is delivered or the call times out. Resolves to its position. Rejects with:
   * - `timeout`: the message may still be delivered, but at most once. To resend without a duplicate, use the method `message()`.
   * - `overloaded`: the session has 100 unanswered messages, and none was answered in time. This message was not sent.
   * - `session-expired`: the session was idle for too long and was evicted to make room for others. The message may or may not have been delivered.
   */
  async broadcast(payload: Uint8Array, timeoutMs: number = this.#ports.defaultTimeoutMs): Promise<number> {
    const message = this.message(payload);
    try {
      return await message.broadcast(timeoutMs);
    } finally {
      message.giveUp();
    }
  }

  /** Like `broadcast`, but also waits for the result from this node's state machine. See `Raft.apply`. */
  async apply(payload: Uint8Array, timeoutMs: number = this.#ports.defaultTimeoutMs): Promise<AppliedMessage<Result>> {
    return await this.#ports.resultOf((leftMs) => this.broadcast(payload, leftMs), timeoutMs);
  }

  /** Creates a message that can be rebroadcast after a timeout and will still be delivered only once. */
  message(payload: Uint8Array): SessionMessage {
    const kept = copied(payload);
    return new SessionMessage(this.#ports.defaultTimeoutMs, {
      number: (timeoutMs) => this.#number(kept.length, timeoutMs),
      send: (sequence, timeoutMs) =>
        this.#ports.send(kept, { session: this.id, sequence, acknowledged: this.#oldest() - 1 }, timeoutMs),
      release: (sequence) => this.#release(sequence),
    });
  }

  /** Waits until the session may send another message. Resolves to that message's sequence number and the time remaining from `timeoutMs`. */
  async #number(bytes: number, timeoutMs: number): Promise<{ readonly sequence: number; readonly leftMs: number }> {
    const { clock } = this.#ports;
    const endMs = nowMs(clock) + timeoutMs;
    const look = () => (this.#isFull() ? null : this.#next());
    const late = () => {
      throw fullError(timeoutMs);
    };
    const wait = () => this.#waiters.until(look, { timeoutMs, late });
    const sequence = this.#isFull() ? await this.#ports.held(bytes, wait) : this.#next();
    return { sequence, leftMs: endMs - nowMs(clock) };
  }

  #next(): number {
    const sequence = ++this.#last;
    this.#open.add(sequence);
    return sequence;
  }

  #release(sequence: number): void {
    this.#open.delete(sequence);
    while (this.#waiters.count > 0 && !this.#isFull()) this.#waiters.check(1);
  }

  #isFull(): boolean {
    return this.#oldest() + rememberedMessages <= this.#last + 1;
  }

  /**
   * Returns the lowest sequence number whose outcome is unknown, or the next sequence number if there is none. The cluster detects duplicates only
   * within a window of 100 sequence numbers, so the session must not get 100 or more ahead of this one.
   */
  #oldest(): number {
    const [first = this.#last + 1] = this.#open;
    return first;
  }
}

/** The session operations that a `SessionMessage` depends on. */
interface Numbered {
  number(timeoutMs: number): Promise<{ readonly sequence: number; readonly leftMs: number }>;
  send(sequence: number, timeoutMs: number): Promise<number>;
  release(sequence: number): void;
}

/** A message within a session. It keeps its sequence number, so it is delivered only once no matter how many times it is broadcast. */
export class SessionMessage {
  readonly #defaultTimeoutMs: number;
  readonly #session: Numbered;
  #sequence: number | null = null;
  #underWay: Promise<number> | null = null;
  #position: number | null = null;
  #givenUp = false;

  /** @internal */
  constructor(defaultTimeoutMs: number, session: Numbered) {
    this.#defaultTimeoutMs = defaultTimeoutMs;
    this.#session = session;
  }

  /**
   * Like `Session.broadcast`. May be called again after `timeout` or any other error that is not `definite`. Concurrent calls share the same outcome.
   * The session can send at most 99 more messages until this message's outcome is known or `giveUp` is called.
   */
  async broadcast(timeoutMs: number = this.#defaultTimeoutMs): Promise<number> {
    checkTimeout('timeoutMs', timeoutMs);
    if (this.#position !== null) return this.#position;
    if (this.#givenUp)
      throw new RaftError('already-acknowledged', 'the message was given up, so its outcome is unknown', false);
    this.#underWay ??= this.#send(timeoutMs).finally(() => {
      this.#underWay = null;
    });
    return await this.#underWay;
  }

  /**
   * Abandons the message, so that it no longer counts toward the session's limit of 100 unanswered messages. The message cannot be broadcast again,
   * but an earlier broadcast may still take effect.
   */
  giveUp(): void {
    this.#givenUp = true;
    if (this.#sequence !== null) this.#session.release(this.#sequence);
  }

  async #send(timeoutMs: number): Promise<number> {
    let leftMs = timeoutMs;
    if (this.#sequence === null) {
      const numbered = await this.#session.number(timeoutMs);
      this.#sequence = numbered.sequence;
      leftMs = numbered.leftMs;
      if (this.#givenUp) {
        this.giveUp();
        throw new RaftError('already-acknowledged', 'the message was given up before it was sent', true);
      }
    }
    try {
      this.#position = await this.#session.send(this.#sequence, leftMs);
    } catch (error) {
      // Abandon the message if its session has expired or the cluster no longer tracks its sequence number. Every retry would fail in the same way.
      if (error instanceof RaftError && finalCodes.includes(error.code)) this.giveUp();
      throw error;
    }
    this.#session.release(this.#sequence);
    return this.#position;
  }
}

const finalCodes = ['session-expired', 'already-acknowledged'];

function fullError(timeoutMs: number): RaftError {
  const why = `${rememberedMessages} messages of the session have no answer yet, and none got one within ${timeoutMs} ms`;
  return new RaftError('overloaded', why, true, {
    remedy: 'Broadcast it again later, or call `giveUp` for messages after a time-out.',
  });
}
