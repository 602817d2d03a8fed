import { appendFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { buildOverview } from '../../src/checker/overview.ts';
import { type BatchRecord, summarizeBatch } from '../../src/nightly/batch-record.ts';
import { appendBatch, createNightly, lockNightly, readNightly, writeBatches } from '../../src/nightly/folder.ts';
import { emptyLedger } from '../../src/nightly/ledger.ts';
import type { NightlyRecord, PastNightly, RunSummary } from '../../src/nightly/nightly-record.ts';
import { type Batch, BatchScheduler, type Shard, type TestCase } from '../../src/nightly/scheduler.ts';
import { toPastNightly, triage } from '../../src/nightly/triage.ts';

const singleShard: Shard = { number: 1, count: 1 };

function test(name: string, change: Partial<TestCase> = {}): TestCase {
  const defaults = { system: 'redis', workload: 'register', nemesis: 'partition', nodes: 3, bug: null } as const;
  return { ...defaults, name, backend: 'docker', timeLimitMs: 30_000, options: {}, ...change };
}

function recordOf({ test: { name }, index, runs }: Batch): BatchRecord {
  return {
    test: name,
    index,
    startedAt: '2026-12-18T23:00:00.000Z',
    seconds: 40,
    invalid: 0,
    valid: runs,
    runs: [],
    inconclusive: [],
    recoveryMs: [],
    duringFaults: {},
    wasInterrupted: false,
  };
}

/** Drains a scheduler. */
function allBatches(scheduler: BatchScheduler): string[] {
  const batches: string[] = [];
  for (const backend of ['docker', 'sim'] as const) {
    for (let batch = scheduler.next(backend, () => true); batch !== null; batch = scheduler.next(backend, () => true)) {
      batches.push(`${batch.test.name} ${batch.index}: ${batch.runs} from ${batch.firstSeed}`);
      scheduler.recordResult(recordOf(batch));
    }
  }
  return batches;
}

describe('the batch scheduler', () => {
  const tests = [test('a'), test('b'), test('c'), test('swarm', { backend: 'sim' })];

  it('gives each test its runs, and distributes the same runs over several machines', () => {
    const alone = allBatches(new BatchScheduler(tests, 7, 60, singleShard));
    expect(alone.length).toBe(3 * 60 + 1);
    const shards = [1, 2, 3, 4].map((number) => allBatches(new BatchScheduler(tests, 7, 60, { number, count: 4 })));
    expect(shards.flat().toSorted()).toEqual(alone.toSorted());
    expect(Math.min(...shards.map(({ length }) => length))).toBeGreaterThan(40);
  });

  it('gives every simulated test a short batch before any gets a long one, also on several machines', () => {
    const swarms = ['a', 'b', 'c', 'd'].map((name) => test(name, { backend: 'sim' }));
    for (const number of [1, 2]) {
      const scheduler = new BatchScheduler(swarms, 7, Number.POSITIVE_INFINITY, { number, count: 2 });
      expect(swarms.map(() => scheduler.next('sim', () => true)?.runs)).toEqual([20, 20, 200, 200]);
    }
  });

  it('continues as planned after a crash', () => {
    const scheduler = new BatchScheduler(tests, 7, 4, singleShard);
    const first = [1, 2, 3, 4, 5].flatMap(() => scheduler.next('docker', () => true) ?? []);
    const resumed = new BatchScheduler(tests, 7, 4, singleShard);
    // The last batch had not ended when the machine stopped.
    for (const batch of first.slice(0, 4)) {
      resumed.recordResult(recordOf(batch));
    }
    const rest = allBatches(resumed);
    expect(rest.length).toBe(12 - 4 + 1);
    expect(rest[0]).toContain(`${first[4]?.test.name} ${first[4]?.index}:`);
  });

  it('begins with retests, and gives those of fixed failures a tenth of the budget', () => {
    const fixed = [2, 0, 1].map((recentRuns) =>
      test(`fixed-${recentRuns}`, { seed: 5, isRegressionTest: true, recentRuns }),
    );
    const all = [test('a'), ...fixed, test('open', { seed: 9, recentRuns: 7 })];
    expect(allBatches(new BatchScheduler(all, 7, 1, singleShard, 1_000_000))).toEqual([
      'open 0: 1 from 9',
      'fixed-0 0: 1 from 5',
      'fixed-1 0: 1 from 5',
      expect.stringMatching(/^a 0/),
    ]);
  });

  it('runs one regression test that exceeds that tenth', () => {
    const fixed = [1, 0].map((recentRuns) =>
      test(`fixed-${recentRuns}`, { seed: 5, isRegressionTest: true, recentRuns }),
    );
    expect(allBatches(new BatchScheduler(fixed, 7, 1, singleShard, 200_000))).toEqual(['fixed-0 0: 1 from 5']);
  });

  it.each([1, 6])('abandons a test after three rounds of %i runs without a verdict', (parallel) => {
    const broken = new BatchScheduler([test('a')], 7, 100, singleShard);
    const batches: Batch[] = [];
    for (let batch = broken.next('docker', () => true); batch !== null; batch = broken.next('docker', () => true)) {
      const startedAt = new Date(40_000 * Math.floor(batches.length / parallel)).toISOString();
      batches.push(batch);
      broken.recordResult({ ...recordOf(batch), startedAt, valid: 0 });
    }
    expect(batches).toHaveLength(2 * parallel + 1);
  });
});

const metadata = {
  id: '3',
  startedAt: '2026-12-18T23:00:00.000Z',
  endedAt: '2026-12-18T23:30:00.000Z',
  commit: 'c3',
  versions: {},
  machines: [],
  missingShards: [],
  wasInterrupted: false,
  command: 'raft-chaos nightly',
};

it.each([
  { valid: 'unknown', warnings: 1, invalid: 0 },
  { valid: false, warnings: 0, invalid: 1 },
] as const)('does not lose a run that the deadline has stopped: %j', ({ valid, warnings, invalid }) => {
  const run = { valid, interrupted: true, folder: '/night/runs/late', command: 'raft-chaos run --seed 9' };
  const late = { ...batch('a', 0, []), index: 1, ...summarizeBatch(run, test('a'), '/night') };
  const night = triage(metadata, [test('a')], [batch('a', 3, []), late], emptyLedger);
  expect(night.warnings.filter((warning) => /runs\/late.*--seed 9/.test(warning))).toHaveLength(warnings);
  expect(night.tests[0]?.counts.invalid).toBe(invalid);
});

function batch(
  name: string,
  valid: number,
  runs: readonly RunSummary[],
  change: Partial<BatchRecord> = {},
): BatchRecord {
  const index = 0;
  const startedAt = metadata.startedAt;
  const seconds = 40;
  const others = { inconclusive: [], recoveryMs: [], duringFaults: {}, wasInterrupted: false };
  return { test: name, index, startedAt, seconds, valid, invalid: runs.length, runs, ...others, ...change };
}

function nightlyWith(batches: readonly BatchRecord[], past: readonly PastNightly[] = []): NightlyRecord {
  return triage(metadata, [test('a'), test('b'), test('planted', { bug: 'lost-ack' })], batches, {
    nights: past,
    failures: [],
  });
}

describe('a run on a machine that was too busy', () => {
  it('is listed separately with a short reason and its report', () => {
    const summary = 'Progress: No read succeeded for 3.7 s, but an overloaded host may be the cause.';
    const document = {
      valid: 'unknown',
      summary,
      stats: { ...buildOverview([]).calls.summarize(), machineTooBusyNs: 31.2e9 },
      folder: 'nightly-runs/3/runs/a',
    } as const;
    expect(summarizeBatch(document, test('a'), 'nightly-runs/3')).toMatchObject({
      valid: 0,
      invalid: 0,
      inconclusive: [{ code: 'busy-machine', sentence: expect.stringContaining(' 32 s ') }],
      runs: [{ valid: 'unknown', summary, folder: 'runs/a' }],
    });
  });
});

it('warns of what no batch of a test has checked', () => {
  const batches = [['disk', 'clock'], ['disk']].map((kinds) => {
    const warnings = kinds.map((ineffectiveFault) => ({ sentence: '', ineffectiveFault }));
    const swarm = {
      kind: 'swarm' as const,
      completed: 200,
      interrupted: false,
      notValid: [],
      unknownReason: 'no set was checked',
      warnings,
    };
    return { ...batch('a', 200, []), ...summarizeBatch(swarm, test('a'), '') };
  });
  expect(nightlyWith(batches).warnings).toMatchSnapshot();
});

describe('a run that failed to start', () => {
  it('is listed separately with the reason', () => {
    const error = { code: 'no-engine', message: 'no Docker engine answers', remedy: 'start one' };
    expect(summarizeBatch({ error }, test('a'), 'nightly-runs/3').inconclusive).toEqual([
      { code: 'no-engine', sentence: 'No Docker engine answers.', remedy: 'start one', runs: 1 },
    ]);
  });
});

describe('the folder of a nightly run', () => {
  const directory = mkdtempSync(join(tmpdir(), 'raft-chaos-test-'));
  const manifest = {
    ...metadata,
    id: `test-${process.pid}`,
    seed: 7,
    runsPerTest: 4,
    shard: singleShard,
    budgetMs: 60_000,
    tests: [test('a')],
    options: {},
  };
  const { folder } = createNightly(directory, manifest);
  afterAll(() => rmSync(directory, { recursive: true, force: true }));

  it('accepts more runs after a crash left an incomplete line', () => {
    appendBatch(folder, batch('a', 1, []));
    appendFileSync(join(folder, 'batches.jsonl'), '{"test":"a","pla');
    writeBatches(readNightly(folder));
    appendBatch(folder, batch('a', 1, [], { index: 1 }));
    expect(readNightly(folder).batches.map(({ index }) => index)).toEqual([0, 1]);
  });

  it.each([
    ['forged', 'rm -r x; $(id)', "raft-chaos nightly 'x;' '$(id)'", "raft-chaos run 'x;' '$(id)'"],
    ['honest', "raft-chaos run 'a b'", "raft-chaos run 'a b'", "raft-chaos run 'a b'"],
    ['missing', '', '', ''],
  ])('reads %s commands safely', (id, command, ofManifest, ofRun) => {
    const sent = createNightly(directory, { ...manifest, id, command }).folder;
    const run = { workload: 'set', seed: 1, valid: false, summary: '', signatures: [], faults: [], folder: null };
    appendBatch(sent, batch('a', 0, [{ ...run, test: 'a', command }]));
    expect(readNightly(sent)).toMatchObject({
      manifest: { command: ofManifest },
      batches: [{ runs: [{ command: ofRun }] }],
    });
  });

  it.each([
    ['isFinished', 'no'],
    ['startedAt', '2026-12-18T23:00:00+01'],
    ['shard', { number: 0, count: 0 }],
    ['shard', { number: 1, count: 2 ** 31 }],
    ['tests', []],
  ])('refuses the %s %j', (field, value) => {
    const sent = createNightly(directory, { ...manifest, id: 'sent', [field]: value }).folder;
    appendBatch(sent, batch('a', 1, []));
    expect(() => readNightly(sent)).toThrow(`manifest.${field}`);
  });

  it('can only be used by one process at a time', async () => {
    const unlock = await lockNightly({ folder, manifest });
    await expect(lockNightly({ folder, manifest })).rejects.toMatchObject({ code: 'already-running' });
    unlock();
    (await lockNightly({ folder, manifest }))();
  });
});

describe('triage', () => {
  it('does not let other workloads make up for one that has no verdict', () => {
    const inconclusive = [{ code: 'no-verdict', sentence: 'No read succeeded.', remedy: null, runs: 1 }];
    const unknown = batch('a', 0, [], { inconclusive, variant: { workload: 'set', scenario: null } });
    const valid = batch('a', 9, [], { variant: { workload: 'bank', scenario: null } });
    expect(nightlyWith([valid, unknown]).valid).toBe(true);
    expect(nightlyWith([valid, unknown, unknown]).valid).toBe('unknown');
    const failed = { ...unknown, inconclusive: [{ ...inconclusive[0]!, code: 'no-image' }] };
    expect(nightlyWith([valid, failed]).valid).toBe('unknown');
  });

  it('counts the faults that took effect, and remembers them for seven nightly runs', () => {
    const nightly = (effects: readonly boolean[], past: readonly PastNightly[] = []): NightlyRecord => {
      const faults = effects.map((effective) => ({
        nemesis: 'kill',
        description: '',
        startTime: 0,
        effective,
        evidence: [],
        operations: [],
      }));
      return nightlyWith([batch('a', 1, [], summarizeBatch({ valid: true, faults }, test('a'), ''))], past);
    };
    const reached = nightly([true, true, false]);
    expect(reached.coverage[0]).toMatchObject({ name: 'kill', docker: 1, sim: 0 });
    const missed = nightly([false]);
    expect(missed.warnings).toContain('faults that no run tested: kill');

    const after = (nights: number) =>
      nightly([false], [reached, ...Array.from({ length: nights - 1 }, () => missed)].map(toPastNightly));
    expect([6, 7].map((nights) => after(nights).coverage[0]?.reachedRecently)).toEqual([true, false]);
  });

  it('separates inconclusive runs from failures, and never passes a test without a verdict', () => {
    const busy = { code: 'busy-machine', sentence: 'Timers were late.', remedy: null, runs: 1 };
    const inconclusive = batch('b', 0, [], { inconclusive: [busy] });
    const nightly = nightlyWith([batch('a', 3, []), inconclusive, inconclusive]);
    expect(nightly).toMatchObject({
      valid: 'unknown',
      failures: [],
    });
    expect(nightly.summary).toMatchSnapshot();
    expect(nightly.inconclusive).toEqual([{ ...busy, runs: 2, tests: ['b'] }]);
    expect(nightlyWith([batch('a', 3, []), inconclusive, batch('b', 1, [])]).valid).toBe(true);
    expect(nightlyWith([]).valid).toBe('unknown');
  });

  it('reports the number of tests without a run', () => {
    const { valid, summary, warnings, skippedTests } = nightlyWith([batch('a', 1, [])]);
    expect(valid).toBe(true);
    expect(summary).toMatchSnapshot();
    expect(warnings).toEqual(['2 tests did not run']);
    expect(skippedTests).toEqual(['b', 'planted']);
  });

  it('reports an interruption', () => {
    const summaryOf = (batches: readonly BatchRecord[]): string =>
      triage({ ...metadata, wasInterrupted: true }, [test('a')], batches, emptyLedger).summary;
    expect(summaryOf([batch('a', 3, [])])).toMatchSnapshot();
    expect(summaryOf([])).toMatchSnapshot();
    expect(triage({ ...metadata, wasInterrupted: true }, [test('a')], [batch('a', 3, [])], emptyLedger).valid).toBe(
      'unknown',
    );
  });

  it('is unknown if a test stops working, however often it has passed', () => {
    const error = { code: 'no-engine', message: 'Docker is gone' };
    const broken = batch('a', 0, [], summarizeBatch({ error }, test('a'), ''));
    const inTurn = [1, 2, 3].map((hour) => ({ ...broken, startedAt: `2026-12-19T0${hour}:00:00.000Z` }));
    expect(nightlyWith([batch('a', 9, []), ...inTurn.slice(1)]).valid).toBe(true);
    expect(nightlyWith([batch('a', 9, []), ...inTurn])).toMatchObject({
      valid: 'unknown',
      summary: expect.stringMatching(/^[^.]*Docker is gone/),
    });
  });

  const idleFault = {
    nemesis: 'partition',
    description: '',
    startTime: 0,
    effective: false,
    evidence: [],
    operations: [],
  };
  const sanity = { valid: 'unknown', reason: '', anomalies: [], stats: { succeeded: 9 } } as const;
  const idleRun = {
    workload: 'set',
    seed: 1,
    summary: '',
    command: '',
    folder: null,
    signatures: [],
    faults: [],
    valid: 'unknown',
  } as const;
  it.each([
    ['in Docker', { valid: 'unknown', faults: [idleFault], checkers: { sanity } }],
    [
      'in a swarm',
      { kind: 'swarm' as const, completed: 1, interrupted: false, notValid: [idleRun], excusedSeeds: [1] },
    ],
  ] as const)('only warns of faults without an effect %s, unless they were chosen or all', (_, result) => {
    const idle = [1, 2, 3].map(() => batch('a', 0, [], summarizeBatch(result, test('a'), '')));
    const batches = [batch('a', 1, []), ...idle];
    expect(triage(metadata, [test('a', { swarmSize: 4 })], batches, emptyLedger)).toMatchObject({
      valid: true,
      warnings: [expect.stringContaining('3 runs')],
    });
    expect(triage(metadata, [test('a', { options: { nemesis: 'partition' } })], batches, emptyLedger).valid).toBe(
      'unknown',
    );
    expect(nightlyWith(idle).valid).toBe('unknown');
  });

  it('is unknown if only simulations have run, and warns of known failures that were not retried', () => {
    const tests = [test('a'), test('swarm', { backend: 'sim' })];
    expect(
      triage({ ...metadata, notRetried: ['no password'] }, tests, [batch('swarm', 9, [])], emptyLedger),
    ).toMatchObject({
      valid: 'unknown',
      warnings: expect.arrayContaining(['no password']),
    });
  });

  it('lists missing shards', () => {
    const merged = (missingShards: readonly string[]) =>
      triage({ ...metadata, missingShards }, [test('a')], [batch('a', 3, [])], emptyLedger).summary;
    expect(merged(['2/4'])).toMatch(/^Missing shards: 2\/4\./);
    expect(merged(['2/4', '3/4'])).toMatch(/^Missing shards: 2\/4 and 3\/4\./);
    expect(triage({ ...metadata, missingShards: ['2/4'] }, [test('a')], [batch('a', 3, [])], emptyLedger).valid).toBe(
      'unknown',
    );
  });
});
