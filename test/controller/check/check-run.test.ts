import { expect, it } from 'vitest';
import { defineInvariant } from '../../../src/checker/define-invariant.ts';
import { checkRun } from '../../../src/controller/check/check-run.ts';
import { simulateRun } from '../../../src/controller/simulation.ts';
import { packHistory } from '../../../src/controller/store/packed-history.ts';
import { getWorkload } from '../../../src/workload/workloads.ts';
import { specOf } from '../../support/spec.ts';

it('never calls a run valid if it has an event that cannot be read', async () => {
  const spec = specOf({ backend: 'sim', nemeses: [], timeLimitMs: 1000 }, 1);
  const { operations, results } = await simulateRun(spec);
  const verdictWithCrash = (value: unknown) =>
    checkRun(spec, [
      ...operations,
      { index: operations.length, type: 'info', process: 'nemesis', f: 'node-crash', value },
    ]).valid;

  expect(results.valid).toBe(true);
  expect(verdictWithCrash({ node: 'n1', exitCode: 1, output: '' })).toBe(false);
  expect(verdictWithCrash({ node: 1 })).toBe('unknown');
});

it("keeps both a user's checker and a general check of the same name", async () => {
  const spec = specOf({ backend: 'sim', nemeses: [], timeLimitMs: 1000 }, 1);
  const { operations, results } = await simulateRun(spec);
  const general = Object.keys(results.checkers).filter((name) => !(name in getWorkload(spec.workload.name).checkers));
  expect(general).toContain('progress');

  const violated = defineInvariant(() => [{ kind: 'cold', sentence: 'Cold.', calls: [] }]);
  const checkers = Object.fromEntries(general.map((name) => [name, violated]));
  const workload = { ...getWorkload(spec.workload.name), checkers };
  const checked = checkRun({ ...spec, workload: { ...spec.workload, module: './own.ts' } }, operations, { workload });
  for (const name of general) {
    expect([checked.checkers[name]?.valid, checked.checkers[`user-defined-${name}`]?.valid], name).toEqual([
      true,
      false,
    ]);
  }
});

it.each(['broadcast', 'register', 'append'])(
  'gives a packed history of %s the same results',
  { tags: 'integration' },
  async (workload) => {
    const spec = specOf({ backend: 'sim', workload, nemeses: ['kill:every=7s:for=1s'], timeLimitMs: 9000 }, 1);
    const { operations: correct } = await simulateRun(spec);
    const timedOut = { type: 'info', error: { code: 'timeout', message: 'timed out' } } as const;
    const stalled = correct.map((each) => (each.type === 'ok' && each.time! > 2e9 ? { ...each, ...timedOut } : each));

    for (const history of [correct, stalled]) {
      const results = checkRun(spec, history);
      expect(results.valid === true).toBe(history === correct);
      expect(checkRun(spec, packHistory(history))).toEqual(results);
    }
  },
);
