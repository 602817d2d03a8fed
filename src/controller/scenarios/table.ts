// The table of scenarios, from which every run gets the faults and load that the user left open.
// Consecutive seeds take turns at the rows that apply, by weight (rotation.ts). Seed 1 gets the
// first. To add a scenario, add a row here and in docs/reference/faults.md.
//
// Weights count runs, whose costs differ. With the tuned weights, the built-in node spends about
// four fifths of its CPU time on dense faults, and the rest on long faults and heavy loads. After a
// change, measure with `npm run mutants`.

import { parseNemesis } from '../../nemesis/spec.ts';
import { optionalDependenciesOf } from '../../system/dependencies.ts';
import { existingNodesOf } from '../../system/image.ts';
import { kindOf } from '../../system/kind.ts';
import { stubsOf } from '../../system/stubs.ts';
import { allowedActions, allows } from './allowed-faults.ts';
import {
  allowsDenseFaults,
  allowsPlannedChanges,
  combining,
  dense,
  diskErrors,
  longOutage,
  oldDirectory,
  plannedChanges,
  tornWrites,
  underSteadyLoad,
} from './dense.ts';
import { allowsHardCases, hardCases } from './pace.ts';
import { calm, divergedLogs, heavyLoad, mixed } from './random-faults.ts';
import { hasSpareReplica, type Scenario, type ScenarioContext } from './scenario.ts';
import {
  allResets,
  dependencyRestart,
  deployment,
  hasCommits,
  hasConnections,
  hasDependencies,
  mayRace,
  mixedResets,
  optionalOutage,
  outage,
  races,
  resets,
  restartableDependencies,
  stubErrors,
} from './services.ts';
import {
  catchUp,
  crashes,
  fullSpeed,
  interruptedActions,
  partitions,
  pauses,
  smallestCluster,
  standard,
} from './single-runs.ts';

const slowApplication = underSteadyLoad(
  30,
  {
    'apply-delay': '10ms',
    'snapshot-every': '25',
    limits: 'maxUnappliedBytes=2500,maxEntriesPerMessage=3,maxInflightMessages=4,segmentBytes=4000',
  },
  ['transfer:hops=1', 'kill:target=leader:signal=term', 'network:target=one:fault=reorder:percent=30'],
);

// The backlog outlasts the transfer of a snapshot, and the timeouts outlast the backlog.
const slowRestores = underSteadyLoad(
  45,
  {
    application: 'disk',
    heartbeat: '125ms',
    'apply-delay': '15ms',
    'snapshot-every': '25',
    limits: 'maxUnappliedBytes=11000',
    padding: '0',
  },
  ['transfer:hops=1', 'kill:target=leader:signal=term'],
);

