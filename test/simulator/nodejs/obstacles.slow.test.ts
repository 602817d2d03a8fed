import { expect, it } from 'vitest';
import { probe, probeWarning, runService } from './obstacles.fixtures.ts';

it('lists a probe in the verdict of a swarm', async () => {
  expect((await runService(probe, '', {}, ['--seeds', '3'])).stdout).toMatch(probeWarning);
});
