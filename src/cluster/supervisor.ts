/** How long a supervisor waits before it restarts a node, in milliseconds. */
export const restartDelayMs = 1000;
const mostInARow = 5;
/** How long a node must stay up after a restart to count as recovered, in milliseconds. Recovery resets its count of consecutive restarts. */
const upAfterMs = 10_000;

/** Decides whether to restart a node that has exited with an error, for systems with `restart: 'on-failure'`. */
export class Supervisor {
  /** Each node's number of consecutive restarts, and the time of its last restart. */
  readonly #restarts = new Map<string, { readonly inARow: number; readonly atMs: number }>();

  /**
   * Counts one more consecutive restart of the node, and returns the new count. Returns null if the node should stay down, because it has been
   * restarted too many times in a row.
   */
  nextRestart(node: string, nowMs: number): number | null {
    const { inARow, atMs } = this.#restarts.get(node) ?? { inARow: 0, atMs: 0 };
    const next = nowMs - atMs > upAfterMs ? 1 : inARow + 1;
    if (next > mostInARow) return null;
    this.#restarts.set(node, { inARow: next, atMs: nowMs });
    return next;
  }
}
