// Places a run's faults and anomalies on the time axis that all views of a report share, and builds
// the links that move the time cursor to them, such as `#at=12.5&from=11&to=14&item=A1`.
//
// A fault is drawn as a *band*. The page lists only the first few anomalies of a finding in full. A
// listed anomaly gets a *mark* that spans its operations, and every anomaly, listed or not, gets a
// *tick* at one instant.

import { markKind } from '../../checker/findings.ts';
import type { Anomaly, FaultRecord, Results } from '../../checker/verdict.ts';
import { eventsOf } from '../../history/events.ts';
import { colouredKinds } from '../../nemesis/spec.ts';
import type { AnalyzedHistory } from '../input.ts';
import type { TimeRange as Period } from './lane-segments.ts';
import { findFinalFaults, findPhases, type Phase } from './phases.ts';
import { bucketFor } from './zoom.ts';

/**
 * The time axis shared by the charts and lanes, along with its marks. Times are in nanoseconds
 * since the start of the run.
 */
export interface Timeline {
  /** Set if the unit of an imported history's times is unknown. The axis then shows no unit. */
  readonly isUnitless?: boolean | undefined;
  readonly endNs: number;
  readonly phases: readonly Phase[];
  /** The periods in which the harness held the clients back. */
  readonly loadPauses: readonly Period[];
  /** One for each of the results' faults, in their order. */
  readonly bands: readonly FaultSpan[];
  /** What pictures show: `bands`, and then the final shutdown and restarts, whose id is `final`. */
  readonly drawnBands: readonly FaultSpan[];
  /** The indices of the faults that tables and menus list. */
  readonly listedFaults: readonly number[];
  /** The listed anomalies. */
  readonly marks: readonly AnomalyMark[];
  /** All anomalies that the findings count, listed or not, in order of time. */
  readonly ticks: readonly AnomalyTick[];
}

type TimeRange = readonly [fromNs: number, toNs: number];

/** A fault on the time axis. */
export interface FaultSpan {
  /** The fault's id as shown in the fault table: `F1`, `F2` and so on. */
  readonly id: string;
  readonly fault: FaultRecord;
  readonly fromNs: number;
  readonly toNs: number;
  /** The row in which the fault is drawn. Faults in one row never overlap. */
  readonly row: number;
  /** The colour index. All faults from the same nemesis share a colour. */
  readonly colour: number;
}

/** One anomaly, or several that are too close together to tell apart. */
export interface AnomalyTick {
  /**
   * The item that a click selects: a listed anomaly such as `A1`, or else an operation such as
   * `op417`.
   */
  readonly item: string;
  readonly kind: string;
  readonly atNs: number;
  readonly count: number;
}

/** An anomaly on the time axis, from the first to the last operation that proves it. */
export interface AnomalyMark {
  /** The anomaly's id as shown in the anomaly list: `A1`, `A2` and so on. */
  readonly id: string;
  readonly anomaly: Anomaly;
  readonly firstNs: number;
  readonly lastNs: number;
  /**
   * The time of the operation that went wrong, such as the stale read or the write that was lost.
   */
  readonly atNs: number;
}

/**
 * If there are more anomalies than this, the run is divided into this many intervals, each with at
 * most one tick.
 */
const maxTicks = 1000;

/** The maximum number of anomalies shown in full. */
const maxListedAnomalies = 50;
const maxListedFaults = 300;

const nsPerSecond = 1e9;
/** A link shows a share of the run around its target, but no more than in a run of this length. */
const maxContextNs = 120e9;

export function faultId(index: number): string {
  return `F${index + 1}`;
}

export function anomalyId(index: number): string {
  return `A${index + 1}`;
}

export function buildTimeline(run: AnalyzedHistory): Timeline {
  const lastNs = lastTime(run);
  const stepNs = Math.min(nsPerSecond, Math.round(bucketFor(lastNs, 1e7)));
  const endNs = Math.max(1, Math.ceil(lastNs / stepNs)) * stepNs;
  const marks = placeAnomalies(run);
  const { faults } = run.results;
  const events = run.operations.filter(({ process }) => process === 'nemesis');
  const placed = placeFaults([...faults, ...findFinalFaults(events)], endNs);
  return {
    isUnitless: run.isUnitless,
    endNs,
    phases: findPhases(events, lastNs),
    loadPauses: eventsOf(events, 'load-pause').map(({ time = 0, value }) => ({
      fromNs: time - value.durationNs,
      toNs: time,
    })),
    bands: placed.slice(0, faults.length),
    drawnBands: placed.map((band, index) => (index < faults.length ? band : { ...band, id: 'final' })),
    listedFaults: listedFaults(run.results),
    marks,
    ticks: placeTicks(run, marks, endNs),
  };
}

