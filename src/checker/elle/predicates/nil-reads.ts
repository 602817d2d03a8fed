import type { Transactions } from '../transactions.ts';
import { none } from '../versions.ts';
import { absenceOf, type PredicateRead } from './predicate-reads.ts';

/**
 * Returns all predicate reads, by transaction. If a key is ever deleted, a read of nil no longer
 * names one version, so it is among them. Its micro-operation then gets a version without a writer,
 * from which nothing follows. After the transaction's own delete, it gets that.
 */
export function collectPredicateReads(transactions: Transactions): readonly PredicateRead[] {
  const { count, starts, keys, writes, operands, versions, revisions, predicateReads } = transactions;
  if (versions.absences.size === 0) {
    return predicateReads;
  }
  const deletedKeys = new Set(
    versions.absences
      .values()
      .filter((version) => !versions.isAborted(version))
      .map((version) => versions.keys.at(version)),
  );
  const reads = [...predicateReads];
  for (let transaction = 0; transaction < count; transaction++) {
    /** For each key, the transaction's latest write, or else the version for its reads of nil. */
    const own = new Map<number, number>();
    for (let mop = starts[transaction]!; mop < starts[transaction + 1]!; mop++) {
      const key = keys[mop]!;
      if (writes[mop] === 1) {
        own.set(key, operands[mop]!);
      } else if (operands[mop] === none && deletedKeys.has(key)) {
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
