import { isSingledOut, Streaks } from '../../checker/health/streaks.ts';
import { isServed } from '../../history/operation-traits.ts';
import type { CallObserver, ClientCall } from './call-monitor.ts';

/**
 * Picks a key that fails while others are served, for the workload to keep. At a high rate, a key
 * is replaced long before `failoverMs`, and no single key would show that its shard stays dead.
 * It is only one key, and only for twice that time, so that the load still reaches other shards.
 */
export class UnservedKey implements CallObserver {
  readonly #streaks = new Streaks();
  readonly #maxKeptNs: number;
  /** `part` is the key together with the kind of operation that fails on it. */
  #kept: { readonly key: string; readonly part: string; readonly untilNs: number } | undefined;

  /** `failoverMs` is null for a system that has no such limit. No key is kept then. */
  constructor(failoverMs: number | null) {
    this.#maxKeptNs = 2 * (failoverMs ?? 0) * 1e6;
  }

  get key(): string | undefined {
    return this.#kept?.key;
  }

  onCompletion(call: ClientCall): void {
    const { f, keys, outcome, endNs } = call;
    if (outcome === 'unsent' || this.#maxKeptNs === 0) {
      return;
    }
    const parts = keys.map((key) => `${f} ${key}`);
    this.#streaks.add(parts, call, isServed(outcome));

    if (this.#kept !== undefined && (this.#streaks.get(this.#kept.part) === undefined || endNs > this.#kept.untilNs)) {
      this.#kept = undefined;
    }
    for (const [index, part] of parts.entries()) {
      const streak = this.#streaks.get(part);
      if (streak !== undefined && isSingledOut(streak) && endNs < streak.beginNs + this.#maxKeptNs) {
        this.#kept ??= { key: keys[index]!, part, untilNs: streak.beginNs + this.#maxKeptNs };
      }
    }
  }
}
