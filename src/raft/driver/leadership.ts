// Implements `Raft.whileLeading`, which runs a user's function only while this node is the leader.

import { bindContext } from '../../base/bind-context.ts';
import { type Clock, nowMs } from '../../base/ports/clock.ts';
import type { CallOptions } from '../config.ts';
import type { ResolvedRaftConfig } from '../config-validation.ts';
import { RaftError } from '../errors.ts';
import type { AppliedMessage } from '../local-application.ts';
import { Waiters } from '../requests/waiters.ts';

/** An uninterrupted period during which this node is the leader. */
export interface Leadership<Result = unknown> {
  /**
   * This leader's term, which is higher than that of any earlier leader. Pass it to other systems
   * as a fencing token, so that they can reject requests from earlier leaders.
   */
  readonly term: number;
  /**
   * Aborted when the job must end: this node no longer leads or is stopping, or a job has failed.
   */
  readonly signal: AbortSignal;
  /**
   * Like `Raft.broadcast`, but scoped to this leadership: the message is never delivered after a
   * later leader's message. Fails with `deposed` once another leader has taken over.
   */
  broadcast(payload: Uint8Array, options?: CallOptions): Promise<number>;
  /** Like `Raft.apply`, but scoped to this leadership. See `broadcast`. */
  apply(payload: Uint8Array, options?: CallOptions): Promise<AppliedMessage<Result>>;
}

/** The delay between attempts to catch up with the log, in milliseconds. */
const catchUpRetryMs = 100;

/** The longest delay after a failure. A job that has run for this long counts as recovered. */
const maxBackoffMs = 60_000;

type Job = (term: number, signal: AbortSignal) => Promise<void>;

interface JobHost {
  readonly onEnded: () => void;
  readonly onFailed: (error: unknown) => void;
  readonly commitIndex: () => number;
  /** Returns a function that hands over to a voter that has stored `index`, or null if none has. */
  readonly planHandover: (index: number) => (() => Promise<void>) | null;
}

/** Runs the user's jobs while this node is the leader. */
export class LeaderTaskRunner {
  readonly #clock: Clock;
  readonly #settings: ResolvedRaftConfig;
  readonly #host: JobHost;
  readonly #waiters: Waiters;
  /** Each function aborts a job's signal, and runs its listeners in that job's context. */
  readonly #aborts = new Set<() => void>();
  /** The term that this node leads, or null. */
  #term: number | null = null;
  #isHandingOver = false;
  #hasEnded = false;
  /** The number of calls of a job that have not settled. */
  running = 0;

  constructor(clock: Clock, settings: ResolvedRaftConfig, host: JobHost) {
    this.#clock = clock;
    this.#settings = settings;
    this.#host = host;
    this.#waiters = new Waiters(clock);
  }

  /** `term` is null unless this node is the new leader. */
  onLeaderChange(term: number | null): void {
    this.#term = this.#hasEnded ? null : term;
    this.#abortJobs();
  }

  /** Aborts the jobs and starts no more, because the node is stopping. */
  end(): void {
    this.#hasEnded = true;
    this.onLeaderChange(null);
  }

  #abortJobs(): void {
    for (const abort of this.#aborts) {
      abort();
    }
    this.#waiters.check();
  }

  /**
   * Calls `job` whenever this node leads, and the previous call has been aborted and has settled.
   * Before each call, it awaits `catchUp`, which must resolve once this node has applied everything
   * committed by earlier leaders. Resolves when the node stops.
   */
  async run(catchUp: () => Promise<unknown>, job: Job): Promise<void> {
    const [, firstBackoffMs] = this.#settings.timing.electionTimeoutMs;
    let backoffFactor = 1;
    while (!this.#hasEnded) {
      const term = this.#term;
      if (term === null || this.#isHandingOver) {
        await this.#waitUntil(() => this.#hasEnded || (this.#term !== null && !this.#isHandingOver));
        continue;
      }

      const controller = new AbortController();
      const { signal } = controller;
      const abort = bindContext(() => controller.abort());
      this.#aborts.add(abort);
      await this.#waitUntilCaughtUp(catchUp, signal);
      const startMs = nowMs(this.#clock);
      const hasFailed = !signal.aborted && (await this.#call(job, term, signal)) === 'failed';
      if (hasFailed) {
        abort();
      }
      await this.#waitUntil(() => signal.aborted);
      this.#aborts.delete(abort);

      if (nowMs(this.#clock) - startMs >= maxBackoffMs) {
        backoffFactor = 1;
      }
      if (hasFailed) {
        await this.#handOver(term, Math.min(maxBackoffMs, firstBackoffMs * backoffFactor));
        backoffFactor *= 2;
      }
    }
  }

  async #call(job: Job, term: number, signal: AbortSignal): Promise<'ended' | 'failed'> {
    this.running++;
    try {
      await job(term, signal);
      return 'ended';
    } catch (error) {
      // An aborted job is expected to throw. But if it has awaited `stop`, and so itself, nobody
      // else sees that error.
      if (signal.aborted && !(error instanceof RaftError && error.code === 'still-running')) {
        return 'ended';
      }
      this.#host.onFailed(error);
      return 'failed';
    } finally {
      this.running--;
      this.#waiters.check();
      this.#host.onEnded();
    }
  }

  /**
   * Tries to hand over after a job has failed. The delay comes first, because the successor starts
   * the job at once, and may fail too. The other jobs must end before the handover.
   */
  async #handOver(term: number, delayMs: number): Promise<void> {
    const isOver = () => this.#term !== term;
    // Under load, the slowest follower never has the latest commit, but it should get its turn.
    const index = this.#host.commitIndex();
    await this.#waitUntil(isOver, delayMs);
    if (isOver() || this.#isHandingOver || this.#host.planHandover(index) === null) {
      return;
    }

    this.#isHandingOver = true;
    this.#abortJobs();
    await this.#waitUntil(() => isOver() || this.running === 0, this.#settings.requestTimeoutMs);
    const transfer = !isOver() && this.running === 0 ? this.#host.planHandover(index) : null;
    if (transfer !== null) {
      // The transfer waits for its target to lead, but this node may win the next election itself.
      let isPending = true;
      void transfer().finally(() => {
        isPending = false;
        this.#waiters.check();
      });
      await this.#waitUntil(() => isOver() || !isPending);
    }
    this.#isHandingOver = false;
    this.#waiters.check();
  }

  async #waitUntilCaughtUp(catchUp: () => Promise<unknown>, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        await catchUp();
        return;
      } catch {
        await this.#waitUntil(() => signal.aborted, catchUpRetryMs);
      }
    }
  }

  #waitUntil(holds: () => boolean, timeoutMs?: number): Promise<boolean> {
    const limit = timeoutMs === undefined ? null : { timeoutMs, onTimeout: () => false };
    return this.#waiters.until(() => holds() || null, limit);
  }
}
