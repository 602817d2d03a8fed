// Asks the nodes for their status through the system's `status` function, and finds the leader.

import { getOrCreate } from '../base/multimap.ts';
import { deadlineAfter, pollUntil, withTimeout } from '../base/ports/clock.ts';
import type { NodeStatus } from '../system/node-status.ts';
import { TestedNode } from '../system/tested-node.ts';
import { type Cluster, servingNodes } from './cluster.ts';

export interface ReportedStatus extends NodeStatus {
  readonly node: string;
  /** The Raft term, or the system's equivalent. 0 if the system has no terms. */
  readonly term: number;
}

/**
 * Returns a node's self-reported status. Null if the node does not respond in time, or if the
 * system does not define `status`.
 */
export async function nodeStatus(cluster: Cluster, node: string, timeoutMs: number): Promise<ReportedStatus | null> {
  // The simulator knows that no response will come, so there is no need to wait for the timeout.
  if (cluster.backend === 'sim' && (await cluster.observe(node)).state !== 'running') {
    return null;
  }
  return requestStatus(cluster, node, timeoutMs).catch(() => null);
}

/** Like `nodeStatus`, but rejects with the reason if the node does not respond. */
export async function requestStatus(cluster: Cluster, node: string, timeoutMs: number): Promise<ReportedStatus | null> {
  const { status } = cluster.system;
  if (status === undefined) {
    return null;
  }

  // Cache a real node's response even if it arrives after this caller's timeout.
  const isReal = cluster.backend !== 'sim';
  const requestTimeoutMs = isReal ? Math.max(timeoutMs, maxStatusAgeMs) : timeoutMs;
  // `true` marks a request that only watches the node. A simulation sends it from a separate host,
  // so that it does not change the clients' latencies.
  const response = status(new TestedNode(node, cluster, requestTimeoutMs, undefined, true), cluster.plan);
  if (isReal) {
    cacheStatus(cluster, node, response);
  }
  return toReportedStatus(node, await awaitResponse(cluster, timeoutMs, response));
}

function toReportedStatus(node: string, status: NodeStatus): ReportedStatus {
  return { term: 0, ...status, node };
}

/** How long a cached status stays valid, in milliseconds since it was requested. */
const maxStatusAgeMs = 4000;

interface CachedStatus {
  readonly status: ReportedStatus;
  readonly requestedNs: number;
  readonly latencyMs: number;
}

/**
 * For each cluster and node, the latest response to a status request. There is no entry if the
 * latest request failed.
 */
const statusCache = new WeakMap<Cluster, Map<string, CachedStatus>>();

function cacheStatus(cluster: Cluster, node: string, response: Promise<NodeStatus>): void {
  const cached = getOrCreate(statusCache, cluster, () => new Map<string, CachedStatus>());
  const requestedNs = cluster.clock.nowNs();
  const store = (status: NodeStatus): void => {
    const latencyMs = (cluster.clock.nowNs() - requestedNs) / 1e6;
    cached.set(node, { status: toReportedStatus(node, status), requestedNs, latencyMs });
  };
  Promise.resolve(response).then(store, () => cached.delete(node));
}

/**
 * Returns a node's recent cached status, if that response took longer than `timeoutMs` to arrive.
 * Some client libraries reconnect for each request, and are always that slow. Without the cache,
 * faults aimed at the leader would then never find it.
 *
 * Returns null if the cached response was fast, because a timeout then suggests that the node has
 * failed since.
 */
function cachedSlowStatus(cluster: Cluster, node: string, timeoutMs: number): ReportedStatus | null {
  const cached = statusCache.get(cluster)?.get(node);
  if (cached === undefined || cached.latencyMs < timeoutMs) {
    return null;
  }
  return cluster.clock.nowNs() - cached.requestedNs < maxStatusAgeMs * 1e6 ? cached.status : null;
}

/**
 * Awaits `response`, the result of calling one of the system definition's functions, such as
 * `status`. In Docker the wait has a timeout, because database drivers can hang forever.
 */
export function awaitResponse<T>({ backend, clock }: Cluster, timeoutMs: number, response: Promise<T>): Promise<T> {
  return backend === 'sim' ? response : withTimeout(clock, timeoutMs, response);
}

/**
 * Returns the current leader, or null if there is none. If several nodes claim leadership, the most
 * recently elected one wins.
 */
export async function findLeader(cluster: Cluster, timeoutMs: number): Promise<string | null> {
  // A simulation may be able to look inside its nodes, without sending requests.
  if (cluster.inspector?.leader) {
    return cluster.inspector.leader();
  }
  const status = await leaderStatus(cluster, timeoutMs);
  return status?.node ?? null;
}

/** The status of the leader with the highest term or, without terms, the most recent claim. */
export async function leaderStatus(cluster: Cluster, timeoutMs: number): Promise<ReportedStatus | null> {
  const nodes = servingNodes(cluster);
  const timelyStatuses = await Promise.all(nodes.map((node) => nodeStatus(cluster, node, timeoutMs)));
  const statuses = nodes.map((node, index) => timelyStatuses[index] ?? cachedSlowStatus(cluster, node, timeoutMs));

  const sinceNs = trackLeaderClaims(cluster, statuses);
  let leader: ReportedStatus | null = null;
  for (const status of statuses) {
    if (status?.isLeader !== true) {
      continue;
    }
    const hasHigherTerm = leader === null || status.term > leader.term;
    const claimedLater = leader?.term === 0 && status.term === 0 && sinceNs(status.node) > sinceNs(leader.node);
    if (hasHigherTerm || claimedLater) {
      leader = status;
    }
  }
  return leader;
}

const statusTimeoutMs = 500;
const pollIntervalMs = 20;

/** Waits for a leader. Resolves to null on timeout. */
export async function awaitLeader(cluster: Cluster, timeoutMs: number): Promise<string | null> {
  if (cluster.system.status === undefined) {
    return null;
  }
  return pollUntil(cluster.clock, pollIntervalMs * cluster.timeScale, deadlineAfter(cluster.clock, timeoutMs), () =>
    findLeader(cluster, statusTimeoutMs * cluster.timeScale),
  );
}

/**
 * For each cluster and node, the time in nanoseconds at which the node was first seen claiming
 * leadership. In a system without terms, a partitioned old leader and a new one may both claim to
 * lead, and the later claim wins. An unresponsive node keeps its entry, so that its old claim does
 * not look new when it responds again.
 */
const leaderSinceNs = new WeakMap<Cluster, Map<string, number>>();

/** Updates `leaderSinceNs`, and returns a function that says since when a node claims to lead. */
function trackLeaderClaims(cluster: Cluster, statuses: readonly (ReportedStatus | null)[]): (node: string) => number {
  const since = getOrCreate(leaderSinceNs, cluster, () => new Map<string, number>());
  for (const status of statuses) {
    if (status?.isLeader === false) {
      since.delete(status.node);
    }
    if (status?.isLeader === true && !since.has(status.node)) {
      since.set(status.node, cluster.clock.nowNs());
    }
  }
  return (node) => since.get(node) ?? 0;
}
