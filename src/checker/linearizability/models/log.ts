import type { Operation, Pair } from '../../../history/operation.ts';
import { BadOperation, type LogAction, logReadOf, type Semantics, type SequentialModel } from '../model.ts';
import { decideLog } from '../unique/log.ts';
import { cutInTheMiddle, textOf } from '../values.ts';

/** The values in a log, each prefixed with a comma. `=list` means exactly these values. `~list` means any log that ends in these values. */
type LogState = `=${string}` | `~${string}`;

/** A log in which `append` adds one value and `read` returns all values in order. */
export const log: SequentialModel<LogState, LogAction> = {
  name: 'log',
  aliases: ['append-only-log'],
  summary: 'an append-only log with append and read of the whole list, by key; empty at first',
  functions: ['append', 'read'],
  initial: ({ initial = [] }: Semantics) =>
    `=${logReadOf(listOf(initial ?? [], 'the initial value').map(textOf), 0).text}`,
  action: logAction,
  suits: ({ f, type, value }: Operation) => f !== 'read' || type !== 'ok' || value === null || Array.isArray(value),
  step,
  stateKey: (state) => state,
  actionKey: (action) => (action.f === 'append' ? `append ${action.value}` : `read ${action.text}`),
  effect: ({ f }) => (f === 'read' ? 'observe' : 'blind'),
  pending: (action) => (action.f === 'read' ? null : action),
  // Appends only extend the log, so the current log must be a prefix of whatever a later read returns.
  precedes: (state, action) => action.f !== 'read' || !state.startsWith('=') || action.text.startsWith(state.slice(1)),
  anything: '~',
  decide: decideLog,
  describeState: (state) =>
    state.startsWith('=')
      ? cutInTheMiddle(`[${state.slice(2)}]`)
      : `something that ends in ${cutInTheMiddle(`[${state.slice(2)}]`)}`,
  describe: (action) => {
    if (action.f === 'append') {
      const value = cutInTheMiddle(action.value);
      return { name: 'append', outcome: `appended ${value}`, brief: `append of ${value}` };
    }
    const { values, total } = action;
    const part = cutInTheMiddle(`[${values.join(', ')}]`);
    const found = values.length < total ? `${part} among ${total} values` : part;
    return { name: 'read', outcome: `returned ${found}`, brief: `read of ${found}` };
  },
};

function logAction({ invocation, completion }: Pair, semantics: Semantics): LogAction | null {
  const outcome = completion?.type ?? 'info';
  if (outcome === 'fail') return null;
  if (invocation.f === 'append') {
    if (invocation.value === undefined) throw new BadOperation('it needs a value');
    return { f: 'append', value: textOf(invocation.value) };
  }
  const found = completion?.value ?? null;
  if (outcome !== 'ok' || (found === null && semantics.nilRead === 'unknown')) return null;
  const values = listOf(found ?? [], 'the value that read returned').map(textOf);
  return logReadOf(values, values.length);
}

function step(state: LogState, action: LogAction): readonly LogState[] {
  if (action.f === 'append') return [`${state},${action.value}`];
  const found: LogState = `=${action.text}`;
  if (state.startsWith('=')) return state === found ? [state] : [];
  return action.text.endsWith(state.slice(1)) ? [found] : [];
}

function listOf(value: unknown, what: string): readonly unknown[] {
  if (Array.isArray(value)) return value;
  throw new BadOperation(`${what} must be a list`);
}
