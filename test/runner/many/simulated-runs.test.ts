// @module-tag slow

import { describe, expect, it } from 'vitest';
import { Interrupt } from '../../../src/base/interrupt.ts';
import type { RunOptions } from '../../../src/controller/spec/run-options.ts';
import type { RunRecord } from '../../../src/runner/many/record.ts';
import { runMany } from '../../../src/runner/many/run-many.ts';
import { SimulatedRuns } from '../../../src/runner/many/simulated-runs.ts';
import { wasAborted } from '../../../src/runner/many/verdict.ts';
import { withPool } from '../../../src/runner/simulation-pool.ts';
import { withDirectory } from '../../cli/command-line.ts';
import { requestOf, specOf } from '../../support/spec.ts';
import { collect, testOf } from './records.ts';

const worker = new URL('./swarm-worker.mjs', import.meta.url);
const options = { nodes: 1, nemesis: 'none', timeLimit: 1, rate: 10 };

/** Runs consecutive seeds with the fake worker. Returns the records by seed. */
function recordsFrom(firstSeed: number, count: number, given: RunOptions = options, runsDirectory?: string) {
  return withDirectory(async (folder) => {
    const interrupt = new Interrupt();
    await using pool = new SimulatedRuns(
      { folder, runsDirectory: runsDirectory ?? folder, isNightly: true, interrupt },
      worker,
    );
    const test = testOf('swarm', { backend: 'sim' });
    const runs = Array.from({ length: count }, (_, index) => ({
      test,
      index,
      seed: firstSeed + index,
      options: given,
    }));
    const records = await collect(runMany(pool, { next: () => runs.shift() ?? null, interrupt }));
    return records.sort((a, b) => a.seed - b.seed);
  });
}

describe('a swarm', () => {
  it('only fails the run whose process dies', async () => {
    const records = await recordsFrom(1, 12);
    expect(records.map(({ seed }) => seed)).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12]);
    expect(records.filter(({ valid }) => valid !== true)).toMatchObject([
      { seed: 5, command: expect.stringContaining('--seed 5') },
    ]);
    expect(records.filter(({ milestones }) => milestones.includes('determinism'))).toHaveLength(1);
  });

  it('fails a run whose rerun differs', async () => {
    const record = (await recordsFrom(1, 51))[50];
    expect(record).toMatchObject({ valid: 'unknown', noVerdict: { code: 'nondeterministic', status: 255 } });
    expect(record?.summary).toMatch(/^nondeterministic run: .* first differ at operation 1: {"f":"read","value":"51 /);
  });

  it('reports the first extra operation of a longer rerun', async () => {
    const [record] = await recordsFrom(151, 1);
    expect(record?.summary).toMatch(/first differ at operation \d+: (none and \{"f":"read"\}|\{"f":"read"\} and none)/);
  });

  it('does not compare a rerun that did not finish', async () => {
    const failed = { valid: 'unknown', summary: expect.stringContaining('out of luck'), milestones: [] };
    expect(await recordsFrom(2001, 1)).toMatchObject([failed]);
  });

  it('does not tolerate a run without a verdict that cannot be stored', async () => {
    const records = await recordsFrom(3000, 1, options, import.meta.filename);
    expect(records.map((record) => wasAborted(record))).toEqual([true]);
  });

  it('gives a seed the same run, wherever the swarm begins', async () => {
    const describeRuns = (records: readonly RunRecord[]) => records.map(({ workload, command }) => [workload, command]);
    const [all, later] = [await recordsFrom(100, 40, {}), await recordsFrom(135, 5, {})];
    expect(describeRuns(later)).toEqual(describeRuns(all.slice(35)));
  });

  it('kills a process that is in an infinite loop', () =>
    withPool(requestOf({ backend: 'sim' }), async (pool) => {
      const run = pool.run(worker, { spec: specOf({ backend: 'sim' }, 2000) }, { timeLimitMs: 1, timeoutMs: 100 });
      await expect(run).rejects.toThrow('the run timed out');
    }));
});
