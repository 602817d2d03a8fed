import { clientPairs, type Operation, type Pair } from '../history/operation.ts';
import { wasRefused } from './linearizability/model.ts';
import { otherKindOf, textOf } from './linearizability/values.ts';

/**
 * Prepares a history excerpt for checking when its beginning is missing. Removes results that contain values not written within the excerpt. There is
 * no way to tell whether such values are wrong or simply predate the excerpt.
 *
 * This only weakens the checks, so it never makes a correct system look invalid. In the result, `older` is the number of operations that were
 * changed.
 */
export function withoutOlder(history: readonly Operation[]): {
  readonly operations: readonly Operation[];
  readonly older: number;
} {
  const pairs = clientPairs(history);
  const given = givenIn(pairs);
  const write = pairs.some(({ invocation: { f } }) => f === 'get' || f === 'put') ? 'put' : 'write';
  const operations = [...history];
  let older = 0;
  for (const pair of pairs) {
    const changed = changedBy(pair, write, (key, value) => !isNothing(value) && !given.has(idOf(key, value)));
    if (changed.length > 0) older++;
    for (const operation of changed) operations[operation.index] = operation;
  }
  return { operations, older };
}

const fromBefore = 'If it was there before, say so with --initial, or with --partial if the file is an excerpt.';

/**
 * Returns a hint for an anomaly in which a read returned a value that was never written. The hint suggests one of two causes: the value was written
 * with another type (5 versus "5"), or it was already there before the history began. `indices` are the anomaly's operations. Returns an empty string
 * if every value that they read was written.
 */
export function originInWords(history: readonly Operation[], indices: readonly number[]): string {
  const given = givenIn(clientPairs(history));
  for (const index of indices) {
    const { type, f, key, value } = history[index] as Operation;
    if (type !== 'ok' || !readers.includes(f)) continue;
    const found = (Array.isArray(value) ? value : [value]).filter((each) => !given.has(idOf(key, each)));
    const other = found.map(otherKindOf).find((each) => each !== undefined && given.has(idOf(key, each)));
    if (other !== undefined) return `But ${other} was written as a ${typeof other === 'number' ? 'number' : 'text'}.`;
    if (found.length > 0) return fromBefore;
  }
  return '';
}

function isNothing(value: unknown): boolean {
  return value === null || value === undefined;
}

function givenIn(pairs: readonly Pair[]): ReadonlySet<string> {
  return new Set(pairs.flatMap(({ invocation }) => givenBy(invocation).map(([key, value]) => idOf(key, value))));
}

type Micro = readonly [f: string, key: unknown, value?: unknown];

function idOf(key: unknown, value: unknown): string {
  return `${textOf(key)} ${textOf(value)}`;
}

const readers: readonly string[] = ['r', 'read', 'get', 'dequeue', 'drain', 'pop', 'extract-min', 'delete-min'];

/** The values that an operation writes, each with its key. */
function givenBy({ f, key, value }: Operation): (readonly [key: unknown, value: unknown])[] {
  if (f === 'txn') return microsOf(value).flatMap(([name, of, what]) => (readers.includes(name) ? [] : [[of, what]]));
  if (f === 'cas') return [[key, (value as readonly unknown[] | null)?.[1]]];
  return readers.includes(f) ? [] : [[key, value]];
}

function microsOf(value: unknown): readonly Micro[] {
  return Array.isArray(value) ? value.filter((micro): micro is Micro => Array.isArray(micro)) : [];
}

/**
 * Rewrites a call so that it no longer depends on a value written before the history began. For example, such a value is removed from a read's
 * result, and a successful cas that expected it becomes a plain write. Returns the replacement operations, or an empty list if the call needs no
 * change.
 */
function changedBy(
  pair: Pair,
  write: 'put' | 'write',
  isOlder: (key: unknown, value: unknown) => boolean,
): readonly Operation[] {
  const { invocation, completion } = pair;
  if (completion === null) return [];
  const { f, key } = invocation;
  const unjudged = {
    ...completion,
    type: 'fail',
    error: { code: 'older', message: 'it concerns a value from before the history' },
  } as const;
  if (f === 'cas') {
    const [from, to] = invocation.value as readonly unknown[];
    // The excerpt does not show the initial value. A failed cas that expected nil, or a value from before the excerpt, therefore proves nothing and
    // is ignored.
    if (completion.type === 'fail' || wasRefused(pair)) return isNothing(from) || isOlder(key, from) ? [unjudged] : [];
    if (!isOlder(key, from)) return [];
    return [invocation, completion].map((operation) => ({ ...operation, f: write, value: to }));
  }
  if (completion.type !== 'ok') return [];
  const { value } = completion;
  if (f === 'txn') {
    const known = microsOf(value).flatMap((micro): readonly Micro[] => {
      const [name, of, found] = micro;
      if (!readers.includes(name)) return [micro];
      if (Array.isArray(found)) return [[name, of, found.filter((element) => !isOlder(of, element))]];
      return isOlder(of, found) ? [] : [micro];
    });
    return textOf(known) === textOf(value) ? [] : [{ ...completion, value: known }];
  }
  if (f === 'contains' || f === 'remove') return value !== false && isOlder(key, invocation.value) ? [unjudged] : [];
  if (!readers.includes(f) || !isOlder(key, value)) return [];
  if (!Array.isArray(value)) return [unjudged];
  const known = value.filter((element) => !isOlder(key, element));
  return known.length === value.length ? [] : [{ ...completion, value: known }];
}
