import { isNumber, isText, type Scalar } from '../../base/value-checks.ts';
import { isScalar, type ProcedureResult } from './commands.ts';

/** A node's replicated map. */
export type Store = Map<string, Scalar | readonly Scalar[]>;

/** A stored procedure. It updates the map atomically and produces the same result on every node. */
export interface Procedure {
  readonly changes: boolean;
  /** A description of the expected argument, for error messages. */
  readonly expects: string;
  isArgument(argument: unknown): boolean;
  run(store: Store, key: string, argument: unknown): ProcedureResult;
}

/** The stored procedures for the set, counter, queue, bank, unique ID and lock workloads. */
export const procedures: Readonly<Record<string, Procedure>> = {
  'set.add': change('an element', isScalar, (store, key, element) => {
    const elements = listAt(store, key);
    if (!elements.includes(element)) store.set(key, [...elements, element]);
    return answer(element);
  }),
  'set.read': query((store, key) => listAt(store, key)),

  'counter.add': change('a number', isNumber, (store, key, amount) => {
    store.set(key, numberAt(store, key) + amount);
    return answer(amount);
  }),
  'counter.read': query((store, key) => numberAt(store, key)),

  'queue.enqueue': change('an element', isScalar, (store, _key, element) => {
    store.set('queue', [...listAt(store, 'queue'), element]);
    return answer(element);
  }),
  // The store remembers which element each attempt dequeued, so a client that received no response can retry and get the same element.
  'queue.dequeue': change('{"attempt":"..."}', isAttempt, (store, _key, { attempt }) => {
    const place = `attempt ${attempt}`;
    const [first = null, ...others] = listAt(store, 'queue');
    if (!store.has(place)) {
      store.set(place, first);
      store.set('queue', others);
    }
    return answer(store.get(place));
  }),

  'bank.transfer': change('{"from":"...","to":"...","amount":...}', isTransfer, (store, _key, transfer) => {
    const { from, to, amount } = transfer;
    store.set(accountPrefix + from, numberAt(store, accountPrefix + from) - amount);
    store.set(accountPrefix + to, numberAt(store, accountPrefix + to) + amount);
    return answer(transfer);
  }),
  'bank.read': query((store) => {
    const accounts = [...store].filter(([key]) => key.startsWith(accountPrefix));
    return Object.fromEntries(accounts.map(([key, balance]) => [key.slice(accountPrefix.length), balance]));
  }),

  'unique-ids.generate': change('nothing', isNothing, (store) => {
    store.set('last id', numberAt(store, 'last id') + 1);
    return answer(store.get('last id'));
  }),

  'lock.acquire': change('the name of an owner', isText, (store, key, owner) => {
    const holder = store.get(key) ?? owner;
    if (holder !== owner) return { kind: 'refusal', code: 'held', message: `${key} is held by ${holder}` };
    store.set(key, owner);
    return answer(owner);
  }),
  'lock.release': change('the name of an owner', isText, (store, key, owner) => {
    if (store.get(key) === owner) store.delete(key);
    return answer(owner);
  }),
};

const accountPrefix = 'account ';

interface Transfer {
  readonly from: string;
  readonly to: string;
  readonly amount: number;
}

function change<Argument>(
  expects: string,
  isArgument: (argument: unknown) => argument is Argument,
  run: (store: Store, key: string, argument: Argument) => ProcedureResult,
): Procedure {
  return {
    ...{ changes: true, expects, isArgument },
    run: (store, key, argument) => run(store, key, argument as Argument),
  };
}

function query(run: (store: Store, key: string) => unknown): Procedure {
  const what = { changes: false, expects: 'nothing', isArgument: isNothing };
  return { ...what, run: (store, key) => answer(run(store, key)) };
}

function answer(value: unknown): ProcedureResult {
  return { kind: 'value', value };
}

function listAt(store: Store, key: string): readonly Scalar[] {
  const found = store.get(key);
  return Array.isArray(found) ? found : [];
}

function numberAt(store: Store, key: string): number {
  const found = store.get(key);
  return typeof found === 'number' ? found : 0;
}

function isNothing(value: unknown): value is null | undefined {
  return value === null || value === undefined;
}

function isAttempt(value: unknown): value is { readonly attempt: string } {
  return isText((value as { attempt?: unknown } | null | undefined)?.attempt);
}

function isTransfer(value: unknown): value is Transfer {
  const { from, to, amount } = (value ?? {}) as Partial<Transfer>;
  return isText(from) && isText(to) && isNumber(amount);
}
