// The client's side of a session; protocol/applied.ts has the cluster's. Each message gets a
// sequence number, by which the cluster recognizes a retry. The cluster remembers only the last
// `maxPendingMessages` numbers, so a session never runs further than that ahead of its oldest
// unanswered message. send-order.ts keeps the messages in the order of their numbers.

import { type Clock, nowMs } from '../../base/ports/clock.ts';
import type { CallOptions } from '../config.ts';
import { checkCallOptions } from '../config-validation.ts';
import { RaftError, throwIfAborted } from '../errors.ts';
import type { AppliedMessage } from '../local-application.ts';
import type { SessionStamp } from '../protocol/messages.ts';
import { copyPayload } from './message-bytes.ts';
import { maxQueuedShare, type RequestOptions } from './retry.ts';
import { SendOrder } from './send-order.ts';
import { Waiters } from './waiters.ts';

export type SessionRequestOptions = RequestOptions & { readonly restamp: () => SessionStamp };
/** The limits of one call for a message that has a sequence number. */
type SendLimits = Pick<RequestOptions, 'timeoutMs' | 'signal' | 'queuedMs' | 'precedesStop'> & {
  readonly startPosition: number;
};

/** The methods of the Raft node that a client session calls. */
export interface SessionDeps<Result> {
  readonly clock: Clock;
  readonly defaultTimeoutMs: number;
  readonly maxPendingMessages: number;
  /** The last position that this node has applied. */
  position(): number;
  /**
   * Makes a graceful stop wait until the returned function is called. Returns null if the stop has
   * already begun.
   */
  delayStop(): (() => void) | null;
  /**
   * Counts a pending message's memory toward the node's limit until `wait` settles. Rejects with
   * `overloaded` if the limit would be exceeded.
   */
  trackPending<T>(bytes: number, wait: () => Promise<T>): Promise<T>;
  /**
   * Sends a message with its stamp (session and sequence number), retrying until it is answered.
   * Resolves to the message's position. `mayBeDelivered` says that an earlier attempt may have
   * taken effect, so that no error is definite.
   */
  send(payload: Uint8Array, options: SessionRequestOptions, mayBeDelivered: boolean): Promise<number>;
  /**
   * Broadcasts a message by calling `broadcast`, then waits for the state machine's result for that
   * message.
   */
  broadcastAndApply(
    broadcast: (timeoutMs: number) => Promise<number>,
    timeoutMs: number,
    signal?: AbortSignal,
  ): Promise<AppliedMessage<Result>>;
}

/**
 * A session delivers each of its messages exactly once, no matter how many times it is sent
 * (dissertation, section 6.3), and in the order in which they were first broadcast.
 */
export class Session<Result = unknown> {
  readonly id: number;
  readonly #ports: SessionDeps<Result>;
  /** The sequence numbers of messages whose outcome is still unknown, in ascending order. */
  readonly #unacknowledged = new Set<number>();
  /** The broadcasts that are blocked because the session has too many unanswered messages. */
  readonly #waiters: Waiters;
  readonly #order: SendOrder;
  #lastSequence = 0;
  /** Messages are numbered by their first call, because some wait for a sequence number. */
  #lastCall = 0;
  #lastSequencedCall = 0;

  /** @internal */
  constructor(id: number, ports: SessionDeps<Result>) {
    this.id = id;
    this.#ports = ports;
    this.#waiters = new Waiters(ports.clock);
    this.#order = new SendOrder(ports.clock);
  }

  /**
   * Broadcasts a message, retrying until it is delivered or the call times out. Resolves to its
   * position. Rejects with:
   * - `timeout`: the message may still be delivered, but at most once. To resend without a
   *   duplicate, use the method `message()`.
   * - `overloaded`: the message has waited half its timeout for a place among the session's
   *   `maxPendingMessages`, and for its admission to the log.
   * - `session-expired`: the session was idle for too long and was evicted to make room for others.
   *   The message may or may not have been delivered.
   */
  async broadcast(payload: Uint8Array, options: CallOptions = {}): Promise<number> {
    const message = this.message(payload);
    try {
      return await message.broadcast(options);
    } finally {
      message.abandon();
    }
  }

