import {
  type BudgetCheck,
  type Call,
  type CallRef,
  createLogRead,
  type Decision,
  type LogAction,
  type Problem,
} from '../model.ts';
import { isUnweakened, selectCalls } from './common.ts';
import { type GrowOnlyHistory, orderByReads } from './grow-only.ts';

/**
 * Decides linearizability for logs in which each value is appended only once. A read returns the whole log in order, so for any two reads, one must
 * be a prefix of the other. Values that were never read come last. Runs in time linear in the total length of the reads.
 */
export function decideLog(problem: Problem<unknown, LogAction>, checkBudget: BudgetCheck): Decision<LogAction> | null {
  const { calls, initial, model } = problem;
  if (!isUnweakened(calls) || model.step(initial, createLogRead([], 0)).length === 0) return null;
  const byValue = new Map<string, number>();
  const inserts: number[] = [];
  const reads: number[] = [];
  for (const [call, { action }] of calls.entries()) {
    if (action.f === 'read') reads.push(call);
    else if (byValue.has(action.value)) return null;
    else byValue.set(action.value, inserts.push(call) - 1);
  }
  const readAt = (call: number): LogAction & { f: 'read' } => calls[call]?.action as LogAction & { f: 'read' };
  reads.sort((a, b) => readAt(a).values.length - readAt(b).values.length || a - b);
  const valueOrder: number[] = [];
  const firstSeen = new Int32Array(inserts.length).fill(reads.length);
  for (const [index, call] of reads.entries()) {
    checkBudget();
    const { values } = readAt(call);
    for (const [position, text] of values.entries()) {
      const value = byValue.get(text);
      if (value === undefined) return contradiction(problem, inserts, [call], [text]);
      if (position < valueOrder.length) {
        if (valueOrder[position] === value) continue;
        const seen = [valueOrder[position] as number, value];
        return contradiction(problem, inserts, [call, reads[index - 1] as number], valuesAt(calls, inserts, seen));
      }
      if (firstSeen[value] !== reads.length) return contradiction(problem, inserts, [call], [text]);
      firstSeen[value] = index;
      valueOrder.push(value);
    }
  }
  for (let value = 0; value < inserts.length; value++) if (firstSeen[value] === reads.length) valueOrder.push(value);
  const growOnly: GrowOnlyHistory = { inserts: Int32Array.from(inserts), firstSeen, reads };
  const arrangement = orderByReads(calls, growOnly, valueOrder);
  if (arrangement.kind === 'order') return { kind: 'linearizable', order: arrangement.order };
  return contradiction(problem, inserts, arrangement.calls, valuesAt(calls, inserts, arrangement.values));
}

function valuesAt(calls: readonly Call<LogAction>[], inserts: readonly number[], values: readonly number[]): string[] {
  return values.flatMap((value) => {
    const action = calls[inserts[value] as number]?.action;
    return action?.f === 'append' ? [action.value] : [];
  });
}

/**
 * Builds a proof that the log is not linearizable from the given calls and the appends of the given values. All other values are removed from the
 * reads.
 */
function contradiction(
  problem: Problem<unknown, LogAction>,
  inserts: readonly number[],
  calls: readonly number[],
  texts: readonly string[],
): Decision<LogAction> {
  const appends = inserts.filter((call) => {
    const action = problem.calls[call]?.action;
    return action?.f === 'append' && texts.includes(action.value);
  });
  const items = selectCalls(problem, [...calls, ...appends]);
  return { kind: 'contradiction', items: items.map((item) => restrictRead(item, texts)) };
}

function restrictRead({ id, call }: CallRef<LogAction>, texts: readonly string[]): CallRef<LogAction> {
  const { action } = call;
  if (action.f === 'append') return { id, call };
  const values = action.values.filter((text) => texts.includes(text));
  return { id, call: { ...call, action: createLogRead(values, action.total) } };
}
