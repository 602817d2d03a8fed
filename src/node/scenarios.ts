// The faults that the built-in node must survive, and the test scenarios that are specific to it. A
// *scenario* is a combination of faults, node options and load. Its `weight` says how often a swarm
// chooses it. Swarms also use the general scenarios in controller/scenarios/table.ts.
//
// A run gets one nemesis from each inner list of `faults`. The option `application` selects what
// the node runs on top of the Raft library. The default is a state machine in memory. `disk` keeps
// its state on disk and streams its snapshots, `store` does so asynchronously, `leader` runs jobs,
// `backups` is the default plus backups, and `deliveries` reads the committed messages without a
// state machine.

import type { ScenarioDefinition } from '../system/definition.ts';
import type { SystemOptions } from '../system/tuning.ts';
import { raftSettings } from './options.ts';

export function raftFaults(options: SystemOptions): readonly string[] {
  // Leases assume a bounded clock drift, so with leases, the only clock faults are wall-clock
  // jumps.
  const clock = raftSettings(options).timing.leaseClockDrift === undefined ? 'clock' : 'clock:fault=jump';
  return ['partition', 'kill', 'pause', 'power', 'disk', clock, 'membership', 'transfer', 'network', 'restart'];
}

export function raftScenarios(options: SystemOptions): readonly ScenarioDefinition[] {
  const { timing, application, bug } = raftSettings(options);
  const electionMs = Math.ceil(timing.electionTimeoutMs[0]);
  const hasStateMachine = application !== 'deliveries';
  // Scenarios that choose an application are disabled if a bug is planted, because only the default
  // application is sure to contain that bug.
  const mayChoose = hasStateMachine && bug === null;
  // A short run with enough clients that writes continue while one node is behind. The rate is
  // given in operations per election timeout.
  const steadyLoad = (operationsPerTimeout: number) => ({
    rate: Math.ceil((1000 * operationsPerTimeout) / electionMs),
    clientsPerNode: 4,
    timeLimitMs: 20 * electionMs,
  });
  // `at` and `duration` are in election timeouts.
  const rollback = (at: number, duration: number) =>
    `disk:fault=rollback:at=${at * electionMs}ms:for=${duration * electionMs}ms`;

  return [
    // These are general scenarios, and the entries only lower their weights. The
    // built-in node is checked after every protocol step, so cheaper runs with many short faults
    // find its bugs sooner.
    { name: 'hard-cases', weight: 1 },
    { name: 'random', weight: 14 },
    // Without snapshots, logs are repaired entry by entry.
    {
      name: 'log-repairs',
      weight: 6,
      faults: [['partition:shape=isolate-leader']],
      options: { 'snapshot-every': 'never' },
    },
    // One node applies more slowly than the others commit.
    {
      name: 'slow-application',
      weight: hasStateMachine ? 4 : 0,
      faults: [['transfer:hops=1', 'kill:target=leader:signal=term', 'network:target=one:fault=reorder:percent=30']],
      options: {
        'apply-delay': '10ms',
        'snapshot-every': '25',
        limits: 'maxUnappliedBytes=2500,maxEntriesPerMessage=3,maxInflightMessages=4,segmentBytes=4000',
      },
      ...steadyLoad(30),
    },
    // New leaders send snapshots to a node that applies slowly. The node still has messages to
    // apply when a snapshot has arrived, and the timeouts are long enough to wait for them.
    {
      name: 'slow-restores',
      weight: mayChoose ? 4 : 0,
      faults: [['transfer:hops=1', 'kill:target=leader:signal=term']],
      options: {
        application: 'disk',
        heartbeat: '125ms',
        'apply-delay': '15ms',
        'snapshot-every': '25',
        limits: 'maxUnappliedBytes=11000',
        padding: '0',
      },
      ...steadyLoad(45),
    },
    // One node's state machine falls seconds behind, and requests have time to wait for it.
    {
      name: 'long-backlog',
      weight: hasStateMachine ? 2 : 0,
      faults: [[`transfer:hops=3:at=${3 * electionMs}ms:for=${electionMs}ms`]],
      options: { heartbeat: '100ms', 'apply-delay': '40ms', 'request-timeout': '10s', padding: '0' },
      workload: 'unique-ids',
      ...steadyLoad(11),
    },
    // Snapshots and restores stall or fail on any node, while nodes fall behind or become voters.
    {
      name: 'slow-streams',
      weight: mayChoose ? 8 : 0,
      faults: [
        ['partition:shape=isolate-one', 'membership:target=majority:shape=remove'],
        ['transfer:hops=1', 'disk:target=one:fault=eio:for=15ms'],
      ],
      options: { application: 'disk', 'stream-delay': '400ms', 'snapshot-every': '4' },
    },
    // Nodes stop or crash while their stores apply, read, or restore in place.
    {
      name: 'interrupted-stores',
      weight: mayChoose ? 5 : 0,
      faults: [['kill:signal=term'], ['partition:shape=isolate-one', 'power', 'kill']],
      options: { application: 'store', 'stream-delay': '200ms', 'snapshot-every': '4' },
    },
    // Leaders stop while their jobs are slow to end, or have failed.
    {
      name: 'interrupted-jobs',
      weight: mayChoose ? 2 : 0,
      faults: [['kill:target=leader:signal=term']],
      options: { application: 'leader' },
    },
    // Writes arrive three times as fast as any node applies them. There are so many clients that
    // their writes alone take longer than the timeout.
    {
      name: 'overload',
      weight: mayChoose ? 2 : 0,
      faults: [['kill:target=leader:signal=term:at=5s:for=500ms']],
      options: {
        application: 'store',
        heartbeat: '100ms',
        'apply-delay': '40ms',
        'request-timeout': '1s',
        padding: '0',
      },
      workload: 'unique-ids',
      rate: 75,
      clientsPerNode: 20,
      timeLimitMs: 6000,
    },
    // A node takes several snapshots while it writes one backup.
    {
      name: 'slow-backups',
      weight: mayChoose ? 2 : 0,
      faults: [['transfer:hops=1', 'partition:shape=isolate-one']],
      options: { application: 'backups', 'stream-delay': '100ms', 'snapshot-every': '4', padding: '0' },
      rate: 50,
      timeLimitMs: 6000,
    },
    // A disk stops responding, without an error, while the other nodes go on committing. A leader
    // takes 5 s to decide that its disk is hung. With low limits on pending entries, backpressure
    // would stop all writes for that time, so `limits: 'none'` keeps the defaults. `uneven` gives
    // each node different settings.
    {
      name: 'hung-disk',
      weight: 3,
      faults: [['leader', 'one'].map((target) => `disk:target=${target}:fault=slow:delay=1000s:at=2s:for=12s`)],
      options: { heartbeat: '125ms', settings: 'uneven', limits: 'none' },
      rate: 10,
      timeLimitMs: 16_000,
    },
    // A snapshot transfer takes so long that the leader takes further snapshots meanwhile.
    {
      name: 'slow-catch-up',
      weight: hasStateMachine ? 4 : 0,
      faults: [
        [
          'partition:shape=isolate-one',
          'kill:target=one',
          'membership:target=one:shape=replace',
          'network:target=one:fault=bandwidth:bandwidth=8',
        ],
      ],
      options: { 'snapshot-every': '4' },
      ...steadyLoad(12),
    },
    // A follower restarts on an earlier copy of its disk, which ordinary Raft does not survive.
    { name: 'old-directory', weight: 2, faults: [[rollback(5, 12), rollback(7, 8), rollback(10, 4)]] },
    // A majority restarts without its directories, while n1 has the data. That happens only once,
    // because it is a long outage, and a run needs operations that succeed.
    {
      name: 'lost-directories',
      weight: bug === null ? 2 : 0,
      faults: [['kill', 'power'].map((name) => `${name}:target=all:at=${8 * electionMs}ms:for=${electionMs}ms`)],
      options: { settings: 'wrong-path' },
      ...steadyLoad(10),
    },
    // Clients retry messages in sessions, which filter out duplicates. Only this workload opens
    // more sessions than the nodes can keep.
    {
      name: 'retried-messages',
      weight: 10,
      faults: [
        ['partition', 'power', 'kill'],
        ['pause', 'network', 'transfer', 'membership'],
      ],
      workload: 'sessions',
    },
  ];
}
