// Validates a history that a program passes to a checker, by the same rules as a history file.
//
// Most such histories come from a parser or a run, and are already *numbered*: they consist of
// valid `Operation`s, in order, with rising indices. A numbered history is passed on unchanged,
// because inferring its time unit and keys a second time could alter them. Any other history goes
// through `HistoryBuilder`, with each element treated as a line of a file.

import { UsageError } from '../base/errors.ts';
import { foundText, isRecord, recordOf } from '../base/value-checks.ts';
import { isNativeOperation, validateFields } from './fields.ts';
import { HistoryBuilder } from './history-builder.ts';
import { OrderCheck } from './in-order.ts';
import { isKeyedRead } from './independent.ts';
import type { Operation } from './operation.ts';
import type { DraftOperation } from './pairing.ts';

/** A history in memory: `Operation`s, or objects as in docs/reference/history-format.md. */
export type HistoryInput = Iterable<object>;

const remedy = 'See "Histories in memory" in docs/reference/history-format.md.';

/** Returns the operations of `history`, which is not changed. Throws a `bad-history` UsageError. */
export function validateHistory(history: HistoryInput): readonly Operation[] {
  const records = [...requireIterable(history)];
  const check = new NumberedCheck();
  const operations: Operation[] = [];
  for (const record of records) {
    const operation = check.accept(record);
    if (operation === null) {
      return build(records);
    }
    operations.push(operation);
  }
  return operations;
}

/**
 * Like `validateHistory`, but streams an iterator of numbered operations instead of loading it into
 * memory.
 */
export function validateStream(history: HistoryInput): Iterable<Operation> {
  return Array.isArray(history) ? validateHistory(history) : streamNumbered(requireIterable(history));
}

/** This many elements are held back, to see whether a stream is numbered. */
const lookahead = 1000;

function* streamNumbered(history: HistoryInput): Generator<Operation> {
  const source = history[Symbol.iterator]();
  const rest = { [Symbol.iterator]: () => source };
  const check = new NumberedCheck();
  const held: Operation[] = [];
  let line = 0;
  for (const record of rest) {
    line++;
    const operation = check.accept(record);
    if (operation === null && line <= lookahead) {
      yield* build([...held, record, ...rest]);
      return;
    }
    if (operation === null) {
      throw new UsageError('bad-history', `the history, line ${line}: the operation is malformed or out of order`, {
        remedy: 'An iterator can be read only once. Pass an array, to have it sorted or to see what is wrong.',
      });
    }

    if (line <= lookahead) {
      held.push(operation);
      continue;
    }
    if (held.length > 0) {
      yield* held.splice(0);
    }
    yield operation;
  }
  yield* held;
}

function requireIterable(history: HistoryInput): HistoryInput {
  if (typeof history === 'object' && history !== null && Symbol.iterator in history) {
    return history;
  }
  throw new UsageError('bad-history', `expected a list of operations, found ${foundText(history)}`, { remedy });
}

class NumberedCheck {
  readonly #order = new OrderCheck();
  #lastIndex = -1;

  /** Returns the next operation, or null if the history turns out not to be numbered. */
  accept(record: unknown): Operation | null {
    if (!isOperation(record) || record.index <= this.#lastIndex) {
      return null;
    }
    this.#lastIndex = record.index;
    // A read of `[key, null]` still has its key inside its value, as in `jepsen.independent`.
    // `HistoryBuilder` must extract the key.
    if (record.type === 'invoke' && record.key === undefined && isKeyedRead(record)) {
      return null;
    }

    // `OrderCheck` fills in a completion's missing key or value from its invocation. Give it a
    // copy, so that the caller's object is not changed.
    const draft: DraftOperation = { ...record };
    if (record.recorded !== undefined) {
      // `recorded` holds the original position of an operation in a history that a parser has
      // reordered to allow for clock skew. The times are then out of order on purpose.
      delete draft.time;
    }
    if (!this.#order.accept(draft)) {
      return null;
    }
    return draft.key === record.key && draft.value === record.value ? record : { ...record, ...draft };
  }
}

function isOperation(record: unknown): record is Operation {
  if (!isRecord(record)) {
    return false;
  }
  if (Number.isInteger(recordOf(record['recorded'])['position'])) {
    const { recorded: _, ...fields } = record;
    return isOperation(fields);
  }
  return Number.isInteger(record['index']) && isNativeOperation(record) && validateFields(record) === null;
}

function build(records: readonly unknown[]): readonly Operation[] {
  const builder = new HistoryBuilder('the history', { remedy });
  for (const [position, record] of records.entries()) {
    // The builder may change the object that it is given.
    builder.add(isRecord(record) ? { ...record } : record, { line: position + 1 });
  }
  const { operations } = builder.end();

  // The builder has renumbered the operations. Restore the caller's own indices if they still rise
  // in the new order, so that anomalies cite numbers that the caller knows.
  const given = operations.map(({ index }) => Number(recordOf(records[builder.lines.get(index) - 1])['index']));
  const areRising = given.every((index, position) => Number.isInteger(index) && index > (given[position - 1] ?? -1));
  return areRising ? operations.map((operation, position) => ({ ...operation, index: given[position]! })) : operations;
}
