// The table of scenarios, from which every run gets the faults and load that the user did not
// specify. Consecutive seeds cycle through the rows that apply, starting with the first row at seed
// 1 (choice.ts). To add a scenario, add a row here and in docs/reference/faults.md. A system may
// add rows of its own (system-scenarios.ts).
//
// - `needs` and `applies` say when a row can be used. `replicas` requires a replicated system with
//   at least three nodes, and `status` a system that reports its nodes' roles.
// - `isDense` rows get a small cluster and short timeouts, to fit many faults into a run.
// - `combining` plans a dense run with one nemesis from each list.
// - `repairs` plans the given hard cases, in which a deposed leader's log is repaired.
//
// `weight` sets a row's share of the runs, not of the CPU time. With these weights, a swarm of a
// system with a leader spends about four fifths of its CPU time on dense runs. After changing them,
// run `npm run mutants`, which measures how well deliberately inserted bugs are found.

import { parseNemesis } from '../../nemesis/spec.ts';
import { optionalDependenciesOf } from '../../system/dependencies.ts';
import { existingNodesOf } from '../../system/image.ts';
import { kindOf } from '../../system/kind.ts';
import { stubsOf } from '../../system/stubs.ts';
import { allowedActions, allows, allowsThreadPauses } from './allowed-faults.ts';
import {
  allowsDenseFaults,
  allowsFileDamage,
  allowsPlannedChanges,
  combining,
  dense,
  diskErrors,
  fileDamage,
  longOutage,
  plannedChanges,
  stalledLinks,
  tornWrites,
} from './dense.ts';
import { allowsHardCases, hardCases } from './pace.ts';
import { calm, heavyLoad, mixed } from './random-faults.ts';
import { interruptionCases, mayResize, otherSize, repairs, requestCases, snapshotCases } from './repairs.ts';
import { hasDependencies, type Scenario, type ScenarioContext } from './scenario.ts';
import {
  allResets,
  dependencyRestart,
  deployment,
  hasCommits,
  hasConnections,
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
  threadPauses,
} from './single-runs.ts';

