// Helpers for the *fast paths* in this folder: algorithms that decide linearizability for one data
// type in near-linear time, if the written values are unique. A fast path returns null if it does
// not apply. Otherwise `decide.ts` verifies its result.

import type { Call, CallRef, Problem } from '../model.ts';

/**
 * Whether all optional calls (those that need not take effect) are calls that never completed. This
 * always holds for calls taken directly from a history. It may not hold while a counterexample is
 * being minimized, because minimization makes completed calls optional.
 */
export function areCompletedCallsRequired(calls: readonly Call[]): boolean {
  return calls.every(({ required, completed }) => required || completed === Number.POSITIVE_INFINITY);
}

/**
 * Returns the indices of `times`, sorted by time and then by index. The times must be non-negative
 * integers.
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
 * Returns the calls at the given indices, deduplicated and sorted by invocation time. `calls` is
 * already in that order, so it suffices to sort the indices. An index of -1 is skipped.
 */
export function selectCalls<Action>({ calls }: Problem<unknown, Action>, ids: readonly number[]): CallRef<Action>[] {
  return [...new Set(ids)]
    .sort((a, b) => a - b)
    .flatMap((id) => {
      const call = calls[id];
      return call === undefined ? [] : [{ id, call }];
    });
}
