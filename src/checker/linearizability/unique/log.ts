import {
  type BudgetCheck,
  type CallRef,
  createLogRead,
  type Decision,
  type LogAction,
  type Problem,
} from '../model.ts';
import { areCompletedCallsRequired, selectCalls } from './common.ts';
import { type GrowOnlyHistory, orderByReads } from './grow-only.ts';

/**
 * Decides linearizability for logs in which each value is appended only once. A read returns the
 * whole log in order, so for any two reads, one must be a prefix of the other. Values that were
 * never read come last. Runs in time linear in the total length of the reads.
 */
export function decideLog(problem: Problem<unknown, LogAction>, checkBudget: BudgetCheck): Decision<LogAction> | null {
  const { calls, initial, model } = problem;
  if (!areCompletedCallsRequired(calls) || model.step(initial, createLogRead([], 0)).length === 0) {
    return null;
  }
  const byValue = new Map<string, number>();
  const inserts: number[] = [];
  const reads: number[] = [];
  for (const [call, { action }] of calls.entries()) {
    if (action.f === 'read') {
      reads.push(call);
    } else if (byValue.has(action.value)) {
      return null;
    } else {
      byValue.set(action.value, inserts.push(call) - 1);
    }
  }
  const readAt = (call: number): LogAction & { f: 'read' } => calls[call]?.action as LogAction & { f: 'read' };
  reads.sort((a, b) => readAt(a).values.length - readAt(b).values.length || a - b);
  const texts = [...byValue.keys()];
  const textsOf = (values: readonly number[]): string[] => values.map((value) => texts[value]!);
  /**
   * Builds a non-linearizable subset of the history from the `involved` calls and the appends of
   * the `cited` values. Reads keep only those values.
   */
  const contradiction = (involved: readonly number[], cited: readonly string[]): Decision<LogAction> => {
    const appends = cited.flatMap((text) => inserts[byValue.get(text) ?? -1] ?? []);
    const items = selectCalls(problem, [...involved, ...appends]);
    return { kind: 'contradiction', items: items.map((item) => restrictRead(item, cited)) };
  };
  const valueOrder: number[] = [];
  const firstSeen = new Int32Array(inserts.length).fill(reads.length);
  for (const [index, call] of reads.entries()) {
    checkBudget();
    const { values } = readAt(call);
    for (const [position, text] of values.entries()) {
      const value = byValue.get(text);
      if (value === undefined) {
        return contradiction([call], [text]);
      }
      if (position < valueOrder.length) {
        if (valueOrder[position] === value) {
          continue;
        }
        const seen = [valueOrder[position]!, value];
        return contradiction([call, reads[index - 1]!], textsOf(seen));
      }
      if (firstSeen[value] !== reads.length) {
        return contradiction([call], [text]);
      }
      firstSeen[value] = index;
      valueOrder.push(value);
    }
  }
  for (let value = 0; value < inserts.length; value++) {
    if (firstSeen[value] === reads.length) {
      valueOrder.push(value);
    }
  }
  const growOnly: GrowOnlyHistory = { inserts: Int32Array.from(inserts), firstSeen, reads };
  const ordering = orderByReads(calls, growOnly, valueOrder);
  if (ordering.kind === 'order') {
    return { kind: 'linearizable', order: ordering.order };
  }
  return contradiction(ordering.calls, textsOf(ordering.values));
}

function restrictRead({ id, call }: CallRef<LogAction>, texts: readonly string[]): CallRef<LogAction> {
  const { action } = call;
  if (action.f === 'append') {
    return { id, call };
  }
  const values = action.values.filter((text) => texts.includes(text));
  return { id, call: { ...call, action: createLogRead(values, action.total) } };
}