export const scenarios: readonly Scenario[] = [
  // Runs outside a swarm: a single run, or several in a row in Docker. The rows go from general to
  // specialized, and nightly runs try them in this order.
  {
    name: 'standard',
    summary: "the default faults and, for a replicated system, Raft's hard cases",
    mode: 'single',
    weight: 1,
    plan: standard,
  },
  {
    name: 'full-speed',
    summary: 'many busy clients and short-lived keys, without faults',
    mode: 'single',
    needs: ['docker'],
    weight: 1,
    plan: fullSpeed,
  },
  {
    name: 'pauses',
    summary:
      'the leader, or else any node, pauses for longer than a lease, and half of the clients wait for it; then replicas get diverged logs',
    mode: 'single',
    needs: ['docker'],
    weight: 1,
    plan: pauses,
  },
  {
    name: 'crashes',
    summary: 'kills all nodes at once, starting early in the run; the cluster idles before the final reads',
    mode: 'single',
    needs: ['docker'],
    weight: 1,
    plan: crashes,
  },
  {
    name: 'partitions',
    summary: 'partitions of every shape, and long-lived keys; then each new leader is cut off at once',
    mode: 'single',
    needs: ['docker'],
    weight: 1,
    plan: partitions,
  },
  {
    name: 'actions',
    summary: "the operator's actions, with a crash or a pause at each of their file operations and log lines in turn",
    mode: 'single',
    needs: ['docker'],
    applies: (context) => allowedActions(context).length > 0,
    weight: 1,
    plan: interruptedActions,
  },
  {
    name: 'catch-up',
    summary: 'each node in turn falls far behind, and gets many reads while it catches up',
    mode: 'single',
    needs: ['docker', 'replicas'],
    weight: 1,
    plan: catchUp,
  },
  {
    name: 'smallest-cluster',
    summary: 'as few nodes as the system allows, which crash again and again',
    mode: 'single',
    needs: ['docker'],
    applies: mayShrinkCluster,
    weight: 1,
    plan: smallestCluster,
  },
  {
    name: 'thread-pauses',
    summary: 'single threads pause at log lines and file operations, while the leadership keeps moving',
    mode: 'single',
    needs: ['docker', 'replicas', 'status'],
    applies: mayPauseThreads,
    weight: 1,
    plan: threadPauses,
  },
  {
    name: 'pending-requests',
    summary: 'leaders are deposed during a transfer or a membership change, catch up, and lead again',
    mode: 'single',
    needs: ['docker', 'status'],
    weight: 1,
    ...repairs(requestCases),
  },
  {
    name: 'snapshot-repairs',
    summary: 'a node with stale entries gets a snapshot, and is then needed for a majority',
    mode: 'single',
    needs: ['docker', 'status'],
    weight: 1,
    ...repairs(snapshotCases),
  },
  {
    name: 'interrupted-snapshots',
    summary: 'a fault interrupts a snapshot transfer, and its receiver is then needed for a majority',
    mode: 'single',
    needs: ['docker', 'status'],
    weight: 1,
    ...repairs(interruptionCases),
  },
  {
    name: 'other-size',
    summary: 'five nodes instead of three, or the reverse; leaders are cut off while followers lag unevenly',
    mode: 'single',
    needs: ['docker', 'status'],
    applies: mayResize,
    weight: 1,
    plan: otherSize,
  },

  // Swarms with `--bug`. Random faults would rarely trigger some of the planted bugs.
  {
    name: 'planted-bug',
    summary: 'the faults that are known to expose the planted bug',
    mode: 'swarm',
    applies: ({ bug, given }) => bug !== undefined && given.nemeses === undefined,
    weight: 160,
    systemOptions: ({ bug }) => bug?.options ?? {},
    plan: ({ bug }) => ({ nemeses: bug?.nemeses.map(parseNemesis) ?? [] }),
  },

  // Swarms of replicated systems.
  {
    name: 'dense',
    summary: 'many short faults of a few kinds, which start at steps of the protocol',
    mode: 'swarm',
    needs: ['replicas', 'status'],
    applies: allowsDenseFaults,
    weight: 20,
    isDense: true,
    plan: dense,
  },
  {
    name: 'hard-cases',
    summary: "Raft's hard cases, provoked one after another with partitions, pauses and kills",
    mode: 'swarm',
    applies: allowsHardCases,
    weight: 10,
    plan: hardCases,
  },
  {
    name: 'repairs',
    summary: 'leaders are deposed with pending requests or stale entries, catch up, and are then needed for a majority',
    mode: 'swarm',
    needs: ['status'],
    weight: 2,
    ...repairs([...requestCases, ...snapshotCases, ...interruptionCases]),
  },
  {
    name: 'short-faults',
    summary: 'many short faults of a few kinds, at random times',
    mode: 'swarm',
    needs: ['replicas'],
    // This is `dense` for systems without `status`. It has a lower weight, because its faults
    // cannot target leaders or protocol steps.
    applies: (context) => context.system.status === undefined && allowsDenseFaults(context),
    weight: 3,
    isDense: true,
    plan: dense,
  },
  {
    name: 'stalled-links',
    summary: 'messages take about as long as an election, while nodes crash and restart at once',
    mode: 'swarm',
    needs: ['replicas', 'status'],
    applies: (context) => allows(context, 'network'),
    weight: 5,
    isDense: true,
    plan: stalledLinks,
  },
  {
    name: 'late-messages',
    summary: 'messages are delayed and reordered while the leadership moves back and forth',
    mode: 'swarm',
    needs: ['replicas', 'status'],
    weight: 20,
    ...combining(['network:target=one:fault=reorder:percent=30'], ['transfer:hops=3']),
  },
  {
    name: 'log-repairs',
    summary: 'leaders are cut off again and again, so that their logs must be repaired',
    mode: 'swarm',
    needs: ['replicas', 'status'],
    weight: 12,
    ...combining(['partition:shape=isolate-leader']),
  },
  {
    name: 'interrupted-catch-ups',
    summary: 'single nodes fail again and again, while they or others catch up',
    mode: 'swarm',
    needs: ['replicas', 'status'],
    weight: 16,
    ...combining(['kill:target=one', 'power:target=one', 'partition:shape=isolate-one']),
  },
  {
    name: 'interrupted-changes',
    summary: 'nodes are cut off in the middle of membership changes',
    mode: 'swarm',
    needs: ['replicas', 'status'],
    weight: 16,
    ...combining(
      ['membership:target=one:shape=replace', 'membership:target=one:shape=demote', 'membership:shape=churn'],
      ['partition:shape=isolate-one'],
    ),
  },
  {
    name: 'careless-operators',
    summary: 'operators change the members through all nodes at once, while some are down or cut off',
    mode: 'swarm',
    needs: ['replicas', 'status'],
    weight: 7,
    ...combining(
      ['membership:target=one:shape=concurrent'],
      ['partition:shape=isolate-one', 'partition:shape=isolate-leader', 'kill:target=one'],
    ),
  },
  {
    name: 'absent-member',
    summary: 'a node misses several membership changes, and is asked for outdated ones as it returns',
    mode: 'swarm',
    needs: ['replicas', 'status'],
    weight: 3,
    ...combining(['membership:target=one:shape=absent']),
    applies: (context) => allows(context, 'membership') && allows(context, 'partition'),
  },
  {
    name: 'disk-errors',
    summary: 'reads, writes and syncs fail for a moment',
    mode: 'swarm',
    needs: ['replicas', 'status'],
    applies: (context) => allows(context, 'disk'),
    weight: 8,
    isDense: true,
    plan: diskErrors,
  },
  {
    name: 'planned-changes',
    summary: 'many leadership transfers or membership changes, and no other faults',
    mode: 'swarm',
    needs: ['replicas'],
    applies: allowsPlannedChanges,
    weight: 8,
    isDense: true,
    plan: plannedChanges,
  },
  {
    name: 'torn-writes',
    summary: 'many power cuts in the middle of writes',
    mode: 'swarm',
    needs: ['replicas'],
    applies: (context) => allows(context, 'power'),
    weight: 6,
    isDense: true,
    plan: tornWrites,
  },
  {
    name: 'file-damage',
    summary: 'the files of a minority are damaged again and again',
    mode: 'swarm',
    applies: allowsFileDamage,
    weight: 6,
    isDense: true,
    plan: fileDamage,
  },
  {
    name: 'long-outage',
    summary: 'one fault outlasts the timeouts of connections and requests, and then the cluster must recover',
    mode: 'swarm',
    needs: ['replicas', 'status'],
    applies: allowsDenseFaults,
    weight: 10,
    isDense: true,
    plan: longOutage,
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
    needs: ['dependencies'],
    applies: mayReset,
    weight: 1,
    plan: (run) => resets(run, ['drop-responses']),
  },
  {
    name: 'cut-responses',
    summary: 'connections to dependencies are reset in the middle of a response',
    mode: 'swarm',
    needs: ['dependencies'],
    applies: mayReset,
    weight: 1,
    plan: (run) => resets(run, ['cut-responses']),
  },
  {
    name: 'reset-handshakes',
    summary: 'new connections to dependencies are reset',
    mode: 'swarm',
    needs: ['dependencies'],
    applies: mayReset,
    weight: 1,
    plan: (run) => resets(run, ['reset-handshakes']),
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
    applies: (context) => optionalDependenciesOf(context.system).length > 0 && maySetLoad(context),
    weight: 1,
    plan: optionalOutage,
  },
  {
    name: 'refusing-outage',
    summary: 'a dependency refuses connections for 20 to 120 s',
    mode: 'swarm',
    needs: ['dependencies'],
    applies: maySetLoad,
    weight: 1,
    plan: (run) => outage(run, 'refusing'),
  },
  {
    name: 'drop-commits',
    summary: 'a database commits, but its acknowledgement is lost',
    mode: 'swarm',
    applies: (context) => mayReset(context) && hasCommits(context),
    weight: 1,
    plan: (run) => resets(run, ['drop-commits']),
  },
  {
    name: 'all-resets',
    summary: 'all kinds of connection resets at once',
    mode: 'swarm',
    needs: ['dependencies'],
    applies: (context) => mayReset(context) && !hasCommits(context),
    weight: 1,
    plan: allResets,
  },
  {
    name: 'reset-idle',
    summary: 'idle connections to dependencies are reset, under a light load',
    mode: 'swarm',
    needs: ['dependencies'],
    applies: mayReset,
    weight: 1,
    plan: (run) => ({ ...resets(run, ['reset-idle']), rate: 10 }),
  },
  {
    name: 'mixed-resets',
    summary: 'several kinds of connection resets, and random other faults',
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
    applies: (context) => restartableDependencies(context).length > 0 && allows(context, 'kill') && maySetLoad(context),
    weight: 1,
    plan: dependencyRestart,
  },
  {
    name: 'silent-outage',
    summary: 'a dependency, or else a node, does not respond for 20 to 120 s',
    mode: 'swarm',
    applies: (context) => hasConnections(context) && maySetLoad(context),
    weight: 1,
    plan: (run) => outage(run, 'silent'),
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

/** The scenarios to use when the selected one returns no plan. They apply to every system. */
export const fallbackNames = { single: 'standard', swarm: 'mixed' } as const;

/** Returns undefined for an unknown name, as in a run stored by another version of raft-chaos. */
export function findScenario(name: string | undefined): Scenario | undefined {
  return scenarios.find((scenario) => scenario.name === name);
}

/** Returns `name: summary`, or only the name for a scenario that a system has defined. */
export function describeScenario(name: string): string {
  const summary = findScenario(name)?.summary;
  return summary === undefined ? name : `${name}: ${summary}`;
}

/**
 * To pause a thread, the harness wraps the node's program and intercepts its system calls. That is
 * possible only in Docker containers that the harness starts itself.
 */
function mayPauseThreads(context: ScenarioContext): boolean {
  return allowsThreadPauses(context) && !context.onKubernetes && existingNodesOf(context.system) === null;
}

function mayShrinkCluster({ system, nodeCount }: ScenarioContext): boolean {
  return (system.minNodes ?? nodeCount) < nodeCount && existingNodesOf(system) === null;
}

/** Whether the system is a Node.js program or has dependencies, and so is slow to simulate. */
function hasCostlyRequests(context: ScenarioContext): boolean {
  return context.system.program !== undefined || hasDependencies(context);
}

function mayReset(context: ScenarioContext): boolean {
  return hasConnections(context) && allows(context, 'network');
}

/** Whether the user has left the time limit and the rate unset, so that a scenario can set them. */
function maySetLoad({ given }: ScenarioContext): boolean {
  return given.timeLimitMs === undefined && given.rate === undefined;
}
