// The rule for overload: a node lets a message into the log only while fewer are ahead of it than
// its state machine has recently applied. The others wait here, in order, and one that has waited
// for half its time is refused. It has then had no effect.
//
// *Ahead* are the committed messages that this node has yet to apply, and its own uncommitted ones.
// *Recently* means in about a tenth of the timeout, so that is how long an admitted message waits
// for the state machine. The count is no estimate of a capacity. A count that is too low only
// delays messages, and doubles with each round, as in TCP's slow start.
//
// For example, `apply` takes 10 ms, the timeout is 10 s, and 1,500 messages arrive at an idle node:
//
// 1. The first 8 are admitted.
// 2. Each one that is applied makes room for two, until about 100 are ahead: a second's worth.
// 3. From then on, one is admitted for each that is applied.
// 4. After 5 s, about 600 have been admitted, and the other 900 are refused.

import { type Clock, nowMs, type Timer } from '../../base/ports/clock.ts';
import { setDeadline } from '../deadline.ts';
import { abortedError, RaftError } from '../errors.ts';
import { maxQueuedBytes } from '../transport/limits.ts';
import { maxQueuedShare, notAdmittedCode } from './retry.ts';

/** So many messages may be ahead even if the state machine has been idle. */
const minWindow = 8;
/** The share of the timeout that counts as recent. */
const recentShare = 0.1;
/** Uncommitted messages may fill half of the leader's send queue. Raft's own need the rest. */
const maxAdmittedBytes = maxQueuedBytes / 2;
/** The memory of a pending request apart from its message: its timer, promises and records. */
const requestOverheadBytes = 1024;

export interface AdmissionDeps {
  readonly clock: Clock;
  readonly requestTimeoutMs: number;
  /** The limit for the memory of all pending requests. */
  readonly maxPendingBytes: number;
  /** How many committed messages the state machine has yet to apply. Null if there is none. */
  backlog(): number | null;
}

interface Waiter {
  readonly bytes: number;
  readonly timer: Timer;
  readonly resolve: () => void;
  readonly reject: (error: RaftError) => void;
}

/** Limits what this node's callers may have pending, and what they may add to the log. */
export class Admission {
  /** All pending requests, including reads, and their approximate memory. */
  readonly pending = { requests: 0, bytes: 0 };
  readonly #deps: AdmissionDeps;
  readonly #queue = new Set<Waiter>();
  /** The messages that were admitted, and have no response yet. */
  readonly #admitted = { count: 0, bytes: 0 };
  /** The applied messages. The count loses the share of `#recentMs` that has passed. */
  #recentCount = 0;
  #recentMs: number;
  #updatedMs = 0;
  /** Whether messages wait although the state machine has nothing to do. */
  #isStarved = false;
  #isScheduled = false;

  constructor(deps: AdmissionDeps) {
    this.#deps = deps;
    this.#recentMs = recentShare * deps.requestTimeoutMs;
  }

  /**
   * Counts a request as pending until `wait` settles. Rejects with `overloaded` if its memory would
   * exceed the limit, unless it is the only one.
   */
  async track<T>(messageBytes: number, wait: () => Promise<T>): Promise<T> {
    const { pending } = this;
    const bytes = requestOverheadBytes + messageBytes;
    if (pending.requests > 0 && pending.bytes + bytes > this.#deps.maxPendingBytes) {
      const usage = `${pending.requests} requests (${pending.bytes} bytes) are already pending`;
      throw new RaftError('overloaded', `${usage}: retry later`, true);
    }
    pending.requests++;
    pending.bytes += bytes;
    try {
      return await wait();
    } finally {
      pending.requests--;
      pending.bytes -= bytes;
    }
  }

  /**
   * Admits a message if there is room, and returns whether it did. `timeoutMs` is that of its call.
   * A retry of a message that may be in the log already is `forced`, because a refusal would leave
   * its outcome unknown.
   */
  tryAdmit(bytes: number, timeoutMs: number, forced: boolean): boolean {
    this.update();
    // Reads wait behind the same backlog, so a longer timeout does not allow a longer one.
    this.#recentMs = recentShare * Math.max(1, Math.min(timeoutMs, this.#deps.requestTimeoutMs));
    const isAdmitted = forced || (this.#queue.size === 0 && this.#hasRoom(bytes));
    if (isAdmitted) {
      this.#count(1, bytes);
    }
    return isAdmitted;
  }

  /** Resolves once a message is admitted. Rejects definitely after half of `remainingMs`. */
  wait(bytes: number, remainingMs: number, signal?: AbortSignal): Promise<void> {
    const { clock } = this.#deps;
    const maxWaitMs = Math.ceil(maxQueuedShare * remainingMs);
    return clock.promise((resolve, reject) => {
      const timer = setDeadline(clock, maxWaitMs, signal, () => {
        this.#queue.delete(waiter);
        this.update();
        reject(signal?.aborted ? abortedError(signal, true) : this.#refusal(maxWaitMs));
      });
      const waiter = { bytes, timer, resolve, reject };
      this.#queue.add(waiter);
      this.update();
    });
  }

  /** Must be called once for each admitted message, when its attempt has ended. */
  release(bytes: number): void {
    this.#count(-1, -bytes);
    this.update();
  }

  /** Must be called whenever the backlog changes. `applied` messages have just left it. */
  update(applied = 0): void {
    const { clock, backlog } = this.#deps;
    // The count does not age while it is itself what keeps the state machine idle. Otherwise it
    // could not grow on a cluster that takes long to commit.
    const timeMs = nowMs(clock);
    const ageMs = this.#isStarved ? 0 : timeMs - this.#updatedMs;
    this.#recentCount = this.#recentCount * Math.max(0, 1 - ageMs / this.#recentMs) + applied;
    this.#updatedMs = timeMs;
    this.#isStarved = this.#queue.size > 0 && !backlog();

    // The next turn comes after the forced retry of an attempt that has just released its place.
    if (this.#queue.size > 0 && !this.#isScheduled) {
      this.#isScheduled = true;
      clock.soon(() => this.#admitWaiters());
    }
  }

  /** Refuses the waiting messages with this error, which must be definite. */
  refuseAll(error: RaftError): void {
    for (const { timer, reject } of this.#queue) {
      timer.cancel();
      reject(error);
    }
    this.#queue.clear();
  }

  #admitWaiters(): void {
    this.#isScheduled = false;
    for (const waiter of this.#queue) {
      if (!this.#hasRoom(waiter.bytes)) {
        return;
      }
      this.#queue.delete(waiter);
      this.#count(1, waiter.bytes);
      waiter.timer.cancel();
      waiter.resolve();
    }
    this.#isStarved = false;
  }

  #hasRoom(bytes: number): boolean {
    const admitted = this.#admitted;
    const backlog = this.#deps.backlog();
    const keepsUp = backlog === null || backlog + admitted.count < minWindow + Math.floor(this.#recentCount);
    return keepsUp && (admitted.count === 0 || admitted.bytes + bytes <= maxAdmittedBytes);
  }

  #count(count: number, bytes: number): void {
    this.#admitted.count += count;
    this.#admitted.bytes += bytes;
  }

  #refusal(waitedMs: number): RaftError {
    const ahead = `${this.#admitted.count} messages were not committed yet, and ${this.#deps.backlog() ?? 0} not applied`;
    return new RaftError(notAdmittedCode, `the message waited ${waitedMs} ms for its turn; ${ahead}`, true);
  }
}
