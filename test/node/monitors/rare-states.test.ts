// @module-tag slow

import { expect, it } from 'vitest';
import { simulateRun } from '../../../src/controller/simulation.ts';
import { allRareStates } from '../../../src/node/monitors/rare-states.ts';
import { specOf, type TestRequest } from '../../support/spec.ts';

const reachedBy = async (overrides: Partial<TestRequest>, seed = 1) => {
  const options = specOf({ backend: 'sim', nodeCount: 3, timeLimitMs: 3000, nemeses: [], ...overrides }, seed);
  return (await simulateRun(options)).reachedStates;
};

it('are not reached without faults and small limits', async () => {
  expect(await reachedBy({ systemOptions: { 'snapshot-every': 'never' } })).toEqual([]);
});

it('include a restart after a torn write', async () => {
  const nemeses = ['power:target=all:call=2:every=0.6:for=0.1'];
  const request = { nemeses, systemOptions: { padding: '30000' }, timeLimitMs: 20_000, rate: 30 };
  // Whether a power cut tears a write is a matter of luck.
  const reached = [];
  for (const seed of [1, 2, 3, 4]) {
    reached.push(...(await reachedBy(request, seed)));
  }
  expect(reached).toContain('a node that dropped a torn write appends entries and restarts again');
});

it('are reached with faults and small limits, and listed in order', async () => {
  const reached = await reachedBy({
    systemOptions: { limits: 'segmentBytes=2000,maxInflightMessages=1', 'snapshot-every': '10' },
    nemeses: ['kill:every=1:for=0.5'],
  });
  expect(reached).toEqual(allRareStates.filter((state) => reached.includes(state)));
  expect(reached).toEqual(
    expect.arrayContaining([
      'a leader reaches the in-flight message limit',
      'a node restarts from a snapshot',
      'a log segment is full',
    ]),
  );
});
