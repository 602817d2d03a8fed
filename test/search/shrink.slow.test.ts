import { describe, expect, it } from 'vitest';
import { simulateRun } from '../../src/controller/simulation.ts';
import { readOriginal } from '../../src/controller/store/replay.ts';
import { readRunHistory } from '../../src/controller/store/run-folder.ts';
import { formatOperation } from '../../src/history/writer.ts';
import { withPool } from '../../src/search/pool.ts';
import recordScript from '../../src/search/shrink/record-script.ts';
import { shrinkScript } from '../../src/search/shrink/shrink.ts';
import { requestOf } from '../support/spec.ts';
import { storedFailures, storedRun, testStoredFailures } from './shrink.fixtures.ts';

describe('shrinking a history', () => {
  testStoredFailures(storedFailures.slice(1));
});

describe('shrinking', () => {
  it('finds a run of one fault and a few operations, the same with any number of threads', async () => {
    const { test, results } = readOriginal(storedRun('stale-read'));
    const lines = readRunHistory(storedRun('stale-read')).operations.map(formatOperation);
    const original = await recordScript({ options: test.options, results, lines }, {});
    if (original === null) {
      throw new Error('the stored run is not the same again');
    }
    const request = { ...original, shouldStop: () => false, onProgress: () => {} };
    const shrinkWith = (threads: number) =>
      withPool(requestOf({ backend: 'sim' }), (pool) => shrinkScript({ ...request, pool }), threads);
    const { smallest, isMinimal } = await shrinkWith(4);
    expect(isMinimal).toBe(true);
    expect(smallest?.size).toMatchObject({ faults: 1, nodes: 3 });
    expect(smallest?.size.operations).toBeLessThanOrEqual(10);
    const rerun = smallest === null ? null : await simulateRun(smallest.run);
    expect(rerun?.results.anomalies.map(({ kind }) => kind)).toContain('stale-read');
    expect((await shrinkWith(1)).smallest).toEqual(smallest);
  });
});
