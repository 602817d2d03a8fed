// Reads results that say whether a call took effect. One that could mean "no" is never a success.

import { truncateMiddle } from '../base/format.ts';
import { stringify } from '../base/stringify.ts';
import { type Operation, type Pair, RejectedOperationError } from '../history/operation.ts';

const booleans = new Map<unknown, boolean>([
  [true, true],
  [1, true],
  ['OK', true],
  ['ok', true],
  [false, false],
  [0, false],
]);

/**
 * The result of a call that should return true or false. Null if the call is not `ok`, returned
 * nothing, or repeats its argument. Throws a RejectedOperationError for any other result.
 */
export function booleanResult({ invocation, completion }: Pair): boolean | null {
  if (completion?.type !== 'ok' || !hasOwnResult(invocation, completion)) {
    return null;
  }
  const result = booleans.get(completion.value);
  if (result === undefined) {
    throw notBooleanError(completion);
  }
  return result;
}

/**
 * Whether an update returned `false`, which leaves its outcome open. Updates may return anything
 * else, such as a length, but text that spells false causes a RejectedOperationError.
 */
export function returnedFalse(invocation: Operation, completion: Operation): boolean {
  const { type, value } = completion;
  if (type === 'ok' && typeof value === 'string' && value !== invocation.value && /^(?:f|false|no)$/i.test(value)) {
    throw notBooleanError(completion);
  }
  return type === 'ok' && value === false && invocation.value !== false;
}

/**
 * Returns `pairs`, unless a cas has a result with two readings: null although others return true,
 * or a number although it expected 0, so that 0 may be the value that it found.
 */
export function requireClearCasResults(pairs: readonly Pair[]): readonly Pair[] {
  const calls = pairs.filter(({ invocation, completion }) => invocation.f === 'cas' && completion?.type === 'ok');
  const returnsTrue = calls.some(({ completion }) => booleans.get(completion!.value));
  for (const { invocation, completion } of calls) {
    const { value } = completion!;
    const expectedZero = Array.isArray(invocation.value) && invocation.value[0] === 0;
    if (value === null ? returnsTrue : typeof value === 'number' && expectedZero) {
      throw notBooleanError(completion!);
    }
  }
  return pairs;
}

function hasOwnResult(invocation: Operation, { value }: Operation): boolean {
  return value !== undefined && value !== null && stringify(value) !== stringify(invocation.value);
}

function notBooleanError(completion: Operation): RejectedOperationError {
  const { value } = completion;
  const word = typeof value === 'object' && value !== null ? 'WORD' : truncateMiddle(String(value));
  return new RejectedOperationError(
    completion,
    `expected the result true or false, found ${truncateMiddle(stringify(value))}`,
    `Record true or false, or say what the result means with --rename ${word}=true or --rename ${word}=false.`,
  );
}
