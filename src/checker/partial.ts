import { stringify } from '../base/stringify.ts';
import { isMissing } from '../history/fields.ts';
import { clientPairs, type Operation, type Pair } from '../history/operation.ts';
import { wasRejected } from './linearizability/model.ts';
import { swapNumericType } from './linearizability/values.ts';

/**
 * Prepares a history excerpt for checking when its beginning is missing. Removes results that
 * contain values not written within the excerpt. There is no way to tell whether such values are
 * wrong or simply predate the excerpt.
 *
 * This only weakens the checks, so it never makes a correct system look invalid. In the result,
 * `changedCount` is the number of operations that were changed.
 */
export function dropPreexistingValues(history: readonly Operation[]): {
  readonly operations: readonly Operation[];
  readonly changedCount: number;
} {
  const pairs = clientPairs(history);
  const written = writtenValueIds(pairs);
  const isPreexisting: IsPreexisting = (key, value) => !isMissing(value) && !written.has(idOf(key, value));
  // `rewriteCall` may turn a cas into a write. Use the name for writes that fits this history.
  const writeName = pairs.some(({ invocation: { f } }) => f === 'get' || f === 'put') ? 'put' : 'write';

  const operations = [...history];
  let changedCount = 0;
  for (const pair of pairs) {
    const changed = rewriteCall(pair, writeName, isPreexisting);
    if (changed.length > 0) {
      changedCount++;
    }
    for (const operation of changed) {
      operations[operation.index] = operation;
    }
  }
  return { operations, changedCount };
}

const preexistingHint = 'If the value predates the history, use --initial, or --partial if the file is an excerpt.';

/**
 * Returns a hint for an anomaly in which a read returned a value that was never written. The hint
 * suggests one of two causes: the value was written with another type (5 versus "5"), or it was
 * already there before the history began. `indices` are the anomaly's operations. Returns an empty
 * string if every value that they read was written.
 */
export function describeValueOrigin(history: readonly Operation[], indices: readonly number[]): string {
  const written = writtenValueIds(clientPairs(history));
  for (const index of indices) {
    const { type, f, key, value } = history[index]!;
    if (type !== 'ok' || !readFunctions.includes(f)) {
      continue;
    }

    const returned = Array.isArray(value) ? value : [value];
    const unwritten = returned.filter((element) => !written.has(idOf(key, element)));
    const other = unwritten
      .map(swapNumericType)
      .find((element) => element !== undefined && written.has(idOf(key, element)));
    if (other !== undefined) {
      const writtenType = typeof other === 'number' ? 'number' : 'string';
      return `But ${other} was written as a ${writtenType}.`;
    }
    if (unwritten.length > 0) {
      return preexistingHint;
    }
  }
  return '';
}

function writtenValueIds(pairs: readonly Pair[]): ReadonlySet<string> {
  return new Set(
    pairs.flatMap(({ invocation }) => valuesWrittenBy(invocation).map(([key, value]) => idOf(key, value))),
  );
}

/** Whether nothing in the history wrote this value to this key. */
type IsPreexisting = (key: unknown, value: unknown) => boolean;

type MicroOp = readonly [f: string, key: unknown, value?: unknown];

function idOf(key: unknown, value: unknown): string {
  return `${stringify(key)} ${stringify(value)}`;
}

const readFunctions: readonly string[] = ['r', 'read', 'get', 'dequeue', 'drain'];

/** The values that an operation writes, each with its key. */
function valuesWrittenBy({ f, key, value }: Operation): (readonly [key: unknown, value: unknown])[] {
  if (f === 'txn') {
    return microOps(value).flatMap(([name, microKey, microValue]) =>
      readFunctions.includes(name) ? [] : [[microKey, microValue]],
    );
  }
  if (f === 'cas') {
    const newValue = (value as readonly unknown[] | null)?.[1];
    return [[key, newValue]];
  }
  return readFunctions.includes(f) ? [] : [[key, value]];
}

function microOps(value: unknown): readonly MicroOp[] {
  return Array.isArray(value) ? value.filter((microOp): microOp is MicroOp => Array.isArray(microOp)) : [];
}

/**
 * Rewrites a call so that it no longer depends on a value written before the history began. For
 * example, such a value is removed from a read's result, and a successful cas that expected it
 * becomes a plain write. Returns the replacement operations, or an empty list if the call needs no
 * change.
 */
function rewriteCall(pair: Pair, writeName: 'put' | 'write', isPreexisting: IsPreexisting): readonly Operation[] {
  const { invocation, completion } = pair;
  if (completion === null) {
    return [];
  }
  if (invocation.f !== 'cas') {
    return completion.type === 'ok' ? rewriteResult(invocation, completion, isPreexisting) : [];
  }

  const [from, to] = invocation.value as readonly unknown[];
  const expectsPreexisting = isPreexisting(invocation.key, from);
  // The excerpt does not show the initial value. A failed cas that expected nil, or a value from
  // before the excerpt, therefore proves nothing and is ignored.
  if (completion.type === 'fail' || wasRejected(pair)) {
    return isMissing(from) || expectsPreexisting ? [ignored(completion)] : [];
  }
  return expectsPreexisting
    ? [invocation, completion].map((operation) => ({ ...operation, f: writeName, value: to }))
    : [];
}

/** The part of `rewriteCall` for a successful call other than a cas. */
function rewriteResult(
  invocation: Operation,
  completion: Operation,
  isPreexisting: IsPreexisting,
): readonly Operation[] {
  const { f, key } = invocation;
  const { value } = completion;
  if (f === 'txn') {
    const known = microOps(value).flatMap((microOp) => rewriteMicroOp(microOp, isPreexisting));
    return stringify(known) === stringify(value) ? [] : [{ ...completion, value: known }];
  }
  if (f === 'contains' || f === 'remove') {
    return value !== false && isPreexisting(key, invocation.value) ? [ignored(completion)] : [];
  }

  if (!readFunctions.includes(f) || !isPreexisting(key, value)) {
    return [];
  }
  if (!Array.isArray(value)) {
    return [ignored(completion)];
  }
  const known = value.filter((element) => !isPreexisting(key, element));
  return known.length === value.length ? [] : [{ ...completion, value: known }];
}

/**
 * Removes preexisting elements from the read of a list, and drops a read of a preexisting value.
 */
function rewriteMicroOp(microOp: MicroOp, isPreexisting: IsPreexisting): readonly MicroOp[] {
  const [name, key, found] = microOp;
  if (!readFunctions.includes(name)) {
    return [microOp];
  }
  if (Array.isArray(found)) {
    return [[name, key, found.filter((element) => !isPreexisting(key, element))]];
  }
  return isPreexisting(key, found) ? [] : [microOp];
}

/** Turns a completion into a failure, from which checkers conclude nothing. */
function ignored(completion: Operation): Operation {
  return { ...completion, type: 'fail', error: { code: 'older', message: 'the value predates the history' } };
}
