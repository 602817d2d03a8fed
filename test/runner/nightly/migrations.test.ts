import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { optionsOfCommand } from '../../../src/controller/spec/command.ts';
import type { RunRecord } from '../../../src/runner/many/record.ts';
import type { LedgerEntry, Summary } from '../../../src/runner/many/summary.ts';
import type { TestCase } from '../../../src/runner/many/test-case.ts';
import { batchesFile, recordsOfBatch } from '../../../src/runner/nightly/migrations/batches.ts';
import { migrateEntry, migrateLedger } from '../../../src/runner/nightly/migrations/ledger.ts';
import { migrateManifest } from '../../../src/runner/nightly/migrations/manifest.ts';
import { migrateCommand, migrateOptions } from '../../../src/runner/nightly/migrations/options.ts';
import { formerSummaryFile, migrateSummary } from '../../../src/runner/nightly/migrations/summary.ts';
import { createTestCase } from '../../../src/runner/nightly/plan.ts';
import { testOf } from '../many/records.ts';

const readText = (release: string, path: string) =>
  readFileSync(join(import.meta.dirname, '../../frozen', release, 'nightly', path), 'utf8');
const readOld = (path: string) => JSON.parse(readText('bb935655', path));
const readCurrent = (path: string) => JSON.parse(readText('88866a64e', path));

type Plan = Parameters<typeof recordsOfBatch>[1];

function recordsIn(folder: string): readonly RunRecord[] {
  const plan = migrateManifest(readOld(`${folder}/manifest.json`)) as unknown as Plan;
  const lines = readText('bb935655', `${folder}/${batchesFile}`).split('\n').slice(0, -1);
  return lines.flatMap((line) => recordsOfBatch(JSON.parse(line), plan) as RunRecord[]);
}

describe('options', () => {
  it.each([
    ['--burst 3 --quiet-time 2 --check-timeout 9 --keep-going --rate 5', '--keep-going --rate 5'],
    ['--nemesis kill,pause:every=4 --episodes 3', '--nemesis kill,pause --scenario random'],
    [
      '--nemesis partition:shape=isolate-leader:every=dense --time-limit 5',
      '--nemesis partition:shape=isolate-leader:every=0.5:for=0.25 --time-limit 5',
    ],
    ['--nemesis kill:every=dense:for=10ms,pause', '--nemesis kill:every=3:for=0.01,pause'],
    ['--nemesis partition:every=election:for=3', '--nemesis partition:every=6:for=3'],
    ['--nemesis kill:times=2', '--nemesis kill:at=5:for=5,kill:at=15:for=5'],
    ['--nemesis kill:every=4:for=1:from=10:until=19', '--nemesis kill:at=13:for=1,kill:at=17:for=1'],
    ['--nemesis kill:for=2:from=27', '--nemesis kill:at=28:for=2'],
    ['--nemesis kill:every=0.1:for=0.01:from=1', '--nemesis kill:every=0.1:for=0.01'],
    ['--nemesis partition:case=rival-logs:from=3', '--nemesis partition:case=rival-logs'],
    ['--nemesis power:target=all:call=1:every=write:for=10ms:times=9', '--nemesis power --scenario crash-points'],
    [
      '--option heartbeat=25ms --option padding=9 --burst 2 --config none',
      '--option heartbeat=25ms --option padding=9 --config none',
    ],
  ])('turns %s into options that are accepted', async (before, after) => {
    const command = migrateCommand(`raft-chaos run --backend sim --seed 1 ${before}`);
    expect(command).toBe(`raft-chaos run --backend sim --seed 1 ${after}`);
    expect(migrateCommand(command)).toBe(command);
    expect(await createTestCase(optionsOfCommand(command), { hasDocker: false })).toMatchObject({ seed: 1 });
  });

  it('gives the alternatives of a matrix their own scenarios', () => {
    const tests = [
      { nodes: [3, 5], nemesis: ['pause', 'kill:target=all:every=write'] },
      { nemesis: ['kill', 'pause'] },
    ];
    const migrated = [
      { nodes: [3, 5], nemesis: 'pause' },
      { nodes: [3, 5], nemesis: 'kill', scenario: 'crash-points' },
      tests[1],
    ];
    expect(migrateOptions({ tests })).toEqual({ tests: migrated });
    expect(migrateOptions({ tests: JSON.stringify(tests) })).toEqual({ tests: JSON.stringify(migrated) });
  });

  it('reads faults that are objects', () => {
    const nemesis = [{ nemesis: 'kill', nodes: ['n1', 'n2'], times: 1 }];
    expect(migrateOptions({ nemesis })).toEqual({ nemesis: 'kill:nodes=n1+n2:at=5:for=5' });
  });

  it.each([
    { nemesis: 7 },
    { nemesis: 'kill:every' },
    { nemesis: 'kill:times=many' },
    { nemesis: 'kill:from=soon' },
    { nemesis: 'kill:from=99' },
    { tests: '[' },
    { unheardOf: '1' },
    { nemesis: './retry.ts:times=3', scenario: 'timed' },
  ])('passes on %j', (options) => {
    expect(migrateOptions(options)).toEqual(options);
  });
});

