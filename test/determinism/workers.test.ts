// @module-tag integration

import { expect, it } from 'vitest';
import { simulateRun } from '../../src/controller/simulation.ts';
import type { Simulated } from '../../src/runner/many/simulate.ts';
import { withPool } from '../../src/runner/simulation-pool.ts';
import { requestOf, specOf } from '../support/spec.ts';

it("a pool's worker simulates and checks a run as this process does", () =>
  withPool(requestOf({ backend: 'sim' }), async (pool) => {
    const timeLimitMs = 1000;
    const options = specOf({ backend: 'sim', workload: 'append', nodeCount: 3, nemeses: [], timeLimitMs, rate: 10 }, 1);
    const { historySha256, results } = await simulateRun(options);

    const worker = new URL('../../src/runner/many/simulate.ts', import.meta.url);
    const inWorker = await pool.run<Simulated>(worker, { spec: options }, { timeLimitMs });
    expect(inWorker).toMatchObject({ historySha256, outcome: { valid: true, outcomes: { ok: results.stats.ok } } });
  }));
