import { enumeration } from '../../verdict.ts';
import { nameOf, reasonOfTime } from '../analysis.ts';
import type { Inference } from '../cycles/cycle-edges.ts';
import { kinds } from '../cycles/graph.ts';
import type { Transactions } from '../transactions.ts';
import { none } from './versions.ts';

/** The maximum number of intermediate transactions named in a sentence. Any others are only counted. */
const mostNamed = 3;

/**
 * Returns a clause for an anomaly report that explains why transaction `from` must precede `to`, when that order was inferred rather than observed.
 * `reasonToRead(a, b)` must describe how `b` read a value written by `a`, or return null if it did not.
 */
export function reasonOfInference(
  transactions: Transactions,
  from: number,
  to: number,
  { kind, before, after, reader, by }: Inference,
  reasonToRead: (from: number, to: number) => string | null,
): string {
  const { versions } = transactions;
  const name = (transaction: number): string => nameOf(transactions, transaction);
  const [first, second] = [name(from), name(to)];
  const isWritten = before < versions.count;
  const [earlier, later] = [before, after].map((state) => versions.text(state));
  const key = versions.keyText(versions.keys.at(isWritten ? before : after));
  const why = by === null ? 'the other order contradicts other reads' : reasonToFollow(transactions, by, reasonToRead);
  if (kind === kinds.rw) {
    return isWritten
      ? `${first} read ${key} = ${earlier}, before ${second} wrote ${later} (${why})`
      : `${first} read ${key} as it was at first and so did not see ${second}'s write of ${later}`;
  }
  const shows = reader === none ? '' : `: ${name(reader)} still read ${later}`;
  return `${first} wrote ${key} = ${earlier} before ${second} wrote ${later}${shows} (${why})`;
}

/** Explains why the last transaction in `by` follows the first, either directly or through the intermediate transactions. */
function reasonToFollow(
  transactions: Transactions,
  by: readonly number[],
  reasonToRead: (from: number, to: number) => string | null,
): string {
  const name = (transaction: number): string => nameOf(transactions, transaction);
  const [first, second] = [by[0] ?? none, by.at(-1) ?? none];
  if (by.length > 2) {
    const between = by.slice(1, -1);
    const more = between.length > mostNamed ? [`${between.length - mostNamed} more`] : [];
    const named = enumeration([...between.slice(0, mostNamed).map(name), ...more]);
    return `${name(second)} comes after ${name(first)} by way of ${named}`;
  }
  const isLater = (transactions.completions[first] ?? none) < (transactions.invocations[second] ?? none);
  return (
    reasonToRead(first, second) ??
    (isLater ? reasonOfTime(transactions, first, second, 'realtime') : `${name(second)} comes after ${name(first)}`)
  );
}
