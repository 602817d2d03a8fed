import { stringify } from '../../../base/stringify.ts';
import type { Operation, Pair } from '../../../history/operation.ts';
import { returnedFalse } from '../../boolean-results.ts';
import { returnsSum } from '../../invariants/values.ts';
import { InvalidOpError, readResult, type Semantics, type SequentialModel } from '../model.ts';

type CounterAction =
  | { readonly f: 'read'; readonly amount: bigint }
  /** `sum` is the counter's new value, if the operation returned it. */
  | { readonly f: 'add'; readonly amount: bigint; readonly sum: bigint | null };

/**
 * An integer counter with `add` and `read`. The state is the counter's value. Null (`anyState`)
 * matches any value, and serves to check a few calls regardless of what came before.
 */
export const counter: SequentialModel<bigint | null, CounterAction> = {
  name: 'counter',
  summary: 'an integer per key: add, increment, decrement (by 1 unless a value is given), read; initially 0',
  functions: ['add', 'increment', 'decrement', 'read'],
  semantics: { nilRead: 'absent' },
  initial: ({ initial = 0 }: Semantics) => toInteger(initial ?? 0, 'the initial value'),
  action: counterAction,
  hasKnownResult: (invocation, completion) => invocation.f === 'read' || !returnedFalse(invocation, completion),
  // A set also has `add` and `read`, but its reads return lists.
  accepts: ({ f, type, value }: Operation) => f !== 'read' || type !== 'ok' || !Array.isArray(value),
  step: (state, action) => {
    const { amount } = action;
    if (action.f === 'read') {
      return state === null || state === amount ? [amount] : [];
    }
    const sum = state === null ? action.sum : state + amount;
    return action.sum === null || action.sum === sum ? [sum] : [];
  },
  stateKey: (state) => `${state}`,
  actionKey: (action) => `${action.f} ${action.amount} ${action.f === 'add' ? action.sum : ''}`,
  effect: (action) => {
    if (action.f === 'read' || action.amount === 0n) {
      return 'observe';
    }
    // `blind` tells the search that the action is legal in every state.
    return action.sum === null ? 'blind' : 'update';
  },
  withoutResult: (action) => (action.f === 'read' ? null : { ...action, sum: null }),
  anyState: null,
  describeState: (state) => (state === null ? 'any number' : `${state}`),
  describe: (action) => {
    const { f, amount } = action;
    if (f === 'read') {
      return { name: f, outcome: `returned ${amount}`, brief: `read of ${amount}` };
    }
    if (action.sum === null) {
      return { name: f, outcome: `added ${amount}`, brief: `add of ${amount}` };
    }
    return {
      name: f,
      outcome: `added ${amount} and returned ${action.sum}`,
      brief: `add of ${amount} that returned ${action.sum}`,
    };
  },
};

function counterAction(pair: Pair, semantics: Semantics): CounterAction | null {
  const { invocation, completion } = pair;
  if (completion?.type === 'fail') {
    return null;
  }

  if (invocation.f !== 'read') {
    const amount = toInteger(invocation.value ?? 1, `the value of ${invocation.f}`);
    const sum = returnsSum(pair) ? toInteger(completion?.value, `the result of ${invocation.f}`) : null;
    return { f: 'add', amount: invocation.f === 'decrement' ? -amount : amount, sum };
  }

  const result = readResult(pair, semantics);
  if (result === undefined) {
    return null;
  }
  return { f: 'read', amount: toInteger(result ?? 0, 'the value that read returned') };
}

function toInteger(value: unknown, label: string): bigint {
  if (typeof value === 'bigint' || (typeof value === 'number' && Number.isInteger(value))) {
    return BigInt(value);
  }
  throw new InvalidOpError(`${label} must be an integer, not ${stringify(value)}`);
}
