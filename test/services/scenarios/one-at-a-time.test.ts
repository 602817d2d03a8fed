import { join } from 'node:path';
import { expect, it } from 'vitest';
import { simulateRun } from '../../../src/controller/simulation.ts';
import { loadSystem } from '../../../src/controller/spec/user-module.ts';
import { needsSimulatedRedis } from '../../support/needs.ts';
import { nemesesIn, specOf } from '../../support/spec.ts';

const loadCached = () => loadSystem(join(import.meta.dirname, '../../verdicts/accuracy/systems/cached.mjs'));

function faultsOf(fields: object, limit: { readonly timeLimitMs?: number } = {}): string[] {
  const clients = { 'unique-ids': () => ({ generate: async () => 1 }) };
  const definition = { name: 'ids', image: 'ids:1', port: 80, nodes: 2, failoverMs: 4000, clients, ...fields };
  return nemesesIn(specOf({ backend: 'docker', system: { module: './ids.ts', definition }, ...limit }, 1));
}

it('gives each nemesis its own part of the run, and the first one time for a failover', () => {
  expect(faultsOf({})).toEqual(['partition:every=7:for=5:from=2:until=18', 'kill:every=7:for=5:from=18:until=30']);
});

it('keeps a schedule that the system states', () => {
  expect(faultsOf({ survives: ['partition', 'kill', 'pause:at=3'] })).toContain('pause:at=3');
});

it('overlaps the faults of a run that is too short to keep them apart', () => {
  expect(faultsOf({}, { timeLimitMs: 8000 })).toEqual(['partition', 'kill']);
});

it.skipIf(!needsSimulatedRedis()).each([
  ['ok-fallback', []],
  ['bad-no-fallback', ['unexplained-error']],
  ['bad-no-timeout', ['unexplained-timeout']],
])('a default run with a cache in the style %s finds %j', { tags: 'integration' }, async (style, expected) => {
  const system = await loadCached();
  const spec = specOf({ backend: 'sim', system, systemOptions: { style }, rate: 5 }, 1);
  const { valid, findings, faults } = (await simulateRun(spec, { system: system.definition })).results;
  expect([findings.map(({ kind }) => kind), valid]).toEqual([expected, expected.length === 0]);
  expect(faults.filter(({ startTime }, index) => startTime < (faults[index - 1]?.endTime ?? 0))).toEqual([]);
});
