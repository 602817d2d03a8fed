import { abbreviate, capitalize, formatList, plural } from '../../base/format.ts';
import { quantilesOf } from '../../base/numbers.ts';
import type { Operation } from '../../history/operation.ts';
import { type ExcerptOptions, withAssumedOrigins } from '../partial.ts';
import { AnomalyCollector, type CheckerResult, sortedIndices } from '../verdict.ts';
import { validatedCalls } from '../vocabulary.ts';
import { Convergence, type ConvergenceOptions } from './convergence.ts';
import {
  type Attempt,
  collectAttempts,
  defaultLabels,
  duplicated,
  isPossible,
  readElements,
  type SetLabels,
  type SetOptions,
  setVocabulary,
  unexpected,
  withEarlierAttempts,
} from './set.ts';
import { describeAck, displayValue, filterCalls, type Identity, identityOf, isOk, type Success } from './values.ts';

export interface SetFullOptions extends SetOptions, ConvergenceOptions, ExcerptOptions {
  /**
   * Whether an element may disappear after being read, provided that its add was never
   * acknowledged. This can happen when reads do not wait for replication.
   */
  readonly dirtyReads?: boolean;
  /** The wording used for elements in messages. By default, they are called "elements". */
  readonly labels?: SetLabels;
}

/**
 * Checks a set that clients read throughout the test. `add` inserts one element, and `read` returns
 * all elements.
 *
 * An element is *known* once its add has been acknowledged or a read has returned it. A read that
 * begins after that point should contain the element. Each known element is classified by the last
 * read that could have seen it, which is the last read that did not end before the element's first
 * add began:
 * - If that read contains the element, the element is stable. Earlier reads that should have
 *   contained it but did not are stale. The element's visibility delay runs from the time it became
 *   known to the start of the last stale read.
 * - If that read should contain the element but does not, the element is `lost`. If its add had not
 *   been acknowledged before the read, it is `vanished` instead.
 * - If no read began after the element became known, the element cannot be checked.
 *
 * *Final reads* are made on each node at the end of the test, and may be repeated while a node
 * catches up. An element is not lost if some node's last final read contains it. Instead, the nodes
 * whose last final read lacks it are reported as `not-converged`.
 *
 * An element that was never added is `unexpected`, and one that appears twice in a read is
 * `duplicated`. Each stale read is an anomaly (`stale`), but only if the set must be linearizable.
 */
export function checkSetFull(history: readonly Operation[], options: SetFullOptions = {}): CheckerResult {
  const { linearizable = false, dirtyReads = false, initial, labels = defaultLabels } = options;
  const calls = validatedCalls(history, setVocabulary);
  const reads = filterCalls(calls, 'read').filter(isOk);
  const recorded = collectAttempts(calls, initial);
  const attempts = options.partial ? withEarlierAttempts(recorded, reads) : recorded;

  const findings = new AnomalyCollector();
  findings.acknowledgedWrites = calls.filter(isOk).length - reads.length;
  const elements = trackElements(attempts, reads, findings, labels);
  const convergence = new Convergence(history, filterCalls(calls, 'read'), findings, options);
  // `convergence.last` holds each node's last final read.
  const finalElements = new Set(convergence.last.flatMap(({ completion }) => readElements(completion).map(identityOf)));

  const stable: TrackedElement[] = [];
  let neverRead = 0;
  let vanished = 0;
  for (const element of elements) {
    const { attempt, absent } = element;
    const outcome = classifyElement(element, finalElements);
    if (outcome === 'never-read') {
      neverRead++;
    } else if (outcome === 'lost') {
      convergence.report('lost', attempt.acknowledged ?? attempt.invoked, () => describeLost(element, reads, labels));
    } else if (outcome === 'vanished') {
      vanished++;
      if (!dirtyReads) {
        convergence.report('vanished', absent?.completion.index, () => describeLost(element, reads, labels));
      }
    } else if (outcome === 'stable') {
      stable.push(element);
    }
  }

  const stale = stable.filter(isStale);
  if (linearizable) {
    reportStaleReads(reads, stale, findings, labels);
  }

  // An element that stayed in the set must have reached every node. If the run did not wait for the
  // nodes to converge (`mustAgree` is false), a read needs only the elements known before it began.
  const required = stable.filter(({ attempt }) => !dirtyReads || attempt.acknowledged !== null);
  for (const read of convergence.last) {
    const missing = missingFrom(read, convergence.mustAgree ? required : knownBefore(read, required));
    if (missing.length > 0) {
      convergence.reportNode(read, describeMissing(read, missing, labels));
    }
  }

  const stats = {
    attempted: attempts.size,
    reads: reads.length,
    stable: stable.length,
    staleElements: stale.length,
    neverRead,
    vanished,
    visibleAfterNs: quantilesOf(Float64Array.from(stable.flatMap((element) => delayOf(element) ?? [])).sort()),
    ...findings.counts(),
  };
  const isComplete = (read: Success): boolean => missingFrom(read, knownBefore(read, required)).length === 0;
  const result = convergence.verdict(stats, isComplete, () => verdictWithoutAnomalies(stats, labels));
  const assumed = [...attempts].filter(([id, attempt]) => attempt !== recorded.get(id));
  return withAssumedOrigins(result, assumed.length, labels.noun);
}

