// Helpers for minimizing a counterexample. They *weaken* a set of calls, which makes it easier to
// linearize: they drop its earliest or latest calls, or make calls *optional*, so that these need
// not take effect. If the weakened calls have no legal order, neither does the history, and
// `witness.ts` can report these few calls instead.

import type { CallRef, Problem, SequentialModel } from './model.ts';

export function toProblem(model: SequentialModel, initial: unknown, items: readonly CallRef[]): Problem {
  return { model, initial, calls: items.map(({ call }) => call) };
}

/** Returns all calls of a problem, each with its index in `calls` as its `id`. */
export function numberedCalls({ calls }: Problem): CallRef[] {
  return calls.map((call, id) => ({ id, call }));
}

/**
 * Selects the calls invoked up to time `end`. Calls that had not completed by then become optional.
 */
export function prefixUpTo(model: SequentialModel, items: readonly CallRef[], end: number): CallRef[] {
  return items.flatMap((item) => {
    if (item.call.invoked > end) {
      return [];
    }
    return item.call.completed <= end ? [item] : makeOptional(model, item, Number.POSITIVE_INFINITY);
  });
}

/**
 * Returns the calls from time `start` onward, assuming nothing about the earlier state. Calls that
 * had completed by then are dropped, and calls that were still in progress become optional.
 */
export function windowFrom(model: SequentialModel, items: readonly CallRef[], start: number): CallRef[] {
  return items.flatMap((item) => {
    const { invoked, completed } = item.call;
    if (invoked >= start) {
      return [item];
    }
    return completed < start ? [] : makeOptional(model, item, completed);
  });
}

/**
 * Simplifies a counterexample so that its last call, which completes at `end`, starts after all
 * other required calls have completed. Does this by making every call that overlaps the last one
 * optional.
 */
export function isolateLastCall(model: SequentialModel, items: readonly CallRef[], end: number): CallRef[] {
  const start = items.find(({ call }) => call.completed === end)?.call.invoked ?? end;
  return items.flatMap((item) => {
    const { required, completed } = item.call;
    return required && completed > start && completed !== end ? makeOptional(model, item, completed) : [item];
  });
}

/**
 * Makes a call optional and discards its result. Returns an empty list if that leaves the call with
 * no effect, since it can be dropped.
 */
function makeOptional(model: SequentialModel, { id, call }: CallRef, completed: number): CallRef[] {
  const action = model.withoutResult(call.action);
  return action === null ? [] : [{ id, call: { action, invoked: call.invoked, completed, required: false } }];
}

/**
 * Tests whether a smaller set of calls is still a counterexample. `isContradiction` returns true
 * only if the calls have no legal order. `isExhausted` returns true once the budget for these tests
 * is exhausted.
 */
interface ShrinkOracle {
  isContradiction(items: readonly CallRef[]): boolean;
  isExhausted(): boolean;
}

/**
 * Shrinks a witness using delta debugging (Zeller). Drops reads, makes required calls optional and
 * drops optional calls, as long as the calls still have no legal order.
 */
export function shrinkWitness(
  model: SequentialModel,
  original: readonly CallRef[],
  initial: unknown,
  oracle: ShrinkOracle,
): readonly CallRef[] {
  let items = prune(model, original, initial);
  let chunkSize = Math.ceil(items.length / 2);

  while (true) {
    // Try to weaken one chunk at a time. Start at the end, so that dropped calls do not shift the
    // remaining chunks.
    let shrank = false;
    for (let end = items.length; end > 0 && !oracle.isExhausted(); end -= chunkSize) {
      const weaker = weakenRange(model, items, Math.max(0, end - chunkSize), end);
      if (weaker !== null && oracle.isContradiction(weaker)) {
        items = weaker;
        shrank = true;
      }
    }

    items = prune(model, items, initial);
    if (chunkSize <= 1 && !shrank) {
      return items;
    }
    chunkSize = Math.min(Math.ceil(chunkSize / 2), items.length);
  }
}

/** Makes the calls in the range [start, end) optional. Returns null if they all are already. */
function weakenRange(model: SequentialModel, items: readonly CallRef[], start: number, end: number): CallRef[] | null {
  const isChosen = ({ call }: CallRef, index: number): boolean => index >= start && index < end && call.required;
  if (!items.some(isChosen)) {
    return null;
  }
  return items.flatMap((item, index) =>
    isChosen(item, index) ? makeOptional(model, item, item.call.completed) : [item],
  );
}

/**
 * Drops the calls that do not affect whether a valid order exists, as determined by the model's
 * `reduce` function.
 */
function prune(model: SequentialModel, items: readonly CallRef[], initial: unknown): readonly CallRef[] {
  const calls = items.map(({ call }) => call);
  const reduced = model.reduce?.(calls, initial);
  if (reduced === undefined || reduced === null) {
    return items;
  }
  return items.filter((_, index) => reduced.actions[index] !== null);
}
