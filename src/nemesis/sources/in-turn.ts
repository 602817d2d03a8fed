// One episode after another, each with a single fault or a hard case. `inTurn` yields:
//
// 1. the failover test of each group: a long fault that hits its leader, and leaves a quorum;
// 2. one fault of each other nemesis, and then what is left to do under mixed versions;
// 3. the hard cases, if the cluster holds elections;
// 4. with several nemeses and elections, another fault of each, and two random episodes;
// 5. until the time limit, more faults and random episodes by turns.
//
// Only a run without a time limit of the user's goes into overtime, for the first four. Failover
// tests that do not fit into half of the time follow the fourth. So do, if there were no hard
// cases, the faults that a shard's leader has not had yet. The groups take turns in the rest.

import { servingNodes } from '../../cluster/cluster.ts';
import type { Group } from '../../cluster/groups.ts';
import { wholeCluster } from '../../cluster/reports.ts';
import type { Episode, NemesisStep } from '../../history/episode.ts';
import { canLoseMember, nemesesFor } from '../aim.ts';
import { casesOf, plannedCases } from '../hard-cases/cases.ts';
import { suitsHardCases } from '../hard-cases/hard-case.ts';
import type { Nemesis } from '../nemesis.ts';
import { longFaultMsOf, mayConcern } from '../player/watch.ts';
import { traitsOf } from '../spec.ts';
import { hasTiming } from '../timing.ts';
import { randomEpisode } from './random.ts';
import {
  about,
  electionMsOf,
  groupField,
  hasElections,
  preferring,
  type SourceContext,
  settleAfter,
} from './source.ts';
import { times } from './step-drawer.ts';
import { timedSteps } from './timed.ts';

/** A failover takes the shortest of the nodes' timeouts, and hard cases must know the longest. */
const timeoutSpread = 1.25;
/** How many election timeouts must be left for an episode to begin. */
const neededElections = { fault: 1.5, hardCase: 3, random: 20 };
/**
 * The run begins without faults, so that all nodes can catch up, and a service shows its errors.
 */
const warmUpMs = 1000;
/** Where elections show that a fault was noticed, only one in this many is long. */
const faultsPerLongFault = 7;
/** `action` must observe an action without a fault before it can interrupt it. */
const actionRepeats = 2;
/** A hard case gets this many attempts for each node that may be the leader. */
const maxAttempts = 3;

export function* inTurn(context: SourceContext): Iterable<Episode> {
  const { nemeses } = context;
  // Faults with their own time, from `survives` or for an optional dependency, come first.
  const steps = timedSteps(context, ({ spec }) => hasTiming(spec), context.remainingMs() / 2);
  if (steps.length > 0) {
    yield { electionMs: electionMsOf(context, timeoutSpread), steps };
  }

  const free = nemeses.filter(({ spec }) => !hasTiming(spec));
  const round = free.flatMap((nemesis) => times(nemesis.name === 'action' ? actionRepeats : 1, nemesis));
  const testers = new Map<string, Nemesis>();
  const halfMs = shareOf(context, 2);
  const hasFirstHalf = () => testers.size === 0 || shareOf(context, 1) > halfMs;
  yield* failoverTests(context, free, testers, { shares: round.length, hasTime: hasFirstHalf });
  const used = new Set(testers.values());
  yield* eachOnce(
    context,
    round.filter((nemesis) => !used.delete(nemesis)),
  );
  yield* eachOnce(context, underMixedVersions(free));
  yield* hardCasePass(context);

  const allowsRandom = () => hasElections(context) && free.some(({ spec }) => casesOf(spec).length > 0);
  let randomCount = 0;
  if (free.length > 1 && hasElections(context)) {
    yield* eachOnce(context, round);
    while (randomCount < 2 && allowsRandom() && hasTime(context, 'random', context.overtimeMs)) {
      yield randomEpisode(context, ++randomCount);
    }
  }
  yield* failoverTests(context, free, testers, {
    shares: 1,
    hasTime: () => hasTime(context, 'fault', context.overtimeMs),
  });
  if (context.cluster.groups.isSharded && context.played.every(({ hardCase }) => hardCase === undefined)) {
    yield* stopEachLeader(context, free);
  }
  for (let turn = 0; round.length > 0 && hasTime(context, 'fault'); turn++) {
    yield nextFault(context, round[turn % round.length]!, 1);
    if (allowsRandom() && hasTime(context, 'random')) {
      yield randomEpisode(context, ++randomCount);
    }
  }
}

/**
 * Each nemesis that stops nodes hits the leaders of the shards that have not had their turn in it.
 */
function* stopEachLeader(context: SourceContext, nemeses: readonly Nemesis[]): Iterable<Episode> {
  const { cluster, turns, overtimeMs } = context;
  for (const nemesis of nemeses.filter(({ stopsNodes, spec }) => stopsNodes && !('nodes' in spec.options))) {
    const isDue = (group: Group) => group.hasLeader && !group.isCoordinator && !turns.hasHad(nemesis, group);
    while (hasTime(context, 'fault', overtimeMs)) {
      const group = turns.next(nemesis, nemesis.groupsIn(cluster).filter(isDue));
      if (group === undefined) {
        break;
      }
      yield singleFault(about(group, context), nemesis, 1, { quorum: 'preferred', aim: { at: 'leader', choice: 0 } });
    }
  }
}

