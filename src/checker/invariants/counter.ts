import { smallest } from '../../base/binary-search.ts';
import { type Operation, type Pair, RefusedOperation } from '../../history/operation.ts';
import { type Anomaly, type CheckerResult, citing, counted, Findings } from '../verdict.ts';
import { callsOf, type Vocabulary } from '../vocabulary.ts';
import { Convergence, type ConvergenceOptions } from './convergence.ts';
import {
  badInitial,
  greatest,
  isMarkedFinal,
  isNumeric,
  isOk,
  isWhole,
  malformed,
  type Numeric,
  named,
  operationOutcome,
  plus,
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
 * Checks a counter workload with `read` and `add` operations. Amounts may be negative. A read must include every addition acknowledged before it
 * began. It may include any other addition that was invoked before it ended and did not fail. A read outside the resulting range is `out-of-bounds`.
 * A read within the range that no choice of those additions adds up to is `impossible-sum`. The verdict is `unknown` if no operation succeeded.
 *
 * The counter is eventually consistent if `eventual` is set, or if any reads are marked as final, as in Maelstrom. In that case, only the last final
 * read of each node must include all acknowledged additions, and the verdict is `unknown` if no final read succeeded.
 */
export function checkCounter(history: readonly Operation[], { initial, eventual }: CounterOptions = {}): CheckerResult {
  const calls = callsOf(history, counterVocabulary);
  const first = initial ?? 0;
  if (!isNumeric(first)) throw badInitial('a number');
  const additions = additionsOf(named(calls, 'add'), first);
  const attempts = named(calls, 'read');
  const isEventual = eventual ?? attempts.some(isMarkedFinal);
  const reads = attempts.filter(isOk);
  const findings = new Findings();
  const convergence = new Convergence(history, attempts, findings, { linearizable: !isEventual });
  const { reads: finals, last } = convergence;
  const impossible = impossibleSums(isEventual ? finals : reads, named(calls, 'add'), first, last);
  const problemOf = (read: Success, isBehind = false): Anomaly | undefined => {
    const [found, bounds] = [countOf(read), additions.boundsOf(read, isBehind)];
    if (found >= bounds.lower && found <= bounds.upper) return isBehind ? undefined : impossible.get(read);
    return outOfBounds(read, found, bounds, additions, additions.failedBehind(read, found, bounds));
  };
  const isComplete = (read: Success): boolean => problemOf(read) === undefined;
  const widths: Numeric[] = [];
  for (const read of reads) {
    const { lower, upper } = additions.boundsOf(read, isEventual && !last.includes(read));
    widths.push(plus(upper, -lower));
    const problem = problemOf(read, isEventual);
    if (problem === undefined) continue;
    if (last.includes(read) && countOf(read) < lower) convergence.missing++;
    const isLate = last.length > 0 && countOf(read) < lower && last.every(isComplete);
    const late = isLate ? ' The final reads are complete, so it may have been late, not lost.' : '';
    findings.add(problem.kind, () => ({ ...problem, sentence: `${problem.sentence}${late}` }));
  }
  if (findings.total === 0) convergence.checkStates(problemOf, (read) => `${countOf(read)}`);
  const stats = {
    additions: additions.count,
    acknowledged: additions.acknowledged,
    reads: reads.length,
    widest: greatest(widths),
    ...findings.counts(),
  };
  return convergence.verdict(stats, isComplete, () => {
    if (isEventual) {
      if (last.length === 0) return ['unknown', 'no final read succeeded, and other reads may be stale'];
      const what = last.length === 1 ? 'the final read has' : `all ${last.length} final reads have`;
      return [true, `${what} all that was added; ${reads.length - last.length} before them may have been behind`];
    }
    if (reads.length > 0) {
      const what = reads.length === 1 ? 'the one read lies' : `all ${reads.length} reads lie`;
      return [true, `${what} within what had been added by then`];
    }
    if (additions.acknowledged === 0) return ['unknown', 'no operation on the counter succeeded'];
    const added = `${counted(additions.acknowledged, 'addition')} were acknowledged`;
    return [true, `the counter was never read, so no bound was broken; ${added}`];
  });
}

function countOf({ completion }: Success): Numeric {
  // Null counts as 0, because in many stores the counter does not exist before the first addition.
  const found = completion.value === null ? 0 : completion.value;
  if (!isNumeric(found)) throw malformed(completion, 'the value of a read must be a number');
  return found;
}

/** The maximum number of possible sums that are enumerated for a read. Beyond it, the read only has to lie within its bounds. */
const maxSums = { ofLastRead: 65_536, ofOtherRead: 32 };

/** Returns an anomaly for each read whose value is not the sum of the acknowledged additions and some of the others. */
function impossibleSums(reads: readonly Success[], calls: readonly Pair[], initial: Numeric, last: readonly Success[]) {
  const anomalies = new Map<Success, Anomaly>();
  const amountOf = ({ invocation }: Pair) => invocation.value as Numeric;
  let certain = initial;
  for (const { read, acknowledged, possible } of updatesByRead(reads, calls)) {
    certain = acknowledged.map(amountOf).reduce(plus, certain);
    const max = last.includes(read) ? maxSums.ofLastRead : maxSums.ofOtherRead;
    const found = plus(countOf(read), 0);
    const sums = new Set([plus(certain, 0)]);
    for (const addition of possible) {
      if (sums.has(found) || sums.size > max) break;
      for (const sum of [...sums]) sums.add(plus(sum, amountOf(addition)));
    }
    // The order of floating-point additions changes their sum slightly, so only integers are compared exactly.
    if (sums.has(found) || sums.size > max || ![...sums].every(isWhole)) continue;
    const { index } = read.completion;
    const sentence = `A read returned ${found} (operation ${index}), but ${certain} was certain, and no choice of ${counted(possible.length, 'other addition')} makes up the difference.`;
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
  /** Returns the lowest and highest values that a read may return. If `isBehind` is set, the read is allowed to miss acknowledged additions. */
  boundsOf(read: Success, isBehind: boolean): Bounds;
  /**
   * Checks whether an out-of-bounds read would be in bounds if earlier additions that were reported as failed had taken effect after all. If so,
   * returns the history index of the last failed addition, as a one-element list to cite in the report. Otherwise returns an empty list.
   */
  failedBehind(read: Success, found: Numeric, bounds: Bounds): readonly number[];
}

function additionsOf(calls: readonly Pair[], initial: Numeric): Additions {
  const acknowledged = { up: new RunningSum(), down: new RunningSum() };
  const begun = { up: new RunningSum(), down: new RunningSum() };
  let count = 0;
  let successes = 0;
  const failed: { readonly index: number; readonly amount: Numeric }[] = [];
  for (const pair of calls) {
    const { invocation, completion } = pair;
    const amount = invocation.value;
    if (!isNumeric(amount)) throw malformed(invocation, 'the value of an addition must be a number');
    count++;
    const outcome = operationOutcome(pair);
    if (outcome === 'fail') {
      failed.push({ index: (completion ?? invocation).index, amount });
      continue;
    }
    const side = amount < 0 ? 'down' : 'up';
    begun[side].add(invocation.index, amount);
    if (outcome !== 'ok' || completion === null) continue;
    if (returnsSum(pair)) throw returnedSum(completion);
    successes++;
    acknowledged[side].add(completion.index, amount);
  }
  for (const sum of [acknowledged.up, acknowledged.down, begun.up, begun.down]) sum.seal();
  return {
    count,
    acknowledged: successes,
    subtracts: begun.down.before(Number.POSITIVE_INFINITY) !== 0,
    boundsOf({ invocation, completion }, isBehind) {
      const certainUp = isBehind ? 0 : acknowledged.up.before(invocation.index);
      const certainDown = isBehind ? 0 : acknowledged.down.before(invocation.index);
      return {
        lower: plus(initial, plus(certainUp, begun.down.before(completion.index))),
        upper: plus(initial, plus(begun.up.before(completion.index), certainDown)),
        certain: plus(certainUp, certainDown),
      };
    },
    failedBehind({ completion }, found, { lower, upper }) {
      const before = failed.filter(({ index }) => index < completion.index);
      const highest = before.reduce((sum, { amount }) => (amount > 0 ? plus(sum, amount) : sum), upper);
      const lowest = before.reduce((sum, { amount }) => (amount < 0 ? plus(sum, amount) : sum), lower);
      return found >= lowest && found <= highest ? before.slice(-1).map(({ index }) => index) : [];
    },
  };
}

function returnedSum(completion: Operation): RefusedOperation {
  return new RefusedOperation(
    completion,
    'this checker judges reads only, and the addition returned the new number',
    'Use --checker linearizability --model counter, which judges both.',
  );
}

/** Computes the sum of all amounts added before a given history index. */
class RunningSum {
  #entries: { readonly index: number; readonly amount: Numeric }[] = [];
  #sums: Numeric[] = [];

  add(index: number, amount: Numeric): void {
    this.#entries.push({ index, amount });
  }

  /** Computes the prefix sums. No amounts may be added after this call. */
  seal(): void {
    this.#entries.sort((a, b) => a.index - b.index);
    let sum: Numeric = 0;
    this.#sums = this.#entries.map(({ amount }) => {
      sum = plus(sum, amount);
      return sum;
    });
  }

  before(index: number): Numeric {
    const next = smallest(0, this.#entries.length, (at) => (this.#entries[at]?.index ?? 0) >= index);
    return this.#sums[next - 1] ?? 0;
  }
}

function outOfBounds(
  { invocation, completion }: Success,
  found: Numeric,
  { lower, upper, certain }: Bounds,
  { subtracts }: Additions,
  failed: readonly number[],
) {
  const isTooMuch = found > upper;
  const limit = isTooMuch
    ? `at most ${upper} was possible, because clients had asked for no more before it ended`
    : `at least ${lower} was due, because ${certain} had been added for certain before it began (operation ${invocation.index})`;
  const why =
    failed.length > 0
      ? 'It counts an addition that had failed.'
      : subtracts
        ? 'Something is missing, or was counted twice.'
        : isTooMuch
          ? 'Something was counted twice, or was never added.'
          : 'Something that was added is missing.';
  return {
    kind: 'out-of-bounds',
    sentence: `A read returned ${found} (operation ${completion.index}), but ${limit}. ${why}`,
    operations: citing(invocation.index, completion.index, ...failed),
    details: { found, lower, upper, ...(found < lower ? { missing: Number(lower) - Number(found) } : {}) },
  };
}
