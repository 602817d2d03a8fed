// The counter checker. It needs no search for an order, because additions commute.
//
// For example, `add 5` was acknowledged before a read began, and `add 2` and `add -1` timed out.
// The 5 is *certain* and the others are *possible*, so the read's *bounds* are 4 and 7. Lying
// within the bounds is not enough: if only `add 2` had timed out, they would be 5 and 7, but no
// choice of additions would give 6.

import { binarySearch } from '../../base/binary-search.ts';
import { plural } from '../../base/format.ts';
import { type Operation, type Pair, RejectedOperationError } from '../../history/operation.ts';
import { type Anomaly, AnomalyCollector, type CheckerResult, sortedIndices } from '../verdict.ts';
import { type Vocabulary, validatedCalls } from '../vocabulary.ts';
import { Convergence, type ConvergenceOptions } from './convergence.ts';
import {
  addExact,
  badInitialError,
  filterCalls,
  isInteger,
  isMarkedFinal,
  isNumeric,
  isOk,
  malformedError,
  maxOf,
  type Numeric,
  returnsSum,
  type Success,
  updatesByRead,
} from './values.ts';

export const counterVocabulary: Vocabulary = {
  name: 'counter',
  functions: ['add', 'read'],
  needsInvocations: true,
};

export interface CounterOptions extends Pick<ConvergenceOptions, 'eventual'> {
  /** The initial value; 0 by default. */
  readonly initial?: unknown;
}

/**
 * Checks a counter workload with `read` and `add` operations. Amounts may be negative. A read must
 * include every addition acknowledged before it began. It may include any other addition that was
 * invoked before it ended and did not fail. A read outside the resulting range is `out-of-bounds`.
 * A read within the range that no choice of those additions adds up to is `impossible-sum`. The
 * verdict is `unknown` if no operation succeeded.
 *
 * The counter is eventually consistent if `eventual` is set, or if any reads are marked as final,
 * as in Maelstrom. In that case, only the last final read of each node must include all
 * acknowledged additions, and the verdict is `unknown` if no final read succeeded.
 */
export function checkCounter(history: readonly Operation[], options: CounterOptions = {}): CheckerResult {
  const calls = validatedCalls(history, counterVocabulary);
  const initial = options.initial ?? 0;
  if (!isNumeric(initial)) {
    throw badInitialError('a number');
  }
  const additions = new Additions(filterCalls(calls, 'add'), initial);
  const readAttempts = filterCalls(calls, 'read');
  const reads = readAttempts.filter(isOk);
  const isEventual = options.eventual ?? readAttempts.some(isMarkedFinal);

  const collector = new AnomalyCollector();
  // `convergence.reads` are the successful final reads, and `last` has the last one of each node.
  const convergence = new Convergence(history, readAttempts, collector, { linearizable: !isEventual });
  const lastReads = convergence.last;
  const impossible = impossibleSums(isEventual ? convergence.reads : reads, additions, lastReads);
  // A read is *complete* if it is correct even when no staleness is allowed.
  const checkFreshRead = (read: Success) => checkBounds(read, additions, 'fresh') ?? impossible.get(read);
  const isComplete = (read: Success): boolean => checkFreshRead(read) === undefined;
  const requiredBounds = (read: Success): Bounds =>
    additions.bounds(read, isEventual && !lastReads.includes(read) ? 'stale' : 'fresh');

  // First check each read by itself.
  const endsComplete = lastReads.length > 0 && lastReads.every(isComplete);
  for (const read of reads) {
    const anomaly = isEventual ? checkBounds(read, additions, 'stale') : checkFreshRead(read);
    if (anomaly === undefined) {
      continue;
    }
    const isTooLow = countOf(read) < requiredBounds(read).lower;
    if (isTooLow && lastReads.includes(read)) {
      // The controller repeats the final reads as long as `missing` is above 0.
      convergence.missing++;
    }
    const note =
      isTooLow && endsComplete ? ' The final reads include all additions, so this read may only be stale.' : '';
    collector.add(anomaly.kind, read.completion.index, () => ({ ...anomaly, sentence: anomaly.sentence + note }));
  }

  // Then check that every node has caught up in the end.
  if (collector.total === 0) {
    convergence.checkStates(checkFreshRead, (read) => `${countOf(read)}`);
  }

  const stats = {
    additions: additions.calls.length,
    acknowledged: additions.acknowledgedCount,
    reads: reads.length,
    // The largest distance between any read's bounds.
    widest: maxOf(reads.map(requiredBounds).map(({ lower, upper }) => addExact(upper, -lower))),
    ...collector.counts(),
  };
  const result = convergence.verdict(stats, isComplete, () =>
    isEventual ? eventualVerdict(reads, lastReads) : strictVerdict(reads, additions),
  );
  return reads.length === 0 ? { ...result, untested: true } : result;
}

function eventualVerdict(reads: readonly Success[], lastReads: readonly Success[]): [true | 'unknown', string] {
  if (lastReads.length === 0) {
    return ['unknown', 'no final read succeeded, and other reads may be stale'];
  }
  const subject = lastReads.length === 1 ? 'the final read has' : `all ${lastReads.length} final reads have`;
  return [true, `${subject} all additions; ${reads.length - lastReads.length} earlier reads may have been stale`];
}

