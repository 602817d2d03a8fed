import type { Clock, Timer } from '../../base/ports/clock.ts';
import { setDeadline } from '../deadline.ts';
import { leaderOf, type State } from '../protocol/state.ts';
import type { RetryGate } from '../requests/retry.ts';

/**
 * The number of held-back requests that are retried every 50 ms to probe whether the known leader
 * is ready to serve. If one of them succeeds, all the others are retried.
 */
const probeBatchSize = 10;
const probeIntervalMs = 50;

/**
 * Holds back requests that found no leader to serve them. All of them are retried when this node
 * learns of a new leader, or becomes ready to serve as leader itself.
 *
 * A leader on another node may be known but not ready yet, for example during a leadership
 * transfer. Nothing tells this node when it becomes ready, so a few requests are retried at short
 * intervals to find out.
 */
export class LeaderRetryGate implements RetryGate {
  readonly #clock: Clock;
  readonly #probeIntervalMs: number;
  /** The function that wakes each held-back request, oldest first. */
  readonly #waiting = new Set<() => void>();
  /**
   * Counts the events that justify a retry: a new leader, a new term, or this node becoming ready
   * to serve as leader. If the count changed during a request's failed attempt, the request is
   * retried without waiting.
   */
  #generation = 0;
  #hasLeader = false;
  #nextProbe: Timer | null = null;

  constructor(clock: Clock, timeScale = 1) {
    this.#probeIntervalMs = probeIntervalMs * timeScale;
    this.#clock = clock;
  }

  onStep(before: State, after: State): void {
    this.#hasLeader = leaderOf(after) !== null;
    if (this.#hasLeader && hasLeaderStatusChanged(before, after)) {
      this.#generation++;
      this.#wakeWaiters();
    }
  }

  generation(): number {
    return this.#generation;
  }

  async waitForChange(generation: number, timeoutMs: number, signal?: AbortSignal): Promise<void> {
    await this.#clock.promise<void>((resolve) => {
      if (generation !== this.#generation) {
        resolve();
        return;
      }
      const wake = (): void => {
        timer.cancel();
        this.#waiting.delete(wake);
        resolve();
      };
      const timer = setDeadline(this.#clock, Math.max(0, timeoutMs), signal, wake);
      this.#waiting.add(wake);
      this.#scheduleProbe();
    });
  }

  onSuccess(): void {
    this.#wakeWaiters();
  }

  /**
   * Wakes all waiting requests because the node is stopping. Their next attempt will fail for that
   * reason.
   */
  end(): void {
    this.#generation++;
    this.#nextProbe?.cancel();
    this.#wakeWaiters();
  }

  #wakeWaiters(maxCount = Number.POSITIVE_INFINITY): void {
    for (const wake of [...this.#waiting].slice(0, maxCount)) {
      wake();
    }
  }

  #scheduleProbe(): void {
    this.#nextProbe ??= this.#clock.setTimer(this.#probeIntervalMs, () => {
      this.#nextProbe = null;
      if (this.#hasLeader) {
        this.#wakeWaiters(probeBatchSize);
      }
      if (this.#waiting.size > 0) {
        this.#scheduleProbe();
      }
    });
  }
}

/**
 * Whether a protocol step changed the leader status: there is a new leader or a new term, or this
 * node has become ready to serve requests as leader.
 */
function hasLeaderStatusChanged(before: State, after: State): boolean {
  return leaderOf(after) !== leaderOf(before) || after.term !== before.term || (isReady(after) && !isReady(before));
}

/**
 * False for a leader that is transferring leadership, or has not yet committed the first entry of
 * its term. True for any other node, since a follower cannot tell whether its leader is ready.
 */
function isReady({ role, commitIndex }: State): boolean {
  return role.name !== 'leader' || (role.transfer === null && commitIndex >= role.termStart);
}
