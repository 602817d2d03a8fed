import { assert } from '../../../base/assert.ts';
import type { Call } from '../model.ts';

/**
 * A history's calls, arranged by time so that the search for a linearization knows which calls are
 * *open* (invoked, but not yet completed) at each completion. A call's *number* is its index in
 * invocation order.
 *
 * The search moves from one completion to the next; at position `p`, it has passed the first `p`.
 * To pass a completion, it must have applied the completing call to the model's state. It may first
 * apply any other calls that have been invoked by then (Wing and Gong 1993; Lowe 2017).
 *
 * Each call is assigned a slot, a small integer that is unique among the calls open at the same
 * time. A set of open calls therefore fits in a bitset of a few words, regardless of the history's
 * length. Calls that never complete never release their slots.
 *
 * For example, call 0 begins, 1 begins, 1 completes, 2 begins, 0 completes, and 2 completes. Then
 * `returns` is [1, 0, 2], `opened` is [2, 3, 3], and `slot` is [0, 1, 1]: call 2 reuses the slot of
 * call 1.
 */
export interface CallTimeline {
  /** The numbers of the calls that complete, in completion order. */
  readonly returns: Int32Array;
  /** Each call's index in `returns`, or `returns.length` if the call never completes. */
  readonly deadline: Int32Array;
  /** For each position `p`, the number of calls invoked before completion `p`. */
  readonly opened: Int32Array;
  /** Each call's slot. */
  readonly slot: Int32Array;
  /**
   * For each call, the previous call that had its slot, or -1. When the search backtracks past a
   * call's invocation, it gives the slot back to this previous call.
   */
  readonly previousInSlot: Int32Array;
  /** The number of slots. */
  readonly slots: number;
}

/**
 * The maximum number of calls in a timeline. This limit allows a call number and a time below 2^29
 * to be packed into one double without loss of precision.
 */
const maxCalls = 0x1_000_000;

/** Builds the timeline for these calls, which must be sorted by invocation time. */
export function buildCallTimeline(calls: readonly Call[]): CallTimeline {
  assert(calls.length < maxCalls, 'too many calls for one search');
  const returns = completionOrder(calls);
  const deadline = new Int32Array(calls.length).fill(returns.length);
  for (let position = 0; position < returns.length; position++) {
    const call = returns[position]!;
    deadline[call] = position;
  }

  // Before each completion, assign slots to the calls invoked by then. Afterwards, free the slot of
  // the call that completed.
  const opened = new Int32Array(returns.length);
  const slot = new Int32Array(calls.length);
  const previousInSlot = new Int32Array(calls.length);
  const occupants: number[] = [];
  const freeSlots: number[] = [];
  let next = 0;
  for (let position = 0; position < returns.length; position++) {
    const returning = returns[position]!;
    const time = calls[returning]!.completed;
    for (; next < calls.length && calls[next]!.invoked < time; next++) {
      const index = freeSlots.pop() ?? occupants.length;
      slot[next] = index;
      previousInSlot[next] = occupants[index] ?? -1;
      occupants[index] = next;
    }
    opened[position] = next;
    freeSlots.push(slot[returning]!);
  }
  return { returns, deadline, opened, slot, previousInSlot, slots: occupants.length };
}

/** Returns the numbers of the calls that complete, in completion order. */
function completionOrder(calls: readonly Call[]): Int32Array {
  // Time and call are packed into one number, because a typed array sorts much faster without a
  // comparator.
  const ends = new Float64Array(calls.length);
  let count = 0;
  for (let id = 0; id < calls.length; id++) {
    const { completed } = calls[id]!;
    if (completed !== Number.POSITIVE_INFINITY) {
      ends[count++] = completed * maxCalls + id;
    }
  }

  const sorted = ends.subarray(0, count).sort();
  const returns = new Int32Array(count);
  for (let index = 0; index < count; index++) {
    returns[index] = sorted[index]! % maxCalls;
  }
  return returns;
}
