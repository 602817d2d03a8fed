import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { simulateRun } from '../../src/controller/simulation.ts';
import { loadSystem } from '../../src/controller/spec/user-module.ts';
import { root } from '../support/pages.ts';
import { drawnSpecOf, type TestRequest } from '../support/spec.ts';

describe('after an outage', { timeout: 120_000 }, () => {
  /** The seeds that kill the dependency for 20 and for 70 seconds. */
  const short = 6;
  const long = 54;
  async function anomaliesOf(style: string, seed: number, request: Partial<TestRequest> = {}) {
    const system = await loadSystem(join(root, 'test/verdicts/accuracy/systems/worker.mjs'));
    const spec = drawnSpecOf({ backend: 'sim', system, systemOptions: { style }, ...request }, seed);
    const { valid, anomalies } = (await simulateRun(spec, { system: system.definition })).results;
    return valid === true ? [] : [valid, ...new Set(anomalies.map(({ kind }) => kind))];
  }

  it('a worker that has given up is named', async () => {
    expect(await anomaliesOf('bad-gives-up', short)).toEqual([false, 'not-resumed', 'lost']);
  });

  it('a client gets the time to back off', async () => {
    expect(await anomaliesOf('ok-backoff', long)).toEqual([]);
    expect(await anomaliesOf('ok-backoff', long, { recoveryTimeoutMs: 30_000 })).toContain('no-recovery');
  });
});
