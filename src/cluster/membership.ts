import { ChaosError, failure, type Outcome, success } from '../base/errors.ts';
import { deadlineAfter, pollUntil } from '../base/ports/clock.ts';
import type { Administration, PlannedNode } from '../system/definition.ts';
import { TestedNode } from '../system/tested-node.ts';
import { type Cluster, servingNodes } from './cluster.ts';
import { findLeader, nodeStatus, type ReportedStatus, systemAnswer } from './status.ts';

/** The voters and the learners, by name. Nodes in neither list are not members. */
export interface MemberNames {
  readonly voters: readonly string[];
  readonly learners: readonly string[];
}

const statusTimeoutMs = 1000;
const callTimeoutMs = 3000;
const pauseMs = 50;

/** A membership in which all nodes vote, as at the start of a run. */
function everybody(cluster: Cluster): MemberNames {
  return { voters: servingNodes(cluster), learners: [] };
}

/**
 * Retries a membership change until it succeeds or times out. If the system can report its leader, the request is sent only to the leader. A follower
 * might hold the request and forward it much later, undoing a newer change.
 */
export async function changeMembership(
  cluster: Cluster,
  { voters, learners }: MemberNames,
  patienceMs: number,
): Promise<Outcome<void>> {
  let last: Outcome<void> = notDone('no node leads');
  await pollUntil(cluster.clock, pauseMs, deadlineAfter(cluster.clock, patienceMs), async () => {
    // Look up the members' addresses on every attempt, because nodes may move between attempts.
    const members = { voters: plannedNodes(cluster, voters), learners: plannedNodes(cluster, learners) };
    const through = cluster.system.status === undefined ? voters[0] : await findLeader(cluster, statusTimeoutMs);
    last =
      through == null
        ? notDone('no node leads')
        : await administer(cluster, through, ({ changeMembers }, node) => changeMembers?.(node, members, cluster.plan));
    return last.ok ? last : null;
  });
  return last;
}

function notDone(message: string): Outcome<void> {
  return failure(new ChaosError('order-refused', message));
}

/** Runs one of the system's administrative functions through the given node. */
export async function administer(
  cluster: Cluster,
  through: string,
  order: (administration: Administration, node: TestedNode) => Promise<unknown> | undefined,
): Promise<Outcome<void>> {
  const given = order(cluster.system.administration ?? {}, new TestedNode(through, cluster, callTimeoutMs));
  if (given === undefined) return notDone('the system has no such function');
  try {
    await systemAnswer(cluster, callTimeoutMs, given);
    return success(undefined);
  } catch (thrown) {
    const { code, message } = thrown as { readonly code?: unknown; readonly message?: unknown };
    return notDone(`${through}: ${typeof code === 'string' ? code : String(message ?? thrown)}`);
  }
}

export function plannedNodes({ plan }: Cluster, names: readonly string[]): readonly PlannedNode[] {
  return plan.nodes.filter(({ name }) => names.includes(name));
}

/**
 * Returns the members that report exactly this membership as committed. Once these include a majority of its voters, the change is complete: removed
 * voters have no say in the next one.
 *
 * A node's status may have no member list at all. Such a node is included if `silent` is `believed`, and left out if it is `doubted`.
 */
export async function membersReporting(
  cluster: Cluster,
  membership: MemberNames,
  silent: 'believed' | 'doubted' = 'doubted',
): Promise<readonly string[]> {
  const { voters, learners } = membership;
  const statuses = await Promise.all(
    [...voters, ...learners].map((node) => nodeStatus(cluster, node, statusTimeoutMs)),
  );
  const sees = (status: ReportedStatus): boolean =>
    status.members === undefined ? silent === 'believed' : shows(status, membership);
  return statuses.flatMap((status) => (status !== null && sees(status) ? [status.node] : []));
}

export function isMajority(nodes: readonly string[], { voters }: MemberNames): boolean {
  return nodes.filter((node) => voters.includes(node)).length > voters.length / 2;
}

/** Waits until a majority of the voters report this membership, or until `patienceMs` elapses. Resolves to all members that report it. */
export async function awaitMembership(
  cluster: Cluster,
  membership: MemberNames,
  patienceMs: number,
  silent: 'believed' | 'doubted' = 'doubted',
): Promise<readonly string[]> {
  let seeing: readonly string[] = [];
  await pollUntil(cluster.clock, pauseMs, deadlineAfter(cluster.clock, patienceMs), async () => {
    seeing = await membersReporting(cluster, membership, silent);
    return isMajority(seeing, membership) ? seeing : null;
  });
  return seeing;
}

/** Makes every node a voter again. */
export async function restoreMembership(cluster: Cluster, patienceMs: number): Promise<Outcome<void>> {
  const { clock } = cluster;
  const endNs = clock.nowNs() + patienceMs * 1e6;
  const all = everybody(cluster);
  const changed = await changeMembership(cluster, all, patienceMs);
  if (!changed.ok) return changed;
  const seeing = await awaitMembership(cluster, all, (endNs - clock.nowNs()) / 1e6, 'believed');
  return isMajority(seeing, all) ? changed : notDone('no majority of the nodes reports it');
}

function shows({ members = [], membersCommitted = true }: ReportedStatus, { voters, learners }: MemberNames): boolean {
  const isAsWanted = (id: string, standing: string): boolean =>
    standing === 'voter' ? voters.includes(id) : standing === 'learner' && learners.includes(id);
  return (
    membersCommitted &&
    members.length === voters.length + learners.length &&
    members.every(({ id, standing }) => isAsWanted(id, standing))
  );
}
