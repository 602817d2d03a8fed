// `queue.ts` decides whether a queue's history is linearizable without the general search. This
// file is its first step: it matches each removal with its insertion. The two make an *element*,
// and elements are numbered in the order in which their insertions were invoked.
//
// The *container* is the queue. A removal is a `remove` if it returned a value, `empty` if it found
// none, and `take` if its result is unknown. A call's number, or ID, is its index in `calls`.

import type { Call, CallRef, ContainerAction, ContainerProblem, Decision } from '../model.ts';
import { areCompletedCallsRequired, selectCalls } from './common.ts';
import { matchByQueueOrder, matchByTime } from './pairing.ts';

/**
 * For each inserted element, the interval in which it may have entered the container and the
 * interval in which it may have left. These start as the intervals of its insertion and its
 * removal, and are narrowed because an element must enter before it leaves.
 *
 * Time is measured in moments: moment `m` is the instant just before history event `m`. A call
 * invoked at event 3 and completed at event 5 can take effect at moment 4 or 5.
 */
export interface ElementIntervals {
  readonly kind: 'intervals';
  /** Each element's value. */
  readonly values: readonly string[];
  /**
   * For each element, the numbers of the calls that inserted and removed it. `removal` is -1 if the
   * element was never removed.
   */
  readonly insertion: Int32Array;
  readonly removal: Int32Array;
  /**
   * For each element, the earliest and latest moments at which it may enter and leave the
   * container. The moments for leaving are `infinity` if the element was not removed.
   */
  readonly minInsert: Int32Array;
  readonly maxInsert: Int32Array;
  readonly minRemove: Int32Array;
  readonly maxRemove: Int32Array;
  /** The call numbers of the removals that found the container empty. */
  readonly emptyRemovals: readonly number[];
  /** The call numbers of the removals that never returned, whose values are therefore unknown. */
  readonly pendingRemovals: readonly number[];
  /**
   * Whether duplicate values were inserted. If so, the matching of removals to insertions is only a
   * guess.
   */
  readonly isHeuristic: boolean;
  /** A moment later than every event in the history. */
  readonly infinity: number;
}

/**
 * Computes the intervals of all elements. Returns null if the general search is needed: the
 * container was not initially empty, or a completed call is optional or has an unknown result.
 * Returns a contradiction if a value was removed before it was inserted, or was removed too many
 * times. If duplicate values were inserted, guesses which removal matches which insertion (see
 * `pairing.ts`).
 */
export function computeIntervals(problem: ContainerProblem): ElementIntervals | Decision<ContainerAction> | null {
  const { calls, initial, model } = problem;
  if (!areCompletedCallsRequired(calls) || model.step(initial, { f: 'empty' }).length === 0) {
    return null;
  }

  const emptyRemovals: number[] = [];
  const pendingRemovals: number[] = [];
  for (let call = 0; call < calls.length; call++) {
    const { action } = calls[call]!;
    if (action.f === 'empty') {
      emptyRemovals.push(call);
    } else if (action.f === 'take') {
      pendingRemovals.push(call);
    }
  }

  const valueless = { emptyRemovals, pendingRemovals };
  return intervalsOfUniqueValues(problem, valueless) ?? intervalsWithDuplicates(problem, valueless);
}

/** The removals that returned no value, and so match no particular insertion. */
type ValuelessRemovals = Pick<ElementIntervals, 'emptyRemovals' | 'pendingRemovals'>;

/**
 * Matches each removal with the only insertion of its value. Returns null if a value was inserted
 * twice, or a call is unsupported.
 */
