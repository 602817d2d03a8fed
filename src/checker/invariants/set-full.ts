import { quantile } from '../../base/quantile.ts';
import type { Operation } from '../../history/operation.ts';
import { type CheckerResult, citing, counted, enumeration, Findings } from '../verdict.ts';
import { callsOf } from '../vocabulary.ts';
import { Convergence, type ConvergenceOptions } from './convergence.ts';
import {
  type Attempt,
  attemptsOf,
  collectionOf,
  duplicated,
  isPossible,
  ofElements,
  type SetOptions,
  type SetWords,
  setVocabulary,
  unexpected,
} from './set.ts';
import { acknowledgedAt, type Identity, identityOf, isOk, named, type Success, valueText } from './values.ts';

export interface SetFullOptions extends SetOptions, ConvergenceOptions {
  /**
   * Whether an element may disappear after being read, provided that its add was never acknowledged. This can happen when reads do not wait for
   * replication.
   */
  readonly dirtyReads?: boolean;
  /** The wording used for elements in messages. By default, they are called "elements". */
  readonly words?: SetWords;
}

/**
 * Checks a set that clients read throughout the test. `add` inserts one element, and `read` returns all elements.
 *
 * An element is *known* once its add has been acknowledged or a read has returned it. A read that begins after that point should contain the element.
 * Each known element is judged by the last read that could have seen it, which is the last read that did not end before the element's first add
 * began:
 * - If that read contains the element, the element is stable. Earlier reads that should have contained it but did not are stale. The element's
 *   visibility delay runs from the time it became known to the start of the last stale read.
 * - If that read should contain the element but does not, the element is `lost`. If its add had not been acknowledged before the read, it is
 *   `vanished` instead.
 * - If no read began after the element became known, the element cannot be checked.
 *
 * An element is not lost if the last final read of some node contains it. Every node whose last final read does not is then `not-converged`.
 *
 * An element that was never added is `unexpected`, and one that appears twice in a read is `duplicated`. Stale reads are an anomaly (`stale`) only if
 * the set must be linearizable.
 */
export function checkSetFull(history: readonly Operation[], options: SetFullOptions = {}): CheckerResult {
  const { linearizable = false, dirtyReads = false, initial, words = ofElements } = options;
  const calls = callsOf(history, { ...setVocabulary, name: 'set-full' });
  const attempts = attemptsOf(calls, initial);
  const reads = named(calls, 'read').filter(isOk);
  const findings = new Findings();
  const elements = trackElements(attempts, reads, findings, words);
  const delaysNs: number[] = [];
  let stable = 0;
  let stale = 0;
  let neverRead = 0;
  let vanished = 0;
  const convergence = new Convergence(history, named(calls, 'read'), findings, options);
  const kept = new Set(convergence.last.flatMap(({ completion }) => collectionOf(completion).map(identityOf)));
  /** The elements that every node must have in the end. */
  const required: Tracked[] = [];
  for (const element of elements) {
    const fate = fateOf(element, kept.has(identityOf(element.attempt.element)));
    switch (fate) {
      case 'unknown':
        break;
      case 'never-read':
        neverRead++;
        break;
      case 'lost':
        convergence.report('lost', () => lost(element, words));
        break;
      case 'vanished':
        vanished++;
        if (!dirtyReads) convergence.report('vanished', () => lost(element, words));
        break;
      case 'stable': {
        stable++;
        if (!dirtyReads || element.attempt.acknowledged !== null) required.push(element);
        const delayNs = delayOf(element);
        if (delayNs !== null) delaysNs.push(delayNs);
        if (!isStale(element)) break;
        stale++;
        if (linearizable) findings.add('stale', () => staleRead(element, words));
      }
    }
  }
  for (const read of convergence.last) {
    const missing = missingFrom(read, required, convergence.mustAgree);
    if (missing.length > 0) convergence.reportNode(read, lacking(read, missing, words));
  }
  const stats = {
    attempted: attempts.size,
    reads: reads.length,
    stable,
    stale,
    neverRead,
    vanished,
    visibleAfterNs: quantilesOf(delaysNs),
    ...findings.counts(),
  };
  const isComplete = (read: Success): boolean => missingFrom(read, required).length === 0;
  return convergence.verdict(stats, isComplete, () => {
    if (stable === 0) {
      const why = reads.length === 0 ? 'no read succeeded' : `no read began after one was known to ${words.present}`;
      return ['unknown', `${why}, so no ${words.noun} could be judged`];
    }
    const late = neverRead === 0 ? '' : `; ${neverRead} were known too late to be read`;
    const gone = vanished === 0 ? '' : `; ${vanished} that were read, but never acknowledged, are gone`;
    const what = stable === 1 ? `the one ${words.noun}` : `all ${counted(stable, words.noun)}`;
    return [true, `${what} that a read could tell of ${words.stayed}${late}${gone}`];
  });
}

