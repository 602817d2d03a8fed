// Follows which parts of the data, such as keys, go without service. It reads each call once, in
// the order of completion, so it serves a run in progress as well as a history that is streamed.
// Nothing here decides a verdict: `outage-search.ts` does that.

import type { Period } from './excuses.ts';

/** Consecutive calls on one part that were not served. It ends with the last of them. */
export interface Streak extends Period {
  readonly failures: number;
  /** How many of the failures came after a call on another part was served. */
  readonly passedOver: number;
}

/** A part that is not tried for this long may have worked meanwhile, so its streak ends. */
const maxUntriedNs = 5e9;

/**
 * Whether the part fails although others work. A few calls in a row may just have gone to a faulted
 * node.
 */
export function isSingledOut({ passedOver }: Streak): boolean {
  return passedOver >= 10;
}

export class Streaks {
  readonly #open = new Map<string, Streak & { readonly servedCount: number }>();
  readonly #lastServedNs = new Map<string, number>();
  readonly #onEnd: (streak: Streak) => void;
  #servedCount = 0;

  /** `onEnd` also gets each wait for a result, as a streak without failures. */
  constructor(onEnd: (streak: Streak) => void = () => {}) {
    this.#onEnd = onEnd;
  }

  get(part: string): Streak | undefined {
    return this.#open.get(part);
  }

  add(parts: readonly string[], call: Period, isServed: boolean): void {
    this.#servedCount += Number(isServed);
    for (const part of parts) {
      if (call.beginNs - (this.#open.get(part)?.endNs ?? Infinity) > maxUntriedNs) {
        this.#end(part);
      }
      const beginNs = Math.max(call.beginNs, this.#lastServedNs.get(part) ?? 0);
      const fresh = { beginNs, endNs: call.endNs, failures: 0, passedOver: 0, servedCount: this.#servedCount };
      const streak = this.#open.get(part) ?? fresh;
      if (isServed) {
        this.#lastServedNs.set(part, call.endNs);
        this.#open.delete(part);
        this.#onEnd(call.beginNs <= streak.endNs ? { ...streak, endNs: call.endNs } : streak);
      } else {
        const passedOver = streak.passedOver + Number(this.#servedCount > streak.servedCount);
        this.#open.set(part, { ...fresh, beginNs: streak.beginNs, failures: streak.failures + 1, passedOver });
      }
    }
  }

  /** Ends the streaks that are still open. */
  finish(): void {
    for (const part of this.#open.keys()) {
      this.#end(part);
    }
  }

  #end(part: string): void {
    this.#onEnd(this.#open.get(part)!);
    this.#open.delete(part);
  }
}
