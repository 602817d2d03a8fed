import { expect, it } from 'vitest';
import { requestsOf } from '../../src/checker/health/failed-requests.ts';
import { atEachFinalState } from '../../src/checker/health/final-restart.ts';
import { disruptionTest } from '../../src/checker/health/outages.ts';
import type { CheckerResult } from '../../src/checker/verdict.ts';
import { describeNotTested, digestOf } from '../../src/report/digest.ts';
import { renderJunit } from '../../src/report/junit.ts';
import { renderSummary } from '../../src/report/summary.ts';
import { specOf } from '../support/spec.ts';
import { validRun } from './fixture-run.ts';

it('suggests a command for the same system and workload, with other faults and seeds', () => {
  const run = validRun(1);
  const after = (flags: string) => digestOf({ ...run, test: { ...run.test, command: `raft-chaos run ${flags}` } });
  const { nextCommand } = after('--workload register --nemesis kill --nodes 3 --seed 1 --kubernetes kind/test');
  expect(nextCommand).toMatch(/--workload register .*--nodes 3 --kubernetes kind\/test/);
  expect(nextCommand).not.toMatch(/--nemesis|--seed /);
  expect(after('--seed 1').nextCommand).not.toContain('--nodes');
  expect(after('--seed 1 --config none').nextCommand).toContain('--config none');
});

it('says which untested faults no seed would inject', () => {
  const run = validRun(1);
  const options = { ...run.test.options, system: { ...run.test.options.system, unlistedNemeses: ['disk', 'clock'] } };
  expect(digestOf({ ...run, test: { ...run.test, options } }).notTested).toContain(
    'faults that the system does not list in "survives" (disk, clock)',
  );
});

function totalOrder(valid: CheckerResult['valid'], kinds: readonly string[], missing = 0): CheckerResult {
  const anomalies = kinds.map((kind) => ({ kind, sentence: '', operations: [] }));
  return { valid, reason: 'the reason', anomalies, stats: { acknowledged: 9, nodes: 3, endReads: 9, missing } };
}

function linesOf(check: CheckerResult) {
  const run = validRun(1);
  return digestOf({ ...run, results: { ...run.results, checkers: { 'total-order': check } } }).checks;
}

it.each([
  [true, [], 0, [true, true, true]],
  ['unknown', [], 0, ['unknown', 'unknown', 'unknown']],
  [false, ['lost'], 0, [false, 'unknown', 'unknown']],
  [false, ['stale-read'], 0, [true, false, true]],
  [false, ['stale-read'], 5, ['unknown', false, 'unknown']],
  [false, ['not-converged'], 5, ['unknown', 'unknown', false]],
] as const)(
  'lists the same guarantees if the verdict is %s, with %j and %i unread',
  (valid, kinds, missing, outcomes) => {
    const checks = linesOf(totalOrder(valid, kinds, missing));
    expect(checks.map(({ name }) => name)).toEqual(['total-order', 'linearizability', 'convergence']);
    expect(checks.map(({ outcome }) => outcome)).toEqual(outcomes);
  },
);

it.each([
  [['stale-read'], 0, [true, false, true]],
  [['stale-read', 'lost'], 0, [false, false, 'unknown']],
  [['stale-read'], 5, ['unknown', false, 'unknown']],
])('passes only what also held after the final restart, with %j and %i unread', (kinds, missing, outcomes) => {
  const check = atEachFinalState(
    (history) => (history.length === 0 ? totalOrder(false, ['stale-read']) : totalOrder(false, kinds, missing)),
    false,
  );
  const result = check([{ index: 0, type: 'invoke', process: 'nemesis', f: 'final-restart', value: ['n1'] }]);
  expect(linesOf(result).map(({ outcome }) => outcome)).toEqual(outcomes);
});

it('gives the reason for an unknown verdict once', () => {
  expect(linesOf(totalOrder('unknown', [])).filter(({ text }) => text === 'the reason')).toHaveLength(1);
});

it('names the untested kinds of faults together', () => {
  const gaps = { notTested: ['snapshots'], untestedFaults: ['pause', 'kill'] };
  expect(describeNotTested(gaps)).toBe('snapshots; pause and kill faults under load');
});

it('suggests as many seeds as run all scenarios', () => {
  const run = validRun(1);
  const test = { ...run.test, scenarioPeriod: 9, options: specOf({ backend: 'docker' }, 1) };
  expect(digestOf({ ...run, test }).nextCommand).toMatch(/--seeds 9$/);
});

const passed = { valid: true, reason: '', anomalies: [] };

it.each([
  [{ 'total-order': totalOrder(true, []) }, /^9 messages, none lost or reordered, /],
  [{ replicas: passed, bank: passed, crashes: passed }, /^The bank check passed on /],
  [{ bank: { ...passed, untested: true }, crashes: passed }, /results were not checked/],
])('claims only what was checked, and has the checks of JUnit and the summary: %#', (checkers, expected) => {
  const base = validRun(1);
  const run = { ...base, results: { ...base.results, checkers } };
  const { headline, checks } = digestOf(run);
  const names = checks.map(({ name }) => name);
  expect(headline).toMatch(expected);
  expect(renderJunit(run).match(/(?<=name="check )[\w-]+/g)).toEqual(names);
  expect(renderSummary(run).match(/(?<=^- . \*\*)[\w-]+/gm)).toEqual(names);
});

it('explains an error only by an effective fault at its time, or by the final restart', () => {
  const { results, operations } = validRun();
  const fault = { ...results.faults[0]!, startTime: 5e9, endTime: 6e9, effective: true };
  const faults = [fault, { ...fault, startTime: 10e9, endTime: 12e9, effective: false }];
  const restart = {
    index: 0,
    time: 20e9,
    type: 'invoke',
    process: 'nemesis',
    f: 'final-restart',
    value: ['n1'],
  } as const;
  // A service that was shut down gracefully is restarted twice.
  const recovery = { ...restart, index: 1, time: 22e9, type: 'info', f: 'recovery', value: null } as const;
  const history = [restart, recovery, { ...restart, index: 2, time: 30e9 }];
  const isExplained = disruptionTest({ ...results, faults, outages: [] }, history);
  const request = requestsOf(operations).next().value!;
  const explained = [1, 5, 7, 9, 11, 21, 25, 31].filter((s) =>
    isExplained({ ...request, beginNs: s * 1e9, endNs: s * 1e9 }),
  );
  expect(explained).toEqual([5, 7, 21, 31]);
});
