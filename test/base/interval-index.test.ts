import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { IntervalIndex } from '../../src/base/interval-index.ts';
import { scaled, testSeed } from '../support/scale.ts';

const interval = fc
  .tuple(fc.nat(30), fc.oneof(fc.nat(8), fc.constant(Infinity)))
  .map(([begin, length]) => [begin, begin + length] as const);

it('finds the intervals that a scan finds', async () => {
  const property = fc.property(fc.array(interval, { size: 'medium' }), interval, (items, [from, to]) => {
    const index = new IntervalIndex(items, (item) => item);
    const expected = items.filter(([begin, end]) => begin <= to && from <= end);
    expect(index.overlapping(from, to)).toEqual(expected);
    expect(index.has(from, to)).toBe(expected.length > 0);
    expect(index.findLast(from, to, () => true)).toBe(expected.toSorted(([a], [b]) => a - b).at(-1));
  });
  await fc.assert(property, { seed: testSeed(), numRuns: scaled(200) });
});
