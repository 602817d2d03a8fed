import { describe, expect, it } from 'vitest';
import { searchBreadthFirst } from '../../src/model/breadth-first.ts';
import type { Property } from '../../src/model/model.ts';
import { fingerprintsOf, pathOfFingerprints, stateFingerprint } from '../../src/model/path.ts';
import { outcomeOf } from '../../src/model/search.ts';
import { graph, hanoi, lamps, slidingPuzzle } from './small-models.ts';

const reaches = (target: number): Property<number> => ({
  name: `reaches ${target}`,
  expectation: 'eventually',
  holds: (node) => node === target,
});

describe('eventually', () => {
  const outcome = (edges: Record<number, number[]>, target: number) => {
    const result = searchBreadthFirst(graph(edges, [reaches(target)]));
    const [finding] = result.findings;
    if (finding === undefined) {
      throw new Error('there is a property');
    }
    return { outcome: outcomeOf(result, finding), path: finding.path?.steps.map(({ state }) => state) };
  };

  it('holds if every path has such a state', () => {
    expect(outcome({ 0: [1, 2], 1: [3], 2: [3] }, 3).outcome).toBe('holds');
  });

  it('is violated by a path that ends without it', () => {
    expect(outcome({ 0: [1, 2], 1: [3] }, 3)).toEqual({ outcome: 'violated', path: [2] });
  });

  it('is checked for each path, even if paths merge', () => {
    expect(outcome({ 0: [1, 2], 1: [3], 2: [3], 3: [] }, 1)).toEqual({ outcome: 'violated', path: [2, 3] });
  });

  it('ignores cycles, which is a documented limit', () => {
    expect(outcome({ 0: [1], 1: [0] }, 2).outcome).toBe('holds');
  });
});

describe('limits', () => {
  it('a search reports its depth limit and its completed depth', () => {
    const result = searchBreadthFirst(lamps(10), { depth: 4 });
    // The states with at most three lamps on: 1 + 10 + 45 + 120.
    expect(result).toMatchObject({ unique: 176, depth: 4, stopReason: 'depth', completeDepth: 4 });
  });

  it('a limit equal to the maximum depth does not stop the search early', () => {
    expect(searchBreadthFirst(lamps(3), { depth: 5 })).toMatchObject({ unique: 8, stopReason: null });
  });

  it('a stopped search reports its stop reason and completed depth', () => {
    const result = searchBreadthFirst(slidingPuzzle(3, 3), { stop: ({ unique }) => (unique > 5000 ? 'time' : null) });
    expect(result.stopReason).toBe('time');
    expect(result.completeDepth).toBeLessThan(32);
    const again = searchBreadthFirst(slidingPuzzle(3, 3), { depth: result.completeDepth });
    expect(again.unique).toBeLessThanOrEqual(result.unique);
  });

  it('an undecided property is open', () => {
    const result = searchBreadthFirst(hanoi(5), { depth: 10 });
    expect(result.findings.map((finding) => outcomeOf(result, finding))).toEqual(['open']);
  });
});

describe('paths', () => {
  it('can be replayed from their fingerprints', () => {
    const model = hanoi(4);
    const path = searchBreadthFirst(model).findings[0]?.path;
    if (!path) {
      throw new Error('there is a path');
    }
    const fingerprints = fingerprintsOf(model, path);
    expect(fingerprints).toHaveLength(16);
    expect(stateFingerprint(model, path.initial)).toBe(fingerprints[0]);
    expect(pathOfFingerprints(hanoi(4), fingerprints)).toEqual(path);
    expect(pathOfFingerprints(model, [...fingerprints.slice(0, 3), '0123456789abcdef'])).toBeNull();
  });

  it('have the same fingerprints in every version, on every machine', () => {
    const path = { initial: [0, 0], steps: [] };
    expect(fingerprintsOf(hanoi(2), path)).toMatchInlineSnapshot(`
      [
        "745a91a6702883fa",
      ]
    `);
  });
});
