// Reads the micro-operations that say something about rows which they do not name. The rows that a
// predicate read returned become ordinary reads. The rest is kept as a `PredicateRead`.

import { stringify } from '../../../base/stringify.ts';
import { isRecord } from '../../../base/value-checks.ts';
import { InvalidValueError, toValue, type Versions } from '../versions.ts';
import { isComparable, matches, orderOfCondition, type Predicate, parsePredicate } from './predicate.ts';

export interface PredicateRead {
  readonly transaction: number;
  /** An `absence` found no row under one key. It is a read of nil, or a delete without effect. */
  readonly form: 'rows' | 'count' | 'absence';
  readonly predicate: Predicate;
  /**
   * The micro-operations from `start` to before `end` read the returned rows. The transaction's
   * earlier ones precede the read.
   */
  readonly start: number;
  readonly end: number;
  /** How many rows were returned or counted. */
  readonly count: number;
  /** A version that was returned although it does not match. */
  readonly stray?: number | undefined;
  /** A version whose key had been returned already. */
  readonly duplicate?: number | undefined;
}

/** The transaction that is being read, and the number of its next micro-operation. */
export interface Place {
  readonly transaction: number;
  readonly start: number;
}

const predicateExamples = '{}, {"key":[1,9]}, {"value":[10,20]}, {"value":5} or {"remainder":[2,0]}';

/**
 * Reads `["rp", predicate, rows]` or `["count", predicate, number]`, and returns it with the
 * versions that it showed. Throws an InvalidValueError if it is malformed.
 */
export function parsePredicateRead(
  [name, raw, result, ...rest]: readonly unknown[],
  { transaction, start }: Place,
  versions: Versions,
): { readonly read: PredicateRead; readonly rows: readonly number[] } {
  const predicate = parsePredicate(raw);
  if (predicate === null) {
    throw new InvalidValueError(`expected a predicate such as ${predicateExamples}`);
  }
  if (rest.length > 0) {
    throw new InvalidValueError('a predicate read has no version; remove its fourth element');
  }
  if (name === 'count') {
    if (typeof result !== 'number' || !Number.isInteger(result) || result < 0) {
      throw new InvalidValueError('expected the number of rows');
    }
    return { read: { transaction, form: 'count', predicate, start, end: start, count: result }, rows: [] };
  }

  const rows = parseRows(result, versions, predicate);
  const keys = new Set<number>();
  let stray: number | undefined;
  let duplicate: number | undefined;
  for (const version of rows) {
    const key = versions.keys.at(version);
    const [keyValue, value] = [versions.keyValues[key]!, versions.values[version]!];
    if (!matches(predicate, keyValue, value)) {
      if (!isComparable(predicate, keyValue, value)) {
        throw new InvalidValueError(`the row ${stringify([keyValue, value])} has other types than the predicate`);
      }
      stray = version;
    }
    duplicate = keys.has(key) ? version : duplicate;
    keys.add(key);
  }
  const end = start + rows.length;
  return { read: { transaction, form: 'rows', predicate, start, end, count: rows.length, stray, duplicate }, rows };
}

/**
 * Returns the versions of rows, which are `[[key, value], ...]` or `{key: value}`. Throws an
 * InvalidValueError for anything else. That includes nil, which may be a result that was not kept.
 */
export function parseRows(raw: unknown, versions: Versions, predicate: Predicate = {}): number[] {
  const isMap = isRecord(raw);
  const rows: unknown = isMap ? Object.entries(raw) : raw;
  const isRow = (row: unknown): row is readonly [unknown, unknown] =>
    Array.isArray(row) && row.length === 2 && row[1] !== null && row[1] !== undefined;
  if (!Array.isArray(rows) || !rows.every(isRow)) {
    throw new InvalidValueError('expected rows as [[key, value], ...] or {key: value}, or [] if there are none');
  }
  const hasNames = isMap && orderOfCondition(predicate.key) !== 'text';
  return rows.map(([key, value]) =>
    versions.idOf(hasNames ? versions.keyNamed(String(key)) : versions.keyOf(key), toValue(value)),
  );
}

export function absenceOf(key: number, { transaction, start }: Place, versions: Versions): PredicateRead {
  return { transaction, form: 'absence', predicate: { key: versions.keyValues[key]! }, start, end: start, count: 0 };
}
