// Computes the data of the throughput and latency charts. A slice is one of the equal intervals
// into which the run is divided. It lasts `timeline.bucketNs`, except when points are sampled. A
// `pair` is an invocation with its completion, and its outcome is `open` if it never completed.

import { truncateText } from '../../base/format.ts';
import { addToList } from '../../base/multimap.ts';
import { quantile } from '../../base/quantile.ts';
import { indicesOf, nodeOf } from '../../history/operation.ts';
import type { ClientOperation, OperationOutcome } from '../outcomes.ts';
import type { LatencyPoint, LatencyPoints, LatencySeries, Throughput } from '../page-data.ts';
import { describeOperation } from '../sections/cited-operations.ts';
import type { Timeline } from './timeline.ts';

/**
 * Operations to plot as points. `plotted` is the number of points, and `total` is the number of
 * operations before sampling.
 */
export interface Scatter {
  readonly points: LatencyPoints;
  readonly plotted: number;
  readonly total: number;
}

/**
 * The maximum number of points in a chart. Additional points would be indistinguishable and would
 * bloat the page.
 */
const maxPoints = 3500;
/** The number of slices from which the points of the latency chart are sampled. */
const scatterSlices = 300;

export function sortedLatencies(pairs: Iterable<ClientOperation>, outcome: OperationOutcome): Float64Array {
  const latencies: number[] = [];
  for (const pair of pairs) {
    if (pair.outcome === outcome && pair.latencyNs !== null) {
      latencies.push(pair.latencyNs);
    }
  }
  return Float64Array.from(latencies).sort();
}

/**
 * Completed operations per second. Operations are counted when they complete, not when they start.
 */
export function throughput(pairs: readonly ClientOperation[], timeline: Timeline): Throughput {
  const slices = Math.round(timeline.endNs / timeline.bucketNs);
  const perSecond = 1e9 / timeline.bucketNs;
  const zeros = () => new Array<number>(slices).fill(0);
  const counts = { ok: zeros(), fail: zeros(), info: zeros() };
  for (const { outcome, completion } of pairs) {
    if (outcome === 'open' || completion?.time === undefined) {
      continue;
    }
    const slice = sliceIndex(completion.time, slices, timeline.endNs);
    counts[outcome][slice] = (counts[outcome][slice] ?? 0) + 1;
  }

  const rates = (bucketCounts: readonly number[]): number[] => bucketCounts.map((count) => rounded(count * perSecond));
  return { ok: rates(counts.ok), fail: rates(counts.fail), info: rates(counts.info) };
}

/** Computes latency quantiles for successful operations, grouped by start time. */
export function latencyQuantiles(pairs: readonly ClientOperation[], timeline: Timeline): LatencySeries {
  const slices = Math.round(timeline.endNs / timeline.bucketNs);
  const bySlice: ClientOperation[][] = Array.from({ length: slices }, () => []);
  for (const pair of pairs) {
    const { time } = pair.invocation;
    if (time !== undefined) {
      bySlice[sliceIndex(time, slices, timeline.endNs)]?.push(pair);
    }
  }

  const sorted = bySlice.map((inSlice) => sortedLatencies(inSlice, 'ok'));
  const seriesFor = (q: number): (number | null)[] => {
    return sorted.map((latencies) => {
      const ns = quantile(latencies, q);
      return ns === null ? null : milliseconds(ns);
    });
  };
  return { p50: seriesFor(0.5), p95: seriesFor(0.95), p99: seriesFor(0.99), max: seriesFor(1) };
}

/**
 * Returns one point per operation for the latency chart, or a sample if there are too many.
 *
 * To sample, operations are grouped by time interval and outcome. Each group is sorted by latency,
 * and every nth operation is kept, starting with the slowest. Operations whose history index is in
 * `cited` are always kept, because the report refers to them.
 */
export function latencyScatter(
  pairs: readonly ClientOperation[],
  timeline: Timeline,
  cited: ReadonlySet<number>,
): Scatter {
  const timed = pairs.filter((pair) => pair.latencyNs !== null);
  const sampled = timed.length <= maxPoints ? timed : sample(timed, timeline, cited);
  const points: Record<keyof LatencyPoints, LatencyPoint[]> = { ok: [], fail: [], info: [] };
  for (const pair of sampled) {
    const { invocation, outcome, latencyNs } = pair;
    if (outcome === 'open' || latencyNs === null) {
      continue;
    }
    const node = nodeOf(pair);
    const description = `${truncateText(describeOperation(pair), 44)}${node === undefined ? '' : ` on ${node}`}`;
    // Seconds with four decimals, which keeps the page small.
    const time = Math.round((invocation.time ?? 0) / 1e5) / 1e4;
    points[outcome].push([time, milliseconds(latencyNs), invocation.index, description]);
  }
  return { points, plotted: sampled.length, total: timed.length };
}

function sample(pairs: readonly ClientOperation[], timeline: Timeline, cited: ReadonlySet<number>): ClientOperation[] {
  const groups = new Map<string, ClientOperation[]>();
  for (const pair of pairs) {
    const slice = sliceIndex(pair.invocation.time ?? 0, scatterSlices, timeline.endNs);
    addToList(groups, `${slice} ${pair.outcome}`, pair);
  }

  const sampled = new Set<ClientOperation>();
  for (const pair of pairs) {
    if (indicesOf(pair).some((index) => cited.has(index))) {
      sampled.add(pair);
    }
  }

  // Each group gets its share of the points, and at least one.
  for (const group of groups.values()) {
    const ranked = group.sort((a, b) => (b.latencyNs ?? 0) - (a.latencyNs ?? 0));
    const count = Math.ceil((ranked.length * maxPoints) / pairs.length);
    for (let i = 0; i < count; i++) {
      const rank = Math.floor((i * ranked.length) / count);
      sampled.add(ranked[rank]!);
    }
  }
  return [...sampled];
}

function sliceIndex(time: number, slices: number, endNs: number): number {
  return Math.min(slices - 1, Math.max(0, Math.floor((time / endNs) * slices)));
}

/**
 * Converts nanoseconds to milliseconds. The result is clamped to at least one microsecond, because
 * a simulation can produce zero, which a logarithmic axis cannot show.
 */
function milliseconds(ns: number): number {
  return Math.max(0.001, Math.round(ns / 1e3) / 1e3);
}

function rounded(value: number): number {
  return value < 1 ? Number(value.toPrecision(2)) : Math.round(value * 100) / 100;
}
