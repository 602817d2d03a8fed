// Tells what a cluster did about each fault, for the terminal and the report.
//
// An *incident* is one fault, or all faults of a random episode or a hard case,
// together with its *aftermath*: the time after healing in which the nodes catch up. An incident
// depends only on the operations from its start on, so it can be computed during a run from the
// tail of the history. An operator's action, such as a snapshot, is an incident only if a fault
// interrupts it.
//
// Only the group that a fault was aimed at can fail over, or catch up. Elections in other groups
// are told apart, with their names.

import { binarySearch } from '../base/binary-search.ts';
import { formatDuration, formatElapsed, formatList, plural } from '../base/format.ts';
import { eventsOf, type HarnessEvent, isEvent } from '../history/events.ts';
import type { Operation } from '../history/operation.ts';
import { isServed, isUnsent, type TraitTable, traitsOf } from '../history/operation-traits.ts';
import { describeOutcomes } from './figures.ts';
import { isPlainAction } from './health/actions.ts';
import { describeStep, type EpisodeRecord, extractEpisodes } from './health/episodes.ts';
import { describeEffect, extractFaults, faultTitle } from './health/faults.ts';
import { extractHardCases } from './health/hard-cases.ts';
import { describeLoss } from './health/power-cuts.ts';
import { formatGroups, groupSuffix } from './health/roles.ts';
import { between } from './health/timeline.ts';
import type { FaultRecord, HardCaseRecord, Results } from './verdict.ts';

/** Times are in nanoseconds since the start of the run. */
export interface Incident {
  /** The history index of its first operation. */
  readonly index: number;
  readonly startNs: number;
  /**
   * The end of the aftermath, after which later operations no longer change the incident. Infinity
   * while a fault is unhealed.
   */
  readonly endNs: number;
  /** A line for each step. Only an episode has steps. */
  readonly steps?: readonly string[];
  /**
   * A key for recognizing repeats. Incidents share it if they have the same nemesis and effects, or
   * the same hard case and outcome.
   */
  readonly kind: string;
  /** Such as `isolate the leader n5`. */
  readonly title: string;
  /** Such as `lasted 1.2 s; n2 took over in 0.4 s; n5 caught up 0.3 s after the heal`. */
  readonly outcome: string;
  /** Indices into the history's faults. */
  readonly faults: readonly number[];
  /**
   * The time until a new leader was elected. Null unless the first fault hit the leader and left a
   * majority, and the election came before healing or another fault began.
   */
  readonly failoverNs: number | null;
  /** The longest time in which clients waited and no operation succeeded. */
  readonly stallNs: number;
  /** Whether that time was not over when the incident ended, which makes it a lower bound. */
  readonly isStillStalled: boolean;
}

/**
 * The maximum length of an aftermath. It ends earlier if the nodes have caught up, or the next
 * incident begins.
 */
const maxAftermathNs = 3e9;
/** An outcome mentions a time without successful operations only if it is at least this long. */
const minReportedStallNs = 1e9;
/**
 * Notes on how nodes caught up are added to a hard case's outcome only if the whole text then has
 * at most this many characters.
 */
const maxOutcomeChars = 88;
const never = Number.POSITIVE_INFINITY;

/** The faults of one incident. */
interface Group {
  readonly indices: readonly number[];
  readonly first: FaultRecord;
  readonly hardCase: HardCaseRecord | undefined;
  /** The nodes that any of the faults hit. */
  readonly hit: readonly string[];
  /** When the first fault's healing began or the second fault started, whichever came first. */
  readonly changeNs: number;
  /** When the healing of its last fault began, and when it was complete. */
  readonly stopNs: number;
  readonly healedNs: number;
}

/** Records that a node was elected, discarded conflicting log entries, or caught up. */
type Reaction = HarnessEvent<'reaction'>;

