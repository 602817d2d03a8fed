export const maxBatchSize = 1000;
/**
 * A batch cannot be interrupted, so reads wait for it. If it blocks the event loop, so does every
 * step of the protocol. But it may always take a multiple of its fixed cost, or it could not grow.
 */
const asyncBatch = { targetMs: 100, fixedCosts: 5 };
const blockingBatch = { targetMs: 25, fixedCosts: 2 };
/** A few cheap messages say little about the next thousand. */
const maxGrowth = 8;
/** After so many full batches, one has a single message, because the fixed cost may have risen. */
const batchesPerProbe = 16;

/** Sizes each call of `applyBatch` by the duration of the previous one. */
export class BatchSize {
  #size = 1;
  #fullBatches = 0;
  /** The duration of the last call with a single message, or of a shorter call since. */
  #fixedCostMs = 0;

  /** The size of a batch that is no probe. It is 1 until a call is recorded. */
  get limit(): number {
    return this.#size;
  }

  get next(): number {
    return this.#fullBatches === batchesPerProbe ? 1 : this.#size;
  }

  /** Records a call with `count` messages. It ran for `blockedMs` before it returned. */
  record(count: number, blockedMs: number, durationMs: number): void {
    this.#fixedCostMs = count === 1 ? durationMs : Math.min(this.#fixedCostMs, durationMs);
    const isProbe = this.#fullBatches === batchesPerProbe;
    this.#fullBatches = count > 1 && count < maxBatchSize ? this.#fullBatches + Number(count === this.#size) : 0;
    if (isProbe) {
      return;
    }
    const { targetMs, fixedCosts } = blockedMs > durationMs / 2 ? blockingBatch : asyncBatch;
    const allowedMs = Math.max(targetMs, fixedCosts * this.#fixedCostMs);
    // Round away from `count`, or small batches would never reveal that their cost is fixed.
    const round = durationMs > allowedMs ? Math.floor : Math.ceil;
    const limit = Math.min(maxBatchSize, Math.max(this.#size, maxGrowth * count));
    this.#size = Math.min(limit, Math.max(1, round((count * allowedMs) / durationMs)));
  }
}
