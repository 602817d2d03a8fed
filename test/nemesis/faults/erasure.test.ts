import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { sleep } from '../../../src/base/ports/clock.ts';
import { seededRandom } from '../../../src/base/random.ts';
import type { SimCluster } from '../../../src/cluster/sim/sim-cluster.ts';
import { createSimulation, simulateRun } from '../../../src/controller/simulation.ts';
import { loadSystem } from '../../../src/controller/spec/user-module.ts';
import { createNemesis, getNemesisKind, keepsData, parseNemesis } from '../../../src/nemesis/spec.ts';
import { raft } from '../../../src/node/raft.ts';
import type { SystemDefinition } from '../../../src/system/definition.ts';
import type { GroupStatus } from '../../../src/system/node-status.ts';
import { nemesesIn, specOf, type TestRequest } from '../../support/spec.ts';
import { idleSystem as idle } from './idle-system.ts';

const specWith = (fields: Partial<SystemDefinition>, request: Partial<TestRequest> = {}) =>
  specOf({ backend: 'sim', system: { module: './its.ts', definition: { ...idle, ...fields } }, ...request }, 1);

async function withCluster(fields: Partial<SystemDefinition>, scenario: (cluster: SimCluster) => Promise<void>) {
  const cluster = createSimulation(specWith(fields), { system: { ...idle, ...fields }, traced: false });
  const run = async (): Promise<void> => {
    await cluster.start();
    await scenario(cluster);
  };
  await cluster.drive(run());
}

const erasure = (cluster: SimCluster, ...nodes: string[]) =>
  getNemesisKind('kill').createFault({ nodes, signal: 'kill', data: 'erase' }, cluster);

/** Resolves to `erased`, or to the reason why the node was spared. */
async function erase(cluster: SimCluster, ...nodes: string[]): Promise<string> {
  const fault = erasure(cluster, ...nodes);
  const startCount = cluster.startCount(nodes[0]!);
  const { effective, evidence } = await fault.inject('erasure');
  const { unnoticed } = await fault.heal('erasure');
  await sleep(cluster.clock, 200);
  expect([cluster.startCount(nodes[0]!) > startCount, unnoticed !== true]).toEqual([effective, effective]);
  return effective ? 'erased' : evidence.join();
}

function reporting(indexes: Record<string, number>): Partial<SystemDefinition> {
  return { status: async ({ name }) => ({ isLeader: name === 'n1', commitIndex: indexes[name]! }) };
}

it('erases another replica only when the last one has reached the index of all others', () => {
  const indexes = { n1: 5, n2: 0, n3: 7 };
  return withCluster(reporting(indexes), async (cluster) => {
    await cluster.pause('n3', 'signal');
    expect(await erase(cluster, 'n2')).toBe('erased');
    indexes.n2 = 5;
    expect(await erase(cluster, 'n1')).toContain('shows that n2 has caught up');
    await cluster.resume('n3');
    expect(await erase(cluster, 'n1')).toContain('shows that n2 has caught up');
    indexes.n2 = 7;
    indexes.n1 = 9;
    expect(await erase(cluster, 'n3')).toBe('erased');
  });
});

it('keeps to one replica if nothing shows that it has caught up', () =>
  withCluster({}, async (cluster) => {
    expect([await erase(cluster, 'n2'), await erase(cluster, 'n2')]).toEqual(['erased', 'erased']);
    expect(await erase(cluster, 'n3')).toContain('spared');
    const nemesis = createNemesis(parseNemesis('kill:data=erase'), { random: seededRandom(1), nodes: cluster.nodes });
    for (const first of cluster.nodes) {
      expect((await nemesis.choose(cluster, first)).target['nodes']).toEqual(['n2']);
    }
  }));

it('erases one replica of several that are asked for at once', () =>
  withCluster(reporting({ n1: 0, n2: 0, n3: 0 }), async (cluster) => {
    expect(await erase(cluster, 'n1', 'n2')).toContain('only one replica');
    const outcomes = await Promise.all(['n2', 'n3', 'n2'].map((node) => erasure(cluster, node).inject(node)));
    expect(outcomes.map(({ effective }) => effective)).toEqual([true, false, false]);
  }));

it('counts the replicas of each group, also while an empty node reports none', () => {
  const layout: Record<string, string[]> = { n1: ['a'], n2: ['a', 'b'], n3: ['b'], n4: ['c'] };
  const stateOf = (node: string, group: string): GroupStatus => ({
    isLeader: node === { a: 'n1', b: 'n3', c: 'n4' }[group],
    quorum: 1,
  });
  const status: SystemDefinition['status'] = async ({ name }) => ({
    groups: Object.fromEntries(layout[name]!.map((group) => [group, stateOf(name, group)])),
  });
  return withCluster({ nodes: 4, status }, async (cluster) => {
    await cluster.groups.view('a').statuses(cluster.nodes);
    expect(await erase(cluster, 'n4')).toContain('no quorum without it');
    expect([await erase(cluster, 'n1'), await erase(cluster, 'n3')]).toEqual(['erased', 'erased']);
    expect(await erase(cluster, 'n2')).toContain('shows that n1 has caught up');

    layout['n1'] = [];
    layout['n4'] = ['a'];
    await cluster.groups.view('a').statuses(cluster.nodes);
    expect(await erase(cluster, 'n4')).toContain('shows that n1 has caught up');
  });
});

