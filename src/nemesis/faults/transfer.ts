import * as v from 'valibot';
import type { Cluster } from '../../cluster/cluster.ts';
import { plannedNodes, runAdmin, wasDeclined } from '../../cluster/membership.ts';
import { type ReportedStatus, wholeCluster } from '../../cluster/reports.ts';
import type { ClusterView } from '../../cluster/view.ts';
import { actionLogOf } from '../actions/action-log.ts';
import { groupOption } from '../aim.ts';
import { defineKind, type Fault, type NemesisContext } from '../nemesis.ts';
import { parseNumberOption } from '../options.ts';
import { nodeList, nodeOf } from '../targets.ts';
import { sendSingleRequest } from './single-request.ts';

/** The value of `term` in a node's status if the system does not report terms. */
const noTerm = 0;
const transferTimeoutMs = 2000;
const pollIntervalMs = 20;

/**
 * The nemesis that transfers leadership from node to node. It breaks nothing, so clients should
 * notice no more than a short delay.
 */
export const transfer = defineKind({
  name: 'transfer',
  needsLeader: true,
  impact: 'planned-change',
  summary: 'transfers the leadership to another random voter, several times in a row',
  options: { hops: 'number of consecutive transfers, from 1 to 20 (default: 3)', ...groupOption },
  scope: 'serving-nodes',
  needsMultipleNodes: true,
  target: (cluster) => v.object({ nodes: nodeList(cluster), via: v.optional(nodeOf(cluster)) }),
  create: (options, context) => {
    const hops = Math.round(parseNumberOption('transfer', 'hops', options['hops'] ?? '3', 1, 20));
    return async (cluster) => ({ nodes: await chooseTransferees(hops, cluster, context) });
  },
  missingField: ({ actions }) => (actions?.transferLeadership ? null : 'actions.transferLeadership'),
  createFault: ({ nodes, via }, cluster) => {
    const { view } = cluster;
    const fault = createFault(nodes, cluster, view);
    if (via === undefined) {
      return fault;
    }
    // An episode or a hard case sets `via` to the leader, and may keep the transfer from
    // completing. So send that node a single request, and do not wait for a new leader.
    return {
      ...fault,
      title: `ask ${via} to ${fault.title}`,
      inject: () => sendSingleRequest(cluster, () => requestTransfer(cluster, view, via, nodes[0]!)),
    };
  },
  randomOptions: (random) => ({ hops: String(random.pick([1, 3, 10])) }),
});

/**
 * Chooses random nodes to transfer leadership to, never the same node twice in a row. If the leader
 * reports its membership, only voters are chosen. If faults come in rapid succession, there is no
 * time to query the leader, so `knownLeader` supplies the last known one.
 */
async function chooseTransferees(
  hops: number,
  { view }: Cluster,
  { random, knownLeader }: NemesisContext,
): Promise<readonly string[]> {
  const { members } = view;
  const leader = knownLeader ? null : await view.leaderStatus('normal');
  const voters = leader?.members?.filter(({ role }) => role === 'voter').map(({ id }) => id) ?? [];
  const candidates = voters.length > 1 ? voters : members;

  const transferees: string[] = [];
  let last = knownLeader?.(view) ?? leader?.node;
  while (transferees.length < hops) {
    last = random.pick(candidates.filter((node) => node !== last));
    transferees.push(last);
  }
  return transferees;
}

