import type { Anomaly, FaultRecord } from '../../checker/verdict.ts';
import type { RunData } from '../input.ts';

/** The time axis shared by the charts and lanes, along with its marks. Times are in nanoseconds since the start of the run. */
export interface Timeline {
  readonly endNs: number;
  /** The length of the intervals in which operations are counted. */
  readonly bucketNs: number;
  readonly bands: readonly FaultSpan[];
  readonly bandRows: readonly BandRow[];
  readonly marks: readonly AnomalyMark[];
}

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

interface BandRow {
  readonly nemesis: string;
  readonly colour: number;
}

/** An anomaly on the time axis, from the first to the last operation that proves it. */
export interface AnomalyMark {
  /** The anomaly's id as shown in the anomaly list: `A1`, `A2` and so on. */
  readonly id: string;
  readonly anomaly: Anomaly;
  readonly firstNs: number;
  readonly lastNs: number;
  /**
   * The time at which the anomaly is marked. That is the operation that cannot be linearized, such as a stale read, whose value may have been written
   * long before. For other anomalies it is the first operation, such as the write that was lost.
   */
  readonly atNs: number;
}

/** The number of fault colours in the stylesheet. Colours are reused if there are more nemeses than this. */
const faultColours = 6;

/** The maximum number of anomalies shown in full. */
export const maxListedAnomalies = 50;

const nsPerSecond = 1e9;
const bucketsS = [0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10, 20, 30, 60, 120, 300, 600, 1800, 3600, 7200, 14_400];
const maxBuckets = 80;

export function faultId(index: number): string {
  return `F${index + 1}`;
}

export function anomalyId(index: number): string {
  return `A${index + 1}`;
}

/** Returns the HTML id of an operation's row in an anomaly's table, such as `A1-42`. `index` is the history index of the operation's invocation. */
export function operationId(anomaly: string, index: number): string {
  return `${anomaly}-${index}`;
}

export function buildTimeline(run: RunData): Timeline {
  const lastNs = lastTime(run);
  const bucketNs = bucketFor(lastNs);
  const endNs = Math.max(1, Math.ceil(lastNs / bucketNs)) * bucketNs;
  const { bands, rows } = placeFaults(run.results.faults, endNs);
  return { endNs, bucketNs, bands, bandRows: rows, marks: placeAnomalies(run) };
}

/** Returns the latest timestamp in a run's data, in nanoseconds. Falls back to the run's time limit if there are no timestamps. */
function lastTime({ operations, results, test }: RunData): number {
  let last = 0;
  for (const operation of operations) last = Math.max(last, operation.time ?? 0);
  for (const fault of results.faults) last = Math.max(last, fault.startTime, fault.endTime ?? 0);
  return last > 0 ? last : test.options.timeLimitMs * 1e6;
}

function bucketFor(endNs: number): number {
  const seconds = bucketsS.find((width) => endNs / (width * nsPerSecond) <= maxBuckets);
  if (seconds !== undefined) return seconds * nsPerSecond;
  const day = 86_400 * nsPerSecond;
  return Math.ceil(endNs / maxBuckets / day) * day;
}

/** Assigns faults to rows. Each nemesis gets as many rows as it needs to keep its faults from overlapping. */
function placeFaults(faults: readonly FaultRecord[], endNs: number): { bands: FaultSpan[]; rows: BandRow[] } {
  const nemeses = [...new Set(faults.map((fault) => fault.nemesis))];
  const bands: (FaultSpan | undefined)[] = faults.map(() => undefined);
  const rows: BandRow[] = [];
  for (const [colour, nemesis] of nemeses.entries()) {
    const rowEnds: number[] = [];
    const firstRow = rows.length;
    for (const { fault, index } of byStart(faults, nemesis)) {
      const toNs = fault.endTime ?? endNs;
      const freeRow = rowEnds.findIndex((end) => end <= fault.startTime);
      const row = freeRow >= 0 ? freeRow : rowEnds.length;
      if (freeRow < 0) rows.push({ nemesis, colour: colour % faultColours });
      rowEnds[row] = toNs;
      const layout = { row: firstRow + row, colour: colour % faultColours };
      bands[index] = { id: faultId(index), fault, fromNs: fault.startTime, toNs, ...layout };
    }
  }
  return { bands: bands.filter((band) => band !== undefined), rows };
}

function byStart(faults: readonly FaultRecord[], nemesis: string): { fault: FaultRecord; index: number }[] {
  const matching = faults.map((fault, index) => ({ fault, index })).filter(({ fault }) => fault.nemesis === nemesis);
  return matching.sort((a, b) => a.fault.startTime - b.fault.startTime || a.index - b.index);
}

function placeAnomalies({ operations, results }: RunData): AnomalyMark[] {
  const marks: AnomalyMark[] = [];
  for (const [index, anomaly] of results.anomalies.slice(0, maxListedAnomalies).entries()) {
    const times = anomaly.operations.map((index) => operations[index]?.time).filter((time) => time !== undefined);
    if (times.length === 0) continue;
    let [firstNs, lastNs] = [Number.POSITIVE_INFINITY, 0];
    for (const time of times) [firstNs, lastNs] = [Math.min(firstNs, time), Math.max(lastNs, time)];
    const unplaced = anomaly.details?.['unplaced'];
    const atNs = (typeof unplaced === 'number' ? operations[unplaced]?.time : undefined) ?? firstNs;
    marks.push({ id: anomalyId(index), anomaly, firstNs, lastNs, atNs });
  }
  return marks;
}

/**
 * Returns the time range to zoom to for an anomaly: the span of its operations plus a margin. If they span more than half of the run, the range
 * covers only the time around the mark.
 */
export function anomalyZoomRange(mark: AnomalyMark, endNs: number): readonly [number, number] {
  const span = mark.lastNs - mark.firstNs;
  if (span > endNs / 2) return padRange(mark.atNs, mark.atNs, endNs / 12, endNs);
  return padRange(mark.firstNs, mark.lastNs, Math.max(span / 4, endNs / 30), endNs);
}

/** Returns a padded time range around a fault. */
export function faultZoomRange(band: FaultSpan, endNs: number): readonly [number, number] {
  return padRange(band.fromNs, band.toNs, Math.max((band.toNs - band.fromNs) / 4, endNs / 60), endNs);
}

function padRange(fromNs: number, toNs: number, marginNs: number, endNs: number): readonly [number, number] {
  return [Math.max(0, fromNs - marginNs), Math.min(endNs, toNs + marginNs)];
}
