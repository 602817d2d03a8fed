import { Interrupt } from '../../src/base/interrupt.ts';
import { withPool } from '../../src/search/pool.ts';
import { swarm } from '../../src/search/swarm/swarm.ts';
import type { SwarmRun } from '../../src/search/swarm/worker.ts';
import { requestOf } from '../support/spec.ts';

/**
 * Runs a swarm with the fake worker, starting at seed 1. Returns the runs by seed (`runs`) and in
 * the order in which they ended (`ended`).
 */
export async function runsOf(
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
