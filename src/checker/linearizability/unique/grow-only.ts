import type { Call } from '../model.ts';

/**
 * A grow-only object that is always read in full, such as a log. Each value is added once, so
 * sorting the reads by size reveals the order in which the values were added.
 */
export interface GrowOnlyHistory {
  /** For each value, the number of the call that added it, or -1 if it was present initially. */
  readonly inserts: Int32Array;
  /**
   * For each value, the index in `reads` of the first read that returned it, or `reads.length` if
   * no read did.
   */
  readonly firstSeen: Int32Array;
  /**
   * The reads' call numbers, sorted by how many values each returned and then by invocation time.
   */
  readonly reads: readonly number[];
}

/**
 * Either a valid order of the calls, or a conflict. A conflict lists two calls whose order, as
 * implied by the reads, contradicts real time. It also lists any further call and the values needed
 * to show that they must be in that order.
 */
export type OrderingResult =
  | { readonly kind: 'order'; readonly order: readonly number[] }
  | { readonly kind: 'conflict'; readonly calls: readonly number[]; readonly values: readonly number[] };

/**
 * Orders the calls so that each value is added just before the first read that returned it. Values
 * that were never read come last, or are omitted if their calls are optional. Then checks the
 * result against real-time order.
 */
export function orderByReads(
  calls: readonly Call[],
  { inserts, firstSeen, reads }: GrowOnlyHistory,
  values: readonly number[],
): OrderingResult {
  const order: number[] = [];
  /** For each position in the order, the number of the value added there, or -1 for a read. */
  const valueAt: number[] = [];
  let next = 0;
  const addUpTo = (read: number): void => {
    for (; next < values.length && firstSeen[values[next]!]! <= read; next++) {
      const value = values[next]!;
      const call = inserts[value]!;
      if (call < 0 || (read === reads.length && calls[call]?.required !== true)) {
        continue;
      }
      order.push(call);
      valueAt.push(value);
    }
  };
  for (const [index, read] of reads.entries()) {
    addUpTo(index);
    order.push(read);
    valueAt.push(-1);
  }
  addUpTo(reads.length);
  const latest = { invoked: -1, index: -1 };
  for (const [index, call] of order.entries()) {
    const { invoked, completed } = calls[call]!;
    if (completed < latest.invoked) {
      return toConflict(order, valueAt, latest.index, index);
    }
    if (invoked > latest.invoked) {
      Object.assign(latest, { invoked, index });
    }
  }
  return { kind: 'order', order };
}

/**
 * Describes a contradiction between two calls: `earlier` must come first in the order, but was
 * invoked after `later` completed.
 */
function toConflict(
  order: readonly number[],
  valueAt: readonly number[],
  earlier: number,
  later: number,
): OrderingResult {
  const indices = [earlier, later];
  const values = [earlier, later].flatMap((index) => (valueAt[index] === -1 ? [] : [valueAt[index]!]));
  if (valueAt[earlier] === -1) {
    // To prove that the read `earlier` comes before `later`, cite the first value added after that
    // read. The read lacks this value, so it must precede the addition. This only helps if the
    // addition is `later` itself or comes before it.
    const nextAdded = valueAt.findIndex((value, index) => index > earlier && value !== -1);
    if (nextAdded >= 0 && nextAdded <= later) {
      indices.push(nextAdded);
      values.push(valueAt[nextAdded]!);
    }
  } else if (valueAt[later] !== -1) {
    const gapIndex = valueAt.findIndex((value, index) => index > earlier && value === -1);
    if (gapIndex >= 0) {
      indices.push(gapIndex);
    }
  }
  return { kind: 'conflict', calls: indices.map((index) => order[index]!), values };
}