/** The failover test came before the upgrade, so its nemesis strikes again before a rollback. */
function underMixedVersions(nemeses: readonly Nemesis[]): Nemesis[] {
  const upgrade = nemeses.find(({ spec }) => traitsOf(spec).mixesVersions);
  if (upgrade === undefined) {
    return [];
  }
  const testers = nemeses.filter(({ stopsNodes }) => stopsNodes).slice(0, 1);
  return traitsOf(upgrade.spec).needsSecondFault ? [...testers, upgrade] : testers;
}

/** Plays the hard cases again and again. If none can be reached, single faults take their place. */
export function* onlyHardCases(context: SourceContext): Iterable<Episode> {
  const { nemeses } = context;
  if (!hasElections(context)) {
    yield* failoverTest(context, nemeses, 1);
  }
  for (let pass = context; hasTime(pass, 'hardCase', pass.overtimeMs); pass = { ...context, overtimeMs: 0 }) {
    if (!(yield* hardCasePass(pass))) {
      yield* eachOnce(pass, nemeses);
    }
  }
}

/** Tests the failover of one group, in order to measure an election. */
export function failoverTest(context: SourceContext, nemeses: readonly Nemesis[], shares: number, isLong = true) {
  const testers = new Map<string, Nemesis>();
  return failoverTests(context, nemeses, testers, { shares, isLong, hasTime: () => testers.size === 0 });
}

interface FailoverLimits {
  /** Among how many faults the time limit is divided, if only one group is left to test. */
  readonly shares: number;
  readonly isLong?: boolean;
  hasTime(): boolean;
}

/** Tests each group that `testers` lacks, and adds it with the nemesis that was used. */
function* failoverTests(
  context: SourceContext,
  nemeses: readonly Nemesis[],
  testers: Map<string, Nemesis>,
  { shares, isLong = true, hasTime }: FailoverLimits,
): Iterable<Episode> {
  while (hasTime()) {
    const pending = context.cluster.groups.all.filter(
      (group) => !testers.has(group.name) && testerOf(about(group, context), nemeses) !== undefined,
    );
    // An election is measured first. Then come the coordinators, on which all groups depend.
    // Groups without a leader come last.
    const led = preferring(pending, ({ hasLeader }) => hasLeader);
    const [group] = preferring(led, (each) => (testers.size === 0 ? canLoseMember(each) : each.isCoordinator));
    if (group === undefined) {
      return;
    }
    const own = about(group, context);
    const tester = testerOf(own, nemeses)!;
    testers.set(group.name, tester);
    context.turns.next(tester, [group]);
    yield* testFailover(own, tester, shares + pending.length - 1, isLong);
  }
}

/**
 * Undefined if no nemesis can choose a member, or the group has neither a leader nor a spare one.
 */
function testerOf({ cluster, group, hasSpareReplica }: SourceContext, nemeses: readonly Nemesis[]) {
  const able = nemesesFor(group, nemeses, cluster);
  if (group.name === wholeCluster) {
    return able.find(({ stopsNodes }) => stopsNodes && hasSpareReplica) ?? able[0];
  }
  const choosing = group.hasLeader || hasSpareReplica ? able.filter(({ spec }) => !('nodes' in spec.options)) : [];
  return choosing.find(({ stopsNodes }) => stopsNodes) ?? choosing[0];
}

/**
 * Shows whether clients are served again within the system's `failoverMs`, and measures an
 * election. If that fails, it aims at another node, which may be the leader.
 */
function* testFailover(context: SourceContext, tester: Nemesis, shares: number, isLong: boolean): Iterable<Episode> {
  const { cluster, group, hasSpareReplica } = context;
  const nodeCount = group.members.length;
  const suspectCount = cluster.groups.view(group.name).hasStatus ? 2 : nodeCount;
  const attempts = hasSpareReplica && group.hasLeader && tester.stopsNodes ? suspectCount : 1;
  const isAimed = hasSpareReplica || group.name !== wholeCluster;
  for (let attempt = 0; attempt < attempts && (attempt === 0 || !hasElections(context)); attempt++) {
    const aim = { at: group.hasLeader ? 'leader' : 'any', choice: attempt / nodeCount } as const;
    const minMs = isLong ? Math.min(warmUpMs, Math.floor(shareOf(context, shares) / 8)) : 0;
    const fields = { wait: { for: 'writes', minMs }, quorum: 'preferred', ...(isAimed && { aim }) } as const;
    yield singleFault(context, tester, shares, fields, isLong && attempt === 0);
  }
}

function* eachOnce(context: SourceContext, nemeses: readonly Nemesis[]): Iterable<Episode> {
  for (const [index, nemesis] of nemeses.entries()) {
    yield nextFault(context, nemesis, nemeses.length - index);
  }
}