it('takes turns with changes of members', () => {
  const indexes = { n1: 5, n2: 5, n3: 5 };
  const actions = { removeMember: async () => {}, changeMembers: async () => {} };
  return withCluster({ ...reporting(indexes), actions }, async (cluster) => {
    const change = (target: Record<string, unknown>) => getNemesisKind('membership').createFault(target, cluster);
    const wipe = change({ shape: 'wipe', nodes: ['n3'], isRunning: false });
    await wipe.inject('wipe');
    expect(await erase(cluster, 'n2')).toContain('n3 is still being replaced');
    await wipe.heal('wipe');

    indexes.n2 = 0;
    expect(await erase(cluster, 'n2')).toBe('erased');
    const { evidence } = await change({ shape: 'wipe', nodes: ['n3'], isRunning: false }).inject('second');
    expect(evidence.join()).toContain('shows that n2 has caught up');

    await change({ shape: 'remove', stages: [{ voters: ['n1', 'n2'], learners: [] }] }).inject('removal');
    expect(await erase(cluster, 'n2')).toContain('n3 may not be a voter');
  });
});

it.each<[string, Partial<SystemDefinition>, Partial<TestRequest>, RegExp]>([
  ['kill:data=erase:target=majority', {}, {}, /majority/],
  ['kill:data=erase:nodes=n1+n2', {}, {}, /one replica at a time/],
  ['kill:data=erase', { nodes: 2 }, {}, /three nodes/],
  ['kill:data=erase', { kind: 'service' }, {}, /optional dependencies/],
  ['kill:data=erase,disk:files=*.log', {}, {}, /damaged files/],
  ['kill:data=erase', raft, {}, /observer/],
  [
    'kill:data=erase',
    { image: { compose: 'app', services: ['n1', 'n2', 'n3'], disposable: true } },
    { backend: 'docker' },
    /containers that the run creates/,
  ],
])('refuses %s (%#)', (nemeses, fields, request, pattern) => {
  expect(() => specWith(fields, { nemeses: nemeses.split(','), ...request })).toThrow(pattern);
});

it('is a default only for a system that claims it, which may then forget its terms', () => {
  const survives = ['kill', 'kill:data=erase'];
  const [plain, claimed] = [specWith({}), specWith({ survives })];
  expect([nemesesIn(plain).join(), nemesesIn(claimed)]).toEqual([expect.not.stringContaining('erase'), survives]);
  expect([keepsData(idle, {}, plain.nemeses), keepsData({ ...idle, survives }, {}, claimed.nemeses)]).toEqual([
    true,
    false,
  ]);
  expect(nemesesIn(specWith({ survives, nodes: 2 }))).toEqual(['kill']);
});

describe('in a run', { tags: 'integration' }, () => {
  it.each([
    ['erase', false],
    ['keep', true],
  ])('a term that is forgotten after data=%s is blamed: %s', async (data, isBlamed) => {
    const system: SystemDefinition = {
      ...idle,
      isRaft: true,
      survives: ['kill'],
      clients: { 'unique-ids': () => ({ generate: async () => ++lastId }) },
      simulate: (machine) => {
        starts.push(machine.node);
        return idle.simulate!(machine);
      },
      status: async ({ name }) => {
        const hasRestarted = starts.indexOf(name) < starts.lastIndexOf(name);
        return { isLeader: name === (starts.length > 3 ? 'n1' : 'n2'), term: hasRestarted ? 1 : starts.length };
      },
    };
    const starts: string[] = [];
    let lastId = 0;
    const request = { nemeses: [`kill:data=${data}:nodes=n2:at=3:for=1`], timeLimitMs: 12_000, rate: 5 };
    const { results } = await simulateRun(specWith(system, { ...request, finalRestart: 'none' }), { system });
    expect([starts.length, results.anomalies.some(({ nodes }) => nodes?.includes('n2'))]).toEqual([4, isBlamed]);
  });

  it.each([
    ['ok-plain', []],
    ['bad-cursor', [{ kind: 'not-converged', nodes: ['n3'] }]],
  ])('tells whether the empty node gets old data: %s', async (style, anomalies) => {
    const system = await loadSystem(join(import.meta.dirname, '../../verdicts/accuracy/systems/erased-relays.mjs'));
    const load = { timeLimitMs: 4000, rate: 10, finalRestart: 'none' } as const;
    const nemeses = ['kill:data=erase:nodes=n3:at=2:for=0.5'];
    const spec = specOf({ backend: 'sim', system, systemOptions: { style }, nemeses, ...load }, 1);
    const { results } = await simulateRun(spec, { system: system.definition });
    expect(results).toMatchObject({ valid: anomalies.length === 0, faults: [{ effective: true }] });
    expect(results.anomalies.slice(0, 1)).toMatchObject(anomalies);
  });
});
