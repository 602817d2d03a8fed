import type { Transactions } from '../transactions.ts';
import { none } from '../versions.ts';
import { absenceOf, type PredicateRead } from './predicate-reads.ts';

/** Whether a history treats its registers as rows, because it has predicate reads or deletes. */
export function hasRows({ predicateReads, versions }: Transactions): boolean {
  return predicateReads.length + versions.absences.size > 0;
}

/**
 * Returns all predicate reads, by transaction. If a row is ever deleted, or has an `initial` value,
 * a read of nil does not name its initial state, and so is among them. Its micro-operation then
 * gets a version without a writer, from which nothing follows. After the transaction's own delete,
 * it gets that.
 */
export function collectPredicateReads(transactions: Transactions, initial: readonly unknown[]): PredicateRead[] {
  const { count, starts, keys, writes, operands, versions, revisions, predicateReads } = transactions;
  const tombstones = versions.absences.values().filter((version) => !versions.isAborted(version));
  const deletedKeys = new Set(tombstones.map((version) => versions.keys.at(version)));
  const reads = [...predicateReads];
  for (let transaction = 0; transaction < count; transaction++) {
    /** For each key, the transaction's latest write, or else the version for its reads of nil. */
    const own = new Map<number, number>();
    for (let mop = starts[transaction]!; mop < starts[transaction + 1]!; mop++) {
      const key = keys[mop]!;
      if (writes[mop] === 1) {
        own.set(key, operands[mop]!);
      } else if (operands[mop] === none && (deletedKeys.has(key) || initial[key] !== undefined)) {
        if (!own.has(key)) {
          own.set(key, versions.addAbsence(key));
          reads.push(absenceOf(key, { transaction, start: mop }, versions));
        }
        const version = own.get(key)!;
        operands[mop] = versions.absences.has(version) ? version : none;
        // Databases give all absent rows one revision, or none.
        revisions.byMop.delete(mop);
      }
    }
  }
  return reads.sort((a, b) => a.transaction - b.transaction);
}
