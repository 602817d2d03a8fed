// Finds the unknown fields of a history file. An unknown field may be a known one under another
// name, so ignoring it could give a wrong verdict. For example, a read whose result is in `output`
// would seem to have found nothing. Such a file is therefore refused until the user renames or
// drops the fields. The exception is Jepsen's EDN, whose extra fields (*annotations*) are ignored
// if they cannot hold a key or a result.

import { type Fields, isRecord } from '../base/value-checks.ts';
import { hasOnlyPendingReads, isMissing, knownFields } from './fields.ts';

/**
 * Returns the names of an operation's unknown fields. Those of the nemesis are left out, because
 * no verdict depends on them.
 */
export function findUnknownFields(fields: Fields): string[] {
  if (fields['process'] === 'nemesis') {
    return [];
  }
  const unknown = Object.keys(fields).filter((name) => !knownFields.has(name) && fields[name] !== undefined);
  return unknown.length > 0 ? unknown : fieldsInsideValue(fields);
}

/** Finds fields that are one level too deep, as in `{"f":"put","value":{"key":"x","value":1}}`. */
function fieldsInsideValue({ key, value }: Fields): string[] {
  if (!isMissing(key) || !isRecord(value)) {
    return [];
  }
  const names = Object.keys(value);
  // An object with any other field is a document that a client wrote.
  const hasOnlyCallFields = names.every((name) => knownFields.has(name) || name === 'input' || name === 'output');
  const hasArgument = 'value' in value || 'input' in value;
  const hasResult = 'result' in value || 'output' in value;
  const isWrapper = hasOnlyCallFields && ('key' in value || (hasArgument && hasResult));
  return isWrapper ? names.map((name) => `value.${name}`) : [];
}

/** Fields that Jepsen and its tests add for their own use. */
const jepsenAnnotations: readonly string[] = [
  'op-index',
  'debug',
  'exception',
  'position',
  'link',
  'txn-info',
  'poll-ms',
  'rebalance-log',
];

/**
 * These operations have a result, but a completion's `value` may just repeat the argument. An
 * unknown field could then hold the result.
 */
const functionsWithResult: readonly unknown[] = ['cas', 'contains', 'remove', 'increment', 'decrement'];

/**
 * Whether an unknown field of an operation in EDN can be ignored. Jepsen's clients add any fields
 * they like to a completion. That is harmless if the invocation has given the argument, and the
 * completion states its key and its outcome in the known fields.
 */
export function isAnnotation(name: string, fields: Fields, history: { readonly hasInvocations: boolean }): boolean {
  if (jepsenAnnotations.includes(name) || fields[name] === null) {
    return true;
  }

  const { type, f, value, start } = fields;
  // A record with a `start` time describes a whole operation, and has no separate invocation.
  const completesInvocation = history.hasInvocations && isMissing(start) && type !== 'invoke';
  const hasResult = !isMissing(value) && !functionsWithResult.includes(f) && !hasOnlyPendingReads(value);
  // This is false for a nested field such as `value.key` (see `fieldsInsideValue`).
  const isTopLevel = Object.hasOwn(fields, name);
  return isTopLevel && completesInvocation && (type !== 'ok' || (hasResult && namesKey(fields)));
}

/** Whether the key is in `key`, in a pair `[k v]`, or in each micro-operation of a transaction. */
function namesKey({ key, value }: Fields): boolean {
  return !isMissing(key) || (Array.isArray(value) && (value.length === 2 || Array.isArray(value[0])));
}
