import { describe, expect, it } from 'vitest';
import type { DelayDistribution } from '../../../src/base/ports/conditions.ts';
import { seededRandom } from '../../../src/base/random.ts';
import { sampleDelayNs } from '../../../src/simulator/world/delays.ts';

const COUNT = 50_000;
const SEEDS = [1, 2, 3];

function draws(delays: DelayDistribution, seed: number, count = COUNT): number[] {
  const random = seededRandom(seed);
  return Array.from({ length: count }, () => sampleDelayNs(delays, random));
}

const mean = (values: readonly number[]): number => values.reduce((sum, value) => sum + value, 0) / values.length;
const shareOf = (values: readonly number[], condition: (value: number) => boolean): number =>
  values.filter(condition).length / values.length;

const kinds: readonly DelayDistribution[] = [
  { kind: 'constant', ns: 5 },
  { kind: 'uniform', minNs: 50_000, maxNs: 500_000 },
  { kind: 'exponential', minNs: 1000, meanNs: 1_000_000, maxNs: 3_000_000 },
  { kind: 'pareto', minNs: 1000, maxNs: 1_000_000_000 },
];

describe.each(SEEDS)('delays sampled with seed %i', (seed) => {
  it.each(kinds)('are integers in range and deterministic ($kind)', (delays) => {
    const drawn = draws(delays, seed);
    const [low, high] = delays.kind === 'constant' ? [delays.ns, delays.ns] : [delays.minNs, delays.maxNs];
    expect(drawn.filter((ns) => !Number.isSafeInteger(ns) || ns < low || ns > high)).toEqual([]);
    const few = drawn.slice(0, 1000);
    expect(draws(delays, seed, 1000)).toEqual(few);
    if (delays.kind !== 'constant') {
      expect(draws(delays, seed + 1, 1000)).not.toEqual(few);
    }
  });

  it('are evenly distributed if uniform, including both bounds', () => {
    const drawn = draws({ kind: 'uniform', minNs: 0, maxNs: 9 }, seed);
    for (let value = 0; value < 10; value++) {
      expect(shareOf(drawn, (ns) => ns === value)).toBeCloseTo(0.1, 2);
    }
  });

  it('have an exponential mean and tail above the minimum', () => {
    const drawn = draws({ kind: 'exponential', minNs: 5_000_000, meanNs: 1_000_000, maxNs: 1e12 }, seed);
    expect(mean(drawn) / 1e6).toBeCloseTo(6, 1);
    for (const [times, share] of [
      [1, 0.3679],
      [2, 0.1353],
      [3, 0.0498],
    ] as const) {
      expect(shareOf(drawn, (ns) => ns >= 5e6 + times * 1e6)).toBeCloseTo(share, 2);
    }
  });

  it('are capped at the maximum if exponential', () => {
    const drawn = draws({ kind: 'exponential', minNs: 0, meanNs: 1_000_000, maxNs: 1_000_000 }, seed);
    expect(shareOf(drawn, (ns) => ns === 1_000_000)).toBeCloseTo(0.3679, 2);
  });

  it('have a Pareto tail: twice the delay is half as likely', () => {
    const drawn = draws({ kind: 'pareto', minNs: 1000, maxNs: 1e9 }, seed);
    for (const [beyond, share] of [
      [2000, 0.5],
      [4000, 0.25],
      [8000, 0.125],
      [100_000, 0.01],
    ] as const) {
      expect(shareOf(drawn, (ns) => ns >= beyond)).toBeCloseTo(share, 2);
    }
  });

  it('have the mean of a bounded Pareto distribution', () => {
    // (minNs * maxNs / (maxNs - minNs)) * ln(maxNs / minNs), here with ln 16.
    const drawn = draws({ kind: 'pareto', minNs: 1_000_000, maxNs: 16_000_000 }, seed);
    expect(mean(drawn) / 1e6).toBeCloseTo((16 / 15) * 2.7726, 1);
  });
});

describe('delays', () => {
  it('assert that their parameters are valid', () => {
    const random = seededRandom(1);
    expect(() => sampleDelayNs({ kind: 'pareto', minNs: 0, maxNs: 10 }, random)).toThrow('Pareto bounds');
    expect(() => sampleDelayNs({ kind: 'pareto', minNs: 11, maxNs: 10 }, random)).toThrow('Pareto bounds');
  });
});
