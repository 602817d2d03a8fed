import type { Call } from '../model.ts';

/**
 * A grow-only object that is always read in full, such as a log. Each value is added once, so sorting the reads by size reveals the order in which
 * the values were added.
 */
export interface Accumulated {
  /** For each value, the number of the call that added it, or -1 if it was present initially. */
  readonly coming: Int32Array;
  /** For each value, the index in `reads` of the first read that returned it, or `reads.length` if no read did. */
  readonly firstSeen: Int32Array;
  /** The reads' call numbers, sorted by how many values each returned and then by invocation time. */
  readonly reads: readonly number[];
}

/**
 * Either a valid order of the calls, or a conflict. A conflict lists two calls whose order, as implied by the reads, contradicts real time. It also
 * lists any further call and the values needed to show that they must be in that order.
 */
export type Arrangement =
  | { readonly kind: 'order'; readonly order: readonly number[] }
  | { readonly kind: 'clash'; readonly calls: readonly number[]; readonly values: readonly number[] };

/**
 * Orders the calls so that each value is added just before the first read that returned it. Values that were never read come last, or are omitted if
 * their calls are optional. Then checks the result against real-time order.
 */
export function arranged(
  calls: readonly Call[],
  { coming, firstSeen, reads }: Accumulated,
  values: readonly number[],
): Arrangement {
  const order: number[] = [];
  /** For each position in the order, the number of the value added there, or -1 for a read. */
  const valueAt: number[] = [];
  let next = 0;
  const addUpTo = (read: number): void => {
    for (; next < values.length && (firstSeen[values[next] as number] as number) <= read; next++) {
      const value = values[next] as number;
      const call = coming[value] as number;
      if (call < 0 || (read === reads.length && calls[call]?.required !== true)) continue;
      order.push(call);
      valueAt.push(value);
    }
  };
  for (const [place, read] of reads.entries()) {
    addUpTo(place);
    order.push(read);
    valueAt.push(-1);
  }
  addUpTo(reads.length);
  const latest = { invoked: -1, place: -1 };
  for (const [place, call] of order.entries()) {
    const { invoked, completed } = calls[call] as Call;
    if (completed < latest.invoked) return clashOf(order, valueAt, latest.place, place);
    if (invoked > latest.invoked) Object.assign(latest, { invoked, place });
  }
  return { kind: 'order', order };
}

/** Describes a contradiction between two calls: `former` must come first in the order, but was invoked after `later` completed. */
function clashOf(order: readonly number[], valueAt: readonly number[], former: number, later: number): Arrangement {
  const places = [former, later];
  const values = [former, later].flatMap((place) => (valueAt[place] === -1 ? [] : [valueAt[place] as number]));
  if (valueAt[former] === -1) {
    // To prove that the read `former` comes before `later`, cite the first value added after that read. The read lacks this value, so it must precede
    // the addition. This only helps if the addition is `later` itself or comes before it.
    const seenSince = valueAt.findIndex((value, place) => place > former && value !== -1);
    if (seenSince >= 0 && seenSince <= later) {
      places.push(seenSince);
      values.push(valueAt[seenSince] as number);
    }
  } else if (valueAt[later] !== -1) {
    const between = valueAt.findIndex((value, place) => place > former && value === -1);
    if (between >= 0) places.push(between);
  }
  return { kind: 'clash', calls: places.map((place) => order[place] as number), values };
}
