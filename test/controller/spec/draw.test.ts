import { expect, it } from 'vitest';
import { present } from '../../../src/base/assert.ts';
import { parseNemesis } from '../../../src/nemesis/spec.ts';
import { raftSettings } from '../../../src/node/options.ts';
import { plantedBugs } from '../../../src/node/program/bugs.ts';
import { raft } from '../../../src/node/raft.ts';
import { raftFaults } from '../../../src/node/scenarios.ts';
import { defineSystem } from '../../../src/system/define-system.ts';
import { supportedWorkloads } from '../../../src/workload/workloads.ts';
import { dependentPairs } from '../../support/independence.ts';
import { drawnSpecOf, nemesesIn } from '../../support/spec.ts';

// One seed in about 70 draws a given workload that borrows its client.
const seeds = Array.from({ length: 600 }, (_, seed) => seed);

const drawn = seeds.map((seed) => drawnSpecOf({ backend: 'sim' }, seed));

it('always gives the same options for a seed', { tags: 'integration' }, () => {
  expect(seeds.map((seed) => drawnSpecOf({ backend: 'sim' }, seed))).toEqual(drawn);
});

it('covers every size, workload and kind of fault, and every pair of faults', { tags: 'integration' }, () => {
  // Other scenarios have few sizes and kinds of faults.
  const mixed = seeds.slice(0, 120).map((seed) => drawnSpecOf({ backend: 'sim', scenario: 'mixed' }, seed));
  expect(new Set(mixed.map(({ nodes }) => nodes.length))).toEqual(new Set([1, 2, 3, 4, 5, 7]));
  expect(new Set(drawn.map(({ workload }) => workload.name))).toEqual(
    new Set(supportedWorkloads(raft).map(({ name }) => name)),
  );
  const mixes = mixed.map(({ nemeses }) => nemeses.map(({ name }) => name));
  const kinds = raftFaults({}).map(parseNemesis);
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
    kind: 'replicated',
    port: 80,
    simulate: async () => undefined,
    survives: ['partition', 'kill:target=one'],
    clients: { register: () => ({ read: async () => null, write: async () => undefined }) },
  });
  for (const seed of seeds.slice(0, 50)) {
    const options = drawnSpecOf({ backend: 'sim', system: { module: './store.ts', definition } }, seed);
    expect([options.system.timing, options.system.options]).toEqual([null, {}]);
    expect(['register', 'session-guarantees']).toContain(options.workload.name);
    expect(nemesesIn(options).filter((spec) => !/^(partition|kill:target=one)(:|$)/.test(spec))).toEqual([]);
  }
});

it('draws the options of consecutive seeds independently', { tags: 'integration' }, () => {
  const rows = seeds.map((seed) => {
    const { system, latencyUs, nodes, rate } = drawnSpecOf({ backend: 'sim', nemeses: [] }, seed);
    const { electionTimeoutMs, heartbeatIntervalMs } = system.timing!;
    const { sync, read } = latencyUs!;
    const factor = electionTimeoutMs[0] / heartbeatIntervalMs;
    const leases = system.options['lease-clock-drift'];
    return { seed: seed % 4, heartbeatIntervalMs, factor, sync, read, leases, nodes, rate };
  });
  expect(dependentPairs(rows)).toEqual([]);
});

it('chooses latencies and heartbeats that are short compared with elections', () => {
  for (const { system, latencyUs } of drawn) {
    const { electionTimeoutMs, heartbeatIntervalMs } = present(system.timing, 'our own node has its time-outs');
    const [minMs, maxMs] = electionTimeoutMs;
    expect(10 * (latencyUs?.link[1] ?? 0)).toBeLessThanOrEqual(minMs * 1000);
    expect(minMs).toBeGreaterThan(2 * heartbeatIntervalMs);
    expect(maxMs).toBeGreaterThan(minMs);
  }
});

it('uses small limits in most runs, but large enough for the load', () => {
  const small = drawn.filter(({ system }) => system.options['limits'] !== 'none');
  expect(small.length).toBeGreaterThan(drawn.length / 2);
  expect(small.length).toBeLessThan(drawn.length);
  for (const { system, rate, latencyUs } of small) {
    const { maxEntriesPerMessage = 512, maxInflightMessages = 16 } = raftSettings(system.options).limits;
    const roundTripS = (2 * (latencyUs?.link[1] ?? 0)) / 1e6;
    expect(maxEntriesPerMessage * maxInflightMessages).toBeGreaterThan(rate * roundTripS);
  }
});

it('only chooses sizes that the given nemeses support', { tags: 'integration' }, () => {
  const ring = seeds.map((seed) => drawnSpecOf({ backend: 'sim', nemeses: ['partition:shape=ring'] }, seed));
  expect(new Set(ring.map(({ nodes }) => nodes.length))).toEqual(new Set([4, 5, 7]));
});

it.each([
  ['is fixed by `nodes`', { nodes: 3 }, {}, [3]],
  ['varies down to `minNodes`', { nodes: 5, minNodes: 4 }, {}, [4, 5]],
  ['only grows if members can change', { nodes: 3, actions: { changeMembers: async () => undefined } }, {}, [3, 4, 5]],
  ['is fixed by --nodes', { nodes: 3, minNodes: 1 }, { nodeCount: 4 }, [4]],
  ['is fixed for a service', { kind: 'service' as const, nodes: 3, minNodes: 1 }, {}, [3]],
])('draws a size that %s', (_, fields, given, sizes) => {
  const definition = defineSystem({
    name: 'store',
    kind: 'replicated',
    port: 80,
    simulate: async () => undefined,
    status: async () => ({ isLeader: true }),
    clients: { 'unique-ids': () => ({ generate: async () => 1 }) },
    ...fields,
  });
  const system = { module: './store.ts', definition };
  const specs = seeds.slice(0, 50).map((seed) => drawnSpecOf({ backend: 'sim', system, ...given }, seed));
  expect(new Set(specs.map(({ nodes }) => nodes.length))).toEqual(new Set(sizes));
});

it('keeps the other options when one is given', () => {
  for (const seed of seeds.slice(0, 50)) {
    const { rate, ...others } = drawnSpecOf({ backend: 'sim' }, seed);
    const overridden = drawnSpecOf({ backend: 'sim', rate: rate + 1 }, seed);
    expect(overridden).toEqual({ ...others, rate: rate + 1, given: overridden.given });
  }
});

it.each(plantedBugs)('draws only the kinds of faults that show $name', ({ name, nemeses }) => {
  const specs = seeds.slice(0, 20).map((seed) => drawnSpecOf({ backend: 'sim', bug: name }, seed));
  const kinds = specs.flatMap((spec) => spec.nemeses.map((nemesis) => nemesis.name));
  expect(new Set(kinds)).toEqual(new Set(nemeses.map((nemesis) => parseNemesis(nemesis).name)));
});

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
