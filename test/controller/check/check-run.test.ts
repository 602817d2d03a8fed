import { expect, it } from 'vitest';
import { checkRun } from '../../../src/controller/check/check-run.ts';
import { simulateRun } from '../../../src/controller/simulation.ts';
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
