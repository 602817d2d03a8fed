import { describe, expect, it } from 'vitest';
import { simulateRun } from '../../../src/controller/simulation.ts';
import { specOf, type TestRequest } from '../../support/spec.ts';
import { bugs, removals, setUp, testBugs, transfers } from './availability.fixtures.ts';

setUp();

describe('a bug that affects only availability is found in one run', () => {
  testBugs(bugs.slice(0, 1));
});

describe('the unmodified library returns no error', () => {
  const run = async (overrides: Partial<TestRequest>) => {
    const options = { backend: 'sim', timeLimitMs: 5000, rate: 200, ...overrides } as const;
    return await simulateRun(specOf({ ...options, latencyUs: { link: [1000, 5000], ...overrides.latencyUs } }, 1));
  };

  it('during leadership transfers', async () => {
    const { results, operations } = await run({ nemeses: [transfers] });
    expect(results.valid, results.summary).toBe(true);
    expect(operations.filter(({ process, error }) => process !== 'nemesis' && error !== undefined)).toEqual([]);
  });

  it.each<[string, Partial<TestRequest>]>([
    ['while leaders are removed', { nemeses: [removals] }],
    [
      'without cause, if leaders crash during a transfer',
      {
        nemeses: ['kill:target=leader:every=candidacy:for=0.05', 'transfer:hops=3:every=3:for=0.6'],
        timeLimitMs: 20_000,
        latencyUs: { link: [100, 20_000] },
      },
    ],
    [
      'with the smallest log files',
      { nemeses: ['kill:target=one:every=0.5:for=0.1'], systemOptions: { limits: 'segmentBytes=1024' }, rate: 20 },
    ],
    [
      'that counts as a violation, if the disks are too slow for its timeouts',
      { nemeses: [transfers], latencyUs: { sync: [1000, 200_000] } },
    ],
  ])('%s', async (_, overrides) => {
    const { results } = await run(overrides);
    expect(results.valid, results.summary).not.toBe(false);
  });
});
