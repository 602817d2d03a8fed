import type { BudgetCheck, Call, CallRef, Decision, Problem, SetAction } from '../model.ts';
import { areCompletedCallsRequired, selectCalls } from './common.ts';
import { type Conflict, callsInConflict, type GrowOnlyCalls, orderByReads, type ValueOrder } from './grow-only.ts';

/**
 * Decides linearizability for sets in which each element is added only once and reads return the
 * whole set. For any two reads, one must be a subset of the other. Runs in time linear in the total
 * size of the reads.
 *
 * Returns a legal order of the calls, or a few calls that contradict each other. Returns null if
 * this algorithm does not apply, in which case the caller falls back to a general search.
 */
export function decideSet(problem: Problem<unknown, SetAction>, checkBudget: BudgetCheck): Decision<SetAction> | null {
  const { calls, initial, model } = problem;
  const startsEmpty = model.step(initial, { f: 'read', elements: [], total: 0 }).length > 0;
  const growOnly = startsEmpty && areCompletedCallsRequired(calls) ? classifyCalls(calls) : null;
  if (growOnly === null) {
    return null;
  }

  const valueOrder = orderElements(calls, growOnly, checkBudget);
  const result = valueOrder.kind === 'conflict' ? valueOrder : orderByReads(calls, growOnly, valueOrder);
  if (result.kind === 'linearizable') {
    return result;
  }

  const items = selectCalls(problem, callsInConflict(growOnly, result));
  return { kind: 'contradiction', items: items.map((item) => restrictRead(item, result.values)) };
}

/**
 * Separates the adds from the reads. Returns null if there are other calls, if an add reported
 * whether it changed the set, or if an element was added twice.
 *
 * `inserts` and `reads` hold indexes into `calls`, with the smallest read first. `valueNumbers`
 * numbers the elements in the order in which their adds were invoked.
 */
function classifyCalls(calls: readonly Call<SetAction>[]): GrowOnlyCalls | null {
  const valueNumbers = new Map<string, number>();
  const inserts: number[] = [];
  const reads: number[] = [];
  for (const [call, { action }] of calls.entries()) {
    if (action.f === 'read') {
      reads.push(call);
    } else if (action.f !== 'add' || action.changed !== null || valueNumbers.has(action.element)) {
      return null;
    } else {
      valueNumbers.set(action.element, inserts.length);
      inserts.push(call);
    }
  }

  reads.sort((a, b) => elementsRead(calls[a]!).length - elementsRead(calls[b]!).length || a - b);
  return { valueNumbers, inserts, reads };
}

/**
 * Infers the order in which the elements were added. Goes through the reads, smallest first, and
 * returns a conflict unless each contains all elements seen so far.
 *
 * `seen` lists the numbers of the elements that were read. `firstSeen` maps an element's number to
 * the index of the first read that returned it, or to `reads.length` if none did.
 */
function orderElements(
  calls: readonly Call<SetAction>[],
  growOnly: GrowOnlyCalls,
  checkBudget: BudgetCheck,
): ValueOrder | Conflict {
  const { valueNumbers, inserts, reads } = growOnly;
  const seen: number[] = [];
  const firstSeen = new Int32Array(inserts.length).fill(reads.length);
  const valueOrder: ValueOrder = { kind: 'values', seen, firstSeen };

  for (const [index, call] of reads.entries()) {
    checkBudget();
    const elements = elementsRead(calls[call]!);
    let previous: string | null = null;
    for (const element of elements) {
      // The element must have been added, and appear once. Elements are sorted, so duplicates are
      // neighbours.
      const value = valueNumbers.get(element);
      if (value === undefined || element === previous) {
        return { kind: 'conflict', calls: [call], values: [element] };
      }
      if (firstSeen[value] === reads.length) {
        firstSeen[value] = index;
        seen.push(value);
      }
      previous = element;
    }
    if (elements.length < seen.length) {
      return findIncomparableRead(calls, growOnly, valueOrder, call);
    }
  }

  // Sort the elements by the first read that returned them, and then by when their adds were
  // invoked.
  seen.sort((a, b) => firstSeen[a]! - firstSeen[b]! || a - b);
  return valueOrder;
}

/**
 * Returns the conflict for a read that lacks an element of an earlier read, such as {b, c} after
 * {a}. The earlier read is no larger, so each has an element that the other lacks, and neither can
 * come first.
 */
function findIncomparableRead(
  calls: readonly Call<SetAction>[],
  { valueNumbers, reads }: GrowOnlyCalls,
  { seen, firstSeen }: ValueOrder,
  read: number,
): Conflict {
  const allElements = [...valueNumbers.keys()];
  const returned = new Set(elementsRead(calls[read]!));
  const missing = seen.find((value) => !returned.has(allElements[value]!))!;

  const earlierRead = reads[firstSeen[missing]!]!;
  const returnedEarlier = new Set(elementsRead(calls[earlierRead]!));
  const extra = [...returned].find((element) => !returnedEarlier.has(element))!;
  return { kind: 'conflict', calls: [read, earlierRead], values: [allElements[missing]!, extra] };
}

function elementsRead({ action }: Call<SetAction>): readonly string[] {
  return action.f === 'read' ? action.elements : [];
}

/**
 * Restricts a read's result to the `cited` elements, those involved in the conflict, to keep the
 * counterexample small. Other calls are returned unchanged.
 */
function restrictRead({ id, call }: CallRef<SetAction>, cited: readonly string[]): CallRef<SetAction> {
  const { action } = call;
  if (action.f !== 'read') {
    return { id, call };
  }
  const elements = action.elements.filter((element) => cited.includes(element));
  return { id, call: { ...call, action: { f: 'read', elements, total: action.total } } };
}
