import { expect, it } from 'vitest';
import { loadModel } from '../../src/model/parallel/load-model.ts';
import { searchInParallel } from '../../src/model/parallel/search-in-parallel.ts';

interface Parameters {
  readonly initial: number;
  readonly parents: number;
  readonly width: number;
  readonly failsAt?: number;
}

export const wide = async (parameters: Parameters) => {
  const source = { module: new URL('./wide-model.mjs', import.meta.url).href, factory: 'wideModel', parameters };
  const { initial, parents, width } = parameters;
  return { model: await loadModel(source), source, count: initial + parents * width };
};

export function testOverflow(cases: readonly ['bfs' | 'dfs' | 'simulation', number][]): void {
  it.each(cases)('stops the search and reports its findings so far: %s, %d workers', async (strategy, workers) => {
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
  });
}
