import { describe, expect, it } from 'vitest';
import { twoPhaseCommit } from '../../examples/models/two-phase-commit.ts';
import { searchBreadthFirst } from '../../src/model/breadth-first.ts';
import { bare, testCounts } from './known-counts.fixtures.ts';
import { dieHard, hanoi, increment, lamps, permutations, slidingPuzzle } from './small-models.ts';

describe('state counts match known values', () => {
  testCounts([
    ['lamps, 2^12', bare(lamps(12)), 4096],
    ['orders, 7!', bare(permutations(7)), 5040],
    ['sliding puzzle, 2 by 2', bare(slidingPuzzle(2, 2)), 12],
    ['sliding puzzle, 3 by 2', bare(slidingPuzzle(3, 2)), 360],
    ['towers of Hanoi, 3^7', bare(hanoi(7)), 2187],
    ['Die Hard', bare(dieHard()), 16],
    ['increment, two threads', bare(increment(2, false)), 13],
    ['increment, two threads, symmetry', bare(increment(2, true)), 8],
    ['two-phase commit of 3', bare(twoPhaseCommit({ managers: 3, symmetry: false })), 288],
  ]);
});

describe('depths and paths match known values', () => {
  it('the towers of Hanoi are moved in 2^n - 1 moves', () => {
    expect(searchBreadthFirst(hanoi(5)).findings[0]?.path?.steps).toHaveLength(31);
  });

  it('four gallons take six steps', () => {
    expect(searchBreadthFirst(dieHard()).findings[0]?.path?.steps).toHaveLength(6);
  });

  it('a lost update takes four steps', () => {
    const found = searchBreadthFirst(increment(2, false)).findings[0]?.path?.steps.map(({ action }) => action);
    expect(found).toHaveLength(4);
  });
});
