import { expect, it } from 'vitest';
import { findsAnomaly, maxSeeds } from './leases.fixtures.ts';

it('reads with leases are stale if clocks drift more', async () => {
  expect(await findsAnomaly({ 'lease-clock-drift': '0.1' }, 3, 8)).toBe(true);
});

it('reads without leases are linearizable with any clocks', async () => {
  expect(await findsAnomaly({}, 3, maxSeeds)).toBe(false);
});