function strictVerdict(reads: readonly Success[], { acknowledgedCount }: Additions): [true | 'unknown', string] {
  if (reads.length > 0) {
    const subject = reads.length === 1 ? 'the only read lies' : `all ${reads.length} reads lie`;
    return [true, `${subject} within the expected bounds`];
  }
  if (acknowledgedCount === 0) {
    return ['unknown', 'no operation on the counter succeeded'];
  }
  const added = `${plural(acknowledgedCount, 'addition')} ${acknowledgedCount === 1 ? 'was' : 'were'} acknowledged`;
  return [true, `the counter was never read, so no bound was violated; ${added}`];
}

function countOf({ completion }: Success): Numeric {
  // Null counts as 0, because in many stores the counter does not exist before the first addition.
  const found = completion.value === null ? 0 : completion.value;
  if (!isNumeric(found)) {
    throw malformedError(completion, 'the value of a read must be a number');
  }
  return found;
}

/**
 * The maximum number of possible sums that are enumerated for a read. Beyond it, the read only has
 * to lie within its bounds.
 */
const maxSums = { finalRead: 65_536, otherRead: 32 };

/**
 * Returns an anomaly for each read whose value is not the sum of the acknowledged additions and
 * some of the others.
 */
function impossibleSums(reads: readonly Success[], { calls, initial }: Additions, lastReads: readonly Success[]) {
  const anomalies = new Map<Success, Anomaly>();
  let certain = initial;
  const possible: Pair[] = [];
  let lastingCount = 0;
  for (const { read, acknowledged, indeterminate, concurrent } of updatesByRead(reads, calls)) {
    possible.length = lastingCount;
    lastingCount += indeterminate.length;
    for (const addition of [...indeterminate, ...concurrent]) {
      possible.push(addition);
    }
    // `acknowledged` has only the additions that became certain since the previous read.
    certain = acknowledged.map(amountOf).reduce(addExact, certain);
    const max = lastReads.includes(read) ? maxSums.finalRead : maxSums.otherRead;

    // Adding 0 turns a small bigint into a number. The sums are normalized in the same way, which
    // matters because a Set treats 5n and 5 as different.
    const found = addExact(countOf(read), 0);
    const sums = enumerateSums(addExact(certain, 0), possible, { target: found, max });
    // The order of floating-point additions changes their sum slightly, so only integers are
    // compared exactly.
    if (sums.has(found) || sums.size > max || ![...sums].every(isInteger)) {
      continue;
    }

    const { index } = read.completion;
    const observed = `A read returned ${found} (operation #${index})`;
    const shortfall = `no subset of ${plural(possible.length, 'other addition')} makes up the difference`;
    const sentence = `${observed}, but ${certain} had definitely been added, and ${shortfall}.`;
    anomalies.set(read, {
      kind: 'impossible-sum',
      sentence,
      operations: [index],
      premises: { certain, possible: possible.length },
    });
  }
  return anomalies;
}

/**
 * Returns the sums of `base` and each subset of the additions. Stops early once `target` is among
 * the sums, or there are more than `max` of them.
 */
function enumerateSums(
  base: Numeric,
  additions: readonly Pair[],
  { target, max }: { readonly target: Numeric; readonly max: number },
): Set<Numeric> {
  const sums = new Set([base]);
  for (const addition of additions) {
    if (sums.has(target) || sums.size > max) {
      break;
    }
    for (const sum of [...sums]) {
      sums.add(addExact(sum, amountOf(addition)));
    }
  }
  return sums;
}

/** Returns the amount of an addition. `Additions` has already checked that it is a number. */
function amountOf({ invocation }: Pair): Numeric {
  return invocation.value as Numeric;
}

interface Bounds {
  readonly lower: Numeric;
  readonly upper: Numeric;
  /** The sum of the additions that definitely took effect before the read began. */
  readonly certain: Numeric;
  /** The sums of the positive and of the negative additions that the read may include. */
  readonly possibleIncrements: Numeric;
  readonly possibleDecrements: Numeric;
}

/**
 * A `fresh` read must include the additions acknowledged before it began. A `stale` one need not.
 */
type Freshness = 'fresh' | 'stale';

/** A counter's additions, with running totals for each point in the history. */
class Additions {
  readonly calls: readonly Pair[];
  readonly initial: Numeric;
  readonly acknowledgedCount: number;
  readonly #acknowledged: RunningSums;
  /** All additions that did not fail, counted from their invocations. */
  readonly #invoked: RunningSums;
  readonly #failed: Addition[] = [];
  readonly #failedSums: RunningSums;

