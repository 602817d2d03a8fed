import { expect, it } from 'vitest';
import { simulateRun } from '../../../src/controller/simulation.ts';
import type { SystemDefinition } from '../../../src/system/definition.ts';
import { specOf } from '../../support/spec.ts';

it('gives background work a minute, although the reads are linearizable', async () => {
  const effects: string[] = [];
  let nowMs = (): number => 0;
  const definition: SystemDefinition = {
    name: 'outbox',
    nodes: 1,
    port: 80,
    simulate: async ({ clock }) => {
      nowMs = () => clock.nowNs() / 1e6;
    },
    ready: { node: async () => undefined },
    clients: { requests: () => ({ request: async (key) => effects.push(key), effects: async () => [...effects] }) },
    finalChecks: { 'the outbox is empty': async () => (nowMs() < 60_000 ? ['mail'] : []) },
  };
  const system = { module: './outbox.ts', definition };
  const spec = specOf({ backend: 'sim', system, nemeses: [], timeLimitMs: 1000 }, 1);
  const { valid, summary } = (await simulateRun(spec, { system: definition })).results;
  expect(valid, summary).toBe(true);
});
