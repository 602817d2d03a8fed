import { appendFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import type { RunRecord } from '../../../src/runner/many/record.ts';
import type { Shard } from '../../../src/runner/many/summary.ts';
import { createNightly, lockNightly, readNightly } from '../../../src/runner/nightly/folder.ts';
import { openNightly } from '../../../src/runner/nightly/run-nightly.ts';
import { type ScheduledRun, Scheduler } from '../../../src/runner/nightly/scheduler.ts';
import { planOf, recordOf, testOf, undecided } from '../many/records.ts';

const singleShard: Shard = { number: 1, count: 1 };

/** Drains a scheduler. */
function allRuns(scheduler: Scheduler): string[] {
  const runs: string[] = [];
  for (const backend of ['docker', 'sim'] as const) {
    for (let run = scheduler.next(backend, () => true); run !== null; run = scheduler.next(backend, () => true)) {
      runs.push(`${run.test.name} ${run.index}: seed ${run.seed}`);
      scheduler.recordResult(recordOfRun(run));
    }
  }
  return runs;
}

const recordOfRun = ({ test, index }: ScheduledRun) => recordOf(test.name, { index });

describe('the scheduler', () => {
  const tests = [testOf('a'), testOf('b'), testOf('c'), testOf('swarm', { backend: 'sim' })];

  it('gives each test its runs, and distributes the same runs over several machines', () => {
    const alone = allRuns(new Scheduler(tests, 7, 60, singleShard));
    expect(alone.length).toBe(4 * 60);
    const shards = [1, 2, 3, 4].map((number) => allRuns(new Scheduler(tests, 7, 60, { number, count: 4 })));
    expect(shards.flat().toSorted()).toEqual(alone.toSorted());
    expect(Math.min(...shards.map(({ length }) => length))).toBeGreaterThan(40);
  });

  it('lets simulated tests take turns, also on several machines', () => {
    const swarms = ['a', 'b', 'c', 'd'].map((name) => testOf(name, { backend: 'sim' }));
    for (const number of [1, 2]) {
      const scheduler = new Scheduler(swarms, 7, Number.POSITIVE_INFINITY, { number, count: 2 });
      expect(swarms.map(() => scheduler.next('sim', () => true)?.test.name).sort()).toEqual(['a', 'b', 'c', 'd']);
    }
  });

  it('continues as planned after a crash', () => {
    const scheduler = new Scheduler(tests, 7, 4, singleShard);
    const first = [1, 2, 3, 4, 5].flatMap(() => scheduler.next('docker', () => true) ?? []);
    const resumed = new Scheduler(tests, 7, 4, singleShard);
    // The last run had not ended when the machine stopped.
    for (const run of first.slice(0, 4)) {
      resumed.recordResult(recordOfRun(run));
    }
    const rest = allRuns(resumed);
    expect(rest.length).toBe(16 - 4);
    expect(rest[0]).toContain(`${first[4]?.test.name} ${first[4]?.index}:`);
  });

  it('begins with retests, and gives those of fixed failures a tenth of the budget', () => {
    const fixed = [2, 0, 1].map((recentRuns) =>
      testOf(`fixed-${recentRuns}`, { seed: 5, isRegressionTest: true, recentRuns }),
    );
    const all = [testOf('a'), ...fixed, testOf('open', { seed: 9, recentRuns: 7 })];
    expect(allRuns(new Scheduler(all, 7, 1, singleShard, 1_000_000))).toEqual([
      'open 0: seed 9',
      'fixed-0 0: seed 5',
      'fixed-1 0: seed 5',
      expect.stringMatching(/^a 0/),
    ]);
  });

  it('runs one regression test that exceeds that tenth', () => {
    const fixed = [1, 0].map((recentRuns) =>
      testOf(`fixed-${recentRuns}`, { seed: 5, isRegressionTest: true, recentRuns }),
    );
    expect(allRuns(new Scheduler(fixed, 7, 1, singleShard, 200_000))).toEqual(['fixed-0 0: seed 5']);
  });

  it.each([1, 6])('abandons a test after three rounds of %i runs without a verdict', (parallel) => {
    const broken = new Scheduler([testOf('a')], 7, 100, singleShard);
    const runs: ScheduledRun[] = [];
    for (let run = broken.next('docker', () => true); run !== null; run = broken.next('docker', () => true)) {
      const startedAt = new Date(40_000 * Math.floor(runs.length / parallel)).toISOString();
      runs.push(run);
      broken.recordResult({ ...recordOfRun(run), startedAt, ...undecided() });
    }
    expect(runs).toHaveLength(2 * parallel + 1);
  });
});

describe('the folder of a nightly run', () => {
  const directory = mkdtempSync(join(tmpdir(), 'raft-chaos-test-'));
  const manifest = {
    ...planOf([]),
    id: `test-${process.pid}`,
    seed: 7,
    runsPerTest: 4,
    shard: singleShard,
    budgetMs: 60_000,
    tests: [testOf('a')],
    options: {},
  };
  const append = (to: string, record: RunRecord) =>
    appendFileSync(join(to, 'records.jsonl'), `${JSON.stringify(record)}\n`);
  const { folder } = createNightly(directory, manifest);
  afterAll(() => rmSync(directory, { recursive: true, force: true }));

  it('accepts more runs after a crash left an incomplete line', () => {
    append(folder, recordOf('a'));
    appendFileSync(join(folder, 'records.jsonl'), '{"test":"a","pla');
    openNightly(readNightly(folder));
    append(folder, recordOf('a', { index: 1 }));
    expect([...readNightly(folder).records].map(({ index }) => index)).toEqual([0, 1]);
  });

  it.each([
    ['forged', 'rm -r x; $(id)', "raft-chaos nightly 'x;' '$(id)'", "raft-chaos run 'x;' '$(id)'"],
    ['honest', "raft-chaos run 'a b'", "raft-chaos nightly 'a b'", "raft-chaos run 'a b'"],
    ['missing', '', '', ''],
  ])('reads %s commands safely', (id, command, ofManifest, ofRun) => {
    const sent = createNightly(directory, { ...manifest, id, command }).folder;
    append(sent, recordOf('a', { command }));
    const { manifest: read, records } = readNightly(sent);
    expect({ manifest: read, records: [...records] }).toMatchObject({
      manifest: { command: ofManifest },
      records: [{ command: ofRun }],
    });
  });

  it.each([
    ['isFinished', 'no'],
    ['startedAt', '2026-12-18T23:00:00+01'],
    ['shard', { number: 0, count: 0 }],
    ['shard', { number: 1, count: 2 ** 31 }],
    ['tests', null],
  ])('refuses the %s %j', (field, value) => {
    const sent = createNightly(mkdtempSync(join(directory, 'sent-')), { ...manifest, [field]: value }).folder;
    expect(() => readNightly(sent)).toThrow(`manifest.json has a missing or invalid ${field}`);
  });

  it('can only be used by one process at a time', async () => {
    {
      using _first = await lockNightly({ folder, manifest });
      await expect(lockNightly({ folder, manifest })).rejects.toMatchObject({ code: 'already-running' });
    }
    using _second = await lockNightly({ folder, manifest });
  });
});
