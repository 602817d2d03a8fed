import { expect, it } from 'vitest';
import type { Cluster } from '../../src/cluster/cluster.ts';
import {
  awaitMembership,
  changeMembership,
  isMajority,
  type MemberNames,
  plannedNodes,
  restoreMembership,
  runAdmin,
} from '../../src/cluster/membership.ts';
import { named, until, untilBroadcast, untilDelivered } from './conformance-steps.ts';

const timeoutMs = 20_000;

/**
 * Tests membership changes and the transfer of leadership. This is part of the conformance suite.
 * All scenarios share a cluster, and each must leave it healthy.
 */
export function membershipConformance(subject: () => Cluster): void {
  const scenario = (title: string, body: (cluster: Cluster) => Promise<void>): void => {
    it(title, () => {
      const cluster = subject();
      return cluster.drive(body(cluster));
    });
  };

  scenario('reports the peer addresses of its nodes', async (cluster) => {
    const addresses = Object.fromEntries(cluster.plan.nodes.map(({ name, host }) => [name, `${host}:7000`]));
    const status = await cluster.view.status(cluster.nodes[0]!, timeoutMs);
    expect(Object.fromEntries(status?.members?.map(({ id, address }) => [id, address]) ?? [])).toEqual(addresses);
  });

  scenario('removes a node, keeps working, and re-adds it so that it catches up', async (cluster) => {
    const [node, other] = named(cluster.nodes);
    await becomes(cluster, without(cluster, node));
    await untilBroadcast(cluster, other, 'while one is left out');
    await restores(cluster);
    await untilDelivered(cluster, node, ['while one is left out']);
    await untilBroadcast(cluster, node, 'after it came back');
  });

  scenario('removes the leader, and elects a new one', async (cluster) => {
    const leader = await untilLeader(cluster);
    await becomes(cluster, without(cluster, leader));
    expect(await untilLeader(cluster, (node) => node !== leader)).not.toBe(leader);
    await restores(cluster);
    await untilBroadcast(cluster, leader, 'after who led came back');
  });

  scenario('commits with a minority of the nodes if the rest are removed or learners', async (cluster) => {
    const [one, two, three, four, five] = named(cluster.nodes);
    await becomes(cluster, { voters: [one, two], learners: [three] });
    await Promise.all([four, five].map((node) => cluster.kill(node)));
    await untilBroadcast(cluster, one, 'by two of five');
    await untilDelivered(cluster, three, ['by two of five']);
    await Promise.all([four, five].map((node) => cluster.restart(node)));
    await restores(cluster);
    for (const node of [four, five]) {
      await untilDelivered(cluster, node, ['by two of five']);
    }
  });

  scenario('replaces one node with another in a single change', async (cluster) => {
    const [one, two] = named(cluster.nodes);
    await becomes(cluster, without(cluster, one));
    await becomes(cluster, without(cluster, two));
    await untilBroadcast(cluster, one, 'by who took the place');
    await restores(cluster);
    await untilDelivered(cluster, two, ['by who took the place']);
  });

  scenario('transfers leadership, whichever node receives the request', async (cluster) => {
    for (const member of cluster.nodes.slice(0, 3)) {
      const leader = await cluster.view.leaderStatus();
      const transferee = cluster.nodes.find((node) => node !== leader?.node)!;
      const observer = cluster.nodes.find((node) => node !== transferee)!;
      const [to] = plannedNodes(cluster, [transferee]);
      await until(cluster, `${member} hands over to ${transferee}`, async () => {
        await runAdmin(
          cluster,
          member,
          ({ transferLeadership }, node) => to && transferLeadership?.(node, to, cluster.plan, ''),
        );
        const status = await cluster.view.status(observer);
        return status?.leader === transferee && status.term > (leader?.term ?? 0);
      });
      await untilBroadcast(cluster, member, `under ${transferee}, asked at ${member}`);
    }
  });
}

function without({ nodes }: Cluster, left: string): MemberNames {
  return { voters: nodes.filter((node) => node !== left), learners: [] };
}

async function becomes(cluster: Cluster, membership: MemberNames): Promise<void> {
  expect(await changeMembership(cluster, membership, timeoutMs)).toMatchObject({ ok: true });
  const reportingNodes = await awaitMembership(cluster, membership, timeoutMs);
  expect(isMajority(reportingNodes, membership), reportingNodes.join()).toBe(true);
}

async function restores(cluster: Cluster): Promise<void> {
  expect(await restoreMembership(cluster, timeoutMs)).toMatchObject({ ok: true });
}

async function untilLeader(cluster: Cluster, fits: (node: string) => boolean = () => true): Promise<string> {
  let leader = '';
  await until(cluster, 'a node leads', async () => {
    leader = (await cluster.view.leaderStatus())?.node ?? '';
    return leader !== '' && fits(leader);
  });
  return leader;
}
