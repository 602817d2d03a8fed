import type { Fields } from '../base/value-checks.ts';
import { errorOf, foreignText, isError } from './formats/foreign-values.ts';
import { withoutBigints } from './formats/json.ts';
import type { Operation, OperationType } from './operation.ts';
import type { Draft } from './pairing.ts';
import { momentOf } from './times.ts';

export const types: readonly unknown[] = ['invoke', 'ok', 'fail', 'info'] satisfies OperationType[];
const outcomes: readonly unknown[] = ['ok', 'fail', 'info'] satisfies OperationType[];

/** Describes what is wrong with an operation's fields. Returns null if they are valid. */
export function fieldProblem(fields: Fields): string | null {
  const { type, process, f, value, time, start, end, node, version } = fields;
  if (isMissing(start)) {
    if (!types.includes(type))
      return `${expected('type', 'invoke, ok, fail or info', type)}${isMissing(type) ? '; a whole call has a start and an end' : ''}`;
    if (!isMissing(time) && momentOf(time) === null) return expected('time', aTime, time);
  } else {
    if (!isMissing(type) && !outcomes.includes(type))
      return expected('type', 'ok, fail or info for a whole call', type);
    if (momentOf(start) === null) return expected('start', aTime, start);
    if (!isMissing(end) && momentOf(end) === null) return expected('end', aTime, end);
    if (isMissing(end) && type === 'ok') return expected('end', 'a time, as the call is ok', end);
  }
  if (!isMissing(process) && !isName(process)) return expected('process', 'a whole number or a name', process);
  if (!isMissing(f) && (typeof f !== 'string' || f === ''))
    return `${expected('f', 'a name', f)}${typeof f === 'number' ? `; --rename ${f}=get gives it one` : ''}`;
  // An operation without `f` is treated as a transaction, so its value must be a list.
  const isUnnamed = isMissing(f) && !Array.isArray(value);
  const isTransaction = isMissing(start) && (type !== 'invoke' || isMissing(value));
  if (isUnnamed && !isTransaction) return noName;
  if (!isMissing(node) && !isName(node)) return expected('node', 'a name', node);
  if (!isMissing(version) && !isName(version) && typeof version !== 'number') {
    return expected('version', 'a number or a text', version);
  }
  return null;
}

export const noName = 'f: expected the name of the operation, found nothing';

const aTime = 'a number, or a text such as "2026-01-31T12:00:00.123456Z"';

/**
 * Builds an operation from the fields read from a file. The caller sets the time. If a completion has no `f`, the result has an empty `f`.
 *
 * If `fields` already has exactly the shape of an `Operation`, it is returned as is, because copying it would cost as much as parsing it.
 */
export function operationOf(fields: Fields, index: number): Draft {
  if (fields['index'] === index && isOurs(fields)) return fields as unknown as Draft;
  const { type, process, f, key, value, error, node, version } = fields;
  const operation: Draft = {
    index,
    type: type as OperationType,
    process: isMissing(process) ? 0 : typeof process === 'bigint' ? `${process}` : (process as Operation['process']),
    f: isMissing(f) ? (type === 'invoke' ? 'txn' : '') : (f as string),
  };
  if (!isMissing(key)) operation.key = keyOf(key);
  if (value !== undefined) operation.value = value;
  if (!isMissing(error)) operation.error = errorOf(error);
  if (!isMissing(node)) operation.node = `${node}`;
  if (!isMissing(version)) operation.version = version as NonNullable<Operation['version']>;
  if (fields['final'] === true || fields['final?'] === true) operation.final = true;
  return operation;
}

const ourFields: ReadonlySet<string> = new Set([
  ...['index', 'time', 'type', 'process', 'f', 'key', 'value', 'error', 'node', 'version', 'final'],
]);

/** Whether the operation contains only native fields, each with the correct type. */
export function isOurs(fields: Fields): boolean {
  const { time, process, f, key, error, node, version, final } = fields;
  const isExact =
    typeof time === 'number' &&
    (typeof process === 'number' || typeof process === 'string') &&
    typeof f === 'string' &&
    (key === undefined || typeof key === 'string' || typeof key === 'number') &&
    (error === undefined || isError(error)) &&
    (node === undefined || typeof node === 'string') &&
    version !== null &&
    (final === undefined || final === true);
  if (!isExact) return false;
  for (const name in fields) if (!ourFields.has(name)) return false;
  return true;
}

/** Converts a key to a string or number. Other types, such as lists or integers beyond 2^53, become strings. */
function keyOf(key: unknown): string | number {
  if (typeof key === 'string' || typeof key === 'number') return key;
  return typeof key === 'bigint' ? `${key}` : JSON.stringify(key, withoutBigints);
}

function isName(value: unknown): boolean {
  return (typeof value === 'string' && value !== '') || Number.isSafeInteger(value) || typeof value === 'bigint';
}

export function isMissing(value: unknown): value is null | undefined {
  return value === undefined || value === null;
}

function expected(field: string, what: string, found: unknown): string {
  return `${field}: expected ${what}, found ${foreignText(found)}`;
}
