// A *streak* is a series of operations without a failure. This file decides when a streak is long
// and varied enough to show that the system has recovered. `load.ts` applies the load, and
// restarts the streak after a failure.
//
// An operation is *served* if it succeeds or gets a normal refusal, such as a compare-and-set whose
// comparison fails. Its *kind* is its `f`, such as `read`. A *route* is a group of similar
// operations. For example, a read of key x on node n1 belongs to three routes: `read`, `read on n1`
// and `read of x`.

import { addToList } from '../../base/multimap.ts';
import { minFailedAttempts } from '../../checker/health/min-successes.ts';
import type { ClientCall } from '../monitors/call-monitor.ts';

export interface StreakGoal {
  /** The number of operations to serve. */
  readonly size: number;
  readonly minDurationNs: number;
  /**
   * A streak of this duration is complete with only `minSize` operations, to allow for slow
   * workloads. After `maxFactor` times this duration, it is complete with any number.
   */
  readonly maxDurationNs: number;
  readonly minSize: number;
  /** Each node must serve an operation, each kind must succeed, and each key must be written. */
  readonly nodes: readonly string[];
  readonly kinds: readonly string[];
  readonly keys: readonly string[];
}

/**
 * How far a streak may overrun its goal, in time (see `maxDurationNs`) or in operations. After this
 * many times `size` operations, it stops waiting for missing kinds and keys, because the workload
 * may no longer use them.
 */
const maxFactor = 3;
/** A streak waits for unwritten keys for at most this many operations per key in its goal. */
const operationsPerKey = 20;

export class Streak {
  served = 0;
  /** The nodes, kinds and keys of the goal that have not been served yet. */
  readonly nodes: Set<string>;
  readonly kinds: Set<string>;
  readonly #keys: Set<string>;

  #goal: StreakGoal;
  #beginNs: number;
  readonly #servedRoutes = new Set<string>();
  /** The calls passed to `addTolerated`, for each route in which no operation has been served. */
  readonly #errorsByRoute = new Map<string, ClientCall[]>();

  constructor(goal: StreakGoal, beginNs: number) {
    this.#goal = goal;
    this.#beginNs = beginNs;
    this.nodes = new Set(goal.nodes);
    this.kinds = new Set(goal.kinds);
    this.#keys = new Set(goal.keys);
  }

  /**
   * Resets the streak's count and start time. Nodes and kinds that have been served need not be
   * served again, except those of the `failed` call.
   */
  restart(goal: StreakGoal, beginNs: number, failed?: ClientCall): void {
    this.#goal = goal;
    this.#beginNs = beginNs;
    this.served = 0;
    if (failed !== undefined) {
      this.nodes.add(failed.node);
      this.kinds.add(failed.f);
    }
  }

  /** Counts a success or a normal refusal. */
  addServed(call: ClientCall, { isRead }: { readonly isRead: boolean }): void {
    this.served++;
    this.nodes.delete(call.node);
    if (call.outcome === 'succeeded') {
      this.kinds.delete(call.f);
    }
    for (const key of isRead ? [] : call.keys) {
      this.#keys.delete(key);
    }
    for (const route of routesOf(call)) {
      this.#servedRoutes.add(route);
      this.#errorsByRoute.delete(route);
    }
  }

  /**
   * Records an error that neither restarts the streak nor counts as served, such as an expected
   * 503. With `dependsOnOthers`, other clients may have caused it, for example by holding a lock.
   * It then counts only against its kind, not against its node or keys.
   */
  addTolerated(call: ClientCall, { dependsOnOthers }: { readonly dependsOnOthers: boolean }): void {
    if (!this.#goal.kinds.includes(call.f)) {
      return;
    }
    const routes = dependsOnOthers ? [call.f] : routesOf(call);
    for (const route of routes.filter((each) => !this.#servedRoutes.has(each))) {
      addToList(this.#errorsByRoute, route, call);
    }
  }

  /**
   * Returns the failed calls of the routes that seem broken. Such a route was never served, and has
   * had at least `minFailedAttempts` tolerated errors, the last of them recently.
   */
  unservedCalls(nowNs: number): ClientCall[] {
    const recentNs = nowNs - this.#goal.maxDurationNs / 4;
    const unserved = [...this.#errorsByRoute.values()].filter(
      (errors) => errors.length >= minFailedAttempts && errors.at(-1)!.beginNs > recentNs,
    );
    return [...new Set(unserved.flat())];
  }

  /** Whether as many operations have been served as the goal requires. */
  get hasSize(): boolean {
    return this.served >= this.#goal.size;
  }

  #hasEnoughOperations(nowNs: number): boolean {
    const { size, keys } = this.#goal;
    if (!this.hasSize || this.nodes.size > 0) {
      return false;
    }
    const lacksKeys = this.#keys.size > 0 && this.served < operationsPerKey * keys.length;
    const lacksNothing = !lacksKeys && this.kinds.size === 0 && this.#errorsByRoute.size === 0;
    return lacksNothing || (this.served >= maxFactor * size && this.unservedCalls(nowNs).length === 0);
  }

  /** Whether more load would add no evidence. */
  isComplete(nowNs: number): boolean {
    const { minSize, minDurationNs, maxDurationNs } = this.#goal;
    const durationNs = nowNs - this.#beginNs;
    const isTimeUp = durationNs >= (this.served >= minSize ? 1 : maxFactor) * maxDurationNs;
    return isTimeUp || (durationNs >= minDurationNs && this.#hasEnoughOperations(nowNs));
  }
}

function routesOf({ f, node, keys }: ClientCall): string[] {
  return [f, `${f} on ${node}`, ...keys.map((key) => `${f} of ${key}`)];
}
