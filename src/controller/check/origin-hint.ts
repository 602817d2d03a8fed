// Tells users of `check` how an unexplained value may have got into their history.

import { stringify } from '../../base/stringify.ts';
import { getModel } from '../../checker/linearizability/check.ts';
import { swapNumericType } from '../../checker/linearizability/values.ts';
import type { Anomaly, Results } from '../../checker/verdict.ts';
import { clientPairs, type Operation, writtenValue } from '../../history/operation.ts';
import type { CheckerOptions } from './checker-options.ts';
import { linearizability, type NamedChecker, supportsOption } from './named-checkers.ts';

const unexplainedValueKinds: readonly string[] = ['thin-air-read', 'garbage-read', 'unexpected', 'out-of-bounds'];

/**
 * Appends a hint to the first anomaly that another initial state may explain. The hint says that
 * the value was written with another type (5 versus "5"), or else suggests the options that the
 * checker has for that state. The checkers of transactions give their own hints.
 */
export function withOriginHint(
  results: Results,
  checker: NamedChecker,
  request: CheckerOptions,
  history: readonly Operation[],
): Results {
  const first = results.anomalies.find(
    (anomaly) =>
      unexplainedValueKinds.includes(anomaly.kind) ||
      (checker === linearizability && restsOnInitialState(anomaly, request.model!)),
  );
  if (first === undefined || checker.streamChecker !== undefined) {
    return results;
  }

  const hint = describeOtherType(history, first) ?? suggestOptions(checker, request);
  const sentence = `${first.sentence} ${hint}`.trim();
  return {
    ...results,
    anomalies: results.anomalies.map((anomaly) => (anomaly === first ? { ...anomaly, sentence } : anomaly)),
  };
}

/** A counterexample starts from `anyState` unless it needs the initial state. */
function restsOnInitialState({ kind, details }: Anomaly, modelName: string): boolean {
  const { anyState, describeState } = getModel(modelName);
  return kind === 'nonlinearizable' && anyState !== undefined && details?.['from'] !== describeState(anyState);
}

function suggestOptions(checker: NamedChecker, request: CheckerOptions): string {
  if (request.initial !== undefined || request.partial || !supportsOption(checker, request, 'initial')) {
    return '';
  }
  const excerpt = supportsOption(checker, request, 'partial') ? ', or --partial if the file is an excerpt' : '';
  return `If the system held data before the history began, use --initial${excerpt}.`;
}

const readFunctions: readonly string[] = ['read', 'get', 'dequeue', 'drain'];

/** Returns undefined unless the anomaly has a value that was written only with another type. */
function describeOtherType(history: readonly Operation[], { operations }: Anomaly): string | undefined {
  const writes = clientPairs(history)
    .map(({ invocation }) => invocation)
    .filter(({ f }) => !readFunctions.includes(f));
  const written = new Set(writes.map((write) => stringify([write.key, writtenValue(write)])));

  const other = operations
    .flatMap((index) => history[index] ?? [])
    .filter(({ type, f }) => type === 'ok' && readFunctions.includes(f))
    .flatMap(({ key, value }) => {
      const isWritten = (element: unknown): boolean => written.has(stringify([key, element]));
      const unwritten = [value].flat().filter((element) => !isWritten(element));
      return unwritten.map(swapNumericType).filter((element) => element !== undefined && isWritten(element));
    })
    .at(0);
  return other === undefined
    ? undefined
    : `But ${other} was written as a ${typeof other === 'string' ? 'string' : 'number'}.`;
}
