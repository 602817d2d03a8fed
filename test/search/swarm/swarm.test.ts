// @module-tag integration

import { afterAll, describe, expect, it } from 'vitest';
import { Interrupt } from '../../../src/base/interrupt.ts';
import { SimulationPool, withPool } from '../../../src/search/pool.ts';
import { swarm } from '../../../src/search/swarm/swarm.ts';
import type { SwarmRun } from '../../../src/search/swarm/worker.ts';
import { requestOf } from '../../support/spec.ts';

const runRequest = requestOf({ backend: 'sim' });

interface Options {
  readonly firstSeed?: number;
  readonly runTimeoutMs?: number;
  /** Saves starting processes. Not for tests that depend on the fake worker's count of its runs. */
  readonly sharedPool?: SimulationPool;
}

function createPool(): SimulationPool {
  return new SimulationPool(runRequest, Number.POSITIVE_INFINITY);
}

/**
 * Runs a swarm with the fake worker, starting at seed 1. Returns the runs by seed.
 */
async function runsOf(
  count: number,
  keepGoing: boolean,
  { firstSeed = 1, sharedPool, ...limit }: Options = {},
): Promise<{ runs: readonly SwarmRun[]; verified: number }> {
  const runs: SwarmRun[] = [];
  let verified = 0;
  const runIn = (pool: SimulationPool) =>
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
    });
  await (sharedPool === undefined ? withPool(runRequest, runIn) : runIn(sharedPool));
  return { runs: runs.toSorted((a, b) => a.options.seed - b.options.seed), verified };
}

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

  it('gives a seed the same run, wherever the swarm begins', async () => {
    const { runs } = await runsOf(60, true, { firstSeed: 100, sharedPool });
    const { runs: later } = await runsOf(5, true, { firstSeed: 155, sharedPool });
    expect(later.map(({ options }) => options)).toEqual(runs.slice(55).map(({ options }) => options));
  });

  it('kills a process that is in an infinite loop', async () => {
    const { runs } = await runsOf(1, true, { firstSeed: 2000, runTimeoutMs: 100 });
    expect(runs).toMatchObject([{ valid: null, summary: 'the run timed out' }]);
  });
});