function verdictWithoutAnomalies(
  { reads, stable, neverRead, vanished }: Record<'reads' | 'stable' | 'neverRead' | 'vanished', number>,
  labels: SetLabels,
): [true | 'unknown', string] {
  if (stable === 0) {
    const reason = reads === 0 ? 'no read succeeded' : `no read began after one was known to ${labels.present}`;
    return ['unknown', `${reason}, so no ${labels.noun} could be checked`];
  }
  const late = neverRead === 0 ? '' : `; ${neverRead} were acknowledged too late to be read`;
  const vanishedNote = vanished === 0 ? '' : `; ${vanished} that were read, but never acknowledged, are gone`;
  const subject = stable === 1 ? `the one ${labels.noun}` : `all ${plural(stable, labels.noun)}`;
  return [true, `${subject} observable by a read ${labels.stayed}${late}${vanishedNote}`];
}

/** A set element, with the reads that decide whether it stayed in the set or was lost. */
interface TrackedElement {
  /** The element's value, and the history indices at which its add began and was acknowledged. */
  readonly attempt: Attempt;
  /**
   * The index and time of the first operation that proves the element was in the set, or null if
   * there is none.
   */
  known: { readonly index: number; readonly time: number | undefined } | null;
  /**
   * `present` is the most recently invoked read that contains the element. `absent` is the most
   * recently invoked read that could have contained the element but does not.
   */
  present: Success | null;
  absent: Success | null;
}

/**
 * For each element, finds the last read that contains it and the last read that misses it. Also
 * reports `unexpected` and `duplicated` elements.
 */
function trackElements(
  attempts: ReadonlyMap<Identity, Attempt>,
  reads: readonly Success[],
  findings: AnomalyCollector,
  labels: SetLabels,
): TrackedElement[] {
  const elementIndices = new Map<Identity, number>();
  const elements: TrackedElement[] = [];
  for (const [id, attempt] of attempts) {
    elementIndices.set(id, elements.length);
    const { acknowledged, acknowledgedTime } = attempt;
    const known = acknowledged === null ? null : { index: acknowledged, time: acknowledgedTime };
    elements.push({ attempt, known, present: null, absent: null });
  }

  const unresolved = new UnresolvedElements(elements);
  const reported = new Set<Identity>();
  /** For each duplicated element, the first read that contains it more than once. */
  const repeated = new Map<Identity, { readonly value: unknown; readonly read: Success }>();
  const latestFirst = reads.toSorted((a, b) => b.invocation.index - a.invocation.index);
  latestFirst.forEach((read, readNumber) => {
    const seen = new Set<Identity>();
    for (const value of readElements(read.completion)) {
      const id = identityOf(value);
      const isRepeated = seen.has(id);
      seen.add(id);
      // Reads are visited from latest to earliest, so overwriting the entry leaves the earliest
      // read that has the duplicate.
      if (isRepeated) {
        repeated.set(id, { value, read });
      }

      const elementIndex = elementIndices.get(id);
      if (elementIndex !== undefined) {
        unresolved.mark(elementIndex, readNumber);
        markPresent(elements[elementIndex]!, read);
      }

      if (isPossible(attempts.get(id), read) || reported.has(id)) {
        continue;
      }
      reported.add(id);
      findings.add('unexpected', read.completion.index, () => unexpected(value, attempts.get(id), read, labels));
    }
    unresolved.markAbsent(read, readNumber);
  });

  for (const [id, { value, read }] of [...repeated].reverse()) {
    findings.add('duplicated', attempts.get(id)?.invoked ?? read.completion.index, () =>
      duplicated(value, read, labels, attempts.get(id)),
    );
  }
  return elements;
}

