import type { ContainerAction, ContainerProblem, Decision, Look } from '../model.ts';
import { noLook } from './common.ts';
import { callsOnElements, coverOf, type ElementIntervals, intervalsOf } from './element-intervals.ts';

/**
 * Decides linearizability for FIFO queues. If a value is inserted more than once, `pairing.ts` guesses which copy each removal took. The algorithm
 * has two steps, and each can find a contradiction (Henzinger, Sezgin and Vafeiadis 2013):
 * 1. Order the values. A is ahead of B if A's insertion completed before B's insertion began, or if A's removal completed before B's removal began.
 *    It is a contradiction if each of two values must be ahead of the other.
 * 2. Interleave the calls. Insertions go as late as possible and removals as early as possible, so that the queue is empty as often as possible. It
 *    is a contradiction if a removal found the queue empty although it held some value at every moment of that call.
 */
export function decideQueue(problem: ContainerProblem, look: Look = noLook): Decision<ContainerAction> | null {
  const intervals = intervalsOf(problem);
  if (intervals?.kind !== 'intervals') return intervals;
  look();
  const taken = assignTakes(problem, intervals);
  look();
  const line = lineUp(taken);
  if (line.clash !== null) {
    return { kind: 'contradiction', items: callsOnElements(problem, intervals, line.clash) };
  }
  look();
  return merge(problem, taken, line.values);
}

/**
 * Guesses which values were taken by the removals that never returned. A value that no removal returned must still have left the queue if a value
 * behind it was dequeued, or if the queue was later found empty. Such values are assigned to these removals, starting with the one that had to leave
 * first.
 */
function assignTakes({ calls }: ContainerProblem, intervals: ElementIntervals): ElementIntervals {
  if (intervals.takes.length === 0) return intervals;
  const { removal, lastIn, firstIn, lastOut, never, takes, empties } = intervals;
  const first = Int32Array.from(intervals.firstOut);
  const taken = Int32Array.from(removal);
  // Each deadline says that all values enqueued before `after` must have been dequeued by `by`. There is one for each removal that found the queue
  // empty. There is also one for each dequeued value, because everything ahead of that value had to leave first.
  const deadlines: { readonly after: number; readonly by: number }[] = empties.map((call) => ({
    after: (calls[call]?.invoked ?? 0) + 1,
    by: calls[call]?.completed ?? never,
  }));
  removal.forEach((call, value) => {
    if (call >= 0) deadlines.push({ after: firstIn[value] as number, by: lastOut[value] as number });
  });
  deadlines.sort((a, b) => b.after - a.after);
  const staying = [...removal.keys()].filter((value) => (removal[value] as number) < 0);
  staying.sort((a, b) => (lastIn[b] as number) - (lastIn[a] as number));
  let next = 0;
  let earliest = never;
  const due: { readonly value: number; readonly by: number }[] = [];
  for (const value of staying) {
    for (; (deadlines[next]?.after ?? -1) > (lastIn[value] as number); next++) {
      earliest = Math.min(earliest, deadlines[next]?.by ?? never);
    }
    if (earliest < never) due.push({ value, by: earliest });
  }
  due.sort((a, b) => a.by - b.by || (lastIn[a.value] as number) - (lastIn[b.value] as number));
  due.slice(0, takes.length).forEach(({ value }, place) => {
    const take = takes[place] as number;
    taken[value] = take;
    first[value] = Math.max(firstIn[value] as number, (calls[take]?.invoked ?? 0) + 1);
  });
  return { ...intervals, removal: taken, firstOut: first };
}

interface Line {
  /** The values in the order in which they enter and leave the queue. Values that were never removed come last. */
  readonly values: Int32Array;
  /** Two values that contradict each other because neither can be ahead of the other in the queue, or null if there is no such pair. */
  readonly clash: readonly number[] | null;
}

