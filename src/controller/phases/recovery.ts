import { present } from '../../base/assert.ts';
import { ChaosError, UsageError } from '../../base/errors.ts';
import { type Deadline, sleep } from '../../base/ports/clock.ts';
import { type Cluster, servingNodes } from '../../cluster/cluster.ts';
import { restoreMembership } from '../../cluster/membership.ts';
import { nodeStatus } from '../../cluster/status.ts';
import type { RecoveryValue, UnresponsiveNode } from '../../history/event-values.ts';
import { beginEvent, endEvent } from '../../history/events.ts';
import type { RecordOperation } from '../../history/operation.ts';
import type { NodeStatus } from '../../system/definition.ts';
import type { Completion } from '../../system/tested-node.ts';
import { clientBugCode } from '../../workload/client-bugs.ts';
import type { Perform, WorkloadRun } from '../../workload/workload.ts';
import type { CrashMonitor, CrashState } from '../monitors/crash-monitor.ts';

const probeIntervalMs = 100;

export interface RecoveryOptions {
  /** The time allowed for the system to recover. */
  readonly timeoutMs: number;
  /** The recovery deadline. It is extended if the machine is overloaded. */
  readonly deadline: Deadline;
  /**
   * Whether the system supports membership changes. If so, recovery makes every node a voter again.
   */
  readonly restoresMembership: boolean;
  readonly crashes: CrashMonitor;
}

/**
 * Waits for the cluster to recover after all faults have been healed. Makes every node a voter
 * again, and retries an operation on each node until it succeeds or the deadline passes. A node
 * that a supervisor has restarted must also stay up. The result is recorded as a `recovery`
 * operation.
 *
 * Resolves to the nodes that responded. Rejects with `network-lost` if recovery failed because the
 * machines could not reach each other.
 */
export async function awaitRecovery(
  cluster: Cluster,
  workload: WorkloadRun,
  perform: Perform,
  record: RecordOperation,
  { timeoutMs, deadline, restoresMembership, crashes }: RecoveryOptions,
): Promise<readonly string[]> {
  const { clock } = cluster;
  const nodes = servingNodes(cluster);
  const startNs = clock.nowNs();
  const elapsedMs = (): number => Math.round((clock.nowNs() - startNs) / 1e6);
  beginEvent(record, 'recovery', { timeoutMs });
  // Probe the network between the machines now, and again if recovery fails. An outage at either
  // time means that the system is not to blame. Even if the network came back in between, the
  // cluster did not get its full time to recover.
  const initialDownLinks = findDownLinks(cluster).catch(() => []);
  const silent: { [node: string]: UnresponsiveNode } = {};
  const declining: string[] = [];
  const unchecked: string[] = [];
  const crashTrackers = new Map(cluster.nodes.map((node) => [node, crashes.track(node, deadline)]));
  const crashState = (node: string) => present(crashTrackers.get(node), `${node} is not in this cluster`)();
  const awaitResponse = async (node: string): Promise<number | null> => {
    const probe = requireCatchUp(cluster, perform, unchecked);
    const completion = await probeUntilOk(cluster, workload, probe, node, deadline, () => crashState(node));
    if (completion.type === 'ok') {
      return elapsedMs();
    }
    if (completion.type === 'fail' && completion.error?.code === 'declined') {
      declining.push(node);
      return elapsedMs();
    }
    if (completion.error?.code === clientBugCode) {
      const remedy = "Fix the client in the system's module.";
      throw new UsageError(clientBugCode, `client bug on ${node}: ${completion.error.message}`, { remedy });
    }
    const output = await cluster.lastOutput(node).catch(() => '');
    silent[node] = {
      error: formatError(completion),
      output,
      ...((await crashState(node)) === 'exited' && { exited: true }),
    };
    return null;
  };
  // Keep sending operations while waiting, because they may be what crashes the node.
  const awaitStable = async (node: string): Promise<CrashState> => {
    for (;;) {
      const state = await crashState(node);
      if (state !== 'restarting') {
        return state;
      }
      if (nodes.includes(node)) {
        await perform(node, workload.probe(node));
      }
      await sleep(clock, probeIntervalMs);
    }
  };
  const awaitMembership = async (): Promise<number | null | undefined> => {
    if (!restoresMembership) {
      return undefined;
    }
    for (;;) {
      if ((await restoreMembership(cluster, timeoutMs)).ok) {
        return elapsedMs();
      }
      if (deadline.isExpired()) {
        return null;
      }
    }
  };
  const [membersAfterMs, ...responseTimesMs] = await Promise.all([awaitMembership(), ...nodes.map(awaitResponse)]);
  const answeredAfterMs = Object.fromEntries(nodes.map((node, index) => [node, responseTimesMs[index] ?? null]));
  const endStates = await Promise.all(cluster.nodes.map(awaitStable));
  const crashLooping = cluster.nodes.filter((_, index) => endStates[index] === 'crash-loop');
  const recovered =
    crashLooping.length === 0 && membersAfterMs !== null && responseTimesMs.every((afterMs) => afterMs !== null);
  if (!recovered) {
    requireNetwork([...(await initialDownLinks), ...(await findDownLinks(cluster))]);
  }
  const value: RecoveryValue = {
    timeoutMs,
    recovered,
    answeredAfterMs,
    ...(Object.keys(silent).length === 0 ? {} : { silent }),
    ...(crashLooping.length === 0 ? {} : { crashLooping }),
    ...(declining.length === 0 ? {} : { declining }),
    ...(unchecked.length === 0 ? {} : { redirecting: unchecked.sort() }),
    ...(recovered || cluster.system.status === undefined ? {} : { states: await fetchNodeStates(cluster) }),
    ...(membersAfterMs === undefined ? {} : { membersAfterMs }),
  };
  endEvent(record, 'recovery', value);
  return nodes.filter((node) => answeredAfterMs[node] !== null && !crashLooping.includes(node));
}

