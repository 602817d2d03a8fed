import type { Operation, OperationType } from '../../../src/history/operation.ts';
import type { Choices } from '../choices.ts';
import type { MicroOperation } from './scripts.ts';
import { isolations, mutate, SimulatedStore } from './stores.ts';

/**
 * Generates a history of a possibly faulty store, or one in which each read returns any installed
 * version.
 */
export function registerHistory(choices: Choices): readonly Operation[] {
  if (choices.below(2) === 0) {
    return historyOfAnyReads(choices);
  }
  const store = new SimulatedStore(choices.pick(isolations) ?? 'serializable', 'w');
  store.run(choices, 3 + choices.below(4));
  return choices.below(2) === 0 ? store.history : mutate(store.history, choices, 'w');
}

function historyOfAnyReads(choices: Choices): Operation[] {
  const keys = ['x', 'y', 'z'].slice(0, 2 + choices.below(2));
  const count = 3 + choices.below(4);
  let values = 0;
  const plans = Array.from({ length: count }, () =>
    Array.from({ length: 1 + choices.below(4) }, (): MicroOperation => {
      const key = choices.pick(keys);
      return choices.below(5) < 3 ? ['r', key, null] : ['w', key, ++values];
    }),
  );
  const left = new Map<unknown, unknown[]>(keys.map((key) => [key, [null]]));
  for (const plan of plans) {
    const last = new Map(plan.filter(([f]) => f === 'w').map(([, key, value]) => [key, value]));
    for (const [key, value] of last) {
      left.get(key)?.push(value);
    }
  }
  const done = plans.map((plan) => {
    const seen = new Map<unknown, unknown>();
    return plan.map(([f, key, value]): MicroOperation => {
      if (f === 'w') {
        seen.set(key, value);
      } else if (!seen.has(key) || choices.below(10) === 0) {
        seen.set(key, choices.pick(left.get(key) ?? []));
      }
      return [f, key, seen.get(key)];
    });
  });
  return interleave(plans, done, choices);
}

/** Interleaves the transactions over three clients. One in ten is indeterminate. */
function interleave(
  plans: readonly MicroOperation[][],
  done: readonly MicroOperation[][],
  choices: Choices,
): Operation[] {
  const history: Operation[] = [];
  const record = (type: OperationType, process: number, value: unknown): void => {
    history.push({ index: history.length, process, type, f: 'txn', value });
  };
  const pending = new Map<number, number>();
  for (let started = 0; started < plans.length || pending.size > 0;) {
    const client = choices.below(3);
    const transaction = pending.get(client);
    if (transaction !== undefined) {
      const isKnown = choices.below(10) > 0;
      record(isKnown ? 'ok' : 'info', client, (isKnown ? done : plans)[transaction]);
      pending.delete(client);
    } else if (started < plans.length) {
      record('invoke', client, plans[started]);
      pending.set(client, started++);
    } else {
      // Once the random decisions are used up they are 0, so the last clients finish in order.
      const [last] = pending.keys();
      record('ok', last ?? 0, done[pending.get(last ?? 0) ?? 0]);
      pending.delete(last ?? 0);
    }
  }
  return history;
}
