import { expect, it } from 'vitest';
import { simulateRun } from '../../src/controller/simulation.ts';
import type { SystemOptions } from '../../src/system/tuning.ts';
import { isLong } from '../support/long.ts';
import { specOf } from '../support/spec.ts';

const maxSeeds = isLong ? 3 : 1;

/**
 * Isolates leaders that serve reads, while the other nodes elect a new leader and write. Resolves
 * to whether a run with any of the seeds is not valid.
 */
async function findsAnomaly(systemOptions: SystemOptions, rate: number, seeds: number): Promise<boolean> {
  const nemeses = [`clock:fault=drift:rate=${rate}:every=4:for=3`, 'partition:shape=isolate-leader:every=3:for=2'];
  const request = {
    backend: 'sim',
    workload: 'register',
    timeLimitMs: isLong ? 20_000 : 8000,
    nemeses,
    systemOptions,
  } as const;
  for (let seed = 1; seed <= seeds; seed++) {
    const { results } = await simulateRun(specOf(request, seed));
    if (results.valid !== true) {
      return true;
    }
  }
  return false;
}

it('reads with leases are linearizable if clocks drift less than configured', async () => {
  expect(await findsAnomaly({ 'lease-clock-drift': '0.1' }, 1.05, maxSeeds)).toBe(false);
});

it.runIf(isLong)('reads with leases are stale if clocks drift more', async () => {
  expect(await findsAnomaly({ 'lease-clock-drift': '0.1' }, 3, 8)).toBe(true);
});

it.runIf(isLong)('reads without leases are linearizable with any clocks', async () => {
  expect(await findsAnomaly({}, 3, maxSeeds)).toBe(false);
});
