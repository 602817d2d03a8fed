import { type Operation, type Pair, recordedPlaceOf, sessionOf } from '../../history/operation.ts';
import { type Anomaly, counted, enumeration } from '../verdict.ts';
import type { ObjectCalls } from './calls.ts';
import { twoHoldersInWords } from './holders.ts';
import type { Call, Problem } from './model.ts';
import { none, numberOf, stateFound, toldOrder, writersOf } from './search/told-order.ts';
import { textOf } from './values.ts';
import type { Witness } from './witness.ts';

/** Explains why part of a history is not linearizable, citing the operations that prove it. */
export function anomalyOf(part: ObjectCalls, witness: Witness): Anomaly {
  const { model, calls, initial } = witness.problem;
  const pairOf = (place: number): Pair => part.pairs[witness.numbers[place] as number] as Pair;
  const required = [...calls.keys()].filter((place) => calls[place]?.required);
  const operations = required.flatMap((place) => indicesOf(pairOf(place))).sort((a, b) => a - b);
  const possible = [...calls.keys()].filter((place) => !calls[place]?.required).map((place) => pairOf(place));
  const node = nodeOf(pairOf(witness.unplaced));
  const failed = failedSource(part, pairOf(witness.unplaced));
  const origin = originOf(part, witness.numbers[witness.unplaced] as number);
  const sentence = `${sentenceOf(part, witness, required, origin)}${witness.isCutShort ? cutShort : ''}`;
  const sources = [failed, origin?.pair].flatMap((pair) => (pair == null ? [] : indicesOf(pair)));
  return {
    kind: origin === null ? 'nonlinearizable' : origin.isKnown ? 'stale-read' : 'thin-air-read',
    sentence: failed === undefined ? sentence : `${sentence} ${failureInWords(failed)}`,
    operations: [...new Set([...operations, ...sources])].sort((a, b) => a - b),
    ...(node === undefined ? {} : { nodes: [node] }),
    details: {
      ...(part.key === undefined ? {} : { key: part.key }),
      model: model.name,
      unplaced: numberOf(pairOf(witness.unplaced)),
      explainedBefore: witness.explained,
      from: model.describeState(initial),
      statesThen: witness.states?.map((state) => model.describeState(state)) ?? null,
      order: toldOrder(part, witness),
      window: [operations[0], operations.at(-1)],
      mayHaveHappened: possible.map(({ invocation }) => invocation.index),
    },
  };
}

const cutShort = ' (Fewer operations may show it: the search for them was cut short.)';

/**
 * Looks for a failed write of a value that this call returned, which suggests that the write took effect after all. Ignores values that another
 * operation could have written.
 */
function failedSource(part: ObjectCalls, call: Pair): Pair | undefined {
  const { pairs, failed, problem } = part;
  const value = call.completion?.type === 'ok' ? call.completion.value : undefined;
  if (value === undefined || failed.length === 0) return undefined;
  const found = new Set((Array.isArray(value) ? [value, ...value] : [value]).map(textOf));
  for (const [place, other] of pairs.entries()) {
    const action = problem.calls[place]?.action;
    const mayLeaveValue = action !== undefined && problem.model.effect(action) !== 'observe';
    if (mayLeaveValue && other !== call) found.delete(textOf(givenBy(other.invocation)));
  }
  return failed.find(({ invocation }) => {
    const given = givenBy(invocation) ?? null;
    return given !== null && found.has(textOf(given));
  });
}

/** Returns the value that an operation writes. */
function givenBy({ f, value }: Operation): unknown {
  return f === 'cas' && Array.isArray(value) ? value[1] : value;
}

function failureInWords(pair: Pair): string {
  const { f, process } = pair.invocation;
  return `The ${f} of ${textOf(givenBy(pair.invocation))} by process ${process} had failed (operation ${numberOf(pair)}).`;
}

/** The maximum number of operations listed in a message. If there are more, the message only gives a count. */
const mostNamed = 6;

/** Formats an object's key for use in a message, such as ` on "x"`. Returns an empty string if there is no key. */
export function onKey({ key }: { readonly key: ObjectCalls['key'] }): string {
  return key === undefined ? '' : ` on ${textOf(key)}`;
}

/** Describes how far a search got: `the first 4312 operations on "x" are linearizable; ...`. */
export function searchProgress(part: ObjectCalls, explained: number): string {
  const { calls } = part.problem;
  const ends = Float64Array.from(calls, ({ completed }) => completed)
    .filter(Number.isFinite)
    .sort();
  const named = (place: number): string => briefly(part, part.problem, place, place);
  const time = ends[explained];
  const first = `the first ${counted(explained, 'operation')}${onKey(part)} of ${ends.length} are linearizable`;
  if (time === undefined) return first;
  const next = calls.findIndex(({ completed }) => completed === time);
  const pending = [...calls.keys()].filter((place) => {
    const call = calls[place];
    return call !== undefined && call.completed === Number.POSITIVE_INFINITY && call.invoked < time;
  });
  const blocked =
    explained === 0
      ? `none of ${counted(ends.length, 'operation')}${onKey(part)} was placed yet; the first to complete is ${named(next)}`
      : `${first}, ${named(next)} could not be placed yet`;
  if (pending.length === 0) return blocked;
  const listed = pending.slice(-3).map(named);
  const more = pending.length > listed.length ? [`${pending.length - listed.length} more`] : [];
  return `${blocked}; what may have happened or not: ${enumeration([...listed, ...more])}`;
}

