import { plural } from '../../base/format.ts';
import { addToList } from '../../base/multimap.ts';
import { AnomalyCollector } from '../verdict.ts';
import { type Analysis, completionIndex, isCommitted, operationIndices, txnName } from './analysis.ts';
import { markWriters } from './cycles/cycles.ts';
import type { Transactions } from './transactions.ts';
import { none } from './versions.ts';

export interface Durability {
  /** The acknowledged writes that are missing at the end, reported as `lost` anomalies. */
  readonly findings: AnomalyCollector;
  /** The number of writes by committed transactions. */
  readonly acknowledged: number;
  /**
   * A clause that describes the checked writes, for use in the verdict's reason. Empty if no write
   * was acknowledged.
   */
  readonly summary: string;
}

/**
 * Checks that no acknowledged write is missing at the end, regardless of the isolation model. A
 * write is lost if it is absent from every final read of its key. Keys without a final read are not
 * checked.
 */
export function checkDurability(analysis: Analysis): Durability {
  const { transactions } = analysis;
  const { writes, operands, keys, owners, versions, starts } = transactions;
  const findings = new AnomalyCollector();
  const readsOf = new Map<number, number[]>();
  for (const reader of findFinalReads(transactions)) {
    for (let mop = starts[reader]!; mop < starts[reader + 1]!; mop++) {
      addToList(readsOf, keys[mop]!, mop);
    }
  }
  let checked = 0;
  let unchecked = 0;
  const survivesByKey = new Map([...readsOf].map(([key, reads]) => [key, analysis.survivalPredicate(key, reads)]));
  for (let mop = 0; mop < owners.length; mop++) {
    const writer = owners[mop]!;
    if (writes[mop] === 0 || !isCommitted(transactions, writer)) {
      continue;
    }
    const key = keys[mop]!;
    const version = operands[mop]!;
    const survives = survivesByKey.get(key);
    if (!survives) {
      unchecked++;
      continue;
    }
    checked++;
    if (survives(version)) {
      continue;
    }
    findings.add('lost', completionIndex(transactions, writer), () => {
      const read = readsOf.get(key)?.at(-1) as number;
      const reader = owners[read]!;
      const labels = versions.labels(version);
      const [name, last] = [writer, reader].map((txn) => txnName(transactions, txn));
      return {
        sentence: `${name} was acknowledged, but its write of ${labels.value} to ${labels.key} is lost: ${last}, a final read, returned ${analysis.describeRead(read)}.`,
        operations: operationIndices(transactions, [writer, reader]),
        details: { key: labels.key, value: labels.value },
      };
    });
  }
  const checkedText = checked === 0 ? '' : `; none of ${plural(checked, 'acknowledged write')} was lost`;
  const uncheckedText = unchecked === 0 ? '' : `; no final read covers ${plural(unchecked, 'acknowledged write')}`;
  return { findings, acknowledged: checked + unchecked, summary: `${checkedText}${uncheckedText}` };
}

/**
 * How long to wait after the last write before all replicas can be assumed to have caught up. The
 * wait is this factor times the longer of two durations: the slowest committed transaction, and the
 * longest gap between operations before that write.
 */
const settleTimeFactor = 10;

/**
 * Returns the final reads: committed read-only transactions that began after all writes had
 * finished.
 *
 * A read right after the last write may hit a lagging replica and make a write look lost. So if the
 * history marks the point of recovery or its first final read, only reads from that point on count.
 * Otherwise only reads after a long pause count.
 */
function findFinalReads(transactions: Transactions): number[] {
  const { count, invocations, completions, times, finalReadsFrom } = transactions;
  const isWriter = markWriters(transactions);
  let lastWrite = none;
  for (let writer = 0; writer < count; writer++) {
    if (isWriter[writer] === 1) {
      lastWrite = Math.max(lastWrite, invocations[writer]!, completions[writer]!);
    }
  }
  const readers: number[] = [];
  for (let reader = 0; reader < count; reader++) {
    if (isWriter[reader] === 1 || invocations[reader]! <= lastWrite) {
      continue;
    }
    if (isCommitted(transactions, reader)) {
      readers.push(reader);
    }
  }
  if (readers.length === 0) {
    return readers;
  }
  if (finalReadsFrom !== none) {
    return readers.filter((reader) => invocations[reader]! >= finalReadsFrom);
  }
  const timeAt = (position: number | undefined): number => times[position ?? none] ?? Number.NaN;
  let maxDelay = 0;
  for (let transaction = 0; transaction < count; transaction++) {
    const duration = timeAt(completions[transaction]) - timeAt(invocations[transaction]);
    if (duration > maxDelay && isCommitted(transactions, transaction)) {
      maxDelay = duration;
    }
  }
  // Also consider the longest gap between operations. In a test with a low transaction rate, such a
  // gap is normal and does not count as a pause.
  for (let position = 1; position <= lastWrite; position++) {
    const gap = timeAt(position) - timeAt(position - 1);
    if (gap > maxDelay) {
      maxDelay = gap;
    }
  }
  const settledAt = timeAt(lastWrite) + settleTimeFactor * maxDelay;
  return readers.filter((reader) => timeAt(invocations[reader]) > settledAt);
}
