// Changes a cluster's membership through the system's `actions`, and reads from the nodes'
// statuses whether a change has been committed.

import { ChaosError, failure, type Outcome, success } from '../base/errors.ts';
import type { Actions } from '../system/actions.ts';
import type { NodeDescriptor } from '../system/cluster-info.ts';
import { isRefused, TestedNode } from '../system/tested-node.ts';
import { awaitResponse } from './await-response.ts';
import { type Cluster, servingNodes } from './cluster.ts';
import type { ReportedStatus } from './reports.ts';

/** The voters and the learners, by name. Nodes in neither list are not members. */
export interface MemberNames {
  readonly voters: readonly string[];
  readonly learners: readonly string[];
}

/** The timeout of an operator's request, before the cluster's time scale is applied. */
export const callTimeoutMs = 3000;
const pollIntervalMs = 50;

/**
 * Retries a membership change until it succeeds or times out. If the system can report its leader,
 * the request is sent only to the leader. A follower might hold the request and forward it much
 * later, undoing a newer change.
 */
export async function changeMembership(
  cluster: Cluster,
  membership: MemberNames,
  timeoutMs: number,
): Promise<Outcome<void>> {
  const { voters } = membership;
  let lastOutcome: Outcome<void> = adminFailure('no leader');
  let attempts = 0;
  await cluster.groups.whole.poll(pollIntervalMs, timeoutMs, async () => {
    // If the system defines no `status` function, the leader is unknown. Try the voters in turn.
    const nextVoter = voters[attempts % voters.length];
    attempts++;
    const viaNode = cluster.groups.whole.hasStatus ? await cluster.groups.whole.leader('normal') : nextVoter;
    if (viaNode == null) {
      lastOutcome = adminFailure('no leader');
      return null;
    }

    lastOutcome = await requestMembership(cluster, viaNode, membership);
    return lastOutcome.ok ? lastOutcome : null;
  });
  return lastOutcome;
}

/**
 * Sends one request to `viaNode` to change the membership to these members, at their current
 * addresses. It does not retry.
 */
export function requestMembership(
  cluster: Cluster,
  viaNode: string,
  { voters, learners }: MemberNames,
): Promise<Outcome<void>> {
  const members = { voters: plannedNodes(cluster, voters), learners: plannedNodes(cluster, learners) };
  return runAdmin(cluster, viaNode, ({ changeMembers }, node) => changeMembers?.(node, members, cluster.plan));
}

const declinedCode = 'admin-request-declined';

/**
 * Whether the system refused a request as part of its normal behaviour. The system's definition
 * says so by throwing `Refused` with the code `declined`, which `runAdmin` turns into
 * `declinedCode`.
 */
export function wasDeclined(outcome: Outcome<unknown>): boolean {
  return !outcome.ok && outcome.error.code === declinedCode;
}

function adminFailure(message: string, isDeclined = false): Outcome<void> {
  return failure(new ChaosError(isDeclined ? declinedCode : 'admin-request-failed', message));
}

/** Runs one of the system's administrative functions through the given node. */
export async function runAdmin(
  cluster: Cluster,
  viaNode: string,
  action: (actions: Actions, node: TestedNode) => Promise<unknown> | undefined,
): Promise<Outcome<void>> {
  const timeoutMs = callTimeoutMs * cluster.timeScale;
  const pending = action(cluster.system.actions ?? {}, new TestedNode(viaNode, cluster, timeoutMs));
  if (pending === undefined) {
    return adminFailure("the system's `actions` does not define this operation");
  }
  try {
    await awaitResponse(cluster, timeoutMs, pending);
    return success(undefined);
  } catch (thrown) {
    const { code, message } = thrown as { readonly code?: unknown; readonly message?: unknown };
    const reason = typeof code === 'string' ? code : String(message ?? thrown);
    return adminFailure(`${viaNode}: ${reason}`, isRefused(thrown) && code === 'declined');
  }
}

