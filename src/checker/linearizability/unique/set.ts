import type { BudgetCheck, CallRef, Decision, Problem, SetAction } from '../model.ts';
import { areCompletedCallsRequired, selectCalls } from './common.ts';
import { type GrowOnlyHistory, orderByReads } from './grow-only.ts';

/**
 * Decides linearizability for sets in which each element is added only once and reads return the
 * whole set. For any two reads, one must be a subset of the other. Runs in time linear in the total
 * size of the reads.
 */
export function decideSet(problem: Problem<unknown, SetAction>, checkBudget: BudgetCheck): Decision<SetAction> | null {
  const { calls, initial, model } = problem;
  if (!areCompletedCallsRequired(calls) || model.step(initial, { f: 'read', elements: [], total: 0 }).length === 0) {
    return null;
  }
  const byElement = new Map<string, number>();
  const inserts: number[] = [];
  const elements: string[] = [];
  const reads: number[] = [];
  for (const [call, { action }] of calls.entries()) {
    if (action.f === 'read') {
      reads.push(call);
    } else if (action.f !== 'add' || action.changed !== null || byElement.has(action.element)) {
      return null;
    } else {
      byElement.set(action.element, inserts.push(call) - 1);
      elements.push(action.element);
    }
  }
  const elementsRead = (call: number): readonly string[] => (calls[call]!.action as SetAction & { f: 'read' }).elements;
  reads.sort((a, b) => elementsRead(a).length - elementsRead(b).length || a - b);
  const valueOrder: number[] = [];
  const firstSeen = new Int32Array(inserts.length).fill(reads.length);
  const contradiction = (involved: readonly number[], values: readonly number[]): Decision<SetAction> => {
    const texts = values.map((value) => elements[value]!);
    const adds = values.map((value) => inserts[value]!);
    return {
      kind: 'contradiction',
      items: selectCalls(problem, [...involved, ...adds]).map((item) => restrictRead(item, texts)),
    };
  };
  for (const [index, call] of reads.entries()) {
    checkBudget();
    let seenCount = 0;
    let previous: string | null = null;
    for (const element of elementsRead(call)) {
      const value = byElement.get(element);
      if (value === undefined) {
        return {
          kind: 'contradiction',
          items: selectCalls(problem, [call]).map((item) => restrictRead(item, [element])),
        };
      }
      if (firstSeen[value] !== reads.length) {
        if (element === previous) {
          return contradiction([call], [value]);
        }
        seenCount++;
      } else {
        firstSeen[value] = index;
        valueOrder.push(value);
      }
      previous = element;
    }
    const before = valueOrder.length - (elementsRead(call).length - seenCount);
    if (seenCount === before) {
      continue;
    }
    // This read is missing an element that a read of equal or smaller size returned. Elements are
    // never removed, so of any two reads, one must be a subset of the other. These two reads
    // therefore contradict each other.
    const present = new Set(elementsRead(call));
    const missing = valueOrder.find((value) => !present.has(elements[value]!))!;
    const smaller = reads[firstSeen[missing]!]!;
    const inSmaller = new Set(elementsRead(smaller));
    const extra = elementsRead(call).find((element) => !inSmaller.has(element));
    const value = extra === undefined ? undefined : byElement.get(extra);
    return contradiction([call, smaller], value === undefined ? [missing] : [missing, value]);
  }
  // Sort the elements by the first read that returned them, and then by when their adds were
  // invoked.
  valueOrder.sort((a, b) => firstSeen[a]! - firstSeen[b]! || a - b);
  for (let value = 0; value < inserts.length; value++) {
    if (firstSeen[value] === reads.length) {
      valueOrder.push(value);
    }
  }
  const growOnly: GrowOnlyHistory = { inserts: Int32Array.from(inserts), firstSeen, reads };
  const arrangement = orderByReads(calls, growOnly, valueOrder);
  if (arrangement.kind === 'order') {
    return { kind: 'linearizable', order: arrangement.order };
  }
  return contradiction(arrangement.calls, arrangement.values);
}

/** Restricts a read's result to the elements in `texts`. Other calls are returned unchanged. */
function restrictRead({ id, call }: CallRef<SetAction>, texts: readonly string[]): CallRef<SetAction> {
  const { action } = call;
  if (action.f !== 'read') {
    return { id, call };
  }
  const elements = action.elements.filter((element) => texts.includes(element));
  return { id, call: { ...call, action: { f: 'read', elements, total: action.total } } };
}
