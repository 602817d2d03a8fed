// A *streak* is a series of operations without a failure. This file decides when a streak shows
// that the system serves its load again. `load.ts` applies the load.
//
// An operation's *kind* is its `f`, such as `read`. A *route* is a group of similar operations. For
// example, a read of key x on node n1 belongs to three: `read`, `read on n1` and `read of x`.

import { minFailedAttempts } from '../../checker/health/min-successes.ts';
import type { ClientCall } from '../monitors/call-monitor.ts';
import type { Attempt } from './attempts.ts';

export interface StreakGoal {
  /** The number of operations in one sample of the load. */
  readonly sampleSize: number;
  readonly nodes: readonly string[];
  /** The kinds that have succeeded earlier in the run. */
  readonly kinds: ReadonlySet<string>;
  /** Whether an earlier streak has failed. */
  readonly isRetry: boolean;
  readonly minDurationMs: number;
  /** A streak of this duration is complete with any number of operations, as some are slow. */
  readonly maxDurationMs: number;
}

export class Streak {
  readonly attempts: Attempt[] = [];
  servedCount = 0;
  hasFailed = false;
  /** The nodes that have served no operation yet, and the kinds of which none has succeeded. */
  readonly untestedNodes: Set<string>;
  readonly untestedKinds: Set<string>;

  readonly #goal: StreakGoal;
  readonly #servedRoutes = new Set<string>();

  constructor(goal: StreakGoal) {
    this.#goal = goal;
    this.untestedNodes = new Set(goal.nodes);
    this.untestedKinds = new Set(goal.kinds);
  }

  /**
   * How many operations must be served. A second sample is added for a node or a kind that the
   * first has missed, and on a retry, since a broken system could pass one of many tries by luck.
   */
  get size(): number {
    const isInDoubt = this.#goal.isRetry || this.untestedNodes.size > 0 || this.untestedKinds.size > 0;
    return this.#goal.sampleSize * (isInDoubt ? 2 : 1);
  }

  add(attempt: Attempt): void {
    const { call, result } = attempt;
    this.attempts.push(attempt);
    this.hasFailed ||= result === 'failed';
    if (result !== 'served') {
      return;
    }
    this.servedCount++;
    this.untestedNodes.delete(call.node);
    if (call.outcome === 'succeeded') {
      this.untestedKinds.delete(call.f);
    }
    for (const route of routesOf(call)) {
      this.#servedRoutes.add(route);
    }
  }

  /** Whether more load would add no evidence. */
  isOver(durationMs: number): boolean {
    const { minDurationMs, maxDurationMs } = this.#goal;
    const isLongEnough = this.servedCount >= this.size && durationMs >= minDurationMs;
    return this.hasFailed || durationMs >= maxDurationMs || (isLongEnough && this.#denied(1).length === 0);
  }

  /**
   * Returns the calls of the routes that got nothing but tolerated errors for as long as a streak
   * may last. A tolerated error excuses a call, but not a whole route.
   */
  deniedCalls(durationMs: number): ClientCall[] {
    return durationMs < this.#goal.maxDurationMs ? [] : this.#denied(minFailedAttempts);
  }

  /**
   * Returns the tolerated errors of each route that has `minCount` of them and was never served.
   * Only the last `size` calls keep a route in play, since the workload may have stopped using it.
   */
  #denied(minCount: number): ClientCall[] {
    const errorsByRoute = new Map<string, ClientCall[]>();
    for (const attempt of this.attempts) {
      const { call } = attempt;
      if (attempt.result === 'tolerated' && this.#goal.kinds.has(call.f)) {
        // Neither a node nor a key is to blame for what other clients do, such as holding a lock.
        const routes = attempt.dependsOnOthers ? [call.f] : routesOf(call);
        for (const route of routes.filter((each) => !this.#servedRoutes.has(each))) {
          errorsByRoute.getOrInsert(route, []).push(call);
        }
      }
    }
    const latest = new Set(this.attempts.slice(-this.size).map(({ call }) => call));
    const denied = [...errorsByRoute.values()].filter((calls) => calls.length >= minCount && latest.has(calls.at(-1)!));
    return [...new Set(denied.flat())];
  }
}

function routesOf({ f, node, keys }: ClientCall): string[] {
  return [f, `${f} on ${node}`, ...keys.map((key) => `${f} of ${key}`)];
}
