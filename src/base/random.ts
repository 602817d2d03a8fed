// Seeded randomness. Each part of a run forks a stream of its own from the run's seed, so an extra
// draw in one part does not change the numbers of another.

import { uniformInt } from 'pure-rand/distribution/uniformInt';
import { xoroshiro128plusFromState } from 'pure-rand/generator/xoroshiro128plus';
import type { RandomGenerator } from 'pure-rand/types/RandomGenerator';
import { assert } from './assert.ts';
import { mixBits } from './mix-bits.ts';

/** A stream of random numbers. All random choices in a run derive from a single seed. */
export interface Random {
  /** A uniformly distributed integer in [low, high], inclusive. */
  integer(low: number, high: number): number;
  /** A uniform number in [0, 1) with 32 random bits. */
  fraction(): number;
  /** One of `items`, which must not be empty. */
  pick<T>(items: readonly T[]): T;
  /** A new array of the same items in random order. */
  shuffle<T>(items: readonly T[]): T[];
  /**
   * Returns an independent stream that depends only on the seed and `label`, not on earlier draws.
   */
  fork(label: string): Random;
}

/** A random stream that can be rewound to replay the same numbers. */
export interface SeekableRandom extends Random {
  getState(): RandomState;
  setState(state: RandomState): void;
  fork(label: string): SeekableRandom;
}

/** A position in a random stream: the generator's state, as four 32-bit integers. */
export type RandomState = readonly number[];

/** Creates a stream of random numbers. `seed` is a 32-bit unsigned integer. */
export function seededRandom(seed: number): Random {
  return seekableRandom(seed);
}

export function seekableRandom(seed: number): SeekableRandom {
  return createStream(seed, null);
}

/**
 * Creates a stream that is reseeded from the current time every 5 ms. In an ordinary stream, one
 * extra draw shifts all later numbers; here it affects only the rest of that interval. Two runs
 * that differ slightly therefore still draw the same latencies and timeouts at the same times.
 */
export function timeSeededRandom(seed: number, nowNs: () => number): Random {
  return createStream(seed, nowNs);
}

function createStream(seed: number, nowNs: (() => number) | null): SeekableRandom {
  assert(
    Number.isInteger(seed) && seed >= 0 && seed <= 0xffffffff,
    `seed must be a 32-bit unsigned integer, got ${seed}`,
  );

  let generator = nowNs === null ? seededGenerator(seed) : timeSeededGenerator(seed, nowNs);
  const integer = (low: number, high: number): number => uniformInt(generator, low, high);
  return {
    integer,
    fraction: () => integer(0, 0xffffffff) / 0x1_0000_0000,
    pick: (items) => {
      assert(items.length > 0, 'pick needs at least one item');
      return items[integer(0, items.length - 1)]!;
    },
    shuffle: (items) => {
      const shuffled = [...items];
      for (let i = shuffled.length - 1; i > 0; i--) {
        const j = integer(0, i);
        const swapped = shuffled[i]!;
        shuffled[i] = shuffled[j]!;
        shuffled[j] = swapped;
      }
      return shuffled;
    },
    fork: (label) => createStream(hashLabel(seed, label), nowNs),
    getState: () => generator.getState(),
    setState: (state) => {
      generator = xoroshiro128plusFromState(state);
    },
  };
}

/** The step of SplitMix: 2^32 divided by the golden ratio. */
const goldenRatio = 0x9e3779b9;

/**
 * Fills the generator's state with SplitMix. If the seed itself were the state, consecutive seeds
 * would produce similar first numbers.
 */
function seededGenerator(seed: number): RandomGenerator {
  const key = mixBits(seed);
  return xoroshiro128plusFromState([1, 2, 3, 4].map((step) => mixBits(key + Math.imul(step, goldenRatio))));
}

/**
 * How often a time-based random stream is reseeded from the clock, in nanoseconds. An extra draw
 * shifts the numbers only until the next reseeding, so a short interval keeps two similar runs in
 * step.
 */
const reseedIntervalNs = 5e6;

/**
 * Creates a time-based generator. Time is divided into 5 ms intervals. Each output is a hash of the
 * seed, the current interval and the number of earlier draws in that interval.
 */
function timeSeededGenerator(seed: number, nowNs: () => number): RandomGenerator {
  const key = mixBits(seed);
  let interval = -1;
  let state = 0;
  return {
    next: () => {
      const now = Math.floor(nowNs() / reseedIntervalNs);
      if (now !== interval) {
        interval = now;
        state = mixBits(key ^ mixBits(now));
      }
      // As in SplitMix: advance by the golden ratio, and scramble the result.
      state = (state + goldenRatio) | 0;
      return mixBits(state);
    },
    clone: () => timeSeededGenerator(seed, nowNs),
    getState: () => [seed],
  };
}

/**
 * Hashes a label with seeded FNV-1a to derive a separate seed for each random stream. Not
 * cryptographically secure. The bits are mixed, because FNV never carries high bits to low ones.
 */
function hashLabel(seed: number, label: string): number {
  let hash = (0x811c9dc5 ^ mixBits(seed)) >>> 0;
  for (let i = 0; i < label.length; i++) {
    hash = Math.imul(hash ^ label.charCodeAt(i), 0x01000193) >>> 0;
  }
  return mixBits(hash) >>> 0;
}
