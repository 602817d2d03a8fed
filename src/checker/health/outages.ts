// Relates faults to what clients saw, for reports: when service stopped, which faults were active,
// and how long it took to resume. Nothing here decides a verdict: `progress.ts` does that.
//
// A request is *served* if it gets a result that a working system would give. A *gap* is a time in
// which clients were busy but nothing was served. Long gaps that are close together form a *slow
// period*, which is an *outage* if it lasts at least a second and a request was sent *in vain*
// during it: the request was not served, or only after a long wait. Faults are referred to by their
// index in the run's list of faults.

import { binarySearch } from '../../base/binary-search.ts';
import { abbreviate, formatDuration, formatElapsed, formatList, plural } from '../../base/format.ts';
import { IntervalIndex } from '../../base/interval-index.ts';
import { quantile } from '../../base/numbers.ts';
import type { TimeList } from '../../base/time-list.ts';
import { eventsOf, isEventStart } from '../../history/events.ts';
import { hasOnly } from '../../history/fault-events.ts';
import { type History, nemesisOperations } from '../../history/history.ts';
import type { FaultRecord, Finding, Outage, Results } from '../verdict.ts';
import { grace, indexFaults, type Period as Span } from './excuses.ts';
import type { Request } from './failed-requests.ts';
import { mayHaveEffect } from './faults.ts';
import { affectedNodes, GroupLayouts } from './quorums.ts';
import { indexPeriods } from './timeline.ts';

/** Times of the clients' requests, in nanoseconds. Each list may be in any order. */
export interface RequestTimes {
  readonly began: TimeList;
  readonly ended: TimeList;
  /** The end times of the served requests. A failed compare-and-set counts as served. */
  readonly served: TimeList;
  /** The start times of the requests that were not served, or only after a long wait. */
  readonly unserved: TimeList;
  /**
   * The start and end times of those requests for each node that got any request. The key is
   * undefined for requests that name no node.
   */
  readonly unservedByNode: Map<string | undefined, { readonly began: TimeList; readonly ended: TimeList }>;
  /** The long periods in which one key or group was asked for, but not served. */
  readonly partialGaps: Span[];
}

const minOutageNs = 1e9;
/** A wait for a result that is long enough to be part of an outage. */
export const longWaitNs = minOutageNs / 2;
/**
 * Clients count as busy unless no request is pending for longer than this. It exceeds their longest
 * backoff from a failing node, which would otherwise cut an outage into pieces.
 */
const maxIdleNs = 2e9;
/** A slow period has at most this share of the usual throughput. */
const maxServedShare = 0.1;
/** If requests are served for longer than this between two gaps, the gaps are not joined. */
const maxReliefNs = 0.5e9;

/**
 * Returns the indices of the faults that were active at any of `timesNs`, except those known to
 * have had no effect. For a time at which no fault was active, the faults that had just ended count
 * instead.
 */
export function faultsAt(
  faults: readonly FaultRecord[],
  timesNs: readonly number[],
  byTime = indexFaults(faults),
): number[] {
  const blamed = timesNs.flatMap((timeNs) => {
    const since = (fromNs: number) => byTime.indices(fromNs, timeNs).filter((index) => mayHaveEffect(faults[index]!));
    const active = since(timeNs);
    return active.length > 0 ? active : since(timeNs - grace.reportAftermathNs);
  });
  return [...new Set(blamed)].sort((a, b) => a - b);
}

/**
 * Returns a test of whether a request overlapped a fault, its aftermath, an outage that began in
 * those, or the time from a final restart until the recovery from it.
 */
export function disruptionTest({ faults, outages }: Results, history: History): (request: Request) => boolean {
  const periods = faults
    .filter(mayHaveEffect)
    .map((fault) => ({ fromNs: fault.startTime, toNs: endOf(fault) + grace.reportAftermathNs }));
  const byTime = indexFaults(faults);
  for (const outage of outages.filter(({ fromNs }) => faultsAt(faults, [fromNs + longWaitNs], byTime).length > 0)) {
    periods.push(outage);
  }
  for (const restart of nemesisOperations(history).filter((operation) => isEventStart(operation, 'final-restart'))) {
    const recovery = eventsOf(history, 'recovery').find(({ index }) => index > restart.index);
    periods.push({ fromNs: restart.time ?? 0, toNs: recovery?.time ?? Infinity });
  }
  const index = new IntervalIndex(periods, ({ fromNs, toNs }) => [fromNs, toNs]);
  return ({ beginNs, endNs }) => index.indices(beginNs, endNs).length > 0;
}

/**
 * Returns the faults that were active between the first and last of an anomaly's operations, whose
 * times are `timesNs`. Failing that, returns the last fault that ended before them, if any.
 */
