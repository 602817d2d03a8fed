import { assert } from '../../../base/assert.ts';
import type { Call } from '../model.ts';

/**
 * A history's calls, arranged by time so that the search knows which calls are open at each completion. The search moves from one completion to the
 * next; at position `p`, it has passed the first `p`. To pass a completion, it must apply the completing call. It may first apply any other calls
 * that have been invoked by then (Wing and Gong 1993; Lowe 2017).
 *
 * Each call is assigned a slot, a small integer that is unique among the calls open at the same time. A set of open calls therefore fits in a bitset
 * of a few words, regardless of the history's length. Calls that never complete never release their slots.
 */
export interface CallTimeline {
  /** The numbers of the calls that complete, in completion order. */
  readonly returns: Int32Array;
  /** Each call's index in `returns`, or `returns.length` if the call never completes. */
  readonly deadline: Int32Array;
  /** For each position `p`, the number of calls invoked before completion `p`. */
  readonly opened: Int32Array;
  readonly slot: Int32Array;
  /** For each call, the previous call in the same slot, or -1 if there is none. */
  readonly before: Int32Array;
  readonly slots: number;
}

/**
 * The maximum number of calls in a timeline. This limit allows a call number and a time below 2^29 to be packed into one double without loss of
 * precision.
 */
const mostCalls = 0x1_000_000;

/** Builds the timeline for these calls, which must be sorted by invocation time. */
export function timelineOf(calls: readonly Call[]): CallTimeline {
  assert(calls.length < mostCalls, 'a search is given some millions of calls at most');
  const ends = new Float64Array(calls.length);
  let returning = 0;
  for (let number = 0; number < calls.length; number++) {
    const { completed } = calls[number] as Call;
    if (completed !== Number.POSITIVE_INFINITY) ends[returning++] = completed * mostCalls + number;
  }
  const sorted = ends.subarray(0, returning).sort();
  const returns = new Int32Array(returning);
  const deadline = new Int32Array(calls.length).fill(returning);
  for (let place = 0; place < returning; place++) {
    const number = (sorted[place] as number) % mostCalls;
    returns[place] = number;
    deadline[number] = place;
  }
  const opened = new Int32Array(returning);
  const slot = new Int32Array(calls.length);
  const before = new Int32Array(calls.length);
  const occupants: number[] = [];
  const free: number[] = [];
  let next = 0;
  for (let position = 0; position < returns.length; position++) {
    const returning = returns[position] as number;
    const time = (calls[returning] as Call).completed;
    for (; next < calls.length && (calls[next] as Call).invoked < time; next++) {
      const place = free.pop() ?? occupants.length;
      slot[next] = place;
      before[next] = occupants[place] ?? -1;
      occupants[place] = next;
    }
    opened[position] = next;
    free.push(slot[returning] as number);
  }
  return { returns, deadline, opened, slot, before, slots: occupants.length };
}
