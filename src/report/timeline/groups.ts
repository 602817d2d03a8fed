// Sums up each shard and coordinator of a run for the report: its members, its leaders, and what
// happened to it. A run whose nodes form one group has none.

import {
  byName,
  groupFinder,
  type Leadership,
  leadershipsIn,
  rolesByGroup,
  takeovers,
} from '../../checker/health/roles.ts';
import { eventsOf } from '../../history/events.ts';
import type { AnalyzedHistory } from '../input.ts';
import { affectedNodes } from './fault-reach.ts';
import type { FaultSpan, Timeline } from './timeline.ts';

export interface GroupSummary {
  readonly name: string;
  /** Every machine that was a member at some time. */
  readonly members: readonly string[];
  readonly leaderships: readonly Leadership[];
  /** How often another node took over. */
  readonly changes: number;
  /** Whether an anomaly is about the group. */
  readonly isInFinding: boolean;
  /** The faults that affected a member. */
  readonly bands: readonly FaultSpan[];
}

/**
 * Returns the groups, the most affected first: in the order of the findings, then by the number of
 * changes of leader, and then by the number of faults.
 */
export function summarizeGroups({ operations, results }: AnalyzedHistory, timeline: Timeline): GroupSummary[] {
  const roles = rolesByGroup(operations);
  const anomalies = results.findings.flatMap((finding) =>
    finding.anomalies.flatMap((at) => results.anomalies[at] ?? []),
  );
  const inFindings = [...new Set(anomalies.flatMap(groupFinder(operations)))];
  const rankOf = ({ name, isInFinding }: GroupSummary) => (isInFinding ? inFindings.indexOf(name) : inFindings.length);
  const faults = timeline.bands.map((band) => ({ band, nodes: affectedNodes(band.fault) }));

  const groups = [...Map.groupBy(eventsOf(operations, 'group'), ({ value }) => value.name)].map(([name, events]) => {
    // Most events only list further keys.
    const versions = events.filter(
      ({ value }, index) => String(value.members) !== events[index - 1]?.value.members.join(),
    );
    const periods = versions.map(({ time = 0, value: { members } }, index) => {
      return { members, fromNs: time, toNs: versions[index + 1]?.time ?? Number.POSITIVE_INFINITY };
    });
    const hits = faults.filter(({ band, nodes }) =>
      periods.some(
        ({ members, fromNs, toNs }) => band.fromNs < toNs && fromNs <= band.toNs && members.some((id) => nodes.has(id)),
      ),
    );
    const leaderships = leadershipsIn(roles.get(name) ?? []);
    return {
      name,
      members: [...new Set(periods.flatMap(({ members }) => members))].sort(byName),
      leaderships,
      changes: takeovers(leaderships).length,
      isInFinding: inFindings.includes(name),
      bands: hits.map(({ band }) => band),
    };
  });
  return groups.sort(
    (a, b) =>
      rankOf(a) - rankOf(b) || b.changes - a.changes || b.bands.length - a.bands.length || byName(a.name, b.name),
  );
}