/**
 * Returns the latest timestamp in a run's data, in nanoseconds. Falls back to one second if there
 * are no timestamps.
 */
function lastTime({ operations, results }: AnalyzedHistory): number {
  let last = 0;
  for (const operation of operations) {
    last = Math.max(last, operation.time ?? 0);
  }
  for (const fault of results.faults) {
    last = Math.max(last, fault.startTime, fault.endTime ?? 0);
  }
  return last > 0 ? last : nsPerSecond;
}

/** Assigns each fault to the first row in which it overlaps no other. */
function placeFaults(faults: readonly FaultRecord[], endNs: number): FaultSpan[] {
  const bands: FaultSpan[] = [];
  const rowEnds: number[] = [];
  const byStart = [...faults.entries()].sort(([, a], [, b]) => a.startTime - b.startTime);
  for (const [index, fault] of byStart) {
    const toNs = fault.endTime ?? endNs;
    const freeRow = rowEnds.findIndex((end) => end <= fault.startTime);
    const row = freeRow >= 0 ? freeRow : rowEnds.length;
    rowEnds[row] = toNs;
    const kind = colouredKinds.indexOf(fault.nemesis);
    const colour = kind >= 0 ? kind : colouredKinds.length;
    bands[index] = { id: faultId(index), fault, fromNs: fault.startTime, toNs, row, colour };
  }
  return bands;
}

/**
 * Returns the indices of the anomalies that the page shows in full, as one list per finding.
 * Every finding gets an equal share.
 */
export function listedAnomalies({ findings }: Results): readonly (readonly number[])[] {
  const share = Math.ceil(maxListedAnomalies / findings.length);
  return findings.slice(0, maxListedAnomalies).map(({ anomalies }) => anomalies.slice(0, share));
}

/**
 * Returns the indices of the faults that the page shows in full, in order. If there are too many,
 * those are the first of each finding and of the run, and those during which clients waited
 * longest.
 */
export function listedFaults({ faults, findings, hardCases = [] }: Results): number[] {
  const all = [...faults.keys()];
  const suspects = findings.map((finding) => [...finding.faults, ...(finding.nearby?.faults ?? [])]);
  const first = [...suspects, all].flatMap((indices) => indices.slice(0, maxListedFaults / 10));
  // Hard cases stall clients on purpose, and would crowd out the slow failovers.
  const scripted = new Set(hardCases.flatMap((hardCase) => hardCase.faults));
  const pausesNs = faults.map(({ longestPauseNs = 0 }, index) => (scripted.has(index) ? 0 : longestPauseNs));
  const worst = all.toSorted((a, b) => pausesNs[b]! - pausesNs[a]!);
  const chosen = new Set([...new Set([...first, ...worst])].slice(0, maxListedFaults));
  return all.filter((index) => chosen.has(index));
}

/** Marks the listed anomalies, except those whose operations have no times. */
function placeAnomalies({ operations, results }: AnalyzedHistory): AnomalyMark[] {
  const marks: AnomalyMark[] = [];
  for (const [findingIndex, anomalyIndices] of listedAnomalies(results).entries()) {
    const finding = results.findings[findingIndex]!;
    for (const [rank, anomalyIndex] of anomalyIndices.entries()) {
      const anomaly = results.anomalies[anomalyIndex];
      if (anomaly === undefined) {
        continue;
      }
      const times = anomaly.operations.flatMap((cited) => operations[cited]?.time ?? []).sort((a, b) => a - b);
      const firstNs = times[0];
      const lastNs = times.at(-1);
      if (firstNs === undefined || lastNs === undefined) {
        continue;
      }

      // A finding is named after one kind of anomaly, but may include others. For anomalies of that
      // main kind, `finding.operations` has the operation that went wrong. For any other anomaly,
      // use its last operation.
      const culpritIndex = anomaly.kind === finding.kind ? finding.operations[rank] : anomaly.operations.at(-1);
      const culprit = culpritIndex === undefined ? undefined : operations[culpritIndex];
      marks.push({ id: anomalyId(anomalyIndex), anomaly, firstNs, lastNs, atNs: culprit?.time ?? firstNs });
    }
  }
  return marks;
}

