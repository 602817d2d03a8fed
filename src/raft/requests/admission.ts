// The rule for overload: a node lets a message into the log only while fewer are ahead of it than
// its state machine has recently applied. The others wait here, in order, and one that has waited
// for half its time is refused. It has then had no effect.
//
// *Ahead* are the committed messages that this node has yet to apply, and its own uncommitted ones.
// *Recently* means in about a tenth of the timeout, so that is how long an admitted message waits
// for the state machine. The count is no estimate of a capacity. A count that is too low only
// delays messages, and doubles with each round, as in TCP's slow start.
//
// Other nodes' messages may fill that room for good, and so may messages that were lost on their
// way to the leader. So a node also has a small share of its own: 8 messages in each such period,
// while the backlog is less than twice as long.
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
import { notAdmittedCode } from './retry.ts';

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

/** A message that asks for admission. */
export interface Candidate {
  readonly bytes: number;
  /** The time that its call has left, in milliseconds. */
  readonly remainingMs: number;
}

interface Waiter extends Candidate {
  readonly refusalMs: number;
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
  /** The messages that were recently applied and admitted. The counts shrink as time passes. */
  readonly #recent = { applied: 0, admitted: 0 };
  #updatedMs = 0;
  /** Whether messages wait although the state machine has nothing to do. */
  #isStarved = false;
  #isScheduled = false;

  constructor(deps: AdmissionDeps) {
    this.#deps = deps;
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
   * Admits a message if there is room, and returns whether it did. A retry of a message that may be
   * in the log already is `forced`, because a refusal would leave its outcome unknown.
   */
  tryAdmit(candidate: Candidate, forced: boolean): boolean {
    this.update();
    const isAdmitted = forced || (this.#queue.size === 0 && this.#hasRoom(candidate));
    if (isAdmitted) {
      this.#admit(candidate);
    }
    return isAdmitted;
  }

  /** Resolves once a message is admitted. Rejects definitely after `maxWaitMs`. */
  wait(candidate: Candidate, maxWaitMs: number, signal?: AbortSignal): Promise<void> {
    const { clock, backlog } = this.#deps;
    return clock.promise((resolve, reject) => {
      const timer = setDeadline(clock, maxWaitMs, signal, () => {
        this.#queue.delete(waiter);
        this.update();
        const ahead = `${this.#admitted.count} messages were not committed yet, and ${backlog() ?? 0} not applied`;
        const message = `the message waited ${maxWaitMs} ms for its turn; ${ahead}`;
        reject(signal?.aborted ? abortedError(signal, true) : new RaftError(notAdmittedCode, message, true));
      });
      const waiter = { ...candidate, refusalMs: nowMs(clock) + maxWaitMs, timer, resolve, reject };
      this.#queue.add(waiter);
      this.update();
    });
  }

  /** Must be called once for each admitted message, when its attempt has ended. */
  release({ bytes }: Candidate): void {
    this.#admitted.count--;
    this.#admitted.bytes -= bytes;
    this.update();
  }

  /** Must be called after each step, and when `applied` messages have left the backlog. */
  update(applied = 0): void {
    const { clock, backlog, requestTimeoutMs } = this.#deps;
    const timeMs = nowMs(clock);
    const keptShare = Math.max(0, 1 - (timeMs - this.#updatedMs) / (recentShare * requestTimeoutMs));
    this.#recent.admitted *= keptShare;
    // This count does not shrink while it is itself what keeps the state machine idle. Otherwise it
    // could not grow on a cluster that takes long to commit.
    this.#recent.applied = this.#recent.applied * (this.#isStarved ? 1 : keptShare) + applied;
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
    const timeMs = nowMs(this.#deps.clock);
    for (const waiter of this.#queue) {
      // After a stall of the event loop, the timer that refuses a waiter may be yet to fire.
      if (timeMs > waiter.refusalMs || !this.#hasRoom(waiter)) {
        return;
      }
      this.#queue.delete(waiter);
      this.#admit(waiter);
      waiter.timer.cancel();
      waiter.resolve();
    }
    this.#isStarved = false;
  }

  #hasRoom({ bytes, remainingMs }: Candidate): boolean {
    const admitted = this.#admitted;
    const backlog = this.#deps.backlog();
    // Reads wait behind the same backlog, so more time than usual does not allow a longer one.
    const applied = Math.floor(this.#recent.applied * Math.min(1, remainingMs / this.#deps.requestTimeoutMs));
    const keepsUp =
      backlog === null ||
      backlog + admitted.count < minWindow + applied ||
      (this.#recent.admitted + 1 < minWindow && backlog < minWindow + 2 * applied);
    return keepsUp && (admitted.count === 0 || admitted.bytes + bytes <= maxAdmittedBytes);
  }

  #admit({ bytes }: Candidate): void {
    this.#recent.admitted++;
    this.#admitted.count++;
    this.#admitted.bytes += bytes;
  }
}