/** Returns the incidents of a run's history, or of a tail of it, in the order of their start. */
export function findIncidents(history: readonly Operation[], traits = traitsOf(history)): Incident[] {
  const events = history.filter(({ process }) => process === 'nemesis');
  // A tail without a nemesis invocation has no new fault. Do not pass it to `extractFaults`, which
  // would mistake it for a Jepsen history, where the nemesis records no invocations.
  const faults = events.some(({ type }) => type === 'invoke') ? extractFaults(events) : [];
  const episodes = extractEpisodes(events).map((episode) => episodeIncident(episode, faults, history, traits));
  const inEpisodes = new Set(episodes.flatMap((episode) => episode.faults));
  const groups = groupFaults(events, faults).filter(({ indices }) => !inEpisodes.has(indices[0]!));
  const reactions = eventsOf(events, 'reaction');
  const restartNs = events.find((event) => isEvent(event, 'final-restart'))?.time ?? never;
  const nextStartNs = (timeNs: number): number =>
    groups[binarySearch(0, groups.length, (i) => groups[i]!.first.startTime > timeNs)]?.first.startTime ?? never;

  const others = groups.map((group) => {
    const { first, healedNs, hardCase } = group;
    const startNs = first.startTime;
    // The `- 1` also finds an incident that starts at the very moment when this one is healed.
    const limitNs = Math.min(healedNs + maxAftermathNs, nextStartNs(Math.max(startNs, healedNs - 1)), restartNs);
    const isOwn = ({ value }: Reaction) => value.group === first.group;
    const endNs = Math.min(limitNs, caughtUpNs(group, between(reactions, group.stopNs, limitNs).filter(isOwn)));
    const inAllGroups = between(reactions, startNs, endNs);
    const during = inAllGroups.filter(isOwn);

    // Unless this fault hit the leader, attribute elections to it only until the next incident
    // begins.
    const ownUntilNs = hitsLeader(first) ? endNs : nextStartNs(startNs);
    const allElections = between(inAllGroups, startNs, ownUntilNs).filter(({ value }) => value.kind === 'elected');
    const elections = allElections.filter(isOwn);
    const electedNs = elections[0]?.time ?? never;
    const isUndisturbed = electedNs < Math.min(group.changeNs, nextStartNs(startNs));
    const isFailover = hitsLeader(first) && first.leavesQuorum === true && isUndisturbed;

    // A stall may outlast the fault, but requests after healing say nothing about the fault.
    const { stallNs, isStillStalled } = clientsView(between(history, startNs, endNs), traits);
    const { counts } = clientsView(between(history, startNs, group.stopNs), traits);
    const clients = { counts, stallNs, isStillStalled };
    const elected = [
      ...describeElections(group, elections, isFailover),
      ...describeOtherElections(allElections.filter((election) => !isOwn(election))),
    ];
    return {
      index: first.operations[0] ?? 0,
      startNs,
      endNs,
      kind: hardCase === undefined ? kindOf(first) : hardCase.title + hardCase.outcome,
      title: titleOf(first, hardCase),
      outcome: describeOutcome(group, elected, during, clients),
      faults: group.indices,
      failoverNs: isFailover ? electedNs - startNs : null,
      stallNs,
      isStillStalled,
    };
  });
  return [...episodes, ...others].sort((a, b) => a.index - b.index);
}

/** An episode includes its aftermath. Its faults overlap, so no election is ascribed to one. */
function episodeIncident(
  { number, focus, steps, index, endIndex, startNs, endNs }: EpisodeRecord,
  allFaults: readonly FaultRecord[],
  history: readonly Operation[],
  traits: TraitTable,
): Incident {
  const countBefore = (limit: number) => binarySearch(0, allFaults.length, (i) => allFaults[i]!.operations[0]! > limit);
  const first = countBefore(index);
  const faults = Array.from({ length: countBefore(endIndex) - first }, (_, i) => first + i);
  const kinds = formatList([...new Set(faults.map((i) => allFaults[i]!.nemesis))]) || 'no fault';
  const during = between(history, startNs, endNs).filter((operation) => operation.index > index);
  const elections = eventsOf(during, 'reaction').filter(({ value }) => value.kind === 'elected');
  const { counts, stallNs, isStillStalled } = clientsView(during, traits);
  return {
    index,
    startNs,
    endNs,
    steps: steps.map(describeStep),
    kind: `episode ${number}`,
    title: `episode ${number}, about ${focus}: ${plural(steps.length, 'step')} with ${kinds}`,
    // The stall is left out, because it includes the times in which the clients are kept silent.
    outcome: [...(elections.length > 0 ? [countElections(elections)] : []), describeRequests(counts)].join('; '),
    faults,
    failoverNs: null,
    stallNs,
    isStillStalled,
  };
}

function byFault(hardCases: readonly HardCaseRecord[]): Map<number, HardCaseRecord> {
  return new Map(hardCases.flatMap((hardCase) => hardCase.faults.map((index) => [index, hardCase])));
}

