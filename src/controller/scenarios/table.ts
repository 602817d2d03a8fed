// The table of scenarios, from which every run gets the faults and load that the user did not
// specify. Consecutive seeds cycle through the rows that apply, starting with the first row at seed
// 1 (choice.ts). docs/reference/faults.md lists the rows, and a system may add its own
// (system-scenarios.ts). Add none for a missed bug: widen the grammar of episodes, or a check.
//
// - `needs` says when a row can be used.
// - `isDense` rows get a small cluster and short timeouts, to fit many faults into a run.
//
// `weight` sets a row's share of the runs, not of the CPU time. With these weights, a swarm of a
// system with a leader spends about two thirds of its CPU time on episodes. After changing them,
// run `npm run mutants`, which measures how well deliberately inserted bugs are found.

import { parseNemesis } from '../../nemesis/spec.ts';
import { allowedActions, allowsThreadPauses } from '../../planning/allowed-faults.ts';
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
import { allowsDenseFaults, dense, diskFaults, lateMessages, longOutage, plannedChanges } from './dense.ts';
import { allowsEpisodes, episodes } from './episodes.ts';
import { mayResize, otherSize } from './other-size.ts';
import { allowsHardCases, hardCases } from './pace.ts';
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

const actions: Scenario = {
  name: 'actions',
  summary: "the operator's actions, with a crash or a pause at each of their file operations and log lines in turn",
  needs: [hasActions],
  plan: interruptedActions,
};

/** This is the only scenario of a run with `--episodes`. */
export const episodeScenario: Scenario = {
  name: 'episodes',
  summary: 'a node leaves, the world changes, and faults strike as it returns; then the cluster must settle',
  weight: byStatus(80, 2),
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
  { ...episodeScenario, needs: [allowsEpisodes], weight: 1 },
  actions,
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
  {
    name: 'dense',
    summary: 'many short faults of a few kinds, which start at steps of the protocol',
    needs: [hasSpareReplica, allowsDenseFaults],
    weight: byStatus(20, 3),
    isDense: true,
    plan: dense,
  },
  { ...episodeScenario, needs: [allowsEpisodes] },
  {
    name: 'hard-cases',
    summary: "Raft's hard cases, provoked one after another with partitions, pauses and kills",
    needs: [allowsHardCases],
    weight: byStatus(6, 10),
    plan: hardCases,
  },
  {
    name: 'long-outage',
    summary: 'one fault outlasts the timeouts of connections and requests, and then the cluster must recover',
    needs: [hasSpareReplica, hasStatus, allowsDenseFaults],
    weight: 8,
    isDense: true,
    plan: longOutage,
  },
  {
    name: 'late-messages',
    summary: 'messages are delayed or reordered, while the leadership moves or nodes restart',
    weight: 24,
    ...lateMessages,
  },
  {
    name: 'planned-changes',
    summary: 'many transfers or membership changes, alone, concurrently, or while nodes are cut off',
    weight: byStatus(20, 8),
    ...plannedChanges,
  },
  {
    name: 'disk-faults',
    summary: 'brief I/O errors, power cuts in the middle of writes, or damage to the files of a minority',
    weight: byStatus(14, 6),
    ...diskFaults,
  },

  ...commonRules.scenarios,

  // Swarms of any system.
  { ...actions, weight: 2 },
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

/** Without `status`, faults cannot aim at leaders or events, so rows that would are worth less. */
function byStatus(weight: number, weightWithout: number): (context: ScenarioContext) => number {
  return (context) => (hasStatus(context) ? weight : weightWithout);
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