describe('ledger', () => {
  it.each(['ledger-open', 'ledger-accepted'])('keeps all of %s, and can repeat its runs', async (folder) => {
    const stored = readOld(`${folder}/ledger.json`);
    const migrated = migrateLedger(stored);
    const withoutRetests = (value: unknown) =>
      JSON.stringify(value, (key, each) => (key === 'retests' ? each.length : each));
    expect(withoutRetests(migrated)).toBe(withoutRetests(stored));
    for (const options of (migrated['failures'] as LedgerEntry[]).flatMap(({ retests }) => retests)) {
      expect(await createTestCase(options, { hasDocker: false })).toMatchObject({ seed: Number(options['seed']) });
    }
    const current = readCurrent(`${folder}/ledger.json`);
    expect(migrateLedger(current)).toEqual(current);
  });

  it('names the workload of a run whose scenario would draw one', () => {
    const { retests } = migrateEntry({ proof: { workload: 'set' }, retests: [{ episodes: '3' }, { seed: '1' }] });
    expect(retests).toEqual([{ workload: 'set', scenario: 'random' }, { seed: '1' }]);
  });

  it('passes on what it does not recognize', () => {
    const damaged = { failures: [7, { retests: 'none' }, { retests: [null] }], previousFailures: null };
    expect(migrateLedger(damaged)).toStrictEqual(damaged);
  });
});

it('migrates the retests and the example of a summary', () => {
  const failure = { retests: [{ burst: '2' }], example: { command: 'raft-chaos run --burst 2 --seed 1' } };
  expect(migrateSummary({ failures: [failure, { example: null }] })).toEqual({
    failures: [{ retests: [{}], example: { command: 'raft-chaos run --seed 1' } }, { example: null }],
  });
});

describe('manifest', () => {
  it('gets the fields of 88866a64e, and keeps the names of its tests', () => {
    const stored = readOld('shard-1/manifest.json');
    const current = readCurrent('shard-1/manifest.json');
    const migrated = migrateManifest(stored);
    const [test] = migrated['tests'] as TestCase[];
    expect(Object.keys(migrated).sort()).toEqual(Object.keys(current).sort());
    expect(Object.keys(test!).sort()).toEqual(Object.keys(current.tests[0]).sort());
    expect([migrated['warnings'], test!.name]).toEqual([stored.notRetried, stored.tests[0].name]);
    expect(migrateManifest(current)).toBe(current);
  });

  it('migrates options, queues and the swarm of a Job', () => {
    const options = { burst: 2, rate: 5 };
    const tests = [{ options, swarmSize: 500 }, { queue: [{ scenario: null }, { scenario: 'pauses' }] }];
    expect(migrateManifest({ seed: 7, command: 'raft-chaos nightly --burst 2', options, tests })).toMatchObject({
      command: 'raft-chaos nightly',
      options: expect.not.objectContaining({ burst: 2 }),
      tests: [
        { options: expect.not.objectContaining({ burst: 2 }), seedCount: 500, firstSeed: 7 },
        { queue: [{ scenario: 'standard' }, { scenario: 'pauses' }] },
      ],
    });
  });
});

