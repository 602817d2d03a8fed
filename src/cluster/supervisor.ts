/**
 * How long a node must stay up after a restart to count as recovered, in milliseconds. Recovery
 * resets its count of consecutive restarts.
 */
export const stableAfterMs = 10_000;

/**
 * How long a supervisor waits before its `restart`-th consecutive restart of a node: 1 s, 2 s, and
 * then 4 s, well below any recovery timeout.
 */
export function restartDelayMs(restart: number): number {
  return [1000, 2000][restart - 1] ?? 4000;
}

/**
 * Counts the restarts of nodes that have exited with an error, for systems with
 * `restart: 'on-failure'`. It never gives up, because a node may legitimately crash for as long as
 * a fault lasts. The recovery phase finds a crash loop that outlasts the faults.
 */
export class Supervisor {
  /** Each node's number of consecutive restarts, and the time of its last restart. */
  readonly #restarts = new Map<string, { readonly count: number; readonly restartedAtMs: number }>();

  /**
   * Records when a node really started. The container platform may add a back-off of its own to the
   * delay that `nextRestart` has assumed, and that wait must not count as uptime.
   */
  recordStart(node: string, nowMs: number): void {
    this.#restarts.set(node, { count: this.#restarts.get(node)?.count ?? 0, restartedAtMs: nowMs });
  }

  /** Counts one more consecutive restart of the node, and returns the new count. */
  nextRestart(node: string, nowMs: number): number {
    const { count, restartedAtMs } = this.#restarts.get(node) ?? { count: 0, restartedAtMs: 0 };
    const next = nowMs - restartedAtMs > stableAfterMs ? 1 : count + 1;
    this.#restarts.set(node, { count: next, restartedAtMs: nowMs + restartDelayMs(next) });
    return next;
  }
}
