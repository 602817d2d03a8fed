// Formats a history's statistics for the terminal and for reports.

import { formatCount, formatDuration, plural } from '../base/format.ts';
import type { HistoryStats, OutcomeCounts } from './verdict.ts';

/** Formats the counts of outcomes, such as `1,236 ok, 100 failed, 20 unknown`. */
export function describeOutcomes({ ok, fail, info }: Readonly<OutcomeCounts>): string {
  return `${formatCount(ok)} ok, ${formatCount(fail)} failed, ${formatCount(info)} unknown`;
}

/**
 * Formats the total and its outcomes, such as `1,356 operations (1,236 ok, 100 failed, 20
 * unknown)`.
 */
export function describeOperationCounts(stats: HistoryStats): string {
  return `${plural(stats.operations, 'operation')} (${describeOutcomes(stats)})`;
}

/**
 * Formats the throughput, such as `98.2 ok/s`. Returns null if the history has no timestamps, or if
 * the rate exceeds the count, because it is then extrapolated from less than a second.
 */
export function describeThroughput({ throughput, ok }: HistoryStats): string | null {
  return throughput === null || throughput > ok ? null : `${formatCount(Number(throughput.toPrecision(3)))} ok/s`;
}

/**
 * Whether a history lasts long enough for its times to be shown in seconds. Some histories use
 * small numbers, such as 20 and 40, only to order operations. Read as nanoseconds, these would all
 * be rounded to zero.
 */
export function hasMeasurableTimes({ durationNs }: HistoryStats): boolean {
  return (durationNs ?? 0) >= 1e6;
}

/**
 * Formats the latency quantiles, such as `p50 3.1 ms, p95 8 ms, p99 120 ms, max 1.2 s`. Null if the
 * history shows no latency.
 */
export function describeLatency(stats: HistoryStats): string | null {
  const { latencyNs } = stats;
  if (latencyNs === null || !hasMeasurableTimes(stats)) {
    return null;
  }
  return Object.entries(latencyNs)
    .map(([name, ns]) => `${name} ${formatDuration(ns)}`)
    .join(', ');
}

/** Formats the counts of runs that are not zero, such as `3 valid, 1 invalid`. */
export function describeVerdicts(counts: Readonly<Record<string, number>>): string {
  return Object.entries(counts)
    .flatMap(([verdict, count]) => (count === 0 ? [] : `${formatCount(count)} ${verdict}`))
    .join(', ');
}