/** Records that a read contains the element. Reads must be passed in reverse invocation order. */
function markPresent(element: TrackedElement, read: Success): void {
  element.present ??= read;
  const { index, time } = read.completion;
  if (element.known === null || index < element.known.index) {
    element.known = { index, time };
  }
}

/**
 * Finds the latest read that misses each element. It keeps a list of the elements that no read has
 * missed yet. Reads are processed from latest to earliest, so an element can be dropped from the
 * list at its first miss. The list is ordered by when each element was first added. An element is
 * visited once for each read that contains it and at most once for a miss, so the total cost is
 * linear.
 */
class UnresolvedElements {
  readonly #elements: readonly TrackedElement[];
  /**
   * A linked list of the elements that no read has missed so far. Entry `i` holds the index of the
   * element that follows element `i`. One extra entry at the end of the array holds the index of
   * the first element.
   */
  readonly #next: Int32Array;
  /**
   * For each element, the number of the last read found to contain it, or -1. Reads are numbered in
   * processing order.
   */
  readonly #marks: Int32Array;

  constructor(elements: readonly TrackedElement[]) {
    this.#elements = elements;
    this.#next = Int32Array.from({ length: elements.length + 1 }, (_, index) =>
      index === elements.length ? 0 : index + 1,
    );
    this.#marks = new Int32Array(elements.length).fill(-1);
  }

  /** Records that the read contains the element. Call this before `markAbsent` for that read. */
  mark(elementIndex: number, readNumber: number): void {
    this.#marks[elementIndex] = readNumber;
  }

  /**
   * Finds the listed elements that are missing from this read although their add began before the
   * read ended. Records the read as the latest one that misses each of them, and removes them from
   * the list.
   */
  markAbsent(read: Success, readNumber: number): void {
    const count = this.#elements.length;
    // Start at the extra entry, which points to the first element.
    let before = count;
    for (let index = this.#next[before]!; index < count; index = this.#next[index]!) {
      const element = this.#elements[index]!;
      if (element.attempt.invoked > read.completion.index) {
        return;
      }
      if (this.#marks[index] === readNumber) {
        before = index;
        continue;
      }
      element.absent = read;
      this.#next[before] = this.#next[index]!;
    }
  }
}

type ElementOutcome = 'stable' | 'lost' | 'vanished' | 'never-read' | 'unknown';

/**
 * Classifies an element. `finalElements` are those in the last final read of some node, which are
 * not lost even if a later read misses them.
 */
function classifyElement(
  { attempt, known, present, absent }: TrackedElement,
  finalElements: ReadonlySet<Identity>,
): ElementOutcome {
  if (known === null) {
    return 'unknown';
  }
  const isKept = finalElements.has(identityOf(attempt.element));
  const wasMissed = absent !== null && known.index < absent.invocation.index;
  const staysMissing = wasMissed && (present === null || present.invocation.index < absent.invocation.index);
  if (staysMissing && !isKept) {
    const isAcknowledged = attempt.acknowledged !== null && attempt.acknowledged < absent.invocation.index;
    return isAcknowledged ? 'lost' : 'vanished';
  }
  return present === null ? 'never-read' : 'stable';
}

/** The elements that were known to be in the set before a read began. */
function knownBefore({ invocation }: Success, elements: readonly TrackedElement[]): TrackedElement[] {
  return elements.filter(({ known }) => known !== null && known.index < invocation.index);
}

function missingFrom({ completion }: Success, elements: readonly TrackedElement[]): TrackedElement[] {
  const found = new Set(readElements(completion).map(identityOf));
  return elements.filter(({ attempt }) => !found.has(identityOf(attempt.element)));
}

const maxListedElements = 5;

