import { describe, expect, it } from 'vitest';
import { ChaosError } from '../../../src/base/errors.ts';
import { buildOverview } from '../../../src/checker/overview.ts';
import type { Results } from '../../../src/checker/verdict.ts';
import type { RunSpec } from '../../../src/controller/spec/run-spec.ts';
import type { RunRecord } from '../../../src/runner/many/record.ts';
import { outcomeOf, outcomeOfFailure, withStoredRun } from '../../../src/runner/many/record.ts';
import { reproduceCommand } from '../../../src/runner/many/report/format.ts';
import type { Ending, RunPlan } from '../../../src/runner/many/summarize.ts';
import { toPastNightly } from '../../../src/runner/many/summarize.ts';
import type { PastNightly } from '../../../src/runner/many/summary.ts';
import type { TestCase } from '../../../src/runner/many/test-case.ts';
import { failedResult } from '../../../src/runner/reported-run.ts';
import type { CheckedRun } from '../../../src/runner/run-result.ts';
import { lostRun } from '../../report/fixture-run.ts';
import { signatureOf } from '../nightly/report/fixtures.ts';
import { planOf, recordOf, recordsOf, summaryOf, testOf, undecided } from './records.ts';

const seedsOf = (records: readonly RunRecord[], change: Partial<TestCase> = {}) =>
  summaryOf(records, planOf([testOf('a', { backend: 'sim', seedCount: records.length, ...change })]));

const threeTests = [testOf('a'), testOf('b'), testOf('planted', { bug: 'lost-ack' })];
const nightOf = (records: readonly RunRecord[], plan: Partial<RunPlan & Ending> = {}, nights: PastNightly[] = []) =>
  summaryOf(records, planOf(threeTests, plan), { nights, failures: [] });

describe('the outcome of a run', () => {
  const { results, test } = lostRun();
  const outcome = (change: Partial<Results>, spec: Partial<RunSpec> = {}) =>
    outcomeOf(
      { ...test.options, ...spec },
      { ...results, ...change },
      { signatures: [], loggedErrors: [], milestones: [], rareStates: [] },
    );
  const fault = (nemesis: string, effective: boolean) => {
    return { nemesis, description: '', startTime: 0, effective, evidence: [], operations: [] };
  };

  it.each([
    ['dead', 10, true],
    ['stuck', 10, true],
    ['decided', 10, true],
    ['decided', 80, false],
    ['shortage', 10, false],
  ])('says whether a failure cost it most faults: %s after %d of 100 s', (topic, seconds, isEarly) => {
    const warnings = [{ kind: 'behaviour', sentence: 'the load ended early', topic }] as const;
    const faults = [{ ...fault('kill', true), startTime: seconds * 1e9 }];
    const spec = { timeLimitMs: 100_000 };
    expect('endedEarlyAfter' in outcome({ valid: false, warnings, faults, findings: [] }, spec)).toBe(isEarly);
  });

  it('gives a short reason if the machine was too busy', () => {
    const stats = { ...buildOverview([]).calls.summarize(), machineTooBusyNs: 31.2e9 };
    const { noVerdict } = outcome({ valid: 'unknown', stats, faults: [] });
    expect(noVerdict).toMatchObject({ code: 'busy-machine', sentence: expect.stringContaining(' 32 s ') });
  });

  it.each([
    [9, 'no-effect'],
    [0, 'no-verdict'],
  ])('without an effective fault, and with %i successes, is %s', (succeeded, code) => {
    const sanity = { valid: 'unknown', reason: '', anomalies: [], stats: { succeeded } } as const;
    const { noVerdict } = outcome({ valid: 'unknown', faults: [fault('partition', false)], checkers: { sanity } });
    expect(noVerdict?.code).toBe(code);
  });

  it.each(['errors', 'hangs'])('is suspect if the check %s has no verdict', (name) => {
    const checkers = { [name]: { valid: 'unknown', reason: '', anomalies: [] } } as const;
    expect(outcome({ valid: 'unknown', checkers }).noVerdict?.code).toBe('suspected');
  });

  it('names the targets of faults, and the faults that the user asked for in vain', () => {
    const given = { ...test.options.given, nemeses: [{ name: 'clock', options: {} }] };
    const nemeses = [{ name: 'partition', options: { nodes: 'db' } }];
    const faults = [fault('partition', false), fault('kill', true), fault('kill', false)];
    expect(outcome({ faults, hardCases: [] }, { scenario: 'random', nemeses, given })).toMatchObject({
      effects: { clock: false, 'partition (db)': false, kill: true },
      reached: expect.arrayContaining(['fault: kill']),
      missed: ['fault: partition'],
    });
  });

  it('has the error that ended it', () => {
    const error = new ChaosError('no-engine', 'no Docker engine answers', { remedy: 'start one' });
    const noVerdict = { code: 'no-engine', sentence: 'No Docker engine answers.', remedy: 'start one', status: 255 };
    expect(outcomeOfFailure(failedResult(error, 1)).noVerdict).toEqual(noVerdict);
  });
});

