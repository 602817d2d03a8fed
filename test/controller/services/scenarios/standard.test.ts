import { join } from 'node:path';
import { expect, it } from 'vitest';
import { simulateRun } from '../../../../src/controller/simulation.ts';
import { loadSystem } from '../../../../src/controller/spec/user-module.ts';
import { needsSimulatedRedis } from '../../../support/needs.ts';
import { nemesesIn, specOf, type TestRequest } from '../../../support/spec.ts';

const loadCached = () => loadSystem(join(import.meta.dirname, '../../../verdicts/accuracy/systems/cached.mjs'));

function planOf(fields: object, given: Partial<TestRequest> = {}) {
  const clients = { 'unique-ids': () => ({ generate: async () => 1 }) };
  const definition = { name: 'ids', image: 'ids:1', port: 80, nodes: 2, failoverMs: 4000, clients, ...fields };
  return specOf({ backend: 'docker', system: { module: './ids.ts', definition }, ...given }, 1);
}

const faultsOf = (...args: Parameters<typeof planOf>) => nemesesIn(planOf(...args));
const withCache = { dependencies: { cache: { image: 'redis', port: 6379, optional: true } } };

it('gives each nemesis its turn', () => {
  const spec = planOf({});
  expect([spec.source, spec.allowsOvertime, nemesesIn(spec)]).toEqual([
    'in-turn',
    true,
    ['partition', 'kill', 'pause'],
  ]);
});

it('keeps the times that the system states', () => {
  const spec = planOf({ survives: ['partition', 'kill', 'pause:at=3'] });
  expect([spec.source, nemesesIn(spec)]).toEqual(['in-turn', ['partition', 'kill', 'pause:at=3']]);
});

it('begins with the outage of a cache, unless that would take most of the time limit', () => {
  expect(faultsOf(withCache, { timeLimitMs: 30_000 })[0]).toBe('partition:nodes=cache:at=3:for=14');
  expect(faultsOf(withCache, { timeLimitMs: 15_000 }).join()).not.toContain('at=');
});

it.each([
  ['the system', { tuning: { defaults: { opTimeoutMs: 20_000 } } }, {}],
  ['the user', {}, { opTimeoutMs: [20_000, 20_000] }],
] as const)('fits the outage of a cache to a long timeout that %s sets', (_, fields, given) => {
  const spec = planOf({ ...withCache, ...fields }, given);
  expect([spec.opTimeoutMs[0], nemesesIn(spec)[0]]).toEqual([20_000, 'partition:nodes=cache:at=3:for=44']);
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
