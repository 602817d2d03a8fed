import { assert } from '../../base/assert.ts';
import type { ClockChange } from '../../base/ports/conditions.ts';

const nsPerMs = 1e6;
/**
 * The wall-clock time at which every simulation starts. It must be close to the real date for two
 * reasons. Simulated programs may generate certificates at startup, and these must also be valid in
 * real time. And some programs reject dates earlier than their own release.
 */
export const wallOriginMs = Date.UTC(2026, 11, 1);

/**
 * A host's clocks, which faults can alter. The monotonic clock may run fast or slow but never goes
 * backward. The wall clock may also jump. Both are computed from *true time* (`trueNs`), the
 * simulation's own clock, which no fault affects.
 */
export class HostTime {
  #rate = 1;
  /** The true time at which the host's clock was last changed. */
  #baseTrueNs = 0;
  /** The reading of the host's monotonic clock when it was last changed. */
  #baseNs = 0;
  #wallOffsetMs = 0;

  change(trueNs: number, { rate = this.#rate, jumpMs = 0 }: ClockChange): void {
    assert(Number.isFinite(rate) && rate > 0, () => `clock rate must be > 0, got ${rate}`);
    assert(Number.isSafeInteger(jumpMs), () => `jumpMs must be an integer, got ${jumpMs}`);
    this.#baseNs = this.nowNs(trueNs);
    this.#baseTrueNs = trueNs;
    this.#rate = rate;
    this.#wallOffsetMs += jumpMs;
  }

  nowNs(trueNs: number): number {
    return this.#baseNs + Math.floor((trueNs - this.#baseTrueNs) * this.#rate);
  }

  wallMs(trueNs: number): number {
    return wallOriginMs + Math.floor(this.nowNs(trueNs) / nsPerMs) + this.#wallOffsetMs;
  }

  /**
   * Returns when a timer fires, in true (unskewed) simulation time. The timer is set at true time
   * `trueNs`, and `delayMs` is measured by this host's clock. For example, on a clock running at
   * twice the true rate, a 100 ms timer fires after 50 ms.
   */
  timerDueNs(trueNs: number, delayMs: number): number {
    const delayNs = Math.ceil(delayMs * nsPerMs);
    if (this.#rate === 1) {
      return trueNs + delayNs;
    }
    const dueNs = this.nowNs(trueNs) + delayNs;
    let fireNs = trueNs + Math.ceil(delayNs / this.#rate);
    // Rounding may leave the result a few nanoseconds early. Advance it until the host's clock
    // shows that the full delay has passed.
    while (this.nowNs(fireNs) < dueNs) {
      fireNs += 1;
    }
    return fireNs;
  }
}
