import { beforeAll, expect, it } from 'vitest';
import { seededRandom } from '../../src/base/random.ts';
import { createSimulation, simulateRun } from '../../src/controller/simulation.ts';
import { createNemesis, parseNemesis } from '../../src/nemesis/spec.ts';
import type { NodeStatus } from '../../src/system/node-status.ts';
import type { TestedNode } from '../../src/system/tested-node.ts';
import { scaled } from '../support/scale.ts';
import { specOf } from '../support/spec.ts';
import { withOverrides } from './with-overrides.ts';

it.each(Array.from({ length: scaled(1, 3) }, (_, index) => index + 1))(
  'timed faults isolate and kill the leader within the first two thirds (seed %i)',
  { tags: 'integration' },
  async (seed) => {
    const { results } = await simulateRun(
      specOf({ backend: 'sim', rate: 10, nemeses: ['partition:every=10', 'kill:every=10'] }, seed),
    );
    for (const nemesis of ['partition', 'kill']) {
      const first = results.faults.find((fault) => fault.nemesis === nemesis);
      expect(first).toMatchObject({ effective: true, hit: [first?.leader] });
      expect(first?.startTime).toBeLessThan(20e9);
    }
    expect(results.warnings?.map(({ sentence }) => sentence).join()).not.toContain('leader');
  },
);

const cluster = createSimulation(specOf({ backend: 'sim', nodeCount: 5 }, 1), { traced: false });

beforeAll(() => cluster.drive(cluster.start()));

function withStatus(status?: (node: TestedNode) => Promise<NodeStatus>) {
  const { status: _, ...system } = cluster.system;
  return withOverrides(cluster, { inspector: null, system: status === undefined ? system : { ...system, status } });
}

it('a nemesis hits every node once before it hits any twice', async () => {
  const leaderless = withStatus();
  const nemesis = createNemesis(parseNemesis('kill:target=one'), { random: seededRandom(5), nodes: cluster.nodes });
  const hit: string[] = [];
  for (let round = 0; round < 10; round++) {
    const { nodes } = (await cluster.drive(nemesis.choose(leaderless))).target;
    hit.push(...(nodes as string[]));
  }
  expect(new Set(hit.slice(0, 5)).size).toBe(5);
  expect(new Set(hit.slice(5)).size).toBe(5);
});

it('every second fault on a majority spares the leader', async () => {
  let leader = 'n1';
  const system = withStatus(async ({ name }) => ({ isLeader: name === leader }));
  const nemesis = createNemesis(parseNemesis('kill:target=majority'), {
    random: seededRandom(5),
    nodes: cluster.nodes,
  });
  const isLeaderHit: boolean[] = [];
  for (let round = 0; round < 6; round++) {
    const nodes = (await cluster.drive(nemesis.choose(system))).target['nodes'] as string[];
    isLeaderHit.push(nodes.includes(leader));
    leader = cluster.nodes.find((node) => !nodes.includes(node)) ?? leader;
  }
  expect(isLeaderHit.filter((_, round) => round % 2 === 0)).toEqual([false, false, false]);
  expect(isLeaderHit).toContain(true);
});

it('a fault that targets the leader falls back to another node if the leader is unknown, and reports that', async () => {
  for (const spec of ['kill:target=leader', 'partition:shape=isolate-leader']) {
    const nemesis = createNemesis(parseNemesis(spec), { random: seededRandom(5), nodes: cluster.nodes });
    expect((await cluster.drive(nemesis.choose(withStatus(async () => ({ isLeader: false }))))).target).toMatchObject({
      note: 'no leader found',
    });
  }
});

it('if two nodes claim leadership, the one elected last is the leader', async () => {
  const leading = new Set(['n4']);
  const system = withStatus(async ({ name }) => ({ isLeader: leading.has(name) }));
  const leader = () => cluster.drive(system.view.leader());
  expect(await leader()).toBe('n4');
  cluster.clock.setTimer(1, () => void leading.add('n2'));
  await cluster.clock.run(cluster.clock.nowNs() + 1e9);
  expect(await leader()).toBe('n2');
  leading.delete('n2');
  expect(await leader()).toBe('n4');
  const byTerm = withStatus(async ({ name }) => ({ isLeader: true, term: name === 'n3' ? 7 : 6 }));
  expect(await cluster.drive(byTerm.view.leader())).toBe('n3');
});
