import { describe, expect, it } from 'vitest';
import { UsageError } from '../../../src/base/errors.ts';
import { sleep, type Timer } from '../../../src/base/ports/clock.ts';
import { seededRandom } from '../../../src/base/random.ts';
import type { MemberNames } from '../../../src/cluster/membership.ts';
import type { SimCluster } from '../../../src/cluster/sim/sim-cluster.ts';
import { createSimulation } from '../../../src/controller/simulation.ts';
import type { Fault } from '../../../src/nemesis/nemesis.ts';
import { createNemesis, getNemesisKind, parseNemesis } from '../../../src/nemesis/spec.ts';
import type { Actions } from '../../../src/system/actions.ts';
import { between, until, untilBroadcast } from '../../cluster/conformance-steps.ts';
import { specOf } from '../../support/spec.ts';
import { withOverrides } from '../with-overrides.ts';

function config(voters: readonly string[], learners: readonly string[] = []): MemberNames {
  return { voters, learners };
}

/** A started cluster of five nodes with a leader, and membership faults for it. */
async function withCluster(
  scenario: (fault: (...stages: MemberNames[]) => Fault, cluster: SimCluster) => Promise<void>,
): Promise<void> {
  const cluster = createSimulation(specOf({ backend: 'sim', nodeCount: 5 }, 4), { traced: false });
  const fault = (...stages: MemberNames[]): Fault =>
    getNemesisKind('membership').createFault({ shape: 'remove', stages }, cluster);
  const run = async (): Promise<void> => {
    await cluster.start();
    await untilBroadcast(cluster, 'n1', 'before');
    await scenario(fault, cluster);
  };
  await cluster.drive(run());
}

const allNodes = ['n1', 'n2', 'n3', 'n4', 'n5'];

async function membersOf(cluster: SimCluster, node: string): Promise<readonly string[]> {
  const status = await cluster.view.status(node);
  return status?.members?.map(({ id, role }) => `${id} ${role}`) ?? [];
}

const isolated = (node: string) => allNodes.filter((other) => other !== node).flatMap((other) => between(node, other));