/** A set element, with the reads that decide whether it stayed in the set or was lost. */
interface Tracked {
  readonly attempt: Attempt;
  /** The index and time of the first operation that proves the element was in the set, or null if there is none. */
  known: { readonly index: number; readonly time: number | undefined } | null;
  /**
   * `present` is the most recently invoked read that contains the element. `absent` is the most recently invoked read that could have contained the
   * element but does not.
   */
  present: Success | null;
  absent: Success | null;
}

function trackElements(
  attempts: ReadonlyMap<Identity, Attempt>,
  reads: readonly Success[],
  findings: Findings,
  words: SetWords,
): Tracked[] {
  const numbers = new Map<Identity, number>();
  const elements: Tracked[] = [];
  for (const [id, attempt] of attempts) {
    numbers.set(id, elements.length);
    const { acknowledged, acknowledgedTime } = attempt;
    const known = acknowledged === null ? null : { index: acknowledged, time: acknowledgedTime };
    elements.push({ attempt, known, present: null, absent: null });
  }
  const unresolved = new Unresolved(elements);
  const reported = new Set<Identity>();
  /** For each duplicated element, the first read that contains it more than once. */
  const repeated = new Map<Identity, { readonly value: unknown; readonly read: Success }>();
  const byBeginning = reads.toSorted((a, b) => b.invocation.index - a.invocation.index);
  byBeginning.forEach((read, turn) => {
    const seen = new Set<Identity>();
    for (const value of collectionOf(read.completion)) {
      const id = identityOf(value);
      const isRepeated = seen.has(id);
      seen.add(id);
      // Reads are visited from latest to earliest, so overwriting the entry leaves the earliest read that has the duplicate.
      if (isRepeated) repeated.set(id, { value, read });
      const number = numbers.get(id);
      if (number !== undefined) {
        unresolved.mark(number, turn);
        witness(elements[number] as Tracked, read);
      }
      if (isPossible(attempts.get(id), read) || reported.has(id)) continue;
      reported.add(id);
      findings.add('unexpected', () => unexpected(value, attempts.get(id), read, words));
    }
    unresolved.miss(read, turn);
  });
  for (const [id, { value, read }] of [...repeated].reverse())
    findings.add('duplicated', () => duplicated(value, read, words, attempts.get(id)));
  return elements;
}

/** Records that a read contains the element. Reads must be passed in reverse invocation order. */
function witness(element: Tracked, read: Success): void {
  element.present ??= read;
  const { index, time } = read.completion;
  if (element.known === null || index < element.known.index) element.known = { index, time };
}

/**
 * Finds the latest read that misses each element. Reads are processed from latest to earliest, so an element can be dropped from the list at its
 * first miss. The list is ordered by when each element was first added. An element is visited once for each read that contains it and at most once
 * for a miss, so the total cost is linear.
 */
class Unresolved {
  readonly #elements: readonly Tracked[];
  /**
   * A linked list of the elements that no read has missed so far. Entry `i` holds the index of the element that follows element `i`. One extra entry
   * at the end of the array holds the index of the first element.
   */
  readonly #next: Int32Array;
  /** For each element, the number of the last read found to contain it, or -1. Reads are numbered in processing order. */
  readonly #marks: Int32Array;

  constructor(elements: readonly Tracked[]) {
    this.#elements = elements;
    this.#next = Int32Array.from({ length: elements.length + 1 }, (_, at) => (at === elements.length ? 0 : at + 1));
    this.#marks = new Int32Array(elements.length).fill(-1);
  }

  mark(number: number, turn: number): void {
    this.#marks[number] = turn;
  }

  /**
   * Finds the listed elements that are missing from this read although their add began before the read ended. Records the read as the latest one that
   * misses each of them, and removes them from the list.
   */
  miss(read: Success, turn: number): void {
    const count = this.#elements.length;
    let before = count;
    for (let at = this.#next[before] as number; at < count; at = this.#next[at] as number) {
      const element = this.#elements[at] as Tracked;
      if (element.attempt.invoked > read.completion.index) return;
      if (this.#marks[at] === turn) {
        before = at;
        continue;
      }
      element.absent = read;
      this.#next[before] = this.#next[at] as number;
    }
  }
}

type Fate = 'stable' | 'lost' | 'vanished' | 'never-read' | 'unknown';