function groupFaults(events: readonly Operation[], faults: readonly FaultRecord[]): Group[] {
  const hardCaseOf = byFault(extractHardCases(events, faults));

  return faults.flatMap((first, index) => {
    const hardCase = hardCaseOf.get(index);
    const indices = hardCase?.faults ?? [index];
    // Create a hard case's group only once, at its first fault. Skip an operator's action that no
    // fault interrupted.
    if (index !== Math.min(...indices) || (hardCase === undefined && isPlainAction(first))) {
      return [];
    }
    const members = indices.map((member) => faults[member]!);
    const hit = [...new Set(members.flatMap((fault) => fault.hit ?? []))];
    const stopNs = Math.max(...members.map(({ stopTime }) => stopTime ?? never));
    const healedNs = Math.max(...members.map(({ endTime }) => endTime ?? never));
    const changeNs = Math.min(first.stopTime ?? never, members[1]?.startTime ?? never);
    return [{ indices, first, hardCase, hit, changeNs, stopNs, healedNs }];
  });
}

function hitsLeader({ leader, hit = [] }: FaultRecord): boolean {
  return typeof leader === 'string' && hit.includes(leader);
}

/** The time by which the group was healed, and all nodes that it hit had caught up. */
function caughtUpNs({ hit, healedNs }: Group, afterStop: readonly Reaction[]): number {
  const timeOf = (node: string) => afterStop.find(({ value }) => value.kind === 'caught-up' && value.node === node);
  return hit.length === 0 ? never : Math.max(healedNs, ...hit.map((node) => timeOf(node)?.time ?? never));
}

function kindOf({ nemesis, verb, effective, effects = [] }: FaultRecord): string {
  return [
    nemesis,
    verb,
    effective,
    ...effects.map((effect) => (effect.kind === 'cut' ? effect.shape : effect.kind)),
  ].join();
}

function titleOf(first: FaultRecord, hardCase: HardCaseRecord | undefined): string {
  return hardCase === undefined ? faultTitle(first) : `hard case: ${hardCase.title}`;
}

/**
 * Names the incidents that the faults at `indices` belong to, with the same titles and times as in
 * the terminal's list of incidents. A fault of an episode is named by itself.
 */
export function nameIncidents(
  { faults, hardCases = [] }: Pick<Results, 'faults' | 'hardCases'>,
  indices: readonly number[],
): string[] {
  const hardCaseOf = byFault(hardCases);
  const names = indices.flatMap((index) => {
    const hardCase = hardCaseOf.get(index);
    const first = faults[Math.min(index, ...(hardCase?.faults ?? []))];
    const caveat = hardCase?.reached === false ? ` (${hardCase.isTried ? 'only tried' : 'not reached'})` : '';
    return first === undefined ? [] : `at ${formatElapsed(first.startTime)}, ${titleOf(first, hardCase)}${caveat}`;
  });
  return [...new Set(names)];
}

interface ClientsView {
  readonly counts: { ok: number; fail: number; info: number };
  readonly stallNs: number;
  readonly isStillStalled: boolean;
}

function clientsView(operations: readonly Operation[], traits: TraitTable): ClientsView {
  const counts = { ok: 0, fail: 0, info: 0 };
  let stallNs = 0;
  let isStillStalled = false;
  let waitingSinceNs: number | null = null;
  for (const operation of operations) {
    const { process, type, time = 0 } = operation;
    // Skip the operations that say nothing about the cluster's progress: those that need only one
    // node or the client itself, and those that the harness failed to send.
    if (process === 'nemesis' || traits.isLocal(operation) || isUnsent(operation)) {
      continue;
    }
    if (waitingSinceNs !== null && time - waitingSinceNs > stallNs) {
      stallNs = time - waitingSinceNs;
      isStillStalled = true;
    }
    if (type === 'invoke') {
      waitingSinceNs ??= time;
      continue;
    }
    counts[type]++;
    if (isServed(traits.outcomeOf(operation))) {
      waitingSinceNs = null;
      isStillStalled = false;
    }
  }
  return { counts, stallNs, isStillStalled };
}

function describeOutcome(
  group: Group,
  elections: readonly string[],
  during: readonly Reaction[],
  { counts, stallNs, isStillStalled }: ClientsView,
): string {
  const { hardCase, first, stopNs } = group;
  // A hard case stalls clients on purpose, and its `outcome` already describes the elections, so
  // neither is added. `reached` says whether it produced the situation that it aims at.
  if (hardCase !== undefined) {
    const { reached, isTried, outcome } = hardCase;
    const withRepairs = [outcome, ...describeRepairs(group, during)].join('; ');
    const account = withRepairs.length <= maxOutcomeChars ? withRepairs : outcome;
    return reached ? account : `${isTried ? 'only tried:' : 'not reached, because'} ${outcome}`;
  }

  const reactions = [...elections, ...describeRepairs(group, during)];
  const isUnchanged = typeof first.leader === 'string' && during.every(({ value }) => value.kind !== 'elected');
  const parts = [
    stopNs !== never && `lasted ${formatWait(stopNs - first.startTime)}`,
    describeAction(first) ?? (!first.effective && describeEffect(first)),
    ...describeDiscarded(first),
    first.effective && !first.action && isUnchanged && `the leader${groupSuffix('of', first.group)} did not change`,
    ...reactions,
    stallNs >= minReportedStallNs &&
      `nothing succeeded for ${isStillStalled ? 'at least ' : ''}${formatElapsed(stallNs)}`,
    reactions.length === 0 && stallNs < minReportedStallNs && describeRequests(counts),
  ];
  return parts.filter((part) => part !== false).join('; ');
}

