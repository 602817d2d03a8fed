import { entryOf } from '../base/multimap.ts';
import { deadlineAfter, inTime, pollUntil } from '../base/ports/clock.ts';
import type { NodeStatus } from '../system/definition.ts';
import { TestedNode } from '../system/tested-node.ts';
import { type Cluster, servingNodes } from './cluster.ts';

export interface ReportedStatus extends NodeStatus {
  readonly node: string;
  /** The Raft term, or the system's equivalent. 0 if the system has no terms. */
  readonly term: number;
}

/** Returns a node's self-reported status. Null if the node does not respond in time, or if the system does not define `status`. */
export async function nodeStatus(cluster: Cluster, node: string, timeoutMs: number): Promise<ReportedStatus | null> {
  try {
    return await askStatus(cluster, node, timeoutMs);
  } catch {
    return null;
  }
}

/** Like `nodeStatus`, but rejects with the reason if the node does not answer. */
export async function askStatus(cluster: Cluster, node: string, timeoutMs: number): Promise<ReportedStatus | null> {
  const { status } = cluster.system;
  if (status === undefined) return null;
  // A real node's answer is still noted if it comes too late for this caller.
  const isReal = cluster.backend !== 'sim';
  const answer = status(
    new TestedNode(node, cluster, isReal ? Math.max(timeoutMs, slowestMs) : timeoutMs),
    cluster.plan,
  );
  if (isReal) noteAnswer(cluster, node, answer);
  return { term: 0, ...(await systemAnswer(cluster, timeoutMs, answer)), node };
}

/** How long after a status request its answer is still of use, in milliseconds. */
const slowestMs = 4000;

interface NotedAnswer {
  readonly status: ReportedStatus;
  readonly askedNs: number;
  readonly tookMs: number;
}

/** For each cluster and node, the latest answer to a status request. There is no entry if the latest request failed. */
const answers = new WeakMap<Cluster, Map<string, NotedAnswer>>();

function noteAnswer(cluster: Cluster, node: string, answer: Promise<NodeStatus>): void {
  const noted = entryOf(answers, cluster, () => new Map<string, NotedAnswer>());
  const askedNs = cluster.clock.nowNs();
  const note = (status: NodeStatus): void => {
    const tookMs = (cluster.clock.nowNs() - askedNs) / 1e6;
    noted.set(node, { status: { term: 0, ...status, node }, askedNs, tookMs });
  };
  Promise.resolve(answer).then(note, () => noted.delete(node));
}

/**
 * Returns a node's recent answer if it took longer than `timeoutMs`, and null otherwise. A driver that connects anew for each request may never answer
 * in time, and faults would then miss the leader. If a node that usually answers in time is silent, it is not slow but hurt.
 */
function slowAnswer(cluster: Cluster, node: string, timeoutMs: number): ReportedStatus | null {
  const noted = answers.get(cluster)?.get(node);
  if (noted === undefined || noted.tookMs < timeoutMs) return null;
  return cluster.clock.nowNs() - noted.askedNs < slowestMs * 1e6 ? noted.status : null;
}

/**
 * Awaits `answer`, the result of calling one of the system definition's functions, such as `status`. In Docker the wait has a timeout, because
 * database drivers can hang forever.
 */
export function systemAnswer<T>({ backend, clock }: Cluster, timeoutMs: number, answer: Promise<T>): Promise<T> {
  return backend === 'sim' ? answer : inTime(clock, timeoutMs, answer);
}

/** Returns the current leader, or null if there is none. If several nodes claim leadership, the most recently elected one wins. */
export async function findLeader(cluster: Cluster, timeoutMs: number): Promise<string | null> {
  return cluster.seesLeader === null ? ((await leaderStatus(cluster, timeoutMs))?.node ?? null) : cluster.seesLeader();
}

export async function leaderStatus(cluster: Cluster, timeoutMs: number): Promise<ReportedStatus | null> {
  const nodes = servingNodes(cluster);
  const timely = await Promise.all(nodes.map((node) => nodeStatus(cluster, node, timeoutMs)));
  const statuses = nodes.map((node, place) => timely[place] ?? slowAnswer(cluster, node, timeoutMs));
  const sinceNs = leadingSince(cluster, statuses);
  let leader: ReportedStatus | null = null;
  for (const status of statuses) {
    if (status?.leads !== true) continue;
    const isNewer = leader === null || status.term > leader.term;
    const isLater = leader?.term === 0 && status.term === 0 && sinceNs(status.node) > sinceNs(leader.node);
    if (isNewer || isLater) leader = status;
  }
  return leader;
}

const statusTimeoutMs = 500;
const pauseMs = 20;

/** Waits for a leader. Resolves to null on timeout. */
export async function awaitLeader(cluster: Cluster, patienceMs: number): Promise<string | null> {
  if (cluster.system.status === undefined) return null;
  return pollUntil(cluster.clock, pauseMs, deadlineAfter(cluster.clock, patienceMs), () =>
    findLeader(cluster, statusTimeoutMs),
  );
}

/**
 * For each cluster and node, the time in nanoseconds at which the node was first seen claiming leadership. In a system without terms, a partitioned
 * old leader and a new one may both claim to lead, and the later claim wins. An unresponsive node keeps its entry, so that its old claim does not
 * look new when it responds again.
 */
const leaders = new WeakMap<Cluster, Map<string, number>>();

function leadingSince(cluster: Cluster, statuses: readonly (ReportedStatus | null)[]): (node: string) => number {
  const since = entryOf(leaders, cluster, () => new Map<string, number>());
  for (const status of statuses) {
    if (status?.leads === false) since.delete(status.node);
    if (status?.leads === true && !since.has(status.node)) since.set(status.node, cluster.clock.nowNs());
  }
  return (node) => since.get(node) ?? 0;
}
