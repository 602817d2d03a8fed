// @module-tag slow

import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { simulateRun } from '../../src/controller/simulation.ts';
import { loadSystem } from '../../src/controller/spec/user-module.ts';
import { needsPostgres } from '../support/needs.ts';
import { specOf } from '../support/spec.ts';

/** Slow links widen the windows between the statements of a booking, and many kills hit one. */
async function run(booking: string) {
  const system = await loadSystem(join(import.meta.dirname, '../../examples/services/seats/system.ts'));
  const load = { timeLimitMs: 4000, rate: 60, latencyUs: { link: [10_000, 20_000] } } as const;
  const input = {
    backend: 'sim',
    system,
    systemOptions: { booking },
    nemeses: ['kill:target=all:every=1:for=0.2'],
    ...load,
  } as const;
  return (await simulateRun(specOf(input, 1), { system: system.definition })).results;
}

describe.runIf(needsPostgres())('the seats example', () => {
  it('fails its workload, its assertion and its SQL check if it books in steps', async () => {
    const { anomalies } = await run('steps');
    expect(new Set(anomalies.map(({ kind }) => kind))).toEqual(new Set(['oversold', 'failing-line', 'final-check']));
  });

  it('passes all three if it books atomically', async () => {
    const { valid, summary } = await run('atomic');
    expect(valid, summary).toBe(true);
    expect(summary).toContain('"every taken seat has a ticket" held');
  });
});
