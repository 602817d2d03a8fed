import { plural } from '../../base/format.ts';
import type { Operation, Pair } from '../../history/operation.ts';
import { AnomalyCollector, type CheckerResult, sortedIndices } from '../verdict.ts';
import { type Vocabulary, validatedCalls } from '../vocabulary.ts';
import {
  describeAck,
  displayValue,
  filterCalls,
  type Identity,
  identityOf,
  initialElements,
  initialIndex,
  isOk,
  malformedError,
  operationOutcome,
  type Success,
} from './values.ts';

export interface SetOptions {
  /** The initial elements; none by default. */
  readonly initial?: unknown;
}

/**
 * Checks a set against its last successful `read`. Reports three kinds of anomaly:
 * - `lost`: the read misses an element whose `add` was acknowledged before the read began.
 * - `unexpected`: the read contains an element that was never added.
 * - `duplicated`: the read contains an element more than once.
 *
 * An element that is present although its add had an unknown outcome is not an anomaly. The
 * statistics count it as recovered.
 */
export function checkSet(history: readonly Operation[], { initial }: SetOptions = {}): CheckerResult {
  const calls = validatedCalls(history, setVocabulary);
  const attempts = collectAttempts(calls, initial);
  const reads = filterCalls(calls, 'read').filter(isOk);
  const [read] = reads.sort((a, b) => b.completion.index - a.completion.index);
  if (read === undefined) {
    const stats = { attempted: attempts.size };
    return { valid: 'unknown', reason: 'no read of the set succeeded', anomalies: [], stats };
  }
  const findings = new AnomalyCollector();
  const seen = checkRead(read, attempts, findings);
  let acknowledged = 0;
  let recovered = 0;
  let concurrent = 0;
  for (const [id, attempt] of attempts) {
    if (attempt.acknowledged !== null) {
      acknowledged++;
    }
    if (seen.has(id)) {
      if (attempt.acknowledged === null && isPossible(attempt, read)) {
        recovered++;
      }
    } else if (attempt.acknowledged !== null) {
      if (attempt.acknowledged < read.invocation.index) {
        findings.add('lost', attempt.acknowledged, () => lost(attempt, read));
      } else {
        concurrent++;
      }
    }
  }
  const stats = { attempted: attempts.size, acknowledged, read: seen.size, recovered, ...findings.counts() };
  return findings.verdict(stats, () => {
    if (concurrent > 0) {
      const subject = `${plural(concurrent, 'element')} acknowledged during the last read`;
      return ['unknown', `${subject} could not be checked: the read is not required to contain them`];
    }
    if (acknowledged === 0 && seen.size === 0) {
      return ['unknown', 'no add was acknowledged, and no element was read'];
    }
    return [true, `all ${acknowledged} acknowledged elements were read in the end`];
  });
}

/**
 * Reports unexpected and duplicated elements in a read. Returns all elements that the read
 * contains.
 */
function checkRead(read: Success, attempts: ReadonlyMap<Identity, Attempt>, findings: AnomalyCollector): Set<Identity> {
  const seen = new Set<Identity>();
  for (const element of readElements(read.completion)) {
    const id = identityOf(element);
    if (seen.has(id)) {
      findings.add('duplicated', attempts.get(id)?.invoked ?? read.completion.index, () => duplicated(element, read));
    } else if (!isPossible(attempts.get(id), read)) {
      findings.add('unexpected', read.completion.index, () => unexpected(element, attempts.get(id), read));
    }
    seen.add(id);
  }
  return seen;
}

function lost({ element, acknowledged, invoked }: Attempt, { invocation, completion }: Success) {
  return {
    sentence: `Element ${displayValue(element)} ${describeAck(acknowledged)}, but the last read does not have it (operation #${completion.index}).`,
    operations: sortedIndices(invoked, acknowledged ?? invoked, invocation.index, completion.index),
    details: { element },
  };
}

/**
 * Describes an element that appears more than once in a read. If `attempt` is given, the anomaly
 * also cites the element's add.
 */
export function duplicated(element: unknown, { completion }: Success, labels = defaultLabels, attempt?: Attempt) {
  const added = attempt === undefined ? [] : [attempt.invoked, attempt.acknowledged ?? attempt.invoked];
  return {
    sentence: `${labels.repeated(displayValue(element))} (operation #${completion.index}).`,
    operations: sortedIndices(...added, completion.index),
    details: { element },
  };
}

export function unexpected(
  element: unknown,
  attempt: Attempt | undefined,
  { completion }: Success,
  { noun, verb } = defaultLabels,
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
 * The wording used for set elements in anomaly messages. Other workloads have their own names for
 * elements.
 */
export interface SetLabels {
  readonly noun: string;
  /** The past-tense verb for inserting an element, such as `added`. */
  readonly verb: string;
  /** Completes the sentence `The element was known to ...`, such as `be in the set`. */
  readonly present: string;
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
  name: 'set',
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
  for (const pair of filterCalls(calls, 'add', 'broadcast', 'request')) {
    const { invocation, completion } = pair;
    const outcome = operationOutcome(pair);
    const id = identityOf(invocation.value);
    const known = attempts.get(id);
    const isFirst =
      outcome === 'ok' &&
      completion !== null &&
      (known === undefined || known.acknowledged === null || completion.index < known.acknowledged);
    attempts.set(id, {
      element: invocation.value,
      invoked: known?.invoked ?? invocation.index,
      acknowledged: isFirst ? completion.index : (known?.acknowledged ?? null),
      acknowledgedTime: isFirst ? completion.time : known?.acknowledgedTime,
      failed: outcome === 'fail' ? (completion?.index ?? null) : (known?.failed ?? null),
      impossible: outcome === 'fail' && (known?.impossible ?? true),
    });
  }
  return attempts;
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
