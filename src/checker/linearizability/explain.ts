// Describes the result of a linearizability check: why some calls are not linearizable, or how far
// an unfinished search got.
//
// A call has three numbers here:
//
// - Its *index* is its position in the witness.
// - Its *id* is its position among all calls on the object (`witness.ids[index]`).
// - Its *operation index* is its position in the history. Users see only this number.

import { capitalize, formatCount, formatList, plural } from '../../base/format.ts';
import { stringify } from '../../base/stringify.ts';
import {
  indicesOf,
  nodeOf,
  type Operation,
  type Pair,
  recordedPosition,
  sessionOf,
  writtenValue,
} from '../../history/operation.ts';
import type { Anomaly } from '../verdict.ts';
import type { ObjectCalls } from './calls.ts';
import { describeDoubleAcquire } from './double-acquire.ts';
import type { Problem } from './model.ts';
import { findWriters, none, observedStateKey, operationIndex, reportedOrder } from './reported-order.ts';
import type { Witness } from './witness.ts';

/** Explains why part of a history is not linearizable, citing the operations that prove it. */
export function describeViolation(part: ObjectCalls, witness: Witness): Anomaly {
  const { model, calls, initial } = witness.problem;
  const pairOf = (index: number): Pair => witnessPair(part, witness, index);
  const required = [...calls.keys()].filter((index) => calls[index]?.required);
  const operations = required.flatMap((index) => indicesOf(pairOf(index))).sort((a, b) => a - b);
  const optionalCalls = [...calls.keys()].filter((index) => !calls[index]?.required).map((index) => pairOf(index));

  const unplacedId = witness.ids[witness.unplaced]!;
  const node = nodeOf(pairOf(witness.unplaced));
  const failed = findFailedWrite(part, pairOf(witness.unplaced));
  const origin = findSource(part, unplacedId);
  const sentence = `${summarize(part, witness, required, origin)}${witness.isTruncated ? truncationNote : ''}`;
  const sources = [failed, origin?.pair].flatMap((pair) => (pair == null ? [] : indicesOf(pair)));
  const possibleStates = witness.states?.map((state) => model.describeState(state)) ?? null;
  // The cited calls suffice if they include the source of a value, or are two in a row. Otherwise
  // the proof depends on the states that the other calls allow.
  const isInRow = required.length === 2 && required.some((index) => isBefore(pairOf(index), pairOf(witness.unplaced)));
  const premises = origin !== null || isInRow ? { isSourceUnique: origin?.isUnique } : { possibleStates };

  return {
    kind: violationKind(part, unplacedId),
    sentence: failed === undefined ? sentence : `${sentence} ${describeFailedWrite(failed)}`,
    operations: [...new Set([...operations, ...sources])].sort((a, b) => a - b),
    ...(node === undefined ? {} : { nodes: [node] }),
    premises,
    details: {
      ...(part.key === undefined ? {} : { key: part.key }),
      model: model.name,
      unplaced: operationIndex(pairOf(witness.unplaced)),
      linearizablePrefix: witness.explained,
      from: model.describeState(initial),
      possibleStates,
      order: reportedOrder(part, witness),
      window: [operations[0], operations.at(-1)],
      indeterminate: optionalCalls.map(({ invocation }) => invocation.index),
    },
  };
}

function witnessPair(part: ObjectCalls, witness: Witness, index: number): Pair {
  const id = witness.ids[index]!;
  return part.pairs[id]!;
}

/** Returns the kind of a violation, given the id of the call that cannot be explained. */
export function violationKind(part: ObjectCalls, unplaced: number): string {
  const origin = findSource(part, unplaced);
  if (origin === null) {
    return 'nonlinearizable';
  }
  return origin.isKnown ? 'stale-read' : 'thin-air-read';
}

const truncationNote = ' (This counterexample may not be minimal: shrinking ran out of budget.)';

/**
 * Looks for a failed write of a value that this call returned, which suggests that the write took
 * effect after all. Ignores values that another operation could have written.
 */
function findFailedWrite(part: ObjectCalls, call: Pair): Pair | undefined {
  const { pairs, failed, problem } = part;
  const value = call.completion?.type === 'ok' ? call.completion.value : undefined;
  if (value === undefined || failed.length === 0) {
    return undefined;
  }

  // If the call returned a list, also look for a failed write of each element.
  const returnedValues = new Set((Array.isArray(value) ? [value, ...value] : [value]).map(stringify));
  for (const [index, other] of pairs.entries()) {
    const action = problem.calls[index]?.action;
    const mayLeaveValue = action !== undefined && problem.model.effect(action) !== 'observe';
    if (mayLeaveValue && other !== call) {
      returnedValues.delete(stringify(writtenValue(other.invocation)));
    }
  }

  return failed.find(({ invocation }) => {
    const written = writtenValue(invocation) ?? null;
    const hadBegun = invocation.index < operationIndex(call);
    return hadBegun && written !== null && returnedValues.has(stringify(written));
  });
}