/** Classifies an element. `isKept` says that the last final read of some node contains it, so it is not lost even if a later read misses it. */
function fateOf({ attempt, known, present, absent }: Tracked, isKept: boolean): Fate {
  if (known === null) return 'unknown';
  const lastSeen = present?.invocation.index ?? -1;
  if (absent !== null && known.index < absent.invocation.index && lastSeen < absent.invocation.index && !isKept) {
    const isAcknowledged = attempt.acknowledged !== null && attempt.acknowledged < absent.invocation.index;
    return isAcknowledged ? 'lost' : 'vanished';
  }
  return present === null ? 'never-read' : 'stable';
}

/** Returns the elements that a read lacks. Unless `isLatest` is set, only those count that were known before it began. */
function missingFrom({ invocation, completion }: Success, elements: readonly Tracked[], isLatest = false) {
  const found = new Set(collectionOf(completion).map(identityOf));
  const due = elements.filter(({ known }) => isLatest || (known !== null && known.index < invocation.index));
  return due.filter(({ attempt }) => !found.has(identityOf(attempt.element)));
}

function lacking({ completion }: Success, missing: readonly Tracked[], { noun }: SetWords) {
  const elements = missing.slice(0, 5).map(({ attempt }) => attempt.element);
  const more = missing.length > elements.length ? [`${missing.length - elements.length} more`] : [];
  const witness = missing[0]?.present?.completion.index ?? completion.index;
  const sentence = `It lacks ${counted(missing.length, noun)} (operation ${completion.index}) that other reads returned (operation ${witness}): ${enumeration([...elements.map(valueText), ...more])}.`;
  return { sentence, operations: citing(witness, completion.index), details: { elements, missing: missing.length } };
}

function isStale({ known, absent }: Tracked): boolean {
  return known !== null && absent !== null && known.index < absent.invocation.index;
}

/**
 * Returns the time from when the element was first known to be in the set to the start of the last read that missed it. Returns null if the history
 * has no timestamps.
 */
function delayOf({ known, absent }: Tracked): number | null {
  if (known?.time === undefined) return null;
  if (absent === null) return 0;
  const { time } = absent.invocation;
  return time === undefined ? null : Math.max(0, time - known.time);
}

function lost({ attempt, known, present, absent }: Tracked, words: SetWords) {
  const element = nameOf(attempt, words);
  const index = known?.index ?? attempt.invoked;
  const missing = absent?.completion.index ?? attempt.invoked;
  const how =
    index === attempt.acknowledged
      ? acknowledgedAt(index)
      : `had been read (operation ${index})${attempt.acknowledged === null ? ', though it was never acknowledged' : ''}`;
  const last =
    present === null || present.completion.index === index
      ? ''
      : `, and the last read to have it was operation ${present.completion.index}`;
  return {
    sentence: `${element} ${how}${last}, but a later read does not have it (operation ${missing}), and none after that does.`,
    operations: citing(attempt.invoked, index, missing, ...(present === null ? [] : [present.completion.index])),
    details: { element: attempt.element },
  };
}

function staleRead({ attempt, known, absent, present }: Tracked, words: SetWords) {
  const index = known?.index ?? attempt.invoked;
  const missing = absent?.completion.index ?? attempt.invoked;
  const again = present?.completion.index ?? attempt.invoked;
  const other =
    again < missing ? `Another final read has it (operation ${again}).` : `It was there again in operation ${again}.`;
  return {
    sentence: `${nameOf(attempt, words)} was known to ${words.present} (operation ${index}), but a read that began later does not have it (operation ${missing}). ${other}`,
    operations: citing(attempt.invoked, index, missing, again),
    details: { element: attempt.element },
  };
}

/** Formats an element's name for use in a message, such as `Element 5`. */
function nameOf({ element }: Attempt, { noun }: SetWords): string {
  return `${noun.charAt(0).toUpperCase()}${noun.slice(1)} ${valueText(element)}`;
}

/** Quantiles of a sample. For example, half of the values are at most `p50`. */
interface Quantiles {
  readonly min: number;
  readonly p50: number;
  readonly p95: number;
  readonly p99: number;
  readonly max: number;
}

/** Computes quantiles with the nearest-rank method. Returns null if there are no values. */
function quantilesOf(values: readonly number[]): Quantiles | null {
  if (values.length === 0) return null;
  const sorted = Float64Array.from(values).sort();
  const at = (share: number): number => quantile(sorted, share) as number;
  return { min: at(0), p50: at(0.5), p95: at(0.95), p99: at(0.99), max: at(1) };
}
