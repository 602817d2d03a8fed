// Finds lost writes in a history of transactions. The single reads and writes within transactions
// are called micro-operations (`mop`), and are numbered. Parallel arrays give each one's
// transaction (`owners`), its key (`keys`), whether it is a write (`writes`), and the ID of the
// value that it wrote or read (`operands`).

import { plural } from '../../base/format.ts';
import { AnomalyCollector } from '../verdict.ts';
import {
  type Analysis,
  completionIndex,
  isCommitted,
  operationIndices,
  type SkippedWrite,
  txnName,
  type UnreturnedRow,
} from './analysis.ts';
import { markWriters, type Transactions } from './transactions.ts';
import { none } from './versions.ts';

export interface Durability {
  /** The acknowledged writes that are missing at the end, reported as `lost` anomalies. */
  readonly findings: AnomalyCollector;
  /**
   * A clause that describes the checked writes, for use in the verdict's reason. Empty if no write
   * was acknowledged.
   */
  readonly summary: string;
}

/**
 * Checks that no acknowledged write is missing at the end, regardless of the isolation model. A
 * write is lost if it is absent from every final read of its key.
 *
 * A key without a final read needs other evidence, which the caller passes in `skipped`. It holds
 * the writes that no read shows, although some read shows a write that began after they had ended.
 */
export function checkDurability(analysis: Analysis, skipped?: ReadonlyMap<number, SkippedWrite>): Durability {
  const { transactions } = analysis;
  const { writes, operands, keys, owners } = transactions;
  const readers = findFinalReads(transactions);
  const finalReads = readsByKey(transactions, readers);
  const unreturned = Map.groupBy(
    readers.flatMap((reader) => analysis.predicates?.unreturnedRows(reader) ?? []),
    ({ key }) => key,
  );
  // For each key, a function that says whether a written version has survived to the final reads.
  const survivesByKey = new Map(
    Array.from(new Set([...finalReads.keys(), ...unreturned.keys()]), (key) => [
      key,
      analysis.survivalPredicate(key, finalReads.get(key) ?? [], unreturned.get(key) ?? []),
    ]),
  );

  const findings = new AnomalyCollector();
  let checked = 0;
  let unchecked = 0;
  for (let mop = 0; mop < owners.length; mop++) {
    const writer = owners[mop]!;
    if (writes[mop] === 0 || !isCommitted(transactions, writer)) {
      continue;
    }

    const key = keys[mop]!;
    const version = operands[mop]!;
    const survives = survivesByKey.get(key);
    if (!survives) {
      const evidence = skipped?.get(mop);
      if (evidence !== undefined) {
        findings.add('lost', completionIndex(transactions, writer), () =>
          describeSkippedWrite(analysis, mop, evidence),
        );
      }
      unchecked++;
      continue;
    }
    checked++;
    if (!survives(version)) {
      const lastRead = finalReads.get(key)?.at(-1) ?? unreturned.get(key)!.at(-1)!;
      findings.add('lost', completionIndex(transactions, writer), () => describeLostWrite(analysis, mop, lastRead));
    }
  }

  const checkedText = checked === 0 ? '' : `; none of ${plural(checked, 'acknowledged write')} was lost`;
  const uncheckedText = unchecked === 0 ? '' : `; no final read covers ${plural(unchecked, 'acknowledged write')}`;
  findings.acknowledgedWrites = checked + unchecked;
  return { findings, summary: `${checkedText}${uncheckedText}` };
}

function describeLostWrite(analysis: Analysis, write: number, finalRead: number | UnreturnedRow) {
  const { transactions } = analysis;
  const writer = transactions.owners[write]!;
  const isReturned = typeof finalRead === 'number';
  const reader = isReturned ? transactions.owners[finalRead]! : finalRead.reader;
  const version = transactions.operands[write]!;
  const { key, value } = transactions.versions.labels(version);
  const evidence = isReturned
    ? `${txnName(transactions, reader)}, a final read, returned ${analysis.describeRead(finalRead)}`
    : `in a final read, ${finalRead.describe()}`;
  const loss = transactions.versions.absences.has(version)
    ? `its delete of ${key} is lost, and the row has come back`
    : `its write of ${value} to ${key} is lost`;
  return {
    sentence: `${txnName(transactions, writer)} was acknowledged, but ${loss}: ${evidence}.`,
    operations: operationIndices(transactions, [writer, reader]),
    details: { key, value },
  };
}