describe('faults without an effect', () => {
  const killed = recordOf('a', { effects: { kill: true } });
  const unaffected = recordOf('a', { ...undecided('no-effect'), seed: 2, effects: { partition: false } });

  it.each([
    ['only other faults affect the system', true, [killed, unaffected]],
    ['no fault affects it', 'unknown', [unaffected]],
    ['other partitions affect it', 'unknown', [{ ...killed, effects: { partition: true } }, unaffected]],
    ['another check has no verdict', 'unknown', [killed, { ...unaffected, ...undecided() }]],
  ] as const)('if %s, valid is %s', (_, valid, records) => {
    expect(seedsOf(records).valid).toBe(valid);
  });

  it('cause a warning for one dependency, although others are affected', () => {
    const database = { ...killed, effects: { 'partition (db)': true }, reached: ['fault: partition'] };
    expect(seedsOf([database, { ...unaffected, effects: { 'partition (cache)': false } }])).toMatchObject({
      valid: true,
      warnings: [
        'no partition (cache) fault took effect (1 run, such as seed 2)',
        expect.stringMatching(/^not counted/),
      ],
    });
  });

  it.each([
    [{}, true],
    [{ nemesis: 'kill,partition' }, 'unknown'],
  ])('in containers with the options %j leave valid %s', (options, valid) => {
    const summary = nightOf([killed, unaffected, unaffected, unaffected], { tests: [testOf('a', { options })] });
    expect(summary).toMatchObject({
      valid,
      warnings: expect.arrayContaining([expect.stringMatching(/no partition.*3 runs/)]),
    });
  });
});

