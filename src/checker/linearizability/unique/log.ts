import { type BudgetCheck, type Call, createLogRead, type Decision, type LogAction, type Problem } from '../model.ts';
import { type Conflict, decideGrowOnly, type GrowOnlyCalls, type ValueOrder } from './grow-only.ts';

/**
 * Decides linearizability for logs in which each value is appended only once. A read returns the
 * whole log in order, so for any two reads, one must be a prefix of the other. Values that were
 * never read come last. Runs in time linear in the total length of the reads.
 */
export function decideLog(problem: Problem<unknown, LogAction>, checkBudget: BudgetCheck): Decision<LogAction> | null {
  return decideGrowOnly(problem, {
    valuesRead: (action) => (action.f === 'read' ? action.values : null),
    valueAdded: (action) => (action.f === 'append' ? action.value : null),
    createRead: (values, original) => createLogRead(values, original?.f === 'read' ? original.total : 0),
    orderValues: (growOnly) => orderValues(problem.calls, growOnly, checkBudget),
  });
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
