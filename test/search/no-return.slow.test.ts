import { describe, expect, it } from 'vitest';
import { withPool } from '../../src/search/pool.ts';
import { findPointOfNoReturn } from '../../src/search/shrink/no-return.ts';
import type { ScriptedRun } from '../../src/search/shrink/reductions.ts';
import { requestOf } from '../support/spec.ts';
import { run, runWith } from './no-return.fixtures.ts';

describe('the point of no return', () => {
  const search = (failed: ScriptedRun, failure: string, threads = 4) => {
    const request = { run: failed, failure, endMs: 1500, shouldStop: () => false };
    return withPool(requestOf({ backend: 'sim' }), (pool) => findPointOfNoReturn({ ...request, pool }), threads);
  };

  it('is the time of the fault if the bug needs that fault, with any number of threads', async () => {
    const point = await search(run, 'leader-completeness');
    expect(point).toMatchObject({ before: { fromMs: 700, count: 20 }, after: { fromMs: 701, count: 20 } });
    expect(point?.after.failed).toBeGreaterThan(point?.before?.failed ?? 20);
    expect(await search(run, 'leader-completeness', 1)).toEqual(point);
  });

  it('is the start of the run if the bug always occurs', async () => {
    const target = { shape: 'halves', groups: [['n3'], ['n1', 'n2']] };
    const partition = { name: 'cut', nemesis: 'partition', target, startNs: 300e6, stopNs: 1500e6 };
    const stale = runWith(partition, { bug: 'stale-read', workload: 'register', seed: 5 });
    expect(await search(stale, 'stale-read')).toMatchObject({
      before: null,
    });
  });
});
