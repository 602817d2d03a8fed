import { assert } from '../../../base/assert.ts';
import type { Call } from '../model.ts';

/**
 * A history's calls, arranged by time so that the search knows which calls are open at each
 * completion. The search moves from one completion to the next; at position `p`, it has passed the
 * first `p`. To pass a completion, it must apply the completing call. It may first apply any other
 * calls that have been invoked by then (Wing and Gong 1993; Lowe 2017).
 *
 * Each call is assigned a slot, a small integer that is unique among the calls open at the same
 * time. A set of open calls therefore fits in a bitset of a few words, regardless of the history's
 * length. Calls that never complete never release their slots.
 */
export interface CallTimeline {
  /** The numbers of the calls that complete, in completion order. */
  readonly returns: Int32Array;
  /** Each call's index in `returns`, or `returns.length` if the call never completes. */
  readonly deadline: Int32Array;
  /** For each position `p`, the number of calls invoked before completion `p`. */
  readonly opened: Int32Array;
  readonly slot: Int32Array;
  /**
   * For each call, the previous call that used the same bit in the bitset of pending calls, or -1
   * if there is none.
   */
  readonly previousInSlot: Int32Array;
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
  const ends = new Float64Array(calls.length);
  let returning = 0;
  for (let id = 0; id < calls.length; id++) {
    const { completed } = calls[id]!;
    if (completed !== Number.POSITIVE_INFINITY) {
      ends[returning++] = completed * maxCalls + id;
    }
  }
  const sorted = ends.subarray(0, returning).sort();
  const returns = new Int32Array(returning);
  const deadline = new Int32Array(calls.length).fill(returning);
  for (let index = 0; index < returning; index++) {
    const id = sorted[index]! % maxCalls;
    returns[index] = id;
    deadline[id] = index;
  }
  const opened = new Int32Array(returning);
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
