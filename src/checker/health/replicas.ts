// Checks that the replicas hold the same state. Each node's `status` reports a digest (hash) of its
// state, and the log index up to which it has applied entries. Clients alone may never notice a
// divergence, for example if all their reads go to the leader.

import { eventsOf, type HarnessEvent, lastEvent } from '../../history/events.ts';
import type { Operation } from '../../history/operation.ts';
import { inconclusiveWaits } from '../invariants/convergence.ts';
import { type CheckerResult, formatList } from '../verdict.ts';

type Indexes = Readonly<Record<string, number>>;

/**
 * Reports a `diverged` anomaly if two digests differ at the same index, or if the nodes stay at
 * different indexes after the load. Returns null if the history has no digests. `comparesBytes`
 * means that the digests are hashes of raw snapshots, because the system defines no digest
 * function.
 */
export function checkReplicas(history: readonly Operation[], comparesBytes = false): CheckerResult | null {
  const divergence = lastEvent(history, 'divergence');
  if (divergence !== undefined) {
    const hint = comparesBytes ? '. If equal states may have different snapshots, set `raftLibrary.digest`' : '';
    return reportDivergence(divergence, lastEvent(history, 'replicas')?.value.indexes ?? {}, hint);
  }
  // The run compares the replicas in each round of final reads. Report the worst result.
  const results = eventsOf(history, 'replicas').map(checkAtRest);
  const firstThatIs = (verdict: CheckerResult['valid']) => results.find(({ valid }) => valid === verdict);
  return firstThatIs(false) ?? firstThatIs('unknown') ?? results.at(-1) ?? null;
}

function reportDivergence(
  { index, value }: HarnessEvent<'divergence'>,
  finalIndexes: Indexes,
  hint: string,
): CheckerResult {
  const [first, second] = value.reports;
  const other = first.node === second.node ? 'earlier it had' : `${first.node} has`;
  const reason = `at index ${value.index}, ${second.node} has the digest ${second.digest}, but ${other} ${first.digest}`;
  const ending =
    new Set(Object.values(finalIndexes)).size > 1 ? `; the run ended with ${formatIndexes(finalIndexes)}` : '';
  return diverged(reason + ending + hint, index, [...new Set([second.node, first.node])]);
}

/**
 * Judges one comparison of the replicas after the load had stopped. `outcome` says how the wait for
 * them to reach the same index ended.
 */
function checkAtRest({ index, value }: HarnessEvent<'replicas'>): CheckerResult {
  const { outcome, timeoutMs, indexes, uncompared, errors } = value;
  const nodes = Object.keys(indexes).sort();
  const positions = formatIndexes(indexes);

  if (errors.length > 0) {
    return { valid: 'unknown', reason: errors.join('; '), anomalies: [] };
  }
  // Some outcomes mean that the wait ended too early to prove a divergence.
  const excuse = inconclusiveWaits[outcome];
  if (excuse !== undefined) {
    return {
      valid: 'unknown',
      reason: `the replicas have not applied up to the same index, with ${positions}: ${excuse}`,
      anomalies: [],
    };
  }
  if (outcome === 'timeout') {
    return diverged(
      `without faults or load, their applied indexes still differed after ${timeoutMs / 1000} s: ${positions}`,
      index,
      nodes,
    );
  }
  if (uncompared.length > 0) {
    const reason = `${formatList(uncompared)} kept applying entries after the load had stopped, and could not be compared with another node at the same index`;
    return { valid: 'unknown', reason, anomalies: [] };
  }

  const reason =
    nodes.length === 1
      ? 'there is only one node, and it never reported two different state digests for the same log index'
      : `${nodes.length} nodes had equal digests at equal indexes, including after the load`;
  return { valid: true, reason, anomalies: [] };
}

function formatIndexes(indexes: Indexes): string {
  return formatList(
    Object.entries(indexes)
      .map(([node, index]) => `${node} at index ${index}`)
      .sort(),
  );
}

function diverged(reason: string, operation: number, nodes: readonly string[]): CheckerResult {
  const sentence = `The replicas have diverged: ${reason}.`;
  return {
    valid: false,
    reason: sentence,
    anomalies: [{ kind: 'diverged', sentence, operations: [operation], nodes }],
  };
}