export const scenarios: readonly Scenario[] = [
  // Single runs, and series in Docker.
  {
    name: 'standard',
    summary: "the default faults; a replicated system sets their pace, and gets Raft's hard cases",
    mode: 'single',
    weight: 1,
    plan: standard,
  },
  {
    name: 'full-speed',
    summary: 'many busy clients and short-lived keys, without faults',
    mode: 'single',
    applies: isUntunedInDocker,
    weight: 1,
    plan: fullSpeed,
  },
  {
    name: 'pauses',
    summary:
      'the leader, or else any node, pauses for longer than a lease, and half of the clients wait for it; then replicas get diverged logs',
    mode: 'single',
    applies: isUntunedInDocker,
    weight: 1,
    plan: pauses,
  },
  {
    name: 'crashes',
    summary: 'kills all nodes at once, starting early in the run; the cluster idles before the final reads',
    mode: 'single',
    applies: isUntunedInDocker,
    weight: 1,
    plan: crashes,
  },
  {
    name: 'partitions',
    summary: 'partitions of every shape, and long-lived keys; then each new leader is cut off at once',
    mode: 'single',
    applies: isUntunedInDocker,
    weight: 1,
    plan: partitions,
  },
  {
    name: 'actions',
    summary: "the operator's actions, with a crash or a pause at each of their file operations and log lines in turn",
    mode: 'single',
    applies: (context) => context.backend === 'docker' && allowedActions(context).length > 0,
    weight: 1,
    plan: interruptedActions,
  },
  {
    name: 'catch-up',
    summary: 'each node in turn falls far behind, and returns to many readers',
    mode: 'single',
    applies: (context) => isUntunedInDocker(context) && hasSpareReplica(context),
    weight: 1,
    plan: catchUp,
  },
  {
    name: 'smallest-cluster',
    summary: 'as few nodes as the system allows, which crash again and again',
    mode: 'single',
    applies: (context) => isUntunedInDocker(context) && mayShrinkCluster(context),
    weight: 1,
    plan: smallestCluster,
  },

  // Swarms with `--bug`. Random faults would rarely trigger some of the planted bugs.
  {
    name: 'planted-bug',
    summary: 'the faults that are known to expose the planted bug',
    mode: 'swarm',
    applies: ({ bug, given }) => bug !== undefined && given.nemeses === undefined,
    weight: 'half',
    systemOptions: ({ bug }) => bug?.options ?? {},
    plan: ({ bug }) => ({ nemeses: bug?.nemeses.map(parseNemesis) ?? [] }),
  },

  // Swarms of replicated systems. With tuned timeouts, dense faults make logs diverge anyway.
  {
    name: 'dense',
    summary: 'many short faults of a few kinds, which start at steps of the protocol',
    mode: 'swarm',
    applies: (context) => hasSpareReplica(context) && allowsDenseFaults(context),
    weight: 3,
    tunedWeight: 20,
    isDense: true,
    plan: dense,
  },
  {
    name: 'late-messages',
    summary: 'messages are delayed and reordered while the leadership moves back and forth',
    mode: 'swarm',
    weight: 0,
    tunedWeight: 20,
    ...combining(['network:target=one:fault=reorder:percent=30'], ['transfer:hops=3']),
  },
  {
    name: 'log-repairs',
    summary: 'leaders are cut off again and again, and without snapshots their logs are repaired entry by entry',
    mode: 'swarm',
    weight: 0,
    tunedWeight: 12,
    systemOptions: snapshotsEvery('never'),
    ...combining(['partition:shape=isolate-leader']),
  },
  {
    name: 'interrupted-snapshots',
    summary: 'leaders and followers fail while they transfer and install snapshots',
    mode: 'swarm',
    weight: 0,
    tunedWeight: 16,
    systemOptions: snapshotsEvery('4'),
    ...combining(['kill:target=one', 'power:target=one', 'partition:shape=isolate-one']),
  },
  {
    name: 'interrupted-changes',
    summary: 'nodes are cut off in the middle of membership changes',
    mode: 'swarm',
    weight: 0,
    tunedWeight: 16,
    ...combining(
      ['membership:target=one:shape=replace', 'membership:target=one:shape=demote', 'membership:shape=churn'],
      ['partition:shape=isolate-one'],
    ),
  },
  {
    name: 'slow-application',
    summary: 'one node applies more slowly than the others commit, while leaders hand over or messages are late',
    mode: 'swarm',
    weight: 0,
    tunedWeight: 4,
    ...slowApplication,
    applies: (context) => slowApplication.applies(context) && context.options['application'] !== 'deliveries',
  },
  {
    name: 'slow-restores',
    summary: 'new leaders send snapshots to a slow node, where they queue up behind messages, reads and retries',
    mode: 'swarm',
    weight: 0,
    tunedWeight: 4,
    ...slowRestores,
    // The application `disk` may lack the code of a planted bug.
    applies: (context) =>
      slowRestores.applies(context) && context.bug === undefined && context.options['application'] !== 'deliveries',
  },
  {
    name: 'slow-catch-up',
    summary: 'under steady writes, a snapshot takes longer to send than the leader takes to make the next ones',
    mode: 'swarm',
    weight: 0,
    tunedWeight: 4,
    ...underSteadyLoad(12, { 'snapshot-every': '4' }, [
      'partition:shape=isolate-one',
      'kill:target=one',
      'membership:target=one:shape=replace',
      'network:target=one:fault=bandwidth:bandwidth=8',
    ]),
  },
  {
    name: 'careless-operators',
    summary: 'operators change the members through all nodes at once, while some are down or cut off',
    mode: 'swarm',
    weight: 0,
    tunedWeight: 7,
    ...combining(
      ['membership:target=one:shape=concurrent'],
      ['partition:shape=isolate-one', 'partition:shape=isolate-leader', 'kill:target=one'],
    ),
  },
  {
    name: 'absent-member',
    summary: 'a node misses several membership changes, and is asked for outdated ones as it returns',
    mode: 'swarm',
    weight: 0,
    tunedWeight: 3,
    ...combining(['membership:target=one:shape=absent']),
    applies: (context) => hasSpareReplica(context) && allows(context, 'membership') && allows(context, 'partition'),
  },
  {
    name: 'old-directory',
    summary: 'a follower restarts on an earlier copy of its disk',
    mode: 'swarm',
    applies: (context) => hasSpareReplica(context) && allows(context, 'disk'),
    weight: 0,
    tunedWeight: 2,
    isDense: true,
    plan: oldDirectory,
  },
  {
    name: 'disk-errors',
    summary: 'reads, writes and syncs fail for a moment',
    mode: 'swarm',
    applies: (context) => hasSpareReplica(context) && allows(context, 'disk'),
    weight: 0,
    tunedWeight: 8,
    isDense: true,
    plan: diskErrors,
  },
  {
    name: 'planned-changes',
    summary: 'many leadership transfers or membership changes, and no other faults',
    mode: 'swarm',
    applies: (context) => hasSpareReplica(context) && allowsPlannedChanges(context),
    weight: 1,
    tunedWeight: 8,
    isDense: true,
    plan: plannedChanges,
  },
  {
    name: 'torn-writes',
    summary: 'many power cuts in the middle of writes',
    mode: 'swarm',
    applies: (context) => hasSpareReplica(context) && allows(context, 'power'),
    weight: 1,
    tunedWeight: 6,
    isDense: true,
    plan: tornWrites,
  },
  {
    name: 'long-outage',
    summary: 'one fault outlasts the timeouts of connections and requests, and then the cluster must recover',
    mode: 'swarm',
    applies: (context) => hasSpareReplica(context) && allowsDenseFaults(context),
    weight: 0,
    tunedWeight: 10,
    isDense: true,
    plan: longOutage,
  },
  {
    name: 'diverged-logs',
    summary: 'an isolated leader with many clients collects entries that its successor must replace',
    mode: 'swarm',
    applies: (context) =>
      hasSpareReplica(context) && context.system.status !== undefined && allows(context, 'partition'),
    weight: 3,
    tunedWeight: 0,
    plan: divergedLogs,
  },
  {
    name: 'hard-cases',
    summary: "Raft's hard cases, played with partitions, pauses and kills at the cluster's pace",
    mode: 'swarm',
    applies: allowsHardCases,
    weight: 1,
    plan: hardCases,
  },

  // Swarms of services. Races are their most common bugs, and the cheapest to find.
  {
    name: 'races',
    summary: 'bursts of requests, and no faults except late writes in a simulated PostgreSQL',
    mode: 'swarm',
    applies: mayRace,
    weight: 2,
    plan: races,
  },
  {
    name: 'drop-responses',
    summary: 'connections to dependencies are reset in place of a response',
    mode: 'swarm',
    applies: mayResetDependencies,
    weight: 1,
    plan: (turn) => resets(turn, ['drop-responses']),
  },
  {
    name: 'cut-responses',
    summary: 'connections to dependencies are reset in the middle of a response',
    mode: 'swarm',
    applies: mayResetDependencies,
    weight: 1,
    plan: (turn) => resets(turn, ['cut-responses']),
  },
  {
    name: 'reset-handshakes',
    summary: 'new connections to dependencies are reset',
    mode: 'swarm',
    applies: mayResetDependencies,
    weight: 1,
    plan: (turn) => resets(turn, ['reset-handshakes']),
  },
  {
    name: 'http-errors',
    summary: 'stubs of outside services respond with errors',
    mode: 'swarm',
    applies: (context) => stubsOf(context.system).length > 0 && allows(context, 'http-errors'),
    weight: 2,
    plan: stubErrors,
  },
  {
    name: 'optional-outage',
    summary: 'an optional dependency is down, returns empty, and is cut off, while the nodes must keep serving',
    mode: 'swarm',
    applies: (context) => optionalDependenciesOf(context.system).length > 0 && isLoadOpen(context),
    weight: 1,
    plan: optionalOutage,
  },
  {
    name: 'refusing-outage',
    summary: 'a dependency refuses connections for 20 to 120 s',
    mode: 'swarm',
    applies: (context) => hasDependencies(context) && isLoadOpen(context),
    weight: 1,
    plan: (turn) => outage(turn, 'refusing'),
  },
  {
    name: 'drop-commits',
    summary: 'a database commits, but its acknowledgement is lost',
    mode: 'swarm',
    applies: (context) => mayResetDependencies(context) && hasCommits(context),
    weight: 1,
    plan: (turn) => resets(turn, ['drop-commits']),
  },
  {
    name: 'all-resets',
    summary: 'all kinds of connection resets at once',
    mode: 'swarm',
    applies: (context) => mayReset(context) && !hasCommits(context),
    weight: 1,
    plan: allResets,
  },
  {
    name: 'reset-idle',
    summary: 'idle connections to dependencies are reset, under a light load',
    mode: 'swarm',
    applies: mayResetDependencies,
    weight: 1,
    plan: (turn) => ({ ...resets(turn, ['reset-idle']), rate: 10 }),
  },
  {
    name: 'mixed-resets',
    summary: 'two kinds of connection resets, and random other faults',
    mode: 'swarm',
    applies: mayReset,
    weight: 1,
    plan: mixedResets,
  },
  {
    name: 'deployment',
    summary: 'rolling restarts with SIGTERM, while requests are in flight',
    mode: 'swarm',
    applies: (context) =>
      kindOf(context.system) === 'service' && context.system.program !== undefined && allows(context, 'restart'),
    weight: 1,
    plan: deployment,
  },
  {
    name: 'dependency-restart',
    summary: 'databases restart with their data, but without connections, scripts and subscriptions',
    mode: 'swarm',
    applies: (context) => restartableDependencies(context).length > 0 && allows(context, 'kill') && isLoadOpen(context),
    weight: 1,
    plan: dependencyRestart,
  },
  {
    name: 'silent-outage',
    summary: 'a dependency, or else a node, does not respond for 20 to 120 s',
    mode: 'swarm',
    applies: (context) => hasConnections(context) && isLoadOpen(context),
    weight: 1,
    plan: (turn) => outage(turn, 'silent'),
  },

  // Swarms of any system.
  {
    name: 'interrupted-actions',
    summary: "nodes crash or pause in the middle of the operator's actions",
    mode: 'swarm',
    applies: (context) => allowedActions(context).length > 0,
    weight: 2,
    plan: interruptedActions,
  },
  {
    name: 'mixed',
    summary: 'a random subset of the faults, overlapping',
    mode: 'swarm',
    weight: 3,
    tunedWeight: 2,
    plan: mixed,
  },
  {
    name: 'calm',
    summary: 'long faults of one kind, during which the system must make progress',
    mode: 'swarm',
    weight: 1,
    plan: calm,
  },
  {
    name: 'heavy-load',
    summary: 'a random subset of the faults, at a high rate of requests',
    mode: 'swarm',
    applies: (context) => !hasCostlyRequests(context),
    weight: 1,
    plan: heavyLoad,
  },
];