function createFault(transferees: readonly string[], cluster: Cluster, view: ClusterView): Fault {
  const ofGroup = view.group === wholeCluster ? '' : ` of ${view.group}`;
  return {
    description: `to ${transferees.join(', then ')}`,
    title: `transfer the leadership${ofGroup} to ${transferees.join(', then ')}`,
    effects: [{ kind: 'reconfigured', nodes: transferees }],
    leavesQuorum: true,
    hit: [],
    inject: async () => {
      const results: TransferResult[] = [];
      for (const transferee of transferees) {
        results.push(await transferTo(cluster, transferee, view));
      }
      return {
        evidence: results.map(({ sentence }) => sentence),
        effective: results.some(({ witness }) => witness !== null),
        observed: { witnesses: results.map(({ witness }) => witness) },
      };
    },
    // `heal` only records the current leader. It does not transfer leadership back.
    heal: async () => {
      const leader = await view.leaderStatus('normal');
      const sentence =
        leader === null ? 'afterwards, no leader' : `afterwards, ${describeLeader(leader.node, leader.term)}`;
      return { evidence: [sentence], effective: false, observed: { leader: leader?.node ?? null } };
    },
  };
}

interface TransferResult {
  readonly sentence: string;
  /**
   * Another node whose status confirms that the transfer succeeded, usually by naming the new
   * leader in a later term. Null if no node confirmed it.
   */
  readonly witness: string | null;
  /** Why the request failed, or null if the leader accepted it. */
  readonly error: string | null;
  /** Whether the system refused the request in a way that its definition marks as normal. */
  readonly isDeclined?: boolean;
}

export async function transferTo(cluster: Cluster, transferee: string, view: ClusterView): Promise<TransferResult> {
  const timeoutMs = transferTimeoutMs * cluster.timeScale;
  const leader = await view.poll(pollIntervalMs, timeoutMs, () => view.leaderStatus('normal'));
  if (leader === null) {
    return { sentence: `transfer to ${transferee} skipped: no leader`, witness: null, error: 'no leader' };
  }

  const before = describeLeader(leader.node, leader.term);
  const result = await requestTransfer(cluster, view, leader.node, transferee);

  // After a failed request, look for a confirmation without waiting for one.
  const witness = await waitForConfirmation(view, transferee, leader, result.ok ? timeoutMs : 0);
  const error = result.ok ? null : result.error.message;
  const failure = error === null ? '' : `, transfer request failed (${error})`;
  if (witness === null) {
    return {
      sentence: `${before}${failure}; no other node confirms ${transferee} as leader`,
      witness: null,
      error,
      isDeclined: wasDeclined(result),
    };
  }
  if (result.ok && transferee !== leader.node) {
    actionLogOf(cluster).transferredGroup = view.group;
  }
  return {
    sentence: `${before}${failure}; then ${witness.node} reports that ${describeLeader(transferee, witness.term)}`,
    witness: witness.node,
    error,
  };
}

function requestTransfer(cluster: Cluster, { group }: ClusterView, leader: string, transferee: string) {
  const [to] = plannedNodes(cluster, [transferee]);
  return runAdmin(
    cluster,
    leader,
    ({ transferLeadership }, node) => to && transferLeadership?.(node, to, cluster.plan, group),
  );
}

function describeLeader(node: string, term: number): string {
  return term === noTerm ? `${node} is leader` : `${node} is leader in term ${term}`;
}

/** Waits for another node to confirm the leadership transfer. Resolves to null on timeout. */
async function waitForConfirmation(view: ClusterView, transferee: string, before: ReportedStatus, timeoutMs: number) {
  const others = view.members.filter((node) => node !== transferee);
  const isLaterTerm = ({ term }: ReportedStatus): boolean => term > before.term || term === noTerm;
  return view.poll(pollIntervalMs, timeoutMs, async () => {
    const responses = await view.recentStatuses(others);
    const witness = responses.find((status) => status.leader === transferee && isLaterTerm(status));
    if (witness !== undefined) {
      return witness;
    }

    // Some systems do not report which leader a node follows. In that case, the old leader must
    // report that it has stepped down, and the new leader must report that it has taken over.
    const oldLeader = responses.find(
      ({ node, isLeader, leader }) => node === before.node && !isLeader && leader === undefined,
    );
    if (oldLeader !== undefined && (await view.status(transferee, 'normal'))?.isLeader) {
      return oldLeader;
    }
    return null;
  });
}
