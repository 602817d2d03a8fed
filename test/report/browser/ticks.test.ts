import { describe, expect, it } from 'vitest';
import { linearTicks, logarithmicRange, logarithmicTicks } from '../../../src/report/browser/ticks.ts';

describe('the ticks of a linear axis', () => {
  it.each([
    [0, 30, 18, [0, 2, 4, 6, 8, 10, 12, 14, 16, 18, 20, 22, 24, 26, 28, 30]],
    [7.9, 9.3, 5, [8, 8.5, 9]],
    [0.1, 0.13, 3, [0.1, 0.11, 0.12, 0.13]],
    [0, 86_400, 1, [0, 50_000]],
  ])('from %d to %d, at most about %d', (from, to, maxTicks, ticks) => {
    expect(linearTicks(from, to, maxTicks)).toEqual(ticks);
  });
});

describe('a logarithmic axis', () => {
  it('fits all values with a margin, and ignores missing ones', () => {
    const [min, max] = logarithmicRange([3, null, 0, 0.9, 40]);
    expect(min).toBeCloseTo(0.5);
    expect(max).toBeCloseTo(100);
    expect(logarithmicRange([null])).toEqual([1, 1000]);
  });

  it('has ticks at powers of ten, and more if the range is small', () => {
    expect(logarithmicTicks(0.5, 25)).toEqual([0.5, 1, 2, 5, 10, 20]);
    expect(logarithmicTicks(0.5, 2500)).toEqual([1, 10, 100, 1000]);
  });
});
