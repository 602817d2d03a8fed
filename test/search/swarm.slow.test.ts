import { isDeepStrictEqual } from 'node:util';
import { describe, expect, it } from 'vitest';
import { BatchScheduler, type TestCase } from '../../src/nightly/scheduler.ts';
import { drawSpec } from '../../src/search/swarm/draw.ts';
import { requestOf } from '../support/spec.ts';
import { runsOf } from './swarm.fixtures.ts';

describe('a swarm', () => {
  it('steers the runs of a nightly batch', async () => {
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
});
