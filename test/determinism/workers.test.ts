// @module-tag integration

import { expect, it } from 'vitest';
import { simulateRun } from '../../src/controller/simulation.ts';
import { withPool } from '../../src/search/pool.ts';
import type { SwarmRun } from '../../src/search/swarm/worker.ts';
import { requestOf, specOf } from '../support/spec.ts';

it("a pool's worker simulates and checks a run as this process does", () =>
  withPool(requestOf({ backend: 'sim' }), async (pool) => {
    const timeLimitMs = 1000;
    const options = specOf({ backend: 'sim', workload: 'append', nodeCount: 3, nemeses: [], timeLimitMs, rate: 10 }, 1);
    const { historySha256, results, reachedStates } = await simulateRun(options);

    const worker = new URL('../../dist/search/swarm/worker.js', import.meta.url);
    const inWorker = await pool.run<SwarmRun>(worker, { options }, { timeLimitMs });
    expect(inWorker).toMatchObject({ historySha256, reachedStates, summary: results.summary });
  }));
