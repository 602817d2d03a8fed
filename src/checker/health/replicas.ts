// Checks that the replicas hold the same state. Each node's `status` reports a digest (hash) of its
// state, and the log index up to which it has applied entries. Clients alone may never notice a
// divergence, for example if all their reads go to the leader.

import { formatList } from '../../base/format.ts';
import { recordOf } from '../../base/value-checks.ts';
import { lastEvent } from '../../history/events.ts';
import type { History } from '../../history/history.ts';
import type { CheckerResult } from '../verdict.ts';
import { checkSettled, waitsOf } from './liveness.ts';

/**
 * Reports `diverged` if two digests differ at the same index, and `not-converged` if a node stays
 * at a lower index after the load. Returns null if the history has no digests. `comparesBytes`
 * means that the digests are hashes of raw snapshots, because the system defines no digest
 * function.
 */
export function checkReplicas(history: History, comparesBytes = false): CheckerResult | null {
  const divergence = lastEvent(history, 'divergence');
  const lastWait = waitsOf('replicas', history).at(-1);
  if (divergence === undefined) {
    return lastWait === undefined ? null : checkSettled('replicas', history);
  }

  const [first, second] = divergence.value.reports;
  const other = first.node === second.node ? 'earlier it had' : `${first.node} has`;
  const { group } = divergence.value;
  const stats = lastWait?.value.stats;
  const indexes = recordOf(recordOf(group === undefined ? stats : recordOf(stats?.['groups'])[group])['indexes']);
  const ending = new Set(Object.values(indexes)).size > 1 ? `; the run ended with ${formatIndexes(indexes)}` : '';
  const hint = comparesBytes ? '. If equal states may have different snapshots, set `raftLibrary.digest`' : '';
  const sentence = `The replicas${group === undefined ? '' : ` of group ${group}`} have diverged: at index ${divergence.value.index}, ${second.node} has the digest ${second.digest}, but ${other} ${first.digest}${ending}${hint}.`;
  const nodes = [...new Set([second.node, first.node])];
  const anomaly = {
    kind: 'diverged',
    sentence,
    operations: [divergence.index],
    nodes,
    ...(group !== undefined && { details: { group } }),
  };
  return { valid: false, reason: sentence, anomalies: [anomaly] };
}

export function formatIndexes(indexes: Readonly<Record<string, unknown>>): string {
  return formatList(
    Object.entries(indexes)
      .map(([node, index]) => `${node} at index ${index}`)
      .sort(),
  );
}
