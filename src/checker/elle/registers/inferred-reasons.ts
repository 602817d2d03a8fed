import { abbreviate, formatList } from '../../../base/format.ts';
import { explainTimeEdge, txnName } from '../analysis.ts';
import { edgeKinds } from '../cycles/graph.ts';
import type { Transactions } from '../transactions.ts';
import { none, type Versions } from '../versions.ts';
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
 * The inference orders two values of one key. Transaction `from` wrote the older value, or read it
 * in the case of an rw edge. Transaction `to` wrote the newer value.
 *
 * `proof` is a path of dependent transactions from the writer of the older value to `reader`, which
 * read the newer one. If `reader` is `none`, the path ends at the writer of the newer value.
 * `proof` is null if the opposite order was ruled out because it leads to a cycle.
 *
 * `unreturned` says what the reader saw, if it was a predicate read that did not return the row.
 */
export function explainInference(
  transactions: Transactions,
  { from, to }: { readonly from: number; readonly to: number },
  { kind, before: olderId, after: newerId, reader, proof }: Inference,
  explainWr: (from: number, to: number) => string | null,
  unreturned: string | null,
): string {
  const { versions } = transactions;
  const name = (transaction: number): string => txnName(transactions, transaction);
  const first = name(from);
  const second = name(to);

  // IDs below `versions.count` stand for written values, and the others for the keys' initial
  // values.
  const isWritten = olderId < versions.count;
  const older = versions.format(olderId);
  const newer = versions.format(newerId);
  const key = versions.formatKey(versions.keys.at(isWritten ? olderId : newerId));
  const cause =
    proof === null
      ? `writing ${newer} before ${older} would create a dependency cycle`
      : explainPath(transactions, proof, explainWr);

  if (unreturned !== null && kind === edgeKinds.rw) {
    return isWritten ? `${unreturned}, after ${older} (${cause})` : unreturned;
  }
  const overwrite = versions.absences.has(newerId) ? 'deleted it' : `wrote ${newer}`;
  if (kind === edgeKinds.rw) {
    return isWritten
      ? `${first} read ${key} = ${older}, before ${second} ${overwrite} (${cause})`
      : `${first} read the initial value of ${key} and so did not see ${second}'s ${describeChange(versions, newerId)}`;
  }
  const sighting = () => unreturned ?? `${name(reader)} read ${newer} after ${older} was written`;
  const evidence = reader === none ? '' : `: ${sighting()}`;
  return `${first} wrote ${key} = ${older} before ${second} ${overwrite}${evidence} (${cause})`;
}

/** Such as `write of 5`, or `delete`. */
export function describeChange(versions: Versions, version: number): string {
  return versions.absences.has(version) ? 'delete' : `write of ${versions.format(version)}`;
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
