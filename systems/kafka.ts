import { type ClusterInfo, defineSystem, NotLeader, Refused } from 'raft-chaos';
import { Broker } from './kafka/broker.ts';
import { Connections } from './kafka/connections.ts';
import { Consumer } from './kafka/consumer.ts';
import { configFile, kafkaImage, startScript } from './kafka/image.ts';
import { Transactions } from './kafka/transactions.ts';

/** The workload's first key. Faults that aim at the leader hit the leader of this topic. */
const firstTopic = 'k1';

/** Brokers are numbered from 1. */
const idOf = (name: string, { nodes }: ClusterInfo): number => nodes.findIndex((node) => node.name === name) + 1;
const nameOf = (id: number, { nodes }: ClusterInfo): string | null => nodes[id - 1]?.name ?? null;

const replicaCount = ({ nodes, options }: ClusterInfo): number => (options['replicas'] === '2' ? 2 : nodes.length);

/** The brokers of a topic whose preferred leader is `id`. */
const replicasFrom = (id: number, cluster: ClusterInfo): number[] =>
  Array.from({ length: replicaCount(cluster) }, (_, index) => ((id - 1 + index) % cluster.nodes.length) + 1);

/**
 * Apache Kafka with KRaft, from Maven Central. Every node is a broker and a controller, and each
 * key is a topic with one partition. Consumers fetch from their node's replica, so replicas that
 * differ are noticed. Kafka does not sync its logs, so it is not expected to survive power cuts.
 *
 * Of two replicas, one may be the only one in sync. If that fails, the topic is unavailable, or an
 * unclean election loses records.
 *
 * It needs Maven and `npm install @platformatic/kafka@2.20.0`. Transactions and groups use the
 * protocols of Kafka 4.0 and later. The older ones, retries of sends, replacements and upgrades are
 * not tested, and no fault aims at the controller or a coordinator. A group's committed offsets and
 * exactly-once processing are not checked.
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
  image: ({ version }) => kafkaImage(version),
  command: () => ['sh', '-c', startScript],
  files: ({ name, host }, cluster) => ({
    [configFile]: `process.roles=broker,controller
node.id=${idOf(name, cluster)}
controller.quorum.voters=${cluster.nodes.map((node) => `${idOf(node.name, cluster)}@${node.host}:9093`).join(',')}
controller.listener.names=CONTROLLER
listeners=PLAINTEXT://${host}:9092,CONTROLLER://${host}:9093
metadata.log.dir=/data/metadata
log.dirs=${cluster.options.disks === '2' ? '/data/a,/data/b' : '/data/a'}
min.insync.replicas=${Math.ceil(replicaCount(cluster) / 2)}
unclean.leader.election.enable=${cluster.options.unclean}
offsets.topic.num.partitions=1
offsets.topic.replication.factor=${replicaCount(cluster)}
transaction.state.log.num.partitions=1
transaction.state.log.replication.factor=${replicaCount(cluster)}
transaction.state.log.min.isr=${Math.ceil(replicaCount(cluster) / 2)}

# By default, failures are detected after 9 to 45 seconds, which outlasts the faults of a run.
broker.heartbeat.interval.ms=500
broker.session.timeout.ms=2500
replica.lag.time.max.ms=3000
replica.socket.timeout.ms=3000
controller.socket.timeout.ms=3000
request.timeout.ms=3000
socket.connection.setup.timeout.ms=2000
socket.connection.setup.timeout.max.ms=2000
group.consumer.heartbeat.interval.ms=500
group.consumer.min.heartbeat.interval.ms=500
group.consumer.session.timeout.ms=2500
group.consumer.min.session.timeout.ms=2500
transaction.abort.timed.out.transaction.cleanup.interval.ms=500

# Segments roll within a run, and buffers fit a small heap.
log.roll.ms=10000
log.index.size.max.bytes=65536
log.cleaner.dedupe.buffer.size=2097152

# Controllers take snapshots, and once a minute delete the log that a lagging one would need.
metadata.log.max.snapshot.interval.ms=5000
metadata.log.segment.ms=5000
metadata.max.retention.bytes=1
`,
  }),
  port: 9092,
  nodes: 3,
  keepFiles: /\.log$|checkpoint$/,
  failoverMs: 30_000,
  convergenceMs: 30_000,
  ready: {
    nodeTimeoutMs: 120_000,
    cluster: ([node], cluster) =>
      Broker.with(node!, async (broker) => {
        await broker.createTopic(firstTopic, replicasFrom(1, cluster));
        if (cluster.options.groups === 'true') {
          await broker.coordinatorId('GROUP', 'any');
        }
        if (cluster.options.transactions === 'true') {
          await broker.coordinatorId('TRANSACTION', 'any');
        }
      }),
  },
  status: async (node, cluster) => {
    const partitions = await Broker.with(node, (broker) => broker.partitions());
    const { leaderId = -1, leaderEpoch = 0 } = partitions.get(firstTopic) ?? {};
    const leader = nameOf(leaderId, cluster);
    return { isLeader: leader === node.name, leader, term: leaderEpoch };
  },
  version: async (_, { options }) => options.version,
  actions: {
    transferLeadership: (leader, to, cluster) =>
      Broker.with(leader, (broker) => broker.reassign(() => replicasFrom(idOf(to.name, cluster), cluster))),
    rebalance: (node, cluster) =>
      Broker.with(node, async (broker) => {
        if (cluster.options.disks === '2') {
          await broker.moveReplicas();
        }
        await broker.reassign((topic) => replicasFrom(idOf(node.name, cluster) + topic, cluster));
      }),
  },
  clients: {
    log: async (node, cluster) => {
      const { acks, isolation } = cluster.options;
      const connections = new Connections(idOf(node.name, cluster), async (id) =>
        Broker.connect(await node.mappedAddress(9092, nameOf(id, cluster)!)),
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
            await broker.createTopic(topic, replicasFrom(1, cluster));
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
