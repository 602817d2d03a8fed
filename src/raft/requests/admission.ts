// The rule for overload: while the state machine is behind, a new message waits here until twice as
// many have been applied since its call as are still ahead of it. After half its timeout it is
// refused, and has had no effect. ../README.md has the reasons.
//
// The state machine is *behind* if more committed messages wait than it takes in one call, or if it
// hangs. *Ahead* are those messages, and the uncommitted ones. For example, `apply` takes
// 10 ms, and a message has waited for almost 5 s, in which 500 were applied. It is admitted if at
// most 250 are ahead, and has its result 2.5 s later.

import type { Clock, Timer } from '../../base/ports/clock.ts';
import { setDeadline } from '../deadline.ts';
import { abortedError, RaftError } from '../errors.ts';
import { maxQueuedBytes } from '../transport/limits.ts';
import { maxQueuedShare, notAdmittedCode } from './retry.ts';

/** Uncommitted messages may fill half of the leader's send queue. Raft's own need the rest. */
const maxAdmittedBytes = maxQueuedBytes / 2;
/** The memory of a pending request apart from its message: its timer, promises and records. */
const requestOverheadBytes = 1024;
/** A refusal would fail a leader's job. So its message is admitted after this share of the wait. */
const jobWaitShare = 0.2;

export interface AdmissionDeps {
  readonly clock: Clock;
  /** The limit for the memory of all pending requests. */
  readonly maxPendingBytes: number;
  /** The last position that the state machine has applied, and the most it takes in one call. */
  readonly application: { readonly position: number; readonly batchLimit: number };
  /** How many committed messages the state machine has yet to apply. */
  backlog(): number;
  /** How long the oldest of them has waited, in milliseconds. */
  backlogMs(): number;
}

/** A message that asks for admission. */
export interface Candidate {
  readonly bytes: number;
  /** The time that its call has left, in milliseconds. */
  readonly remainingMs: number;
  /** The state machine's position when the call began to wait, perhaps in its session. */
  readonly startPosition: number;
  readonly isOfJob: boolean;
}

interface Waiter {
  readonly candidate: Candidate;
  readonly timer: Timer;
  readonly resolve: () => void;
  readonly reject: (error: RaftError) => void;
}

/** Limits what this node's callers may have pending, and what they may add to the log. */
export class Admission {
  /** All pending requests, including reads, and their approximate memory. */
  readonly pending = { requests: 0, bytes: 0 };
  /** How long this node's last message took to commit, in milliseconds. */
  commitMs = 0;
  readonly #deps: AdmissionDeps;
  readonly #queue = new Set<Waiter>();
  /** The messages that were admitted, and have no response yet. */
  readonly #admitted = { count: 0, bytes: 0 };
  /** Whether a message was refused since the queue was last empty. */
  #isShedding = false;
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
   * Admits a message if it need not wait, and returns whether it did. A retry of a message that may
   * be in the log already is `forced`, because a refusal would leave its outcome unknown.
   */
  tryAdmit(candidate: Candidate, forced: boolean): boolean {
    // A backlog that is shorter than a commit would be gone before a waiting message could follow.
    const isBrief = this.#deps.backlogMs() <= Math.min(this.commitMs, candidate.remainingMs / 20);
    this.#isShedding &&= this.#queue.size > 0;
    const isAdmitted =
      forced || (this.#queue.size === 0 && (isBrief || this.#isDue(candidate)) && this.#fits(candidate));
    if (isAdmitted) {
      this.#admit(candidate);
    }
    return isAdmitted;
  }

  /** Resolves once a message is admitted. Rejects definitely after `maxWaitMs`. */
  wait(candidate: Candidate, maxWaitMs: number, signal?: AbortSignal): Promise<void> {
    const { clock, backlog } = this.#deps;
    return clock.promise((resolve, reject) => {
      const timer = setDeadline(clock, candidate.isOfJob ? jobWaitShare * maxWaitMs : maxWaitMs, signal, () => {
        this.#queue.delete(waiter);
        this.update();
        if (candidate.isOfJob && !signal?.aborted) {
          this.#admit(candidate);
          resolve();
          return;
        }
        this.#isShedding ||= !signal?.aborted;
        const ahead = `${this.#admitted.count} messages were not committed yet, and ${backlog()} not applied`;
        const message = `the message waited ${maxWaitMs} ms for its turn; ${ahead}`;
        reject(signal?.aborted ? abortedError(signal, true) : new RaftError(notAdmittedCode, message, true));
      });
      const waiter = { candidate, timer, resolve, reject };
      this.#queue.add(waiter);
    });
  }

  /** Must be called once for each admitted message, when its attempt has ended. */
  release({ bytes }: Candidate): void {
    this.#admitted.count--;
    this.#admitted.bytes -= bytes;
    this.update();
  }

  /** Must be called whenever the state machine's position has advanced. */
  update(): void {
    // The next turn comes after the forced retry of an attempt that has just released its place.
    if (this.#queue.size > 0 && !this.#isScheduled) {
      this.#isScheduled = true;
      this.#deps.clock.soon(() => this.#admitWaiters());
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
      if (!this.#isDue(waiter.candidate) || !this.#fits(waiter.candidate)) {
        return;
      }
      this.#queue.delete(waiter);
      this.#admit(waiter.candidate);
      waiter.timer.cancel();
      waiter.resolve();
    }
  }

  #isDue({ remainingMs, startPosition }: Candidate): boolean {
    const { application, backlog, backlogMs } = this.#deps;
    const applied = application.position - startPosition;
    const isBehind = backlog() > application.batchLimit || backlogMs() > maxQueuedShare * remainingMs;
    const uncommitted = this.#admitted.count;
    if (isBehind) {
      // Other nodes see the same room, and their uncommitted messages are unknown here.
      return 2 * (backlog() + 2 * uncommitted) <= applied;
    }
    // In lasting overload, a short gap must not let the whole queue in.
    return !this.#isShedding || backlog() + uncommitted <= applied;
  }

  #fits({ bytes }: Candidate): boolean {
    return this.#admitted.count === 0 || this.#admitted.bytes + bytes <= maxAdmittedBytes;
  }

  #admit({ bytes }: Candidate): void {
    this.#admitted.count++;
    this.#admitted.bytes += bytes;
  }
}