describe('a membership change', () => {
  it.each([
    ['a minority removed', config(['n1', 'n2', 'n3'])],
    ['a majority removed', config(['n4', 'n5'])],
    ['some demoted', config(['n1', 'n2', 'n3'], ['n4', 'n5'])],
    ['some removed and some demoted', config(['n3'], ['n1', 'n5'])],
  ])('with %s is observed by the members, and reverted', (_what, membership) =>
    withCluster(async (fault, cluster) => {
      const { inject, heal } = fault(membership);
      expect(await inject('fault')).toMatchObject({ effective: true });
      const [voter = ''] = membership.voters;
      await untilBroadcast(cluster, voter, 'meanwhile');
      const members = [
        ...membership.voters.map((node) => `${node} voter`),
        ...membership.learners.map((node) => `${node} learner`),
      ];
      expect(await membersOf(cluster, voter)).toEqual(members.sort());
      const healed = await heal('fault');
      expect(healed).toMatchObject({ effective: true });
      expect(healed.stillActive).toBeUndefined();
      for (const node of allNodes) {
        await until(cluster, `${node} knows all members`, async () => {
          const known = await membersOf(cluster, node);
          return known.join() === allNodes.map((name) => `${name} voter`).join();
        });
      }
    }),
  );

  it('can replace a node in one change', () =>
    withCluster(async (fault) => {
      const { inject, hit, leavesQuorum } = fault(config(['n1', 'n2', 'n3', 'n4']), config(['n2', 'n3', 'n4', 'n5']));
      expect([hit, leavesQuorum]).toEqual([['n1', 'n5'], true]);
      const { effective, evidence } = await inject('fault');
      expect(effective).toBe(true);
      expect(evidence[1]).toMatch(/^committed according to n\d.*: voters n2 n3 n4 n5, removed n1$/);
    }));

  it('has no effect if the membership is already the same', () =>
    withCluster(async (fault) => {
      await fault(config(['n1', 'n2', 'n3'])).inject('first');
      const second = fault(config(['n1', 'n2', 'n3']));
      expect(await second.inject('second')).toMatchObject({ effective: false });
      expect(await second.heal('second')).toMatchObject({ effective: false });
    }));

  it('is reverted after other faults are healed', () =>
    withCluster(async (fault, cluster) => {
      const { inject, heal } = fault(config(['n1', 'n2']));
      await inject('fault');
      await cluster.partitions.cut('cut', isolated('n1'));
      const healing = heal('fault');
      cluster.clock.setTimer(8000, () => void cluster.partitions.heal('cut'));
      expect((await healing).stillActive).toBeUndefined();
    }));

  it.each([0, 3000])('is reverted if the node that forwarded it dies, and all others pause for %i ms', (pauseMs) =>
    withCluster(async (_, cluster) => {
      const leader = (await cluster.view.leader())!;
      const [via = '', absent = ''] = allNodes.filter((node) => node !== leader);
      const target = { shape: 'remove', via, stages: [config([leader, absent].sort())] };
      const { inject, heal } = getNemesisKind('membership').createFault(target, cluster);

      // The leader waits for a response from `absent` before its log shows the change.
      await cluster.partitions.cut('cut', isolated(absent));
      cluster.clock.setTimer(100, () => void cluster.kill(via));
      await inject('fault');
      const others = allNodes.filter((node) => node !== via);
      await Promise.all(others.map((node) => cluster.pause(node, 'freezer')));
      await sleep(cluster.clock, pauseMs);
      await Promise.all(others.map((node) => cluster.resume(node)));
      await cluster.partitions.heal('cut');
      await cluster.restart(via);
      await heal('fault');

      await sleep(cluster.clock, 3000);
      expect(await membersOf(cluster, leader)).toEqual(allNodes.map((node) => `${node} voter`));
    }),
  );

  it('is reverted if it takes effect just after its last request has timed out', () =>
    withCluster(async (_, cluster) => {
      const { system, clock } = cluster;
      let delivery: Timer | undefined;
      const changeMembers: NonNullable<Actions['changeMembers']> = async (node, members, plan) => {
        const send = () => system.actions!.changeMembers!(node, members, plan);
        if (members.voters.length === allNodes.length) {
          return await send();
        }
        delivery?.cancel();
        delivery = clock.setTimer(1000, () => void send());
        throw new Error('timed out');
      };
      const delaying = withOverrides(cluster, { system: { ...system, actions: { ...system.actions, changeMembers } } });
      const leader = (await cluster.view.leader())!;
      const removed = allNodes.find((node) => node !== leader);
      const target = { shape: 'remove', stages: [config(allNodes.filter((node) => node !== removed))] };
      const { inject, heal } = getNemesisKind('membership').createFault(target, delaying);

      const injected = await inject('fault');
      await heal('fault');
      await sleep(clock, 3000);
      expect(await membersOf(cluster, leader)).toEqual(allNodes.map((node) => `${node} voter`));
      expect(injected).toMatchObject({ effective: true, evidence: [expect.stringContaining('timed out')] });
    }));

  it('only requires a majority of its voters and of all nodes', () =>
    withCluster(async (fault) => {
      expect(fault(config(['n1', 'n2', 'n3']))).toMatchObject({ hit: ['n4', 'n5'], leavesQuorum: true });
      expect(fault(config(['n1', 'n2']))).toMatchObject({ leavesQuorum: false });
      expect(fault(config(['n1', 'n2', 'n3'], ['n4', 'n5']))).toMatchObject({ hit: ['n4', 'n5'] });
    }));

  it('has no effect without a quorum, and stays active if healing fails', { tags: 'slow' }, () =>
    withCluster(async (fault, cluster) => {
      for (const node of ['n1', 'n2', 'n3']) {
        await cluster.kill(node);
      }
      const { inject, heal } = fault(config(['n4', 'n5']));
      const { effective, evidence } = await inject('fault');
      expect([effective, evidence.join()]).toEqual([false, expect.stringContaining('change failed')]);
      expect(await heal('fault')).toMatchObject({ effective: false, stillActive: true });
    }),
  );
});

it.each(['shape=none', 'target=all', 'target=n1'])('refuses %s', (option) => {
  const create = () =>
    createNemesis(parseNemesis(`membership:${option}`), { random: seededRandom(1), nodes: allNodes });
  expect(create).toThrow(UsageError);
});

it('refuses a single node, and targets that do not fit the cluster', () =>
  withCluster(async (_fault, cluster) => {
    const kind = getNemesisKind('membership');
    expect(() => createNemesis(parseNemesis('membership'), { random: seededRandom(1), nodes: ['n1'] })).toThrow(
      'needs more than one node',
    );
    for (const stages of [undefined, [], [config([])], [config(['n9'])], [{ voters: ['n1'] }]]) {
      expect(() => kind.createFault({ shape: 'remove', stages }, cluster)).toThrow(UsageError);
    }
  }));
