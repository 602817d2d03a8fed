import type { BudgetCheck, ContainerAction, ContainerProblem, Decision } from '../model.ts';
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
  const { removal, maxInsert, minInsert, maxRemove, infinity, pendingRemovals, emptyRemovals } = intervals;
  const first = Int32Array.from(intervals.minRemove);
  const assigned = Int32Array.from(removal);
  // Each deadline says that all values enqueued before `after` must have been dequeued by `by`.
  // There is one for each removal that found the queue empty. There is also one for each dequeued
  // value, because everything ahead of that value had to leave first.
  const deadlines: { readonly after: number; readonly by: number }[] = emptyRemovals.map((call) => ({
    after: (calls[call]?.invoked ?? 0) + 1,
    by: calls[call]?.completed ?? infinity,
  }));
  removal.forEach((call, value) => {
    if (call >= 0) {
      deadlines.push({ after: minInsert[value]!, by: maxRemove[value]! });
    }
  });
  deadlines.sort((a, b) => b.after - a.after);
  const unremoved = [...removal.keys()].filter((value) => removal[value]! < 0);
  unremoved.sort((a, b) => maxInsert[b]! - maxInsert[a]!);
  let next = 0;
  let earliest = infinity;
  const due: { readonly value: number; readonly by: number }[] = [];
  for (const value of unremoved) {
    for (; (deadlines[next]?.after ?? -1) > maxInsert[value]!; next++) {
      earliest = Math.min(earliest, deadlines[next]?.by ?? infinity);
    }
    if (earliest < infinity) {
      due.push({ value, by: earliest });
    }
  }
  due.sort((a, b) => a.by - b.by || maxInsert[a.value]! - maxInsert[b.value]!);
  due.slice(0, pendingRemovals.length).forEach(({ value }, index) => {
    const pendingRemoval = pendingRemovals[index]!;
    assigned[value] = pendingRemoval;
    first[value] = Math.max(minInsert[value]!, (calls[pendingRemoval]?.invoked ?? 0) + 1);
  });
  return { ...intervals, removal: assigned, minRemove: first };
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

function orderValues({ removal, minInsert, maxInsert, minRemove, maxRemove, values }: ElementIntervals): QueueOrder {
  const byInsertTime = sortedBy(values.length, maxInsert);
  const removals = sortedBy(values.length, maxRemove).filter((value) => removal[value]! >= 0);
  const done = new Uint8Array(values.length);
  const sequence = new Int32Array(values.length);
  let nextInsert = 0;
  let nextRemove = 0;
  for (let index = 0; index < sequence.length; index++) {
    while (done[byInsertTime[nextInsert]!] === 1) {
      nextInsert++;
    }
    while (nextRemove < removals.length && done[removals[nextRemove]!] === 1) {
      nextRemove++;
    }
    const incoming = byInsertTime[nextInsert]!;
    const outgoing = nextRemove < removals.length ? removals[nextRemove]! : incoming;
    // Among the remaining values, `incoming` has the earliest deadline for entering the queue, and
    // `outgoing` has the earliest deadline for leaving it.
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

function interleave(
  problem: ContainerProblem,
  intervals: ElementIntervals,
  sequence: Int32Array,
): Decision<ContainerAction> | null {
  const { calls } = problem;
  const { insertion, removal, minRemove, maxInsert, maxRemove, infinity } = intervals;
  const removals = sequence.filter((value) => removal[value]! >= 0);
  const emptyRemovals = [...intervals.emptyRemovals];
  const insertDeadlines = suffixMinima(sequence.length, (index) => maxInsert[sequence[index]!]!, infinity);
  const removeDeadlines = suffixMinima(removals.length, (index) => maxRemove[removals[index]!]!, infinity);
  const emptyDeadlines = suffixMinima(
    emptyRemovals.length,
    (index) => calls[emptyRemovals[index]!]?.completed ?? 0,
    infinity,
  );
  const order: number[] = [];
  let enqueued = 0;
  let dequeued = 0;
  let emptyCount = 0;
  while (enqueued < sequence.length || dequeued < removals.length || emptyCount < emptyRemovals.length) {
    const emptyDeadline = emptyDeadlines[emptyCount]!;
    const due = Math.min(insertDeadlines[enqueued]!, removeDeadlines[dequeued]!, emptyDeadline);
    const empty = emptyRemovals[emptyCount];
    const out = removals[dequeued];
    if (enqueued === dequeued && empty !== undefined && (calls[empty]?.invoked ?? 0) < due) {
      order.push(empty);
      emptyCount++;
    } else if (dequeued < enqueued && out !== undefined && minRemove[out]! <= due) {
      order.push(removal[out]!);
      dequeued++;
    } else if (due === emptyDeadline || enqueued === sequence.length) {
      const blocked = emptyRemovals.find((call) => calls[call]?.completed === due);
      return proveNonEmpty(problem, intervals, blocked);
    } else {
      order.push(insertion[sequence[enqueued]!]!);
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
  empty: number | undefined,
): Decision<ContainerAction> | null {
  const call = problem.calls[empty ?? -1];
  if (empty === undefined || call === undefined) {
    return null;
  }
  const starts = intervals.maxInsert.map((moment) => moment + 1);
  const ends = intervals.minRemove.map((moment) => moment - 1);
  const cover = findCover(call.invoked + 1, call.completed, starts, ends);
  return cover && { kind: 'contradiction', items: callsOnElements(problem, intervals, cover, [empty]) };
}

function suffixMinima(length: number, momentAt: (index: number) => number, last: number): Float64Array {
  const minima = new Float64Array(length + 1).fill(last);
  for (let index = length - 1; index >= 0; index--) {
    minima[index] = Math.min(momentAt(index), minima[index + 1]!);
  }
  return minima;
}

function sortedBy(count: number, keys: Int32Array): Int32Array {
  const span = 0x2_000_000;
  const sorted = new Float64Array(count);
  for (let value = 0; value < count; value++) {
    sorted[value] = keys[value]! * span + value;
  }
  sorted.sort();
  const values = new Int32Array(count);
  for (let index = 0; index < count; index++) {
    values[index] = sorted[index]! % span;
  }
  return values;
}
