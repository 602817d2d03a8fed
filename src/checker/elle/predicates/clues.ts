// Works out what one predicate read says about the rows that it did not return.
//
// In Adya's model (1999), a predicate read selects one version of every row, and returns those that
// match. So if a row is not returned, the read saw one of its states that do not match. That is a
// *clue*. If the row has no such state, the read is wrong whatever the order of transactions.

import { plural } from '../../../base/format.ts';
import { operationIndices, type ReportAnomaly, txnName, writerOf } from '../analysis.ts';
import type { Transactions } from '../transactions.ts';
import { none } from '../versions.ts';
import { matchesValue } from './predicate.ts';
import type { PredicateRead } from './predicate-reads.ts';
import { describeClue, describeRead, describeWrite, type Sighting } from './reasons.ts';
import type { Table } from './table.ts';

export interface Clue extends Sighting {
  /** The states of which the read saw one. */
  readonly possible: readonly number[];
  /** Those, and the key's other states, except the one that the reader itself installs later. */
  readonly all: readonly number[];
}

export interface Examination {
  readonly clues: readonly Clue[];
  /** Whether the clues say all that the read says. */
  readonly isComplete: boolean;
  /** The number of states that were looked at. */
  readonly work: number;
}

export interface Rows {
  readonly transactions: Transactions;
  readonly table: Table;
  /** Whether the history names every row. If not, a count may include others. */
  readonly isStartKnown: boolean;
  /** If so, any row may be missing because of a write that the history lacks. */
  readonly isExcerpt: boolean;
  /** Whether several transactions may have written the same value to a key. */
  isAmbiguous(key: number): boolean;
}

/** Returns the clues of a read, and reports the anomalies that it shows by itself. */
export function examineRead(read: PredicateRead, rows: Rows, report: ReportAnomaly): Examination {
  const { transactions, table } = rows;
  const { transaction, predicate, form } = read;
  const known = knownRows(transactions, read);
  const isOwn = (state: number): boolean => state !== none && writerOf(transactions, state) === transaction;
  reportWrongRows(transactions, read, report);

  const misses: Clue[] = [];
  let certainRows = 0;
  let isComplete = !rows.isExcerpt && table.isComparable(predicate);
  let work = 0;
  for (const key of table.candidates(predicate)) {
    const own = known.get(key);
    isComplete &&= !rows.isAmbiguous(key);
    if (own === none || rows.isAmbiguous(key) || (rows.isExcerpt && own === undefined)) {
      continue;
    }
    const states = own === undefined ? table.statesOf(key) : [own];
    const isMatch = (state: number): boolean => matchesValue(predicate, table.valueIn(key, state));
    work += states.length;
    if (!states.some(isMatch)) {
      continue;
    }
    const all = own === undefined && states.some(isOwn) ? states.filter((state) => !isOwn(state)) : states;
    const possible = all.filter((state) => !isMatch(state));
    if (possible.length === 0) {
      certainRows++;
      if (form !== 'count') {
        reportMissing(rows, { read, key, isMatch: false }, own, report);
      }
    } else if (possible.length < all.length) {
      misses.push({ read, key, isMatch: false, possible, all });
    }
  }
  if (form !== 'count') {
    return { clues: misses, isComplete, work };
  }
  const clues = isComplete ? cluesOfCount(read, rows, { certainRows, misses }, report) : null;
  return { clues: clues ?? [], isComplete: clues !== null, work };
}

/**
 * Maps keys to the transaction's last write before the read, or to `none` if they were returned.
 */
function knownRows({ keys, writes, operands, starts }: Transactions, read: PredicateRead): Map<number, number> {
  const known = new Map<number, number>();
  for (let mop = starts[read.transaction]!; mop < read.end; mop++) {
    if (mop >= read.start) {
      known.set(keys[mop]!, none);
    } else if (writes[mop] === 1) {
      known.set(keys[mop]!, operands[mop]!);
    }
  }
  return known;
}

/**
 * A count decides the rows that may or may not match only if it is as low or as high as it can be.
 * Returns null otherwise. `misses` are the clues if none of them matched.
 */
function cluesOfCount(
  read: PredicateRead,
  { transactions, isStartKnown }: Rows,
  { certainRows, misses }: { readonly certainRows: number; readonly misses: readonly Clue[] },
  report: ReportAnomaly,
): readonly Clue[] | null {
  const most = isStartKnown ? certainRows + misses.length : Number.POSITIVE_INFINITY;
  if (read.count === certainRows) {
    return misses;
  }
  if (read.count === most) {
    return misses.map((miss) => {
      const possible = [...new Set(miss.all).difference(new Set(miss.possible))];
      return { ...miss, isMatch: true, possible };
    });
  }
  if (read.count > certainRows && read.count < most) {
    return null;
  }
  report('wrong-count', read.transaction, () => {
    const limit = read.count > most ? `at most ${plural(most, 'row')} can` : `${plural(certainRows, 'row')} must`;
    return {
      sentence: `${describeRead(transactions, read)}, but ${limit} match.`,
      operations: operationIndices(transactions, [read.transaction]),
    };
  });
  return [];
}

function reportWrongRows(transactions: Transactions, read: PredicateRead, report: ReportAnomaly): void {
  if (read.stray === undefined && read.duplicate === undefined) {
    return;
  }
  const problems = [
    ['non-matching-row', read.stray, 'which does not match'],
    ['duplicate-elements', read.duplicate, 'although the result has that row already'],
  ] as const;
  for (const [kind, version, problem] of problems) {
    if (version !== undefined) {
      report(kind, read.transaction, () => {
        const { key, value } = transactions.versions.labels(version);
        return {
          sentence: `${describeRead(transactions, read)}, and got row ${key} = ${value}, ${problem}.`,
          operations: operationIndices(transactions, [read.transaction]),
          details: { key, value },
        };
      });
    }
  }
}

/** Reports a row that was not returned, although every state that the read may see matches. */
function reportMissing({ transactions, table }: Rows, miss: Sighting, own: number | undefined, report: ReportAnomaly) {
  const { versions, owners } = transactions;
  const { read, key } = miss;
  const add = (kind: string, others: readonly number[], why: () => string): void =>
    report(kind, read.transaction, () => ({
      sentence: `${describeClue(transactions, miss)}, ${why()}.`,
      operations: operationIndices(transactions, [read.transaction, ...others]),
      details: { key: versions.formatKey(key) },
    }));
  if (own !== undefined) {
    add('missed-own-write', [], () => `which it had ${describeWrite(transactions, own)} itself`);
    return;
  }

  // A version that was never installed may explain it, which read uncommitted allows.
  for (const version of versions.versionsOf(key)) {
    const isAborted = versions.isAborted(version);
    const write = (isAborted ? versions.failedWriters : versions.writers).at(version);
    if (
      write !== none &&
      owners[write] !== read.transaction &&
      !matchesValue(read.predicate, table.valueIn(key, version))
    ) {
      const writer = owners[write]!;
      const what = () => `which only ${txnName(transactions, writer)} had ${describeWrite(transactions, version)}`;
      add(isAborted ? 'G1a' : 'G1b', [writer], () => `${what()}, before it ${isAborted ? 'failed' : 'wrote it again'}`);
      return;
    }
  }
  add('missing-row', [], () => 'although it exists from the start, and all its values match');
}
