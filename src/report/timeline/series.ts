// Collects the data of the charts. Every completed operation is embedded, in about three bytes, so
// that the page can zoom in anywhere (zoom.ts). A `pair` is an invocation with its completion.

import { truncateText } from '../../base/format.ts';
import { eventsOf } from '../../history/events.ts';
import { indicesOf, nodeOf, type Operation } from '../../history/operation.ts';
import type { ClientOperation, OperationOutcome } from '../outcomes.ts';
import { type ChartData, encodePoints, type OperationSeries, outcomes } from '../page-data.ts';
import { describeOperation } from '../sections/cited-operations.ts';

/** The charts have this many shapes. If there are more names, the rarest share the last shape. */
const maxNames = 5;
/** Only this many of the slowest operations are described, besides those that anomalies cite. */
const maxDetails = 10_000;
/** With more operations, times are rounded to 1 ms instead of 0.01 ms. */
const maxPrecise = 50_000;

export function sortedLatencies(pairs: Iterable<ClientOperation>, outcome: OperationOutcome): Float64Array {
  const latencies: number[] = [];
  for (const pair of pairs) {
    if (pair.outcome === outcome && pair.latencyNs !== null) {
      latencies.push(pair.latencyNs);
    }
  }
  return Float64Array.from(latencies).sort();
}

/** Splits the operations by name and outcome. `cited` has indices of the history. */
export function operationSeries(pairs: readonly ClientOperation[], cited: ReadonlySet<number>): OperationSeries[] {
  const timed = pairs.filter(({ latencyNs }) => latencyNs !== null);
  const stepNs = timed.length > maxPrecise ? 1e6 : 1e4;
  const slowNs = new Float64Array(timed.map(({ latencyNs }) => latencyNs!)).sort().at(-maxDetails - 1) ?? -1;

  const seriesOf = (members: ClientOperation[]): Pick<OperationSeries, 'points' | 'details' | 'cited'> => {
    members.sort((a, b) => a.invocation.time! - b.invocation.time!);
    const details: Record<number, OperationSeries['details'][number]> = {};
    const citedPositions: number[] = [];
    for (const [at, pair] of members.entries()) {
      const isCited = cited.size > 0 && indicesOf(pair).some((index) => cited.has(index));
      if (isCited) {
        citedPositions.push(at);
      }
      if (isCited || pair.latencyNs! > slowNs) {
        const node = nodeOf(pair);
        const description = `${truncateText(describeOperation(pair), 44)}${node === undefined ? '' : ` on ${node}`}`;
        details[at] = [pair.invocation.index, description];
      }
    }
    const timesNs = members.map(({ invocation }) => invocation.time!);
    const latenciesMs = members.map(({ latencyNs }) => milliseconds(latencyNs!, stepNs));
    return { points: encodePoints(timesNs, latenciesMs, stepNs), details, cited: citedPositions };
  };

  return groupByName(timed).flatMap(([name, group], rank) =>
    outcomes.flatMap((outcome) => {
      const members = group.filter((pair) => pair.outcome === outcome);
      return members.length === 0 ? [] : { name: truncateText(name, 30), rank, outcome, ...seriesOf(members) };
    }),
  );
}

function groupByName(pairs: readonly ClientOperation[]): [string, ClientOperation[]][] {
  const byName = Map.groupBy(pairs, ({ invocation }) => invocation.f);
  const groups = [...byName].sort(([, a], [, b]) => b.length - a.length);
  if (groups.length > maxNames) {
    const rare = groups.splice(maxNames - 1);
    groups.push([`${rare.length} others`, rare.flatMap(([, group]) => group)]);
  }
  return groups;
}

/**
 * Rounds a latency to `stepNs`, but keeps two digits. The result is at least one microsecond,
 * because a simulation can produce zero, which a logarithmic axis cannot show.
 */
function milliseconds(ns: number, stepNs: number): number {
  let unitNs = stepNs;
  while (unitNs > 1e3 && ns < 10 * unitNs) {
    unitNs /= 10;
  }
  return (Math.max(1, Math.round(ns / unitNs)) * unitNs) / 1e6;
}

export function usageSeries(history: readonly Operation[]): ChartData['usage'] {
  const byNode = new Map<string, ChartData['usage'][number]['samples'][number][]>();
  const events = eventsOf(history, 'machine-load');
  for (const [at, { value }] of events.entries()) {
    // An agent takes a sample on one request, and returns it on the next.
    const time = Math.round((events[at - 1]?.time ?? 0) / 1e7) / 100;
    for (const [node, usage] of Object.entries(value.usage ?? {})) {
      byNode.getOrInsert(node, []).push({ ...usage, time });
    }
  }
  return [...byNode.keys()].sort().map((node) => ({ node, samples: byNode.get(node)! }));
}