/** The scenarios that take the turns that others cannot use. They apply to every system. */
export const fallbackNames = { single: 'standard', swarm: 'mixed' } as const;

/** Undefined for an unknown name, which a run of another version may have. */
export function findScenario(name: string | undefined): Scenario | undefined {
  return scenarios.find((scenario) => scenario.name === name);
}

/** For example, `calm: long faults of one kind, ...`. An unknown scenario has only its name. */
export function describeScenario(name: string): string {
  const scenario = findScenario(name);
  return scenario === undefined ? name : `${name}: ${scenario.summary}`;
}

function snapshotsEvery(entries: string): NonNullable<Scenario['systemOptions']> {
  return ({ options }) => ('snapshot-every' in options ? { 'snapshot-every': entries } : {});
}

function isUntunedInDocker({ backend, system }: ScenarioContext): boolean {
  return backend === 'docker' && system.tuning?.defaults === undefined;
}

function mayShrinkCluster({ system, nodeCount }: ScenarioContext): boolean {
  return (system.minNodes ?? nodeCount) < nodeCount && existingNodesOf(system) === null;
}

/** The requests of a service cost too much CPU time for a high rate. */
function hasCostlyRequests(context: ScenarioContext): boolean {
  return context.system.program !== undefined || hasDependencies(context);
}

function mayReset(context: ScenarioContext): boolean {
  return hasConnections(context) && allows(context, 'network');
}

function mayResetDependencies(context: ScenarioContext): boolean {
  return hasDependencies(context) && allows(context, 'network');
}

/** A long outage needs its own duration and rate. */
function isLoadOpen({ given }: ScenarioContext): boolean {
  return given.timeLimitMs === undefined && given.rate === undefined;
}
