import { expect, it } from 'vitest';
import { findsAnomaly, maxSeeds } from './leases.fixtures.ts';

it('reads with leases are linearizable if clocks drift less than configured', async () => {
  expect(await findsAnomaly({ 'lease-clock-drift': '0.1' }, 1.05, maxSeeds)).toBe(false);
});
