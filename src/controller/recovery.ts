import { present } from '../base/assert.ts';
import { ChaosError, UsageError } from '../base/errors.ts';
import { type Deadline, sleep } from '../base/ports/clock.ts';
import type { RecoveryValue, UnresponsiveNode } from '../checker/health/recovery.ts';
import { type Cluster, servingNodes } from '../cluster/cluster.ts';
import { restoreMembership } from '../cluster/membership.ts';
import { nodeStatus } from '../cluster/status.ts';
import type { Completion } from '../system/tested-node.ts';
import { clientBugCode } from '../workload/client-bugs.ts';
import type { Perform, WorkloadRun } from '../workload/workload.ts';
import type { RecordOperation } from './clients.ts';
import type { CrashState, CrashWatch } from './crash-watch.ts';

const probePauseMs = 100;

export interface RecoveryRequest {
  /** The time allowed for the system to recover. */
  readonly timeoutMs: number;
  /** The recovery deadline. It is extended if the machine is overloaded. */
  readonly deadline: Deadline;
  /** Whether the system supports membership changes. If so, recovery makes every node a voter again. */
  readonly restoresMembership: boolean;
  readonly crashes: CrashWatch;
}

/**
 * Waits for the cluster to recover after all faults have been healed. Makes every node a voter again, and retries an operation on each node until it
 * succeeds or the deadline passes. A node that a supervisor has restarted must also stay up. The result is recorded as a `recovery` operation.
 *
 * Resolves to the nodes that responded. Rejects with `network-lost` if recovery failed because the machines could not reach each other.
 */
export async function awaitRecovery(
  cluster: Cluster,
  workload: WorkloadRun,
  perform: Perform,
  record: RecordOperation,
  { timeoutMs, deadline, restoresMembership, crashes }: RecoveryRequest,
): Promise<readonly string[]> {
  const { clock } = cluster;
  const nodes = servingNodes(cluster);
  const startNs = clock.nowNs();
  const sinceStartMs = (): number => Math.round((clock.nowNs() - startNs) / 1e6);
  record({ type: 'invoke', process: 'nemesis', f: 'recovery', value: { timeoutMs } });
  // Probe the network between the machines now, and again if recovery fails. An outage at either time means that the system is not to blame. Even if
  // the network came back in between, the cluster did not get its full time to recover.
  const closedAtFirst = closedLinks(cluster).catch(() => []);
  const silent: { [node: string]: UnresponsiveNode } = {};
  const declining: string[] = [];
  const stateOf = new Map(cluster.nodes.map((node) => [node, crashes.follow(node, deadline)]));
  const crashState = (node: string) => present(stateOf.get(node), `${node} is a node of this cluster`)();
  const untilAnswers = async (node: string): Promise<number | null> => {
    const last = await untilSucceeds(cluster, workload, perform, node, deadline, () => crashState(node));
    if (last.type === 'ok') return sinceStartMs();
    if (last.type === 'fail' && last.error?.code === 'declined') {
      declining.push(node);
      return sinceStartMs();
    }
    if (last.error?.code === clientBugCode) {
      const remedy = "Correct the client in the system's module.";
      throw new UsageError(clientBugCode, `the client of ${node} has a bug: ${last.error.message}`, { remedy });
    }
    const output = await cluster.lastOutput(node).catch(() => '');
    silent[node] = {
      error: errorInWords(last),
      output,
      ...((await crashState(node)) === 'exited' && { exited: true }),
    };
    return null;
  };
  // Operations go on meanwhile, because they may be what crashes the node.
  const untilStable = async (node: string): Promise<CrashState> => {
    for (;;) {
      const state = await crashState(node);
      if (state !== 'restarting') return state;
      if (nodes.includes(node)) await perform(node, workload.probe(node));
      await sleep(clock, probePauseMs);
    }
  };
  const untilRestored = async (): Promise<number | null | undefined> => {
    if (!restoresMembership) return undefined;
    for (;;) {
      if ((await restoreMembership(cluster, timeoutMs)).ok) return sinceStartMs();
      if (deadline.isExpired()) return null;
    }
  };
  const [membersAfterMs, ...answered] = await Promise.all([untilRestored(), ...nodes.map(untilAnswers)]);
  const answeredAfterMs = Object.fromEntries(nodes.map((node, place) => [node, answered[place] ?? null]));
  const endStates = await Promise.all(cluster.nodes.map(untilStable));
  const crashLooping = cluster.nodes.filter((_, index) => endStates[index] === 'crash-loop');
  const recovered =
    crashLooping.length === 0 && membersAfterMs !== null && answered.every((afterMs) => afterMs !== null);
  if (!recovered) requireNetwork([...(await closedAtFirst), ...(await closedLinks(cluster))]);
  const value: RecoveryValue = {
    timeoutMs,
    recovered,
    answeredAfterMs,
    ...(Object.keys(silent).length === 0 ? {} : { silent }),
    ...(crashLooping.length === 0 ? {} : { crashLooping }),
    ...(declining.length === 0 ? {} : { declining }),
    ...(recovered || cluster.system.status === undefined ? {} : { states: await statesOf(cluster) }),
    ...(membersAfterMs === undefined ? {} : { membersAfterMs }),
  };
  record({ type: 'info', process: 'nemesis', f: 'recovery', value });
  return nodes.filter((node) => answeredAfterMs[node] !== null && !crashLooping.includes(node));
}

