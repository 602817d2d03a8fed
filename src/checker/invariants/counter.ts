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
export function checkCounter(history: readonly Operation[], { initial, eventual }: CounterOptions = {}): CheckerResult {
  const calls = validatedCalls(history, counterVocabulary);
  const first = initial ?? 0;
  if (!isNumeric(first)) {
    throw badInitialError('a number');
  }
  const additions = indexAdditions(filterCalls(calls, 'add'), first);
  const attempts = filterCalls(calls, 'read');
  const isEventual = eventual ?? attempts.some(isMarkedFinal);
  const reads = attempts.filter(isOk);
  const findings = new AnomalyCollector();
  const convergence = new Convergence(history, attempts, findings, { linearizable: !isEventual });
  const { reads: finals, last } = convergence;
  const impossible = impossibleSums(isEventual ? finals : reads, filterCalls(calls, 'add'), first, last);
  const problemOf = (read: Success, mayBeStale = false): Anomaly | undefined => {
    const found = countOf(read);
    const bounds = additions.boundsOf(read, mayBeStale);
    if (found >= bounds.lower && found <= bounds.upper) {
      return mayBeStale ? undefined : impossible.get(read);
    }
    return outOfBounds(read, found, bounds, additions, additions.explainByFailedAdds(read, found, bounds));
  };
  const isComplete = (read: Success): boolean => problemOf(read) === undefined;
  const boundWidths: Numeric[] = [];
  for (const read of reads) {
    const { lower, upper } = additions.boundsOf(read, isEventual && !last.includes(read));
    boundWidths.push(addExact(upper, -lower));
    const problem = problemOf(read, isEventual);
    if (problem === undefined) {
      continue;
    }
    if (last.includes(read) && countOf(read) < lower) {
      convergence.missing++;
    }
    const isLate = last.length > 0 && countOf(read) < lower && last.every(isComplete);
    const late = isLate ? ' The final reads include all additions, so this read may only be stale.' : '';
    findings.add(problem.kind, read.completion.index, () => ({ ...problem, sentence: `${problem.sentence}${late}` }));
  }
  if (findings.total === 0) {
    convergence.checkStates(problemOf, (read) => `${countOf(read)}`);
  }
  const stats = {
    additions: additions.count,
    acknowledged: additions.acknowledged,
    reads: reads.length,
    widest: maxOf(boundWidths),
    ...findings.counts(),
  };
  return convergence.verdict(stats, isComplete, () => {
    if (isEventual) {
      if (last.length === 0) {
        return ['unknown', 'no final read succeeded, and other reads may be stale'];
      }
      const subject = last.length === 1 ? 'the final read has' : `all ${last.length} final reads have`;
      return [true, `${subject} all additions; ${reads.length - last.length} earlier reads may have been stale`];
    }
    if (reads.length > 0) {
      const subject = reads.length === 1 ? 'the only read lies' : `all ${reads.length} reads lie`;
      return [true, `${subject} within the expected bounds`];
    }
    if (additions.acknowledged === 0) {
      return ['unknown', 'no operation on the counter succeeded'];
    }
    const added = `${plural(additions.acknowledged, 'addition')} were acknowledged`;
    return [true, `the counter was never read, so no bound was violated; ${added}`];
  });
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
function impossibleSums(reads: readonly Success[], calls: readonly Pair[], initial: Numeric, last: readonly Success[]) {
  const anomalies = new Map<Success, Anomaly>();
  const amountOf = ({ invocation }: Pair) => invocation.value as Numeric;
  let certain = initial;
  for (const { read, acknowledged, possible } of updatesByRead(reads, calls)) {
    certain = acknowledged.map(amountOf).reduce(addExact, certain);
    const max = last.includes(read) ? maxSums.finalRead : maxSums.otherRead;
    const found = addExact(countOf(read), 0);
    const sums = new Set([addExact(certain, 0)]);
    for (const addition of possible) {
      if (sums.has(found) || sums.size > max) {
        break;
      }
      for (const sum of [...sums]) {
        sums.add(addExact(sum, amountOf(addition)));
      }
    }
    // The order of floating-point additions changes their sum slightly, so only integers are
    // compared exactly.
    if (sums.has(found) || sums.size > max || ![...sums].every(isInteger)) {
      continue;
    }
    const { index } = read.completion;
    const sentence = `A read returned ${found} (operation #${index}), but ${certain} had definitely been added, and no subset of ${plural(possible.length, 'other addition')} makes up the difference.`;
    anomalies.set(read, { kind: 'impossible-sum', sentence, operations: [index] });
  }
  return anomalies;
}

interface Bounds {
  readonly lower: Numeric;
  readonly upper: Numeric;
  /** The sum of the additions that definitely took effect before the read began. */
  readonly certain: Numeric;
}

/** A counter's additions, with running totals for each point in the history. */
interface Additions {
  readonly count: number;
  readonly acknowledged: number;
  /** Whether any of the added amounts was negative. */
  readonly subtracts: boolean;
  /**
   * Returns the lowest and highest values that a read may return. If `mayBeStale` is set, the read
   * is allowed to miss acknowledged additions.
   */
  boundsOf(read: Success, mayBeStale: boolean): Bounds;
  /**
   * Checks whether an out-of-bounds read would be in bounds if earlier additions that were reported
   * as failed had taken effect after all. If so, returns the history index of the last failed
   * addition, as a one-element list to cite in the report. Otherwise returns an empty list.
   */
  explainByFailedAdds(read: Success, found: Numeric, bounds: Bounds): readonly number[];
}

function indexAdditions(calls: readonly Pair[], initial: Numeric): Additions {
  const certain: Addition[] = [];
  const possible: Addition[] = [];
  const failed: Addition[] = [];
  for (const pair of calls) {
    const { invocation, completion } = pair;
    const amount = invocation.value;
    if (!isNumeric(amount)) {
      throw malformedError(invocation, 'the value of an addition must be a number');
    }
    if (completion?.type === 'fail') {
      failed.push({ index: completion.index, amount });
    } else {
      possible.push({ index: invocation.index, amount });
    }
    if (completion?.type !== 'ok') {
      continue;
    }
    if (returnsSum(pair)) {
      throw returnedSumError(completion);
    }
    certain.push({ index: completion.index, amount });
  }
  const bySign = (additions: readonly Addition[]) => ({
    up: runningSum(additions.filter(({ amount }) => amount >= 0)),
    down: runningSum(additions.filter(({ amount }) => amount < 0)),
  });
  const acknowledged = bySign(certain);
  const invoked = bySign(possible);
  return {
    count: calls.length,
    acknowledged: certain.length,
    subtracts: invoked.down(Number.POSITIVE_INFINITY) !== 0,
    boundsOf({ invocation, completion }, mayBeStale) {
      const ackedIncrements = mayBeStale ? 0 : acknowledged.up(invocation.index);
      const ackedDecrements = mayBeStale ? 0 : acknowledged.down(invocation.index);
      return {
        lower: addExact(initial, addExact(ackedIncrements, invoked.down(completion.index))),
        upper: addExact(initial, addExact(invoked.up(completion.index), ackedDecrements)),
        certain: addExact(ackedIncrements, ackedDecrements),
      };
    },
    explainByFailedAdds({ completion }, found, { lower, upper }) {
      const before = failed.filter(({ index }) => index < completion.index);
      const highest = before.reduce((sum, { amount }) => (amount > 0 ? addExact(sum, amount) : sum), upper);
      const lowest = before.reduce((sum, { amount }) => (amount < 0 ? addExact(sum, amount) : sum), lower);
      return found >= lowest && found <= highest ? before.slice(-1).map(({ index }) => index) : [];
    },
  };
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

/** Returns a function that gives the sum of all amounts added before a history index. */
function runningSum(additions: readonly Addition[]): (index: number) => Numeric {
  const sorted = additions.toSorted((a, b) => a.index - b.index);
  const sums: Numeric[] = [0];
  for (const { amount } of sorted) {
    sums.push(addExact(sums.at(-1) ?? 0, amount));
  }
  return (index) => sums[binarySearch(0, sorted.length, (entry) => (sorted[entry]?.index ?? 0) >= index)] ?? 0;
}

function outOfBounds(
  { invocation, completion }: Success,
  found: Numeric,
  { lower, upper, certain }: Bounds,
  { subtracts }: Additions,
  failed: readonly number[],
) {
  const isTooHigh = found > upper;
  const limit = isTooHigh
    ? `at most ${upper} was possible, because no more had been requested before it ended`
    : `at least ${lower} was expected, because ${certain} had definitely been added before it began (operation #${invocation.index})`;
  const explanation =
    failed.length > 0
      ? 'The read includes an addition that had failed.'
      : subtracts
        ? 'An addition is missing, or was counted twice.'
        : isTooHigh
          ? 'An addition was counted twice, or was never requested.'
          : 'An acknowledged addition is missing.';
  return {
    kind: 'out-of-bounds',
    sentence: `A read returned ${found} (operation #${completion.index}), but ${limit}. ${explanation}`,
    operations: sortedIndices(invocation.index, completion.index, ...failed),
    details: { found, lower, upper, ...(found < lower ? { missing: Number(lower) - Number(found) } : {}) },
  };
}
