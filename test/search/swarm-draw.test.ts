import { expect, it } from 'vitest';
import { present } from '../../src/base/assert.ts';
import { nodeNemesisKinds } from '../../src/nemesis/spec.ts';
import { raftSettings } from '../../src/node/options.ts';
import { plantedBugs } from '../../src/node/program/bugs.ts';
import { raft } from '../../src/node/raft.ts';
import { defineSystem } from '../../src/system/define-system.ts';
import { stepKinds } from '../../src/system/observer.ts';
import { supportedWorkloads } from '../../src/workload/workloads.ts';
import { drawnSpecOf, nemesesIn } from '../support/spec.ts';
import { seeds, testFaultsOfBugs } from './swarm-draw.fixtures.ts';

const drawn = seeds.map((seed) => drawnSpecOf({ backend: 'sim' }, seed));

it('always gives the same options for a seed', () => {
  expect(seeds.map((seed) => drawnSpecOf({ backend: 'sim' }, seed))).toEqual(drawn);
});

it('covers every size, workload and kind of fault, and every pair of faults', () => {
  expect(new Set(drawn.map(({ nodes }) => nodes.length))).toEqual(new Set([1, 2, 3, 4, 5, 7]));
  expect(new Set(drawn.map(({ workload }) => workload.name))).toEqual(
    new Set(supportedWorkloads(raft).map(({ name }) => name)),
  );
  const mixes = drawn.map(({ nemeses }) => nemeses.map(({ name }) => name));
  // Simulations cannot upgrade nodes.
  const kinds = nodeNemesisKinds.filter(({ name }) => name !== 'upgrade');
  for (const { name: one } of kinds) {
    for (const { name: other } of kinds) {
      expect(
        mixes.some((mix) => mix.includes(one) && mix.includes(other)),
        `${one} and ${other}`,
      ).toBe(true);
    }
  }
  expect(drawn.every(({ nemeses }) => nemeses.length > 0)).toBe(true);
});

it('draws only workloads and faults that a user-defined system supports', () => {
  const definition = defineSystem({
    name: 'store',
    port: 80,
    simulate: async () => undefined,
    survives: ['partition', 'kill:target=one'],
    clients: { register: () => ({ read: async () => null, write: async () => undefined }) },
  });
  for (const seed of seeds.slice(0, 50)) {
    const options = drawnSpecOf({ backend: 'sim', system: { module: './store.ts', definition } }, seed);
    expect([options.system.timing, options.system.options]).toEqual([null, {}]);
    expect(['register', 'session-guarantees']).toContain(options.workload.name);
    expect(nemesesIn(options).filter((spec) => !/^(partition|kill:target=one):/.test(spec))).toEqual([]);
  }
});

it('makes runs with a single kind of fault longer than others', () => {
  const mixed = drawn.filter(({ nemeses }) => nemeses.length > 1);
  expect(new Set(mixed.map(({ timeLimitMs }) => timeLimitMs))).toEqual(new Set([5000, 10_000]));
  const long = drawn.filter(({ timeLimitMs }) => timeLimitMs === 30_000);
  expect(long.length).toBeGreaterThan(drawn.length / 10);
  expect(long.length).toBeLessThan(drawn.length / 4);
  expect(drawnSpecOf({ backend: 'sim', timeLimitMs: 7000 }, 1).timeLimitMs).toBe(7000);
});

it('targets every new leader in about a quarter of the runs', () => {
  const leaderTargeted = drawn
    .map(nemesesIn)
    .filter((nemeses) => nemeses.some((spec) => spec.endsWith(':every=election')));
  expect(leaderTargeted.length).toBeGreaterThan(drawn.length / 6);
  expect(leaderTargeted.length).toBeLessThan(drawn.length / 3);
  expect(leaderTargeted.every(([first = '']) => /leader:every=election$/.test(first))).toBe(true);
});

it('triggers faults at every other kind of step, and provokes those steps', () => {
  for (const step of stepKinds) {
    const atStep = drawn.map(nemesesIn).filter((nemeses) => nemeses.some((spec) => spec.includes(`:every=${step}:`)));
    expect(atStep.length).toBeGreaterThan(2);
    expect(atStep.length).toBeLessThan(drawn.length / 10);
    if (step === 'config-change') {
      expect(atStep.every(([, other = '']) => other.startsWith('membership'))).toBe(true);
    }
  }
});

it('chooses latencies and heartbeats that are short compared with elections', () => {
  for (const { system, latencyUs } of drawn) {
    const { electionTimeoutMs, heartbeatIntervalMs } = present(system.timing, 'our own node has its time-outs');
    const [minMs, maxMs] = electionTimeoutMs;
    expect(10 * (latencyUs?.link[1] ?? 0)).toBeLessThanOrEqual(minMs * 1000);
    expect(minMs).toBeGreaterThanOrEqual(3 * heartbeatIntervalMs);
    expect(maxMs).toBeGreaterThan(minMs);
  }
});

it('uses small limits in about half of the runs, but large enough for the load', () => {
  const small = drawn.filter(({ system }) => system.options['limits'] !== 'none');
  expect(small.length).toBeGreaterThan(drawn.length / 3);
  expect(small.length).toBeLessThan((2 * drawn.length) / 3);
  for (const { system, rate, latencyUs } of small) {
    const { maxEntriesPerMessage = 0, maxInflightMessages = 0 } = raftSettings(system.options).limits;
    const roundTripS = (2 * (latencyUs?.link[1] ?? 0)) / 1e6;
    expect(maxEntriesPerMessage * maxInflightMessages).toBeGreaterThan(rate * roundTripS);
  }
});

it('only chooses sizes that the given nemeses support', () => {
  const ring = seeds.map((seed) => drawnSpecOf({ backend: 'sim', nemeses: ['partition:shape=ring'] }, seed));
  expect(new Set(ring.map(({ nodes }) => nodes.length))).toEqual(new Set([4, 5, 7]));
});

it('keeps the other options when one is given', () => {
  for (const seed of seeds.slice(0, 50)) {
    const { rate, ...others } = drawnSpecOf({ backend: 'sim' }, seed);
    const overridden = drawnSpecOf({ backend: 'sim', rate: rate + 1 }, seed);
    expect(overridden).toEqual({ ...others, rate: rate + 1 });
  }
});

testFaultsOfBugs(plantedBugs.filter((_, index) => index % 5 === 0));

it('draws options that a run accepts, for every size of a system with and without a dependency', () => {
  const clients = { 'unique-ids': () => ({ generate: async () => 1 }) };
  const program = { simulate: async () => undefined, port: 80 };
  for (const dependencies of [{}, { db: program }]) {
    for (const survives of [undefined, ['partition', 'kill:target=one', 'kill:target=all', 'pause:every=3:for=1']]) {
      const definition = { ...program, name: 'small', clients, dependencies, ...(survives && { survives }) };
      const system = { module: './small.ts', definition };
      for (const nodeCount of [1, 2, 3]) {
        const drawn = Array.from({ length: 60 }, (_, seed) => drawnSpecOf({ backend: 'sim', system, nodeCount }, seed));
        if (survives === undefined) {
          continue;
        }
        const specs = drawn.flatMap(nemesesIn).join(' ');
        for (const spec of survives.slice(1)) {
          expect(specs).toContain(spec);
        }
      }
    }
  }
});
