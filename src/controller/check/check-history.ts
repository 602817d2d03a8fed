import { UsageError } from '../../base/errors.ts';
import { plural } from '../../base/format.ts';
import { isRecord } from '../../base/value-checks.ts';
import { analyzeHistory, analyzeStream } from '../../checker/analyze.ts';
import { describeValueOrigin, dropPreexistingValues } from '../../checker/partial.ts';
import type { Results } from '../../checker/verdict.ts';
import { UnknownOperationError } from '../../checker/vocabulary.ts';
import type { Operation } from '../../history/operation.ts';
import type { CheckerOptions } from './checker-options.ts';
import { inferChecker, inferFromWrites, inferModel } from './infer-checker.ts';
import {
  flagsSupporting,
  getChecker,
  linearizability,
  rejectUnsupportedOptions,
  requestedChecker,
} from './named-checkers.ts';

/**
 * Checks a history, which need not belong to a stored run. Transactions are streamed to their
 * checker to save memory.
 */
export function checkHistory(history: Iterable<Operation>, request: CheckerOptions): Results {
  try {
    if (request.partial !== true) {
      return runChecker(history, request);
    }

    const { operations, changedCount: preexistingCount } = dropPreexistingValues([...history]);
    const results = runChecker(operations, request);
    if (preexistingCount === 0) {
      return results;
    }
    const note = `${plural(preexistingCount, 'operation')} returned values that were not written in this file; these values were not checked.`;
    return { ...results, summary: `${results.summary} ${note}`, stats: { ...results.stats, older: preexistingCount } };
  } catch (thrown) {
    throw thrown instanceof UnknownOperationError ? thrown.with(flagsSupporting(thrown.f)) : thrown;
  }
}

function runChecker(history: Iterable<Operation>, request: CheckerOptions): Results {
  let checker = requestedChecker(request);

  // Read only up to the first write, to see whether these are transactions that can be streamed.
  const source = history[Symbol.iterator]();
  const consumed: Operation[] = [];
  const transactionCheckerName = inferFromWrites(leadingTransactions(source, consumed));
  const fullHistory = concat(consumed, source);
  if (transactionCheckerName !== undefined) {
    checker ??= getChecker(transactionCheckerName);
    if (checker.streamChecker !== undefined) {
      rejectUnsupportedOptions(checker, request);
      return analyzeStream(rejectKeys(fullHistory), checker.name, checker.streamChecker(request));
    }
  }

  const operations = [...fullHistory];
  checker ??= getChecker(inferChecker(operations));
  const needsModel = checker === linearizability && request.model === undefined;
  const options = needsModel ? { ...request, model: inferModel(operations).name } : request;
  rejectUnsupportedOptions(checker, options);
  const results = analyzeHistory(operations, { [checker.name]: checker.checker(options) });
  const explained = withOriginHint(results, request, operations);
  return checker === linearizability ? withNestedKeyWarning(explained, operations) : explained;
}

/**
 * A value such as `{"k":"x","v":1}` may be a document, or may hide the key. Only the user knows,
 * and in the second case the calls on all keys were checked as if they had one.
 */
function withNestedKeyWarning(results: Results, history: readonly Operation[]): Results {
  const calls = history.filter(({ process }) => process !== 'nemesis');
  const mayHideKeys = calls.every(({ key }) => key === undefined) && calls.some(({ value }) => isRecord(value));
  if (results.valid !== false || !mayHideKeys) {
    return results;
  }

  const warning =
    'no operation has a key, and objects were compared as whole values; if they contain the key or the result, name its field, as in `--rename value.k=key,value.v=value`';
  return { ...results, warnings: [...(results.warnings ?? []), warning] };
}

/**
 * Finds the first anomaly about a value that was never written, and appends a hint about where that
 * value may have come from.
 */
function withOriginHint(
  results: Results,
  { initial, partial }: CheckerOptions,
  history: readonly Operation[],
): Results {
  const first = results.anomalies.find(({ kind }) => unwrittenValueKinds.includes(kind));
  if (first === undefined || initial !== undefined || partial === true) {
    return results;
  }

  const origin = describeValueOrigin(history, first.operations);
  const sentence = `${first.sentence} ${origin}`.trim();
  return {
    ...results,
    anomalies: results.anomalies.map((anomaly) => (anomaly === first ? { ...anomaly, sentence } : anomaly)),
  };
}

const unwrittenValueKinds: readonly string[] = ['thin-air-read', 'garbage-read', 'unexpected', 'out-of-bounds'];

/**
 * Yields the leading part of a history that consists only of nemesis operations and transactions
 * without a `key`. Every operation taken from `source` is also appended to `consumed`, including
 * the first one that does not qualify, so that the caller can still process the whole history.
 */
function* leadingTransactions(source: Iterator<Operation>, consumed: Operation[]): Generator<Operation> {
  for (let step = source.next(); !step.done; step = source.next()) {
    const { process, f, key } = step.value;
    consumed.push(step.value);
    if (process !== 'nemesis' && (f !== 'txn' || key !== undefined)) {
      return;
    }
    yield step.value;
  }
}

function* concat(consumed: readonly Operation[], rest: Iterator<Operation>): Generator<Operation> {
  yield* consumed;
  yield* { [Symbol.iterator]: () => rest };
}

/**
 * Passes a history through, but throws a UsageError at the first client operation that has a `key`.
 * A history with keys must be split and checked per key. That is no longer possible here: the first
 * transactions had no key, so they are already being streamed to a single checker.
 */
function* rejectKeys(history: Iterable<Operation>): Generator<Operation> {
  for (const operation of history) {
    const { index, process, key } = operation;
    if (key !== undefined && process !== 'nemesis') {
      const message = `operation ${index} has the key ${JSON.stringify(key)}, but earlier transactions have none`;
      throw new UsageError('bad-history', message, { remedy: 'Give all transactions a key, or none.' });
    }
    yield operation;
  }
}
