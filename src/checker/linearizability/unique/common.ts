import type { Call, CallRef, Problem } from '../model.ts';

/**
 * Whether all optional calls are calls that never completed. This always holds for calls taken
 * directly from a history. It may not hold while a counterexample is being minimized, because
 * minimization makes completed calls optional.
 */
export function areCompletedCallsRequired(calls: readonly Call[]): boolean {
  return calls.every(({ required, completed }) => required || completed === Number.POSITIVE_INFINITY);
}

/** Returns the calls at the given indices, deduplicated and sorted by invocation time. */
export function selectCalls<Action>({ calls }: Problem<unknown, Action>, ids: readonly number[]): CallRef<Action>[] {
  return [...new Set(ids)]
    .sort((a, b) => a - b)
    .flatMap((id) => {
      const call = calls[id];
      return call === undefined ? [] : [{ id, call }];
    });
}
