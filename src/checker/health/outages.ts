// Relates faults to what clients saw, for reports: when service stopped, which faults were active,
// and how long it took to resume. Nothing here decides a verdict: `progress.ts` does that.

import { binarySearch } from '../../base/binary-search.ts';
import { formatDuration, formatElapsed, plural } from '../../base/format.ts';
import { quantile } from '../../base/quantile.ts';
import { abbreviate, type FaultRecord, type Finding, formatList, type Outage, type Results } from '../verdict.ts';
import { mayHaveEffect } from './faults.ts';
import { affectedNodes, preserveQuorum } from './healthy-windows.ts';

/** The times, in nanoseconds and in any order, of the requests that put the system to the test. */
export interface RequestTimes {
  readonly began: number[];
  readonly ended: number[];
  /**
   * When those ended that a working system served: with success, or with a normal result such as a
   * failed compare-and-set.
   */
  readonly served: number[];
  /** When those began that were not served, or only after a long wait. */
  readonly unserved: number[];
}

const minOutageNs = 1e9;
/** A wait for a result that is long enough to be part of an outage. */
export const longWaitNs = minOutageNs / 2;
/** "Almost none" is at most this share of the usual throughput. */
const maxServedShare = 0.1;
/** Service for longer than this separates two outages. */
const maxReliefNs = 0.5e9;
/**
 * How long after its end a fault is still associated with what happens, such as an election that
 * its healing causes.
 */
const aftermathNs = 2e9;

/**
 * Returns the indices of the effective faults that were active at one of the times, or that had
 * just ended while none was active.
 */
export function faultsAt(faults: readonly FaultRecord[], timesNs: readonly number[]): number[] {
  const covers = (fault: FaultRecord, timeNs: number, afterNs: number): boolean =>
    mayHaveEffect(fault) && fault.startTime <= timeNs && timeNs <= endOf(fault) + afterNs;
  const quietNs = timesNs.filter((timeNs) => !faults.some((fault) => covers(fault, timeNs, 0)));
  const isBlamed = (fault: FaultRecord): boolean =>
    timesNs.some((timeNs) => covers(fault, timeNs, 0)) || quietNs.some((timeNs) => covers(fault, timeNs, aftermathNs));
  return faults.flatMap((fault, index) => (isBlamed(fault) ? [index] : []));
}

/** See `Finding.nearby`. `timesNs` are those of an anomaly's operations. */
export function faultsNear(faults: readonly FaultRecord[], timesNs: readonly number[]): Finding['nearby'] {
  const begun = faults.filter((fault) => mayHaveEffect(fault) && timesNs.some((timeNs) => fault.startTime <= timeNs));
  const between = begun.filter((fault) => timesNs.some((timeNs) => timeNs <= endOf(fault)));
  if (between.length > 0) {
    return { when: 'between', faults: between.map((fault) => faults.indexOf(fault)) };
  }
  const last = begun.sort((a, b) => endOf(a) - endOf(b)).at(-1);
  return last && { when: 'before', faults: [faults.indexOf(last)] };
}

/**
 * Says that no fault was active at a finding's marks, and names those that may have caused it
 * nevertheless.
 */
export function describeNoFault(faults: readonly FaultRecord[], { nearby }: Finding): string {
  if (nearby === undefined) {
    return 'none at that time';
  }
  const label = nearby.when === 'between' ? 'while the anomaly developed' : 'the last one before';
  return `none at that time; ${label}: ${nameFaults(faults, nearby.faults)}`;
}

/**
 * Finds the periods of a second or more in which clients sent requests in vain and throughput was
 * below a tenth of the usual. They decide no verdict.
 */
export function findOutages(requests: RequestTimes, faults: readonly FaultRecord[]): Outage[] {
  const served = Float64Array.from(requests.served).sort();
  const periods = slowPeriods(requests, served).filter(({ fromNs, toNs }) => toNs - fromNs >= minOutageNs);

  return periods.flatMap((period) => {
    const { fromNs, toNs } = period;
    const overlapping = faults.flatMap((fault, index) =>
      fault.startTime < toNs && endOf(fault) > fromNs ? [index] : [],
    );
    const related = overlapping.length > 0 ? overlapping : faultsAt(faults, [fromNs]);

    const isStartup = fromNs < (served[0] ?? 0) && related.length === 0;
    // Without a request sent in vain, the clients were only polling slowly or waiting for an old
    // request.
    const isIdle = !requests.unserved.some((beganNs) => fromNs <= beganNs && beganNs < toNs);
    return isIdle || isStartup ? [] : [{ ...period, faults: related }];
  });
}

type Period = Omit<Outage, 'faults'>;

/**
 * Finds the long gaps between the sorted times in `served`, and joins those with little service
 * between them. At a usual 100 results per second, a gap of 0.1 s is long. Results at 5.0, 7.0,
 * 7.01 and 9.0 s then give one period from 5 to 9 s, in which two requests were served.
 */
function slowPeriods(requests: RequestTimes, served: Float64Array): Period[] {
  const longGapNs = 1e9 / (maxServedShare * usualThroughput(served));
  const periods: Period[] = [];
  let servedSinceLast = 0;

  const addGap = (fromNs: number, toNs: number, { hasEnded }: Pick<Period, 'hasEnded'>): void => {
    if (toNs - fromNs < longGapNs) {
      return;
    }
    const last = periods.at(-1);
    const count = (last?.served ?? 0) + servedSinceLast;
    const followsLast = last?.hasEnded === true && fromNs - last.toNs <= maxReliefNs;
    // Join the two if the whole still averages at most one result per long gap.
    if (followsLast && count * longGapNs <= toNs - last.fromNs) {
      periods[periods.length - 1] = { fromNs: last.fromNs, toNs, served: count, hasEnded };
    } else {
      periods.push({ fromNs, toNs, served: 0, hasEnded });
    }
    servedSinceLast = 0;
  };

  let next = 0;
  for (const { beginNs, endNs } of busyPeriods(requests, Math.max(minOutageNs, longGapNs))) {
    let fromNs = beginNs;
    servedSinceLast = 0;
    for (; next < served.length && served[next]! <= endNs; next++) {
      addGap(fromNs, served[next]!, { hasEnded: true });
      fromNs = served[next]!;
      servedSinceLast++;
    }
    addGap(fromNs, endNs, { hasEnded: false });
  }
  return periods;
}