  /**
   * Like `broadcast`, but also waits for the result from this node's state machine. See
   * `Raft.apply`.
   */
  async apply(payload: Uint8Array, options: CallOptions = {}): Promise<AppliedMessage<Result>> {
    const message = this.message(payload);
    try {
      return await message.apply(options);
    } finally {
      message.abandon();
    }
  }

  /**
   * Creates a message that can be rebroadcast after a timeout and will still be delivered only
   * once.
   */
  message(payload: Uint8Array): SessionMessage<Result> {
    const copy = copyPayload(payload);
    let call: number | null = null;
    const takeSequence = () => {
      call ??= ++this.#lastCall;
      return this.#takeSequence(call);
    };
    return new SessionMessage(this.#ports.defaultTimeoutMs, {
      takeSequence,
      reserveSequence: (timeoutMs, signal) => this.#reserveSequence(takeSequence, copy.length, timeoutMs, signal),
      delayStop: this.#ports.delayStop,
      position: this.#ports.position,
      send: (sequence, limits, mayBeDelivered) => this.#sendInOrder(copy, sequence, limits, mayBeDelivered),
      broadcastAndApply: (broadcast, timeoutMs, signal) => this.#ports.broadcastAndApply(broadcast, timeoutMs, signal),
      release: (sequence) => this.#release(sequence),
    });
  }

  /**
   * Sends a message. Its stamp names its predecessor, the latest earlier message that is still
   * being sent. If it arrives before that predecessor, the cluster refuses it as `out-of-order`. It
   * is then *held* until no message is in flight, and sent again. While any message is held, new
   * messages are held too.
   */
  async #sendInOrder(
    payload: Uint8Array,
    sequence: number,
    { timeoutMs, signal, queuedMs = 0, startPosition, precedesStop = false }: SendLimits,
    wasUncertain: boolean,
  ): Promise<number> {
    const { clock } = this.#ports;
    const deadlineMs = nowMs(clock) + timeoutMs;
    let mayBeDelivered = wasUncertain;
    const restamp = () => {
      const after = this.#order.predecessorOf(sequence);
      return { session: this.id, sequence, after, acknowledged: this.#oldestPending() - 1 };
    };
    this.#order.begin(sequence);
    try {
      for (let mustHold = this.#order.isHolding; ; mustHold = true) {
        if (mustHold) {
          await this.#hold(sequence, payload.length, deadlineMs, signal).catch((error: RaftError) => {
            throw mayBeDelivered ? error.toIndefinite() : error;
          });
        }
        try {
          const options = {
            timeoutMs: deadlineMs - nowMs(clock),
            signal,
            isIdempotent: true,
            queuedMs,
            startPosition,
            precedesStop,
            restamp,
            mayBeInLog: mayBeDelivered,
          };
          return await this.#ports.send(payload, options, mayBeDelivered);
        } catch (error) {
          if (!(error instanceof RaftError) || error.code !== 'out-of-order') {
            throw error;
          }
          mayBeDelivered ||= !error.definite;
        }
      }
    } finally {
      this.#order.end(sequence);
    }
  }

  /** Waits until a message may be sent. Rejects if it times out or is abandoned meanwhile. */
  async #hold(sequence: number, bytes: number, deadlineMs: number, signal: AbortSignal | undefined): Promise<void> {
    const { clock } = this.#ports;
    const onTimeout = () => {
      throwIfAborted(signal, true);
      throw new RaftError('timeout', 'the message timed out while it waited for others of its session', true);
    };
    const limit = { timeoutMs: deadlineMs - nowMs(clock), signal, onTimeout };
    await this.#ports.trackPending(bytes, () => this.#order.hold(sequence, limit));
    if (nowMs(clock) >= deadlineMs) {
      onTimeout();
    }
    if (!this.#unacknowledged.has(sequence)) {
      throw new RaftError('already-acknowledged', 'the message was abandoned while it waited for its turn', true);
    }
  }

  /**
   * Waits until the session may send another message. Resolves to that message's sequence number
   * and the time that it has waited.
   */
  async #reserveSequence(
    poll: () => number | null,
    bytes: number,
    timeoutMs: number,
    signal?: AbortSignal,
  ): Promise<{ readonly sequence: number; readonly queuedMs: number }> {
    const { clock } = this.#ports;
    const startMs = nowMs(clock);
    const maxWaitMs = maxQueuedShare * timeoutMs;

    const onTimeout = () => {
      throwIfAborted(signal, true);
      throw sessionFullError(this.#ports.maxPendingMessages, maxWaitMs);
    };
    const wait = () => this.#waiters.until(poll, { timeoutMs: maxWaitMs, signal, onTimeout });
    const sequence = await this.#ports.trackPending(bytes, wait);
    return { sequence, queuedMs: nowMs(clock) - startMs };
  }

  /** Returns the next sequence number, or null if the session is full. */
  #takeSequence(call: number): number | null {
    if (call < this.#lastSequencedCall) {
      throw new RaftError('overtaken', 'a later message of the session was sent; send this one as a new message', true);
    }
    if (this.#isFull()) {
      return null;
    }
    this.#lastSequencedCall = call;
    const sequence = ++this.#lastSequence;
    this.#unacknowledged.add(sequence);
    // Register the message now. A later message may be sent before this caller resumes, and must
    // already name this message as its predecessor.
    this.#order.begin(sequence);
    return sequence;
  }

  /** Stops counting a message as pending, and wakes the broadcasts for which there is now room. */
  #release(sequence: number): void {
    this.#unacknowledged.delete(sequence);
    this.#order.end(sequence);
    while (this.#waiters.count > 0 && !this.#isFull()) {
      this.#waiters.check(1);
    }
  }

  #isFull(): boolean {
    return this.#oldestPending() + this.#ports.maxPendingMessages <= this.#lastSequence + 1;
  }

  /**
   * Returns the lowest sequence number whose outcome is unknown, or the next sequence number if
   * there is none.
   */
  #oldestPending(): number {
    const [oldest] = this.#unacknowledged;
    return oldest ?? this.#lastSequence + 1;
  }
}

