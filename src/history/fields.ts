// Validates the fields of one record of a history file, and turns them into an `Operation`. A
// record is either an *event* (an invocation or a completion, perhaps with a `time`) or a *call
// record* (both in one, with `start` and `end`). *Native* fields are those that raft-chaos writes
// in its own histories.

import { stringify } from '../base/stringify.ts';
import type { Fields } from '../base/value-checks.ts';
import { isError, normalizeError, quoteValue } from './formats/values.ts';
import { isRead } from './micro-ops.ts';
import type { Operation, OperationType } from './operation.ts';
import type { DraftOperation } from './pairing.ts';

const operationTypes: readonly unknown[] = ['invoke', 'ok', 'fail', 'info'] satisfies OperationType[];
const completionTypes: readonly unknown[] = ['ok', 'fail', 'info'] satisfies OperationType[];

/** Describes what is wrong with an operation's fields. Returns null if they are valid. */
export function validateFields(fields: Fields): string | null {
  const problem = isMissing(fields['start']) ? validateEvent(fields) : validateCallRecord(fields);
  if (problem !== null) {
    return problem;
  }

  const { process, f, node, version } = fields;
  if (!isMissing(process) && !isName(process)) {
    return formatMismatch('process', 'an integer or a name', process);
  }
  if (!isMissing(f) && (typeof f !== 'string' || f === '')) {
    const hint = typeof f === 'number' ? `; --rename ${f}=get assigns a name` : '';
    return formatMismatch('f', 'a name', f) + hint;
  }
  if (isMissing(f) && !mayOmitName(fields)) {
    return missingNameMessage;
  }
  if (!isMissing(node) && !isName(node)) {
    return formatMismatch('node', 'a name', node);
  }
  if (!isMissing(version) && !isName(version) && typeof version !== 'number') {
    return formatMismatch('version', 'a number or a string', version);
  }
  return validateFlag('final', fields['final']) ?? validateFlag('final?', fields['final?']);
}

function validateFlag(name: string, flag: unknown): string | null {
  return isMissing(flag) || typeof flag === 'boolean' ? null : formatMismatch(name, 'true or false', flag);
}

function validateEvent({ type, start, end }: Fields): string | null {
  if (!operationTypes.includes(type)) {
    const hint = isMissing(type) ? 'a call record needs start and end' : typeHint;
    return `${formatMismatch('type', 'invoke, ok, fail or info', type)}; ${hint}`;
  }
  if (!isMissing(end)) {
    return formatMismatch('start', 'a time, because the call has an end', start);
  }
  return null;
}

function validateCallRecord({ type, time, end, error }: Fields): string | null {
  if (!isMissing(time)) {
    return `${formatMismatch('time', 'nothing, because the call has a start', time)}; drop it with --rename time=`;
  }
  if (!isMissing(type) && !completionTypes.includes(type)) {
    return `${formatMismatch('type', 'ok, fail or info for a call record', type)}; ${typeHint}`;
  }
  if (isMissing(type) && error === 0) {
    return formatMismatch('type', 'ok, fail or info, because the error 0 may mean success', type);
  }
  if (isMissing(end) && type === 'ok') {
    return formatMismatch('end', 'a time, because the call is ok', end);
  }
  return null;
}

/**
 * Whether a record may lack `f`, the operation's name. A transaction may: it is recognized by a
 * list as its value, or by an invocation without a value. So may a completion, which takes the name
 * of its invocation.
 */
function mayOmitName({ type, value, start }: Fields): boolean {
  const isEvent = isMissing(start);
  return Array.isArray(value) || (isEvent && (type !== 'invoke' || isMissing(value)));
}

const typeHint = 'translate other words as in --rename success=ok,timeout=info';

export const missingNameMessage = 'f: expected the name of the operation, found nothing';

/**
 * Builds an operation from the fields read from a file. The caller sets the time. If a completion
 * has no `f`, the result has an empty `f`.
 */
export function toOperation(fields: Fields, index: number): DraftOperation {
  const { type, process, f, key, value, error, node, version } = fields;
  const defaultName = type === 'invoke' ? 'txn' : '';
  const operation: DraftOperation = {
    index,
    type: type as OperationType,
    process: typeof process === 'bigint' ? `${process}` : ((process ?? 0) as Operation['process']),
    f: (f ?? defaultName) as string,
  };

  if (!isMissing(key)) {
    operation.key = normalizeKey(key);
  }
  if (value !== undefined) {
    operation.value = value;
  }
  if (!isMissing(error)) {
    operation.error = normalizeError(error);
  }
  if (!isMissing(node)) {
    operation.node = `${node}`;
  }
  if (!isMissing(version)) {
    operation.version = version as NonNullable<Operation['version']>;
  }
  if (fields['final'] === true || fields['final?'] === true) {
    operation.final = true;
  }
  return operation;
}

const nativeFields: ReadonlySet<string> = new Set([
  'index',
  'time',
  'type',
  'process',
  'f',
  'key',
  'value',
  'error',
  'node',
  'version',
  'final',
]);

/** The fields that a file may have. `final?` is Maelstrom's spelling of `final`. */
export const knownFields: ReadonlySet<string> = new Set([...nativeFields, 'final?', 'result', 'start', 'end']);

/** Whether the operation contains only native fields, each with the correct type. */
export function isNativeOperation(fields: Fields): boolean {
  const { time, process, f, key, error, node, version, final } = fields;
  const isExact =
    (time === undefined || Number.isFinite(time)) &&
    (typeof process === 'number' || typeof process === 'string') &&
    typeof f === 'string' &&
    (key === undefined || typeof key === 'string' || typeof key === 'number') &&
    (error === undefined || isError(error)) &&
    (node === undefined || typeof node === 'string') &&
    version !== null &&
    (final === undefined || final === true);
  if (!isExact) {
    return false;
  }

  for (const name in fields) {
    if (!nativeFields.has(name) && fields[name] !== undefined) {
      return false;
    }
  }
  return true;
}

/**
 * Converts a key to a string or number. Other types, such as lists or integers beyond 2^53, become
 * strings.
 */
function normalizeKey(key: unknown): string | number {
  if (typeof key === 'string' || typeof key === 'number') {
    return key;
  }
  return stringify(key);
}

function isName(value: unknown): boolean {
  return (typeof value === 'string' && value !== '') || Number.isSafeInteger(value) || typeof value === 'bigint';
}

export function isMissing(value: unknown): value is null | undefined {
  return value === undefined || value === null;
}

function formatMismatch(field: string, description: string, found: unknown): string {
  return `${field}: expected ${description}, found ${quoteValue(found)}`;
}

/** Whether a value is a transaction that contains reads, none of which has a result yet. */
export function hasOnlyPendingReads(value: unknown): boolean {
  if (!Array.isArray(value)) {
    return false;
  }
  const reads = value.filter((microOp) => Array.isArray(microOp) && isRead(microOp));
  return reads.length > 0 && reads.every((read: readonly unknown[]) => isMissing(read[2]));
}