function describeFailedWrite(pair: Pair): string {
  const { f, process } = pair.invocation;
  const value = stringify(writtenValue(pair.invocation));
  return `The ${f} of ${value} by process ${process} had failed (operation #${operationIndex(pair)}).`;
}

/**
 * The maximum number of operations listed in a message. If there are more, the message only gives a
 * count.
 */
const maxListed = 6;

/** How many operations with an unknown outcome, and how many possible states, a message lists. */
const maxListedPending = 3;
const maxListedStates = 5;

/**
 * Formats an object's key for use in a message, such as ` on "x"`. Returns an empty string if there
 * is no key.
 */
export function formatKeySuffix({ key }: { readonly key: ObjectCalls['key'] }): string {
  return key === undefined ? '' : ` on ${stringify(key)}`;
}

/**
 * Describes how far an unfinished search got. `explained` is the number of calls, in order of
 * completion, that are known to be linearizable.
 */
export function describeProgress(part: ObjectCalls, explained: number): string {
  const { calls } = part.problem;
  const ends = Float64Array.from(calls, ({ completed }) => completed)
    .filter(Number.isFinite)
    .sort();
  const describeAt = (index: number): string => describeCall(part, part.problem, index, index);
  const time = ends[explained];
  const total = formatCount(ends.length);
  const keySuffix = formatKeySuffix(part);
  const progress = `the first ${plural(explained, 'operation')}${keySuffix} of ${total} are linearizable`;
  if (time === undefined) {
    return progress;
  }

  const next = calls.findIndex(({ completed }) => completed === time);
  const pending = calls.flatMap(({ invoked, completed }, index) =>
    completed === Number.POSITIVE_INFINITY && invoked < time ? [index] : [],
  );
  const noProgress = `none of ${plural(ends.length, 'operation')}${keySuffix} was linearized yet`;
  const blocked =
    explained === 0
      ? `${noProgress}; the first to complete is ${describeAt(next)}`
      : `${progress}, ${describeAt(next)} could not be linearized yet`;
  if (pending.length === 0) {
    return blocked;
  }

  const listed = pending.slice(-maxListedPending).map(describeAt);
  const more = pending.length > listed.length ? [`${pending.length - listed.length} more`] : [];
  return `${blocked}; indeterminate operations: ${formatList([...listed, ...more])}`;
}

/**
 * The source of a value that was read. There are three cases:
 * - An operation wrote the value: `pair` is that operation.
 * - The value is the initial value: `pair` is null and `isKnown` is true.
 * - Nothing had written the value: `pair` is null and `isKnown` is false.
 */
interface Provenance {
  readonly isKnown: boolean;
  readonly pair: Pair | null;
  /** Whether only one operation could have written the value that was read. */
  readonly isUnique: boolean;
}

/**
 * Determines which operation wrote the value that a call read. Returns null if the call modified
 * the object or observed only part of its state, or if the value may predate an excerpt.
 */
function findSource(part: ObjectCalls, reader: number): Provenance | null {
  const { model, initial, calls } = part.problem;
  const observedState = observedStateKey(model, calls[reader]?.action);
  if (observedState === null) {
    return null;
  }
  const writers = findWriters(part, reader);
  const pair = part.pairs[writers.at(-1) ?? none] ?? null;
  if (pair === null && initial === model.anyState) {
    return null;
  }
  return { isKnown: pair !== null || model.stateKey(initial) === observedState, pair, isUnique: writers.length === 1 };
}

/**
 * Returns the sentence of a violation: what the unplaced call did, and why that is impossible.
 * `required` holds the indices of the witness's required calls.
 */
function summarize(
  part: ObjectCalls,
  witness: Witness,
  required: readonly number[],
  origin: Provenance | null,
): string {
  const twoHolders = describeDoubleAcquire(part, witness);
  if (twoHolders !== null) {
    return twoHolders;
  }

  const { unplaced, problem } = witness;
  const { calls, model } = problem;
  const call = calls[unplaced]!;
  const pair = witnessPair(part, witness, unplaced);

  const { name, outcome } = model.describe(call.action);
  const keySuffix = part.key === undefined ? '' : ` of ${stringify(part.key)}`;
  const subject = `${capitalize(name)}${keySuffix} by ${actorOf(pair)}`;
  const observation = `${subject} ${outcome} (operation #${operationIndex(pair)})`;
  if (origin?.isKnown === false) {
    return `${observation}, but ${describeMissingWrite(part, witness.ids[unplaced]!)}.`;
  }
  const others = required.filter((index) => index !== unplaced);
  return `${observation}${describeSource(origin, pair)}, ${describeConflict(part, witness, others, origin)}.`;
}

/** Returns the clause that says why no write explains the read with this id. */
function describeMissingWrite(part: ObjectCalls, reader: number): string {
  const [later] = findWriters(part, reader, Number.POSITIVE_INFINITY);
  if (later === undefined) {
    return `nothing had written that value${part.key === undefined ? '' : ' to this key'}`;
  }
  return `a write of that value began only afterwards (operation #${part.pairs[later]!.invocation.index})`;
}