/** The session operations that a `SessionMessage` depends on. */
interface SessionHandle<Result> extends Pick<SessionDeps<Result>, 'broadcastAndApply' | 'delayStop' | 'position'> {
  takeSequence(): number | null;
  reserveSequence(
    timeoutMs: number,
    signal?: AbortSignal,
  ): Promise<{ readonly sequence: number; readonly queuedMs: number }>;
  send(sequence: number, limits: SendLimits, mayBeDelivered: boolean): Promise<number>;
  release(sequence: number): void;
}

/**
 * A message within a session. It keeps its sequence number, so it is delivered only once no matter
 * how many times it is broadcast.
 */
export class SessionMessage<Result = unknown> {
  readonly #defaultTimeoutMs: number;
  readonly #session: SessionHandle<Result>;
  #sequence: number | null = null;
  #inFlight: Promise<number> | null = null;
  #position: number | null = null;
  #applied: AppliedMessage<Result> | null = null;
  /** Whether any call so far has ended with an unknown outcome. */
  #mayBeDelivered = false;
  #isAbandoned = false;

  /** @internal */
  constructor(defaultTimeoutMs: number, session: SessionHandle<Result>) {
    this.#defaultTimeoutMs = defaultTimeoutMs;
    this.#session = session;
  }

  /**
   * Like `Session.broadcast`, but may be called again after an error. An error is `definite` only
   * if no call so far can take effect. Concurrent calls share one attempt, which ends with the
   * timeout or signal of the first. The message is pending in its session until a call succeeds or
   * `abandon` is called. Later messages of the session do not wait for this one to be retried. If
   * one of them has been delivered first, the retry rejects with `overtaken`.
   */
  async broadcast(options: CallOptions = {}): Promise<number> {
    const { timeoutMs = this.#defaultTimeoutMs, signal } = checkCallOptions(options);
    const position = await this.#commit(timeoutMs, signal);
    this.#release();
    return position;
  }

  /**
   * Like `broadcast`, but also waits for the state machine's result. The message is applied only
   * once, so repeated calls resolve to the same result.
   */
  async apply(options: CallOptions = {}): Promise<AppliedMessage<Result>> {
    const { timeoutMs = this.#defaultTimeoutMs, signal } = checkCallOptions(options);
    try {
      this.#applied ??= await this.#session.broadcastAndApply(
        (remainingMs) => this.#commit(remainingMs, signal),
        timeoutMs,
        signal,
      );
    } catch (error) {
      // No retry would find the result, so the message must not hold up its session.
      if (error instanceof RaftError && error.code === 'result-unknown') {
        this.#release();
      }
      throw error;
    }
    // Release the message only after its result has arrived. Releasing lets the cluster forget the
    // result, and a lagging node may have to get that result from another node's snapshot.
    this.#release();
    return this.#applied;
  }

  async #commit(timeoutMs: number, signal?: AbortSignal): Promise<number> {
    if (this.#position !== null) {
      return this.#position;
    }
    if (this.#isAbandoned) {
      throw new RaftError('already-acknowledged', 'the message was abandoned, so its outcome is unknown', false);
    }

    if (this.#inFlight === null) {
      const release = this.#session.delayStop();
      this.#inFlight = this.#send(timeoutMs, signal, release !== null).finally(() => {
        this.#inFlight = null;
        release?.();
      });
    }
    return await this.#inFlight;
  }

  /**
   * Abandons the message, so that it no longer counts toward the session's `maxPendingMessages`.
   * The message cannot be broadcast again, but an earlier broadcast may still take effect.
   */
  abandon(): void {
    this.#isAbandoned = true;
    this.#release();
  }

  #release(): void {
    if (this.#sequence !== null) {
      this.#session.release(this.#sequence);
    }
  }

  async #send(timeoutMs: number, signal: AbortSignal | undefined, precedesStop: boolean): Promise<number> {
    const startPosition = this.#session.position();
    this.#sequence ??= this.#session.takeSequence();
    let queuedMs = 0;
    if (this.#sequence === null) {
      const reservation = await this.#session.reserveSequence(timeoutMs, signal);
      this.#sequence = reservation.sequence;
      queuedMs = reservation.queuedMs;
      if (this.#isAbandoned) {
        // The message was abandoned during the wait, so release its new sequence number.
        this.abandon();
        throw new RaftError('already-acknowledged', 'the message was abandoned before it was sent', true);
      }
    }

    try {
      const limits = { timeoutMs: timeoutMs - queuedMs, signal, queuedMs, startPosition, precedesStop };
      this.#position = await this.#session.send(this.#sequence, limits, this.#mayBeDelivered);
    } catch (error) {
      this.#mayBeDelivered = !(error instanceof RaftError && error.definite);
      // Abandon the message if every retry would fail in the same way.
      if (error instanceof RaftError && finalCodes.includes(error.code)) {
        this.abandon();
      }
      throw error;
    }
    return this.#position;
  }
}

const finalCodes = ['session-expired', 'already-acknowledged', 'overtaken'];

function sessionFullError(pending: number, timeoutMs: number): RaftError {
  const message = `the session has ${pending} pending messages, and had no room for this one within ${timeoutMs} ms`;
  return new RaftError('overloaded', message, true, {
    remedy: 'Retry later, or call `abandon` on messages that have timed out.',
  });
}
