// A window is a series of operations without a failure. This file says when one is evidence enough
// that a system serves its clients, and `closing.ts` looks for one.

import { addToList } from '../../base/multimap.ts';
import { minFailedAttempts } from '../../checker/health/min-successes.ts';
import type { Call } from '../monitors/call-monitor.ts';

export interface WindowGoal {
  /** The number of operations to serve. */
  readonly size: number;
  readonly minDurationNs: number;
  /**
   * After this time without a failure, a slow workload has shown enough if it has `minSize`
   * operations. One that does not gets `maxFactor` times as long.
   */
  readonly maxDurationNs: number;
  readonly minSize: number;
  /** Each node must serve an operation, each kind must succeed, and each key must be written. */
  readonly nodes: readonly string[];
  readonly kinds: readonly string[];
  readonly keys: readonly string[];
}

/** A workload may be done with a kind or a key. A window gives those up at this many sizes. */
const maxFactor = 3;
/** A key that is still in use is written within this many operations for each long-lived key. */
const operationsPerKey = 20;

export class ClosingWindow {
  served = 0;
  /** What the goal still lacks. */
  readonly nodes: Set<string>;
  readonly kinds: Set<string>;
  readonly #keys: Set<string>;

  #goal: WindowGoal;
  #beginNs: number;
  readonly #servedRoutes = new Set<string>();
  /** The tolerated errors of each route that has not been served. */
  readonly #errorsByRoute = new Map<string, Call[]>();

  constructor(goal: WindowGoal, beginNs: number) {
    this.#goal = goal;
    this.#beginNs = beginNs;
    this.nodes = new Set(goal.nodes);
    this.kinds = new Set(goal.kinds);
    this.#keys = new Set(goal.keys);
  }

  /** Begins anew. Nodes and kinds that were served need not recur, except those of `failed`. */
  restart(goal: WindowGoal, beginNs: number, failed?: Call): void {
    this.#goal = goal;
    this.#beginNs = beginNs;
    this.served = 0;
    if (failed !== undefined) {
      this.nodes.add(failed.node);
      this.kinds.add(failed.f);
    }
  }

  /** Counts a success or a normal refusal. */
  addServed(call: Call, { isRead }: { readonly isRead: boolean }): void {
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
   * Counts an error that is no failure, but no service either, such as an expected 503. Other
   * clients may keep one node or one key from being served for long, but not all.
   */
  addTolerated(call: Call, { dependsOnOthers }: { readonly dependsOnOthers: boolean }): void {
    if (!this.#goal.kinds.includes(call.f)) {
      return;
    }
    const routes = dependsOnOthers ? [call.f] : routesOf(call);
    for (const route of routes.filter((each) => !this.#servedRoutes.has(each))) {
      addToList(this.#errorsByRoute, route, call);
    }
  }

  /** The tolerated errors of the routes that have had many and nothing else, and are still used. */
  unservedCalls(nowNs: number): Call[] {
    const recentNs = nowNs - this.#goal.maxDurationNs / 4;
    const unserved = [...this.#errorsByRoute.values()].filter(
      (errors) => errors.length >= minFailedAttempts && errors.at(-1)!.beginNs > recentNs,
    );
    return [...new Set(unserved.flat())];
  }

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

/** A route is one kind of operation: anywhere, on one node, or on one key. */
function routesOf({ f, node, keys }: Call): string[] {
  return [f, `${f} on ${node}`, ...keys.map((key) => `${f} of ${key}`)];
}
