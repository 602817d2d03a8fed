import { assert } from '../assert.ts';
import type { ClockChange } from '../conditions.ts';

const nsPerMs = 1e6;
/**
 * The wall-clock time at which a simulation starts. It is recent because certificates that programs generate at startup must be valid on the real
 * date, and because some programs reject dates earlier than their own release.
 */
export const wallOriginMs = Date.UTC(2026, 11, 1);

/** A host's clocks, which faults can alter. The monotonic clock may run fast or slow but never goes backward. The wall clock may also jump. */
export class HostTime {
  #rate = 1;
  /** The true time at which the host's clock was last changed. */
  #sinceTrueNs = 0;
  /** The reading of the host's monotonic clock when it was last changed. */
  #sinceNs = 0;
  #jumpedMs = 0;

  change(trueNs: number, { rate = this.#rate, jumpMs = 0 }: ClockChange): void {
    assert(Number.isFinite(rate) && rate > 0, () => `a clock's rate is more than 0, not ${rate}`);
    assert(Number.isSafeInteger(jumpMs), () => `a clock jumps by whole milliseconds, not ${jumpMs}`);
    this.#sinceNs = this.nowNs(trueNs);
    this.#sinceTrueNs = trueNs;
    this.#rate = rate;
    this.#jumpedMs += jumpMs;
  }

  nowNs(trueNs: number): number {
    return this.#sinceNs + Math.floor((trueNs - this.#sinceTrueNs) * this.#rate);
  }

  wallMs(trueNs: number): number {
    return wallOriginMs + Math.floor(this.nowNs(trueNs) / nsPerMs) + this.#jumpedMs;
  }

  /**
   * Returns the true time at which a timer on this host fires. `trueNs` is the true time at which the timer is set, and `delayMs` is its delay by the
   * host's clock.
   */
  timerNs(trueNs: number, delayMs: number): number {
    const delayNs = Math.ceil(delayMs * nsPerMs);
    if (this.#rate === 1) return trueNs + delayNs;
    const dueNs = this.nowNs(trueNs) + delayNs;
    let atNs = trueNs + Math.ceil(delayNs / this.#rate);
    // Because of rounding, the result may be a few nanoseconds too early.
    while (this.nowNs(atNs) < dueNs) atNs += 1;
    return atNs;
  }
}