export function faultsNear(faults: readonly FaultRecord[], timesNs: readonly number[]): Finding['nearby'] {
  const firstNs = timesNs.reduce((a, b) => Math.min(a, b), Infinity);
  const lastNs = timesNs.reduce((a, b) => Math.max(a, b), -Infinity);
  const begun = indicesWhere(faults, (fault) => mayHaveEffect(fault) && fault.startTime <= lastNs);
  const between = begun.filter((index) => firstNs <= endOf(faults[index]!));
  if (between.length > 0) {
    return { when: 'between', faults: between };
  }
  const last = begun.sort((a, b) => endOf(faults[a]!) - endOf(faults[b]!)).at(-1);
  return last === undefined ? undefined : { when: 'before', faults: [last] };
}

/**
 * Finds the periods of a second or more in which clients sent requests in vain and throughput was
 * below a tenth of the usual. They decide no verdict.
 */
export function findOutages(requests: RequestTimes, faults: readonly FaultRecord[], pauses: readonly Span[]): Outage[] {
  const servedNs = requests.served.sort();
  const unservedNs = requests.unserved.sort();
  const periods = slowPeriods(requests, servedNs, pauses).filter(({ fromNs, toNs }) => toNs - fromNs >= minOutageNs);
  const byTime = indexFaults(faults);
  const byNode = [...requests.unservedByNode].map(([node, { began, ended }]) => ({
    node,
    beganNs: began.sort(),
    endedNs: ended.sort(),
  }));

  return periods.flatMap((period) => {
    const { fromNs, toNs } = period;
    const overlapping = byTime
      .indices(fromNs, toNs)
      .filter((i) => faults[i]!.startTime < toNs && endOf(faults[i]!) > fromNs);
    const related = overlapping.length > 0 ? overlapping : faultsAt(faults, [fromNs], byTime);

    // A wait for the very first result is the system starting, unless a fault explains it.
    const firstServedNs = servedNs[0] ?? 0;
    const isStartup = fromNs < firstServedNs && related.length === 0;
    // Without a request sent in vain, the clients were only polling slowly or waiting for an old
    // request.
    const next = binarySearch(0, unservedNs.length, (index) => unservedNs[index]! >= fromNs);
    const isIdle = (unservedNs[next] ?? toNs) >= toNs;
    if (isIdle || isStartup) {
      return [];
    }

    // The period shows nothing about a node to which no request was sent in vain during it.
    const failing = byNode.filter(({ beganNs, endedNs }) => countUpTo(beganNs, toNs) > countUpTo(endedNs, fromNs));
    const nodes = failing.flatMap(({ node }) => node ?? []).sort();
    const isPartial = nodes.length > 0 && nodes.length === failing.length && nodes.length < byNode.length;
    return [{ ...period, faults: related, ...(isPartial && { nodes }) }];
  });
}

type Period = Omit<Outage, 'faults'>;

/**
 * Finds the long gaps between the sorted times `servedNs`, and joins those with little service
 * between them. A gap is long if ten results would usually arrive in it, which is 0.1 s at 100
 * results per second. Results at 5.0, 7.0, 7.01 and 9.0 s then give one period from 5 to 9 s, in
 * which two requests were served.
 */
function slowPeriods(requests: RequestTimes, servedNs: Float64Array, pauses: readonly Span[]): Period[] {
  const longGapNs = 1e9 / (maxServedShare * usualThroughput(servedNs));
  const busy = busyPeriods(requests, Math.max(maxIdleNs, longGapNs), pauses);
  const periods: Period[] = [];

  for (const { fromNs, toNs, hasEnded, servedBefore } of longGaps(busy, servedNs, longGapNs)) {
    const last = periods.at(-1);
    if (last?.hasEnded && fromNs - last.toNs <= maxReliefNs) {
      // Extend the last period over this gap if its throughput then stays at or below a tenth of
      // the usual, which is one result per `longGapNs`.
      const served = last.served + servedBefore;
      if (served * longGapNs <= toNs - last.fromNs) {
        periods[periods.length - 1] = { fromNs: last.fromNs, toNs, served, hasEnded };
        continue;
      }
    }
    periods.push({ fromNs, toNs, served: 0, hasEnded });
  }
  return periods;
}

interface Gap extends Omit<Period, 'served'> {
  /** The number of results since the previous long gap, or since the clients became busy. */
  readonly servedBefore: number;
}