function intervalsOfUniqueValues(
  problem: ContainerProblem,
  valueless: ValuelessRemovals,
): ElementIntervals | Decision<ContainerAction> | null {
  const { calls } = problem;
  const byValue = new Map<string, number>();
  const inserted: number[] = [];
  for (let call = 0; call < calls.length; call++) {
    const { action } = calls[call]!;
    if (action.f !== 'insert') {
      continue;
    }
    if (byValue.has(action.value)) {
      return null;
    }
    byValue.set(action.value, inserted.length);
    inserted.push(call);
  }

  const removed = new Int32Array(inserted.length).fill(-1);
  for (let call = 0; call < calls.length; call++) {
    const { action, completed } = calls[call]!;
    if (isUnsupported(calls[call]!)) {
      return null;
    }
    if (action.f !== 'remove') {
      continue;
    }
    const element = byValue.get(action.value);
    if (element === undefined) {
      return contradiction(problem, [call]);
    }

    const insertion = inserted[element]!;
    const earlierRemoval = removed[element]!;
    if (earlierRemoval >= 0) {
      return contradiction(problem, [call, insertion, earlierRemoval]);
    }
    if (completed < calls[insertion]!.invoked) {
      return contradiction(problem, [call, insertion]);
    }
    removed[element] = call;
  }
  return buildIntervals(calls, inserted, removed, { ...valueless, isHeuristic: false });
}

/** Guesses which insertion of its value each removal matches. */
function intervalsWithDuplicates(
  problem: ContainerProblem,
  valueless: ValuelessRemovals,
): ElementIntervals | Decision<ContainerAction> | null {
  const { calls } = problem;
  if (calls.some(isUnsupported)) {
    return null;
  }

  const inserts = new Map<string, number[]>();
  const removals = new Map<string, number[]>();
  for (let call = 0; call < calls.length; call++) {
    const { action } = calls[call]!;
    if (action.f === 'insert' || action.f === 'remove') {
      const byValue = action.f === 'insert' ? inserts : removals;
      byValue.getOrInsert(action.value, []).push(call);
    }
  }

  const containerCalls = { calls, inserts, removals, ...valueless };
  const byTime = matchByTime(containerCalls);
  if (byTime.kind === 'too-many-removals') {
    return contradiction(problem, [...(inserts.get(byTime.value) ?? []), ...(removals.get(byTime.value) ?? [])]);
  }

  const removedBy = matchByQueueOrder(containerCalls) ?? byTime.removedBy;
  const inserted = [...inserts.values()].flat().sort((a, b) => a - b);
  const removed = Int32Array.from(inserted, (call) => removedBy[call]!);
  return buildIntervals(calls, inserted, removed, { ...valueless, isHeuristic: true });
}

/**
 * Whether a call is a removal that completed with an unknown result. Only the general search
 * handles such calls.
 */
function isUnsupported({ action, completed }: Call<ContainerAction>): boolean {
  return action.f === 'take' && completed !== Number.POSITIVE_INFINITY;
}

function contradiction(problem: ContainerProblem, ids: readonly number[]): Decision<ContainerAction> {
  return { kind: 'contradiction', items: selectCalls(problem, ids) };
}

/**
 * Computes the intervals from a matching. `inserted[i]` is the call number of an insertion, and
 * `removed[i]` is the call number of the matching removal, or -1.
 */
