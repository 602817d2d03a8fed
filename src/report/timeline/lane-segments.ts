// Reduces a node's trace to the periods and marks of its lane.
//
// A trace's times come from the node's own clock. In all functions here, adding `offsetNs` converts
// a time in the trace to a time since the start of the run, and `endNs` is the end of the time
// axis.

import { binarySearch } from '../../base/binary-search.ts';
import type { Milestone, NodeTrace, RoleChange } from '../../system/node-trace.ts';

/**
 * A period during which a node's role and term did not change. Times are in nanoseconds since the
 * start of the run.
 */
export interface RoleSegment extends TimeRange {
  /** `mixed` stands for a storm of changes. */
  readonly role: RoleChange['role'] | 'mixed';
  readonly term: number | null;
}

export interface TimeRange {
  readonly fromNs: number;
  readonly toNs: number;
}

export interface CommitStep {
  readonly atNs: number;
  readonly commitIndex: number;
}

/** The number of intervals into which the run is divided for commit indexes. */
const sliceCount = 30_000;
/** A membership change this close to an installed snapshot is part of it. */
const sameStepNs = 50e6;
/** So many role changes in so short a time are merged, because they would only bloat the page. */
const storm = { changes: 20, withinNs: 500e6 };

/**
 * Splits a node's trace into periods with a constant role. The last period ends when the run or the
 * trace ends.
 */
export function roleSegments(trace: NodeTrace, offsetNs: number, endNs: number): RoleSegment[] {
  const traceEndNs = trace.truncatedAt === null ? endNs : Math.min(endNs, trace.truncatedAt + offsetNs);
  const segments: RoleSegment[] = [];
  for (const [index, change] of trace.roles.entries()) {
    const fromNs = Math.max(0, change.time + offsetNs);
    const next = trace.roles[index + 1];
    const toNs = Math.min(traceEndNs, next === undefined ? traceEndNs : next.time + offsetNs);
    if (toNs <= fromNs) {
      continue;
    }

    const segment = { role: change.role, term: change.term, fromNs, toNs };
    const last = segments.at(-1);
    const isContinuation =
      last !== undefined && last.role === segment.role && last.term === segment.term && last.toNs === fromNs;
    if (isContinuation) {
      segments[segments.length - 1] = { ...last, toNs };
    } else {
      segments.push(segment);
    }
  }

  return [...Map.groupBy(segments, ({ fromNs }) => Math.floor(fromNs / storm.withinNs)).values()].flatMap((group) => {
    // The last period stays, because it may be long.
    const last = group.at(-1)!;
    return group.length < storm.changes
      ? group
      : [{ role: 'mixed', term: null, fromNs: group[0]!.fromNs, toNs: last.fromNs }, last];
  });
}

/** Returns those of the sorted, disjoint `ranges` that overlap a period. */
export function overlapping(ranges: readonly TimeRange[], { fromNs, toNs }: TimeRange): TimeRange[] {
  const first = binarySearch(0, ranges.length, (at) => ranges[at]!.toNs > fromNs);
  return ranges.slice(
    first,
    binarySearch(first, ranges.length, (at) => ranges[at]!.fromNs >= toNs),
  );
}

/**
 * Returns the periods in which a node showed no sign of life. A gap in its trace always counts if
 * it ends with a restart. Other gaps count only if the trace records messages, because a running
 * node would then be logging constantly.
 */
export function silentPeriods(trace: NodeTrace, offsetNs: number, endNs: number): TimeRange[] {
  const hasMessages = trace.sent + trace.received > 0;
  const ranges = trace.gaps
    .filter((silence) => hasMessages || silence.restarted)
    .map(({ from, to }) => ({ fromNs: from + offsetNs, toNs: to + offsetNs }));

  // A trace that ends a second or more before the run does is silent from then on.
  const last = trace.boots.at(-1);
  if (hasMessages && last !== undefined && endNs - (last.lastTime + offsetNs) >= 1e9) {
    ranges.push({ fromNs: last.lastTime + offsetNs, toNs: endNs });
  }
  return ranges
    .map(({ fromNs, toNs }) => ({ fromNs: Math.max(0, fromNs), toNs: Math.min(endNs, toNs) }))
    .filter(({ fromNs, toNs }) => toNs > fromNs);
}

