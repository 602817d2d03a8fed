import { expect, it } from 'vitest';
import { simulateRun } from '../../../src/controller/simulation.ts';
import { specOf } from '../../support/spec.ts';

/** A run of 10 s, which needs 20 successes. */
async function runWith(nemesis: string) {
  const spec = specOf({ backend: 'sim', nodeCount: 3, timeLimitMs: 10_000, rate: 10, nemeses: [nemesis] }, 1);
  const { results, operations } = await simulateRun(spec);
  return { valid: results.valid, isExtended: operations.find(({ f }) => f === 'recovery')!.time! > 10.1e9 };
}

it.each([
  ['enough', 'at=4:for=6', { valid: true, isExtended: false }],
  ['too few', 'at=1:for=9', { valid: true, isExtended: true }],
  ['no', 'at=0:for=10', { valid: 'unknown', isExtended: false }],
])('a simulation with %s successes at its time limit', async (_, schedule, expected) => {
  expect(await runWith(`kill:target=all:${schedule}`)).toEqual(expected);
});