function describeSkippedWrite(analysis: Analysis, write: number, { read, laterWriter }: SkippedWrite) {
  const { transactions } = analysis;
  const involved = [transactions.owners[write]!, transactions.owners[read]!, laterWriter];
  const [writer, reader, later] = involved.map((transaction) => txnName(transactions, transaction));
  const { key, value } = transactions.versions.labels(transactions.operands[write]!);
  return {
    sentence:
      `${writer} was acknowledged, but its write of ${value} to ${key} is lost: no read shows it, and ${reader} ` +
      `read ${analysis.describeRead(read)}, with a write of ${later}, which began after ${writer} had ended.`,
    operations: operationIndices(transactions, involved),
    details: { key, value },
  };
}

/** Groups the reads of transactions by key. Each read is given by its micro-operation number. */
function readsByKey(transactions: Transactions, readers: readonly number[]): Map<number, number[]> {
  const { starts, keys } = transactions;
  const readsOf = new Map<number, number[]>();
  for (const reader of readers) {
    for (let mop = starts[reader]!; mop < starts[reader + 1]!; mop++) {
      readsOf.getOrInsert(keys[mop]!, []).push(mop);
    }
  }
  return readsOf;
}

/**
 * Determines how long after the last write all replicas are assumed to have caught up. That time is
 * this factor times the longer of two durations: the slowest committed transaction, and the longest
 * gap between operations before that write.
 */
const settleTimeFactor = 10;

/**
 * Returns the final reads: committed read-only transactions that began after all writes had
 * finished.
 *
 * A read right after the last write may hit a lagging replica and make a write look lost. So if the
 * history records where the cluster recovered or the final reads began (`finalReadsFrom`), only
 * reads from that point on count. Otherwise a read counts only if it began long after the last
 * write (see `settleTimeFactor`).
 */
function findFinalReads(transactions: Transactions): number[] {
  const { count, invocations, completions, finalReadsFrom } = transactions;
  const isWriter = markWriters(transactions);
  let lastWrite = none;
  for (let writer = 0; writer < count; writer++) {
    if (isWriter[writer] === 1) {
      lastWrite = Math.max(lastWrite, invocations[writer]!, completions[writer]!);
    }
  }

  const readers: number[] = [];
  for (let reader = 0; reader < count; reader++) {
    if (isWriter[reader] === 0 && invocations[reader]! > lastWrite && isCommitted(transactions, reader)) {
      readers.push(reader);
    }
  }
  if (readers.length === 0) {
    return readers;
  }

  if (finalReadsFrom !== none) {
    return readers.filter((reader) => invocations[reader]! >= finalReadsFrom);
  }
  const settledAt = timeAt(transactions, lastWrite) + settleTimeFactor * longestDelay(transactions, lastWrite);
  return readers.filter((reader) => timeAt(transactions, invocations[reader]!) > settledAt);
}

/**
 * Returns the time at a position in the history, in nanoseconds. An unknown time is NaN, for which
 * all comparisons are false.
 */
function timeAt({ times }: Transactions, position: number): number {
  return times[position] ?? Number.NaN;
}

/** Returns the duration that `settleTimeFactor` multiplies, in nanoseconds. */
function longestDelay(transactions: Transactions, lastWrite: number): number {
  const { count, invocations, completions } = transactions;
  let maxDelay = 0;
  for (let transaction = 0; transaction < count; transaction++) {
    const duration = timeAt(transactions, completions[transaction]!) - timeAt(transactions, invocations[transaction]!);
    if (duration > maxDelay && isCommitted(transactions, transaction)) {
      maxDelay = duration;
    }
  }

  // Also consider the longest gap between operations. In a test with a low transaction rate, such a
  // gap is normal and does not mean that the test was waiting for replicas to catch up.
  for (let position = 1; position <= lastWrite; position++) {
    const gap = timeAt(transactions, position) - timeAt(transactions, position - 1);
    if (gap > maxDelay) {
      maxDelay = gap;
    }
  }
  return maxDelay;
}
