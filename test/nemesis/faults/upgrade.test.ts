import { expect, it } from 'vitest';
import { seededRandom } from '../../../src/base/random.ts';
import type { Cluster } from '../../../src/cluster/cluster.ts';
import { createSimulation, simulateRun } from '../../../src/controller/simulation.ts';
import { createNemesis, getNemesisKind, parseNemesis } from '../../../src/nemesis/spec.ts';
import type { SystemDefinition } from '../../../src/system/definition.ts';
import { nemesesIn, specOf } from '../../support/spec.ts';
import { withOverrides } from '../with-overrides.ts';
import { idleSystem } from './idle-system.ts';

const idle = { ...idleSystem, image: 'idle:1', upgradeTo: 'idle:1' };

const specWith = (fields: Partial<SystemDefinition>, seed = 1) =>
  specOf({ backend: 'sim', system: { module: './its.ts', definition: { ...idle, ...fields } } }, seed);

/** `images` has the version that the backend was last asked to start on each node. */
async function withCluster(
  fields: Partial<SystemDefinition>,
  scenario: (cluster: Cluster, images: Map<string, string>) => Promise<void>,
) {
  const images = new Map<string, string>();
  const system = {
    ...idle,
    ...fields,
    version: async ({ name }: { name: string }) => `v-${images.get(name) ?? 'old'}`,
  };
  const simulation = createSimulation(specWith(fields), { system, traced: false });
  const upgrade = (node: string, version = 'new') => {
    images.set(node, version);
    return simulation.upgrade(node);
  };
  const run = async (): Promise<void> => {
    await simulation.start();
    await scenario(withOverrides(simulation, { upgrade }), images);
  };
  await simulation.drive(run());
}

const upgradedOf = (images: Map<string, string>) =>
  [...images.keys()].filter((node) => images.get(node) === 'new').sort();

function player(text: string, cluster: Cluster, seed = 1) {
  const nemesis = createNemesis(parseNemesis(text), { random: seededRandom(seed), nodes: cluster.nodes });
  return async () => {
    const { fault } = await nemesis.choose(cluster);
    const injected = await fault.inject(text);
    return { ...injected, unnoticed: (await fault.heal(text)).unnoticed };
  };
}

it('leaves the same nodes upgraded after each fault, and reports the version of every node', () =>
  withCluster({}, async (cluster, images) => {
    const play = player('upgrade:halfway=stay', cluster);
    const { evidence } = await play();
    const upgraded = upgradedOf(images);
    expect([1, 2]).toContain(upgraded.length);
    for (const node of cluster.nodes) {
      const version = upgraded.includes(node) ? 'new' : 'old';
      expect(evidence).toContain(`${node} has the ${version} image, version v-${version}`);
    }
    expect([(await play()).effective, upgradedOf(images)]).toEqual([true, upgraded]);
  }));

it('rolls back with every second fault, but not once all nodes were upgraded', () =>
  withCluster({}, async (cluster, images) => {
    const play = player('upgrade:halfway=rollback', cluster);
    for (const isMixed of [true, false, true]) {
      expect([(await play()).effective, upgradedOf(images).length > 0]).toEqual([true, isMixed]);
    }
    await player('upgrade', cluster)();
    expect(await play()).toMatchObject({ effective: false, unnoticed: true });
    expect(upgradedOf(images)).toEqual(cluster.nodes);
  }));

it('skips a stored rollback whose upgrade has been shrunk away', () =>
  withCluster({}, async (cluster, images) => {
    const fault = getNemesisKind('upgrade').createFault({ nodes: ['n2'], step: 'rollback' }, cluster);
    expect([(await fault.inject('rollback')).effective, images.size]).toEqual([false, 0]);
  }));

it.each([1, 2, 3, 4])('mixes the versions in every group, with seed %i', (seed) => {
  const groupOf = (node: string) => (node <= 'n3' ? 'a' : 'b');
  const status: SystemDefinition['status'] = async ({ name }) => ({
    groups: { [groupOf(name)]: { isLeader: name === 'n1' || name === 'n4' } },
  });
  return withCluster({ nodes: 5, status }, async (cluster, images) => {
    await cluster.view.statuses(cluster.nodes);
    await player('upgrade:halfway=stay', cluster, seed)();
    expect(upgradedOf(images).map(groupOf).join('')).toMatch(/^aa?b$/);
  });
});

it('is a default only if claimed, comes before other faults, and is the only upgrade of its run', () => {
  expect(nemesesIn(specWith({})).join()).not.toContain('halfway');
  const survives = ['kill', 'upgrade', 'upgrade:halfway=rollback'];
  const plans = Array.from({ length: 8 }, (_, seed) => nemesesIn(specWith({ survives }, seed)).join());
  expect(new Set(plans)).toEqual(new Set(['kill,upgrade', 'upgrade:halfway=rollback,kill']));
});

it.each([
  ['upgrade:halfway=yes', 3, /halfway/],
  ['upgrade:halfway=stay', 1, /two nodes/],
])('refuses %s on %i nodes', (nemesis, nodeCount, pattern) => {
  expect(() => specOf({ backend: 'sim', nemeses: [nemesis], nodeCount }, 1)).toThrow(pattern);
});

it('gets to its rollback after the other faults', { tags: 'integration' }, async () => {
  const nemeses = ['kill', 'pause', 'upgrade:halfway=rollback'];
  const spec = specOf({ backend: 'sim', nemeses, nodeCount: 2, rate: 10, finalRestart: 'none' }, 1);
  const { results } = await simulateRun({ ...spec, timeLimitMs: 1000 });
  const steps = results.faults.map(({ nemesis, title }) => title?.match(/upgrade only|roll/)?.[0] ?? nemesis);
  expect([results.valid, ...steps.slice(0, 5)]).toEqual([true, 'upgrade only', 'kill', 'pause', 'kill', 'roll']);
});
