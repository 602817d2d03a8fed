// Decides linearizability for FIFO queues without a search. It works on the intervals in which each
// value can enter and leave the queue (`element-intervals.ts`). For example:
//
//   |- enqueue a -|   |- enqueue b -|   |- dequeue b -|   |- dequeue a -|
//
// The enqueues put a ahead of b, and the dequeues put b ahead of a: a contradiction. If the two
// enqueues overlapped, or the two dequeues, there would be an order.
//
// Time is measured in *moments*: moment m is the instant just before history event m. So a call can
// take effect from `invoked + 1` to `completed`. Values and calls are identified by their indexes.
// Value v enters the queue between `minInsert[v]` and `maxInsert[v]`, and leaves it between
// `minRemove[v]` and `maxRemove[v]`. `insertion[v]` is the call that enqueued it, and `removal[v]`
// is the call that dequeued it, or -1.

import type { BudgetCheck, Call, ContainerAction, ContainerProblem, Decision } from '../model.ts';
import { sortByTime } from './common.ts';
import { callsOnElements, computeIntervals, type ElementIntervals, findCover } from './element-intervals.ts';

/**
 * Decides linearizability for FIFO queues. If a value is inserted more than once, `pairing.ts`
 * guesses which copy each removal took. The algorithm has two steps, and each can find a
 * contradiction (Henzinger, Sezgin and Vafeiadis 2013):
 * 1. Order the values. A is ahead of B if A's insertion completed before B's insertion began, or if
 *    A's removal completed before B's removal began. It is a contradiction if each of two values
 *    must be ahead of the other.
 * 2. Interleave the calls. Insertions go as late as possible and removals as early as possible, so
 *    that the queue is empty as often as possible. It is a contradiction if a removal found the
 *    queue empty although it held some value at every moment of that call.
 *
 * Returns null if this method cannot decide the history, which then needs the general search.
 */
export function decideQueue(problem: ContainerProblem, checkBudget: BudgetCheck): Decision<ContainerAction> | null {
  const intervals = computeIntervals(problem);
  if (intervals?.kind !== 'intervals') {
    return intervals;
  }

  checkBudget();
  const assigned = assignPendingRemovals(problem, intervals);
  checkBudget();
  const sequence = orderValues(assigned);
  if (sequence.conflict !== null) {
    return { kind: 'contradiction', items: callsOnElements(problem, intervals, sequence.conflict) };
  }

  checkBudget();
  return interleave(problem, assigned, sequence.values);
}

/**
 * Guesses which values were taken by the removals that never returned. A value that no removal
 * returned must still have left the queue if a value behind it was dequeued, or if the queue was
 * later found empty. Such values are assigned to these removals, starting with the one that had to
 * leave first.
 */
function assignPendingRemovals({ calls }: ContainerProblem, intervals: ElementIntervals): ElementIntervals {
  if (intervals.pendingRemovals.length === 0) {
    return intervals;
  }

  const { minInsert, pendingRemovals } = intervals;
  const removal = intervals.removal.slice();
  const minRemove = intervals.minRemove.slice();
  const taken = valuesThatMustLeave(calls, intervals).slice(0, pendingRemovals.length);
  for (const [index, value] of taken.entries()) {
    const pendingRemoval = pendingRemovals[index]!;
    removal[value] = pendingRemoval;
    minRemove[value] = Math.max(minInsert[value]!, calls[pendingRemoval]!.invoked + 1);
  }
  return { ...intervals, removal, minRemove };
}

/**
 * Returns the values that no removal returned but that must have left the queue, most urgent first.
 */
function valuesThatMustLeave(calls: readonly Call[], intervals: ElementIntervals): number[] {
  const { removal, maxInsert, minInsert, maxRemove, infinity, emptyRemovals } = intervals;

  // Each deadline says that all values enqueued before `after` must have been dequeued by `by`.
  // There is one for each removal that found the queue empty. There is also one for each dequeued
  // value, because everything ahead of that value had to leave first.
  const deadlines = emptyRemovals.map((call) => ({ after: calls[call]!.invoked + 1, by: calls[call]!.completed }));
  removal.forEach((call, value) => {
    if (call >= 0) {
      deadlines.push({ after: minInsert[value]!, by: maxRemove[value]! });
    }
  });

  // Go backwards in time: a deadline that applies to a value also applies to all earlier ones.
  deadlines.sort((a, b) => b.after - a.after);
  const unremoved = [...removal.keys()].filter((value) => removal[value]! < 0);
  unremoved.sort((a, b) => maxInsert[b]! - maxInsert[a]!);
  let next = 0;
  let earliest = infinity;
  const due: { readonly value: number; readonly by: number }[] = [];
  for (const value of unremoved) {
    for (; next < deadlines.length && deadlines[next]!.after > maxInsert[value]!; next++) {
      earliest = Math.min(earliest, deadlines[next]!.by);
    }
    if (earliest < infinity) {
      due.push({ value, by: earliest });
    }
  }

  due.sort((a, b) => a.by - b.by || maxInsert[a.value]! - maxInsert[b.value]!);
  return due.map(({ value }) => value);
}

interface QueueOrder {
  /**
   * The values in the order in which they enter and leave the queue. Values that were never removed
   * come last.
   */
  readonly values: Int32Array;
  /**
   * Two values that contradict each other because neither can be ahead of the other in the queue,
   * or null if there is no such pair.
   */
  readonly conflict: readonly number[] | null;
}

