import type { Call, Item, Look, Problem } from '../model.ts';

/** A no-op `Look`, for callers without a time limit. Checkers call a `Look` periodically to enforce their time limit. */
export const noLook: Look = () => {};

/**
 * Whether every optional call lacks a completion time. This holds for problems built directly from a history, but not always for weakened problems,
 * which have fewer constraints.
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