/** Returns the gaps of at least `longGapNs`, in order. */
function longGaps(busy: readonly Span[], servedNs: Float64Array, longGapNs: number): Gap[] {
  const gaps: Gap[] = [];
  let nextResult = 0;
  for (const { beginNs, endNs } of busy) {
    let fromNs = beginNs;
    let servedBefore = 0;
    for (; nextResult < servedNs.length && servedNs[nextResult]! <= endNs; nextResult++) {
      const toNs = servedNs[nextResult]!;
      if (toNs - fromNs >= longGapNs) {
        gaps.push({ fromNs, toNs, hasEnded: true, servedBefore });
        servedBefore = 0;
      }
      fromNs = toNs;
      servedBefore++;
    }

    if (endNs - fromNs >= longGapNs) {
      gaps.push({ fromNs, toNs: endNs, hasEnded: false, servedBefore });
    }
  }
  return gaps;
}

/**
 * Adds to each fault the longest gap between served requests during it, of all or of the worst key
 * or group. This shows how long a failover took, even if it was too short to count as an outage.
 */
export function withPauses(
  faults: readonly FaultRecord[],
  requests: RequestTimes,
  pauses: readonly Span[],
): FaultRecord[] {
  const servedNs = requests.served.sort();
  const busy = new IntervalIndex(busyPeriods(requests, maxIdleNs, pauses), ({ beginNs, endNs }) => [beginNs, endNs]);
  const partial = indexPeriods(requests.partialGaps);
  return faults.map((fault) => {
    const gapsNs = busy.overlapping(fault.startTime, endOf(fault)).flatMap((period) => {
      // The results during the fault, plus the last one before it and the first one after it.
      const lastBefore = Math.max(0, countUpTo(servedNs, Math.max(fault.startTime, period.beginNs)) - 1);
      const firstAfter = countUpTo(servedNs, Math.min(endOf(fault), period.endNs));
      const around = servedNs.subarray(lastBefore, firstAfter + 1);
      return around.length < 2 ? [] : longestGapNs(around, period);
    });
    for (const { beginNs, endNs } of partial.overlapping(fault.startTime, endOf(fault))) {
      gapsNs.push(endNs - beginNs);
    }
    return gapsNs.length === 0 ? fault : { ...fault, longestPauseNs: gapsNs.reduce((a, b) => Math.max(a, b)) };
  });
}

function countUpTo(sortedNs: Float64Array, timeNs: number): number {
  return binarySearch(0, sortedNs.length, (index) => sortedNs[index]! > timeNs);
}

/** Counts only the part of each gap that lies within the period. */
function longestGapNs(sortedNs: Float64Array, { beginNs, endNs }: Span): number {
  let longestNs = 0;
  for (let i = 1; i < sortedNs.length; i++) {
    longestNs = Math.max(longestNs, Math.min(sortedNs[i]!, endNs) - Math.max(sortedNs[i - 1]!, beginNs));
  }
  return longestNs;
}

/**
 * Returns the requests served per second while the system works: the upper quartile of the
 * per-second counts, ignoring seconds in which nothing was served.
 */
function usualThroughput(servedNs: Float64Array): number {
  const counts = new Map<number, number>();
  for (const time of servedNs) {
    const second = Math.floor(time / 1e9);
    counts.set(second, (counts.get(second) ?? 0) + 1);
  }
  // If nothing was served, use the throughput at which a gap of one second is long.
  return quantile(Float64Array.from(counts.values()).sort(), 0.75) ?? 1 / maxServedShare;
}

interface BusyPeriod {
  readonly beginNs: number;
  endNs: number;
}

/**
 * Splits the run wherever no request was pending for longer than `idleNs`, or during one of the
 * harness's `pauses` of the load, because a pause of the clients is no outage.
 */
function busyPeriods({ began, ended }: RequestTimes, idleNs: number, pauses: readonly Span[]): BusyPeriod[] {
  const paused = new IntervalIndex(pauses, ({ beginNs, endNs }) => [beginNs, endNs]);
  const isIdle = (fromNs: number, toNs: number) =>
    toNs - fromNs > idleNs || (toNs - fromNs > longWaitNs && paused.indices(fromNs, toNs).length > 0);

  // Start and end times are sorted separately, so the nth of each may belong to different requests.
  // That does not matter: if the nth end precedes start n + 1, then n requests have started and n
  // have ended, so none is pending.
  const ends = ended.sort();
  const periods: BusyPeriod[] = [];
  for (const [index, beginNs] of began.sort().entries()) {
    const last = periods.at(-1);
    if (last !== undefined && !isIdle(last.endNs, beginNs)) {
      last.endNs = ends[index]!;
    } else {
      periods.push({ beginNs, endNs: ends[index]! });
    }
  }
  return periods;
}

/** When a fault ended. One without a recorded end lasts forever. */
function endOf({ endTime }: FaultRecord): number {
  return endTime ?? Number.POSITIVE_INFINITY;
}