function buildIntervals(
  calls: readonly Call<ContainerAction>[],
  inserted: readonly number[],
  removed: Int32Array,
  others: Pick<ElementIntervals, 'emptyRemovals' | 'pendingRemovals' | 'isHeuristic'>,
): ElementIntervals {
  // An optional insertion whose element was never removed is treated as if it had not happened.
  const effective: number[] = [];
  for (let i = 0; i < inserted.length; i++) {
    const insertCall = inserted[i]!;
    const wasRemoved = removed[i]! >= 0;
    if (calls[insertCall]!.required || wasRemoved) {
      effective.push(i);
    }
  }

  const insertion = new Int32Array(effective.length);
  const removal = new Int32Array(effective.length);
  // Add 2 to get past every moment, because a call invoked at the last event takes effect one
  // moment after that event.
  const infinity = lastEventOf(calls) + 2;
  const minInsert = new Int32Array(effective.length);
  const maxInsert = new Int32Array(effective.length);
  const minRemove = new Int32Array(effective.length);
  const maxRemove = new Int32Array(effective.length);
  const values: string[] = [];

  for (let element = 0; element < effective.length; element++) {
    const i = effective[element]!;
    const insertCall = inserted[i]!;
    const removeCall = removed[i]!;
    insertion[element] = insertCall;
    removal[element] = removeCall;

    // An element enters before its removal completes, and leaves after its insertion begins.
    const insert = calls[insertCall]!;
    const remove = removeCall < 0 ? undefined : calls[removeCall];
    minInsert[element] = insert.invoked + 1;
    maxInsert[element] = Math.min(insert.completed, remove?.completed ?? infinity);
    minRemove[element] = remove === undefined ? infinity : Math.max(remove.invoked, insert.invoked) + 1;
    maxRemove[element] = remove?.completed ?? infinity;
    values.push(insert.action.f === 'insert' ? insert.action.value : '');
  }

  return {
    kind: 'intervals',
    values,
    insertion,
    removal,
    minInsert,
    maxInsert,
    minRemove,
    maxRemove,
    infinity,
    ...others,
  };
}

function lastEventOf(calls: readonly Call<ContainerAction>[]): number {
  let last = 0;
  for (const { invoked, completed } of calls) {
    last = Math.max(last, invoked, completed === Number.POSITIVE_INFINITY ? 0 : completed);
  }
  return last;
}

/**
 * Returns the calls that prove a contradiction involving these elements: their insertions and
 * removals, the calls in `others`, and all removals that never returned.
 */
export function callsOnElements(
  problem: ContainerProblem,
  { values, insertion, removal, pendingRemovals, isHeuristic }: ElementIntervals,
  elements: readonly number[],
  others: readonly number[] = [],
): readonly CallRef<ContainerAction>[] {
  const ids = isHeuristic
    ? callsOnValues(problem, new Set(elements.map((element) => values[element]!)))
    : elements.flatMap((element) => [insertion[element]!, removal[element]!]);

  // A removal that never returned is optional in the proof, because it may have removed a different
  // element or none at all.
  const optionalRemovals = selectCalls(problem, pendingRemovals).map(({ id, call }) => ({
    id,
    call: { ...call, required: false },
  }));
  const certain = [...ids, ...others].filter((call) => !pendingRemovals.includes(call));
  return [...selectCalls(problem, certain), ...optionalRemovals].sort((a, b) => a.id - b.id);
}

/**
 * Returns the call numbers of all insertions and removals of these values. A proof needs all of
 * them when the matching of removals to duplicate values is only a guess.
 */
function callsOnValues({ calls }: ContainerProblem, values: ReadonlySet<string>): number[] {
  return [...calls.keys()].filter((call) => {
    const action = calls[call]?.action;
    return (action?.f === 'insert' || action?.f === 'remove') && values.has(action.value);
  });
}

/**
 * The limit on the number of spans that `findCover` picks. Each pick costs a pass over all spans.
 */
const maxSpans = 200;

/**
 * Returns the indices of a small set of spans that together cover every moment from `first` to
 * `last`. Span i is the interval from `starts[i]` to `ends[i]`, inclusive. Greedily picks the span
 * that reaches furthest at each step. Returns null if some moment is not covered, or if it takes
 * too many spans.
 */
export function findCover(
  first: number,
  last: number,
  starts: ArrayLike<number>,
  ends: ArrayLike<number>,
): number[] | null {
  const cover: number[] = [];
  let moment = first;
  while (moment <= last) {
    let best = -1;
    for (let span = 0; span < starts.length; span++) {
      if (starts[span]! > moment || ends[span]! < moment) {
        continue;
      }
      if (best < 0 || ends[span]! > ends[best]!) {
        best = span;
      }
    }

    if (best < 0 || cover.length > maxSpans) {
      return null;
    }
    cover.push(best);
    moment = ends[best]! + 1;
  }
  return cover;
}
