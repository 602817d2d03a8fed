import { truncateMiddle } from '../../../base/format.ts';
import { stringify } from '../../../base/stringify.ts';
import type { Operation, Pair } from '../../../history/operation.ts';
import { returnedFalse } from '../../boolean-results.ts';
import {
  createLogRead,
  type LogAction,
  readResult,
  requireArray,
  requireValue,
  type Semantics,
  type SequentialModel,
} from '../model.ts';
import { decideLog } from '../unique/log.ts';
import { isExact, type PartialText, textOf } from './partial-text.ts';

/**
 * A log in which `append` adds one value and `read` returns all values in order. Its state has the
 * values, each prefixed with a comma.
 */
const exactLog: SequentialModel<PartialText, LogAction> = {
  name: 'log',
  summary: 'an append-only log per key: append, read (the whole list); initially empty',
  functions: ['append', 'read'],
  semantics: { nilRead: 'absent' },
  initial: ({ initial }: Semantics) => {
    const values = requireArray(initial ?? [], 'the initial value').map(stringify);
    return `=${createLogRead(values, values.length).text}`;
  },
  action: logAction,
  hasKnownResult: (invocation, completion) => invocation.f === 'read' || !returnedFalse(invocation, completion),
  accepts: ({ f, type, value }: Operation) => f !== 'read' || type !== 'ok' || value === null || Array.isArray(value),
  step,
  stateKey: (state) => state,
  actionKey: (action) => (action.f === 'append' ? `append ${action.value}` : `read ${action.text}`),
  // `blind` tells the search that an append is legal in every state.
  effect: ({ f }) => (f === 'read' ? 'observe' : 'blind'),
  withoutResult: (action) => (action.f === 'read' ? null : action),
  // Appends only extend the log, so the current log must be a prefix of whatever a later read
  // returns.
  canReach: (state, action) => action.f !== 'read' || !isExact(state) || action.text.startsWith(textOf(state)),
  anyState: '~',
  decide: decideLog,
  describeState: (state) => {
    const list = truncateMiddle(`[${state.slice('=,'.length)}]`);
    return isExact(state) ? list : `something that ends in ${list}`;
  },
  describe: (action) => {
    if (action.f === 'append') {
      const value = truncateMiddle(action.value);
      return { name: 'append', outcome: `appended ${value}`, brief: `append of ${value}` };
    }
    const { values, total } = action;
    const part = truncateMiddle(`[${values.join(', ')}]`);
    // The checker may have simplified the read to only some of the `total` values that it returned.
    const result = values.length < total ? `${part} among ${total} values` : part;
    return { name: 'read', outcome: `returned ${result}`, brief: `read of ${result}` };
  },
};

/** The values that the last read returned, and those that are known to be appended since. */
interface GappedLog {
  readonly read: readonly string[];
  readonly appended: readonly string[];
}

const emptyGappedLog: GappedLog = { read: [], appended: [] };

/** A log in which unknown values may lie before, between and after the appended ones. */
const gappedLog: SequentialModel<GappedLog, LogAction> = {
  name: exactLog.name,
  summary: exactLog.summary,
  functions: exactLog.functions,
  initial: () => emptyGappedLog,
  anyState: emptyGappedLog,
  action: logAction,
  hasKnownResult: (invocation, completion) => invocation.f === 'read' || !returnedFalse(invocation, completion),
  step: (state, action) => {
    if (action.f === 'append') {
      return [{ ...state, appended: [...state.appended, action.value] }];
    }
    return mayGrowInto(state, action.values) ? [{ read: action.values, appended: [] }] : [];
  },
  canReach: (state, action) => action.f === 'append' || mayGrowInto(state, action.values),
  stateKey: ({ read, appended }) => `${read} ${appended}`,
  actionKey: exactLog.actionKey,
  effect: ({ f }) => (f === 'read' ? 'update' : 'blind'),
  withoutResult: exactLog.withoutResult,
  describeState: ({ read, appended }) =>
    truncateMiddle(`[${[...read, ...appended.flatMap((value) => ['...', value]), '...'].join(', ')}]`),
  describe: exactLog.describe,
};

export const log: SequentialModel<PartialText, LogAction> = { ...exactLog, amidUnseenCalls: gappedLog };

function mayGrowInto({ read, appended }: GappedLog, values: readonly string[]): boolean {
  let found = 0;
  for (const value of values.slice(read.length)) {
    if (value === appended[found]) {
      found++;
    }
  }
  return found === appended.length && read.every((value, index) => value === values[index]);
}

function logAction(pair: Pair, semantics: Semantics): LogAction | null {
  if (pair.completion?.type === 'fail') {
    return null;
  }
  if (pair.invocation.f === 'append') {
    return { f: 'append', value: requireValue(pair.invocation) };
  }

  const result = readResult(pair, semantics);
  if (result === undefined) {
    return null;
  }
  const values = requireArray(result ?? [], 'the value that read returned').map(stringify);
  return createLogRead(values, values.length);
}

function step(state: PartialText, action: LogAction): readonly PartialText[] {
  if (action.f === 'append') {
    return [`${state},${action.value}`];
  }
  const observed: PartialText = `=${action.text}`;
  if (isExact(state)) {
    return state === observed ? [state] : [];
  }
  return action.text.endsWith(textOf(state)) ? [observed] : [];
}