function lineUp({ removal, firstIn, lastIn, firstOut, lastOut, values }: ElementIntervals): Line {
  const byIn = sortedBy(values.length, lastIn);
  const going = sortedBy(values.length, lastOut).filter((value) => (removal[value] as number) >= 0);
  const done = new Uint8Array(values.length);
  const line = new Int32Array(values.length);
  let nextIn = 0;
  let nextOut = 0;
  for (let place = 0; place < line.length; place++) {
    while (done[byIn[nextIn] as number] === 1) nextIn++;
    while (nextOut < going.length && done[going[nextOut] as number] === 1) nextOut++;
    const incoming = byIn[nextIn] as number;
    const outgoing = nextOut < going.length ? (going[nextOut] as number) : incoming;
    // Among the remaining values, `incoming` has the earliest deadline for entering the queue, and `outgoing` has the earliest deadline for leaving
    // it.
    let first = incoming;
    if ((firstOut[incoming] as number) > (lastOut[outgoing] as number)) {
      if ((firstIn[outgoing] as number) > (lastIn[incoming] as number)) {
        return { values: line, clash: [incoming, outgoing] };
      }
      first = outgoing;
    }
    line[place] = first;
    done[first] = 1;
  }
  return { values: line, clash: null };
}

function merge(
  problem: ContainerProblem,
  intervals: ElementIntervals,
  line: Int32Array,
): Decision<ContainerAction> | null {
  const { calls } = problem;
  const { insertion, removal, firstOut, lastIn, lastOut, never } = intervals;
  const going = line.filter((value) => (removal[value] as number) >= 0);
  const empties = [...intervals.empties];
  const lastInFrom = suffixMinima(line.length, (place) => lastIn[line[place] as number] as number, never);
  const lastOutFrom = suffixMinima(going.length, (place) => lastOut[going[place] as number] as number, never);
  const lastEmptyFrom = suffixMinima(empties.length, (place) => calls[empties[place] as number]?.completed ?? 0, never);
  const order: number[] = [];
  let [ins, outs, none] = [0, 0, 0];
  while (ins < line.length || outs < going.length || none < empties.length) {
    const emptyDue = lastEmptyFrom[none] as number;
    const due = Math.min(lastInFrom[ins] as number, lastOutFrom[outs] as number, emptyDue);
    const empty = empties[none];
    const out = going[outs];
    if (ins === outs && empty !== undefined && (calls[empty]?.invoked ?? 0) < due) {
      order.push(empty);
      none++;
    } else if (outs < ins && out !== undefined && (firstOut[out] as number) <= due) {
      order.push(removal[out] as number);
      outs++;
    } else if (due === emptyDue || ins === line.length) {
      return notEmpty(
        problem,
        intervals,
        empties.find((call) => calls[call]?.completed === due),
      );
    } else {
      order.push(insertion[line[ins] as number] as number);
      ins++;
    }
  }
  return { kind: 'linearizable', order };
}

/**
 * Proves that the queue was never empty during a removal that reported it empty. The proof is a set of values, at least one of which was in the queue
 * at every moment of the call.
 */
function notEmpty(
  problem: ContainerProblem,
  intervals: ElementIntervals,
  empty: number | undefined,
): Decision<ContainerAction> | null {
  const call = problem.calls[empty ?? -1];
  if (empty === undefined || call === undefined) return null;
  const starts = intervals.lastIn.map((moment) => moment + 1);
  const ends = intervals.firstOut.map((moment) => moment - 1);
  const cover = coverOf(call.invoked + 1, call.completed, starts, ends);
  return cover && { kind: 'contradiction', items: callsOnElements(problem, intervals, cover, [empty]) };
}

function suffixMinima(length: number, momentAt: (place: number) => number, last: number): Float64Array {
  const minima = new Float64Array(length + 1).fill(last);
  for (let place = length - 1; place >= 0; place--) {
    minima[place] = Math.min(momentAt(place), minima[place + 1] as number);
  }
  return minima;
}

function sortedBy(count: number, keys: Int32Array): Int32Array {
  const span = 0x2_000_000;
  const sorted = new Float64Array(count);
  for (let value = 0; value < count; value++) sorted[value] = (keys[value] as number) * span + value;
  sorted.sort();
  const values = new Int32Array(count);
  for (let place = 0; place < count; place++) values[place] = (sorted[place] as number) % span;
  return values;
}
