import { truncateMiddle } from '../../../base/format.ts';
import type { Pair } from '../../../history/operation.ts';
import { requireClearCasResults, returnedFalse } from '../../boolean-results.ts';
import { classifyCas, InvalidOpError, parseCas, readResult, type Semantics, type SequentialModel } from '../model.ts';
import { isExact, type PartialText, textOf } from './partial-text.ts';

type KeyValueAction =
  | { readonly f: 'get' | 'put' | 'append'; readonly text: string }
  /** `differs` is a failed cas that found a string other than `from`. */
  | { readonly f: 'cas' | 'differs'; readonly from: string; readonly text: string };

/**
 * A store that holds one string per key and supports get, put, append and cas. Strings are
 * initially empty.
 */
export const kvAppend: SequentialModel<PartialText, KeyValueAction> = {
  name: 'kv-append',
  summary: 'a string per key: get, put, append, cas [from, to]; initially empty',
  functions: ['get', 'put', 'append', 'cas'],
  semantics: { nilRead: 'absent' },
  initial: ({ initial = '' }: Semantics) => `=${requireString(initial ?? '', 'the initial value')}`,
  preprocess: requireClearCasResults,
  action: keyValueAction,
  hasKnownResult: (invocation, completion) =>
    invocation.f === 'get' || invocation.f === 'cas' || !returnedFalse(invocation, completion),
  step,
  stateKey: (state) => state,
  actionKey: (action) => (isCas(action) ? JSON.stringify(action) : `${action.f} ${action.text}`),
  effect: ({ f }) => effects[f],
  withoutResult: (action) => (effects[action.f] === 'observe' ? null : action),
  // Appends only extend the string, so the current string must be a prefix of whatever a later get
  // returns.
  canReach: (state, { f, text }) => f !== 'get' || !isExact(state) || text.startsWith(textOf(state)),
  anyState: '~',
  describeState: (state) => {
    if (state === '~') {
      return 'any value';
    }
    const text = quote(textOf(state));
    return isExact(state) ? text : `something that ends in ${text}`;
  },
  describe: (action) => {
    const text = quote(action.text);
    if (!isCas(action)) {
      return { name: action.f, outcome: `${outcomes[action.f]} ${text}`, brief: `${action.f} of ${text}` };
    }
    const from = quote(action.from);
    if (action.f === 'cas') {
      return { name: 'cas', outcome: `changed ${from} to ${text}`, brief: `cas from ${from} to ${text}` };
    }
    return {
      name: 'cas',
      outcome: `found a string other than ${from}`,
      brief: `failed cas from ${from} to ${text}`,
    };
  },
};

const outcomes = { get: 'returned', put: 'put', append: 'appended' } as const;
/**
 * What the search may assume about each action. `observe` never changes the state. `blind` is legal
 * in every state, and `overwrite` also always gives the same state. `update` promises nothing.
 */
const effects = { get: 'observe', differs: 'observe', put: 'overwrite', append: 'blind', cas: 'update' } as const;

function isCas(action: KeyValueAction): action is KeyValueAction & { readonly f: 'cas' | 'differs' } {
  return action.f === 'cas' || action.f === 'differs';
}

function keyValueAction(pair: Pair, semantics: Semantics): KeyValueAction | null {
  const { invocation, completion } = pair;
  if (invocation.f === 'cas') {
    const [expected, next] = parseCas(invocation);
    const from = requireString(expected, 'the expected value of a cas');
    const text = requireString(next, 'the new value of a cas');
    const f = classifyCas(pair, semantics);
    return f === null ? null : { f, from, text };
  }

  if (completion?.type === 'fail') {
    return null;
  }
  if (invocation.f === 'put' || invocation.f === 'append') {
    return { f: invocation.f, text: requireString(invocation.value, `the value of ${invocation.f}`) };
  }

  const result = readResult(pair, semantics);
  if (result === undefined) {
    return null;
  }
  return { f: 'get', text: requireString(result ?? '', 'the value that get returned') };
}

function step(state: PartialText, action: KeyValueAction): readonly PartialText[] {
  const { text } = action;
  switch (action.f) {
    case 'put':
      return [`=${text}`];
    case 'append':
      return [`${state}${text}`];
    case 'get': {
      const observed: PartialText = `=${text}`;
      if (isExact(state)) {
        return state === observed ? [state] : [];
      }
      return text.endsWith(textOf(state)) ? [observed] : [];
    }
    case 'cas':
      if (isExact(state)) {
        return state === `=${action.from}` ? [`=${text}`] : [];
      }
      return action.from.endsWith(textOf(state)) ? [`=${text}`] : [];
    case 'differs':
      return state === `=${action.from}` ? [] : [state];
  }
}

function requireString(value: unknown, label: string): string {
  if (typeof value === 'string') {
    return value;
  }
  throw new InvalidOpError(`${label} must be a string`);
}

function quote(text: string): string {
  return JSON.stringify(truncateMiddle(text));
}
