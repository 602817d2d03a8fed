// The sentences about predicate reads.

import { plural } from '../../../base/format.ts';
import { txnName, writerOf } from '../analysis.ts';
import type { Transactions } from '../transactions.ts';
import { describePredicate } from './predicate.ts';
import type { PredicateRead } from './predicate-reads.ts';

/** A predicate read found that a row matched, or that it did not. */
export interface Sighting {
  readonly read: PredicateRead;
  readonly key: number;
  readonly isMatch: boolean;
}

/** Such as `T3 read all rows with 10 ≤ value < 20`. */
export function describeRead(
  transactions: Transactions,
  { transaction, form, predicate, count }: PredicateRead,
): string {
  const rows = form === 'count' ? `counted ${plural(count, 'row')}` : 'read all rows';
  return `${txnName(transactions, transaction)} ${rows}${describePredicate(predicate)}`;
}

/** Such as `T3 read all rows with 10 ≤ value < 20, and did not see row 7`. */
export function describeClue(transactions: Transactions, { read, key, isMatch }: Sighting): string {
  const row = `row ${transactions.versions.formatKey(key)}`;
  if (read.form === 'absence') {
    return `${txnName(transactions, read.transaction)} did not find ${row}`;
  }
  const counted = isMatch ? 'so it counted' : 'so it did not count';
  return `${describeRead(transactions, read)}, ${read.form === 'count' ? counted : 'and did not see'} ${row}`;
}

/** Such as `deleted`, `inserted with 14` or `set to 14`. `object` follows the verb. */
export function describeWrite({ versions }: Transactions, version: number, object = ''): string {
  if (versions.absences.has(version)) {
    return `deleted${object}`;
  }
  const value = versions.format(version);
  return versions.inserts.has(version) ? `inserted${object} with ${value}` : `set${object} to ${value}`;
}

/** Explains that a read saw a version (`wr`), or only an earlier one (`rw`). */
export function explainSighting(transactions: Transactions, sighting: Sighting, kind: 'wr' | 'rw', version: number) {
  const writer = txnName(transactions, writerOf(transactions, version));
  const cause =
    kind === 'wr'
      ? `because ${writer} had ${describeWrite(transactions, version, ' it')}`
      : `which ${writer} had ${describeWrite(transactions, version)}`;
  return `${describeClue(transactions, sighting)}, ${cause}`;
}
