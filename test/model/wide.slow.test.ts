import { describe, expect, it } from 'vitest';
import { searchBreadthFirst } from '../../src/model/breadth-first.ts';
import { searchDepthFirst } from '../../src/model/depth-first.ts';
import { searchInParallel } from '../../src/model/parallel/search-in-parallel.ts';
import { testOverflow, wide } from './wide.fixtures.ts';

/** The visited set has an initial capacity of 262,144 states. */
describe.each([
  ['270,000 initial states', { initial: 270_000, parents: 0, width: 0 }],
  ['one state with 300,000 successors', { initial: 1, parents: 1, width: 300_000 }],
  // Enough states to keep several threads busy.
  ['many states with 60,000 successors each', { initial: 110_000, parents: 8, width: 60_000 }],
])('a model with %s', (_, parameters) => {
  it('is searched on this thread', async () => {
    const { model, count } = await wide(parameters);
    const all = { states: count, unique: count, stopReason: null };
    expect(searchBreadthFirst(model)).toMatchObject(all);
    expect(searchDepthFirst(model)).toMatchObject(all);
  });

  it.each([
    ['bfs', 2],
    ['dfs', 2],
    ['bfs', 1],
    ['bfs', 4],
  ] as const)('is searched in parallel: %s, %d workers', async (strategy, workers) => {
    const { model, source, count } = await wide(parameters);
    const result = await searchInParallel(model, source, { strategy, workers, seed: 1, walks: 1 });
    expect(result).toMatchObject({ states: count, unique: count, stopReason: null });
  });
});

describe('a model that grows too large', () => {
  testOverflow([
    ['bfs', 1],
    ['dfs', 2],
    ['simulation', 2],
  ]);
});
