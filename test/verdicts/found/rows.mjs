// The rows of docs/found.md. cases.mjs turns each into cases.
//
//   name         names the row's results and its picture
//   system       with its version; the first word identifies the system
//   anomaly      in one sentence
//   kinds        the kinds of anomalies that count as a find
//   report       a public report, if one is known
//   standing     what the behaviour is by that report, which selects the table (page.mjs)
//   draft        without a public report, the draft of one in docs/found/
//   discovery    a paragraph on how the bug was found
//   module, workload, nodes, options
//                what default runs get too; they get the workload without its options
//   correction   the options by which the control differs
//   unsafe       a paragraph on why the control fails some default runs, if it does
//   settings     the faults and the load, which default runs do not get
//   controlSettings
//                for a fault that the correction makes impossible: the control gets these in place
//                of `settings`, and only its default runs get the correction
//   scenario     the seed of the default run that is tried first, 1 to 5; without settings, that
//                run is the row's command
//   isKeptApart  the row was added after the scenarios were made, and neither they nor its module
//                were tuned for default runs to find it
//   simulations  makes each run a swarm of this many simulations, instead of a run in Docker

const lost = ['lost'];
const cycles = ['lost-update', 'G-single', 'internal'];
const cutOffLeader = '--nemesis partition:shape=isolate-leader:at=3:for=8 --time-limit 15';
const shortLoad = '--rate 30 --time-limit 10';

const mongodb = { system: 'MongoDB 4.2.6', module: 'systems/mongodb.ts', options: { version: '4.2.6' } };
const postgres = { module: 'systems/postgres.ts', workload: 'append' };
const etcd = { module: 'systems/etcd.ts', nodes: 3 };
const etcdLocks = { ...etcd, module: 'systems/etcd-locks.ts' };
const kafka = {
  system: 'Kafka 4.4.0',
  module: 'systems/kafka.ts',
  workload: 'log',
  kinds: lost,
};
const natsLoss = {
  kinds: ['lost', 'no-recovery'],
  discovery:
    "**NATS's lost stream** shows as `no-recovery`, with reads that return nothing. Its reads may lag, so only a final read would prove a loss, and a node that takes no writes gets none. " +
    'The row first expected only `lost`, which none of its three runs reported.',
};
const notes = {
  module: 'examples/services/notes/system.ts',
  workload: 'examples/services/notes/workload.ts',
  kinds: ['node-crash', 'no-recovery'],
  correction: { writer: 'write-file-atomic' },
  // Random faults may keep the only node down for most of a run, which leaves too few operations to
  // check.
  settings: `--nemesis power:every=4:for=1 ${shortLoad}`,
  simulations: 10,
};
const pysyncobj = {
  system: 'pysyncobj 0.3.17',
  draft: 'pysyncobj.md',
  discovery:
    '**pysyncobj**, the Raft library of Patroni. We read its source before the first run. Five default runs of that time were valid, and found the lost writes ' +
    'only once the module took early, large snapshots. Default runs were then tuned on them. With that bug fixed, a default run did not recover, which led us to ' +
    '[three more bugs](found/pysyncobj.md#three-more-bugs). The control has [our patches](../examples/rafts/pysyncobj) for all four.',
  module: 'examples/rafts/pysyncobj/system.ts',
  workload: 'broadcast',
  correction: { version: 'patched' },
};
const raftLite = {
  system: 'raft-lite 0.2.7, with its other bugs fixed',
  draft: 'raft-lite.md',
  discovery:
    '**raft-lite.** We read its source before the first run. The default runs of that time found only the torn tail; the other two bugs took faults ' +
    'that we chose for them, and default runs were then tuned on all three. The release has all three, and two of them end in a crash at the same line. ' +
    'So each row runs a copy in which [our patches](../examples/rafts/raft-lite/patches) fix the others, and its control has all patches. ' +
    'We added a fourth patch after 4 of the first 10 default runs of the control were invalid: our unoptimized build recovered too slowly on an overloaded machine. We do not count that as a bug.',
  module: 'examples/rafts/raft-lite/system.ts',
  workload: 'broadcast',
  correction: { version: 'patched' },
};

