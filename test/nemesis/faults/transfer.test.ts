import { expect, it } from 'vitest';
import { UsageError } from '../../../src/base/errors.ts';
import { seededRandom } from '../../../src/base/random.ts';
import type { SimCluster } from '../../../src/cluster/sim/sim-cluster.ts';
import { createSimulation } from '../../../src/controller/simulation.ts';
import { createNemesis, getNemesisKind, parseNemesis } from '../../../src/nemesis/spec.ts';
import { untilBroadcast } from '../../cluster/conformance-steps.ts';
import { specOf } from '../../support/spec.ts';

async function withCluster(
  scenario: (leader: string, others: string[], cluster: SimCluster) => Promise<void>,
): Promise<void> {
  const cluster = createSimulation(specOf({ backend: 'sim', nodeCount: 3 }, 4), { traced: false });
  const run = async (): Promise<void> => {
    await cluster.start();
    await untilBroadcast(cluster, 'n1', 'before');
    const leader = (await cluster.view.leader()) ?? '';
    await scenario(
      leader,
      cluster.nodes.filter((node) => node !== leader),
      cluster,
    );
  };
  await cluster.drive(run());
}

it('transfers the leadership from node to node, as other nodes confirm', () =>
  withCluster(async (leader, [transferee = '', next = ''], cluster) => {
    const { inject, heal, leavesQuorum, hit } = getNemesisKind('transfer').createFault(
      { nodes: [transferee, next, leader] },
      cluster,
    );
    expect([leavesQuorum, hit]).toEqual([true, []]);
    const { effective, evidence } = await inject('fault');
    expect([effective, evidence.length]).toEqual([true, 3]);
    expect(evidence[0]).toMatch(
      new RegExp(`^${leader} is leader in term 1; then n\\d reports that ${transferee} is leader in term 2$`),
    );
    expect(await cluster.view.leader()).toBe(leader);
    expect(await heal('fault')).toMatchObject({ effective: false });
  }));

it('has no effect if the transferee is already leader or is dead', () =>
  withCluster(async (leader, [transferee = ''], cluster) => {
    const transferTo = (node: string) =>
      getNemesisKind('transfer')
        .createFault({ nodes: [node] }, cluster)
        .inject('fault');
    expect(await transferTo(leader)).toMatchObject({ effective: false });
    await cluster.kill(transferee);
    const { effective, evidence } = await transferTo(transferee);
    expect([effective, evidence.join()]).toEqual([false, expect.stringContaining('transfer request failed')]);
    await untilBroadcast(cluster, leader, 'the leader goes on');
  }));

it('never chooses the current leader', () =>
  withCluster(async (leader, _others, cluster) => {
    const nemesis = createNemesis(parseNemesis('transfer:hops=20'), { random: seededRandom(1), nodes: cluster.nodes });
    const transferees = (await nemesis.choose(cluster)).target['nodes'] as string[];
    expect(transferees).toHaveLength(20);
    for (const [index, transferee] of transferees.entries()) {
      expect(transferee).not.toBe(transferees[index - 1] ?? leader);
    }
  }));

it.each(['hops=0', 'hops=x'])('refuses %s', (option) => {
  const create = () =>
    createNemesis(parseNemesis(`transfer:${option}`), { random: seededRandom(1), nodes: ['n1', 'n2'] });
  expect(create).toThrow(UsageError);
});

it('refuses a single node', () => {
  expect(() => createNemesis(parseNemesis('transfer'), { random: seededRandom(1), nodes: ['n1'] })).toThrow(
    'more than one node',
  );
});
