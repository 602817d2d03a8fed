import { type ClusterInfo, defineSystem, type GroupedStatus, NotLeader, Refused, type TestedNode } from 'raft-chaos';
import { Broker } from './kafka/broker.ts';
import { brokerConfig, brokerPort, controllerConfig, controllerPort, idOf, replicaCount } from './kafka/config.ts';
import { Connections } from './kafka/connections.ts';
import { Consumer } from './kafka/consumer.ts';
import { configFile, kafkaImage, startScript } from './kafka/image.ts';
import { Transactions } from './kafka/transactions.ts';

/** The keys that the workload has by default. The topic of any other is created when it is used. */
const firstTopics = ['k1', 'k2', 'k3', 'k4'];

const nameOf = (id: number, { nodes }: ClusterInfo): string | null => nodes[id - 1]?.name ?? null;

/** The brokers of a topic whose preferred leader is `id`. */
const replicasFrom = (id: number, cluster: ClusterInfo): number[] =>
  Array.from({ length: replicaCount(cluster) }, (_, index) => ((id - 1 + index) % cluster.nodes.length) + 1);

/** Topics with consecutive names start with different leaders. */
function firstReplicasOf(topic: string, cluster: ClusterInfo): number[] {
  return replicasFrom(1 + Buffer.from(topic).reduce((sum, byte) => sum + byte, 0), cluster);
}

/** Each partition of which the broker has a replica is a group, and is named after its topic. */
async function status(node: TestedNode, cluster: ClusterInfo): Promise<GroupedStatus> {
  const partitions = [...(await Broker.with(node, (broker) => broker.partitions()))];
  const own = partitions.filter(([, { replicaNodes }]) => replicaNodes.includes(idOf(node.name, cluster)));
  const groups = own.map(([topic, { leaderId, leaderEpoch: term, isInternal }]) => {
    const leader = nameOf(leaderId, cluster);
    // The leader of an internal topic coordinates the consumer groups or transactions of all keys.
    const holds = (key: string) => isInternal || key === topic;
    return [topic, { isLeader: leader === node.name, leader, term, holds }] as const;
  });
  return { groups: Object.fromEntries(groups) };
}

/**
 * Apache Kafka with KRaft, from Maven Central. The nodes are brokers, and three controllers run
 * beside them. Each key is a partition with its own leader. It has a topic to itself, so that a
 * consumer can subscribe to any keys. Consumers fetch from their node's replica, so replicas that
 * differ are noticed. Kafka does not sync its logs, so it is not expected to survive power cuts.
 *
 * Of two replicas, one may be the only one in sync. If that fails, the topic is unavailable, or an
 * unclean election loses records.
 *
 * It needs Maven and `npm install @platformatic/kafka@2.20.0`. Transactions and groups use the
 * protocols of Kafka 4.0 and later. The older ones, retries of sends, replacements and upgrades are
 * not tested. A group's committed offsets and exactly-once processing are not checked.
 */
