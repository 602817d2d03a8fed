import { ownValue } from '../../base/value-checks.ts';
import { groupSuffix, rolesByGroup } from '../../checker/health/roles.ts';
import type { NodeTrace } from '../../system/node-trace.ts';
import { formatTime } from '../format.ts';
import type { ReportInput } from '../input.ts';
import { overlapping, roleSegments, silentPeriods, type TimeRange } from './lane-segments.ts';
import { tracesOf } from './node-traces.ts';
import type { Timeline } from './timeline.ts';

/**
 * A period in which two nodes of a group considered themselves leader. That is no anomaly by
 * itself: a leader that is cut off does not know of its successor.
 */
export interface TwoLeaders extends TimeRange {
  readonly group: string | undefined;
  readonly sentence: string;
}

/**
 * Shorter overlaps are ordinary handovers, or an effect of the nodes' clocks and of the intervals
 * between status requests.
 */
const minOverlapNs = 300e6;

/** A period in which one node considered itself leader. */
interface Leadership extends TimeRange {
  readonly node: string;
  readonly group: string | undefined;
  /** The node, with its term if that is known. */
  readonly name: string;
}

export function findTwoLeaders(input: ReportInput, { endNs }: Timeline): TwoLeaders[] {
  const leaderships = findLeaderships(input, endNs).sort((a, b) => a.fromNs - b.fromNs);
  const byGroup = Map.groupBy(leaderships, ({ group }) => group);
  return [...byGroup.values()].flatMap(overlapsOf).sort((a, b) => a.fromNs - b.fromNs);
}

/** `leaderships` are those of one group, in order of their starts. */
function overlapsOf(leaderships: readonly Leadership[]): TwoLeaders[] {
  const overlaps: TwoLeaders[] = [];
  let current: Leadership[] = [];
  for (const later of leaderships) {
    for (const earlier of current) {
      const { fromNs, group } = later;
      const toNs = Math.min(earlier.toNs, later.toNs);
      if (toNs - fromNs >= minOverlapNs) {
        const period = `from ${formatTime(fromNs)} to ${formatTime(toNs)}`;
        const sentence = `${earlier.name} and ${later.name} both considered themselves leader${groupSuffix('of', group)} ${period}.`;
        overlaps.push({ fromNs, toNs, group, sentence });
      }
    }
    current = [...current.filter(({ toNs }) => toNs > later.fromNs), later];
  }
  return overlaps;
}

export function findLeaderships({ traces, test, operations }: ReportInput, endNs: number): Leadership[] {
  const ofGroups = [...rolesByGroup(operations)].flatMap(([group, reports]) =>
    group === undefined ? [] : tracedLeaderships(group, tracesOf(reports, endNs), () => 0, endNs),
  );
  return [...tracedLeaderships(undefined, traces, (node) => ownValue(test.traceOffsetsNs, node), endNs), ...ofGroups];
}

function tracedLeaderships(
  group: string | undefined,
  traces: ReadonlyMap<string, NodeTrace>,
  offsetOf: (node: string) => number | undefined,
  endNs: number,
): Leadership[] {
  return [...traces].flatMap(([node, trace]) => {
    const offsetNs = offsetOf(node);
    if (offsetNs === undefined) {
      return [];
    }

    const silences = silentPeriods(trace, offsetNs, endNs);
    const segments = roleSegments(trace, offsetNs, endNs).filter(({ role }) => role === 'leader');
    return segments.flatMap(({ term, fromNs, toNs }) => {
      // Split the period wherever the node was unresponsive, because it did not act as leader then.
      const breaks = overlapping(silences, { fromNs, toNs });
      const name = term === null ? node : `${node} (term ${term})`;
      return [fromNs, ...breaks.map((silence) => silence.toNs)]
        .map((startNs, index) => ({ node, group, name, fromNs: startNs, toNs: breaks[index]?.fromNs ?? toNs }))
        .filter((period) => period.fromNs < period.toNs);
    });
  });
}