describe('batches', () => {
  it.each(['swarm', 'service'])('give the counts, failures and coverage that bb935655 found in %s', (folder) => {
    const summary: Summary = readOld(`${folder}/${formerSummaryFile}`);
    const records = [...new Map(recordsIn(folder).map((run) => [`${run.index} ${run.test}`, run])).values()];
    const count = (holds: (run: RunRecord) => boolean) => records.filter(holds).length;
    for (const { name, counts } of summary.tests) {
      const [valid, invalid, inconclusive] = [true, false, 'unknown'].map((verdict) =>
        count((run) => run.test === name && run.valid === verdict),
      );
      expect({ valid, invalid, inconclusive }).toEqual(counts);
    }
    for (const { signature, failedRuns } of summary.failures) {
      expect(count((run) => run.signatures.some(({ id }) => id === signature.id))).toBe(failedRuns);
    }
    for (const { code, runs } of summary.inconclusive) {
      expect(count(({ noVerdict }) => noVerdict?.code === code)).toBe(runs);
    }
    for (const { kind, name, sim } of summary.coverage) {
      expect([name, count(({ reached }) => reached.includes(`${kind}: ${name}`))]).toEqual([name, sim]);
    }
  });

  it('number the runs by their seeds, whether they were listed or counted', () => {
    for (const runs of Map.groupBy(recordsIn('swarm'), ({ test }) => test).values()) {
      expect(runs.map(({ index }) => index).sort((a, b) => a - b)).toEqual([...runs.keys()]);
      expect(new Set(runs.map(({ seed, index }) => seed - index)).size).toBe(1);
    }
  });

  it('give a repeated line the same positions, and commands that are accepted', () => {
    const records = recordsIn('shard-1');
    expect(records.map(({ index }) => index)).toEqual([0, 1, 0, 1]);
    expect(records[2]).toMatchObject({ cause: expect.any(String), shrunk: expect.any(Object) });
    expect(records[3]!.command).toContain('--nemesis partition:shape=isolate-leader:every=0.5:for=0.25 ');
  });

  const sim = testOf('sim', { backend: 'sim', firstSeed: 1000 });
  const times = { timeLimitMs: 1, durationMs: 1, maxExtensionMs: 0 };
  const queue = [{ workload: 'set', scenario: 'pauses', seeds: { first: 3, step: 10 }, ...times }];
  const docker = testOf('docker', { firstSeed: 1000, queue, options: { nodes: 3 } });
  const empty = {
    ...{ test: 'sim', index: 0, startedAt: '2026-12-18T23:00:00.000Z', seconds: 10, valid: 0, invalid: 0 },
    ...{ runs: [], inconclusive: [], recoveryMs: [], duringFaults: {}, wasInterrupted: false },
  };
  const run = { workload: 'set', seed: 1007, valid: false, summary: '', command: '', signatures: [], faults: [] };
  const convert = (change: object, runsPerTest: number | null = null) =>
    recordsOfBatch({ ...empty, ...change }, { seed: 1, runsPerTest, tests: [sim, docker] }) as RunRecord[];

  it.each([
    [0, null, 0],
    [1, null, 20],
    [3, null, 420],
    [2, 500, 333],
  ])('begin batch %i of %s runs at run %i', (index, runsPerTest, first) => {
    expect(convert({ index, valid: 1 }, runsPerTest)).toMatchObject([{ index: first, seed: 1000 + first }]);
  });

  it('leave the rest of an interrupted batch to --resume, and share its time', () => {
    expect(convert({ valid: 1, invalid: 1, runs: [run], wasInterrupted: true })).toMatchObject([
      { index: 7, valid: false, startedAt: empty.startedAt, seconds: 5 },
      { index: 0, valid: true, startedAt: '2026-12-18T23:00:05.000Z', seconds: 5 },
    ]);
  });

  it('keep a failure whose seed is not one of the batch', () => {
    const runs = [run, run, { ...run, seed: 5 }];
    expect(convert({ invalid: 3, runs }).map(({ index, seed }) => [index, seed])).toEqual([
      [7, 1007],
      [0, 1007],
      [1, 5],
    ]);
  });

  it('keep what a run in containers has measured', () => {
    const measured = { duringFaults: { pause: { ok: 1, all: 2 } } };
    const batch = {
      ...{ test: 'docker', index: 4, variant: { workload: 'set', scenario: 'pauses' }, recoveryMs: [80], ...measured },
      ...{ valid: 1, runs: [{ ...run, seed: 1043, valid: true, faults: ['pause'], folder: 'runs/a' }] },
      passed: [{ workload: 'set', faults: ['pause'], runs: 1 }],
      situations: [{ kind: 'hard-case', name: 'rival-logs', runs: 0 }],
    };
    expect(convert(batch)).toMatchObject([
      {
        ...{ index: 4, seed: 1043, scenario: 'pauses', valid: true, folder: 'runs/a', recoveryMs: 80, ...measured },
        ...{ reached: ['fault: pause', 'workload: set'], missed: ['hard-case: rival-logs'] },
      },
    ]);
  });

  it.each([
    ['failed-start', 2, 'raft-chaos run --workload set --nodes 3 --seed 1003'],
    ['did-not-yield', 2, ''],
    ['no-image', 255, ''],
  ])('keep the reason %s', (code, status, command) => {
    const inconclusive = [{ code, sentence: 'It ended.', remedy: null, runs: 1 }];
    expect(convert({ test: 'docker', inconclusive })).toMatchObject([
      { valid: 'unknown', noVerdict: { code, status }, command },
    ]);
  });

  it('mark a run that was out of time as interrupted', () => {
    expect(convert({ test: 'docker', wasInterrupted: true, warnings: ['time ran out'] })).toMatchObject([
      { noVerdict: { code: 'interrupted' } },
    ]);
    expect(convert({ test: 'docker', wasInterrupted: true })).toEqual([]);
  });

  it.each([
    { test: 'another' },
    { invalid: 1 },
    { runs: [run] },
    { valid: 21 },
    { valid: 1e15 },
    { valid: 1, passed: [{ workload: 'set', faults: [], runs: 1e15 }] },
    { startedAt: 'yesterday' },
    { runs: null },
  ])('pass on a batch with %j', (change) => {
    expect(convert(change)).toEqual([{ ...empty, ...change }]);
  });
});