export default defineSystem({
  name: 'kafka',
  options: {
    version: { summary: 'the server version', default: '4.4.0' },
    acks: { summary: 'the replicas that acknowledge a record', default: 'all', values: ['all', '1'] },
    replicas: { summary: 'the nodes that store each topic', default: 'all', values: ['all', '2'] },
    disks: { summary: 'log directories, between which a rebalance moves replicas', default: '1', values: ['1', '2'] },
    unclean: { summary: 'unclean.leader.election.enable', default: 'false', values: ['false', 'true'] },
    groups: { summary: 'whether some consumers join a group', default: 'false', values: ['false', 'true'] },
    transactions: { summary: 'whether most sends are in transactions', default: 'false', values: ['false', 'true'] },
    isolation: {
      summary: 'isolation.level',
      default: 'read_committed',
      values: ['read_committed', 'read_uncommitted'],
    },
  },
  guarantees: ({ groups, transactions }) => ({
    log: [...(groups === 'true' ? ['consumer-groups'] : []), ...(transactions === 'true' ? ['transactions'] : [])],
  }),
  image: ({ version }) => kafkaImage(version!),
  command: () => ['sh', '-c', startScript],
  files: (node, cluster) => ({ [configFile]: brokerConfig(node, cluster) }),
  port: brokerPort,
  nodes: 3,
  keepFiles: /\.log$|checkpoint$/,
  dependencies: {
    controller: {
      image: ({ version }) => kafkaImage(version!),
      instances: 3,
      command: () => ['sh', '-c', startScript],
      files: (node, cluster) => ({ [configFile]: controllerConfig(node, cluster) }),
      port: controllerPort,
      keepFiles: /\.log$|checkpoint$/,
      ready: { nodeTimeoutMs: 120_000 },
      status: async (node) => {
        const quorum = await Broker.with(node, (controller) => controller.quorum());
        return quorum === null ? { isLeader: false } : { isLeader: true, term: quorum.leaderEpoch };
      },
      isRaft: true,
      survives: ['kill', 'pause'],
    },
  },
  failoverMs: 30_000,
  convergenceMs: 30_000,
  ready: {
    nodeTimeoutMs: 120_000,
    cluster: ([node], cluster) =>
      Broker.with(node!, async (broker) => {
        for (const topic of firstTopics) {
          await broker.createTopic(topic, firstReplicasOf(topic, cluster));
        }
        if (cluster.options.groups === 'true') {
          await broker.coordinatorId('GROUP', 'any');
        }
        if (cluster.options.transactions === 'true') {
          await broker.coordinatorId('TRANSACTION', 'any');
        }
      }),
  },
  status,
  version: async (_, { options }) => options.version!,
  actions: {
    transferLeadership: (leader, to, cluster, topic) =>
      Broker.with(leader, (broker) => broker.reassign([[topic, replicasFrom(idOf(to.name, cluster), cluster)]])),
    rebalance: (node, cluster) =>
      Broker.with(node, async (broker) => {
        if (cluster.options.disks === '2') {
          await broker.moveReplicas();
        }
        const topics = [...(await broker.partitions()).keys()].sort();
        const first = idOf(node.name, cluster);
        await broker.reassign(topics.map((topic, index) => [topic, replicasFrom(first + index, cluster)]));
      }),
  },
  clients: {
    log: async (node, cluster) => {
      const { acks, isolation } = cluster.options;
      const connections = new Connections(idOf(node.name, cluster), async (id) =>
        Broker.connect(await node.mappedAddress(brokerPort, nameOf(id, cluster)!)),
      );
      const transactions = new Transactions(connections);
      const consumer = new Consumer(
        connections,
        isolation === 'read_committed' ? 'READ_COMMITTED' : 'READ_UNCOMMITTED',
      );
      let cursorsAtBegin = consumer.cursors;

      await connections.broker();
      return {
        send: async (topic, value) => {
          const broker = await connections.broker();
          const partition = (await broker.partitions()).get(topic);
          if (partition === undefined) {
            await broker.createTopic(topic, firstReplicasOf(topic, cluster));
            throw new Refused(`the topic ${topic} is being created`, 'new-topic');
          }
          // A transaction spans leaders, so it cannot move to the client of another node.
          const { leaderId } = partition;
          if (leaderId === -1 || (leaderId !== connections.homeId && transactions.current === undefined)) {
            throw new NotLeader(nameOf(leaderId, cluster));
          }
          const leader = await connections.broker(leaderId);
          return leader.produce(topic, value, acks === 'all' ? -1 : 1, transactions.current);
        },
        assign: (topics) => consumer.assign(topics),
        subscribe: (topics) => consumer.subscribe(topics),
        seek: async (offsets) => consumer.seek(Object.entries(offsets)),
        poll: () => consumer.poll(transactions.current),
        begin: () => {
          cursorsAtBegin = consumer.cursors;
          return transactions.begin();
        },
        commit: () => transactions.end('commit'),
        abort: () => {
          consumer.cursors = cursorsAtBegin;
          return transactions.end('abort');
        },
        close: () => connections.close(),
      };
    },
  },
});