/** A single fault in the group whose turn it is. */
function nextFault(context: SourceContext, nemesis: Nemesis, shares: number): Episode {
  const group = context.turns.next(nemesis, nemesis.groupsIn(context.cluster));
  return singleFault(about(group ?? context.group, context), nemesis, shares);
}

/**
 * A fault that lasts until the cluster has reacted. Without elections, nothing shows that it has,
 * so the fault is long. A planned change, such as a rolling restart, never is.
 */
function singleFault(
  context: SourceContext,
  nemesis: Nemesis,
  shares: number,
  fields: Partial<NemesisStep> = {},
  isLong = !hasElections(context) || (context.played.length + 1) % faultsPerLongFault === 0,
): Episode {
  const { nemeses, electionTimeoutMs, hasSpareReplica } = context;
  const shareMs = shareOf(context, shares);
  const electionMs = Math.min(
    electionMsOf(context, timeoutSpread),
    hasSpareReplica ? Infinity : Math.ceil(shareMs / 8),
  );
  const minMs = Math.min(longFaultMsOf(electionMs, electionTimeoutMs !== undefined), Math.ceil(shareMs / 2));
  const holds = isLong && nemesis.impact !== 'planned-change' && nemesis.name !== 'action';
  return {
    ...groupField(context),
    electionMs,
    steps: [
      { wait: { for: 'writes' }, kind: 'nemesis', nemesis: nemeses.indexOf(nemesis), ...fields },
      settleAfter({ for: 'reaction', ...(holds && { minMs }) }),
    ],
  };
}

/**
 * Plays each hard case with each of its nemeses, in random order, and later retries those that
 * missed their situation, or left it to chance. Returns whether another pass may reach any.
 */
function* hardCasePass(context: SourceContext) {
  const { cluster, nemeses, played } = context;
  const random = context.random.fork(`hard cases after ${played.length}`);
  const planned = hasElections(context) ? plannedCases(nemeses.map(({ spec }) => spec)) : [];
  const isOutOfReach = (name: string) =>
    !wasReached(context, name) && played.some(({ hardCase }) => hardCase?.name === name && hardCase.isUnreachable);
  const queue = random
    .shuffle(planned.filter(({ hardCase }) => !isOutOfReach(hardCase.name)))
    .map((each) => ({ ...each, attempts: 0 }));
  const suspectCount = cluster.groups.whole.hasStatus ? 1 : servingNodes(cluster).length;
  let mayReach = false;

  for (let next = queue.shift(); next && hasTime(context, 'hardCase', context.overtimeMs); next = queue.shift()) {
    const { hardCase, nemesis, index } = next;
    const group = nextCaseGroup(context, nemeses[index]!);
    if (group === undefined) {
      continue;
    }
    const step = { name: hardCase.name, nemesis, guess: played.length, seed: random.integer(0, 0xffffffff) };
    yield {
      ...groupField(about(group, context)),
      electionMs: electionMsOf(context, timeoutSpread),
      steps: [{ wait: { for: 'writes' }, kind: 'hard-case', ...step }],
    } satisfies Episode;

    const result = played.at(-1)?.hardCase;
    // The run has ended before the case began.
    if (result === undefined) {
      break;
    }
    const { reached, isTried, isRaced, isUnreachable } = result;
    // There is no need to gamble for a situation that the run has already seen.
    const isSeen = wasReached(context, hardCase.name);
    const isMissed = !reached && !isTried && !isUnreachable;
    mayReach ||= !isUnreachable;
    next.attempts++;
    if (isMissed && next.attempts < maxAttempts * suspectCount) {
      // A wrong guess leaves the leader in place, so retry at once with the next guess.
      queue.splice(next.attempts % suspectCount === 0 ? queue.length : 0, 0, next);
    } else if (isRaced && (reached || !isSeen) && next.attempts < maxAttempts) {
      queue.push(next);
    }
  }
  return mayReach;
}

/**
 * A hard case needs writes, so the groups that have lately had some are preferred. Of those, a
 * group with `holds` is known to have them, whereas another may keep only metadata.
 */
function nextCaseGroup({ cluster, turns, writes }: SourceContext, nemesis: Nemesis): Group | undefined {
  const hasWrites = (group: Group) =>
    writes.acknowledged().some((write) => group.members.includes(write.node) && mayConcern(group, write));
  const written = preferring(nemesis.groupsIn(cluster).filter(suitsHardCases), hasWrites);
  const holders = preferring(written, ({ holds }) => holds !== undefined);
  return turns.next('hard cases', holders);
}

function wasReached({ played }: SourceContext, name: string): boolean {
  return played.some(({ hardCase }) => hardCase?.name === name && hardCase.reached);
}

function hasTime(context: SourceContext, kind: keyof typeof neededElections, overtimeMs = 0): boolean {
  return context.remainingMs() + overtimeMs > neededElections[kind] * electionMsOf(context, timeoutSpread);
}

function shareOf({ remainingMs, overtimeMs }: SourceContext, shares: number): number {
  return Math.max(1, (remainingMs() + overtimeMs) / shares);
}
