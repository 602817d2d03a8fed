// What the formats say about reads of nil and about failed calls. `checker/meanings.ts` handles
// what they leave open.

import type { Semantics, SequentialModel } from '../../checker/linearizability/model.ts';
import { isOfRun } from '../../checker/meanings.ts';
import type { HistoryFormat } from '../../history/formats/format.ts';
import type { Operation } from '../../history/operation.ts';
import type { CheckerOptions } from './checker-options.ts';

/** Our own formats have no entry: there, the error code of a failure says what it means. */
const failureMeanings: Partial<Record<HistoryFormat, Semantics['failedCas']>> = {
  edn: 'never-happened',
  txt: 'never-happened',
  porcupine: 'value-differed',
};

/** The error codes with which a failed call reports what it saw. */
const observations: ReadonlySet<string> = new Set(['cas-mismatch', 'held', 'empty']);

/** Whether nil may be a result that was not recorded, as Jepsen allows for registers. */
export function isNilOpen(history: readonly Operation[], model: SequentialModel, request: CheckerOptions): boolean {
  const isJepsen = request.format === 'edn' || request.format === 'txt';
  return isJepsen && (request.nilRead ?? model.semantics?.nilRead) === undefined && !isOfRun(history);
}

/**
 * Rewrites the errors of failed calls, so that they mean in our own formats what they mean in the
 * request's format, or according to its `failedCas`. Returns the same objects for other operations.
 */
export function withOwnFailures(history: readonly Operation[], request: CheckerOptions): readonly Operation[] {
  const byFormat = failureMeanings[request.format];
  const meaning = request.failedCas ?? (byFormat === undefined || isOfRun(history) ? undefined : byFormat);
  if (meaning === undefined) {
    return history;
  }
  return history.map((operation) => {
    const { type, f, error } = operation;
    if (type !== 'fail') {
      return operation;
    }
    if (meaning === 'never-happened') {
      return error && observations.has(error.code) ? { ...operation, error: { ...error, code: 'failed' } } : operation;
    }
    const code = 'cas-mismatch';
    return f === 'cas' && error === undefined ? { ...operation, error: { code, message: code } } : operation;
  });
}
