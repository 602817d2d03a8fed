import { isBoolean, isRecord } from '../base/value-checks.ts';
import { parseRevision } from '../checker/revision.ts';
import type { Operation } from '../history/operation.ts';
import type { Versioned } from '../system/typed-clients.ts';
import { expectResult } from './results.ts';

/**
 * An operation returns this wrapper to record in the history, beside its value, the version number
 * that the system reported, such as an etcd revision.
 */
export class VersionedResult {
  readonly value: unknown;
  readonly version: Versioned['version'];

  /** Throws `wrong-result` if the version from the client's `method` is not a number. */
  constructor(method: string, { version }: Versioned, value?: unknown) {
    expectResult(method, { version }, ['a non-negative number as version', () => parseRevision(version) !== null]);
    this.value = value;
    this.version = version;
  }
}

/**
 * Whether a client returned `{ version }` or `{ value, version }`. Other fields are not allowed,
 * because a write may return a driver's whole response, whose `version` can mean anything.
 */
export function isVersioned(result: unknown): result is Versioned {
  return (
    isRecord(result) &&
    'version' in result &&
    Object.keys(result).every((field) => field === 'version' || field === 'value')
  );
}

/**
 * Interprets the result of a conditional operation, such as compare-and-set: true, false or `{
 * version }`. Returns what to record for a success, and otherwise throws the error from `refusal`.
 */
export function expectSuccess(method: string, result: unknown, refusal: () => Error): VersionedResult | undefined {
  if (isVersioned(result) && !('value' in result)) {
    return new VersionedResult(method, result);
  }
  if (!expectResult(method, result, ['true or false, or { version }', isBoolean])) {
    // The flag tells the detection of client bugs (client-bugs.ts) that the client returned false.
    throw Object.assign(refusal(), { isNegativeResult: true });
  }
  return undefined;
}

/** Removes the versions from a history, for a checker that must ignore them. */
export function withoutVersions(history: readonly Operation[]): Operation[] {
  return history.map(({ version: _, ...operation }) => operation);
}
