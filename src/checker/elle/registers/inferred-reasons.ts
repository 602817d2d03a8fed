import { abbreviate, formatList } from '../../verdict.ts';
import { explainTimeEdge, txnName } from '../analysis.ts';
import { edgeKinds } from '../cycles/graph.ts';
import type { Transactions } from '../transactions.ts';
import { none } from '../versions.ts';
import type { Inference } from './cycle-edges.ts';

/**
 * The maximum number of intermediate transactions named in a sentence. Any others are only counted.
 */
const maxListed = 3;

/**
 * Returns a clause for an anomaly report that explains why transaction `from` must precede `to`,
 * when that order was inferred rather than observed. `explainWr(a, b)` must describe how `b` read a
 * value written by `a`, or return null if it did not.
 *
 * The inference says that one key had the value `before` earlier than the value `after`. `proof` is
 * a path of dependent transactions that shows this, or null if the opposite order was ruled out
 * because it leads to a cycle. The path starts at the writer of `before`. It ends at `reader`,
 * which read `after`, or at the writer of `after` if `reader` is `none`.
 */
export function explainInference(
  transactions: Transactions,
  { from, to }: { readonly from: number; readonly to: number },
  { kind, before, after, reader, proof }: Inference,
  explainWr: (from: number, to: number) => string | null,
): string {
  const { versions } = transactions;
  const name = (transaction: number): string => txnName(transactions, transaction);
  const first = name(from);
  const second = name(to);

  // `before` and `after` are IDs of values. IDs below `versions.count` stand for written values,
  // and the others for the keys' initial values.
  const isWritten = before < versions.count;
  const earlier = versions.format(before);
  const later = versions.format(after);
  const key = versions.formatKey(versions.keys.at(isWritten ? before : after));
  const cause =
    proof === null ? 'the other order contradicts other reads' : explainPath(transactions, proof, explainWr);

  if (kind === edgeKinds.rw) {
    return isWritten
      ? `${first} read ${key} = ${earlier}, before ${second} wrote ${later} (${cause})`
      : `${first} read the initial value of ${key} and so did not see ${second}'s write of ${later}`;
  }
  const evidence = reader === none ? '' : `: ${name(reader)} still read ${later}`;
  return `${first} wrote ${key} = ${earlier} before ${second} wrote ${later}${evidence} (${cause})`;
}

/**
 * Explains why the last transaction in `proof` follows the first, either directly or through the
 * intermediate transactions.
 */
function explainPath(
  transactions: Transactions,
  proof: readonly number[],
  explainWr: (from: number, to: number) => string | null,
): string {
  const name = (transaction: number): string => txnName(transactions, transaction);
  const first = proof[0] ?? none;
  const second = proof.at(-1) ?? none;
  if (proof.length > 2) {
    const listed = formatList(abbreviate(proof.slice(1, -1), maxListed, name));
    return `${name(second)} comes after ${name(first)} via ${listed}`;
  }

  const readReason = explainWr(first, second);
  if (readReason !== null) {
    return readReason;
  }
  const isLater = (transactions.completions[first] ?? none) < (transactions.invocations[second] ?? none);
  return isLater
    ? explainTimeEdge(transactions, first, second, 'realtime')
    : `${name(second)} comes after ${name(first)}`;
}