/** Returns the clause that says how the calls at `otherIndices` contradict the unplaced call. */
function describeConflict(
  part: ObjectCalls,
  witness: Witness,
  otherIndices: readonly number[],
  origin: Provenance | null,
): string {
  const { problem, ids } = witness;
  const pairOf = (index: number): Pair => witnessPair(part, witness, index);
  const unplaced = pairOf(witness.unplaced);
  const others = otherIndices.toSorted((a, b) => operationIndex(pairOf(a)) - operationIndex(pairOf(b)));

  // The simplest case, as for a stale read: one other call, which was over before this one began.
  const onlyOther = others.length === 1 ? others[0] : undefined;
  if (onlyOther !== undefined && isBefore(pairOf(onlyOther), unplaced)) {
    const earlier = pairOf(onlyOther);
    const { brief } = problem.model.describe(problem.calls[onlyOther]!.action);
    const earlierCall = `${brief} by ${actorOf(earlier)} (operation #${operationIndex(earlier)})`;
    const [completedAt, beganAt] = formatInOrder(earlier.completion, unplaced.invocation);
    const comma = completedAt === '' ? '' : ',';
    return `but ${earlierCall} had completed${completedAt}${comma} before it began${beganAt}`;
  }
  if (others.length === 0 && witness.states === null) {
    return 'which no other operation explains';
  }

  const descriptions = others.map((index) => describeCall(part, problem, index, ids[index]!));
  const indices = others.map((index) => operationIndex(pairOf(index)));
  const context =
    descriptions.length <= maxListed
      ? formatList(descriptions)
      : `the ${descriptions.length} related operations (from #${indices[0]} to #${indices.at(-1)})`;

  // The unplaced call is legal at some point in the order, but placing it there makes another call
  // impossible. The message therefore blames the calls together.
  if (witness.isLegalAlone) {
    const objection = origin === null ? 'which no order explains' : 'but no order explains that';
    return `${objection} together with ${context}`;
  }
  const possibleStates = describeStates(witness);
  if (others.length === 0) {
    return `but only ${possibleStates} was possible then`;
  }
  return `but given ${context}, only ${possibleStates} was possible then`;
}

/**
 * Describes the source of a value that was read, such as
 * `, which n1 had written at 68.612 s (operation #30)`.
 */
function describeSource(origin: Provenance | null, reader: Pair): string {
  if (origin === null) {
    return '';
  }
  const { pair, isUnique } = origin;
  if (pair === null) {
    return ', the initial value';
  }
  const { completion } = pair;
  const isDone = completion?.type === 'ok' && completion.index < operationIndex(reader);
  const verb = isDone ? `had written${formatTime(completion)}` : `had begun to write${formatTime(pair.invocation)}`;
  const writer = isUnique ? actorOf(pair) : `${actorOf(pair)}, among others,`;
  return `, which ${writer} ${verb} (operation #${operationIndex(pair)})`;
}

/**
 * Formats an operation's time for use in a message, such as ` at 68.612 s`. Returns an empty string
 * if there is no timestamp.
 */
function formatTime(operation: Operation | null, digits = 3): string {
  if (operation?.fileTime !== undefined) {
    return ` at time ${operation.fileTime}`;
  }
  return operation?.time === undefined ? '' : ` at ${(operation.time / 1e9).toFixed(digits)} s`;
}

/**
 * Formats the times of two events with enough digits to tell them apart. Omits equal times, where
 * only the history's order shows which was first.
 */
function formatInOrder(earlier: Operation | null, later: Operation): readonly [string, string] {
  const digits = [3, 6, 9].find((count) => formatTime(earlier, count) !== formatTime(later, count));
  return digits === undefined ? ['', ''] : [formatTime(earlier, digits), formatTime(later, digits)];
}

function describeStates({ states, problem }: Witness): string {
  if (states === null) {
    return 'something else';
  }
  const labels = states.slice(0, maxListedStates).map((state) => problem.model.describeState(state));
  const all = states.length > labels.length ? [...labels, 'others'] : labels;
  return all.length < 2 ? (all[0] ?? 'nothing') : `${all.slice(0, -1).join(', ')} or ${all.at(-1)}`;
}

/** Describes a call, such as `write of 2 (operation #30)`. */
function describeCall(part: ObjectCalls, { model, calls }: Problem, index: number, id: number): string {
  const { brief } = model.describe(calls[index]!.action);
  return `${brief} (operation #${operationIndex(part.pairs[id]!)})`;
}

function isBefore({ completion }: Pair, { invocation }: Pair): boolean {
  return completion !== null && recordedPosition(completion) < recordedPosition(invocation);
}

/** Names who performed an operation: its node if that is known, or else its client process. */
function actorOf(pair: Pair): string {
  return nodeOf(pair) ?? `process ${sessionOf(pair.invocation)}`;
}