/** Describes an outage, such as `No operation on n3 succeeded for 10.2 s, from 5.0 s to 15.2 s`. */
export function describeOutage({ fromNs, toNs, served, nodes }: Outage): string {
  const period = `${formatDuration(toNs - fromNs)}, from ${formatElapsed(fromNs)} to ${formatElapsed(toNs)}`;
  if (served === 0) {
    return `No operation${onNodes(nodes)} succeeded for ${period}`;
  }
  const failures = nodes === undefined ? '' : `, while those${onNodes(nodes)} failed or waited`;
  return `Only ${plural(served, 'operation')} got a result in ${period}${failures}`;
}

/** Returns ` on n1 and n3` for an outage of some nodes, and an empty string for one of all. */
export function onNodes(nodes: Outage['nodes']): string {
  return nodes === undefined ? '' : ` on ${formatList(nodes)}`;
}

/**
 * Says what clients saw of the fault at `index`: its outages, the other faults that had a part in
 * them, and the time to recover.
 */
export function describeImpact({ faults, outages }: Pick<Results, 'faults' | 'outages'>, index: number): string {
  const fault = faults[index]!;
  const ofFault = outages.filter((outage) => outage.faults.includes(index));
  const last = ofFault.at(-1);
  if (last === undefined) {
    const { longestPauseNs } = fault;
    if (longestPauseNs === undefined) {
      return 'No outage was seen.';
    }
    return `While clients were sending requests, the longest gap in service was ${formatDuration(longestPauseNs)}.`;
  }

  const sentences = ofFault.map((outage) => {
    const others = outage.faults.filter((other) => other !== index);
    const sharedNote = others.length === 0 ? '' : `, shared with ${nameFaults(faults, others)}`;
    return `${describeOutage(outage)}${sharedNote}.`;
  });
  return [...sentences, describeRecovery(fault, last)].join(' ');
}

function describeRecovery({ startTime, stopTime }: FaultRecord, { toNs, hasEnded, nodes }: Outage): string {
  const service = `Service${onNodes(nodes)}`;
  if (!hasEnded) {
    return `${service} had not resumed when the clients stopped.`;
  }
  if (stopTime !== undefined && toNs >= stopTime) {
    return `${service} resumed ${formatDuration(toNs - stopTime)} after healing began.`;
  }
  return `${service} resumed ${formatDuration(toNs - startTime)} after the fault began, before it was healed.`;
}

/**
 * Says whether a majority of the nodes, or of each group, stayed healthy throughout the fault at
 * `index`, given the faults that overlapped it: `yes`, `no`, or for example `no, together with F2
 * (kill)`.
 */
export function describeQuorum(faults: readonly FaultRecord[], index: number, layouts = new GroupLayouts([])): string {
  const fault = faults[index]!;
  if (fault.leavesQuorum === undefined) {
    return 'unknown';
  }
  if (!fault.leavesQuorum) {
    const sparesNodes = hasOnly(
      fault,
      (effect) => effect.kind === 'disconnected' || ('port' in effect && !!effect.port),
    );
    return sparesNodes ? 'no service is owed' : 'no';
  }

  // The set of active faults grows only when a fault starts, so only those times need checking.
  const concurrent = faults.filter((other) => other.startTime < endOf(fault) && endOf(other) > fault.startTime);
  const byTime = indexFaults(concurrent);
  const threats = concurrent
    .map(({ startTime }) => byTime.overlapping(startTime, startTime).filter((other) => endOf(other) > startTime))
    .filter((active) => active.length > 1 && active.includes(fault) && !layouts.keepQuorums(active));
  const hitsHalf = (active: readonly FaultRecord[]) => 2 * affectedNodes(active).size >= (fault.nodeCount ?? Infinity);
  const certain = threats.find(
    (active) => hitsHalf(active) || active.some(({ leavesQuorum }) => !leavesQuorum) || active.every(({ hub }) => !hub),
  );
  const threat = certain ?? threats.at(-1);
  if (threat === undefined) {
    return 'yes';
  }
  const others = indicesWhere(faults, (other) => other !== fault && threat.includes(other));
  return `${certain === undefined ? 'uncertain' : 'no'}, together with ${nameFaults(faults, others)}`;
}

function indicesWhere(faults: readonly FaultRecord[], test: (fault: FaultRecord) => boolean): number[] {
  return faults.flatMap((fault, index) => (test(fault) ? [index] : []));
}

/** Names faults as all outputs number them, such as `F1 (partition) and F2 (kill)`. */
export function nameFaults(faults: readonly FaultRecord[], indices: readonly number[]): string {
  return formatList(abbreviate(indices, 6, (index) => `F${index + 1} (${faults[index]?.nemesis})`));
}