/**
 * Wraps `perform` for the probes of one node. A `NotLeader` shows only that the node is alive, so a
 * probe that the leader answered succeeds once the node has committed what the leader had at the
 * first such probe. Without commit indexes that cannot be checked, and the node is added to
 * `unchecked`.
 */
function requireCatchUp(cluster: Cluster, perform: Perform, unchecked: string[]): Perform {
  let goal: number | undefined;
  return async (node, invocation) => {
    const completion = await perform(node, invocation);
    if (completion.type !== 'ok' || completion.node === undefined) {
      return completion;
    }
    const statusOf = (name: string) => (cluster.system.status ? nodeStatus(cluster, name, statusTimeoutMs) : {});
    const [leader, own]: (Partial<NodeStatus> | null)[] = await Promise.all([completion.node, node].map(statusOf));
    goal ??= leader?.commitIndex;
    const isUnchecked = leader && own && (goal === undefined || own.commitIndex === undefined);
    if (isUnchecked) {
      unchecked.push(node);
    }
    if (isUnchecked || (own?.commitIndex ?? -1) >= (goal ?? Number.POSITIVE_INFINITY)) {
      return completion;
    }
    const message = `${node} redirects to ${completion.node}, but its commit index is ${own?.commitIndex ?? 'unknown'} instead of ${goal ?? "the leader's"}`;
    return { type: 'fail', error: { code: 'not-caught-up', message } };
  };
}

async function fetchNodeStates(cluster: Cluster): Promise<NonNullable<RecoveryValue['states']>> {
  const states = await Promise.all(
    servingNodes(cluster).map(async (node) => {
      const status = await nodeStatus(cluster, node, statusTimeoutMs);
      if (status === null) {
        return [node, null] as const;
      }
      const { isLeader, leader, term, lastIndex, commitIndex, matchIndexes, members = [] } = status;
      const roles = members.map(({ id, role }) => ({ id, role }));
      return [node, { isLeader, leader, term, lastIndex, commitIndex, matchIndexes, members: roles }] as const;
    }),
  );
  return Object.fromEntries(states);
}

const statusTimeoutMs = 2000;

/**
 * Probes the links between machines, and returns those that are down, such as `n1→n2` or
 * `clients→n1`. Within one machine, there is no network to fail.
 */
async function findDownLinks(cluster: Cluster): Promise<readonly string[]> {
  const clientLinks = cluster.unreachableNodes
    ? (await cluster.unreachableNodes()).map((node) => `clients→${node}`)
    : [];
  if (cluster.hosts.length < 2) {
    return clientLinks;
  }
  const upLinks = new Set((await cluster.partitions.probe()).map(({ from, to }) => `${from}→${to}`));
  const links = cluster.nodes.flatMap((from) => cluster.nodes.filter((to) => to !== from).map((to) => `${from}→${to}`));
  return [...clientLinks, ...links.filter((link) => !upLinks.has(link))];
}

/**
 * Throws `network-lost` if any link is down. All injected faults have been healed by this point, so
 * a link that is still down means a real network problem.
 */
function requireNetwork(downLinks: readonly string[]): void {
  if (downLinks.length === 0) {
    return;
  }
  const links = [...new Set(downLinks)].join(', ');
  throw new ChaosError('network-lost', `links are still down after all faults were healed: ${links}`, {
    remedy: 'Check the network between the machines, and that it lets UDP port 7999 through, then run the test again.',
  });
}

/**
 * Retries an operation on a node until it succeeds, the deadline passes or the node has failed
 * permanently. The deadline does not end the wait while a supervisor is restarting the node,
 * because the harness itself causes that delay. Resolves to the last completion.
 */
async function probeUntilOk(
  { clock }: Cluster,
  workload: WorkloadRun,
  perform: Perform,
  node: string,
  deadline: Deadline,
  crashState: () => Promise<CrashState>,
): Promise<Completion> {
  for (;;) {
    const completion = await perform(node, workload.probe(node));
    if (completion.type === 'ok') {
      return completion;
    }
    const state = await crashState();
    if (state === 'stable' ? deadline.isExpired() : state !== 'restarting') {
      return completion;
    }
    await sleep(clock, probeIntervalMs);
  }
}

function formatError({ error }: Completion): string {
  return error === undefined ? 'none' : `${error.message} (${error.code})`;
}

/**
 * Checks that every node can complete an operation before the first fault is injected. If a node
 * cannot, the client or the configuration is wrong, and injecting faults would prove nothing. In
 * that case, rejects with `no-operation-succeeds`.
 */
export async function requireWorkingClients(
  cluster: Cluster,
  workload: WorkloadRun,
  perform: Perform,
  deadline: Deadline,
  crashes: CrashMonitor,
): Promise<void> {
  const nodes = servingNodes(cluster);
  const completions = await Promise.all(
    nodes.map((node) => probeUntilOk(cluster, workload, perform, node, deadline, crashes.track(node, deadline))),
  );
  const index = completions.findIndex(({ type }) => type !== 'ok');
  if (index < 0) {
    return;
  }
  const reason = formatError(present(completions[index], 'a node has no operation result'));
  const message = `no operation succeeded on ${nodes[index]} before the first fault. Last error: ${reason}`;
  throw new UsageError('no-operation-succeeds', message, {
    remedy:
      "Check the client in the system's module. If only the leader accepts requests, throw `new NotLeader(hint)` on the other nodes.",
  });
}
