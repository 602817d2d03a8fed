// @module-tag integration

import { expect, it } from 'vitest';
import { simulateRun } from '../../src/controller/simulation.ts';
import type { SystemOptions } from '../../src/system/tuning.ts';
import { scaled } from '../support/scale.ts';
import { specOf } from '../support/spec.ts';

const maxSeeds = scaled(1, 3);

/**
 * Isolates leaders that serve reads, while the other nodes elect a new leader and write. Resolves
 * to whether a run with any of the seeds is not valid.
 */
async function findsAnomaly(systemOptions: SystemOptions, rate: number, seeds: number): Promise<boolean> {
  const nemeses = [`clock:fault=drift:rate=${rate}:every=4:for=3`, 'partition:shape=isolate-leader:every=3:for=2'];
  const request = {
    backend: 'sim',
    workload: 'register',
    timeLimitMs: scaled(8000, 20_000),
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

it('reads with leases are stale if clocks drift more', { tags: 'slow' }, async () => {
  expect(await findsAnomaly({ 'lease-clock-drift': '0.1' }, 3, 8)).toBe(true);
});

it('reads without leases are linearizable with any clocks', { tags: 'slow' }, async () => {
  expect(await findsAnomaly({}, 3, maxSeeds)).toBe(false);
});
