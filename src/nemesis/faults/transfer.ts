import { deadlineAfter, pollUntil } from '../../base/ports/clock.ts';
import type { Random } from '../../base/random.ts';
import { type Cluster, servingNodes } from '../../cluster/cluster.ts';
import { plannedNodes, runAdmin } from '../../cluster/membership.ts';
import { leaderStatus, nodeStatus, type ReportedStatus } from '../../cluster/status.ts';
import type { Fault, NemesisKind } from '../nemesis.ts';
import { numberIn } from '../numbers.ts';
import { nodesOf } from '../targets.ts';

const statusTimeoutMs = 500;
const patienceMs = 2000;
const pauseMs = 20;

/** The nemesis that transfers leadership from node to node. It breaks nothing, so clients should notice no more than a short delay. */
export const transfer: NemesisKind = {
  name: 'transfer',
  summary: 'transfers the leadership to another random voter, several times in a row',
  options: { hops: 'how many times in a row; from 1 to 20 (3)' },
  needsSeveralNodes: true,
  create: (options, { random }) => {
    const hops = Math.round(numberIn('transfer', 'hops', options.get('hops') ?? '3', 1, 20));
    return async (cluster) => ({ nodes: await chooseTransferees(hops, cluster, random) });
  },
  takes: 'transferLeadership',
  aim: (target, cluster) => faultOf(nodesOf(target, cluster), cluster),
  draw: (random) => ({ hops: String(random.pick([1, 3, 10])) }),
};

/**
 * Chooses random nodes to transfer leadership to, never the same node twice in a row. If the leader reports its membership, only voters are chosen.
 */
async function chooseTransferees(hops: number, cluster: Cluster, random: Random): Promise<readonly string[]> {
  const leader = await leaderStatus(cluster, statusTimeoutMs);
  const voters = leader?.members?.filter(({ role }) => role === 'voter').map(({ id }) => id) ?? [];
  const candidates = voters.length > 1 ? voters : servingNodes(cluster);
  const transferees: string[] = [];
  let last = leader?.node;
  while (transferees.length < hops) {
    last = random.pick(candidates.filter((node) => node !== last));
    transferees.push(last);
  }
  return transferees;
}

function faultOf(transferees: readonly string[], cluster: Cluster): Fault {
  return {
    description: `to ${transferees.join(', then ')}`,
    leavesQuorum: true,
    hit: [],
    inject: async () => {
      const seen: HandOver[] = [];
      for (const transferee of transferees) seen.push(await handOver(cluster, transferee));
      return {
        evidence: seen.map(({ sentence }) => sentence),
        effective: seen.some(({ witness }) => witness !== null),
        observed: { witnesses: seen.map(({ witness }) => witness) },
      };
    },
    // `heal` only records the current leader. It does not transfer leadership back.
    heal: async () => {
      const leader = await leaderStatus(cluster, statusTimeoutMs);
      const sentence =
        leader === null ? 'in the end no node leads' : `in the end ${leadership(leader.node, leader.term)}`;
      return { evidence: [sentence], effective: false, observed: { leader: leader?.node ?? null } };
    },
  };
}

interface HandOver {
  readonly sentence: string;
  /**
   * Another node whose status confirms that the transfer succeeded, usually by naming the new leader in a later term. Null if no node confirmed it.
   */
  readonly witness: string | null;
}

async function handOver(cluster: Cluster, transferee: string): Promise<HandOver> {
  const patience = deadlineAfter(cluster.clock, patienceMs);
  const leader = await pollUntil(cluster.clock, pauseMs, patience, () => leaderStatus(cluster, statusTimeoutMs));
  if (leader === null) return { sentence: `${transferee}: there was no leader to hand over to it`, witness: null };
  const before = leadership(leader.node, leader.term);
  const [to] = plannedNodes(cluster, [transferee]);
  const asked = await runAdmin(
    cluster,
    leader.node,
    ({ transferLeadership }, node) => to && transferLeadership?.(node, to, cluster.plan),
  );
  const seen = await untilFollowed(cluster, transferee, leader, asked.ok ? patienceMs : 0);
  const refused = asked.ok ? '' : `, who was asked in vain (${asked.error.message})`;
  if (seen === null)
    return { sentence: `${before}${refused}; no other node says that ${transferee} leads since`, witness: null };
  return {
    sentence: `${before}${refused}; then, as ${seen.node} says, ${leadership(transferee, seen.term)}`,
    witness: seen.node,
  };
}

function leadership(node: string, term: number): string {
  return term === 0 ? `${node} leads` : `${node} leads term ${term}`;
}

/** Waits for another node to confirm the leadership transfer. Resolves to null on timeout. */
async function untilFollowed(cluster: Cluster, transferee: string, before: ReportedStatus, withinMs: number) {
  const others = servingNodes(cluster).filter((node) => node !== transferee);
  const isSince = ({ term }: ReportedStatus): boolean => term > before.term || term === 0;
  return pollUntil(cluster.clock, pauseMs, deadlineAfter(cluster.clock, withinMs), async () => {
    const statuses = await Promise.all(others.map((node) => nodeStatus(cluster, node, statusTimeoutMs)));
    const known = statuses.filter((status) => status !== null);
    const witness = known.find((status) => status.leader === transferee && isSince(status));
    if (witness !== undefined) return witness;
    // Some systems do not report which leader a node follows. In that case, the old leader must report that it has stepped down, and the new leader
    // must report that it has taken over.
    const former = known.find(({ node, leads, leader }) => node === before.node && !leads && leader === undefined);
    if (former !== undefined && (await nodeStatus(cluster, transferee, statusTimeoutMs))?.leads) return former;
    return null;
  });
}
