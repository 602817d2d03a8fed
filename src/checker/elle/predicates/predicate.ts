// Predicates as plain data: what they mean, and how they read in a sentence.

import { isRecord } from '../../../base/value-checks.ts';
import { formatValue, type Value } from '../versions.ts';

/** Numbers are ordered among numbers, and texts among texts, by their UTF-16 code units. */
export type Ordered = number | bigint | string;

/** From the first bound, inclusive, to the second, exclusive. Null leaves that end open. */
export type Range = readonly [from: Ordered | null, below: Ordered | null];

/** A row matches if it meets all conditions, so `{}` matches all rows. */
export interface Predicate {
  readonly key?: Range | Value;
  readonly value?: Range | Value;
  /** The value leaves this remainder, which is never negative. */
  readonly remainder?: readonly [divisor: number, remainder: number];
}

/** Reads our spelling, and Elle's: `true`, `["=", 2]` and `["mod", 2, 0]`. Null for others. */
export function parsePredicate(raw: unknown): Predicate | null {
  if (raw === true || raw === 'true') {
    return {};
  }
  if (Array.isArray(raw)) {
    const [name, ...operands] = raw;
    if (name === '=' && operands.length === 1 && isValue(operands[0])) {
      return { value: operands[0] };
    }
    return name === 'mod' ? parsePredicate({ remainder: operands }) : null;
  }
  return isRecord(raw) && Object.entries(raw).every(isCondition) ? raw : null;
}

function isCondition([name, condition]: readonly [string, unknown]): boolean {
  const isPair = Array.isArray(condition) && condition.length === 2;
  if (name === 'remainder') {
    return isPair && condition.every(Number.isSafeInteger) && condition[1] >= 0 && condition[1] < condition[0];
  }
  if (name !== 'key' && name !== 'value') {
    return false;
  }
  if (!isPair) {
    return isValue(condition);
  }
  const [from, below] = condition;
  const isBound = (bound: unknown): boolean => bound === null || orderOf(bound) === orderOf(from ?? below);
  return isBound(from) && isBound(below) && (orderOf(from ?? below) !== undefined || (from ?? below) === null);
}

function isValue(raw: unknown): raw is Value {
  return typeof raw === 'boolean' || orderOf(raw) !== undefined;
}

export function isRange(condition: Predicate['key']): condition is Range {
  return typeof condition === 'object';
}

/** Names the values with which a value can be compared. */
export function orderOf(value: unknown): 'number' | 'text' | undefined {
  if (typeof value === 'string') {
    return 'text';
  }
  return typeof value === 'bigint' || (typeof value === 'number' && !Number.isNaN(value)) ? 'number' : undefined;
}

/** The order of a condition's operands. Undefined if it has none. */
export function orderOfCondition(condition: Predicate['key']): ReturnType<typeof orderOf> {
  return orderOf(isRange(condition) ? (condition[0] ?? condition[1]) : condition);
}

/** Whether the predicate compares a row's key and value only with their own kind. */
export function isComparable(predicate: Predicate, key: Value, value: Value): boolean {
  const fits = (condition: Predicate['key'], operand: Value): boolean =>
    [undefined, orderOf(operand)].includes(orderOfCondition(condition));
  const fitsRemainder = predicate.remainder === undefined || orderOf(value) === 'number';
  return fits(predicate.key, key) && fits(predicate.value, value) && fitsRemainder;
}

/** `value` is undefined for a row that does not exist, which matches nothing. */
export function matches(predicate: Predicate, key: Value, value: Value | undefined): boolean {
  return meets(predicate.key, key) && matchesValue(predicate, value);
}

/** Like `matches`, for a row whose key is known to meet its condition. */
export function matchesValue(predicate: Predicate, value: Value | undefined): boolean {
  if (value === undefined || !meets(predicate.value, value)) {
    return false;
  }
  if (predicate.remainder === undefined) {
    return true;
  }
  const [divisor, remainder] = predicate.remainder;
  const signed = typeof value === 'bigint' ? Number(value % BigInt(divisor)) : value;
  return typeof signed === 'number' && ((signed % divisor) + divisor) % divisor === remainder;
}

export function meets(condition: Predicate['key'], operand: Value): boolean {
  if (!isRange(condition)) {
    return condition === undefined || condition === operand;
  }
  const from = condition[0];
  const below = condition[1];
  const order = orderOf(operand);
  return (
    (from === null || (order === orderOf(from) && from <= operand)) &&
    (below === null || (order === orderOf(below) && operand < below))
  );
}

/** Returns what follows the word `rows`, such as ` with 10 ≤ value < 20`. Empty for all rows. */
export function describePredicate({ key, value, remainder }: Predicate): string {
  const conditions = [
    describeCondition('key', key),
    describeCondition('value', value),
    remainder && `value mod ${remainder[0]} = ${remainder[1]}`,
  ].filter(Boolean);
  return conditions.length === 0 ? '' : ` with ${conditions.join(' and ')}`;
}

function describeCondition(name: string, condition: Predicate['key']): string | undefined {
  if (!isRange(condition)) {
    return condition === undefined ? undefined : `${name} = ${formatValue(condition)}`;
  }
  const [from, below] = condition.map((bound) => (bound === null ? null : formatValue(bound)));
  if (below === null) {
    return from === null ? undefined : `${name} ≥ ${from}`;
  }
  return from === null ? `${name} < ${below}` : `${from} ≤ ${name} < ${below}`;
}
