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

describe('a model that grows too large', () => {
  for (const [workers, options] of [
    [2, {}],
    [1, { tags: 'slow' }],
  ] satisfies [number, TestOptions][]) {
    it(`stops the search and reports its findings so far: ${workers} workers`, options, async () => {
      // The failing state is not the first one that is expanded.
      const { model, source } = await wide({ initial: 110_000, parents: 110_000, width: 2, failsAt: 250_001 });
      const seen = { name: 'seen', expectation: 'sometimes', holds: (state: unknown) => state === 7 } as const;
      const missing = { name: 'missing', expectation: 'sometimes', holds: () => false } as const;
      const result = await searchInParallel({ ...model, properties: [seen, missing] }, source, { workers });
      expect(result.stopReason).toBe('too-large');
      expect(result.findings[1]?.path).toBeNull();
      expect(result.unique).toBeGreaterThanOrEqual(110_000);
      expect(result.findings[0]?.path?.steps).toEqual([]);
    });
  }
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

  it.each([2, 1, 4])('is searched in parallel: %d workers', async (workers) => {
    const { model, source, count } = await wide(parameters);
    const result = await searchInParallel(model, source, { workers });
    expect(result).toMatchObject({ states: count, unique: count, stopReason: null });
  });
});