  constructor(calls: readonly Pair[], initial: Numeric) {
    const acknowledged: Addition[] = [];
    const invoked: Addition[] = [];
    for (const pair of calls) {
      const { invocation, completion } = pair;
      const amount = invocation.value;
      if (!isNumeric(amount)) {
        throw malformedError(invocation, 'the value of an addition must be a number');
      }
      if (isOk(pair) && returnsSum(pair)) {
        throw returnedSumError(pair.completion);
      }

      if (completion?.type === 'fail') {
        this.#failed.push({ index: completion.index, amount });
      } else {
        invoked.push({ index: invocation.index, amount });
      }
      if (completion?.type === 'ok') {
        acknowledged.push({ index: completion.index, amount });
      }
    }

    this.calls = calls;
    this.initial = initial;
    this.acknowledgedCount = acknowledged.length;
    this.#acknowledged = runningSums(acknowledged);
    this.#invoked = runningSums(invoked);
    this.#failedSums = runningSums(this.#failed.sort((a, b) => a.index - b.index));
  }

  get hasDecrements(): boolean {
    return this.#invoked.decrementsBefore(Number.POSITIVE_INFINITY) !== 0;
  }

  /**
   * Returns the range of values that a read may return. The lower bound counts the certain
   * increments and all possible decrements. The upper bound counts all possible increments and the
   * certain decrements.
   */
  bounds({ invocation, completion }: Success, freshness: Freshness): Bounds {
    const certainIncrements = freshness === 'stale' ? 0 : this.#acknowledged.incrementsBefore(invocation.index);
    const certainDecrements = freshness === 'stale' ? 0 : this.#acknowledged.decrementsBefore(invocation.index);
    const possibleDecrements = this.#invoked.decrementsBefore(completion.index);
    const possibleIncrements = this.#invoked.incrementsBefore(completion.index);
    return {
      lower: addExact(this.initial, addExact(certainIncrements, possibleDecrements)),
      upper: addExact(this.initial, addExact(possibleIncrements, certainDecrements)),
      certain: addExact(certainIncrements, certainDecrements),
      possibleIncrements,
      possibleDecrements,
    };
  }

  /**
   * Tests whether failed additions explain a read that is out of bounds. If the read would be
   * within its bounds had they taken effect, returns the history index of the last failed addition.
   */
  explainByFailure(read: Success, { lower, upper }: Bounds): number | undefined {
    const found = countOf(read);
    const { index } = read.completion;
    const highest = addExact(upper, this.#failedSums.incrementsBefore(index));
    const lowest = addExact(lower, this.#failedSums.decrementsBefore(index));
    const count = binarySearch(0, this.#failed.length, (i) => this.#failed[i]!.index >= index);
    return found >= lowest && found <= highest ? this.#failed[count - 1]?.index : undefined;
  }
}

function returnedSumError(completion: Operation): RejectedOperationError {
  return new RejectedOperationError(
    completion,
    'this checker only checks reads, but the addition returned the new value',
    'Use --model counter, which checks both.',
  );
}

interface Addition {
  readonly index: number;
  readonly amount: Numeric;
}

interface RunningSums {
  incrementsBefore(index: number): Numeric;
  decrementsBefore(index: number): Numeric;
}

function runningSums(additions: readonly Addition[]): RunningSums {
  return {
    incrementsBefore: runningSum(additions.filter(({ amount }) => amount >= 0)),
    decrementsBefore: runningSum(additions.filter(({ amount }) => amount < 0)),
  };
}

/** Returns a function that gives the sum of all amounts added before a history index. */
function runningSum(additions: readonly Addition[]): (index: number) => Numeric {
  const sorted = additions.toSorted((a, b) => a.index - b.index);
  const sums: Numeric[] = [0];
  for (const { amount } of sorted) {
    sums.push(addExact(sums.at(-1)!, amount));
  }
  return (index) => {
    const countBefore = binarySearch(0, sorted.length, (entry) => sorted[entry]!.index >= index);
    return sums[countBefore]!;
  };
}

function checkBounds(read: Success, additions: Additions, freshness: Freshness): Anomaly | undefined {
  const found = countOf(read);
  const bounds = additions.bounds(read, freshness);
  const { lower, upper, certain, possibleIncrements, possibleDecrements } = bounds;
  if (found >= lower && found <= upper) {
    return undefined;
  }

  const { invocation, completion } = read;
  const isTooHigh = found > upper;
  const limit = isTooHigh
    ? `at most ${upper} was possible, because no more had been requested before it ended`
    : `at least ${lower} was expected, because ${certain} had definitely been added before it began`;

  const failedIndex = additions.explainByFailure(read, bounds);
  let explanation = 'An acknowledged addition is missing.';
  if (failedIndex !== undefined) {
    explanation = 'The read includes an addition that had failed.';
  } else if (additions.hasDecrements) {
    explanation = 'An addition is missing, or was counted twice.';
  } else if (isTooHigh) {
    explanation = 'An addition was counted twice, or had not been requested.';
  }

  return {
    kind: 'out-of-bounds',
    sentence: `A read returned ${found} (operation #${completion.index}), but ${limit}. ${explanation}`,
    operations: sortedIndices(invocation.index, completion.index, failedIndex ?? completion.index),
    details: { found, lower, upper, missing: isTooHigh ? undefined : Number(lower) - Number(found) },
    // Without the additions that could explain it, even a correct read would be out of bounds.
    premises: isTooHigh ? { possibleIncrements } : { possibleDecrements },
  };
}
