import type { Call, Item, Look, Problem } from '../model.ts';

/**
 * A deadline check that does nothing, for callers without a time limit. Checkers call such a function periodically, and it normally throws when time
 * runs out.
 */
export const noLook: Look = () => {};

/**
 * Whether all optional calls are calls that never completed. This always holds for calls taken directly from a history. It may not hold while a
 * counterexample is being minimized, because minimization makes completed calls optional.
 */
export function isPlain(calls: readonly Call[]): boolean {
  for (const { required, completed } of calls) {
    if (!required && completed !== Number.POSITIVE_INFINITY) return false;
  }
  return true;
}

/** Returns the calls with these numbers, deduplicated and sorted by invocation time. */
export function itemsOf<Action>({ calls }: Problem<unknown, Action>, numbers: readonly number[]): Item<Action>[] {
  return [...new Set(numbers)]
    .sort((a, b) => a - b)
    .flatMap((number) => {
      const call = calls[number];
      return call === undefined ? [] : [{ number, call }];
    });
}
