// Valkey Cluster with three shards. This is the model for a sharded system's module: see `status`.
//
// Valkey replicates asynchronously, and documents that a failover may lose acknowledged writes. So
// by default a client here waits until every replica has its write. A shard that has lost a node
// then serves reads, and declines writes. Reads may be stale, so no register is tested.

import { setTimeout as sleep } from 'node:timers/promises';
import {
  type ClusterInfo,
  defineSystem,
  type GroupedStatus,
  NotLeader,
  Refused,
  type SetClient,
  type TestedNode,
} from 'raft-chaos';
import { connect, type Peer, parsePeers, peersOf, primaryIn, request, selfIn } from './valkey-cluster/connection.ts';
import { countSlots, includesKey, slotCount } from './valkey-cluster/slots.ts';

const port = 6379;
const shardCount = 3;
const waitTimeoutMs = 1000;

export default defineSystem({
  name: 'valkey-cluster',
  options: {
    version: { summary: 'a conda-forge version, from 9.0 on', default: '9.1.0' },
    upgrade: { summary: 'the version for rolling upgrades', default: 'none' },
    wait: {
      summary: 'the replicas that must have a write, by WAIT; with fewer than all, a failover loses writes',
      default: 'all',
      values: ['all', '1', '0'],
    },
    failover: { summary: 'whether a replica replaces a failed primary', default: 'yes', values: ['yes', 'no'] },
    appendfsync: {
      summary: 'when writes are synced to the disk',
      default: 'always',
      values: ['always', 'everysec', 'no'],
    },
  },
  nodes: 2 * shardCount,
  minNodes: 2 * shardCount,
  image: ({ version }) => ({ conda: [`valkey-server=${version}`] }),
  upgradeTo: ({ upgrade }) => (upgrade === 'none' ? undefined : { conda: [`valkey-server=${upgrade}`] }),
  command: () => ['valkey-server', '/etc/valkey.conf'],
  files: ({ name }, cluster) => ({
    '/etc/valkey.conf': `dir /data
protected-mode no
save ""
appendonly yes
appendfsync ${cluster.options.appendfsync}
min-replicas-to-write ${awaitedReplicas(name, cluster)}
cluster-enabled yes
cluster-replica-no-failover ${cluster.options.failover === 'yes' ? 'no' : 'yes'}

# Each shard keeps its nodes, serves while another is down, and needs only one of them: a replica
# takes over even if it has been out of contact.
cluster-allow-replica-migration no
cluster-require-full-coverage no
cluster-replica-validity-factor 0

# By default, failures are detected after 10 to 60 seconds, which outlasts the faults of a run.
cluster-node-timeout 1500
min-replicas-max-lag 2
repl-ping-replica-period 1
repl-timeout 5
repl-diskless-sync-delay 0
`,
  }),
  port,
  ready: { cluster: formCluster },
  status,
  version: async (node) => /valkey_version:(\S+)/.exec(await request(node, 'INFO', 'server'))![1]!,
  actions: {
    reshard,
    transferLeadership: async (leader, to) => request(await leader.mappedAddress(port, to.name), 'CLUSTER', 'FAILOVER'),
  },
  survives: ['partition', 'kill', 'pause', 'transfer', 'upgrade'],
  // While a write waits for replicas, reads already show it.
  guarantees: () => ({ set: 'acknowledged-only' }),
  clients: { set: setClient },
});

// The shards

/** Nodes are dealt to the shards in turn, and stay there. The first of each starts as its primary. */
function shardOf(name: string, { nodes }: ClusterInfo) {
  const index = nodes.findIndex((node) => node.name === name) % shardCount;
  return { index, members: nodes.filter((_, position) => position % shardCount === index) };
}

function awaitedReplicas(name: string, cluster: ClusterInfo): number {
  const { wait } = cluster.options;
  return wait === 'all' ? shardOf(name, cluster).members.length - 1 : Number(wait);
}

function nameOf(peer: Peer | undefined, node: TestedNode, { nodes }: ClusterInfo): string | undefined {
  return peer?.isSelf ? node.name : nodes.find(({ host }) => host === peer?.host)?.name;
}

async function status(node: TestedNode, cluster: ClusterInfo): Promise<GroupedStatus> {
  const peers = await peersOf(node);
  const primary = primaryIn(peers);
  const slots = primary?.slots ?? [];
  const isLeader = primary?.isSelf === true;
  return {
    groups: {
      [`shard-${shardOf(node.name, cluster).index + 1}`]: {
        isLeader,
        leader: nameOf(primary, node, cluster) ?? null,
        term: primary?.epoch ?? 0,
        quorum: 1,
        holds: (key) => includesKey(slots, key),
      },
      // Every shard needs a majority of the primaries, to fail over and even to go on serving.
      ...(isLeader && { primaries: {} }),
    },
  };
}