function placeTicks(
  { operations, results }: AnalyzedHistory,
  marks: readonly AnomalyMark[],
  endNs: number,
): AnomalyTick[] {
  // The list is reversed so that, of several marks with the same kind and time, the first one wins.
  const listed = new Map(marks.toReversed().map(({ id, anomaly, atNs }) => [`${anomaly.kind} ${atNs}`, id]));
  const all = results.findings.flatMap((finding) =>
    finding.operations.flatMap((index) => {
      const atNs = operations[index]?.time;
      const item = listed.get(`${finding.kind} ${atNs}`) ?? `op${index}`;
      return atNs === undefined ? [] : [{ item, kind: markKind(finding), atNs }];
    }),
  );

  return mergeTicks(all, endNs);
}

/**
 * Sorts the ticks, and merges those in the same slot into the first of them. A slot is an instant,
 * or one of `maxTicks` intervals if there are too many ticks.
 */
function mergeTicks(all: readonly Omit<AnomalyTick, 'count'>[], endNs: number): AnomalyTick[] {
  const ticks = new Map<number, AnomalyTick>();
  for (const tick of all.toSorted((a, b) => a.atNs - b.atNs)) {
    const slot = all.length > maxTicks ? Math.floor((tick.atNs / endNs) * maxTicks) : tick.atNs;
    const first = ticks.get(slot) ?? { ...tick, count: 0 };
    ticks.set(slot, { ...first, count: first.count + 1 });
  }
  return [...ticks.values()];
}

/**
 * Returns the URL fragment that moves the time cursor to `atNs`, and optionally selects an item and
 * a range.
 */
export function momentLink(atNs: number, item?: string, range?: TimeRange): string {
  const zoom = range === undefined ? '' : `&from=${range[0] / nsPerSecond}&to=${range[1] / nsPerSecond}`;
  const selected = item === undefined ? '' : `&item=${item}`;
  return `#at=${atNs / nsPerSecond}${zoom}${selected}`;
}

export function anomalyLink(mark: AnomalyMark, endNs: number): string {
  return momentLink(mark.atNs, mark.id, anomalyZoomRange(mark, endNs));
}

export function faultLink({ id, fromNs, toNs }: FaultSpan, endNs: number): string {
  // The margin has a minimum, so that even a brief fault is shown with its surroundings.
  const marginNs = Math.max((toNs - fromNs) / 4, Math.min(endNs, maxContextNs) / 60);
  return momentLink(fromNs, id, padRange({ fromNs, toNs, marginNs }, endNs));
}

/**
 * Returns the time range to zoom to for an anomaly: the span of its operations plus a margin. If
 * they span more than half of the run, the range covers only the time around the mark.
 */
function anomalyZoomRange(mark: AnomalyMark, endNs: number): TimeRange {
  const span = mark.lastNs - mark.firstNs;
  const contextNs = Math.min(endNs, maxContextNs);
  if (span > endNs / 2) {
    return padRange({ fromNs: mark.atNs, toNs: mark.atNs, marginNs: contextNs / 12 }, endNs);
  }
  return padRange({ fromNs: mark.firstNs, toNs: mark.lastNs, marginNs: Math.max(span / 4, contextNs / 30) }, endNs);
}

/** Widens a range by a margin on each side, but not beyond the axis. */
function padRange(
  { fromNs, toNs, marginNs }: { fromNs: number; toNs: number; marginNs: number },
  endNs: number,
): TimeRange {
  // Whole milliseconds keep the URL short.
  const fromMs = Math.floor((fromNs - marginNs) / 1e6);
  const toMs = Math.ceil((toNs + marginNs) / 1e6);
  return [Math.max(0, fromMs * 1e6), Math.min(endNs, toMs * 1e6)];
}
