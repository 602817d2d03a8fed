import type { Random } from '../../base/random.ts';
import { awaitResponse } from '../../cluster/await-response.ts';
import { type Cluster, servingNodes } from '../../cluster/cluster.ts';
import { callClusterHook, clusterTimeoutMsOf } from '../../cluster/readiness.ts';
import type { ClusterView } from '../../cluster/view.ts';
import type { Fault } from '../nemesis.ts';
import { describeConnection } from './outage.ts';

const pollIntervalMs = 200;
/**
 * How long to wait for a restarted node to serve clients again, in milliseconds. After that, the
 * next node is restarted anyway, as an impatient operator would do.
 */
const readyTimeoutMs = 15_000;

/**
 * Returns all client-serving nodes in random order with the leader last, which is the order
 * operators use to restart a cluster.
 */
export async function orderLeaderLast(cluster: Cluster, random: Random): Promise<readonly string[]> {
  const shuffled = random.shuffle(servingNodes(cluster));
  const leader = await cluster.groups.whole.leader('normal');
  return [...shuffled.filter((node) => node !== leader), ...shuffled.filter((node) => node === leader)];
}

/**
 * Creates a fault that restarts nodes one at a time. Before each restart, it waits for the previous
 * node to serve clients again. `restart` restarts one node and returns a note for the fault's
 * evidence, the lines in the history that show what the fault did.
 */
export function rollingRestart(
  cluster: Cluster,
  nodes: readonly string[],
  restart: (node: string) => Promise<string>,
): Omit<Fault, 'description' | 'effects'> {
  return {
    // The fault preserves a majority, because only one node is down at a time. But a shard may
    // have no member to spare.
    leavesQuorum: !cluster.groups.isSharded || nodes.every((node) => cluster.groups.keepQuorumsWithout([node])),
    // No node is down for the whole duration of the fault.
    hit: [],
    inject: async () => {
      const timeoutMs = Math.round(readyTimeoutMs * cluster.timeScale);
      const evidence: string[] = [];
      let restarts = 0;
      for (const node of nodes) {
        const before = await cluster.observe(node);
        const note = await restart(node);
        const isReady = await cluster.groups.whole.poll(pollIntervalMs, timeoutMs, async () =>
          (await isServing(cluster, node)) ? true : null,
        );

        const after = await cluster.observe(node);
        if (after.startCount > before.startCount) {
          restarts++;
        }
        const readiness = isReady ? 'ready' : `not ready within ${timeoutMs / 1000} s`;
        const state = `start count ${after.startCount}, process ${after.detail}, ${describeConnection(after.connection)}`;
        evidence.push(`${node}: ${state}, ${readiness}, ${note}`);
      }
      return { evidence, effective: restarts > 0, observed: { restarts } };
    },
    heal: async () => ({ evidence: ['nothing to heal after a restart'], effective: false, observed: {} }),
  };
}

/**
 * Whether the node accepts clients, meets the system's own `ready` conditions, and is or follows a
 * leader in each of its groups. A dependency, such as a database, only has to be running and
 * `ready`.
 */
export async function isServing(cluster: Cluster, node: string): Promise<boolean> {
  const { state, connection } = await cluster.observe(node);
  if (!servingNodes(cluster).includes(node)) {
    return state === 'running' && cluster.readiness.problemOf(node) === null;
  }
  if (connection !== 'accepted' || cluster.readiness.problemOf(node) !== null) {
    return false;
  }

  const timeoutMs = Math.min(clusterTimeoutMsOf(cluster.system), readyTimeoutMs);
  try {
    await awaitResponse(cluster, timeoutMs, callClusterHook(cluster, timeoutMs));
  } catch {
    return false;
  }
  const { groups } = cluster;
  const views = groups.groupsOf(node).flatMap((name) => (groups.get(name).hasLeader ? groups.view(name) : []));
  for (const view of views) {
    if (view.hasStatus && !(await hasLeader(view, node))) {
      return false;
    }
  }
  return true;
}

/**
 * Whether the group has a leader, and this node either is that leader or follows one. A node that
 * the leader does not list as a member also passes, because it cannot be expected to follow.
 */
async function hasLeader(view: ClusterView, node: string): Promise<boolean> {
  const leader = await view.leaderStatus('normal');
  if (leader === null) {
    return false;
  }
  if (leader.node === node || leader.members?.some(({ id }) => id === node) === false) {
    return true;
  }
  const status = await view.status(node, 'normal');
  return status !== null && status.leader !== null;
}
