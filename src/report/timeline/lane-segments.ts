// Reduces a node's trace to a bounded number of periods and marks for its lane.
//
// A trace's times come from the node's own clock. In all functions here, adding `offsetNs` converts
// a time in the trace to a time since the start of the run, and `endNs` is the end of the time
// axis.

import type { Milestone, NodeTrace, RoleChange } from '../../system/node-trace.ts';

/**
 * A period during which a node's role and term did not change. Times are in nanoseconds since the
 * start of the run.
 */
export interface RoleSegment extends TimeRange {
  readonly role: RoleChange['role'] | 'mixed';
  readonly term: number | null;
  /**
   * The number of role or term changes that this period represents. It is 1, except in a `mixed`
   * period, which merges several periods that are too short to draw separately.
   */
  readonly changes: number;
}

export interface TimeRange {
  readonly fromNs: number;
  readonly toNs: number;
}

export interface CommitStep {
  readonly atNs: number;
  readonly commitIndex: number;
}

/**
 * An event on a node's lane, or several events of the same kind that are too close together to tell
 * apart.
 */
export interface LaneMark {
  readonly kind: Milestone['kind'];
  readonly atNs: number;
  /** A description of the last event that this mark represents. */
  readonly description: string;
  readonly count: number;
}

/**
 * The shortest period that is drawn separately, as a fraction of the time axis. Shorter periods are
 * merged into one `mixed` period.
 */
const minSegmentFraction = 1 / 800;
/**
 * The length at which a `mixed` period (a series of merged short periods) stops growing and a new
 * one begins, as a fraction of the time axis. One long bar would hide when the role changes
 * happened.
 */
const maxMixedFraction = 1 / 60;
/** The number of intervals into which the run is divided for commit indexes and marks. */
const sliceCount = 400;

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

    const segment = { role: change.role, term: change.term, fromNs, toNs, changes: 1 };
    const last = segments.at(-1);
    const isContinuation =
      last !== undefined && last.role === segment.role && last.term === segment.term && last.toNs === fromNs;
    if (isContinuation) {
      segments[segments.length - 1] = { ...last, toNs };
    } else {
      segments.push(segment);
    }
  }
  return mergeShort(segments, endNs);
}

/** Merges short periods. This bounds the page size even if a node changed roles very often. */
function mergeShort(segments: readonly RoleSegment[], endNs: number): RoleSegment[] {
  const canGrow = (segment: RoleSegment): boolean =>
    durationNs(segment) < endNs * (segment.role === 'mixed' ? maxMixedFraction : minSegmentFraction);
  const merged: RoleSegment[] = [];
  for (const segment of segments) {
    const last = merged.at(-1);
    if (last !== undefined && durationNs(segment) < endNs * minSegmentFraction && canGrow(last)) {
      const changes = last.changes + segment.changes;
      merged[merged.length - 1] = { ...segment, role: 'mixed', fromNs: last.fromNs, changes };
    } else {
      merged.push(segment);
    }
  }
  return merged;
}

function durationNs(segment: RoleSegment): number {
  return segment.toNs - segment.fromNs;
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
    .filter(({ fromNs, toNs }) => toNs - fromNs >= endNs * minSegmentFraction);
}

/**
 * Returns the commit index over time. The run is divided into 400 intervals, and only the last
 * value in each interval is kept.
 */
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

/**
 * Returns the snapshot and membership change marks for a node's lane. The run is divided into 400
 * intervals, each with at most one mark of each kind.
 */
export function laneMarks(trace: NodeTrace, offsetNs: number, endNs: number): LaneMark[] {
  const marks = new Map<string, LaneMark>();
  for (const { time, kind, detail: description } of trace.milestones) {
    const atNs = time + offsetNs;
    if (atNs < 0 || atNs > endNs) {
      continue;
    }
    const slice = `${kind} ${Math.floor((atNs / endNs) * sliceCount)}`;
    marks.set(slice, { kind, atNs, description, count: (marks.get(slice)?.count ?? 0) + 1 });
  }

  // Drop a membership mark that coincides with an installed snapshot. A snapshot always sets the
  // members, even if they have not changed.
  const isImplied = (key: string): boolean =>
    key.startsWith('members') && marks.has(key.replace('members', 'installed'));
  return [...marks].filter(([key]) => !isImplied(key)).map(([, mark]) => mark);
}