/**
 * Adds to each fault the longest pause that clients saw during it. If the pause is too short for an
 * outage, it is the time of a failover.
 */
export function withPauses(faults: readonly FaultRecord[], requests: RequestTimes): FaultRecord[] {
  const served = Float64Array.from(requests.served).sort();
  return faults.map((fault) => {
    // The results during the fault, plus the last one before it and the first one after it.
    const lastBefore = Math.max(0, countUpTo(served, fault.startTime) - 1);
    const firstAfter = countUpTo(served, endOf(fault));
    const around = served.subarray(lastBefore, firstAfter + 1);
    return around.length < 2 ? fault : { ...fault, longestPauseNs: longestGapNs(around) };
  });
}

function countUpTo(sortedNs: Float64Array, timeNs: number): number {
  return binarySearch(0, sortedNs.length, (index) => sortedNs[index]! > timeNs);
}

function longestGapNs(sortedNs: Float64Array): number {
  let longestNs = 0;
  for (let i = 1; i < sortedNs.length; i++) {
    longestNs = Math.max(longestNs, sortedNs[i]! - sortedNs[i - 1]!);
  }
  return longestNs;
}

/**
 * The operations served per second while the system works: the upper quartile of the seconds in
 * which any were.
 */
function usualThroughput(served: Float64Array): number {
  const counts = new Map<number, number>();
  for (const time of served) {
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
 * Splits the run wherever no request was pending for longer than `idleNs`, because a pause of the
 * clients is no outage.
 */
function busyPeriods({ began, ended }: RequestTimes, idleNs: number): BusyPeriod[] {
  // The nth beginning and the nth end may be of different requests. Still, nothing is pending
  // exactly when the nth end precedes the next beginning.
  const ends = Float64Array.from(ended).sort();
  const periods: BusyPeriod[] = [];
  for (const [index, beginNs] of Float64Array.from(began).sort().entries()) {
    const last = periods.at(-1);
    if (last !== undefined && beginNs - last.endNs <= idleNs) {
      last.endNs = ends[index]!;
    } else {
      periods.push({ beginNs, endNs: ends[index]! });
    }
  }
  return periods;
}

function endOf({ endTime }: FaultRecord): number {
  return endTime ?? Number.POSITIVE_INFINITY;
}

/** Describes an outage, such as `No operation succeeded for 10.2 s, from 5.0 s to 15.2 s`. */
export function describeOutage({ fromNs, toNs, served }: Outage): string {
  const subject = served === 0 ? 'No operation succeeded for' : `Only ${plural(served, 'operation')} got a result in`;
  return `${subject} ${formatDuration(toNs - fromNs)}, from ${formatElapsed(fromNs)} to ${formatElapsed(toNs)}`;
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
    return `No outage: results paused for at most ${formatDuration(longestPauseNs)}.`;
  }

  const sentences = ofFault.map((outage) => {
    const others = outage.faults.filter((other) => other !== index);
    const sharedNote = others.length === 0 ? '' : `, shared with ${nameFaults(faults, others)}`;
    return `${describeOutage(outage)}${sharedNote}.`;
  });
  return [...sentences, describeRecovery(fault, last)].join(' ');
}

function describeRecovery({ startTime, stopTime }: FaultRecord, { toNs, hasEnded }: Outage): string {
  if (!hasEnded) {
    return 'Service had not resumed when the clients stopped.';
  }
  if (stopTime !== undefined && toNs >= stopTime) {
    return `Service resumed ${formatDuration(toNs - stopTime)} after healing began.`;
  }
  return `Service resumed ${formatDuration(toNs - startTime)} after the fault began, before it was healed.`;
}

/**
 * Says whether a majority of the nodes stayed healthy throughout the fault at `index`, given the
 * faults that overlapped it: `yes`, `no`, or for example `no, together with F2 (kill)`.
 */
export function describeQuorum(faults: readonly FaultRecord[], index: number): string {
  const fault = faults[index]!;
  if (!fault.leavesQuorum) {
    return 'no';
  }

  let answer = 'yes';
  // The set of active faults grows only when a fault starts.
  for (const { startTime } of faults) {
    const active = faults.filter((other) => other.startTime <= startTime && endOf(other) > startTime);
    if (!active.includes(fault) || preserveQuorum(active)) {
      continue;
    }
    const others = active.filter((other) => other !== fault).map((other) => faults.indexOf(other));
    if (others.length === 0) {
      continue;
    }

    const hitsHalf = fault.nodeCount !== undefined && 2 * affectedNodes(active).size >= fault.nodeCount;
    const isLost = hitsHalf || active.some(({ leavesQuorum }) => !leavesQuorum);
    answer = `${isLost ? 'no' : 'uncertain'}, together with ${nameFaults(faults, others)}`;
    if (isLost) {
      break;
    }
  }
  return answer;
}

/** Names faults as all outputs number them, such as `F1 (partition) and F2 (kill)`. */
export function nameFaults(faults: readonly FaultRecord[], indices: readonly number[]): string {
  return formatList(abbreviate(indices, 6, (index) => `F${index + 1} (${faults[index]?.nemesis})`));
}
