import { beforeAll, expect, it } from 'vitest';
import { seededRandom } from '../../src/base/random.ts';
import { createSimulation, simulateRun } from '../../src/controller/simulation.ts';
import type { FaultDeps } from '../../src/nemesis/ports.ts';
import { createNemesis, parseNemesis } from '../../src/nemesis/spec.ts';
import { raft } from '../../src/node/raft.ts';
import type { NodeStatus } from '../../src/system/node-status.ts';
import type { TestedNode } from '../../src/system/tested-node.ts';
import { scaled } from '../support/scale.ts';
import { specOf } from '../support/spec.ts';
import { runNemeses } from './run-nemeses.ts';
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

it.each(['kill:target=leader', 'partition:shape=isolate-leader'])(
  '%s:every=election hits each new leader',
  { tags: 'integration' },
  async (spec) => {
    const nemeses = [`${spec}:every=election:for=2`];
    const { results } = await simulateRun(specOf({ backend: 'sim', rate: 20, timeLimitMs: 10_000, nemeses }, 1));
    expect(results.valid).toBe(true);
    expect(results.faults.length).toBeGreaterThan(10);
    for (const [index, { hit, leader, startTime, stopTime }] of results.faults.entries()) {
      expect(hit).toEqual([leader]);
      expect(leader).not.toBe(results.faults[index - 1]?.leader);
      expect(Number(stopTime) - startTime).toBeLessThan(2e9);
    }
  },
);

it('refuses a duration of zero for faults at elections', () => {
  const create = () =>
    createNemesis(parseNemesis('kill:every=election:for=0'), { random: seededRandom(1), nodes: ['n1'] });
  expect(create).toThrow('for= must be greater than 0');
});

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

it('an isolated leader is reconnected only after a failover, or after twice the duration', async () => {
  const faultDuration = async (electedAfterMs: number): Promise<number> => {
    const simulation = createSimulation(specOf({ backend: 'sim', nodeCount: 3 }, 1), { traced: false });
    await simulation.drive(simulation.start());
    const times: number[] = [];
    // Makes the nodes report a new leader late, like a system with slow elections.
    const leads = (name: string) =>
      name === 'n1' || (name === 'n2' && simulation.clock.nowNs() - (times[0] ?? Infinity) > electedAfterMs * 1e6);
    const slow = withOverrides(simulation, {
      inspector: null,
      system: { ...raft, status: async ({ name }) => ({ isLeader: leads(name), term: name === 'n2' ? 2 : 1 }) },
    });
    const ports: FaultDeps = { cluster: slow, record: () => times.push(simulation.clock.nowNs()) };
    await simulation.drive(runNemeses(['partition:shape=isolate-leader:every=4:for=2'], ports, 10_000));
    return ((times[2] ?? 0) - (times[1] ?? 0)) / 1e9;
  };
  expect(await faultDuration(1000)).toBeCloseTo(2, 1);
  expect(await faultDuration(3000)).toBeGreaterThan(2.3);
  expect(await faultDuration(60_000)).toBeLessThan(4.7);
});
