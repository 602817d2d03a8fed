import { expect, it } from 'vitest';
import { twoPhaseCommit } from '../../examples/models/two-phase-commit.ts';
import { searchBreadthFirst } from '../../src/model/breadth-first.ts';
import { searchDepthFirst } from '../../src/model/depth-first.ts';
import type { Model } from '../../src/model/model.ts';
import { slidingPuzzle } from './small-models.ts';
import { withProperties } from './with-properties.ts';

export function bare<State, Action>(model: Model<State, Action>): Model<unknown, unknown> {
  return withProperties(model, []) as Model<unknown, unknown>;
}

export const large: [string, Model<unknown, unknown>, number][] = [
  ['sliding puzzle, 3 by 3', bare(slidingPuzzle(3, 3)), 181_440],
  ['two-phase commit of 5', bare(twoPhaseCommit({ managers: 5, symmetry: false })), 8832],
];

export function testCounts(cases: typeof large): void {
  it.each(cases)('%s', (_, model, unique) => {
    const breadth = searchBreadthFirst(model);
    expect(breadth).toMatchObject({ unique, stopReason: null });
    expect(searchDepthFirst(model)).toMatchObject({ unique, states: breadth.states, stopReason: null });
  });
}