/**
 * The source of a value that was read. There are three cases:
 * - An operation wrote the value: `pair` is that operation.
 * - The value is the initial value: `pair` is null and `isKnown` is true.
 * - Nothing wrote the value: `pair` is null and `isKnown` is false.
 */
interface Origin {
  readonly isKnown: boolean;
  readonly pair: Pair | null;
  /** Whether `pair` is the only possible source of the value. */
  readonly isOnly: boolean;
}

/** Determines which operation wrote the value that a call read. Returns null if the call modified the object or observed only part of its state. */
function originOf(part: ObjectCalls, reader: number): Origin | null {
  const { model, initial, calls } = part.problem;
  const seen = stateFound(model, calls[reader]?.action);
  if (seen === null) return null;
  const writers = writersOf(part, reader);
  const pair = part.pairs[writers.at(-1) ?? none] ?? null;
  return { isKnown: pair !== null || model.stateKey(initial) === seen, pair, isOnly: writers.length === 1 };
}

function sentenceOf(part: ObjectCalls, witness: Witness, required: readonly number[], origin: Origin | null): string {
  const twoHolders = twoHoldersInWords(part, witness);
  if (twoHolders !== null) return twoHolders;
  const { unplaced, problem, numbers } = witness;
  const { calls, model } = problem;
  const call = calls[unplaced];
  const pair = part.pairs[numbers[unplaced] as number];
  if (call === undefined || pair === undefined) return '';
  const { name, outcome } = model.describe(call.action);
  const what = part.key === undefined ? '' : ` of ${textOf(part.key)}`;
  const read = `${name[0]?.toUpperCase()}${name.slice(1)}${what} by ${clientOf(pair)} ${outcome} (operation ${numberOf(pair)})`;
  if (origin?.isKnown === false) return `${read}, but nothing had written that.`;
  const subject = `${read}${originInWords(origin, pair)}`;
  const pairOf = (place: number): Pair => part.pairs[numbers[place] as number] as Pair;
  const others = required.filter((place) => place !== unplaced);
  others.sort((a, b) => numberOf(pairOf(a)) - numberOf(pairOf(b)));
  const named = others.map((place) => briefly(part, problem, place, numbers[place] as number));
  const [other] = others;
  const earlier = others.length === 1 && other !== undefined ? pairOf(other) : null;
  if (earlier !== null && other !== undefined && isBefore(earlier, pair)) {
    const { brief } = model.describe((calls[other] as Call).action);
    const [end, begin] = [momentOf(earlier.completion), momentOf(pair.invocation)];
    return `${subject}, but ${brief} by ${clientOf(earlier)} (operation ${numberOf(earlier)}) had completed${end && `${end},`} before it began${begin}.`;
  }
  if (others.length === 0 && witness.states === null) return `${subject}, which nothing that was done explains.`;
  const indices = others.map((place) => numberOf(pairOf(place)));
  const given =
    named.length <= mostNamed
      ? enumeration(named)
      : `the ${named.length} operations with it (from ${indices[0]} to ${indices.at(-1)})`;
  // The reported call is legal at some point in the order, but placing it there makes another call impossible. The message therefore blames the calls
  // together.
  if (witness.hasPlace)
    return `${subject}, ${origin === null ? 'which no order explains' : 'but no order explains that'} together with ${given}.`;
  const then = statesInWords(witness);
  if (others.length === 0) return `${subject}, but only ${then} was possible then.`;
  return `${subject}, but given ${given}, only ${then} was possible then.`;
}

/** Describes the source of a value that was read, such as `, which n1 had written at 68.612 s (operation 30)`. */
function originInWords(origin: Origin | null, reader: Pair): string {
  if (origin === null) return '';
  const { pair, isOnly } = origin;
  if (pair === null) return ', as it was at first';
  const { completion } = pair;
  const isDone = completion?.type === 'ok' && completion.index < numberOf(reader);
  const did = isDone ? `had written${momentOf(completion)}` : `had begun to write${momentOf(pair.invocation)}`;
  return `, which ${clientOf(pair)}${isOnly ? '' : ', among others,'} ${did} (operation ${numberOf(pair)})`;
}

/** Formats an operation's time for use in a message, such as ` at 68.612 s`. Returns an empty string if there is no timestamp. */
function momentOf(operation: Operation | null): string {
  return operation?.time === undefined ? '' : ` at ${(operation.time / 1e9).toFixed(3)} s`;
}

function statesInWords({ states, problem }: Witness): string {
  if (states === null) return 'something else';
  const words = states.slice(0, 5).map((state) => problem.model.describeState(state));
  const all = states.length > words.length ? [...words, 'others'] : words;
  return all.length < 2 ? (all[0] ?? 'nothing') : `${all.slice(0, -1).join(', ')} or ${all.at(-1)}`;
}

/** Describes a call, such as `write of 2 (operation 30)`. */
function briefly(part: ObjectCalls, { model, calls }: Problem, place: number, number: number): string {
  const call = calls[place];
  const pair = part.pairs[number];
  return call === undefined || pair === undefined
    ? ''
    : `${model.describe(call.action).brief} (operation ${numberOf(pair)})`;
}

function indicesOf({ invocation, completion }: Pair): number[] {
  return completion === null ? [invocation.index] : [invocation.index, completion.index];
}

function isBefore({ completion }: Pair, { invocation }: Pair): boolean {
  return completion !== null && recordedPlaceOf(completion) < recordedPlaceOf(invocation);
}

function clientOf(pair: Pair): string {
  return nodeOf(pair) ?? `process ${sessionOf(pair.invocation)}`;
}

function nodeOf({ invocation, completion }: Pair): string | undefined {
  return completion?.node ?? invocation.node;
}