/** Step 1: repeatedly picks a value that can be ahead of all remaining ones. */
function orderValues({ removal, minInsert, maxInsert, minRemove, maxRemove, values }: ElementIntervals): QueueOrder {
  const byInsertTime = sortByTime(maxInsert);
  const removals = sortByTime(maxRemove).filter((value) => removal[value]! >= 0);
  const done = new Uint8Array(values.length);
  const sequence = new Int32Array(values.length);
  let nextInsert = 0;
  let nextRemove = 0;

  for (let index = 0; index < sequence.length; index++) {
    // Skip the values that are in the sequence already.
    while (done[byInsertTime[nextInsert]!] === 1) {
      nextInsert++;
    }
    while (nextRemove < removals.length && done[removals[nextRemove]!] === 1) {
      nextRemove++;
    }

    // Among the remaining values, `incoming` has the earliest deadline for entering the queue, and
    // `outgoing` has the earliest deadline for leaving it.
    const incoming = byInsertTime[nextInsert]!;
    const outgoing = nextRemove < removals.length ? removals[nextRemove]! : incoming;

    // `incoming` goes first, unless its earliest moment to leave is after the deadline of
    // `outgoing`.
    let first = incoming;
    if (minRemove[incoming]! > maxRemove[outgoing]!) {
      if (minInsert[outgoing]! > maxInsert[incoming]!) {
        return { values: sequence, conflict: [incoming, outgoing] };
      }
      first = outgoing;
    }
    sequence[index] = first;
    done[first] = 1;
  }
  return { values: sequence, conflict: null };
}

/**
 * Step 2: merges the insertions, the removals and the removals that found nothing into one order.
 * `sequence` is the order of the values.
 */
function interleave(
  problem: ContainerProblem,
  intervals: ElementIntervals,
  sequence: Int32Array,
): Decision<ContainerAction> | null {
  const { calls } = problem;
  const { insertion, removal, minRemove, maxInsert, maxRemove, emptyRemovals, infinity } = intervals;
  const removals = sequence.filter((value) => removal[value]! >= 0);

  // The insertions, the removals and the empty removals each keep their order. So a call must
  // happen by its own deadline, and also by the deadlines of all later calls in its list.
  const insertDeadlines = suffixMinima(sequence, (value) => maxInsert[value]!, infinity);
  const removeDeadlines = suffixMinima(removals, (value) => maxRemove[value]!, infinity);
  const emptyDeadlines = suffixMinima(emptyRemovals, (call) => calls[call]!.completed, infinity);

  const order: number[] = [];
  let enqueued = 0;
  let dequeued = 0;
  let emptyCount = 0;
  while (enqueued < sequence.length || dequeued < removals.length || emptyCount < emptyRemovals.length) {
    const emptyDeadline = emptyDeadlines[emptyCount]!;
    // The next call must be able to happen by this moment, or some other call would be late.
    const due = Math.min(insertDeadlines[enqueued]!, removeDeadlines[dequeued]!, emptyDeadline);
    const empty = emptyRemovals[emptyCount];
    const front = removals[dequeued];

    if (enqueued === dequeued && empty !== undefined && calls[empty]!.invoked < due) {
      // The queue is empty now, so place the next removal that reported an empty queue.
      order.push(empty);
      emptyCount++;
    } else if (dequeued < enqueued && front !== undefined && minRemove[front]! <= due) {
      order.push(removal[front]!);
      dequeued++;
    } else if (due === emptyDeadline || enqueued === sequence.length) {
      // No removal is possible, and another insertion would not help. If the call that is due found
      // the queue empty, try to prove that the queue cannot have been empty.
      const blocked = emptyRemovals.find((call) => calls[call]?.completed === due);
      return blocked === undefined ? null : proveNonEmpty(problem, intervals, blocked);
    } else {
      const value = sequence[enqueued]!;
      order.push(insertion[value]!);
      enqueued++;
    }
  }
  return { kind: 'linearizable', order };
}

/**
 * Proves that the queue was never empty during a removal that reported it empty. The proof is a set
 * of values, at least one of which was in the queue at every moment of the call.
 */
function proveNonEmpty(
  problem: ContainerProblem,
  intervals: ElementIntervals,
  empty: number,
): Decision<ContainerAction> | null {
  const call = problem.calls[empty]!;

  // A value is certainly in the queue after its last chance to enter, and before its first chance
  // to leave.
  const starts = intervals.maxInsert.map((moment) => moment + 1);
  const ends = intervals.minRemove.map((moment) => moment - 1);
  const cover = findCover(call.invoked + 1, call.completed, starts, ends);
  return cover && { kind: 'contradiction', items: callsOnElements(problem, intervals, cover, [empty]) };
}

/**
 * Returns, for each index, the earliest moment of the items from there on. One more entry, `last`,
 * follows the end.
 */
function suffixMinima(items: ArrayLike<number>, momentOf: (item: number) => number, last: number): Float64Array {
  const minima = new Float64Array(items.length + 1).fill(last);
  for (let index = items.length - 1; index >= 0; index--) {
    minima[index] = Math.min(momentOf(items[index]!), minima[index + 1]!);
  }
  return minima;
}
