// The shared part of the specialized linearizability checks for logs and sets. Both objects only
// grow, and are read in full. If each value is added once, sorting the reads by size reveals the
// order of all calls.
//
// For example, the reads [a] and [a b] allow only the order: add a, read [a], add b, read [a b].
// All that is left to check is whether this order respects real time.
//
// A call's number is its index in `calls`.

import type { Call, Decision, Problem } from '../model.ts';
import { areCompletedCallsRequired, selectCalls } from './common.ts';

/**
 * The calls on a grow-only object. Its values are numbered in the order in which their insertions
 * were invoked.
 */
export interface GrowOnlyCalls {
  readonly valueNumbers: ReadonlyMap<string, number>;
  /** For each value, the number of the call that added it. */
  readonly inserts: readonly number[];
  /**
   * The reads' call numbers, sorted by how many values each returned and then by invocation time.
   */
  readonly reads: readonly number[];
}

/** What the reads reveal about the values. */
export interface ValueOrder {
  readonly kind: 'values';
  /** The values that were read, in the order in which they were added. */
  readonly seen: readonly number[];
  /**
   * For each value, the index in `reads` of the first read that returned it, or `reads.length` if
   * no read did.
   */
  readonly firstSeen: Int32Array;
}

/**
 * A proof that the history is not linearizable: `calls` and the insertions of `values` have no
 * legal order. This remains true if all other values are removed from the reads' results.
 */
export interface Conflict {
  readonly kind: 'conflict';
  readonly calls: readonly number[];
  readonly values: readonly string[];
}

/**
 * A call in the order that the reads imply. `value` is the value that it adds, or null for a read.
 */
interface OrderedCall {
  readonly call: number;
  readonly value: number | null;
}

/** The differences between a log and a set. */
interface GrowOnlyObject<Action> {
  /** The values that an action returned, or null if it is no read. */
  valuesRead(action: Action): readonly string[] | null;
  /** The value that an action adds, or null if it does anything else. */
  valueAdded(action: Action): string | null;
  /** Makes a read that returned `values`, among as many values as `original` did. */
  createRead(values: readonly string[], original?: Action): Action;
  orderValues(growOnly: GrowOnlyCalls): ValueOrder | Conflict;
}

/**
 * Returns a legal order of the calls, or a few calls that contradict each other. Returns null if
 * this method does not apply: the object does not start empty, a call neither adds nor reads, a
 * value is added twice, or a completed call has been made optional to minimize a counterexample.
 */
export function decideGrowOnly<Action>(
  problem: Problem<unknown, Action>,
  object: GrowOnlyObject<Action>,
): Decision<Action> | null {
  const { calls, initial, model } = problem;
  // `step` returns the possible next states, so this asks whether a first read may return [].
  const startsEmpty = model.step(initial, object.createRead([])).length > 0;
  const growOnly = startsEmpty && areCompletedCallsRequired(calls) ? classifyCalls(calls, object) : null;
  if (growOnly === null) {
    return null;
  }

  const valueOrder = object.orderValues(growOnly);
  const result = valueOrder.kind === 'conflict' ? valueOrder : orderByReads(calls, growOnly, valueOrder);
  if (result.kind === 'linearizable') {
    return result;
  }

  // The reads keep only the values of the conflict, so that the counterexample is short.
  const items = selectCalls(problem, callsInConflict(growOnly, result)).map(({ id, call }) => {
    const cited = object.valuesRead(call.action)?.filter((value) => result.values.includes(value));
    return { id, call: cited === undefined ? call : { ...call, action: object.createRead(cited, call.action) } };
  });
  return { kind: 'contradiction', items };
}

