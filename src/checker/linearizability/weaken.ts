import type { Item, Problem, SequentialModel } from './model.ts';

export function problemWith(model: SequentialModel, initial: unknown, items: readonly Item[]): Problem {
  return { model, initial, calls: items.map(({ call }) => call) };
}

/** Returns the calls invoked up to time `end`. Calls that had not completed by then become optional. */
export function prefixUpTo({ model, calls }: Problem, end: number): Item[] {
  return problemUpTo(
    model,
    calls.map((call, number) => ({ number, call })),
    end,
  );
}

/** Selects the calls invoked up to time `end`. Calls that had not completed by then become optional. */
export function problemUpTo(model: SequentialModel, items: readonly Item[], end: number): Item[] {
  return items.flatMap((item) => {
    if (item.call.invoked > end) return [];
    return item.call.completed <= end ? [item] : weakened(model, item, Number.POSITIVE_INFINITY);
  });
}

/**
 * Returns the calls from time `start` onward, assuming nothing about the earlier state. Calls that had completed by then are dropped, and calls that
 * were still open become optional.
 */
export function windowFrom(model: SequentialModel, items: readonly Item[], start: number): Item[] {
  return items.flatMap((item) => {
    const { invoked, completed } = item.call;
    if (invoked >= start) return [item];
    return completed < start ? [] : weakened(model, item, completed);
  });
}

/**
 * Simplifies a counterexample so that its last call, which completes at `end`, starts after all other required calls have completed. Does this by
 * making every call that overlaps the last one optional.
 */
export function oneAfterAll(model: SequentialModel, items: readonly Item[], end: number): Item[] {
  const start = items.find(({ call }) => call.completed === end)?.call.invoked ?? end;
  return items.flatMap((item) => {
    const { required, completed } = item.call;
    return required && completed > start && completed !== end ? weakened(model, item, completed) : [item];
  });
}

/** Makes a call optional and discards its result. Returns an empty list if that leaves the call with no effect, since it can be dropped. */
function weakened(model: SequentialModel, { number, call }: Item, completed: number): Item[] {
  const action = model.pending(call.action);
  return action === null ? [] : [{ number, call: { action, invoked: call.invoked, completed, required: false } }];
}

/**
 * Tests whether a smaller set of calls is still a contradiction. `isContradiction` returns true only if no order explains the calls. `isOver` returns
 * true once the budget for these tests is exhausted.
 */
interface Trials {
  isContradiction(items: readonly Item[]): boolean;
  isOver(): boolean;
}

/**
 * Shrinks a contradiction using delta debugging (Zeller). A contradiction is a set of calls that no order explains. Drops reads, makes required calls
 * optional and drops optional calls, as long as the result is still a contradiction.
 */
export function shrunk(
  model: SequentialModel,
  given: readonly Item[],
  initial: unknown,
  trials: Trials,
): readonly Item[] {
  let items = needed(model, given, initial);
  for (let size = Math.ceil(items.length / 2); ; size = Math.min(Math.ceil(size / 2), items.length)) {
    let shrank = false;
    for (let start = items.length; start > 0 && !trials.isOver(); start -= size) {
      const from = Math.max(0, start - size);
      const weaker = items.flatMap((item, place) => {
        const isChosen = place >= from && place < start && item.call.required;
        return isChosen ? weakened(model, item, item.call.completed) : [item];
      });
      const isWeaker = weaker.length < items.length || weaker.some(({ call }, place) => call !== items[place]?.call);
      if (!isWeaker || !trials.isContradiction(weaker)) continue;
      items = weaker;
      shrank = true;
    }
    items = needed(model, items, initial);
    if (size <= 1 && !shrank) return items;
  }
}

/** Drops the calls that do not affect whether a valid order exists, as determined by the model's `reduce` function. */
function needed(model: SequentialModel, items: readonly Item[], initial: unknown): readonly Item[] {
  const reduced = model.reduce?.(
    items.map(({ call }) => call),
    initial,
  );
  if (reduced === undefined || reduced === null) return items;
  return items.filter((_, place) => reduced.actions[place] !== null);
}