/** The settings of a simulated row whose connections to `nodes` are reset. */
const resets = (fault, nodes) => ({
  settings: `--nemesis network:fault=${fault}:nodes=${nodes}:every=4:for=3 --rate 50 --time-limit 8`,
  simulations: 2,
});

export const rows = [
  {
    ...pysyncobj,
    name: 'pysyncobj-commit-index',
    anomaly: 'A deposed leader that catches up by snapshot acknowledges writes that are lost.',
    kinds: ['lost', 'split-brain'],
    settings: '--nemesis partition:shape=isolate-leader:every=14:for=6 --time-limit 40',
  },
  {
    ...raftLite,
    name: 'raft-lite-offsets',
    anomaly: 'A change of leader silently corrupts the log file, so the next restart fails or loses messages.',
    kinds: ['node-crash', 'lost'],
    options: { version: 'only-offsets' },
    // No node is killed in a write, so the release fails in the same way, and not by a torn tail.
    settings: '--nemesis partition:shape=isolate-leader:every=8:for=4 --rate 10 --time-limit 22',
  },
  {
    ...raftLite,
    name: 'raft-lite-torn-tail',
    anomaly: 'A node that is killed while it appends an entry never starts again.',
    kinds: ['node-crash'],
    options: { version: 'only-torn-tail' },
    settings: '--nemesis kill:every=3:for=1 --time-limit 30',
  },
  {
    ...raftLite,
    name: 'raft-lite-sync',
    anomaly: 'The log is never synced, so a power cut loses delivered messages.',
    kinds: ['lost', 'split-brain'],
    options: { version: 'only-sync' },
    settings: '--nemesis power:target=all:at=8:for=1 --rate 30 --time-limit 18',
  },
  {
    ...mongodb,
    name: 'mongodb-writes',
    anomaly: 'With the default write concern, a failover loses acknowledged writes.',
    kinds: lost,
    report: 'https://aphyr.com/posts/284-call-me-maybe-mongodb',
    standing: 'unsafe default',
    workload: 'set',
    correction: { read: 'linearizable', write: 'majority' },
    // The control is slow, and needs more time than other rows for enough operations.
    settings: '--nemesis partition:shape=isolate-leader:at=3:for=8 --time-limit 25',
  },
  {
    ...mongodb,
    name: 'mongodb-reads',
    anomaly: 'A deposed primary serves stale reads, even if writes wait for a majority.',
    kinds: ['stale-read'],
    report: 'https://aphyr.com/posts/322-jepsen-mongodb-stale-reads',
    standing: 'unsafe default',
    workload: 'register',
    options: { version: '4.2.6', write: 'majority' },
    correction: { read: 'linearizable' },
    scenario: 1,
  },
  {
    ...mongodb,
    name: 'mongodb-transactions',
    anomaly: 'With the default concerns, committed transactions are rolled back.',
    kinds: ['lost', 'incompatible-order'],
    report: 'https://jepsen.io/analyses/mongodb-4.2.6',
    standing: 'unsafe default',
    workload: 'append',
    correction: { read: 'snapshot', write: 'majority' },
    scenario: 1,
  },
  {
    ...postgres,
    name: 'postgres-serializable',
    system: 'PostgreSQL 12.3',
    anomaly: 'Serializable transactions on new rows each miss the write of the other.',
    kinds: ['G2-item'],
    report: 'https://jepsen.io/analyses/postgresql-12.3',
    standing: 'bug',
    workload: 'append:keys=6:writes=4',
    options: { version: '12.3' },
    correction: { version: 'debian' },
    settings: '--nemesis none --rate 2000 --concurrency 20 --readers 0 --time-limit 90',
    scenario: 2,
  },
  {
    ...postgres,
    name: 'postgres-repeatable-read',
    system: 'PostgreSQL 15',
    anomaly: 'Repeatable read is snapshot isolation, and allows write skew.',
    kinds: ['G2-item'],
    report: 'https://jepsen.io/analyses/postgresql-12.3',
    standing: 'documented',
    options: { isolation: 'repeatable-read', model: 'repeatable-read' },
    correction: { isolation: 'serializable' },
    scenario: 1,
  },
  {
    ...postgres,
    name: 'postgres-asynchronous',
    system: 'PostgreSQL 15',
    anomaly: 'Without synchronous commits, a kill loses committed transactions.',
    kinds: ['lost', 'incompatible-order'],
    report: 'https://www.postgresql.org/docs/current/wal-async-commit.html',
    standing: 'documented',
    options: { synchronous_commit: 'off' },
    correction: { synchronous_commit: 'on' },
    scenario: 1,
  },
  {
    name: 'mysql',
    system: 'MySQL 8.0.32',
    anomaly: 'Under repeatable read, transactions see parts of others and lose their updates.',
    kinds: cycles,
    report: 'https://jepsen.io/analyses/mysql-8.0.34',
    standing: 'unsafe default',
    module: 'systems/mysql.ts',
    workload: 'append',
    correction: { isolation: 'serializable' },
    scenario: 1,
  },
  {
    name: 'mariadb',
    system: 'MariaDB 10.11',
    anomaly: 'Under repeatable read, transactions see parts of others and lose their updates.',
    kinds: cycles,
    report: 'https://jepsen.io/blog/2024-11-07-mariadb-snapshot-isolation',
    standing: 'bug',
    module: 'systems/mariadb.ts',
    workload: 'append',
    correction: { 'snapshot-isolation': 'ON' },
    settings: '--nemesis none --rate 300 --time-limit 10',
  },
  {
    name: 'nats-kills',
    system: 'NATS 2.10.20',
    anomaly: 'After all servers were killed, the stream is gone with all its messages.',
    ...natsLoss,
    report: 'https://github.com/nats-io/nats-server/issues/6888',
    standing: 'bug',
    module: 'systems/nats.ts',
    workload: 'set',
    options: { version: '2.10.20' },
    correction: { version: '2.12.1' },
    settings: '--nemesis kill:target=all:at=3:for=1 --time-limit 20',
    scenario: 4,
  },
  {
    name: 'nats-power',
    system: 'NATS 2.12.1',
    anomaly: 'By default it syncs every two minutes, so a power cut loses messages that it acknowledged as persisted.',
    ...natsLoss,
    report: 'https://github.com/nats-io/nats-server/issues/7564',
    standing: 'unsafe default',
    module: 'systems/nats.ts',
    workload: 'set',
    options: { sync: '2m' },
    correction: { sync: 'always' },
    settings: '--nemesis power:target=all:at=5:for=1 --time-limit 35',
  },
  {
    name: 'nats-deadlock',
    system: 'NATS 2.12.1',
    anomaly: 'A batched read during a write deadlocks the stream, and no other server takes over.',
    kinds: ['no-recovery'],
    report: 'https://github.com/nats-io/nats-server/pull/7458',
    standing: 'bug',
    module: 'systems/nats.ts',
    workload: 'log',
    options: { version: '2.12.1' },
    correction: { version: '2.15.3' },
    settings: '--nemesis none --rate 1000 --time-limit 10 --recovery-timeout 15',
    isKeptApart: true,
  },
  {
    ...kafka,
    name: 'kafka-disks',
    anomaly:
      'A broker that is killed while it moves a replica to another disk cannot start until it is repaired by hand.',
    kinds: ['node-crash'],
    draft: 'kafka.md',
    discovery:
      "**Kafka.** The first default run with actions found it. Kafka's error message foresees this state, but attributes it to a failed disk. " +
      "We could not search Kafka's own tracker. The module had two log directories then, and now has one by default. " +
      'The control kills the broker just after the rename. Our first control had one directory, and was unknown in two runs, because it never renames.',
    options: { disks: '2' },
    correction: { disks: '1' },
    settings:
      '--nemesis action:name=rebalance:fault=kill:before=rename*-delete:at=4:for=1 --time-limit 15 --final-restart none',
    controlSettings:
      '--nemesis action:name=rebalance:fault=kill:after=rename*-delete:at=4:for=1 --time-limit 15 --final-restart none',
    scenario: 2,
  },
  {
    ...kafka,
    name: 'kafka-acks',
    anomaly: 'With `acks=1`, a failover loses the records that only the old leader has.',
    report: 'https://kafka.apache.org/documentation/#producerconfigs_acks',
    standing: 'documented',
    options: { acks: '1' },
    correction: { acks: 'all' },
    settings: `${cutOffLeader} --final-restart none`,
    isKeptApart: true,
  },
  {
    ...kafka,
    name: 'kafka-unclean',
    anomaly: 'An unclean election loses records that all in-sync replicas acknowledged.',
    report: 'https://aphyr.com/posts/293-jepsen-kafka',
    standing: 'documented',
    options: { replicas: '2', unclean: 'true' },
    correction: { unclean: 'false' },
    settings:
      '--nemesis partition:shape=isolate-leader:at=2:for=10 --nemesis pause:target=leader:at=11:for=8 --time-limit 25 --final-restart none',
    scenario: 3,
  },
  {
    ...etcdLocks,
    name: 'etcd-lock',
    system: 'etcd 3.4.3',
    anomaly: 'A client whose lease expired while it waited gets a lock that another one holds.',
    kinds: ['nonlinearizable'],
    report: 'https://github.com/etcd-io/etcd/issues/11456',
    standing: 'bug',
    workload: 'lock',
    options: { version: '3.4.3', renew: 'as-owner' },
    // Debian's 3.4.23 still has the bug, and conda-forge has no later version.
    correction: { renew: 'always' },
    settings: '--nemesis none --rate 2 --op-timeout 15 --time-limit 20',
    scenario: 2,
  },
  {
    ...etcdLocks,
    name: 'etcd-lease',
    system: 'etcd 3.4.23',
    anomaly: 'Writes under a lock are lost, because its lease expires while the owner continues.',
    kinds: lost,
    report: 'https://jepsen.io/analyses/etcd-3.4.3',
    standing: 'by design',
    workload: 'set',
    options: { sets: 'locked' },
    correction: { sets: 'fenced' },
    scenario: 3,
  },
  {
    ...etcd,
    name: 'etcd-reads',
    system: 'etcd 3.4.23',
    anomaly: 'A partitioned member serves stale serializable reads.',
    kinds: ['stale-read'],
    report: 'https://etcd.io/docs/v3.5/learning/api_guarantees/',
    standing: 'documented',
    workload: 'register',
    options: { reads: 'serializable' },
    correction: { reads: 'linearizable' },
    settings: cutOffLeader,
  },
  {
    name: 'consul',
    system: 'Consul 1.7.3',
    anomaly: 'In its stale mode, servers serve stale reads.',
    kinds: ['stale-read'],
    report: 'https://developer.hashicorp.com/consul/api-docs/features/consistency',
    standing: 'documented',
    module: 'systems/consul.ts',
    workload: 'register',
    // The default mode has stale reads too, just after a leader's pause, but too few runs show them
    // for a nightly job.
    options: { reads: 'stale' },
    correction: { reads: 'consistent' },
    scenario: 1,
  },
  {
    name: 'dqlite',
    system: 'dqlite 1.11.1',
    anomaly: 'A deposed leader serves stale reads.',
    kinds: ['stale-read'],
    report: 'https://github.com/canonical/go-dqlite/issues/207',
    standing: 'documented',
    module: 'systems/dqlite.ts',
    workload: 'register',
    correction: { before: 'write' },
    // A leader that is cut off often steps down before its successor is elected, so it takes many
    // partitions.
    settings: '--nemesis partition:shape=isolate-leader:every=8:for=6 --time-limit 80',
    scenario: 5,
    isKeptApart: true,
  },
  {
    name: 'zookeeper',
    system: 'ZooKeeper 3.8.0',
    anomaly: 'A lagging or partitioned server serves stale reads.',
    kinds: ['stale-read'],
    report: 'https://zookeeper.apache.org/doc/current/zookeeperInternals.html#sc_consistency',
    standing: 'documented',
    module: 'systems/zookeeper.ts',
    workload: 'register',
    correction: { before: 'write' },
    scenario: 1,
    isKeptApart: true,
  },
  {
    name: 'rabbitmq',
    system: 'RabbitMQ 3.10.8',
    anomaly: 'A mirrored queue loses confirmed messages when a partition heals.',
    kinds: lost,
    report: 'https://aphyr.com/posts/315-jepsen-rabbitmq',
    standing: 'by design',
    module: 'systems/rabbitmq.ts',
    workload: 'queue',
    options: { queue: 'mirrored', partitions: 'autoheal' },
    correction: { queue: 'quorum', partitions: 'pause_minority' },
    scenario: 1,
  },
  {
    name: 'redis-sentinel',
    system: 'Redis 7.0',
    anomaly: 'A failover by Sentinel loses all that the old primary acknowledged meanwhile.',
    kinds: lost,
    report: 'https://aphyr.com/posts/283-jepsen-redis',
    standing: 'by design',
    module: 'systems/redis.ts',
    workload: 'set',
    nodes: 3,
    correction: { wait: '1' },
    unsafe:
      '**Redis with `wait=1`** survives one isolated primary, but is not safe. Sentinel may promote a replica that lacks a write for which another replica had vouched, ' +
      'as [the documentation of `WAIT`](https://redis.io/docs/latest/commands/wait/) warns.',
    settings: cutOffLeader,
  },
  {
    name: 'redis-power',
    system: 'Redis 7.0',
    anomaly: 'With the default of its append-only file, a power cut loses the last second.',
    kinds: lost,
    report: 'https://redis.io/docs/latest/operate/oss_and_stack/management/persistence/',
    standing: 'documented',
    module: 'systems/redis.ts',
    workload: 'set',
    nodes: 1,
    correction: { appendfsync: 'always' },
    settings: '--nemesis power:every=5:for=1 --time-limit 15',
  },
  {
    name: 'elasticsearch',
    system: 'Elasticsearch 1.1.0',
    anomaly: 'Acknowledged documents are lost in partitions.',
    kinds: lost,
    report: 'https://aphyr.com/posts/317-jepsen-elasticsearch',
    standing: 'bug',
    module: 'systems/elasticsearch.ts',
    workload: 'set',
    options: { version: '1.1.0' },
    correction: { version: '7.10.2' },
    settings: '--nemesis partition:shape=isolate-leader:every=10:for=5 --time-limit 45',
    scenario: 1,
    isKeptApart: true,
  },
  {
    name: 'hazelcast',
    system: 'Hazelcast 3.8.3',
    anomaly: 'In a partition, an atomic number hands out the same ids twice.',
    kinds: ['duplicated'],
    report: 'https://jepsen.io/analyses/hazelcast-3-8-3',
    standing: 'bug',
    module: 'systems/hazelcast.ts',
    workload: 'unique-ids',
    options: { version: '3.8.3' },
    correction: { version: '3.12.13' },
    settings: '--nemesis partition:shape=isolate-one:at=3:for=10 --time-limit 20',
    scenario: 1,
    isKeptApart: true,
  },
  {
    ...notes,
    name: 'lowdb',
    system: 'lowdb 7.0.1',
    anomaly: 'After a power cut its file cannot be read, although writes are called atomic.',
    report: 'https://github.com/typicode/lowdb/issues/549',
    standing: 'reported',
  },
  {
    ...notes,
    name: 'node-json-db',
    system: 'node-json-db 3.0.0',
    anomaly: 'After a power cut its file cannot be read.',
    report: 'https://github.com/Belphemur/node-json-db/issues/371',
    standing: 'reported',
    options: { writer: 'node-json-db' },
  },
  {
    ...notes,
    name: 'node-persist',
    system: 'node-persist 4.0.4',
    anomaly: 'After a power cut its file cannot be read.',
    report: 'https://github.com/simonlast/node-persist/issues/81',
    standing: 'reported',
    options: { writer: 'node-persist' },
  },
  {
    name: 'bullmq',
    system: 'bullmq 6.9.0',
    anomaly: 'A job completes twice if its worker is partitioned from Redis.',
    kinds: ['duplicated'],
    report: 'https://github.com/taskforcesh/bullmq/issues/439',
    standing: 'by design',
    module: 'examples/services/bullmq/system.ts',
    workload: 'requests',
    correction: { stalled: 'fail' },
    settings: shortLoad,
    simulations: 10,
  },
  {
    name: 'redlock',
    system: 'redlock 4.2.0',
    anomaly: 'A paused owner overwrites what later owners of its lock wrote.',
    kinds: lost,
    report: 'https://martin.kleppmann.com/2016/02/08/how-to-do-distributed-locking.html',
    standing: 'by design',
    module: 'examples/services/locks/system.ts',
    workload: 'set',
    correction: { fence: 'yes' },
    settings: shortLoad,
    simulations: 10,
  },
  {
    name: 'safe-redis-leader',
    draft: 'npm.md#safe-redis-leader',
    system: 'safe-redis-leader 0.0.6',
    anomaly: 'A leader that is partitioned from Redis keeps leading alongside its successor.',
    kinds: ['two-leaders'],
    module: 'examples/services/leaders/system.ts',
    workload: 'examples/services/leaders/workload.ts',
    correction: { election: 'lease' },
    settings: shortLoad,
    simulations: 10,
  },
  {
    name: 'liferaft',
    draft: 'npm.md#markwyldeliferaft',
    system: '@markwylde/liferaft 1.4.0',
    anomaly: 'After a partition, a node commits its own entry in place of an acknowledged one.',
    kinds: lost,
    module: 'examples/rafts/liferaft/system.ts',
    // Some default runs have a single node, which liferaft never elects.
    nodes: 3,
    workload: 'set',
    correction: { log: 'raft-chaos' },
    settings: shortLoad,
    simulations: 30,
  },
  {
    ...resets('cut-responses', 'hub'),
    name: 'socketio',
    draft: 'npm.md#socketio-client',
    system: 'socket.io-client 4.8.4',
    anomaly:
      'With connection state recovery, missed events arrive twice if the new connection breaks before its CONNECT packet.',
    kinds: ['twice'],
    module: 'test/verdicts/npm-bugs/socketio-newest.mjs',
    workload: 'test/verdicts/npm-bugs/once.mjs',
    options: { lib: 'newest' },
    correction: { lib: 'workaround' },
  },
  {
    ...resets('drop-responses', 'db'),
    name: 'graphile-worker',
    draft: 'npm.md#graphile-worker',
    system: 'graphile-worker 0.18.0',
    anomaly: 'A connection reset while a job is completed is an unhandled rejection, which ends the process.',
    kinds: ['node-crash'],
    discovery:
      "**graphile-worker's control** first batched completions, and replaced a runner that had stopped. A later measurement found it invalid, because of [a second bug](found/npm.md#graphile-worker-at-its-start), which has no row. " +
      'Two attempts to repair it failed too: a runner crashed or hung while it stopped. The control now ignores unhandled rejections, and works around the second bug.',
    module: 'test/verdicts/npm-bugs/graphile-newest.mjs',
    workload: 'requests',
    options: { lib: 'newest' },
    correction: { lib: 'guarded' },
  },
  {
    ...resets('cut-responses', 'db'),
    name: 'knex',
    system: 'knex 3.3.0',
    anomaly: '`commit()` resolves although the connection broke and nothing was committed.',
    kinds: lost,
    report: 'https://github.com/knex/knex/issues/3847',
    standing: 'reported',
    module: 'test/verdicts/npm-bugs/knex.mjs',
    workload: 'set',
    correction: { lib: 'fixed' },
  },
  {
    name: 'drizzle',
    system: 'drizzle-orm 0.45.4',
    anomaly: 'Each failed BEGIN leaks a connection, until the pool is empty for good.',
    kinds: ['no-recovery'],
    report: 'https://github.com/drizzle-team/drizzle-orm/issues/6023',
    standing: 'reported',
    module: 'test/verdicts/npm-bugs/drizzle.mjs',
    nodes: 1,
    workload: 'set',
    options: { lib: 'newest' },
    correction: { lib: 'control' },
    // The pool has ten connections, so it takes more resets than the other rows.
    settings: '--nemesis network:fault=drop-responses:nodes=db:percent=50:every=2:for=1.5 --rate 60 --time-limit 20',
    simulations: 2,
  },
  {
    name: 'dbos',
    draft: 'npm.md#dbos-incdbos-sdk',
    system: '@dbos-inc/dbos-sdk 5.3.0',
    anomaly: 'Nodes that launch together on an empty database race in their migrations, and a launch fails.',
    kinds: ['node-crash'],
    discovery:
      "**DBOS's race** can make all three nodes exit, as it does with seed 6. Such a simulation has no verdict, because a wrong system definition looks the same.",
    module: 'test/verdicts/npm-bugs/dbos.mjs',
    workload: 'set',
    correction: { lib: 'locked' },
    settings: '--nemesis none --rate 30 --time-limit 3',
    simulations: 2,
  },
];
