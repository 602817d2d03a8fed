import { describe, expect, it } from 'vitest';
import { searchInParallel } from '../../src/model/parallel/search-in-parallel.ts';
import { defaultScope, raftLiteScope } from '../../src/model/raft/scope.ts';
import { raft, two } from './parallel.fixtures.ts';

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
});
