// The table of scenarios, from which every run gets the faults and load that the user did not
// specify. Consecutive seeds cycle through the rows that apply, starting with the first row at seed
// 1 (choice.ts). To add a scenario, add a row here and in docs/reference/faults.md. A system may
// add rows of its own (system-scenarios.ts).
//
// - `needs` says when a row can be used.
// - `isDense` rows get a small cluster and short timeouts, to fit many faults into a run.
// - `combining` plans a dense run with one nemesis from each list.
// - `repairs` plans the given hard cases, in which a deposed leader's log is repaired.
//
// `weight` sets a row's share of the runs, not of the CPU time. With these weights, a swarm of a
// system with a leader spends about four fifths of its CPU time on dense runs. After changing them,
// run `npm run mutants`, which measures how well deliberately inserted bugs are found.

import { parseNemesis } from '../../nemesis/spec.ts';
import { allowedActions, allowsThreadPauses, mayUse } from '../../planning/allowed-faults.ts';
import { calm, heavyLoad, mixed } from '../../planning/random-faults.ts';
import {
  hasDependencies,
  hasSpareReplica,
  hasStatus,
  type Scenario,
  type ScenarioContext,
} from '../../planning/scenario.ts';
import { existingNodesOf } from '../../system/image.ts';
import { commonRules } from '../kinds.ts';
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
import { allowsEpisodes, episodes } from './episodes.ts';
import { allowsHardCases, hardCases } from './pace.ts';
import { interruptionCases, mayResize, otherSize, repairs, requestCases, snapshotCases } from './repairs.ts';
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

/** The scenarios to use when the selected one returns no plan. They apply to every system. */
export const fallbacks = {
  single: {
    name: 'standard',
    summary: "the default faults and, for a replicated system, Raft's hard cases",
    plan: standard,
  },
  swarm: {
    name: 'mixed',
    summary: 'a random subset of the faults, overlapping',
    weight: 3,
    plan: mixed,
  },
} satisfies Record<ScenarioContext['mode'], Scenario>;

/** This is the only scenario of a run with `--episodes`. */
export const episodeScenario: Scenario = {
  name: 'episodes',
  summary: 'a node leaves, the world changes, and faults strike as it returns; then the cluster must settle',
  weight: 100,
  isDense: true,
  plan: episodes,
};

/**
 * The scenarios of several runs in a row in Docker. The rows go from general to specialized, and
 * nightly runs try them in this order.
 */
export const seriesScenarios: readonly Scenario[] = [
  fallbacks.single,
  {
    name: 'full-speed',
    summary: 'many busy clients and short-lived keys, without faults',
    plan: fullSpeed,
  },
  {
    name: 'pauses',
    summary:
      'the leader, or else any node, pauses for longer than a lease, and half of the clients wait for it; then replicas get diverged logs',
    plan: pauses,
  },
  {
    name: 'crashes',
    summary: 'kills all nodes at once, starting early in the run; the cluster idles before the final reads',
    plan: crashes,
  },
  {
    name: 'partitions',
    summary: 'partitions of every shape, and long-lived keys; then each new leader is cut off at once',
    plan: partitions,
  },
  {
    name: 'actions',
    summary: "the operator's actions, with a crash or a pause at each of their file operations and log lines in turn",
    needs: [hasActions],
    plan: interruptedActions,
  },
  {
    name: 'catch-up',
    summary: 'each node in turn falls far behind, and gets many reads while it catches up',
    needs: [hasSpareReplica],
    plan: catchUp,
  },
  {
    name: 'smallest-cluster',
    summary: 'as few nodes as the system allows, which crash again and again',
    needs: [mayShrinkCluster],
    plan: smallestCluster,
  },
  {
    name: 'thread-pauses',
    summary: 'single threads pause at log lines and file operations, while the leadership keeps moving',
    needs: [hasSpareReplica, hasStatus, mayPauseThreads],
    plan: threadPauses,
  },
  {
    name: 'pending-requests',
    summary: 'leaders are deposed during a transfer or a membership change, catch up, and lead again',
    ...repairs(requestCases),
  },
  {
    name: 'snapshot-repairs',
    summary: 'a node with stale entries gets a snapshot, and is then needed for a majority',
    ...repairs(snapshotCases),
  },
  {
    name: 'interrupted-snapshots',
    summary: 'a fault interrupts a snapshot transfer, and its receiver is then needed for a majority',
    ...repairs(interruptionCases),
  },
  {
    name: 'other-size',
    summary: 'five nodes instead of three, or the reverse; leaders are cut off while followers lag unevenly',
    needs: [hasStatus, mayResize],
    plan: otherSize,
  },
];