function describeRequests(counts: ClientsView['counts']): string {
  const total = counts.ok + counts.fail + counts.info;
  return total === 0 ? 'no request ended meanwhile' : `requests meanwhile: ${describeOutcomes(counts)}`;
}

function describeDiscarded({ discarded = {} }: FaultRecord): string[] {
  return Object.entries(discarded).flatMap(([node, changes]) =>
    changes.length === 0 ? [] : describeLoss(node, changes),
  );
}

/** Says where an action was interrupted. */
function describeAction({ action }: FaultRecord): string | undefined {
  return (
    action && (action.reached ? `the fault came ${action.point}` : 'the action never reached the step to interrupt')
  );
}

/**
 * Describes an incident's elections. A failover is timed from the start of the fault. An election
 * after healing is timed from the start of healing.
 */
function describeElections(
  { first, stopNs }: Group,
  [election, ...later]: readonly Reaction[],
  isFailover: boolean,
): string[] {
  if (election === undefined) {
    return [];
  }
  const { time = 0, value } = election;
  const afterHeal = time > stopNs ? ` ${formatWait(time - stopNs)} after the heal` : '';
  const led = first.group === undefined ? '' : ` ${first.group}`;
  const event = isFailover
    ? `took over${led} in ${formatWait(time - first.startTime)}`
    : `was elected${groupSuffix('in', first.group)}${afterHeal}`;
  const sequel = later.length === 0 ? [] : [`${plural(later.length, 'more election')} followed`];
  return [`${value.node} ${event}`, ...sequel];
}

/** Describes the elections in the groups that a fault was not aimed at. */
function describeOtherElections(elections: readonly Reaction[]): string[] {
  const [only, ...later] = elections;
  if (only === undefined) {
    return [];
  }
  const { node, group } = only.value;
  return [later.length === 0 ? `${node} was elected${groupSuffix('in', group)}` : countElections(elections)];
}

/** Such as `2 elections`, `2 elections in shard-1` or `3 elections, 1 of them in etcd`. */
function countElections(elections: readonly Reaction[]): string {
  const groups = elections.flatMap(({ value }) => value.group ?? []);
  const share = groups.length < elections.length ? `, ${groups.length} of them` : '';
  return plural(elections.length, 'election') + (groups.length === 0 ? '' : `${share} in ${formatGroups(groups)}`);
}

/** Says which nodes discarded conflicting log entries or caught up after healing began. */
function describeRepairs({ hit, first, stopNs }: Group, during: readonly Reaction[]): string[] {
  // Count only the nodes that the faults hit. In a ring or bridge partition (the faults for which
  // `hub` is defined), count all nodes, because any of them may have lost its link to the leader.
  const repairs = during.filter(
    ({ time = 0, value }) => time >= stopNs && (first.hub !== undefined || hit.includes(value.node)),
  );
  const truncations = repairs.filter(({ value }) => value.kind === 'truncation');
  const catchUps = repairs.filter(({ value }) => value.kind === 'caught-up');
  const names = (some: readonly Reaction[]) => formatList([...new Set(some.map(({ value }) => value.node))].sort());

  const where = groupSuffix('in', first.group);
  const discarded = truncations.length === 0 ? [] : [`${names(truncations)} discarded conflicting entries${where}`];
  const lastNs = catchUps.at(-1)?.time;
  if (lastNs === undefined) {
    return discarded;
  }
  const caughtUp = `caught up${where} ${formatWait(lastNs - stopNs)} after the heal`;
  if (names(catchUps) === names(truncations)) {
    return [`${discarded[0]}, and ${caughtUp}`];
  }
  return [...discarded, `${names(catchUps)} ${caughtUp}`];
}

/** Formats a duration in tenths of a second, or in milliseconds if it would round to zero. */
export function formatWait(ns: number): string {
  return ns < 0.05e9 ? formatDuration(Math.ceil(ns / 1e6) * 1e6) : formatElapsed(ns);
}
