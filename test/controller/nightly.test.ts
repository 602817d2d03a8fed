import { appendFileSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { appendBatch, createNight, holdNight, readNight, writeBatches } from '../../src/controller/nightly/folder.ts';
import {
  afterNight,
  checkMemory,
  readLedger,
  readPast,
  remember,
  writeLedger,
} from '../../src/controller/nightly/memory.ts';
import { type BatchRecord, testOutcome } from '../../src/controller/nightly/outcome.ts';
import { type Batch, NightPlan, type PlannedTest, type Shard } from '../../src/controller/nightly/plan.ts';
import type { Night, NightRun, PastNight } from '../../src/controller/nightly/record.ts';
import { remembered, triage } from '../../src/controller/nightly/triage.ts';

const whole: Shard = { number: 1, count: 1 };

function test(name: string, change: Partial<PlannedTest> = {}): PlannedTest {
  const what = { system: 'redis', workload: 'register', nemesis: 'partition', nodes: 3, bug: null } as const;
  return { ...what, name, backend: 'docker', timeLimitMs: 30_000, options: {}, ...change };
}

function ended({ test: { name }, place, runs }: Batch, invalid = 0): BatchRecord {
  return {
    ...{ test: name, place, startedAt: '2026-12-18T23:00:00.000Z', seconds: 40, invalid, valid: runs - invalid },
    ...{ runs: [], disturbances: [], recoveryMs: [], duringFaults: {} },
    ...{ wasTooBusy: false, wasCutShort: false },
  };
}

/** All batches of a plan. `invalidIn` returns the number of invalid runs in a batch. */
function allBatches(plan: NightPlan, invalidIn: (batch: Batch) => number = () => 0): string[] {
  const made: string[] = [];
  for (const backend of ['docker', 'sim'] as const) {
    for (let batch = plan.next(backend, () => true); batch !== null; batch = plan.next(backend, () => true)) {
      made.push(`${batch.test.name} ${batch.place}: ${batch.runs} from ${batch.firstSeed}`);
      plan.ended(ended(batch, invalidIn(batch)));
    }
  }
  return made;
}

describe('the plan of a night', () => {
  const tests = [test('a'), test('b'), test('c'), test('swarm', { backend: 'sim' })];

  it('gives each test its runs, and distributes the same runs over several machines', () => {
    const alone = allBatches(new NightPlan(tests, 7, 60, whole));
    expect(alone.length).toBe(3 * 60 + 3);
    const shards = [1, 2, 3, 4].map((number) => allBatches(new NightPlan(tests, 7, 60, { number, count: 4 })));
    expect(shards.flat().toSorted()).toEqual(alone.toSorted());
    expect(Math.min(...shards.map(({ length }) => length))).toBeGreaterThan(40);
  });

  it('continues as planned after a crash', () => {
    const plan = new NightPlan(tests, 7, 4, whole);
    const first = [1, 2, 3, 4, 5].flatMap(() => plan.next('docker', () => true) ?? []);
    const resumed = new NightPlan(tests, 7, 4, whole);
    // The last batch had not ended when the machine stopped.
    for (const batch of first.slice(0, 4)) resumed.ended(ended(batch));
    const rest = allBatches(resumed);
    expect(rest.length).toBe(12 - 4 + 1);
    expect(rest[0]).toContain(`${first[4]?.test.name} ${first[4]?.place}:`);
  });

  it('repeats a failing test to find its rate, and gives up tests that cannot run', () => {
    const failing = allBatches(new NightPlan(tests, 7, 1, whole), ({ test: { name } }) => (name === 'b' ? 1 : 0));
    expect(failing.filter((batch) => batch.startsWith('b '))).toHaveLength(20);
    expect(failing.filter((batch) => batch.startsWith('a '))).toHaveLength(1);
    const broken = new NightPlan([test('a')], 7, 100, whole);
    const made: Batch[] = [];
    for (let batch = broken.next('docker', () => true); batch !== null; batch = broken.next('docker', () => true)) {
      made.push(batch);
      broken.ended({ ...ended(batch), valid: 0 });
    }
    expect(made).toHaveLength(3);
  });
});

const facts = {
  ...{ id: '3', startedAt: '2026-12-18T23:00:00.000Z', endedAt: '2026-12-18T23:30:00.000Z', commit: 'c3' },
  ...{ versions: {}, machines: [], missingParts: [], wasStopped: false, command: 'raft-chaos nightly' },
};

function failure(name: string, seed: number, ...kinds: string[]): NightRun {
  const anomalies = kinds.map((kind) => ({ kind, sentence: `${kind} in ${seed}` }));
  const about = { workload: 'register', summary: '', command: `raft-chaos run --seed ${seed}`, folder: null };
  return { ...about, test: name, seed, valid: false, anomalies };
}

function batch(name: string, valid: number, runs: readonly NightRun[], change: Partial<BatchRecord> = {}): BatchRecord {
  const [place, startedAt, seconds] = [0, facts.startedAt, 40];
  const others = { disturbances: [], recoveryMs: [], duringFaults: {}, wasTooBusy: false, wasCutShort: false };
  return { test: name, place, startedAt, seconds, valid, invalid: runs.length, runs, ...others, ...change };
}

function nightWith(batches: readonly BatchRecord[], past: readonly PastNight[] = []): Night {
  return triage(facts, [test('a'), test('b'), test('planted', { bug: 'lost-ack' })], batches, past);
}

describe('a run on a machine that was too busy', () => {
  it('is listed separately with a short reason and its report', () => {
    const summary = 'Progress: No read succeeded for 3.7 s, but the machine was too busy to tell why.';
    const document = {
      valid: 'unknown',
      summary,
      stats: { machineTooBusyNs: 31.2e9 },
      folder: 'nights/3/runs/a',
    } as const;
    expect(testOutcome(document, test('a'), 'nights/3')).toMatchObject({
      ...{ valid: 0, invalid: 0, wasTooBusy: true },
      disturbances: [{ code: 'busy-machine', sentence: 'The machine was too busy for 32 s of a run.' }],
      runs: [{ valid: 'unknown', summary, folder: 'runs/a' }],
    });
  });
});

describe('a run that could not be made', () => {
  it('is listed separately with the reason', () => {
    const error = { code: 'no-engine', message: 'no Docker engine answers', remedy: 'start one' };
    expect(testOutcome({ error }, test('a'), 'nights/3').disturbances).toEqual([
      { code: 'no-engine', sentence: 'No Docker engine answers.', remedy: 'start one', runs: 1 },
    ]);
  });
});

describe('earlier nights', () => {
  it('are read without damaged entries', () => {
    const directory = mkdtempSync(join(tmpdir(), 'raft-chaos-test-'));
    try {
      remember(directory, nightWith([batch('a', 3, [])]));
      appendFileSync(join(directory, 'history.jsonl'), '{"id":"4"}\nnull\n{"id":');
      expect(readPast(directory).map(({ id }) => id)).toEqual(['3']);
    } finally {
      rmSync(directory, { recursive: true, force: true });
    }
  });
});

describe('the folder of a night', () => {
  const directory = mkdtempSync(join(tmpdir(), 'raft-chaos-test-'));
  const plan = {
    ...{ ...facts, id: `test-${process.pid}`, seed: 7, runsOfTest: 4, shard: whole },
    ...{ budgetMs: 60_000, tests: [test('a')], options: {} },
  };
  const { folder } = createNight(directory, plan);
  afterAll(() => rmSync(directory, { recursive: true, force: true }));

  it('accepts more runs after a crash left an incomplete line', () => {
    appendBatch(folder, batch('a', 1, []));
    appendFileSync(join(folder, 'batches.jsonl'), '{"test":"a","pla');
    writeBatches(readNight(folder));
    appendBatch(folder, batch('a', 1, [], { place: 1 }));
    expect(readNight(folder).batches.map(({ place }) => place)).toEqual([0, 1]);
  });

  it('can only be used by one process at a time', async () => {
    const letGo = await holdNight({ folder, plan });
    await expect(holdNight({ folder, plan })).rejects.toThrow('is still under way in another process');
    letGo();
    (await holdNight({ folder, plan }))();
  });
});

describe('the list of known failures', () => {
  const directory = mkdtempSync(join(tmpdir(), 'raft-chaos-test-'));
  afterAll(() => rmSync(directory, { recursive: true, force: true }));

  it('can be read again, and malformed files are refused', () => {
    const ledger = join(directory, 'failures.json');
    const night = nightWith([batch('a', 7, [failure('a', 1, 'lost')])]);
    const { failures } = afterNight([], night, true);
    writeLedger(ledger, failures);
    expect(readLedger(ledger)).toEqual(failures);
    const noList = 'is not a list of failures';
    for (const text of ['', '<<<<<<< HEAD', '{"format":1,"failures":[{"command":"raft-chaos run"}]}']) {
      writeFileSync(ledger, text);
      expect(() => readLedger(ledger)).toThrow(noList);
    }
    expect(() => readLedger(directory)).toThrow('cannot read');
  });

  it('and the history are checked for write access before a night starts', () => {
    const nights = join(directory, 'nights');
    checkMemory(nights, join(nights, 'failures.json'));
    expect(readdirSync(nights)).toEqual([]);
    expect(() => checkMemory(nights, join(directory, 'missing', 'failures.json'))).toThrow('cannot write');
    mkdirSync(join(nights, 'history.jsonl'));
    expect(() => checkMemory(nights, join(directory, 'failures.json'))).toThrow('is a directory');
  });
});

describe('triage', () => {
  it('groups runs with the same cause, whatever the consequences', () => {
    const { groups, valid, summary } = nightWith([
      batch('a', 7, [failure('a', 1, 'lost', 'no-recovery'), failure('a', 2, 'lost', 'stale-read')]),
      batch('b', 19, [failure('b', 3, 'stale-read')]),
      batch('b', 0, [failure('b', 4, 'node-crash', 'no-recovery')]),
    ]);
    expect(valid).toBe(false);
    expect(groups.map(({ fingerprint, tests, runs }) => [fingerprint, tests, runs.length])).toEqual([
      ['redis register: lost', ['a', 'b'], 3],
      ['redis register: node-crash', ['b'], 1],
    ]);
    expect(groups[0]?.rate).toMatchObject({ test: 'a', failed: 2, runs: 9 });
    expect(summary).toBe(
      '2 failures: lost in redis register (2 of 9 runs) and node-crash in redis register (1 of 21 runs). 1 planned test had no run.',
    );
  });

  it('names a group after the broken rule of Raft, even if consequences are more frequent', () => {
    const runs = [failure('a', 1, 'lost', 'log-matching'), failure('a', 2, 'lost', 'log-matching', 'commit-majority')];
    const { groups } = nightWith([batch('a', 6, runs)]);
    expect(groups.map(({ fingerprint, runs }) => [fingerprint, runs.length])).toEqual([
      ['redis register: log-matching', 2],
    ]);
  });

  it('separates two broken rules of Raft with the same consequences', () => {
    const runs = [
      failure('a', 1, 'commit-majority', 'nonlinearizable'),
      failure('a', 2, 'log-matching', 'commit-majority', 'nonlinearizable'),
      failure('a', 3, 'nonlinearizable'),
    ];
    const { groups } = nightWith([batch('a', 7, runs)]);
    expect(groups.map(({ fingerprint, kind, runs }) => [fingerprint, kind, runs.length])).toEqual([
      ['redis register: commit-majority', 'commit-majority', 1],
      ['redis register: log-matching', 'log-matching', 1],
      ['redis register: nonlinearizable', 'nonlinearizable', 1],
    ]);
  });

  it('makes a single group for a planted bug', () => {
    const runs = [failure('planted', 1, 'lost'), failure('planted', 2, 'no-recovery')];
    expect(nightWith([batch('planted', 0, runs)]).groups.map(({ fingerprint }) => fingerprint)).toEqual([
      'redis register: lost-ack',
    ]);
  });

  it('finds the first night of a failure, even if its kind has changed', () => {
    const earlier = (id: string, fingerprints: readonly string[]): PastNight => ({
      ...remembered(nightWith([])),
      ...{ id, commit: `c${id}` },
      groups: fingerprints.map((fingerprint) => ({ fingerprint, failed: 1, runs: 9 })),
    });
    const past = [earlier('0', []), earlier('1', []), earlier('2', ['redis register: stale-read'])];
    const { groups } = nightWith([batch('a', 7, [failure('a', 1, 'lost', 'stale-read')])], past);
    expect(groups[0]).toMatchObject({
      fingerprint: 'redis register: stale-read',
      first: { commit: 'c2' },
      lastWithout: { commit: 'c1' },
    });
  });

  it('separates disturbances from failures, and never calls an unjudged test valid', () => {
    const busy = { code: 'busy-machine', sentence: 'Timers were late.', remedy: null, runs: 1 };
    const disturbed = batch('b', 0, [], { disturbances: [busy] });
    const night = nightWith([batch('a', 3, []), disturbed, disturbed]);
    expect(night).toMatchObject({
      valid: 'unknown',
      groups: [],
      summary: '1 test could not be judged. Timers were late. 1 planned test had no run.',
    });
    expect(night.disturbances).toEqual([{ ...busy, runs: 2, tests: ['b'] }]);
    expect(nightWith([batch('a', 3, []), disturbed, batch('b', 1, [])]).valid).toBe(true);
    expect(nightWith([]).valid).toBe('unknown');
  });

  it('reports the number of tests without a run', () => {
    const { valid, summary, untried } = nightWith([batch('a', 1, [])]);
    expect({ valid, summary }).toEqual({
      valid: true,
      summary: 'The only run kept its promises. 2 planned tests had no run.',
    });
    expect(untried).toEqual(['b', 'planted']);
  });

  it('reports that the night was stopped early', () => {
    const summaryOf = (batches: readonly BatchRecord[]): string =>
      triage({ ...facts, wasStopped: true }, [test('a')], batches, []).summary;
    expect(summaryOf([batch('a', 3, [])])).toBe(
      'All 3 runs of 1 test kept their promises. The night was stopped before its end.',
    );
    expect(summaryOf([])).toBe('No run was made. The night was stopped before its end.');
    expect(triage({ ...facts, wasStopped: true }, [test('a')], [batch('a', 3, [])], []).valid).toBe('unknown');
  });

  it('names the parts that are missing from a merged night', () => {
    const merged = (missingParts: readonly string[]) =>
      triage({ ...facts, missingParts }, [test('a')], [batch('a', 3, [])], []).summary;
    expect(merged(['2/4'])).toMatch(/promises\. Part 2\/4 of the night is missing\.$/);
    expect(merged(['2/4', '3/4'])).toMatch(/The parts 2\/4 and 3\/4 of the night are missing\.$/);
    expect(triage({ ...facts, missingParts: ['2/4'] }, [test('a')], [batch('a', 3, [])], []).valid).toBe('unknown');
  });

  it('repeats a known failure, and keeps its rate from the earlier night', () => {
    const { failures } = afterNight([], nightWith([batch('a', 10, [failure('a', 1, 'lost')])]), true);
    const again = test('known failure redis register: lost, seed 1', { seed: 1 });
    const runs = [failure(again.name, 1, 'lost')];
    const night = triage(facts, [again, test('a')], [batch(again.name, 0, runs), batch('a', 9, [])], []);
    expect(night.groups).toHaveLength(1);
    expect(afterNight(failures, night, true).failures).toEqual(failures);
  });

  it('counts a failure as fixed after enough valid runs', () => {
    const night = nightWith([batch('a', 10, [failure('a', 1, 'lost'), failure('a', 2, 'lost')])]);
    const { failures } = afterNight([], night, true);
    expect(failures).toMatchObject([{ test: 'a', command: 'raft-chaos run --seed 1', cleanRuns: 0 }]);
    const needed = failures[0]?.cleanRunsNeeded ?? 0;
    // The lowest likely rate for 2 failures in 12 runs is 4.7 %.
    expect(needed).toBe(96);
    // An interrupted night does not count its runs, because they are counted when it is resumed.
    expect(afterNight(failures, nightWith([batch('a', needed, [])]), false).failures).toEqual(failures);
    const better = afterNight(failures, nightWith([batch('a', needed - 1, [])]), true);
    expect(better).toMatchObject({ failures: [{ cleanRuns: needed - 1 }], mended: [] });
    expect(afterNight(better.failures, nightWith([batch('a', 1, [])]), true)).toMatchObject({
      failures: [],
      mended: [{ cleanRuns: needed }],
    });
  });
});
