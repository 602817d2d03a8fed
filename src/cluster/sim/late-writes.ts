import type { Clock } from '../../base/ports/clock.ts';
import type { Random } from '../../base/random.ts';
import type { WriteDelay } from '../../system/machine-hooks.ts';
import type { DatabaseFaults, LateWriteCounts } from '../cluster.ts';

const maxDelayMs = 300;

/**
 * The part of each operation timeout in which writes may wait. A database cannot tell which
 * statements belong to one operation, and their delays also add up behind locks and connection
 * pools. All of that ends when no write waits, so this bounds the total delay of any operation.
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

  /** See `HookedMachine.nextWriteDelay`. */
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
