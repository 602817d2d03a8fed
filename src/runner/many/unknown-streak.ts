import { noVerdictCodes, type RunRecord } from './record.ts';
import type { TestCase } from './test-case.ts';

/** After this many consecutive runs without a verdict, a nightly run gives up on their test. */
const maxUnknownStreak = { docker: 3, sim: 100 };

/**
 * Decides when to give up on a test, as when Docker has stopped. Runs that overlap count once,
 * because one stall hits them all. A run whose faults had no effect has worked, because the next
 * scenario has other faults.
 */
export class UnknownStreak {
  readonly #maxLength: number;
  #length = 0;
  #endMs = 0;
  #lastReason: string | null = null;
  #reasonOfShard: string | null = null;

  constructor({ seedCount, backend }: TestCase) {
    this.#maxLength = seedCount === undefined ? maxUnknownStreak[backend] : Number.POSITIVE_INFINITY;
  }

  /** Why the last run had no verdict, if the test is abandoned on any machine. Otherwise null. */
  get reasonToAbandon(): string | null {
    return this.#reasonOfShard ?? (this.#length >= this.#maxLength ? this.#lastReason : null);
  }

  /** Takes the runs in the order in which they ended. */
  add({ noVerdict, startedAt, seconds }: RunRecord): void {
    if (noVerdict === undefined || noVerdict.code === noVerdictCodes.noEffect) {
      this.#reset();
      return;
    }
    this.#lastReason = noVerdict.sentence;
    if (Date.parse(startedAt) >= this.#endMs) {
      this.#length++;
      this.#endMs = Date.parse(startedAt) + Math.round(seconds * 1000);
    }
  }

  /**
   * Says that the next runs come from another machine, so they neither end nor extend the streak.
   */
  endShard(): void {
    this.#reasonOfShard = this.reasonToAbandon;
    this.#reset();
  }

  #reset(): void {
    this.#length = 0;
    this.#endMs = 0;
  }
}
