import { isNumber, isText, type Scalar } from '../../base/value-checks.ts';
import { isScalar, type ProcedureResult } from './commands.ts';

/** A node's replicated key-value map. */
export type Store = Map<string, Scalar | readonly Scalar[]>;

/** A stored procedure. It updates the map atomically and produces the same result on every node. */
export interface Procedure {
  readonly isMutation: boolean;
  /** A description of the expected argument, for error messages. */
  readonly argumentDescription: string;
  isValidArgument(argument: unknown): boolean;
  run(store: Store, key: string, argument: unknown): ProcedureResult;
}

/** The stored procedures for the set, counter, queue, bank, unique ID and lock workloads. */
export const procedures: Readonly<Record<string, Procedure>> = {
  'set.add': mutation('an element', isScalar, (store, key, element) => {
    const elements = listAt(store, key);
    if (!elements.includes(element)) {
      store.set(key, [...elements, element]);
    }
    return valueResult(element);
  }),
  'set.read': query((store, key) => listAt(store, key)),

  'counter.add': mutation('a number', isNumber, (store, key, amount) => {
    store.set(key, numberAt(store, key) + amount);
    return valueResult(amount);
  }),
  'counter.read': query((store, key) => numberAt(store, key)),

  'queue.enqueue': mutation('an element', isScalar, (store, _key, element) => {
    store.set('queue', [...listAt(store, 'queue'), element]);
    return valueResult(element);
  }),
  // The store remembers which element each attempt dequeued, so a client that received no response
  // can retry and get the same element.
  'queue.dequeue': mutation('{"attempt":"..."}', isAttempt, (store, _key, { attempt }) => {
    const attemptKey = `attempt ${attempt}`;
    const [first = null, ...others] = listAt(store, 'queue');
    if (!store.has(attemptKey)) {
      store.set(attemptKey, first);
      store.set('queue', others);
    }
    return valueResult(store.get(attemptKey));
  }),

  'bank.transfer': mutation('{"from":"...","to":"...","amount":...}', isTransfer, (store, _key, transfer) => {
    const { from, to, amount } = transfer;
    store.set(accountPrefix + from, numberAt(store, accountPrefix + from) - amount);
    store.set(accountPrefix + to, numberAt(store, accountPrefix + to) + amount);
    return valueResult(transfer);
  }),
  'bank.read': query((store) => {
    const accounts = [...store].filter(([key]) => key.startsWith(accountPrefix));
    return Object.fromEntries(accounts.map(([key, balance]) => [key.slice(accountPrefix.length), balance]));
  }),

  'unique-ids.generate': mutation('nothing', isNullish, (store) => {
    store.set('last id', numberAt(store, 'last id') + 1);
    return valueResult(store.get('last id'));
  }),

  'lock.acquire': mutation("the lock owner's name", isText, (store, key, owner) => {
    const holder = store.get(key) ?? owner;
    if (holder !== owner) {
      return { kind: 'refusal', code: 'held', message: `${key} is held by ${holder}` };
    }
    store.set(key, owner);
    return valueResult(owner);
  }),
  'lock.release': mutation("the lock owner's name", isText, (store, key, owner) => {
    if (store.get(key) === owner) {
      store.delete(key);
    }
    return valueResult(owner);
  }),
};

const accountPrefix = 'account ';

interface Transfer {
  readonly from: string;
  readonly to: string;
  readonly amount: number;
}

function mutation<Argument>(
  argumentDescription: string,
  isValidArgument: (argument: unknown) => argument is Argument,
  run: (store: Store, key: string, argument: Argument) => ProcedureResult,
): Procedure {
  return { isMutation: true, argumentDescription, isValidArgument, run: run as Procedure['run'] };
}

function query(run: (store: Store, key: string) => unknown): Procedure {
  const common = { isMutation: false, argumentDescription: 'nothing', isValidArgument: isNullish };
  return { ...common, run: (store, key) => valueResult(run(store, key)) };
}

function valueResult(value: unknown): ProcedureResult {
  return { kind: 'value', value };
}

function listAt(store: Store, key: string): readonly Scalar[] {
  const value = store.get(key);
  return Array.isArray(value) ? value : [];
}

function numberAt(store: Store, key: string): number {
  const value = store.get(key);
  return typeof value === 'number' ? value : 0;
}

function isNullish(value: unknown): value is null | undefined {
  return value === null || value === undefined;
}

function isAttempt(value: unknown): value is { readonly attempt: string } {
  return isText((value as { attempt?: unknown } | null | undefined)?.attempt);
}

function isTransfer(value: unknown): value is Transfer {
  const { from, to, amount } = (value ?? {}) as Partial<Transfer>;
  return isText(from) && isText(to) && isNumber(amount);
}