/** A period in which a node did not run, and why, such as `killed`. */
export interface Absence extends TimeRange {
  readonly cause: string;
}

/**
 * How far a silence may be from its cause, as traces are flushed and statuses polled in intervals.
 */
const causeSlackNs = 0.5e9;
/** How long a restarted node may take to show a sign of life. */
const startSlackNs = 5e9;

/**
 * Splits a silence by its recorded causes, which are in order of time. A node that had fallen
 * silent before a fault, or stays silent after it, is `unresponsive` for that time. A crashed
 * node counts as crashed until it shows a sign of life.
 */
export function explainSilence({ fromNs, toNs }: TimeRange, known: readonly Absence[]): Absence[] {
  const starts = [{ fromNs, cause: 'unresponsive' }];
  const before = known.findLast((each) => each.toNs <= fromNs && fromNs - each.toNs < causeSlackNs);
  const during = known.filter((each) => each.fromNs <= toNs && each.toNs > fromNs);
  const isExplained = during.some((each) => each.fromNs - fromNs < causeSlackNs);
  for (const each of isExplained || before === undefined ? during : [before, ...during]) {
    const last = starts.at(-1)!;
    const replaces = last.cause === 'unresponsive' && each.fromNs - last.fromNs < causeSlackNs;
    if (replaces) {
      starts.pop();
    }
    const startNs = replaces ? Math.min(last.fromNs, each.fromNs) : each.fromNs;
    starts.push({ fromNs: Math.max(fromNs, startNs), cause: each.cause });
    const slackNs = each.cause === 'paused' ? causeSlackNs : startSlackNs;
    const silentUntilNs = during.find((next) => next.toNs > each.toNs)?.fromNs ?? toNs;
    if (each.cause !== 'crashed' && silentUntilNs - each.toNs > slackNs) {
      starts.push({ fromNs: Math.max(fromNs, each.toNs), cause: 'unresponsive' });
    }
  }
  return starts
    .map((start, at) => ({ ...start, toNs: starts[at + 1]?.fromNs ?? toNs }))
    .filter((part) => part.toNs > part.fromNs);
}

/** Whether the latest configuration in a node's trace, at `atNs`, lacks the node itself. */
export function isNonMember({ milestones }: NodeTrace, offsetNs: number, atNs: number): boolean {
  return milestones.findLast(({ kind, time }) => kind === 'members' && time + offsetNs <= atNs)?.isMember === false;
}

/** Returns the commit index over time: the last value in each of `sliceCount` intervals. */
export function commitSteps(trace: NodeTrace, offsetNs: number, endNs: number): CommitStep[] {
  const steps: CommitStep[] = [];
  let slice = -1;
  for (const { time, commitIndex } of trace.commits) {
    const atNs = Math.min(endNs, Math.max(0, time + offsetNs));
    const currentSlice = Math.floor((atNs / endNs) * sliceCount);
    if (currentSlice === slice) {
      steps.pop();
    }
    slice = currentSlice;
    steps.push({ atNs, commitIndex });
  }
  return steps;
}

/** Returns a node's snapshots and membership changes, with times since the start of the run. */
export function laneMarks({ milestones }: NodeTrace, offsetNs: number, endNs: number): Milestone[] {
  // An installed snapshot always sets the members, even if they have not changed.
  const isImplied = ({ kind, time }: Milestone, at: number): boolean =>
    kind === 'members' &&
    [milestones[at - 1], milestones[at + 1]].some(
      (other) => other?.kind === 'installed' && Math.abs(other.time - time) < sameStepNs,
    );
  return milestones
    .filter((milestone, at) => !isImplied(milestone, at))
    .map((milestone) => ({ ...milestone, time: milestone.time + offsetNs }))
    .filter(({ time }) => time >= 0 && time <= endNs);
}
