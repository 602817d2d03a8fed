import { expect, it } from 'vitest';
import { bucketFor, bucketsOf, positionsIn, visibleBars, visiblePoints } from '../../../src/report/timeline/zoom.ts';

it.each([0.4, 30, 28_800, 1e7])('divides %d seconds into 40 to 120 buckets, which count each time once', (end) => {
  const buckets = bucketsOf([0, end], bucketFor(end, 0.01));
  expect(buckets.length).toBeGreaterThanOrEqual(40);
  expect(buckets.length).toBeLessThanOrEqual(120);
  const times = Array.from({ length: 1000 }, (_, at) => (at * end) / 1000);
  expect(buckets.flatMap((bucket) => times.slice(...positionsIn(times, bucket)))).toEqual(times);
});

it('thins out crowded points, but keeps outliers, and all points of a narrow range', () => {
  const times = new Float64Array(100_000).map((_, at) => at);
  const points = {
    times,
    values: times
      .map(() => 5)
      .with(777, 300)
      .with(778, 0.1),
  };
  const whole = visiblePoints(points, [0, 100_000]);
  expect(whole.length).toBeLessThan(300);
  expect(whole).toEqual(expect.arrayContaining([777, 778]));
  expect(visiblePoints(points, [500, 1500])).toHaveLength(1000);
});

it('merges short bars without gaps, and separates them in a narrow range', () => {
  const bars = Array.from({ length: 20_000 }, (_, at) => ({ from: at, to: at + 1, style: `c${at % 2}`, title: '' }));
  const track = { bars, noun: 'faults', mixedStyle: 'mixed' };
  const whole = visibleBars(track, [0, 20_000]);
  expect(whole.length).toBeLessThan(100);
  expect([...whole.map(({ from }) => from), 20_000]).toEqual([0, ...whole.map(({ to }) => to)]);
  expect(whole[0]?.style).toBe('mixed');
  expect(visibleBars(track, [100.5, 109.5])).toEqual(bars.slice(100, 110));
});