/** Looks up the named nodes in `cluster.plan`, which has their current addresses. */
export function plannedNodes({ plan }: Cluster, names: readonly string[]): readonly NodeDescriptor[] {
  return plan.nodes.filter(({ name }) => names.includes(name));
}

/**
 * Returns the members that report exactly this membership as committed. Once a majority of the new
 * voters report it, the change is complete: removed voters take no part in the next change.
 *
 * A node's status may have no member list at all. Such a node is included only if `acceptUnknown`
 * is true.
 */
export async function membersReporting(
  cluster: Cluster,
  membership: MemberNames,
  { acceptUnknown = false } = {},
): Promise<readonly string[]> {
  const { voters, learners } = membership;
  const statuses = await cluster.groups.whole.recentStatuses([...voters, ...learners]);
  const reportsMembership = (status: ReportedStatus): boolean =>
    status.members === undefined ? acceptUnknown : hasMembers(status, membership);
  return statuses.filter(reportsMembership).map(({ node }) => node);
}

export function isMajority(nodes: readonly string[], { voters }: MemberNames): boolean {
  return nodes.filter((node) => voters.includes(node)).length > voters.length / 2;
}

/**
 * Waits until a majority of the voters report this membership, or until `timeoutMs` elapses.
 * Resolves to all members that report it.
 */
export async function awaitMembership(
  cluster: Cluster,
  membership: MemberNames,
  timeoutMs: number,
  { acceptUnknown = false } = {},
): Promise<readonly string[]> {
  let reporters: readonly string[] = [];
  await cluster.groups.whole.poll(pollIntervalMs, timeoutMs, async () => {
    reporters = await membersReporting(cluster, membership, { acceptUnknown });
    return isMajority(reporters, membership) ? reporters : null;
  });
  return reporters;
}

/**
 * Resolves to true if the leader reports that every node is a voter, and a majority of the nodes
 * either report the same or respond without a member list. Resolves to null if no leader appears in
 * time. If the system defines no `status` function, nothing can be confirmed, so the result is
 * false.
 */
export async function areAllVoters(cluster: Cluster, timeoutMs: number): Promise<boolean | null> {
  const leader = await cluster.groups.whole.awaitLeader(timeoutMs);
  if (leader === null) {
    return cluster.groups.whole.hasStatus ? null : false;
  }
  const membership = { voters: servingNodes(cluster), learners: [] };
  const [status, reporters] = await Promise.all([
    cluster.groups.whole.status(leader, 'normal'),
    membersReporting(cluster, membership, { acceptUnknown: true }),
  ]);
  return status !== null && hasMembers(status, membership) && isMajority(reporters, membership);
}

/** Makes every node a voter again. */
export async function restoreMembership(cluster: Cluster, timeoutMs: number): Promise<Outcome<void>> {
  const { clock } = cluster;
  const endNs = clock.nowNs() + timeoutMs * 1e6;
  const membership = { voters: servingNodes(cluster), learners: [] };
  const outcome = await changeMembership(cluster, membership, timeoutMs);
  if (!outcome.ok || !cluster.groups.whole.hasStatus) {
    return outcome;
  }

  const remainingMs = (endNs - clock.nowNs()) / 1e6;
  const reporters = await awaitMembership(cluster, membership, remainingMs, { acceptUnknown: true });
  return isMajority(reporters, membership) ? outcome : adminFailure('no majority reports the new membership');
}

/** Whether a node reports exactly this membership as committed. */
export function hasMembers(
  { members = [], membersCommitted = true }: ReportedStatus,
  { voters, learners }: MemberNames,
): boolean {
  const hasExpectedRole = (id: string, role: string): boolean =>
    role === 'voter' ? voters.includes(id) : role === 'learner' && learners.includes(id);
  return (
    membersCommitted &&
    members.length === voters.length + learners.length &&
    members.every(({ id, role }) => hasExpectedRole(id, role))
  );
}
