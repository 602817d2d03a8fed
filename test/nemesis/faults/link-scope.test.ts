import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { seededRandom } from '../../../src/base/random.ts';
import type { Cluster } from '../../../src/cluster/cluster.ts';
import { createSimulation, simulateRun } from '../../../src/controller/simulation.ts';
import { loadSystem } from '../../../src/controller/spec/user-module.ts';
import { sidesChooser } from '../../../src/nemesis/faults/link-scope.ts';
import { createNemesis, getNemesisKind, parseNemesis } from '../../../src/nemesis/spec.ts';
import { specOf } from '../../support/spec.ts';

const load = (name: string) => loadSystem(join(import.meta.dirname, `../../verdicts/accuracy/systems/${name}.mjs`));
const coordinated = await load('coordinated');

/** A cluster that has not been started knows the groups of its coordinators. */
const clusters = {
  raft: createSimulation(specOf({ backend: 'sim', nodeCount: 5 }, 1), { traced: false }),
  coordinated: createSimulation(specOf({ backend: 'sim', system: coordinated }, 1), {
    system: coordinated.definition,
    traced: false,
  }),
};

const nemesisOf = (text: string, { nodes }: Cluster) =>
  createNemesis(parseNemesis(text), { random: seededRandom(1), nodes });
const choose = (text: string, cluster: Cluster) => nemesisOf(text, cluster).choose(cluster);

describe('what a fault leaves of the cluster', () => {
  const quorum = 'quorum-1 quorum-2 quorum-3';
  it.each([
    ['raft', 'partition:between=n1+n2', 'n1 n2', true],
    ['raft', 'partition:between=n1+n2:and=n3+n4', '', true],
    ['raft', 'partition:between=n1+n2:and=n3+n4:shape=one-way', 'n1 n2 n3 n4', false],
    ['raft', 'partition:between=n1+n2:port=7000', 'n1 n2', false],
    ['raft', 'partition:nodes=n1:port=7000', 'n1', false],
    ['raft', 'network:between=n1+n2+n3:fault=delay', 'n4 n5', true],
    ['raft', 'network:nodes=n1:port=7000', 'n1', false],
    ['coordinated', 'partition:between=quorum-1:and=n1+n2+n3', 'quorum-1', true],
    ['coordinated', 'partition:between=n1:and=quorum', 'n1', true],
    ['coordinated', 'partition:between=n1+n2:and=quorum', `n1 n2 ${quorum}`, false],
    ['coordinated', 'partition:between=quorum', quorum, false],
    ['coordinated', 'partition:between=n1:and=n2', 'n1 n2', false],
    ['coordinated', 'partition:between=quorum-1:and=quorum', quorum, false],
  ] as const)('%s under %s', async (name, text, hit, leavesQuorum) => {
    const { target, fault } = await choose(text, clusters[name]);
    const replayed = getNemesisKind(parseNemesis(text).name).createFault(structuredClone(target), clusters[name]);
    for (const each of [fault, replayed]) {
      expect([each.hit.join(' '), each.leavesQuorum]).toEqual([hit, leavesQuorum]);
    }
    expect(replayed.effects).toEqual(fault.effects);
  });
});

it.each([
  ['partition', { kind: 'cut', shape: 'halves' }],
  ['network:fault=delay', { kind: 'degraded', nodes: ['n1', 'n3'], isSlow: true }],
])('%s records only the links and the port that it affects', async (nemesis, effect) => {
  const { fault } = await choose(`${nemesis}:between=n1:and=n3:port=7000`, clusters.raft);
  const links = [
    { from: 'n1', to: 'n3' },
    { from: 'n3', to: 'n1' },
  ];
  expect(fault.effects).toEqual([{ ...effect, links, port: 7000 }]);
});

it('follows the members of a group, and keeps the last ones once it has vanished', () => {
  const groups = { all: [{ name: 'east', members: ['n1'] }] };
  const cluster: Cluster = Object.create(clusters.raft, { groups: { value: groups } });
  const chooseSides = sidesChooser({ between: 'east', and: 'n5' }, 'partition')!;
  expect(chooseSides(cluster)).toEqual([['n1'], ['n5']]);
  groups.all = [{ name: 'east', members: ['n2', 'n3'] }];
  expect(chooseSides(cluster)).toEqual([['n2', 'n3'], ['n5']]);
  groups.all = [];
  expect(chooseSides(cluster)).toEqual([['n2', 'n3'], ['n5']]);
});

it.each([
  ['partition:port=0', 'not an integer'],
  ['partition:port=80.5', 'not an integer'],
  ['network:port=65536', 'not an integer'],
  ['network:port=80:fault=duplicate', 'cannot be limited to a port'],
  ['partition:and=n1', 'requires between='],
  ['partition:between=n1:nodes=n2', 'mutually exclusive'],
  ['network:between=n1:target=leader', 'mutually exclusive'],
  ['partition:between=n1:shape=ring', 'shape=ring'],
  ['partition:between=n1:and=n1+n2', 'named twice'],
  ['network:between=n1+', 'no machine or group ""'],
  ['partition:between=n1:and=etcd', 'no machine or group "etcd"'],
])('refuses %s before the run', (text, problem) => {
  expect(() => specOf({ backend: 'sim', system: coordinated, nemeses: [text] }, 1)).toThrow(problem);
});

it.each([
  ['partition:between=east', 'no machine or group "east"'],
  ['network:between=n1+n2+n3+n4+n5', 'leaves no machine'],
])('refuses %s once the groups are known', (text, problem) =>
  expect(choose(text, clusters.raft)).rejects.toThrow(problem),
);

describe('in a run', { tags: 'integration' }, () => {
  async function run(name: string, style: string, nemesis: string, timeLimitMs: number) {
    const system = await load(name);
    const request = { system, systemOptions: { style }, nemeses: [nemesis], timeLimitMs, rate: 8 };
    const spec = specOf({ backend: 'sim', finalRestart: 'none', ...request }, 1);
    return (await simulateRun(spec, { system: system.definition })).results;
  }

  it('does not blame a system that waits for a node whose other port responds', async () => {
    const { valid, faults, outages } = await run('two-ports', 'ok-plain', 'partition:port=4000:at=1:for=5', 7000);
    expect([valid, faults[0]?.effective]).toEqual([true, true]);
    expect(outages[0]!.toNs - outages[0]!.fromNs).toBeGreaterThan(4e9);
  });

  it('blames nodes that have lost only a minority of their coordinator', async () => {
    const nemesis = 'partition:between=quorum-1:and=n1+n2+n3:at=1:for=7';
    const { anomalies } = await run('coordinated', 'bad-first-member', nemesis, 9000);
    expect(anomalies.map(({ kind }) => kind)).toEqual(['no-progress']);
  });
});
