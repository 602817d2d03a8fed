import type { BudgetCheck, Call, Decision, Problem, SetAction } from '../model.ts';
import { type Conflict, decideGrowOnly, type GrowOnlyCalls, type ValueOrder } from './grow-only.ts';

/**
 * Decides linearizability for sets in which each element is added only once and reads return the
 * whole set. For any two reads, one must be a subset of the other. Runs in time linear in the total
 * size of the reads.
 */
export function decideSet(problem: Problem<unknown, SetAction>, checkBudget: BudgetCheck): Decision<SetAction> | null {
  return decideGrowOnly(problem, {
    valuesRead: (action) => (action.f === 'read' ? action.elements : null),
    // An add that reports whether it changed the set is also a read of one element.
    valueAdded: (action) => (action.f === 'add' && action.changed === null ? action.element : null),
    createRead: (elements, original) => ({ f: 'read', elements, total: original?.f === 'read' ? original.total : 0 }),
    orderValues: (growOnly) => orderElements(problem.calls, growOnly, checkBudget),
  });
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