function describeMissing({ completion }: Success, missing: readonly TrackedElement[], { noun }: SetLabels) {
  const elements = missing.slice(0, maxListedElements).map(({ attempt }) => attempt.element);
  const listed = abbreviate(missing, maxListedElements, ({ attempt }) => displayValue(attempt.element));
  const presentIndex = missing[0]?.present?.completion.index ?? completion.index;
  const lack = `it is missing ${plural(missing.length, noun)} (operation #${completion.index})`;
  const sentence = `${lack} that other reads returned (operation #${presentIndex}): ${formatList(listed)}.`;
  return {
    sentence,
    operations: sortedIndices(presentIndex, completion.index),
    details: { elements, missing: missing.length },
  };
}

/** Reports each read that misses one of the `stale` elements, although it was known by then. */
function reportStaleReads(
  reads: readonly Success[],
  stale: readonly TrackedElement[],
  findings: AnomalyCollector,
  labels: SetLabels,
): void {
  // The search of a read ends at the first element that it misses, so it takes
  // no more steps than the read has elements.
  const inKnownOrder = stale.toSorted((a, b) => a.known!.index - b.known!.index);
  for (const read of stale.length === 0 ? [] : reads) {
    const found = new Set(readElements(read.completion).map(identityOf));
    const first = inKnownOrder.find(({ attempt }) => !found.has(identityOf(attempt.element)));
    if (first !== undefined && first.known!.index < read.invocation.index) {
      findings.add('stale', read.completion.index, () => describeStale(first, read, labels));
    }
  }
}

function isStale({ known, absent }: TrackedElement): boolean {
  return known !== null && absent !== null && known.index < absent.invocation.index;
}

/**
 * Returns the time from when the element was first known to be in the set to the start of the last
 * read that missed it. Returns null if the history has no timestamps.
 */
function delayOf({ known, absent }: TrackedElement): number | null {
  if (known?.time === undefined) {
    return null;
  }
  if (absent === null) {
    return 0;
  }
  const { time } = absent.invocation;
  return time === undefined ? null : Math.max(0, time - known.time);
}

/**
 * Describes an element that was `known`, and is then `absent` for good. It cites the first read
 * that shows this, because that one tells when the element was lost.
 */
function describeLost(
  { attempt, known, present, absent }: TrackedElement,
  reads: readonly Success[],
  labels: SetLabels,
) {
  const knownIndex = known!.index;
  const lastSeenIndex = present?.completion.index ?? knownIndex;
  const isLater = ({ invocation }: Success) => invocation.index > Math.max(knownIndex, lastSeenIndex);
  const absentIndex = (reads.find(isLater) ?? absent!).completion.index;

  const unacknowledgedNote = attempt.acknowledged === null ? ', though it was never acknowledged' : '';
  const evidence =
    knownIndex === attempt.acknowledged
      ? describeAck(knownIndex)
      : `had been read (operation #${knownIndex})${unacknowledgedNote}`;
  const lastSeen = lastSeenIndex === knownIndex ? '' : `, and the last read to have it was operation #${lastSeenIndex}`;
  const loss = `a later read does not have it (operation #${absentIndex}), and none after that does`;
  return {
    sentence: `${elementName(attempt, labels)} ${evidence}${lastSeen}, but ${loss}.`,
    operations: sortedIndices(attempt.invoked, knownIndex, absentIndex, lastSeenIndex),
    details: { element: attempt.element },
  };
}

/** Describes an element that was `known`, then `absent` from one read, but `present` in another. */
function describeStale({ attempt, known, present }: TrackedElement, absent: Success, labels: SetLabels) {
  const knownIndex = known!.index;
  const absentIndex = absent.completion.index;
  const presentIndex = present!.completion.index;

  const evidence = `${elementName(attempt, labels)} was known to ${labels.present} (operation #${knownIndex})`;
  const survival =
    presentIndex < absentIndex
      ? `Another read has it (operation #${presentIndex}).`
      : `It reappeared in operation #${presentIndex}.`;
  return {
    sentence: `${evidence}, but a read that began later does not have it (operation #${absentIndex}). ${survival}`,
    operations: sortedIndices(attempt.invoked, knownIndex, absentIndex, presentIndex),
    details: { element: attempt.element },
  };
}

/** Formats an element's name for use in a message, such as `Element 5`. */
function elementName({ element }: Attempt, { noun }: SetLabels): string {
  return `${capitalize(noun)} ${displayValue(element)}`;
}
