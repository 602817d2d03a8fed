import { UsageError } from '../../base/errors.ts';
import { analyzeHistory, analyzeStream } from '../../checker/analyze.ts';
import { describeValueOrigin, dropPreexistingValues } from '../../checker/partial.ts';
import { pluralize, type Results } from '../../checker/verdict.ts';
import { UnknownOperationError } from '../../checker/vocabulary.ts';
import type { Operation } from '../../history/operation.ts';
import {
  checkerOfWrites,
  checkersFor,
  checkersKnowing,
  type JudgeRequest,
  nameAskedFor,
  transactionChecker,
} from './named-checkers.ts';

/** Judges a history, which need not belong to a stored run. Transactions are streamed to their checker to save memory. */
export function judgeHistory(history: Iterable<Operation>, request: JudgeRequest): Results {
  try {
    if (request.partial !== true) return judged(history, request);
    const { operations, changedCount: older } = dropPreexistingValues([...history]);
    const results = judged(operations, request);
    if (older === 0) return results;
    const what = `${pluralize(older, 'operation')} returned values that were not written in this file; these values were not judged.`;
    return { ...results, summary: `${results.summary} ${what}`, stats: { ...results.stats, older } };
  } catch (thrown) {
    throw thrown instanceof UnknownOperationError ? thrown.with(checkersKnowing(thrown.f)) : thrown;
  }
}

function judged(history: Iterable<Operation>, request: JudgeRequest): Results {
  const asked = nameAskedFor(request);
  const source = history[Symbol.iterator]();
  const seen: Operation[] = [];
  const shown = checkerOfWrites(transactionsAtFirst(source, seen));
  const name = asked ?? shown;
  const whole = joined(seen, source);
  const checker = shown === undefined || name === undefined ? undefined : transactionChecker(name, request);
  if (name !== undefined && checker !== undefined) {
    return analyzeStream(withoutKeys(whole), name, checker);
  }
  const operations = [...whole];
  return withOrigin(analyzeHistory(operations, checkersFor(operations, request)), request, operations);
}

/** Finds the first anomaly about a value that was never written, and appends a hint about where that value may have come from. */
function withOrigin(results: Results, { initial, partial }: JudgeRequest, history: readonly Operation[]): Results {
  const first = results.anomalies.find(({ kind }) => unexplainedKinds.includes(kind));
  if (first === undefined || initial !== undefined || partial === true) return results;
  const origin = describeValueOrigin(history, first.operations);
  const sentence = `${first.sentence} ${origin}`.trim();
  return { ...results, anomalies: results.anomalies.map((each) => (each === first ? { ...each, sentence } : each)) };
}

const unexplainedKinds: readonly string[] = ['thin-air-read', 'garbage-read', 'unexpected', 'out-of-bounds'];

/**
 * Yields the leading part of a history that consists only of nemesis operations and transactions without a `key`. Every operation taken from `source`
 * is also appended to `seen`, including the first one that does not qualify, so that the caller can still process the whole history.
 */
function* transactionsAtFirst(source: Iterator<Operation>, seen: Operation[]): Generator<Operation> {
  for (let step = source.next(); !step.done; step = source.next()) {
    const { process, f, key } = step.value;
    seen.push(step.value);
    if (process !== 'nemesis' && (f !== 'txn' || key !== undefined)) return;
    yield step.value;
  }
}

function* joined(seen: readonly Operation[], rest: Iterator<Operation>): Generator<Operation> {
  yield* seen;
  yield* { [Symbol.iterator]: () => rest };
}

/**
 * Passes a history through, but throws a UsageError at the first client operation that has a `key`. A history with keys must be split and judged per
 * key. That is no longer possible here: the first transactions had no key, so they are already being streamed to a single checker.
 */
function* withoutKeys(history: Iterable<Operation>): Generator<Operation> {
  for (const operation of history) {
    const { index, process, key } = operation;
    if (key !== undefined && process !== 'nemesis') {
      const found = `operation ${index} has the key ${JSON.stringify(key)}, but transactions before it have none`;
      throw new UsageError('bad-history', found, { remedy: 'Give all transactions a key, or none.' });
    }
    yield operation;
  }
}
