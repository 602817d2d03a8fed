import { expect, it } from 'vitest';
import { type Clock, sleep } from '../../../src/base/ports/clock.ts';
import { simulateRun } from '../../../src/controller/simulation.ts';
import type { SystemDefinition } from '../../../src/system/definition.ts';
import { specOf } from '../../support/spec.ts';

let clock: Clock;
const seconds = () => clock.nowNs() / 1e9;

async function runWith(finalChecks: NonNullable<SystemDefinition['finalChecks']>) {
  const effects: string[] = [];
  const definition: SystemDefinition = {
    name: 'outbox',
    nodes: 1,
    port: 80,
    simulate: async (machine) => {
      clock = machine.clock;
    },
    ready: { node: async () => undefined },
    clients: { requests: () => ({ request: async (key) => effects.push(key), effects: async () => [...effects] }) },
    finalChecks,
  };
  const system = { module: './outbox.ts', definition };
  const spec = specOf({ backend: 'sim', system, nemeses: [], timeLimitMs: 1000 }, 1);
  return (await simulateRun(spec, { system: definition })).results;
}

it('gives background work a minute, although the reads are linearizable', async () => {
  const { valid, summary } = await runWith({ 'the outbox is empty': async () => (seconds() < 60 ? ['mail'] : []) });
  expect(seconds()).toBeGreaterThanOrEqual(60);
  expect(valid, summary).toBe(true);
});

it('retries a check while another one is slow', async () => {
  let slowSince = 0;
  let briefCalls = 0;
  const { valid, summary } = await runWith({
    slow: async () => {
      slowSince = seconds();
      await sleep(clock, 20_000);
      return [];
    },
    brief: async () => {
      briefCalls++;
      return seconds() > slowSince + 1 && seconds() < slowSince + 10 ? [] : ['mail'];
    },
  });
  expect(briefCalls).toBeGreaterThan(1);
  expect(valid, summary).toBe(true);
});

it('reports each check that fails, although another cannot run', async () => {
  const { anomalies } = await runWith({
    broken: () => Promise.reject(new Error('no such table')),
    first: async () => ['a'],
    second: async () => ['b'],
  });
  expect(anomalies.map(({ details }) => details?.['check'])).toEqual(['first', 'second']);
});
