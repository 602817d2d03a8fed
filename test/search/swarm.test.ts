import { isDeepStrictEqual } from 'node:util';
import { describe, expect, it } from 'vitest';
import { Interrupt } from '../../src/base/interrupt.ts';
import { BatchScheduler, type TestCase } from '../../src/nightly/scheduler.ts';
import { withPool } from '../../src/search/pool.ts';
import { drawSpec } from '../../src/search/swarm/draw.ts';
import { swarm } from '../../src/search/swarm/swarm.ts';
import type { SwarmRun } from '../../src/search/swarm/worker.ts';
import { isLong } from '../support/long.ts';
import { requestOf } from '../support/spec.ts';

/**
 * Runs a swarm with the fake worker, starting at seed 1. Returns the runs by seed (`runs`) and in
 * the order in which they ended (`ended`).
 */
async function runsOf(
  count: number,
  keepGoing: boolean,
  { firstSeed = 1, ...limit }: { readonly firstSeed?: number; readonly runTimeoutMs?: number } = {},
): Promise<{ runs: readonly SwarmRun[]; ended: readonly SwarmRun[]; verified: number }> {
  const runs: SwarmRun[] = [];
  let verified = 0;
  const runRequest = requestOf({ backend: 'sim' });
  await withPool(runRequest, (pool) =>
    swarm({
      runRequest,
      pool,
      firstSeed,
      ...limit,
      count,
      keepGoing,
      interrupt: new Interrupt(),
      onRun: (run) => void runs.push(run),
      onVerified: () => {
        verified++;
      },
      worker: new URL('./swarm-worker.mjs', import.meta.url),
    }),
  );
  return { runs: runs.toSorted((a, b) => a.options.seed - b.options.seed), ended: runs, verified };
}

describe('a swarm', () => {
  it('only fails the run whose process dies', async () => {
    const { runs, verified } = await runsOf(12, true);
    expect(runs.map(({ options }) => options.seed)).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12]);
    expect(runs.filter(({ valid }) => valid === null).map(({ options }) => options.seed)).toEqual([5]);
    expect(runs.filter(({ valid }) => valid === false).map(({ options }) => options.seed)).toEqual([9]);
    expect(verified).toBe(1);
  });

  it.runIf(isLong)('steers the runs of a nightly batch', async () => {
    const kind = { system: 'raft', workload: null, nemesis: null, nodes: null, bug: null };
    const test: TestCase = { ...kind, name: 'swarm', backend: 'sim', timeLimitMs: 5000, options: {} };
    const scheduler = new BatchScheduler([test], 1, Number.POSITIVE_INFINITY, { number: 1, count: 1 });
    const [, batch] = [0, 1].map(() => scheduler.next('sim', () => true));
    const { runs } = await runsOf(batch?.runs ?? 0, true, { firstSeed: batch?.firstSeed ?? 0 });
    const request = requestOf({ backend: 'sim' });
    const steered = runs.filter(({ options }) => !isDeepStrictEqual(options, drawSpec(request, options.seed)));
    expect(steered.length / runs.length).toBeGreaterThan(0.25);
    expect(steered.length / runs.length).toBeLessThan(0.5);
  });

  it('stops at the first failure unless keepGoing is set', async () => {
    const { runs } = await runsOf(1000, false);
    expect(runs.some(({ valid }) => valid !== true)).toBe(true);
    expect(runs.length).toBeLessThan(50);
  });

  it('executes the cheapest runs first', async () => {
    const { ended } = await runsOf(50, true, { firstSeed: 100 });
    const operations = ended.map(({ options }) => (options.rate * options.timeLimitMs) / 1000);
    const sum = (numbers: readonly number[]): number => numbers.reduce((total, one) => total + one, 0);
    expect(2 * sum(operations.slice(0, 25))).toBeLessThan(sum(operations.slice(25)));
  });

  it('fails a run whose rerun differs', async () => {
    const { runs } = await runsOf(51, true);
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
    const { runs } = await runsOf(400, true, { firstSeed: 100 });
    // The fake worker reports a rare state for clusters of seven nodes, one of twelve possible
    // sizes.
    const isLargeCluster = ({ options }: SwarmRun): boolean => options.nodes.length === 7;
    expect(runs.slice(0, 50).filter(isLargeCluster).length).toBeLessThan(12);
    const later = runs.slice(200);
    expect(later.filter(isLargeCluster).length).toBeGreaterThan(later.length / 3);
    expect(later.filter(isLargeCluster).length).toBeLessThan((2 * later.length) / 3);
    const { runs: reruns } = await runsOf(400, true, { firstSeed: 100 });
    expect(reruns.map(({ options }) => options.nodes.length)).toEqual(runs.map(({ options }) => options.nodes.length));
  });

  it('kills a process that is in an infinite loop', async () => {
    const { runs } = await runsOf(1, true, { firstSeed: 2000, runTimeoutMs: 100 });
    expect(runs).toMatchObject([{ valid: null, summary: 'the run timed out' }]);
  });
});
