import { afterAll, describe, expect, it } from 'vitest';
import type { SwarmRun } from '../../src/search/swarm/worker.ts';
import { createPool, runsOf } from './swarm.fixtures.ts';

describe('a swarm', () => {
  const sharedPool = createPool();
  afterAll(() => sharedPool.close());

  it('only fails the run whose process dies', async () => {
    const { runs, verified } = await runsOf(12, true, { sharedPool });
    expect(runs.map(({ options }) => options.seed)).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12]);
    expect(runs.filter(({ valid }) => valid === null).map(({ options }) => options.seed)).toEqual([5]);
    expect(runs.filter(({ valid }) => valid === false).map(({ options }) => options.seed)).toEqual([9]);
    expect(verified).toBe(1);
  });

  it('stops at the first failure unless keepGoing is set', async () => {
    const { runs } = await runsOf(1000, false);
    expect(runs.some(({ valid }) => valid !== true)).toBe(true);
    expect(runs.length).toBeLessThan(50);
  });

  it('executes the cheapest runs first', async () => {
    const { ended } = await runsOf(50, true, { firstSeed: 100, sharedPool });
    const operations = ended.map(({ options }) => (options.rate * options.timeLimitMs) / 1000);
    const sum = (numbers: readonly number[]): number => numbers.reduce((total, one) => total + one, 0);
    expect(2 * sum(operations.slice(0, 25))).toBeLessThan(sum(operations.slice(25)));
  });

  it('fails a run whose rerun differs', async () => {
    const { runs } = await runsOf(51, true, { sharedPool });
    expect(runs[50]?.valid).toBe(null);
    expect(runs[50]?.summary).toMatch(
      /^nondeterministic run: .* first differ at operation 1: {"f":"read","value":"51 /,
    );
  });

  it('reports the first extra operation of a longer rerun', async () => {
    const { runs } = await runsOf(1, true, { firstSeed: 151 });
    expect(runs[0]?.summary).toMatch(
      /first differ at operation \d+: (none and \{"f":"read"\}|\{"f":"read"\} and none)$/,
    );
  });

  it('does not compare a rerun that did not finish', async () => {
    const { runs, verified } = await runsOf(1, true, { firstSeed: 2001 });
    expect(runs).toMatchObject([{ valid: null, summary: expect.stringContaining('out of luck') }]);
    expect(verified).toBe(0);
  });

  it('gives every second run the options of one that reached a rare state', async () => {
    const { runs } = await runsOf(400, true, { firstSeed: 100, sharedPool });
    // The fake worker reports a rare state for clusters of seven nodes, one of twelve possible
    // sizes.
    const isLargeCluster = ({ options }: SwarmRun): boolean => options.nodes.length === 7;
    expect(runs.slice(0, 50).filter(isLargeCluster).length).toBeLessThan(12);
    const later = runs.slice(200);
    expect(later.filter(isLargeCluster).length).toBeGreaterThan(later.length / 3);
    expect(later.filter(isLargeCluster).length).toBeLessThan((2 * later.length) / 3);
    const { runs: reruns } = await runsOf(400, true, { firstSeed: 100, sharedPool });
    expect(reruns.map(({ options }) => options.nodes.length)).toEqual(runs.map(({ options }) => options.nodes.length));
  });

  it('kills a process that is in an infinite loop', async () => {
    const { runs } = await runsOf(1, true, { firstSeed: 2000, runTimeoutMs: 100 });
    expect(runs).toMatchObject([{ valid: null, summary: 'the run timed out' }]);
  });
});
