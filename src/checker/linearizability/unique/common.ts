// Helpers of the fast paths in this folder, which decide in near-linear time if values are unique.
// A fast path may return null if it does not apply. `decide.ts` verifies every other result.

import type { Call, CallRef, Problem } from '../model.ts';

/**
 * Whether all optional calls are calls that never completed. This always holds for calls taken
 * directly from a history. It may not hold while a counterexample is being minimized, because
 * minimization makes completed calls optional.
 */
export function areCompletedCallsRequired(calls: readonly Call[]): boolean {
  return calls.every(({ required, completed }) => required || completed === Number.POSITIVE_INFINITY);
}

/**
 * Returns the indices of `times` from the earliest to the latest, and in their own order where
 * times are equal. The times must be integers, and not negative.
 */
export function sortByTime(times: Int32Array | Float64Array): Int32Array {
  // Time and index are packed into one number, because a typed array sorts much faster without a
  // comparator.
  const count = times.length;
  const packed = new Float64Array(count);
  for (let index = 0; index < count; index++) {
    packed[index] = times[index]! * count + index;
  }
  packed.sort();

  const indices = new Int32Array(count);
  for (let rank = 0; rank < count; rank++) {
    indices[rank] = packed[rank]! % count;
  }
  return indices;
}

/**
 * Returns the calls at the given indices, deduplicated and sorted by invocation time. An index of
 * -1 is skipped.
 */
export function selectCalls<Action>({ calls }: Problem<unknown, Action>, ids: readonly number[]): CallRef<Action>[] {
  return [...new Set(ids)]
    .sort((a, b) => a - b)
    .flatMap((id) => {
      const call = calls[id];
      return call === undefined ? [] : [{ id, call }];
    });
}
