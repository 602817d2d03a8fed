import type { CheckerResult } from '../checker/verdict.ts';
import { type History, toArray } from '../history/history.ts';
import type { CheckerContext, WorkloadChecker } from './workload.ts';

type StreamingChecker = (history: History, context: CheckerContext) => CheckerResult;

const declared = new WeakMap<WorkloadChecker, StreamingChecker>();

/** Declares that a checker needs no array, so that a long history is never in memory as a whole. */
export function streaming(checker: StreamingChecker): WorkloadChecker {
  declared.set(checker, checker);
  return checker;
}

/** Gives a checker the history as an array, unless it was declared with `streaming`. */
export function runChecker(checker: WorkloadChecker, history: History, context: CheckerContext): CheckerResult {
  return declared.get(checker)?.(history, context) ?? checker(toArray(history), context);
}