export const swarmScenarios: readonly Scenario[] = [
  // Swarms with `--bug`. Random faults would rarely trigger some of the planted bugs.
  {
    name: 'planted-bug',
    summary: 'the faults that are known to expose the planted bug',
    needs: [({ bug, given }) => bug !== undefined && given.nemeses === undefined],
    weight: 160,
    systemOptions: ({ bug }) => bug?.options ?? {},
    plan: ({ bug }) => ({ nemeses: bug?.nemeses.map(parseNemesis) ?? [] }),
  },

  // Swarms of replicated systems.
  { ...episodeScenario, needs: [allowsEpisodes] },
  {
    name: 'dense',
    summary: 'many short faults of a few kinds, which start at steps of the protocol',
    needs: [hasSpareReplica, hasStatus, allowsDenseFaults],
    weight: 20,
    isDense: true,
    plan: dense,
  },
  {
    name: 'hard-cases',
    summary: "Raft's hard cases, provoked one after another with partitions, pauses and kills",
    needs: [allowsHardCases],
    weight: 10,
    plan: hardCases,
  },
  {
    name: 'repairs',
    summary: 'leaders are deposed with pending requests or stale entries, catch up, and are then needed for a majority',
    weight: 2,
    ...repairs([...requestCases, ...snapshotCases, ...interruptionCases]),
  },
  {
    name: 'short-faults',
    summary: 'many short faults of a few kinds, at random times',
    // This is `dense` for systems without `status`. It has a lower weight, because its faults
    // cannot target leaders or protocol steps.
    needs: [hasSpareReplica, ({ system }) => system.status === undefined, allowsDenseFaults],
    weight: 3,
    isDense: true,
    plan: dense,
  },
  {
    name: 'stalled-links',
    summary: 'messages take about as long as an election, while nodes crash and restart at once',
    needs: [hasSpareReplica, hasStatus, mayUse('network')],
    weight: 5,
    isDense: true,
    plan: stalledLinks,
  },
  {
    name: 'late-messages',
    summary: 'messages are delayed and reordered while the leadership moves back and forth',
    weight: 20,
    ...combining(['network:target=one:fault=reorder:percent=30'], ['transfer:hops=3']),
  },
  {
    name: 'log-repairs',
    summary: 'leaders are cut off again and again, so that their logs must be repaired',
    weight: 12,
    ...combining(['partition:shape=isolate-leader']),
  },
  {
    name: 'interrupted-catch-ups',
    summary: 'single nodes fail again and again, while they or others catch up',
    weight: 16,
    ...combining(['kill:target=one', 'power:target=one', 'partition:shape=isolate-one']),
  },
  {
    name: 'interrupted-changes',
    summary: 'nodes are cut off in the middle of membership changes',
    weight: 16,
    ...combining(
      ['membership:target=one:shape=replace', 'membership:target=one:shape=demote', 'membership:shape=churn'],
      ['partition:shape=isolate-one'],
    ),
  },
  {
    name: 'careless-operators',
    summary: 'operators change the members through all nodes at once, while some are down or cut off',
    weight: 7,
    ...combining(
      ['membership:target=one:shape=concurrent'],
      ['partition:shape=isolate-one', 'partition:shape=isolate-leader', 'kill:target=one'],
    ),
  },
  {
    name: 'absent-member',
    summary: 'a node misses several membership changes, and is asked for outdated ones as it returns',
    weight: 3,
    ...combining(['membership:target=one:shape=absent']),
    needs: [hasSpareReplica, hasStatus, mayUse('membership'), mayUse('partition')],
  },
  {
    name: 'disk-errors',
    summary: 'reads, writes and syncs fail for a moment',
    needs: [hasSpareReplica, hasStatus, mayUse('disk')],
    weight: 8,
    isDense: true,
    plan: diskErrors,
  },
  {
    name: 'planned-changes',
    summary: 'many leadership transfers or membership changes, and no other faults',
    needs: [hasSpareReplica, allowsPlannedChanges],
    weight: 8,
    isDense: true,
    plan: plannedChanges,
  },
  {
    name: 'torn-writes',
    summary: 'many power cuts in the middle of writes',
    needs: [hasSpareReplica, mayUse('power')],
    weight: 6,
    isDense: true,
    plan: tornWrites,
  },
  {
    name: 'file-damage',
    summary: 'the files of a minority are damaged again and again',
    needs: [allowsFileDamage],
    weight: 6,
    isDense: true,
    plan: fileDamage,
  },
  {
    name: 'long-outage',
    summary: 'one fault outlasts the timeouts of connections and requests, and then the cluster must recover',
    needs: [hasSpareReplica, hasStatus, allowsDenseFaults],
    weight: 10,
    isDense: true,
    plan: longOutage,
  },

  ...commonRules.scenarios,

  // Swarms of any system.
  {
    name: 'interrupted-actions',
    summary: "nodes crash or pause in the middle of the operator's actions",
    needs: [hasActions],
    weight: 2,
    plan: interruptedActions,
  },
  fallbacks.swarm,
  {
    name: 'calm',
    summary: 'long faults of one kind, during which the system must make progress',
    plan: calm,
  },
  {
    name: 'heavy-load',
    summary: 'a random subset of the faults, at a high rate of requests',
    needs: [(context) => !hasCostlyRequests(context)],
    plan: heavyLoad,
  },
];

/** Returns `name: summary`, or only the name for a scenario that a system has defined. */
export function describeScenario(name: string): string {
  const summary = [...seriesScenarios, ...swarmScenarios].find((scenario) => scenario.name === name)?.summary;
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

function hasActions(context: ScenarioContext): boolean {
  return allowedActions(context).length > 0;
}
