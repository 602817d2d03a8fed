import { isRecord } from '../../base/value-checks.ts';
import { analyzeHistory, analyzeStream } from '../../checker/analyze.ts';
import { allowingForContinuation } from '../../checker/partial.ts';
import type { Results } from '../../checker/verdict.ts';
import { UnknownOperationError } from '../../checker/vocabulary.ts';
import type { Operation } from '../../history/operation.ts';
import type { CheckerOptions } from './checker-options.ts';
import { checkerShownBy, inferChecker, inferModel } from './infer-checker.ts';
import {
  flagsSupporting,
  getChecker,
  linearizability,
  rejectUnsupportedOptions,
  requestedChecker,
} from './named-checkers.ts';
import { withOriginHint } from './origin-hint.ts';

/**
 * Checks a history, which need not belong to a stored run. To save memory, the checkers of ordered
 * logs and of transactions get the operations one at a time, instead of in an array.
 */
export function checkHistory(history: Iterable<Operation>, request: CheckerOptions): Results {
  try {
    return runChecker(history, request);
  } catch (thrown) {
    // If the checker does not know an operation, suggest the flags that select a checker that does.
    throw thrown instanceof UnknownOperationError ? thrown.with(flagsSupporting(thrown.f)) : thrown;
  }
}

function runChecker(history: Iterable<Operation>, request: CheckerOptions): Results {
  const requested = requestedChecker(request);
  const { shown, head, whole } = lookAhead(history);
  const checker = requested ?? shown ?? getChecker(inferChecker(head));

  const streamChecker = shown && checker.streamChecker?.(request, head);
  if (streamChecker !== undefined) {
    rejectUnsupportedOptions(checker, request);
    return analyzeStream(whole, checker.name, (stream) => allowingForContinuation(streamChecker(stream), request));
  }

  const operations = [...whole];
  const needsModel = checker === linearizability && request.model === undefined;
  const options = needsModel ? { ...request, model: inferModel(operations).name } : request;
  rejectUnsupportedOptions(checker, options);
  const check = checker.checker(options);
  const results = analyzeHistory(operations, {
    [checker.name]: (all) => allowingForContinuation(check(all), request),
  });
  const explained = withOriginHint(results, checker, options, operations);
  return checker === linearizability ? withNestedKeyWarning(explained, operations) : explained;
}

/**
 * Adds a warning to an invalid result if the keys may be nested in the values, as in
 * `{"k":"x","v":1}`. Operations on different keys would then have been checked as one register.
 */
function withNestedKeyWarning(results: Results, history: readonly Operation[]): Results {
  const calls = history.filter(({ process }) => process !== 'nemesis');
  const mayHideKeys = calls.every(({ key }) => key === undefined) && calls.some(({ value }) => isRecord(value));
  if (results.valid !== false || !mayHideKeys) {
    return results;
  }

  const sentence =
    'no operation has a key, and objects were compared as whole values; if they contain the key or the result, name its field, as in `--rename value.k=key,value.v=value`';
  return { ...results, warnings: [{ kind: 'behaviour', sentence }] };
}

/**
 * Reads a history until a single operation reveals which checker applies, or else to its end.
 * `shown` is that checker, or undefined if no operation revealed one. `head` has the operations
 * read so far. `whole` yields the entire history, including `head`, and may be iterated only once.
 */
function lookAhead(history: Iterable<Operation>) {
  const source = history[Symbol.iterator]();
  const head: Operation[] = [];
  for (let step = source.next(); !step.done; step = source.next()) {
    head.push(step.value);
    const shown = checkerShownBy(step.value);
    if (shown !== undefined) {
      return { shown: getChecker(shown), head, whole: concat(head, source) };
    }
  }
  return { shown: undefined, head, whole: head };
}

function* concat(head: readonly Operation[], rest: Iterator<Operation>): Generator<Operation> {
  yield* head;
  yield* { [Symbol.iterator]: () => rest };
}
