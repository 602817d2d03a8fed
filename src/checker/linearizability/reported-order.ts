// Builds the order of calls that a report shows for a linearizability violation. It is the longest
// legal order of the calls in the witness (the minimized counterexample), followed by the stuck
// calls, which must come next but are illegal there. For a stale read, the order may be "write of
// 1, write of 2", and "read of 1" is stuck. The witness lists stuck calls as `blocked`, and its
// `unplaced` call is the one that no order explains.
//
// `part` holds all calls on one object, such as a register. A `call` number is an index into those
// calls. The witness numbers its own calls separately, and `ids` maps its indices to call numbers.

import type { Pair } from '../../history/operation.ts';
import type { ObjectCalls } from './calls.ts';
import type { Call, SequentialModel } from './model.ts';
import type { Witness } from './witness.ts';

/**
 * The maximum number of steps shown when an order is reported. The last steps are kept, because
 * they matter most.
 */
const maxSteps = 12;

/** A sentinel for "no call". */
export const none = -1;

/**
 * The longest order of operations that the model allows, as shown in the report. Operations are
 * identified by their history index.
 */
export interface ReportedOrder {
  /** Number of earlier steps that are not listed. */
  readonly earlier: number;
  /** The operations in order, each with the object's state after it. */
  readonly steps: readonly { readonly operation: number; readonly description: string; readonly state: string }[];
  /** The operations that must come next but are illegal in the last state. */
  readonly stuck: readonly number[];
  /**
   * The cause of a stale read. `source` is the operation that wrote the returned value, and `newer`
   * is the operation that overwrote it. Each is null if unknown.
   */
  readonly source: number | null;
  readonly newer: number | null;
  /** Those of all these operations that did nothing but return a value. */
  readonly reads: readonly number[];
  /** The number of other valid orders of the same length. */
  readonly others: number;
}

/**
 * Returns the longest order that the model allows, formatted for the report, or null if no order is
 * known.
 */
export function reportedOrder(part: ObjectCalls, { problem, ids, orders, unplaced }: Witness): ReportedOrder | null {
  const order = orders?.find(({ blocked }) => blocked.includes(unplaced)) ?? orders?.[0];
  if (orders === null || order === undefined) {
    return null;
  }

  const { model, initial } = problem;
  const { pairs, problem: full } = part;
  const steps = order.steps.map(({ index, state }) => ({ call: ids[index]!, state }));

  // If a read is stuck, find the write that it saw, and the write that it should have seen.
  const blockedCalls = order.blocked.map((index) => ids[index]!);
  const source = lastWriterSeenBy(part, blockedCalls[0] ?? none);
  const newer = source === none ? none : writerOfFinalState(part, problem, steps);

  // The order may start mid-history from an unknown state, and so omit the writes that make the
  // read stale. In that case, prepend them: the write of the value that was read, and the write
  // that replaced it.
  const isNew = (call: number): boolean => call !== none && !steps.some((step) => step.call === call);
  const before = initial === model.anyState ? [source, newer].filter(isNew) : [];
  if (respectsRealTime(full.calls, [...before, ...steps.map(({ call }) => call)])) {
    const writtenState = (call: number): unknown => model.transition?.(full.calls[call]!.action).to;
    steps.unshift(...before.map((call) => ({ call, state: writtenState(call) })));
  }

  const operationOf = (call: number): number | null => (call === none ? null : operationIndex(pairs[call]!));
  const shown = new Set([...steps.slice(-maxSteps).map(({ call }) => call), ...blockedCalls, source, newer]);
  const isRead = (call: number): boolean =>
    pairs[call]?.completion?.type === 'ok' && full.model.withoutResult(full.calls[call]!.action) === null;
  return {
    earlier: Math.max(0, steps.length - maxSteps),
    steps: steps.slice(-maxSteps).map(({ call, state }) => ({
      operation: operationIndex(pairs[call]!),
      description: full.model.describe(full.calls[call]!.action).brief,
      state: model.describeState(state),
    })),
    stuck: blockedCalls.map((call) => operationIndex(pairs[call]!)),
    source: operationOf(source),
    newer: operationOf(newer),
    reads: [...shown].filter(isRead).map((call) => operationIndex(pairs[call]!)),
    others: orders.length - 1,
  };
}

function lastWriterSeenBy(part: ObjectCalls, reader: number): number {
  return findWriters(part, reader).at(-1) ?? none;
}

/** Returns the call that produced the state in which the steps end, or `none`. */
function writerOfFinalState(
  part: ObjectCalls,
  { model, initial }: Witness['problem'],
  steps: readonly { readonly call: number; readonly state: unknown }[],
): number {
  const finalState = model.describeState(steps.at(-1)?.state ?? initial);
  const firstInState = steps.find(({ state }) => model.describeState(state) === finalState);
  if (firstInState === undefined) {
    return none;
  }

  // The first step that ends in the final state is either the write that produced the state, or a
  // read of that write.
  const seenWriter = lastWriterSeenBy(part, firstInState.call);
  return seenWriter === none ? firstInState.call : seenWriter;
}

/**
 * Returns the calls that may have written the state observed by `reader`, or an empty list if
 * `reader` is not a read. They begin before the time `before`, which by default is the read's end.
 */
export function findWriters(
  { problem: { model, calls } }: ObjectCalls,
  reader: number,
  before?: number,
): readonly number[] {
  const read = calls[reader];
  const observed = read && observedStateKey(model, read.action);
  if (read === undefined || observed === null) {
    return [];
  }
  return [...calls.keys()].filter((call) => {
    const { action, invoked } = calls[call]!;
    if (invoked >= (before ?? read.completed)) {
      return false;
    }
    const to = model.transition?.(action).to ?? null;
    return to !== null && model.stateKey(to) === observed;
  });
}

/** Returns the key of the state that a read observed, or null if the action is not a read. */
export function observedStateKey(model: SequentialModel, action: unknown): string | null {
  const from = model.effect(action) === 'observe' ? (model.transition?.(action).from ?? null) : null;
  return from === null ? null : model.stateKey(from);
}

/** Whether the order respects the calls' real-time order. */
function respectsRealTime(calls: readonly Call[], order: readonly number[]): boolean {
  let latest = Number.NEGATIVE_INFINITY;
  return order.every((index) => {
    const { invoked, completed } = calls[index]!;
    latest = Math.max(latest, invoked);
    return completed > latest;
  });
}

/**
 * Returns the number that identifies an operation in reports: its completion index, or its
 * invocation index if it never completed.
 */
export function operationIndex({ invocation, completion }: Pair): number {
  return completion?.index ?? invocation.index;
}