/** Takes whichever steps are still missing, and rejects until they have taken effect. */
async function formCluster(nodes: readonly TestedNode[], cluster: ClusterInfo): Promise<void> {
  for (const node of nodes) {
    const peers = await peersOf(node);
    const { index, members } = shardOf(node.name, cluster);
    const isFirst = members[0]!.name === node.name;
    const isUnassigned = primaryIn(peers)?.isSelf && selfIn(peers).slots.length === 0;
    if (isUnassigned && isFirst) {
      const start = (shard: number) => Math.floor((shard * slotCount) / shardCount);
      await request(node, 'CLUSTER', 'ADDSLOTSRANGE', start(index), start(index + 1) - 1);
    }
    if (peers.length === 1) {
      for (const { host } of cluster.nodes.filter(({ name }) => name !== node.name)) {
        await request(node, 'CLUSTER', 'MEET', host, port);
      }
    }
    const primary = peers.find(({ host, slots }) => slots.length > 0 && members.some((each) => each.host === host));
    if (isUnassigned && !isFirst && primary !== undefined) {
      await request(node, 'CLUSTER', 'REPLICATE', primary.id);
    }
  }
  await Promise.all(nodes.map((node) => requireHealthy(node, cluster)));
}

/** Rejects unless the node knows all others in their roles, and has its shard's data. */
async function requireHealthy(node: TestedNode, cluster: ClusterInfo): Promise<void> {
  const peers = await peersOf(node);
  const hasSlots = ({ primaryId }: Peer) => peers.some(({ id, slots }) => id === primaryId && slots.length > 0);
  if (peers.filter((peer) => !peer.isFailing && hasSlots(peer)).length < cluster.nodes.length) {
    throw new Error(`${node.name} does not see all nodes in their shards`);
  }
  if (!(await request(node, 'CLUSTER', 'INFO')).includes('cluster_state:ok')) {
    throw new Error(`${node.name} says that the cluster is down`);
  }
  if ((await request(node, 'INFO', 'replication')).includes('master_link_status:down')) {
    throw new Error(`${node.name} is not in sync with its primary`);
  }
}

/** Moves half of a primary's widest range of slots to the smallest other shard. */
async function reshard(node: TestedNode): Promise<void> {
  const peers = await peersOf(node);
  const source = selfIn(peers);
  if (peers.some(({ isFailing }) => isFailing)) {
    throw new Error('a node is failing, so an operator would wait');
  }
  const [target] = peers
    .filter((peer) => peer !== source && peer.slots.length > 0)
    .sort((a, b) => countSlots(a.slots) - countSlots(b.slots));
  const [widest] = source.slots.toSorted((a, b) => countSlots([b]) - countSlots([a]));
  if (target === undefined || widest === undefined || countSlots([widest]) < 2) {
    throw new Refused(`${node.name} is a replica, or has no slots to spare`, 'declined');
  }

  const [first, last] = [widest[0], Math.floor((widest[0] + widest[1] - 1) / 2)];
  await request(node, 'CLUSTER', 'MIGRATESLOTS', 'SLOTSRANGE', first, last, 'NODE', target.id);
  for (;;) {
    // The latest job comes first.
    const [job] = await request<Migration[]>(node, 'CLUSTER', 'GETSLOTMIGRATIONS');
    if (job?.state === 'success') {
      return;
    }
    if (job === undefined || job.state === 'failed' || job.state === 'cancelled') {
      throw new Error(`slots ${first} to ${last} were not moved: ${job?.message ?? 'the primary has restarted'}`);
    }
    await sleep(50);
  }
}

interface Migration {
  readonly state: string;
  readonly message: string;
}

// The client

async function setClient(node: TestedNode, cluster: ClusterInfo): Promise<SetClient> {
  const redis = await connect(node);
  const replicas = awaitedReplicas(node.name, cluster);
  const { members } = shardOf(node.name, cluster);

  const hasLostReplica = async (): Promise<boolean> => {
    const peers = parsePeers(String(await redis.cluster('NODES')));
    return peers.some(({ host, isFailing }) => isFailing && members.some((member) => member.host === host));
  };
  const rethrow = async (error: Error): Promise<never> => {
    const [code = '', , address] = error.message.split(' ');
    if (code === 'MOVED') {
      throw new NotLeader(address);
    }
    // Only the loss of a replica is a reason to decline. One that is up must catch up.
    if (code === 'NOREPLICAS' && (await hasLostReplica())) {
      throw new Refused(error.message, 'declined');
    }
    throw ['CLUSTERDOWN', 'LOADING', 'NOREPLICAS'].includes(code) ? new Refused(error.message, code) : error;
  };

  return {
    add: async (set, element) => {
      await redis.sadd(set, element).catch(rethrow);
      if (replicas > 0 && (await redis.wait(replicas, waitTimeoutMs)) < replicas) {
        throw new Error('too few replicas have acknowledged the write');
      }
    },
    read: async (set) => (await redis.smembers(set).catch(rethrow)).map(Number),
    close: () => redis.disconnect(),
  };
}
