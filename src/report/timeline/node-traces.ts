// Reads each node's roles and commit indexes over time, for the report. They come from the node's
// own trace, or else from its responses to status requests.

import { type RoleReport, rolesByGroup } from '../../checker/health/roles.ts';
import { traceFilesIn } from '../../controller/store/trace-files.ts';
import { eventsOf } from '../../history/events.ts';
import type { Operation } from '../../history/operation.ts';
import type { CommitPoint, NodeTrace, RoleChange, TraceGap } from '../../system/node-trace.ts';
import type { TraceObserver } from '../../system/observer.ts';

/**
 * Reads the traces in a run's folder, keyed by node. Throws a UsageError if a trace is not a
 * regular file.
 */
export async function readTraces(
  folder: string,
  nodes: readonly string[],
  summarize: NonNullable<TraceObserver['summarize']>,
  maxBytes?: number,
): Promise<Map<string, NodeTrace>> {
  const traces = new Map<string, NodeTrace>();
  for (const node of nodes) {
    const batches = traceFilesIn(folder, maxBytes)(node);
    if (batches === null) {
      continue;
    }

    const summary = summarize(node);
    for await (const lines of batches) {
      if (lines === null) {
        summary.markTruncated();
      } else {
        for (const line of lines) {
          summary.addLine(line);
        }
      }
    }
    traces.set(node, summary.finish());
  }
  return traces;
}

/**
 * Builds a substitute trace for each node from the `node-role` events in the history, which record
 * the node's responses to status requests. The report uses it to draw the roles of nodes that wrote
 * no trace. Roles in shards and coordinators are left out. Times are on the run's clock.
 */
export function observedRoles(operations: readonly Operation[], endNs: number): ReadonlyMap<string, NodeTrace> {
  const commitsByNode = new Map<string, CommitPoint[]>();
  for (const { time = 0, value } of eventsOf(operations, 'commit-indexes')) {
    for (const [node, commitIndex] of Object.entries(value)) {
      commitsByNode.getOrInsert(node, []).push({ time, commitIndex });
    }
  }
  return tracesOf(rolesByGroup(operations).get(undefined) ?? [], endNs, commitsByNode);
}

/** Like `observedRoles`, for the reports of any one group. */
export function tracesOf(
  reports: readonly RoleReport[],
  endNs: number,
  commitsByNode: ReadonlyMap<string, readonly CommitPoint[]> = new Map(),
): ReadonlyMap<string, NodeTrace> {
  const traces = new Map<string, NodeTrace>();
  for (const [node, changes] of Map.groupBy(reports, ({ value }) => value.node)) {
    const roles: RoleChange[] = [];
    const gaps: TraceGap[] = [];
    for (const [index, { time = 0, value }] of changes.entries()) {
      const { role, term } = value;
      const isRepeat = changes[index - 1]?.value.role === role && roles.at(-1)?.term === term;
      if (role === 'silent') {
        // The node did not respond. It need not have restarted, but if a trace records no messages,
        // as here, the report draws only the gaps that are marked `restarted`.
        gaps.push({ from: time, to: changes[index + 1]?.time ?? endNs, restarted: true });
      } else if (!isRepeat) {
        roles.push({ time, boot: 0, role, term });
      }
    }

    const commits = commitsByNode.get(node) ?? [];
    const emptyTrace = { lines: 0, malformedLines: 0, truncatedAt: null, boots: [], milestones: [] };
    if (roles.length > 0) {
      traces.set(node, { node, ...emptyTrace, roles, commits, gaps, sent: 0, received: 0, dropped: 0 });
    }
  }
  return traces;
}
