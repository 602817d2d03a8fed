import { type Clock, nowMs } from '../../base/ports/clock.ts';

const maxBatchSize = 1000;
/**
 * A batch cannot be interrupted, so reads wait for it. If it blocks the event loop, so does every
 * step of the protocol. But it may always take a multiple of its fixed cost, or it could not grow.
 */
const asyncBatch = { targetMs: 100, fixedCosts: 5 };
const blockingBatch = { targetMs: 25, fixedCosts: 2 };

/** Samples are so short that, at ten times the capacity, the first estimate still comes in time. */
const samplesPerTimeout = 200;
const minSamples = 3;
const maxSamples = 16;

/**
 * Measures how fast the application applies messages. Only a *saturated* call shows its capacity:
 * one that had to leave messages to the next. Any other batch might have taken many more messages
 * in the same time.
 */
export class ApplyPace {
  /** The most messages that the next call should get. */
  batchSize = maxBatchSize;
  readonly #clock: Clock;
  readonly #requestTimeoutMs: number;
  /** The duration of the last call with a single message, or of a shorter call since. */
  #fixedCostMs = 0;
  #samples: { readonly count: number; readonly durationMs: number }[] = [];
  #sample = { count: 0, durationMs: 0 };
  #wasSaturated = false;
  #lastSaturatedMs = 0;
  /** Samples expire from here, because a snapshot makes even a fast call saturated now and then. */
  #lastSampleMs = 0;
  #perMessageMs = 0;

  constructor(clock: Clock, requestTimeoutMs: number) {
    this.#clock = clock;
    this.#requestTimeoutMs = requestTimeoutMs;
  }

  /** The time that `count` messages will take, or 0 if the application has kept up lately. */
  estimateMs(count: number): number {
    if (this.#samples.length > 0 && nowMs(this.#clock) - this.#lastSampleMs > this.#requestTimeoutMs) {
      this.#samples = [];
    }
    return this.#samples.length < minSamples ? 0 : count * this.#perMessageMs;
  }

  /** Records a call that has applied `count` messages. Its result or promise came at `returnMs`. */
  record(count: number, startMs: number, returnMs: number, endMs: number, isSaturated: boolean): void {
    const durationMs = endMs - startMs;
    this.#fixedCostMs = count === 1 ? durationMs : Math.min(this.#fixedCostMs, durationMs);
    const { targetMs, fixedCosts } = returnMs - startMs > durationMs / 2 ? blockingBatch : asyncBatch;
    const allowedMs = Math.max(targetMs, fixedCosts * this.#fixedCostMs);
    // Round away from `count`, or small batches would never reveal that their cost is fixed.
    const round = durationMs > allowedMs ? Math.floor : Math.ceil;
    this.batchSize = Math.min(maxBatchSize, Math.max(1, round((count * allowedMs) / durationMs)));

    if (isSaturated) {
      // The time between calls counts, because the application shares the event loop.
      this.#addToSample(count, this.#wasSaturated ? endMs - this.#lastSaturatedMs : durationMs);
      this.#lastSaturatedMs = endMs;
    }
    this.#wasSaturated = isSaturated;
  }

  #addToSample(count: number, durationMs: number): void {
    this.#sample.count += count;
    this.#sample.durationMs += durationMs;
    if (this.#sample.durationMs < this.#requestTimeoutMs / samplesPerTimeout) {
      return;
    }
    this.#samples = [...this.#samples, this.#sample].slice(-maxSamples);
    this.#sample = { count: 0, durationMs: 0 };
    this.#lastSampleMs = nowMs(this.#clock);

    // Leave out the longest sample, because a single pause says nothing about the next messages.
    const usual = this.#samples.toSorted((a, b) => b.durationMs - a.durationMs).slice(1);
    const total = (key: 'count' | 'durationMs') => usual.reduce((sum, sample) => sum + sample[key], 0);
    this.#perMessageMs = total('durationMs') / total('count');
  }
}