describe('consecutive seeds', () => {
  it('do not make up for one run with an unexplained timeout or hang', () => {
    expect(seedsOf([...recordsOf('a', 99), recordOf('a', undecided('suspected'))]).valid).toBe('unknown');
  });

  it.each([
    [98, ['set', 'bank'], true],
    [8, ['set', 'set'], 'unknown'],
    [98, ['bank', 'bank'], 'unknown'],
  ])('with %i valid runs, and unknown ones of %j, leave valid %s', (count, workloads, valid) => {
    const others = workloads.map((workload) => recordOf('a', { ...undecided(), workload }));
    expect(seedsOf([...recordsOf('a', count), ...others]).valid).toBe(valid);
  });

  it('have no verdict if one is missing, or if an error ended one', () => {
    expect(seedsOf(recordsOf('a', 99), { seedCount: 100 }).summary).toMatch(/^Only 99 of 100 seeds/);
    const failed = recordOf('a', undecided('no-image', 'No image.', 255));
    expect(seedsOf([...recordsOf('a', 99), failed], { backend: 'docker' }).valid).toBe('unknown');
  });

  it.each([
    ['docker', 'busy-machine', 'unknown'],
    ['docker', 'no-verdict', 'unknown'],
    ['sim', 'no-verdict', true],
    ['sim', 'too-slow', 'unknown'],
    ['sim', 'an-abort-of-a-new-kind', 'unknown'],
  ] as const)('in %s, if the only run of a scenario has the code %s, leave valid %s', (backend, code, valid) => {
    const unchecked = recordOf('a', { ...undecided(code), scenario: 'dense' });
    expect(seedsOf([...recordsOf('a', 19), unchecked], { backend }).valid).toBe(valid);
  });

  it('group failures without states, also those of an inline system', () => {
    const failure = { valid: false, signatures: [signatureOf('loss')], command: "runChaos({ system: '<mine>' })" };
    const { summary, failures } = seedsOf(recordsOf('a', 2, failure), { seedCount: 9 });
    expect([summary, failures.map(reproduceCommand)]).toEqual(['1 failure.', [failure.command]]);
  });

  it('count warnings by their topic, and keep others apart even if only a number differs', () => {
    const { warnings } = seedsOf([
      recordOf('a', { warnings: [{ topic: 'damage', sentence: 'n1 is down' }, { sentence: 's3 has no stub' }] }),
      recordOf('a', { warnings: [{ topic: 'damage', sentence: 'n2 is mute' }, { sentence: 'ec2 has no stub' }] }),
    ]);
    expect(warnings.map((warning) => /\((\d)/.exec(warning)?.[1])).toEqual(['2', '1', '1']);
  });
});

describe('a nightly run', () => {
  it('does not let other workloads make up for one that has no verdict', () => {
    const valid = recordsOf('a', 9, { workload: 'bank' });
    expect(nightOf([...valid, ...recordsOf('a', 1, undecided())]).valid).toBe(true);
    expect(nightOf([...valid, ...recordsOf('a', 2, undecided())]).valid).toBe('unknown');
    expect(nightOf([...valid, recordOf('a', undecided('no-image', '', 255))]).valid).toBe('unknown');
  });

  it('counts the faults that took effect, and remembers them for seven nightly runs', () => {
    const nightly = (effect: 'reached' | 'missed', past: PastNightly[] = []) =>
      nightOf([recordOf('a', { [effect]: ['fault: kill'] })], {}, past);
    const [reached, missed] = [nightly('reached'), nightly('missed')];
    expect(reached.coverage[0]).toMatchObject({ name: 'kill', docker: 1, sim: 0 });
    expect(missed.notTested).toEqual([expect.stringMatching(/^kill faults/)]);

    const after = (nights: number) =>
      nightly('missed', [reached, ...Array.from({ length: nights - 1 }, () => missed)].map(toPastNightly));
    expect([6, 7].map((nights) => after(nights).coverage[0]?.reachedRecently)).toEqual([true, false]);
  });

  it('separates inconclusive runs from failures, and never passes a test without a verdict', () => {
    const busy = recordOf('b', undecided('busy-machine', 'Timers were late.'));
    expect(nightOf([...recordsOf('a', 3), busy, busy])).toMatchObject({
      valid: 'unknown',
      summary: expect.stringMatching(/^1 test had no verdict\. .*Timers were late\.$/),
      failures: [],
      inconclusive: [{ code: 'busy-machine', runs: 2, tests: ['b'] }],
    });
    expect(nightOf([...recordsOf('a', 3), busy, recordOf('b')]).valid).toBe(true);
    expect(nightOf([]).valid).toBe('unknown');
  });

  it('advises a larger budget only for the scenarios that had no turn', () => {
    const times = { timeLimitMs: 1, durationMs: 1, maxExtensionMs: 0, seeds: { first: 1, step: 1 } };
    const queue = ['standard', 'crash-points', 'pauses'].map((scenario) => ({ workload: 'set', scenario, ...times }));
    // The second run fell back on the standard scenario.
    const { notTested } = summaryOf(recordsOf('a', 2), planOf([testOf('a', { queue })]));
    expect(notTested).toContain('the scenario pauses; raise the budget');
  });

  it('names the faults that `survives` kept from every run, although each run names others', () => {
    const records = [
      recordOf('a', { index: 0, unlistedFaults: ['clock', 'restart'] }),
      recordOf('a', { index: 1, unlistedFaults: ['network', 'restart'], reached: ['fault: clock'] }),
    ];
    const { notTested } = summaryOf(records, planOf([testOf('a')]));
    expect(notTested).toEqual(['faults that the system does not list in "survives" (restart, network)']);
  });

  it('reports the number of tests without a run', () => {
    expect(nightOf([recordOf('a')])).toMatchObject({
      valid: true,
      summary: 'The only run passed.',
      warnings: ['2 tests did not run'],
      skippedTests: ['b', 'planted'],
    });
  });

  it.each([
    [{ wasInterrupted: true }, 3, 'The nightly run was cut short. All 3 runs passed.'],
    [{ wasInterrupted: true }, 0, 'The nightly run was cut short. No runs were executed.'],
    [{ missingShards: ['2/4', '3/4'] }, 3, 'Missing shards: 2/4 and 3/4. All 3 runs passed.'],
  ])('is unknown with %j', (plan, count, summary) => {
    expect(nightOf(recordsOf('a', count), plan)).toMatchObject({ valid: 'unknown', summary });
  });

  it.each([
    { valid: 'unknown', warnings: 1, invalid: 0 },
    { valid: false, warnings: 0, invalid: 1 },
  ] as const)('does not lose a run that the deadline has stopped: %j', ({ valid, warnings, invalid }) => {
    const record = recordOf('a', { valid, command: 'raft-chaos run --seed 9' });
    const run = {
      interrupted: true,
      folder: '/night/runs/late',
      signatures: [],
      findings: [],
      status: 2,
    } as unknown as CheckedRun;
    const night = nightOf([...recordsOf('a', 3), { ...record, ...withStoredRun(record, run, '/night') }]);
    expect(night.warnings.filter((warning) => /runs\/late.*--seed 9/.test(warning))).toHaveLength(warnings);
    expect(night.tests[0]?.counts).toEqual({ valid: 3, invalid, inconclusive: 0 });
  });

  it('is unknown if a test stops working, however often it has passed', () => {
    const broken = recordOf('a', undecided('no-engine', 'Docker is gone.', 255));
    const inTurn = [1, 2, 3].map((hour) => ({ ...broken, startedAt: `2026-12-19T0${hour}:00:00.000Z` }));
    expect(nightOf([...recordsOf('a', 9), ...inTurn.slice(1)]).valid).toBe(true);
    expect(nightOf([...recordsOf('a', 9), ...inTurn])).toMatchObject({
      valid: 'unknown',
      summary: expect.stringMatching(/^[^.]*Docker is gone/),
    });
  });

  it('is unknown if only simulations have run, and warns of known failures that were not retested', () => {
    const plan = { tests: [testOf('a'), testOf('swarm', { backend: 'sim' })], warnings: ['no password'] };
    expect(nightOf(recordsOf('swarm', 9), plan)).toMatchObject({
      valid: 'unknown',
      warnings: expect.arrayContaining(['no password']),
    });
  });
});
