import { expect, it } from 'vitest';
import { digestOf } from '../../src/report/digest.ts';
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
    const run = validRun(1);
    const anomalies = kinds.map((kind) => ({ kind, sentence: '', operations: [] }));
    const check = { valid, reason: '', anomalies, stats: { acknowledged: 9, nodes: 3, endReads: 9, missing } };
    const { checks } = digestOf({ ...run, results: { ...run.results, checkers: { 'total-order': check } } });
    expect(checks.map(({ name }) => name)).toEqual(['total-order', 'linearizability', 'convergence']);
    expect(checks.map(({ outcome }) => outcome)).toEqual(outcomes);
  },
);
