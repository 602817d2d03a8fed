// Implements the fault `late-writes`: a simulated database delays a write, either before running it
// (`run`) or before committing it (`commit`). This widens the window for race conditions.

import type { Clock } from '../../base/ports/clock.ts';
import type { Random } from '../../base/random.ts';
import type { WriteDelay } from '../../system/machine-hooks.ts';
import type { DatabaseFaults, LateWriteCounts } from '../cluster.ts';

const maxDelayMs = 300;

/**
 * Time is divided into periods as long as the clients' operation timeout, and writes are delayed
 * only in this first fraction of each period. With a timeout of 1 s, all delays end within the
 * first 450 ms of a period, and the other 550 ms have none.
 *
 * This bounds the total delay of an operation. A limit per write would not: an operation may have
 * many statements, and delays also add up behind locks and connection pools.
 */
const delayingRatio = 0.45;

/** Decides how long the writes of simulated databases wait. */
export class LateWrites implements DatabaseFaults {
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #opTimeoutMs: number;
  readonly #faults = new Map<string, { readonly nodes: readonly string[]; counts: LateWriteCounts }>();
  #periodStartMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, random: Random, opTimeoutMs: number) {
    this.#clock = clock;
    this.#random = random;
    this.#opTimeoutMs = opTimeoutMs;
  }

  delayWrites(fault: string, nodes: readonly string[]): void {
    this.#faults.set(fault, { nodes, counts: { run: 0, commit: 0 } });
  }

  heal(fault: string): LateWriteCounts {
    const { counts = { run: 0, commit: 0 } } = this.#faults.get(fault) ?? {};
    this.#faults.delete(fault);
    return counts;
  }

  healAll(): void {
    this.#faults.clear();
  }

  /**
   * Returns how long a write on this node waits, and whether it waits before `run` or before
   * `commit`. `points` lists which of the two are possible. Returns null if it is not delayed.
   */
  nextDelay(node: string, points: readonly WriteDelay['before'][]): WriteDelay | null {
    const faults = [...this.#faults.values()].filter(({ nodes }) => nodes.includes(node));
    if (faults.length === 0) {
      return null;
    }

    const nowMs = this.#clock.nowNs() / 1e6;
    if (nowMs >= this.#periodStartMs + this.#opTimeoutMs) {
      this.#periodStartMs = nowMs;
    }
    const remainingMs = this.#periodStartMs + delayingRatio * this.#opTimeoutMs - nowMs;
    if (remainingMs <= 0) {
      return null;
    }

    const before = this.#random.pick(points);
    for (const fault of faults) {
      fault.counts = { ...fault.counts, [before]: fault.counts[before] + 1 };
    }
    return { before, delayMs: this.#random.fraction() * Math.min(maxDelayMs, remainingMs) };
  }
}
