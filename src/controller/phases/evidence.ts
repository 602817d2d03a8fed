// The last phase of a run adds to the history what only the cluster knows. The logs and traces of
// containers are searched later, once `store/` has collected them.

import type { Cluster } from '../../cluster/cluster.ts';
import type { NodeLogsValue } from '../../history/event-values.ts';
import { recordEvent } from '../../history/events.ts';
import { unknownHostWarning } from '../../system/stubs.ts';
import { searchNodeLogs } from '../check/check-logs.ts';
import { recordRuleViolations } from '../check/check-traces.ts';
import type { Run } from '../run-state.ts';
/** Records what the run skipped, and what the output and traces of simulated nodes show. */
export async function collectEvidence(run: Run): Promise<void> {
  const { cluster, options, record } = run;
  if (run.ending.kind !== 'cut-off') {
    const unknownHosts = (await cluster.unknownHosts?.()) ?? [];
    const skipped = [...cluster.skippedFaults, ...unknownHosts.map(unknownHostWarning)];
    if (skipped.length > 0) {
      recordEvent(record, 'not-tried', skipped);
    }
  }

  // The workload may have thrown since the main phase, during the final reads for example.
  if (run.hasWorkloadFailed) {
    await run.workloadFailure;
  }

  const logMatches = searchSimulatedLogs(cluster, run.damagedNodes);
  if (logMatches !== null) {
    recordEvent(record, 'node-logs', logMatches, null);
  }

  // A swarm stores no files, so simulated traces are checked in memory.
  const { observer } = cluster.system;
  if (cluster.trace !== undefined && observer?.traceFile !== undefined) {
    await recordRuleViolations(record, cluster.trace.bind(cluster), { options, ...run.offsets }, observer);
  }
}

/**
 * Searches the output of simulated nodes for failing lines. Returns null if there is none, so that
 * mere logging does not change a history, and for containers, whose output is searched once it is
 * collected.
 */
function searchSimulatedLogs(cluster: Cluster, damagedNodes: ReadonlySet<string>): NodeLogsValue | null {
  const logs = cluster.nodes.map((node) => ({
    node,
    source: 'stdout.log',
    lines: cluster.output?.(node).split('\n') ?? [],
  }));
  const matches = searchNodeLogs(logs, cluster.system, damagedNodes, true);
  return matches.failing.length === 0 ? null : matches;
}
