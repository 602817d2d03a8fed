// A source yields a run's episodes, one at a time, and the player plays them. It injects nothing
// and waits for nothing. It may look at the time, and at the results of earlier episodes.

import type { Range } from '../../base/duration.ts';
import type { Random } from '../../base/random.ts';
import { capabilitiesOf } from '../../cluster/capabilities.ts';
import type { Cluster } from '../../cluster/cluster.ts';
import type { Group } from '../../cluster/groups.ts';
import { wholeCluster } from '../../cluster/reports.ts';
import type { Episode, PlayedEpisode, RoleStep, StepWait } from '../../history/episode.ts';
import { canLoseMember, type Turns } from '../aim.ts';
import type { Nemesis } from '../nemesis.ts';
import type { WriteMonitor } from '../ports.ts';
import type { SweepMemory } from '../sweep/memory.ts';
import type { Share } from '../sweep/order.ts';
import type { Selection } from '../sweep/selection.ts';
import type { Vocabulary } from './step-drawer.ts';

export const sourceNames = ['in-turn', 'hard-cases', 'random', 'overlap', 'timed', 'sweep'] as const;
export type SourceName = (typeof sourceNames)[number];

export type Source = (context: SourceContext) => Iterable<Episode>;

export interface SourceContext {
  readonly cluster: Cluster;
  readonly nemeses: readonly Nemesis[];
  readonly random: Random;
  readonly played: readonly PlayedEpisode[];
  readonly writes: Pick<WriteMonitor, 'acknowledged'>;
  /** The group that elections and replicas refer to: all serving nodes, except after `about`. */
  readonly group: Group;
  readonly turns: Turns;
  /** The system's stated election timeout. If undefined, a failover test measures one. */
  readonly electionTimeoutMs: Range | undefined;
  /** Whether the system is replicated, and can work without one node. */
  readonly hasSpareReplica: boolean;
  /** How many episodes to yield, if that ends the run instead of its time limit. */
  readonly episodeCount: number | undefined;
  /** How long the run may exceed its time limit, so that each fault and hard case gets its turn. */
  readonly overtimeMs: number;
  /** The limits of a sweep. */
  readonly selection?: Selection | undefined;
  readonly recall?: Recall | undefined;
  /** The time until the time limit. Negative afterwards. */
  remainingMs(): number;
  /** The grammar of this kind of system, which draws the run's nth random episode. */
  drawEpisode(random: Random, vocabulary: Vocabulary, nth: number): Episode;
}

/** The memory of earlier runs of a test, and the pairs that fall to this shard. */
export interface Recall {
  readonly memory: SweepMemory;
  readonly share?: Share | undefined;
}

/** Returns the context for an episode in this group. */
export function about(group: Group, context: SourceContext): SourceContext {
  if (group.name === wholeCluster) {
    return { ...context, group };
  }
  const electionTimeoutMs = group.isCoordinator ? undefined : context.electionTimeoutMs;
  return { ...context, group, electionTimeoutMs, hasSpareReplica: canLoseMember(group) };
}

/** The field `group` of an episode. A cluster with only one group needs none. */
export function groupField({ cluster, group }: SourceContext): Pick<Episode, 'group'> {
  return cluster.groups.hasNamed ? { group: group.name } : {};
}

/** The groups for which `isPreferred` holds, or else all. */
export function preferring(groups: readonly Group[], isPreferred: (group: Group) => boolean): readonly Group[] {
  return groups.some(isPreferred) ? groups.filter(isPreferred) : groups;
}

/** The election timeout that is assumed until a failover has been measured, and its lower bound. */
export const assumedElectionMs = 1000;
const minElectionMs = 300;
const recentEpisodes = 100;

/**
 * A split vote makes a failover take several timeouts, so this is the lower median. The groups of
 * the serving nodes run one program and share their measurements, but a coordinator has its own.
 */
export function failoverMsOf({ cluster, group, played }: SourceContext): number | undefined {
  const isAlike = ({ group: name = wholeCluster }: PlayedEpisode) =>
    name === group.name || !(group.isCoordinator || cluster.groups.get(name).isCoordinator);
  const recent = played.filter(isAlike).slice(-recentEpisodes);
  const sorted = recent.flatMap(({ failoversMs }) => failoversMs);
  return sorted.sort((a, b) => a - b)[Math.floor((sorted.length - 1) / 2)];
}

/** Returns the longest election timeout as stated, or else as `factor` times a failover. */
export function electionMsOf(context: SourceContext, factor: number): number {
  const failoverMs = failoverMsOf(context);
  const estimateMs = failoverMs === undefined ? assumedElectionMs : Math.round(factor * failoverMs);
  return context.electionTimeoutMs?.[1] ?? Math.max(minElectionMs, estimateMs);
}

/** The rest of a real failover goes to injecting the fault, to the votes, and to noticing it. */
const realTimeoutShare = 0.65;

/** Returns the election timeout as stated, or as near as the failovers so far tell it. */
export function timeoutEstimateMs(context: SourceContext): number {
  return electionMsOf(context, capabilitiesOf(context.cluster).injectsInstantly ? 1 : realTimeoutShare);
}

/** Whether the cluster is known to replace a leader that is lost. */
export function hasElections(context: SourceContext): boolean {
  const mayElect = context.hasSpareReplica && !context.cluster.groups.view(context.group.name).hasSeveralLeaders;
  return mayElect && (context.electionTimeoutMs ?? failoverMsOf(context)) !== undefined;
}

/** The last step of an episode, which only waits before everything is healed. */
export function settleAfter(wait: StepWait): RoleStep {
  return { wait, kind: 'settle', target: 'all', choice: 0, size: 0 };
}