async function statesOf(cluster: Cluster): Promise<NonNullable<RecoveryValue['states']>> {
  const states = await Promise.all(
    servingNodes(cluster).map(async (node) => {
      const status = await nodeStatus(cluster, node, statusTimeoutMs);
      if (status === null) return [node, null] as const;
      const { leads, leader = null, term, lastIndex, commitIndex, matchIndexes, members = [] } = status;
      const roles = members.map(({ id, role }) => ({ id, role }));
      return [node, { leads, leader, term, lastIndex, commitIndex, matchIndexes, members: roles }] as const;
    }),
  );
  return Object.fromEntries(states);
}

const statusTimeoutMs = 2000;

/**
 * Probes all links between nodes, and returns those that are down, such as `n1→n2`. Returns an empty list if all nodes run on one machine, where
 * there is no network to fail.
 */
async function closedLinks(cluster: Cluster): Promise<readonly string[]> {
  if (cluster.hosts.length < 2) return [];
  const open = new Set((await cluster.partitions.probe()).map(({ from, to }) => `${from}→${to}`));
  const all = cluster.nodes.flatMap((from) => cluster.nodes.filter((to) => to !== from).map((to) => `${from}→${to}`));
  return all.filter((link) => !open.has(link));
}

/**
 * Throws `network-lost` if any link is down. All injected faults have been healed by this point, so a link that is still down means a real network
 * problem.
 */
function requireNetwork(closed: readonly string[]): void {
  if (closed.length === 0) return;
  const links = [...new Set(closed)].join(', ');
  throw new ChaosError('network-lost', `the network is closed although all faults are healed: ${links}`, {
    remedy: 'Check the network between the engines, and repeat the run.',
  });
}

/**
 * Retries an operation on a node until it succeeds, the deadline passes or the node is gone for good. The deadline does not end the wait while a
 * supervisor is restarting the node, because the back-off is the harness's own. Resolves to the last completion.
 */
async function untilSucceeds(
  { clock }: Cluster,
  workload: WorkloadRun,
  perform: Perform,
  node: string,
  deadline: Deadline,
  crashState: () => Promise<CrashState>,
): Promise<Completion> {
  for (;;) {
    const completion = await perform(node, workload.probe(node));
    if (completion.type === 'ok') return completion;
    const state = await crashState();
    if (state === 'stable' ? deadline.isExpired() : state !== 'restarting') return completion;
    await sleep(clock, probePauseMs);
  }
}

function errorInWords({ error }: Completion): string {
  return error === undefined ? 'none' : `${error.message} (${error.code})`;
}

/**
 * Checks that every node can complete an operation before the first fault is injected. If a node cannot, the client or the configuration is wrong,
 * and injecting faults would prove nothing. In that case, rejects with `no-operation-succeeds`.
 */
export async function requireWorkingClients(
  cluster: Cluster,
  workload: WorkloadRun,
  perform: Perform,
  deadline: Deadline,
  crashes: CrashWatch,
): Promise<void> {
  const nodes = servingNodes(cluster);
  const last = await Promise.all(
    nodes.map((node) => untilSucceeds(cluster, workload, perform, node, deadline, crashes.follow(node, deadline))),
  );
  const place = last.findIndex(({ type }) => type !== 'ok');
  if (place < 0) return;
  const reason = errorInWords(present(last[place], 'each node was asked'));
  const found = `${nodes[place]} completes no operation, even before the first fault. The last error: ${reason}`;
  throw new UsageError('no-operation-succeeds', found, {
    remedy:
      "See the client in the system's module. If only the leader takes operations, the client of another node must find it.",
  });
}