function classifyCalls<Action>(calls: readonly Call<Action>[], object: GrowOnlyObject<Action>): GrowOnlyCalls | null {
  const valueNumbers = new Map<string, number>();
  const inserts: number[] = [];
  const reads: number[] = [];
  const returned = calls.map(({ action }) => object.valuesRead(action));
  for (const [call, { action }] of calls.entries()) {
    const value = object.valueAdded(action);
    if (returned[call] !== null) {
      reads.push(call);
    } else if (value === null || valueNumbers.has(value)) {
      return null;
    } else {
      valueNumbers.set(value, inserts.length);
      inserts.push(call);
    }
  }

  reads.sort((a, b) => returned[a]!.length - returned[b]!.length || a - b);
  return { valueNumbers, inserts, reads };
}

/**
 * Returns the order of the calls that the reads imply, or a conflict if it contradicts real time.
 */
function orderByReads(
  calls: readonly Call[],
  growOnly: GrowOnlyCalls,
  valueOrder: ValueOrder,
): { readonly kind: 'linearizable'; readonly order: readonly number[] } | Conflict {
  const steps = impliedSteps(calls, growOnly, valueOrder);

  // No call may have completed before an earlier step was invoked.
  let latestInvocation = -1;
  let latestStep = -1;
  for (const [index, { call }] of steps.entries()) {
    const { invoked, completed } = calls[call]!;
    if (completed < latestInvocation) {
      return toConflict(growOnly, stepsThatProve(steps, latestStep, index));
    }
    if (invoked > latestInvocation) {
      latestInvocation = invoked;
      latestStep = index;
    }
  }
  return { kind: 'linearizable', order: steps.map(({ call }) => call) };
}

function impliedSteps(
  calls: readonly Call[],
  { inserts, reads }: GrowOnlyCalls,
  { seen, firstSeen }: ValueOrder,
): OrderedCall[] {
  // Each value is added just before the first read that returned it.
  const steps: OrderedCall[] = [];
  let nextRead = 0;
  const addReadsUpTo = (end: number): void => {
    for (; nextRead < end; nextRead++) {
      steps.push({ call: reads[nextRead]!, value: null });
    }
  };
  for (const value of seen) {
    addReadsUpTo(firstSeen[value]!);
    steps.push({ call: inserts[value]!, value });
  }
  addReadsUpTo(reads.length);

  // Values that were never read come last, or not at all if their calls are optional.
  for (const [value, call] of inserts.entries()) {
    if (firstSeen[value] === reads.length && calls[call]!.required) {
      steps.push({ call, value });
    }
  }
  return steps;
}

/**
 * Returns the steps at `earlier` and `later`, and a third one if it is needed to show that they
 * must be in this order.
 */
function stepsThatProve(steps: readonly OrderedCall[], earlier: number, later: number): OrderedCall[] {
  const first = steps[earlier]!;
  const second = steps[later]!;
  let evidence: OrderedCall | undefined;
  if (first.value === null) {
    // The first is a read. It lacks the next value that was added, so it must precede that
    // addition.
    evidence = steps.slice(earlier + 1, later + 1).find(({ value }) => value !== null);
  } else if (second.value !== null) {
    // Both are additions, whose order the next read shows.
    evidence = steps.slice(earlier + 1).find(({ value }) => value === null);
  }
  return evidence === undefined ? [first, second] : [first, second, evidence];
}

function toConflict({ valueNumbers }: GrowOnlyCalls, steps: readonly OrderedCall[]): Conflict {
  const allValues = [...valueNumbers.keys()];
  const values = steps.flatMap(({ value }) => (value === null ? [] : [allValues[value]!]));
  return { kind: 'conflict', calls: steps.map(({ call }) => call), values };
}

/**
 * Returns the numbers of a conflict's calls, and of the calls that inserted its values. A value
 * that was never inserted adds no call.
 */
function callsInConflict({ valueNumbers, inserts }: GrowOnlyCalls, { calls, values }: Conflict): number[] {
  const inserted = values.flatMap((value) => valueNumbers.get(value) ?? []);
  return [...calls, ...inserted.map((value) => inserts[value]!)];
}
