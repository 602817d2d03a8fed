import { describe, expect, it } from 'vitest';
import { searchBreadthFirst } from '../../src/model/breadth-first.ts';
import { bare, large, testCounts } from './known-counts.fixtures.ts';
import { slidingPuzzle } from './small-models.ts';

describe('state counts match known values', () => {
  testCounts(large);
});

describe('depths and paths match known values', () => {
  it('the farthest arrangement of the 3 by 3 puzzle is 31 moves away', () => {
    expect(searchBreadthFirst(bare(slidingPuzzle(3, 3))).depth).toBe(32);
  });
});
