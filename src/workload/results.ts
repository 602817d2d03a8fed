import { ChaosError } from '../base/errors.ts';
import { foundText, isBoolean, isListOf, isNumber, isRecordOf, isText } from '../base/value-checks.ts';

/**
 * The error code used when a client returns a result of the wrong type. This error aborts the run. It points to a bug in the client code, so any
 * verdict would say nothing about the system under test.
 */
export const wrongResultCode = 'wrong-result';

type Kind = readonly [expected: string, is: (value: unknown) => boolean];

/** The result types that clients may return, each with a description and a predicate. */
export const kinds = {
  number: ['a number', isNumber],
  numberOrNull: ['a number or null', (value) => value === null || isNumber(value)],
  numbers: ['a list of numbers', isListOf(isNumber)],
  numbersOrNull: ['a list of numbers or null', (value) => value === null || isListOf(isNumber)(value)],
  texts: ['a list of texts', isListOf(isText)],
  numbersByName: ['numbers by account', isRecordOf(isNumber)],
  yesOrNo: ['true or false', isBoolean],
  id: ['a text or a number', (value) => isText(value) || isNumber(value)],
} satisfies Readonly<Record<string, Kind>>;

/**
 * Returns a client's result, or throws `wrong-result` if it has the wrong type. For example, database drivers often return `"5"` instead of `5`,
 * which a checker would report as a value that was never written.
 */
export function resultOf<T>(method: string, value: T, [expected, is]: Kind): T {
  if (is(value)) return value;
  const found = `the client's ${method} returned ${foundText(value)}, but ${expected} is expected`;
  throw new ChaosError(wrongResultCode, value === undefined ? `${found}; is a \`return\` missing?` : found);
}

type Part = readonly [f: string, key: string, value: unknown];

/** Validates a transaction's result. It must contain the same operations as the request, with the read results filled in. */
export function transactionResult<T extends Part>(asked: readonly Part[], result: readonly T[], hasLists: boolean) {
  const isValue = hasLists ? kinds.numbers[1] : isNumber;
  const isPart = (part: unknown, place: number): boolean => {
    const [f, key] = asked[place] ?? [];
    if (!Array.isArray(part) || part[0] !== f || part[1] !== key) return false;
    return f !== 'r' || part[2] == null || isValue(part[2]);
  };
  const isSame = (value: unknown) => Array.isArray(value) && value.length === asked.length && value.every(isPart);
  const read = hasLists ? 'a list of numbers' : 'a number';
  return resultOf('transact', result, [`${foundText(asked)} with ${read} or null for each "r"`, isSame]);
}
