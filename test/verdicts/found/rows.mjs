// The bugs of real systems. docs/found.md describes each, and cases.mjs turns each into cases.
//
//   name         names the row's cases and its results
//   kinds        the kinds of anomalies that count as a find
//   module, workload, nodes, options
//                what default runs get too; they get the workload without its options
//   correction   the options by which the control differs
//   unsafe       why the control fails some default runs, if it does
//   settings     the faults and the load, which default runs do not get
//   controlSettings
//                for a fault that the correction makes impossible: the control gets these in place
//                of `settings`, and only its default runs get the correction
//   scenario     that of the default run which is tried first, if not `standard`; without settings,
//                that run is the row's command
//   isHeldOut    the row was added after the scenarios were made, and neither they nor its module
//                were tuned for default runs to find it
//   simulations  makes each run a swarm of this many simulations, instead of a run in Docker

const lost = ['lost'];
const cycles = ['lost-update', 'G-single', 'internal'];
const cutOffLeader = '--nemesis partition:shape=isolate-leader:at=3:for=8 --time-limit 15';
const shortLoad = '--rate 30 --time-limit 10';

const mongodb = { module: 'systems/mongodb.ts', options: { version: '4.2.6' } };
const postgres = { module: 'systems/postgres.ts', workload: 'append' };
const etcd = { module: 'systems/etcd.ts', nodes: 3 };
const etcdLocks = { ...etcd, module: 'systems/etcd-locks.ts' };
const kafka = {
  module: 'systems/kafka.ts',
  workload: 'log',
  kinds: lost,
};
// A loss shows as `no-recovery`: only a final read would prove it, and a node that takes no writes
// gets none.
const natsLoss = {
  kinds: ['lost', 'no-recovery'],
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
  module: 'examples/rafts/pysyncobj/system.ts',
  workload: 'broadcast',
  correction: { version: 'patched' },
};
const raftLite = {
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
    kinds: ['lost', 'split-brain'],
    settings: '--nemesis partition:shape=isolate-leader:every=14:for=6 --time-limit 40',
  },
  {
    ...raftLite,
    name: 'raft-lite-offsets',
    kinds: ['node-crash', 'lost'],
    options: { version: 'only-offsets' },
    // No node is killed in a write, so the release fails in the same way, and not by a torn tail.
    settings: '--nemesis partition:shape=isolate-leader:every=8:for=4 --rate 10 --time-limit 22',
  },
  {
    ...raftLite,
    name: 'raft-lite-torn-tail',
    kinds: ['node-crash'],
    options: { version: 'only-torn-tail' },
    settings: '--nemesis kill:every=3:for=1 --time-limit 30',
  },
  {
    ...raftLite,
    name: 'raft-lite-sync',
    kinds: ['lost', 'split-brain'],
    options: { version: 'only-sync' },
    settings: '--nemesis power:target=all:at=8:for=1 --rate 30 --time-limit 18',
  },
  {
    ...mongodb,
    name: 'mongodb-writes',
    kinds: lost,
    workload: 'set',
    correction: { read: 'linearizable', write: 'majority' },
    // The control is slow, and needs more time than other rows for enough operations.
    settings: '--nemesis partition:shape=isolate-leader:at=3:for=8 --time-limit 25',
  },
  {
    ...mongodb,
    name: 'mongodb-reads',
    kinds: ['stale-read'],
    workload: 'register',
    options: { version: '4.2.6', write: 'majority' },
    correction: { read: 'linearizable' },
  },
  {
    ...mongodb,
    name: 'mongodb-transactions',
    kinds: ['lost', 'incompatible-order'],
    workload: 'append',
    correction: { read: 'snapshot', write: 'majority' },
  },
  {
    ...postgres,
    name: 'postgres-serializable',
    kinds: ['G2-item'],
    workload: 'append:keys=6:writes=4',
    options: { version: '12.3' },
    correction: { version: 'debian' },
    settings: '--nemesis none --rate 2000 --concurrency 20 --readers 0 --time-limit 90',
    scenario: 'full-speed',
  },
  {
    ...postgres,
    name: 'postgres-repeatable-read',
    kinds: ['G2-item'],
    options: { isolation: 'repeatable-read', model: 'repeatable-read' },
    correction: { isolation: 'serializable' },
  },
  {
    ...postgres,
    name: 'postgres-asynchronous',
    kinds: ['lost', 'incompatible-order'],
    options: { synchronous_commit: 'off' },
    correction: { synchronous_commit: 'on' },
  },
  {
    name: 'mysql',
    kinds: cycles,
    module: 'systems/mysql.ts',
    workload: 'append',
    correction: { isolation: 'serializable' },
  },
  {
    name: 'mariadb',
    kinds: cycles,
    module: 'systems/mariadb.ts',
    workload: 'append',
    correction: { 'snapshot-isolation': 'ON' },
    settings: '--nemesis none --rate 300 --time-limit 10',
  },
  {
    name: 'nats-kills',
    ...natsLoss,
    module: 'systems/nats.ts',
    workload: 'set',
    options: { version: '2.10.20' },
    correction: { version: '2.12.1' },
    settings: '--nemesis kill:target=all:at=3:for=1 --time-limit 20',
    scenario: 'crashes',
  },
  {
    name: 'nats-power',
    ...natsLoss,
    module: 'systems/nats.ts',
    workload: 'set',
    options: { version: '2.12.1', sync: '2m' },
    correction: { sync: 'always' },
    settings: '--nemesis power:target=all:at=5:for=1 --time-limit 35',
  },
  {
    name: 'nats-deadlock',
    kinds: ['no-recovery'],
    module: 'systems/nats.ts',
    workload: 'log',
    options: { version: '2.12.1' },
    correction: { version: '2.15.3' },
    settings: '--nemesis none --rate 1000 --time-limit 10 --recovery-timeout 15',
    isHeldOut: true,
  },
  {
    name: 'vault',
    // The control has stale reads too, but only for a moment.
    kinds: ['no-recovery'],
    unsafe: 'an active node can serve a stale read just after it resumes from a pause',
    module: 'systems/vault.ts',
    workload: 'register',
    options: { unseal: 'repeat' },
    correction: { unseal: 'once' },
    settings: '--nemesis partition',
  },
  {
    ...kafka,
    name: 'kafka-disks',
    kinds: ['node-crash'],
    options: { disks: '2' },
    correction: { disks: '1' },
    settings:
      '--nemesis action:name=rebalance:fault=kill:before=rename*-delete:at=4:for=1 --time-limit 15 --final-restart none',
    controlSettings:
      '--nemesis action:name=rebalance:fault=kill:after=rename*-delete:at=4:for=1 --time-limit 15 --final-restart none',
    scenario: 'full-speed',
  },
  {
    ...kafka,
    name: 'kafka-acks',
    options: { acks: '1' },
    correction: { acks: 'all' },
    settings: `${cutOffLeader} --final-restart none`,
    isHeldOut: true,
  },
  {
    ...kafka,
    name: 'kafka-unclean',
    options: { replicas: '2', unclean: 'true' },
    correction: { unclean: 'false' },
    settings:
      '--nemesis partition:shape=isolate-leader:at=2:for=10 --nemesis pause:target=leader:at=11:for=8 --time-limit 25 --final-restart none',
    scenario: 'pauses',
  },
  {
    ...etcdLocks,
    name: 'etcd-lock',
    kinds: ['nonlinearizable'],
    workload: 'lock',
    options: { version: '3.4.3', renew: 'as-owner' },
    // Debian's 3.4.23 still has the bug, and conda-forge has no later version.
    correction: { renew: 'always' },
    settings: '--nemesis none --rate 2 --op-timeout 15 --time-limit 20',
    scenario: 'full-speed',
  },
  {
    ...etcdLocks,
    name: 'etcd-lease',
    kinds: lost,
    workload: 'set',
    options: { sets: 'locked' },
    correction: { sets: 'fenced' },
    scenario: 'pauses',
  },
  {
    ...etcd,
    name: 'etcd-reads',
    kinds: ['stale-read'],
    workload: 'register',
    options: { reads: 'serializable' },
    correction: { reads: 'linearizable' },
    settings: cutOffLeader,
  },
  {
    name: 'consul',
    kinds: ['stale-read'],
    module: 'systems/consul.ts',
    workload: 'register',
    // The default mode has stale reads too, just after a leader's pause, but too few runs show them
    // for a nightly job.
    options: { reads: 'stale' },
    correction: { reads: 'consistent' },
  },
  {
    name: 'dqlite',
    kinds: ['stale-read'],
    module: 'systems/dqlite.ts',
    workload: 'register',
    correction: { before: 'write' },
    // A leader that is cut off often steps down before its successor is elected, so it takes many
    // partitions.
    settings: '--nemesis partition:shape=isolate-leader:every=8:for=6 --time-limit 80',
    scenario: 'partitions',
    isHeldOut: true,
  },
  {
    name: 'zookeeper',
    kinds: ['stale-read'],
    module: 'systems/zookeeper.ts',
    workload: 'register',
    correction: { before: 'write' },
    isHeldOut: true,
  },
  {
    name: 'rabbitmq',
    kinds: lost,
    module: 'systems/rabbitmq.ts',
    workload: 'queue',
    options: { queue: 'mirrored', partitions: 'autoheal' },
    correction: { queue: 'quorum', partitions: 'pause_minority' },
  },
  {
    name: 'redis-sentinel',
    kinds: lost,
    module: 'systems/redis.ts',
    workload: 'set',
    nodes: 3,
    correction: { wait: '1' },
    unsafe: 'Sentinel may promote a replica that lacks a write, even after WAIT',
    settings: cutOffLeader,
  },
  {
    name: 'redis-power',
    kinds: lost,
    module: 'systems/redis.ts',
    workload: 'set',
    nodes: 1,
    correction: { appendfsync: 'always' },
    settings: '--nemesis power:every=5:for=1 --time-limit 15',
  },
  {
    name: 'elasticsearch',
    kinds: lost,
    module: 'systems/elasticsearch.ts',
    workload: 'set',
    options: { version: '1.1.0' },
    correction: { version: '7.10.2' },
    settings: '--nemesis partition:shape=isolate-leader:every=10:for=5 --time-limit 45',
    isHeldOut: true,
  },
  {
    name: 'hazelcast',
    kinds: ['duplicated'],
    module: 'systems/hazelcast.ts',
    workload: 'unique-ids',
    options: { version: '3.8.3' },
    correction: { version: '3.12.13' },
    settings: '--nemesis partition:shape=isolate-one:at=3:for=10 --time-limit 20',
    isHeldOut: true,
  },
  {
    ...notes,
    name: 'lowdb',
  },
  {
    ...notes,
    name: 'node-json-db',
    options: { writer: 'node-json-db' },
  },
  {
    ...notes,
    name: 'node-persist',
    options: { writer: 'node-persist' },
  },
  {
    name: 'bullmq',
    kinds: ['duplicated'],
    module: 'examples/services/bullmq/system.ts',
    workload: 'requests',
    correction: { stalled: 'fail' },
    settings: shortLoad,
    simulations: 10,
  },
  {
    name: 'redlock',
    kinds: lost,
    module: 'examples/services/locks/system.ts',
    workload: 'set',
    correction: { fence: 'yes' },
    settings: shortLoad,
    simulations: 10,
  },
  {
    name: 'safe-redis-leader',
    // The stored results are from before a built-in kind had that name.
    kinds: ['two-leaders', 'user-defined-two-leaders'],
    module: 'examples/services/leaders/system.ts',
    workload: 'examples/services/leaders/workload.ts',
    correction: { election: 'lease' },
    settings: shortLoad,
    simulations: 10,
  },
  {
    name: 'liferaft',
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
    kinds: ['twice'],
    module: 'test/verdicts/npm-bugs/socketio-newest.mjs',
    workload: 'test/verdicts/npm-bugs/once.mjs',
    options: { lib: 'newest' },
    correction: { lib: 'workaround' },
  },
  {
    ...resets('drop-responses', 'db'),
    name: 'graphile-worker',
    kinds: ['node-crash'],
    module: 'test/verdicts/npm-bugs/graphile-newest.mjs',
    workload: 'requests',
    options: { lib: 'newest' },
    correction: { lib: 'guarded' },
  },
  {
    ...resets('cut-responses', 'db'),
    name: 'knex',
    kinds: lost,
    module: 'test/verdicts/npm-bugs/knex.mjs',
    workload: 'set',
    correction: { lib: 'fixed' },
  },
  {
    name: 'drizzle',
    kinds: ['no-recovery'],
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
    kinds: ['node-crash'],
    module: 'test/verdicts/npm-bugs/dbos.mjs',
    workload: 'set',
    correction: { lib: 'locked' },
    settings: '--nemesis none --rate 30 --time-limit 3',
    simulations: 2,
  },
];
