// Helpers with which the set checker (`set-full.ts`) examines single elements. They collect the
// attempts to add an element, decide whether a read may contain it, and describe unexpected and
// duplicated elements.

import type { Operation, Pair } from '../../history/operation.ts';
import { sortedIndices } from '../verdict.ts';
import type { Vocabulary } from '../vocabulary.ts';
import {
  displayValue,
  filterCalls,
  type Identity,
  identityOf,
  initialElements,
  initialIndex,
  malformedError,
  type Success,
} from './values.ts';

export interface SetOptions {
  /** The initial elements; none by default. */
  readonly initial?: unknown;
}

/**
 * Describes an element that appears more than once in a read. If `attempt` is given, the anomaly
 * also cites the element's add.
 */
export function duplicated(element: unknown, { completion }: Success, labels: SetLabels, attempt: Attempt | undefined) {
  const added = attempt === undefined ? [] : [attempt.invoked, attempt.acknowledged ?? attempt.invoked];
  return {
    sentence: `${labels.repeated(displayValue(element))} (operation #${completion.index}).`,
    operations: sortedIndices(added, completion.index),
    details: { element },
  };
}

/** Describes an element that a read must not contain; see `isPossible`. */
export function unexpected(
  element: unknown,
  attempt: Attempt | undefined,
  { completion }: Success,
  { noun, verb }: SetLabels,
) {
  const read = `A read returned ${noun} ${displayValue(element)} (operation #${completion.index})`;
  const details = { element };
  if (attempt === undefined) {
    return { sentence: `${read}, which was never ${verb}.`, operations: [completion.index], details };
  }

  const { invoked, failed } = attempt;
  const reason =
    invoked > completion.index
      ? `before it was ${verb} (operation #${invoked})`
      : `although its operation had definitely failed (operation #${failed})`;
  return {
    sentence: `${read}, ${reason}.`,
    operations: sortedIndices(invoked, failed ?? invoked, completion.index),
    details,
  };
}

/**
 * The wording used for set elements in anomaly messages. Workloads that reuse the set checker, such
 * as broadcast, supply their own wording.
 */
export interface SetLabels {
  readonly noun: string;
  /** The past-tense verb for inserting an element, such as `added`. */
  readonly verb: string;
  /** Completes the sentence `The element was known to ...`, such as `be in the set`. */
  readonly present: string;
  /** Says that a read contained an element more than once. */
  readonly repeated: (element: string) => string;
  /** The phrase for elements that were never lost, such as `stayed in the set`. */
  readonly stayed: string;
}

export const defaultLabels: SetLabels = {
  noun: 'element',
  verb: 'added',
  present: 'be in the set',
  repeated: (element) => `A read returned element ${element} more than once`,
  stayed: 'stayed in the set',
};

/** All attempts to add one element to a set. Operations are identified by their history index. */
export interface Attempt {
  readonly element: unknown;
  /** The invocation index of the first add. */
  readonly invoked: number;
  /** The index of the first completion that acknowledged the element, or null if there is none. */
  readonly acknowledged: number | null;
  readonly acknowledgedTime: number | undefined;
  /** The completion index of a failed add, or null if none failed. */
  readonly failed: number | null;
  /** Whether every attempt to add the element failed. */
  readonly impossible: boolean;
}

/**
 * The operations on a set. Also covers the `requests` workload and Maelstrom's broadcast workload,
 * which uses `broadcast` instead of `add`.
 */
export const setVocabulary: Vocabulary = {
  name: 'set-full',
  functions: ['add', 'broadcast', 'request', 'read'],
  needsInvocations: true,
};

/**
 * Returns the initial elements, followed by every element that a client tried to add, in order of
 * first attempt.
 */
export function collectAttempts(calls: readonly Pair[], initial: unknown): Map<Identity, Attempt> {
  const attempts = new Map<Identity, Attempt>();
  for (const element of initialElements(initial)) {
    attempts.set(identityOf(element), {
      element,
      invoked: initialIndex,
      acknowledged: initialIndex,
      acknowledgedTime: 0,
      failed: null,
      impossible: false,
    });
  }

  // An element may be added several times, so each add is merged with the earlier ones.
  for (const pair of filterCalls(calls, 'add', 'broadcast', 'request')) {
    const id = identityOf(pair.invocation.value);
    attempts.set(id, mergeAttempt(attempts.get(id), pair));
  }
  return attempts;
}

/**
 * Assumes an add before the excerpt for each element that a read cannot contain otherwise. That add
 * may take effect late, so it does not count as acknowledged. The order of first attempts is kept.
 */
export function withEarlierAttempts(
  attempts: ReadonlyMap<Identity, Attempt>,
  reads: readonly Success[],
): Map<Identity, Attempt> {
  const earlier = new Map<Identity, Attempt>();
  for (const read of reads) {
    for (const element of readElements(read.completion)) {
      const id = identityOf(element);
      const attempt = attempts.get(id);
      if (!earlier.has(id) && !isPossible(attempt, read)) {
        const outcome = attempt ?? beforeAnyOutcome(read.invocation);
        earlier.set(id, { ...outcome, element, invoked: initialIndex, impossible: false });
      }
    }
  }
  return new Map([...earlier, ...[...attempts].filter(([id]) => !earlier.has(id))]);
}

function mergeAttempt(earlier: Attempt | undefined, { invocation, completion }: Pair): Attempt {
  const { invoked, acknowledged, acknowledgedTime, failed, impossible } = earlier ?? beforeAnyOutcome(invocation);
  const hasFailed = completion?.type === 'fail';
  const isFirstAck = completion?.type === 'ok' && (acknowledged === null || completion.index < acknowledged);
  return {
    element: invocation.value,
    invoked,
    acknowledged: isFirstAck ? completion.index : acknowledged,
    acknowledgedTime: isFirstAck ? completion.time : acknowledgedTime,
    failed: hasFailed ? completion.index : failed,
    impossible: impossible && hasFailed,
  };
}

/** `impossible` starts as true, and the first add that does not fail clears it. */
function beforeAnyOutcome({ index }: Operation): Omit<Attempt, 'element'> {
  return { invoked: index, acknowledged: null, acknowledgedTime: undefined, failed: null, impossible: true };
}

/**
 * Whether a read may legally contain an element: an add must have begun before the read ended, and
 * at least one add must not have failed.
 */
export function isPossible(attempt: Attempt | undefined, { completion }: Success): boolean {
  return attempt !== undefined && attempt.invoked <= completion.index && !attempt.impossible;
}

/** Returns the elements in a read's result. Some systems return nil for an empty set. */
export function readElements(completion: Operation): readonly unknown[] {
  const { value } = completion;
  if (Array.isArray(value)) {
    return value;
  }
  if (value === null || value === undefined) {
    return [];
  }
  throw malformedError(completion, 'the value of a read must be the list of all elements');
}
