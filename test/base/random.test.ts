import { expect, it } from 'vitest';
import { type Random, seededRandom, timeSeededRandom } from '../../src/base/random.ts';
import { dependentPairs } from '../support/independence.ts';

const draws = (random: Random, count: number): readonly number[] =>
  Array.from({ length: count }, () => random.integer(0, 999));

it('draws the same numbers at the same time, regardless of earlier draws', () => {
  let nowNs = 0;
  const drawn = (before: number): readonly number[] => {
    nowNs = 0;
    const random = timeSeededRandom(7, () => nowNs).fork('link');
    draws(random, before);
    nowNs = 80e6;
    return draws(random, 5);
  };
  expect(drawn(0)).toEqual(drawn(100));
});

it('draws uniform numbers that differ per interval and per stream', () => {
  let nowNs = 0;
  const streams = ['a', 'b'].map((label) => timeSeededRandom(1, () => nowNs).fork(label));
  const seen: number[] = [];
  for (nowNs = 0; nowNs < 2e9; nowNs += 10e6) {
    for (const stream of streams) {
      seen.push(...draws(stream, 10));
    }
  }
  const tenths = Array.from({ length: 10 }, (_, tenth) => seen.filter((value) => Math.floor(value / 100) === tenth));
  // 400 are expected in each; the bounds are at five standard deviations.
  for (const { length } of tenths) {
    expect(Math.abs(length - 400)).toBeLessThan(95);
  }
  // 4000 draws out of 1000 numbers leave 18 of them out on average.
  expect(new Set(seen).size).toBeGreaterThan(950);
  const prefixes = new Set(Array.from({ length: 400 }, (_, index) => seen.slice(10 * index, 10 * index + 10).join()));
  expect(prefixes.size).toBe(400);
});

it('makes the first draws of all streams independent of each other, and of consecutive seeds', () => {
  const seeds = Array.from({ length: 1600 }, (_, index) => index + 1);
  const paths = [
    'nemesis 0',
    'nemesis 1',
    'nemesis 0/gaps',
    'clients',
    'workload',
    'swarm/heartbeat',
    'swarm/election',
  ];
  const rows = seeds.map((seed) => {
    const forks = paths.map((path) =>
      path.split('/').reduce((parent, label) => parent.fork(label), seededRandom(seed)),
    );
    const streams = [seededRandom(seed), seededRandom(seed + 1), ...forks];
    // Integers use the low bits of a number, and fractions the high ones.
    const drawn = streams.flatMap(({ integer, fraction }) => [
      integer(0, 3),
      Math.floor(4 * fraction()),
      integer(0, 3),
    ]);
    return { seed: seed % 4, ...Object.fromEntries(drawn.entries()) };
  });
  expect(dependentPairs(rows)).toEqual([]);
});

it('gives different seeds different streams, also where their labels differ by as much', () => {
  expect(draws(seededRandom(2).fork('0'), 5)).not.toEqual(draws(seededRandom(3).fork('1'), 5));
});
