// @module-tag integration

import { describe, expect, it, type TestOptions } from 'vitest';
import { searchBreadthFirst } from '../../src/model/breadth-first.ts';
import { loadModel } from '../../src/model/parallel/load-model.ts';
import { searchInParallel } from '../../src/model/parallel/search-in-parallel.ts';

interface Parameters {
  readonly initial: number;
  readonly parents: number;
  readonly width: number;
  readonly failsAt?: number;
}

const wide = async (parameters: Parameters) => {
  const source = { module: new URL('./wide-model.mjs', import.meta.url).href, factory: 'wideModel', parameters };
  const { initial, parents, width } = parameters;
  return { model: await loadModel(source), source, count: initial + parents * width };
};

function testOverflow(cases: readonly ['bfs' | 'dfs' | 'simulation', number][], options: TestOptions = {}): void {
  it.each(cases)(
    'stops the search and reports its findings so far: %s, %d workers',
    options,
    async (strategy, workers) => {
      // The failing state is not the first one that any strategy expands.
      const { model, source } = await wide({ initial: 110_000, parents: 110_000, width: 2, failsAt: 250_001 });
      const seen = { name: 'seen', expectation: 'sometimes', holds: (state: unknown) => state === 7 } as const;
      const missing = { name: 'missing', expectation: 'sometimes', holds: () => false } as const;
      const searched = { ...model, properties: [seen, missing] };
      const result = await searchInParallel(searched, source, { strategy, workers, seed: 1, walks: 1000 });
      expect(result.stopReason).toBe('too-large');
      expect(result.findings[1]?.path).toBeNull();
      if (strategy === 'simulation') {
        return;
      }
      expect(result.unique).toBeGreaterThanOrEqual(110_000);
      expect(result.findings[0]?.path?.steps).toEqual([]);
    },
  );
}

describe('a model that grows too large', () => {
  testOverflow([['bfs', 2]]);
  testOverflow(
    [
      ['bfs', 1],
      ['dfs', 2],
      ['simulation', 2],
    ],
    { tags: 'slow' },
  );
});

/** The visited set has an initial capacity of 262,144 states. */
describe.each([
  ['270,000 initial states', { initial: 270_000, parents: 0, width: 0 }],
  ['one state with 300,000 successors', { initial: 1, parents: 1, width: 300_000 }],
  // Enough states to keep several threads busy.
  ['many states with 60,000 successors each', { initial: 110_000, parents: 8, width: 60_000 }],
])('a model with %s', { tags: 'slow' }, (_, parameters) => {
  it('is searched on this thread', async () => {
    const { model, count } = await wide(parameters);
    expect(searchBreadthFirst(model)).toMatchObject({ states: count, unique: count, stopReason: null });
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
