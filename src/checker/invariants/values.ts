// Helpers of the invariant checkers for selecting calls, comparing and printing values, and
// arithmetic that stays exact for 64-bit integers and decimal amounts.

import { UsageError } from '../../base/errors.ts';
import { truncateMiddle } from '../../base/format.ts';
import { stringify } from '../../base/stringify.ts';
import { precedesFinalReads } from '../../history/events.ts';
import { type Operation, type Pair, RejectedOperationError } from '../../history/operation.ts';
import { toValue, type Value } from '../elle/versions.ts';

/** A value in a form that can be used as a Map or Set key. Equal values have equal identities. */
export type Identity = Value | null;

export function identityOf(value: unknown): Identity {
  return value === null || value === undefined ? null : toValue(value);
}

/** Formats a value for use in a message. */
export function displayValue(value: unknown): string {
  return truncateMiddle(stringify(value));
}

/** Returns the calls whose operation name is one of `names`. */
export function filterCalls(calls: readonly Pair[], ...names: readonly string[]): Pair[] {
  return calls.filter(({ invocation }) => names.includes(invocation.f));
}

/** Returns an operation's outcome, or `info` if it never completed. */
export function operationOutcome({ completion }: Pair): 'ok' | 'fail' | 'info' {
  return completion === null || completion.type === 'invoke' ? 'info' : completion.type;
}

/** A call that completed with `ok`. */
export type Success = Pair & { readonly completion: Operation };

export function isOk(pair: Pair): pair is Success {
  return pair.completion?.type === 'ok';
}

/** Whether a call is marked as a final read, as in Maelstrom's histories. */
export function isMarkedFinal({ invocation, completion }: Pair): boolean {
  return invocation.final === true || completion?.final === true;
}

/**
 * For each read, yields three lists of updates. `acknowledged` has those acknowledged between the
 * start of the previous read and the start of this read. `indeterminate` has those begun in that
 * time that never got a result, so that this and all later reads may or may not reflect them.
 * `concurrent` has the others that this read may or may not reflect. The arguments `reads` and
 * `updates` must be in invocation order.
 */
export function* updatesByRead(reads: readonly Success[], updates: readonly Pair[]) {
  /** The updates that have been invoked, but not yet yielded as acknowledged or indeterminate. */
  let open: Pair[] = [];
  let next = 0;
  for (const read of reads) {
    const isInvoked = (update: Pair): boolean => update.invocation.index < read.completion.index;
    while (next < updates.length && isInvoked(updates[next]!)) {
      open.push(updates[next]!);
      next++;
    }

    const isAcknowledged = (update: Pair): boolean => isOk(update) && update.completion.index < read.invocation.index;
    const acknowledged = open.filter(isAcknowledged);
    const isIndeterminate = (update: Pair): boolean =>
      operationOutcome(update) === 'info' && update.invocation.index < read.invocation.index;
    const indeterminate = open.filter(isIndeterminate);
    open = open.filter(
      (update) => !isAcknowledged(update) && !isIndeterminate(update) && operationOutcome(update) !== 'fail',
    );
    yield { read, acknowledged, indeterminate, concurrent: open.filter(isInvoked) };
  }
}

export function badInitialError(expected: string): UsageError {
  return new UsageError('bad-option', `the initial value must be ${expected}`, {
    remedy: 'Change the value of --initial.',
  });
}

/** A sentinel index for the time before the first operation. */
export const initialIndex = -1;

/**
 * Returns a phrase that explains why an element was expected to be present:
 * `was acknowledged (operation 5)`, or `was in the initial state` for an initial element.
 */
export function describeAck(index: number | null | undefined): string {
  return index === initialIndex ? 'was in the initial state' : `was acknowledged (operation #${index})`;
}

/** The initial elements of a set or queue. */
export function initialElements(initial: unknown): readonly unknown[] {
  if (initial === undefined || initial === null) {
    return [];
  }
  if (!Array.isArray(initial)) {
    throw badInitialError('a list');
  }
  return initial;
}

/**
 * Returns the history index at which the run had recovered from its faults, or Infinity if no
 * recovery was recorded. Only final reads come after this index.
 */
export function recoveryIndex(history: readonly Operation[]): number {
  const recovery = history.findLast(precedesFinalReads);
  return recovery?.index ?? Number.POSITIVE_INFINITY;
}

export function malformedError(operation: Operation, message: string): RejectedOperationError {
  const remedy = 'See docs/concepts/checkers.md for the operations that each checker accepts.';
  return new RejectedOperationError(operation, message, remedy);
}

/** An arbitrary-precision integer or a floating-point number. Integer sums are exact. */
export type Numeric = number | bigint;

export function isNumeric(value: unknown): value is Numeric {
  return typeof value === 'bigint' || (typeof value === 'number' && Number.isFinite(value));
}

/**
 * Whether an addition to a counter returned the counter's new value. A result equal to the amount
 * added does not count, because in many histories `add 5` simply returns 5.
 */
export function returnsSum({ invocation, completion }: Pair): boolean {
  return completion?.type === 'ok' && isNumeric(completion.value) && completion.value !== invocation.value;
}

/**
 * Adds two numbers exactly. A decimal sum is rounded to the precision of its operands, so 0.1 + 0.2
 * is 0.3.
 */
export function addExact(a: Numeric, b: Numeric): Numeric {
  if (typeof a === 'number' && typeof b === 'number') {
    const sum = a + b;
    if (Number.isSafeInteger(sum)) {
      return sum;
    }
    if (!Number.isInteger(a) || !Number.isInteger(b)) {
      return roundTo(sum, Math.max(fractionDigits(a), fractionDigits(b)));
    }
  } else if (!isInteger(a) || !isInteger(b)) {
    return Number(a) + Number(b);
  }

  // Both are integers, and one of them or their sum needs a bigint.
  const exact = BigInt(a) + BigInt(b);
  return Number.isSafeInteger(Number(exact)) ? Number(exact) : exact;
}

/** The most digits that `toFixed` accepts. */
const maxFixedDigits = 100;

function roundTo(value: number, digits: number): number {
  return Number.isFinite(value) && digits <= maxFixedDigits ? Number(value.toFixed(digits)) : value;
}

/** Returns the number of decimal places in a number's shortest representation: 8 for `1.5e-7`. */
function fractionDigits(value: number): number {
  const [mantissa = '', exponent = '0'] = `${value}`.split('e');
  const written = mantissa.split('.')[1]?.length ?? 0;
  return Math.max(0, written - Number(exponent));
}

export function isInteger(value: Numeric): boolean {
  return typeof value === 'bigint' || Number.isInteger(value);
}

/** Returns the largest value, or 0 if the list is empty. */
export function maxOf(values: readonly Numeric[]): Numeric {
  // biome-ignore lint/complexity/useMathMinMax: Math.max rejects bigints
  return values.reduce((max, value) => (value > max ? value : max), values[0] ?? 0);
}

export function minOf(values: readonly Numeric[]): Numeric {
  // biome-ignore lint/complexity/useMathMinMax: Math.min rejects bigints
  return values.reduce((min, value) => (value < min ? value : min), values[0] ?? 0);
}
