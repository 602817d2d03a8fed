import { expect, it } from 'vitest';
import { UsageError } from '../../src/base/errors.ts';
import { seededRandom } from '../../src/base/random.ts';
import type { SimCluster } from '../../src/cluster/sim/sim-cluster.ts';
import { findLeader } from '../../src/cluster/status.ts';
import { createSimulation } from '../../src/controller/simulation.ts';
import { createNemesis, kindNamed, parseNemesis } from '../../src/nemesis/spec.ts';
import { untilBroadcast } from '../cluster/conformance-steps.ts';
import { specOf } from '../support/spec.ts';

async function hurt(scenario: (leader: string, others: string[], cluster: SimCluster) => Promise<void>): Promise<void> {
  const cluster = createSimulation(specOf({ backend: 'sim', nodeCount: 3 }, 4), { traced: false });
  const run = async (): Promise<void> => {
    await cluster.start();
    await untilBroadcast(cluster, 'n1', 'before');
    const leader = (await findLeader(cluster, 1000)) ?? '';
    await scenario(
      leader,
      cluster.nodes.filter((node) => node !== leader),
      cluster,
    );
  };
  await cluster.drive(run());
}

it('transfers the leadership from node to node, as other nodes confirm', () =>
  hurt(async (leader, [transferee = '', next = ''], cluster) => {
    const { inject, heal, leavesQuorum, hit } = kindNamed('transfer').aim(
      { nodes: [transferee, next, leader] },
      cluster,
    );
    expect([leavesQuorum, hit]).toEqual([true, []]);
    const { effective, evidence } = await inject('fault');
    expect([effective, evidence.length]).toEqual([true, 3]);
    expect(evidence[0]).toMatch(new RegExp(`^${leader} leads term 1; then, as n\\d says, ${transferee} leads term 2$`));
    expect(await findLeader(cluster, 1000)).toBe(leader);
    expect(await heal('fault')).toMatchObject({ effective: false });
  }));

it('has no effect if the new leader already leads or is dead', () =>
  hurt(async (leader, [transferee = ''], cluster) => {
    const transferTo = (node: string) =>
      kindNamed('transfer')
        .aim({ nodes: [node] }, cluster)
        .inject('fault');
    expect(await transferTo(leader)).toMatchObject({ effective: false });
    await cluster.kill(transferee);
    const { effective, evidence } = await transferTo(transferee);
    expect([effective, evidence.join()]).toEqual([false, expect.stringContaining('was asked in vain')]);
    await untilBroadcast(cluster, leader, 'the leader goes on');
  }));

it('never chooses the current leader', () =>
  hurt(async (leader, _others, cluster) => {
    const nemesis = createNemesis(parseNemesis('transfer:hops=20'), { random: seededRandom(1), nodes: cluster.nodes });
    const transferees = (await nemesis.choose(cluster)).target['nodes'] as string[];
    expect(transferees).toHaveLength(20);
    for (const [place, transferee] of transferees.entries())
      expect(transferee).not.toBe(transferees[place - 1] ?? leader);
  }));

it.each(['hops=0', 'hops=x'])('refuses %s', (option) => {
  const make = () =>
    createNemesis(parseNemesis(`transfer:${option}`), { random: seededRandom(1), nodes: ['n1', 'n2'] });
  expect(make).toThrow(UsageError);
});

it('refuses a single node', () => {
  expect(() => createNemesis(parseNemesis('transfer'), { random: seededRandom(1), nodes: ['n1'] })).toThrow(
    'more than one node',
  );
});
