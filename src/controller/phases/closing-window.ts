// A window is a series of operations without a failure. This file says when one is evidence enough
// that a system serves its clients, and `closing.ts` looks for one.

import { addToList } from '../../base/multimap.ts';
import { minFailedAttempts } from '../../checker/health/min-successes.ts';
import type { Call } from '../monitors/call-monitor.ts';

export interface WindowGoal {
  /** The number of operations to serve. */
  readonly size: number;
  readonly minDurationNs: number;
  /** After this time without a failure, a slow or idle workload has shown all that it can. */
  readonly maxDurationNs: number;
  /** Each node must serve an operation, each kind must succeed, and each key must be written. */
  readonly nodes: readonly string[];
  readonly kinds: readonly string[];
  readonly keys: readonly string[];
}

/** A workload may be done with a kind or a key. A window gives those up at this many sizes. */
const maxSizes = 3;

export class ClosingWindow {
  served = 0;
  /** What the goal still lacks. */
  readonly nodes: Set<string>;
  readonly kinds: Set<string>;
  readonly #keys: Set<string>;

  readonly #goal: WindowGoal;
  readonly #beginNs: number;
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

  get hasSize(): boolean {
    return this.served >= this.#goal.size;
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
   * Counts an error that is no failure, but no service either, such as an expected 503. Others may
   * block one node's clients or one key for long, but not all.
   */
  addTolerated(call: Call, { isBlocked }: { readonly isBlocked: boolean }): void {
    if (!this.#goal.kinds.includes(call.f)) {
      return;
    }
    const routes = isBlocked ? [call.f] : routesOf(call);
    for (const route of routes.filter((each) => !this.#servedRoutes.has(each))) {
      addToList(this.#errorsByRoute, route, call);
    }
  }

  /** The tolerated errors of the routes that have had many, and nothing else. */
  unservedCalls(): Call[] {
    return [...new Set([...this.#errorsByRoute.values()].filter(({ length }) => length >= minFailedAttempts).flat())];
  }

  /** Whether more operations would add no evidence. */
  isComplete(nowNs: number): boolean {
    const { size, minDurationNs, maxDurationNs } = this.#goal;
    const durationNs = nowNs - this.#beginNs;
    if (durationNs >= maxDurationNs) {
      return true;
    }
    if (durationNs < minDurationNs || !this.hasSize || this.nodes.size > 0) {
      return false;
    }
    const lacksNothing = this.kinds.size + this.#keys.size + this.#errorsByRoute.size === 0;
    return lacksNothing || (this.served >= maxSizes * size && this.unservedCalls().length === 0);
  }
}

/** A route is one kind of operation: anywhere, on one node, or on one key. */
function routesOf({ f, node, keys }: Call): string[] {
  return [f, `${f} on ${node}`, ...keys.map((key) => `${f} of ${key}`)];
}
