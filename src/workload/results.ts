// Checks that the values which a system's client returns have the types that the workload expects.

import { ChaosError } from '../base/errors.ts';
import { foundText, isBoolean, isNumber, isNumbers, isRecord, isText, isTexts } from '../base/value-checks.ts';

/**
 * The error code for a client's result that has the wrong type. It indicates a bug in the client,
 * and aborts the run. If the same operation has returned valid data before, client-bugs.ts blames
 * the system instead.
 */
export const wrongResultCode = 'wrong-result';

export type ResultType = readonly [expected: string, is: (value: unknown) => boolean];

/** The result types that clients may return, each with a description and a predicate. */
export const resultTypes = {
  number: ['a number', isNumber],
  numberOrNull: ['a number or null', (value) => value === null || isNumber(value)],
  numbers: ['a list of numbers', isNumbers],
  numbersOrNull: ['a list of numbers or null', (value) => value === null || isNumbers(value)],
  strings: ['a list of strings', isTexts],
  numbersByName: ['numbers by account', (value) => isRecord(value) && isNumbers(Object.values(value))],
  boolean: ['true or false', isBoolean],
  id: ['a string or a number', (value) => isText(value) || isNumber(value)],
} satisfies Readonly<Record<string, ResultType>>;

/**
 * Returns a client's result, or throws `wrong-result` if it has the wrong type. For example,
 * database drivers often return `"5"` instead of `5`, which a checker would report as a value that
 * was never written.
 */
export function expectResult<T>(method: string, value: T, [expected, isValid]: ResultType): T {
  if (isValid(value)) {
    return value;
  }
  const message = `the client's ${method} returned ${foundText(value)}, expected ${expected}`;
  if (value !== undefined) {
    throw new ChaosError(wrongResultCode, message);
  }
  // No system can send `undefined`, so the client probably lacks a `return`. If false or null would
  // be valid, the client may have meant such a negative answer, as in `if (ok) return true`. The
  // flag `mayMeanNegative` tells client-bugs.ts so.
  const mayMeanNegative = isValid(false) || isValid(null);
  throw Object.assign(new ChaosError(wrongResultCode, `${message}; is a \`return\` missing?`), { mayMeanNegative });
}

/** Thrown by an operation of several steps, to record its outcome and its results so far. */
export class PartialFailure extends Error {
  readonly type: 'fail' | 'info';
  readonly value: unknown;

  constructor(type: 'fail' | 'info', value: unknown, cause: unknown) {
    super('an operation did not complete', { cause });
    this.type = type;
    this.value = value;
  }
}

type MicroOp = readonly [f: string, key: unknown, value: unknown];

/**
 * Validates a transaction's result. It must contain the same operations as the request, with the
 * read results filled in. `readType` is the type of those results.
 */
export function validateTransaction<T extends MicroOp>(
  request: readonly MicroOp[],
  result: readonly T[],
  readType: 'number' | 'numbers',
) {
  const [readDescription, isReadResult] = resultTypes[readType];
  const isMicroOp = (microOp: unknown, index: number): boolean => {
    const [f, key] = request[index] ?? [];
    if (!Array.isArray(microOp) || microOp[0] !== f || (f !== 'rp' && microOp[1] !== key)) {
      return false;
    }
    if (f === 'rp' || f === 'delete') {
      return f === 'rp' ? Array.isArray(microOp[2]) && microOp[2].every(isRow) : isBoolean(microOp[2]);
    }
    return f !== 'r' || microOp[2] == null || isReadResult(microOp[2]);
  };
  const matchesRequest = (value: unknown) =>
    Array.isArray(value) && value.length === request.length && value.every(isMicroOp);

  const has = (name: string): boolean => request.some(([f]) => f === name);
  const rows = has('rp') ? ', a list of [key, number] for each "rp"' : '';
  const deletes = has('delete') ? ', true or false for each "delete"' : '';
  const expected = `${foundText(request)} with ${readDescription} or null for each "r"${rows}${deletes}`;
  return expectResult('transact', result, [expected, matchesRequest]);
}

function isRow(row: unknown): boolean {
  return Array.isArray(row) && row.length === 2 && isText(row[0]) && isNumber(row[1]);
}
