// Words the roles that the nodes reported, as rows of the sequence diagram.

import { describeRole } from '../../checker/health/fault-coverage.ts';
import { formatGroups, type RoleReport } from '../../checker/health/roles.ts';
import type { DiagramRow } from '../../system/explanation.ts';

/** The events of one response are recorded within this time, which is shorter than any pause. */
const responseNs = 50e6;

/**
 * Returns a row for each report. The groups in which one response gave a node the same role share a
 * row. `subjects` are the groups that the diagram is about. Like the group of all nodes, they have
 * rows of their own, and only at their elections can an explanation start.
 */
export function roleRows(reports: readonly RoleReport[], subjects: readonly string[]): DiagramRow[] {
  const batches: RoleReport[][] = [];
  const latest = new Map<string, RoleReport[]>();
  for (const report of reports) {
    const { time = 0, value } = report;
    const key = `${value.role} ${value.node}`;
    const batch = latest.get(key);
    if (value.group === undefined || (subjects.includes(value.group) && value.role !== 'silent')) {
      batches.push([report]);
    } else if (batch !== undefined && time - (batch[0]!.time ?? 0) < responseNs) {
      batch.push(report);
    } else {
      latest.set(key, [report]);
      batches.push(latest.get(key)!);
    }
  }
  return batches.map((batch) => toRow(batch, subjects));
}

function toRow(batch: readonly RoleReport[], subjects: readonly string[]): DiagramRow {
  const { time = 0, value } = batch[0]!;
  const { node, role, group } = value;
  const row = { timeNs: time, kind: 'event', nodes: [node], priority: 3 } as const;
  if (role === 'silent') {
    return { ...row, text: `${node} does not answer status requests` };
  }
  const groups = batch.flatMap((report) => report.value.group ?? []);
  const text = `${node} reports that it is ${groups.length > 1 ? `${role} of ${formatGroups(groups)}` : describeRole(value)}`;
  if (role === 'leader' && (group === undefined || subjects.includes(group))) {
    return { ...row, text, priority: 2, election: 'won' };
  }
  return { ...row, text, priority: role === 'leader' && subjects.length === 0 ? 2 : 3 };
}
