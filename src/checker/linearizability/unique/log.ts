import {
  type BudgetCheck,
  type Call,
  type CallRef,
  createLogRead,
  type Decision,
  type LogAction,
  type Problem,
} from '../model.ts';
import { areCompletedCallsRequired, selectCalls } from './common.ts';
import { type Conflict, callsInConflict, type GrowOnlyCalls, orderByReads, type ValueOrder } from './grow-only.ts';

/**
 * Decides linearizability for logs in which each value is appended only once. A read returns the
 * whole log in order, so for any two reads, one must be a prefix of the other. Values that were
 * never read come last. Runs in time linear in the total length of the reads.
 *
 * Returns null if this method does not apply: the log does not start empty, a value is appended
 * twice, or a completed call has been made optional in order to minimize a counterexample.
 */
export function decideLog(problem: Problem<unknown, LogAction>, checkBudget: BudgetCheck): Decision<LogAction> | null {
  const { calls, initial, model } = problem;
  // `step` returns the possible next states, so this asks whether a first read may return [].
  const startsEmpty = model.step(initial, createLogRead([], 0)).length > 0;
  const growOnly = startsEmpty && areCompletedCallsRequired(calls) ? classifyCalls(calls) : null;
  if (growOnly === null) {
    return null;
  }

  const valueOrder = orderValues(calls, growOnly, checkBudget);
  const result = valueOrder.kind === 'conflict' ? valueOrder : orderByReads(calls, growOnly, valueOrder);
  if (result.kind === 'linearizable') {
    return result;
  }

  const items = selectCalls(problem, callsInConflict(growOnly, result));
  return { kind: 'contradiction', items: items.map((item) => restrictRead(item, result.values)) };
}

/**
 * Separates the appends (`inserts`) from the reads, and numbers the appended values. Both lists
 * hold indices into `calls`, and the reads are sorted shortest first. Returns null if a value was
 * appended twice.
 */
function classifyCalls(calls: readonly Call<LogAction>[]): GrowOnlyCalls | null {
  const valueNumbers = new Map<string, number>();
  const inserts: number[] = [];
  const reads: number[] = [];
  for (const [call, { action }] of calls.entries()) {
    if (action.f === 'read') {
      reads.push(call);
    } else if (valueNumbers.has(action.value)) {
      return null;
    } else {
      valueNumbers.set(action.value, inserts.length);
      inserts.push(call);
    }
  }

  reads.sort((a, b) => valuesRead(calls[a]!).length - valuesRead(calls[b]!).length || a - b);
  return { valueNumbers, inserts, reads };
}

/**
 * Goes through the reads, shortest first. Each must repeat the values seen so far, and may then add
 * new ones.
 */
function orderValues(
  calls: readonly Call<LogAction>[],
  { valueNumbers, inserts, reads }: GrowOnlyCalls,
  checkBudget: BudgetCheck,
): ValueOrder | Conflict {
  const seen: number[] = [];
  // For each value, the index of the first read that returned it, or `reads.length` if none has.
  const firstSeen = new Int32Array(inserts.length).fill(reads.length);
  for (const [index, call] of reads.entries()) {
    checkBudget();
    for (const [position, value] of valuesRead(calls[call]!).entries()) {
      const number = valueNumbers.get(value);
      if (number === undefined) {
        // The value was never appended.
        return { kind: 'conflict', calls: [call], values: [value] };
      }

      if (position < seen.length) {
        if (seen[position] !== number) {
          const previousRead = reads[index - 1]!;
          const expected = valuesRead(calls[previousRead]!)[position]!;
          return { kind: 'conflict', calls: [call, previousRead], values: [expected, value] };
        }
      } else if (firstSeen[number] === reads.length) {
        firstSeen[number] = index;
        seen.push(number);
      } else {
        // The read has the value twice.
        return { kind: 'conflict', calls: [call], values: [value] };
      }
    }
  }
  return { kind: 'values', seen, firstSeen };
}

function valuesRead({ action }: Call<LogAction>): readonly string[] {
  return action.f === 'read' ? action.values : [];
}

/**
 * Restricts a read's result to the `cited` values, which are those involved in the conflict, to
 * keep the counterexample short. An append is returned unchanged.
 */
function restrictRead({ id, call }: CallRef<LogAction>, cited: readonly string[]): CallRef<LogAction> {
  const { action } = call;
  if (action.f === 'append') {
    return { id, call };
  }
  const values = action.values.filter((value) => cited.includes(value));
  return { id, call: { ...call, action: createLogRead(values, action.total) } };
}
