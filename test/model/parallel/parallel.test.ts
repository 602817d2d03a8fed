import { describe, expect, it } from 'vitest';
import { twoPhaseCommit } from '../../../examples/models/two-phase-commit.ts';
import { builtModule } from '../../../src/base/real/built-module.ts';
import { searchBreadthFirst } from '../../../src/model/breadth-first.ts';
import { type ParallelOptions, searchInParallel } from '../../../src/model/parallel/search-in-parallel.ts';
import { fingerprintsOf } from '../../../src/model/path.ts';
import { defaultScope, type RaftScope, raftLiteScope } from '../../../src/model/raft/scope.ts';
import { createRaftModel, raftModule } from '../../../src/model/raft/source.ts';

function raft(scope: RaftScope, bug: string | null = null) {
  const parameters = { scope, bug };
  return {
    model: createRaftModel(parameters),
    source: { module: builtModule(raftModule), factory: createRaftModel.name, parameters },
  };
}
const two: ParallelOptions = { strategy: 'bfs', workers: 2, seed: 1, walks: 1 };

/** Deep enough for the threads to be started, and for the visited set to grow under them. */
const depth = 10;

describe('a search on several threads', () => {
  it('runs random walks on all threads', async () => {
    const { model, source } = raft({ ...defaultScope, broadcasts: 0, crashes: 0, maxTerm: 1 }, 'forgotten-vote');
    const result = await searchInParallel(model, source, { ...two, strategy: 'simulation', walks: 5000, depth: 20 });
    expect(result.findings.find(({ property }) => property.name === 'Election Safety')?.path).not.toBeNull();
  });

  it('reports the error of a thread', async () => {
    const { model, source } = raft(raftLiteScope(3, 'unordered-nonduplicating', false));
    const search = searchInParallel(model, { ...source, factory: 'nothing' }, { ...two, strategy: 'simulation' });
    await expect(search).rejects.toMatchObject({ code: 'no-model', message: expect.stringContaining('nothing') });
  });

  it('visits the same states as a search on one thread', { tags: 'slow' }, async () => {
    const scope = raftLiteScope(3, 'unordered-nonduplicating', false);
    const { model, source } = raft(scope);
    const parallel = await searchInParallel(model, source, { ...two, depth });
    const { states, unique, findings } = searchBreadthFirst(model, { depth });
    expect(unique).toBeGreaterThan(130_000);
    expect(parallel).toMatchObject({ states, unique, depth, stopReason: 'depth', completeDepth: depth });
    expect(parallel.findings.map(({ path }) => path?.steps.length)).toEqual(
      findings.map(({ path }) => path?.steps.length),
    );
  });

  it('visits the same states depth-first', async () => {
    const parameters = { managers: 5, symmetry: false };
    const model = { ...twoPhaseCommit(parameters), properties: [] };
    const module = new URL('../../../dist/examples/models/two-phase-commit.js', import.meta.url).href;
    const source = { module, factory: twoPhaseCommit.name, parameters };
    const parallel = await searchInParallel(model, source, { ...two, strategy: 'dfs' });
    const { states, unique } = searchBreadthFirst(model);
    expect(parallel).toMatchObject({ states, unique, stopReason: null });
  });

  it('finds a planted bug depth-first', async () => {
    const { model, source } = raft({ ...defaultScope, broadcasts: 0, crashes: 0, maxTerm: 1 }, 'forgotten-vote');
    const { findings } = await searchInParallel(model, source, { ...two, strategy: 'dfs' });
    expect(findings.find(({ property }) => property.name === 'Election Safety')?.path?.steps).toBeDefined();
  });

  it('claims no completed depth for a depth-first search that its limit cut off', async () => {
    const { model, source } = raft(defaultScope);
    const result = await searchInParallel(model, source, { ...two, strategy: 'dfs', depth: 4 });
    expect(result).toMatchObject({ stopReason: 'depth', completeDepth: 0 });
  });

  it('finds a planted bug by a path of the same length', { tags: 'slow' }, async () => {
    const { model, source } = raft({ ...defaultScope, reads: 1 }, 'stale-read');
    const { findings, unique } = await searchInParallel(model, source, { ...two, depth });
    const path = findings.find(({ property }) => property.name === 'Linearizable Reads')?.path;
    const singleThreaded = searchBreadthFirst(model, { depth }).findings.find(
      ({ property }) => property.name === 'Linearizable Reads',
    );
    expect(unique).toBeGreaterThan(10_000);
    expect(path?.steps.length).toBe(singleThreaded?.path?.steps.length);
    if (path) {
      expect(fingerprintsOf(model, path)).toHaveLength(path.steps.length + 1);
    }
  });

  it('stops in the middle of long walks', { tags: 'slow' }, async () => {
    // Its candidates keep starting elections, so only the depth limit ends a walk.
    const { model, source } = raft(raftLiteScope(3, 'unordered-nonduplicating', false));
    const stop = () => 'time' as const;
    const options = { ...two, strategy: 'simulation', walks: 1_000_000, depth: 1_000_000, stop } as const;
    const result = await searchInParallel(model, source, options);
    expect(result.stopReason).toBe('time');
    expect(result.states).toBeLessThan(5000);
  });

  it('stops at a limit, and names it', { tags: 'slow' }, async () => {
    const { model, source } = raft(raftLiteScope(3, 'unordered-nonduplicating', false));
    const stop = ({ unique }: { unique: number }) => (unique > 100_000 ? ('memory' as const) : null);
    const result = await searchInParallel(model, source, { ...two, stop });
    expect(result.stopReason).toBe('memory');
    expect(result.completeDepth).toBe(9);
  });
});
