import { expect, test } from 'vitest';
import { requireMinSuccesses } from '../../../src/checker/health/min-successes.ts';

const requestedLoad = { seconds: 30, rate: 100, isMachineTooBusy: false };

test.each([
  ['few of many', 33, 335, requestedLoad, 'unknown'],
  ['a small share', 60, 2000, requestedLoad, 'unknown'],
  ['enough, though most fail', 146, 419, requestedLoad, true],
  ['few that all succeed, as their workload wants it', 12, 12, requestedLoad, true],
  ['few, for the machine was too busy for more', 30, 30, { ...requestedLoad, isMachineTooBusy: true }, 'unknown'],
  ['a short run', 63, 83, { ...requestedLoad, seconds: 4 }, true],
  ['a short run at a low rate', 3, 4, { seconds: 4, rate: 1, isMachineTooBusy: true }, true],
  ['next to nothing in a short run', 7, 300, { ...requestedLoad, seconds: 4 }, 'unknown'],
] as const)('%s: %i of %i', (_, answered, attempted, load, valid) => {
  const progress = { valid: true, reason: 'all is well', anomalies: [], stats: { attempted, answered } } as const;
  const result = requireMinSuccesses(progress, load);
  expect(result.valid).toBe(valid);
  if (valid === 'unknown') {
    expect(result.reason).toContain(`only ${answered} of ${attempted} operations sent under load succeeded in `);
  }
});
