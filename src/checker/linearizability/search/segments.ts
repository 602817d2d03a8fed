// Decides linearizability quickly if few calls overlap. The history is split into *segments*
// wherever no call is in progress, and all orders of each segment are tried. For example, on a
// register:
//
//   |- write 1 -|         |- read 1 -|
//       |- write 2 -|
//
// The two writes form a segment, whose two orders end in the states 2 and 1. The read is the next
// segment, and only the order that ended in 1 can be extended by it.
//
// A call is identified by its index in `calls`. It is *open* from its invocation to its completion.
// In a result, `explained` counts the calls that are known to have a legal order.

import { type Budget, isBudgetExhausted, withDeadline, withinBudget } from '../../budget.ts';
import type { Call, Problem, SequentialModel } from '../model.ts';
import type { LinearizationResult } from './search.ts';

/**
 * The maximum number of calls in a segment, and the maximum number of candidate orders kept at any
 * time. If either limit is exceeded, the general search (search.ts) is used instead.
 */
const maxSegmentCalls = 8;
const maxPrefixes = 32;

const budgetCheckInterval = 4096;

/** A possible order of the calls processed so far, and the resulting state. */
interface Prefix {
  readonly state: unknown;
  /**
   * A bitmask of the calls in the current segment that have taken effect. It resets to 0 once all
   * of them have.
   */
  readonly applied: number;
  /** The calls ordered so far, as a linked list that starts with the last call. Null if empty. */
  readonly path: Path | null;
}

interface Path {
  readonly call: number;
  readonly previous: Path | null;
}

/**
 * Checks histories in which few calls overlap, for example because the clients are spread over many
 * keys. Returns null if any call is optional or too many calls overlap.
 */
export function decideBySegments(problem: Problem, budget: Budget): LinearizationResult | null {
  // The first call of the current segment. All earlier calls have a legal order.
  let from = 0;
  const run = (): LinearizationResult | null => {
    const { calls, initial, model } = problem;
    const step = withDeadline(budget, (state: unknown, action: unknown) => model.step(state, action));
    let prefixes: readonly Prefix[] = [{ state: initial, applied: 0, path: null }];
    let nextBudgetCheck = budgetCheckInterval;

    while (from < calls.length) {
      if (from >= nextBudgetCheck) {
        nextBudgetCheck = from + budgetCheckInterval;
        if (isBudgetExhausted(budget)) {
          return { kind: 'gave-up', reason: 'time', explained: from };
        }
      }

      const end = findSegmentEnd(calls, from);
      if (end === null) {
        return null;
      }

      // Each pass makes every order one call longer.
      for (let remaining = end - from; remaining > 0; remaining--) {
        prefixes = extendAll({ calls, model, step }, prefixes, from, end);
        if (prefixes.length > maxPrefixes) {
          return null;
        }
      }
      if (prefixes.length === 0) {
        return { kind: 'not-linearizable', explained: from };
      }
      from = end;
    }
    return { kind: 'linearizable', order: pathToOrder(prefixes[0]!.path, calls.length) };
  };
  return withinBudget(run, (reason) => ({ kind: 'gave-up', reason, explained: from }));
}

/**
 * The inputs needed to try out orders: the problem's calls, its model, and a step function with a
 * time limit.
 */
interface Context extends Pick<Problem, 'calls' | 'model'> {
  /** The model's step function. Throws BudgetExceeded when time runs out. */
  step(state: unknown, action: unknown): readonly unknown[];
}

/**
 * Returns the end of a segment: the first call after `from` that was invoked while no other call
 * was open. Returns null if the segment is too long or contains an optional call.
 */
function findSegmentEnd(calls: readonly Call[], from: number): number | null {
  let latestCompletion = Number.NEGATIVE_INFINITY;
  for (let id = from; id < calls.length; id++) {
    const { invoked, completed, required } = calls[id]!;
    if (invoked > latestCompletion && id > from) {
      return id;
    }
    if (!required || id === from + maxSegmentCalls) {
      return null;
    }
    if (completed > latestCompletion) {
      latestCompletion = completed;
    }
  }
  return calls.length;
}

/**
 * Extends each candidate order by one more call from the segment, in every way that the model and
 * real-time order allow.
 */
function extendAll(context: Context, prefixes: readonly Prefix[], from: number, end: number): Prefix[] {
  const next: Prefix[] = [];
  const fullMask = (1 << (end - from)) - 1;
  const hasSeveralCalls = end - from > 1;
  for (let index = 0; index < prefixes.length; index++) {
    const prefix = prefixes[index]!;
    for (let id = from; id < end; id++) {
      const applied = prefix.applied | (1 << (id - from));
      const isAlreadyApplied = applied === prefix.applied;
      if (isAlreadyApplied || (hasSeveralCalls && !mayComeNext(context.calls, id, prefix.applied, from, end))) {
        continue;
      }
      // An order that has finished this segment begins the next with no call applied.
      extendWith(context, prefix, id, applied === fullMask ? 0 : applied, next);
    }
  }
  return next;
}

/**
 * Extends the order `prefix` with `call` and appends the results to `next`, skipping duplicates.
 */
function extendWith(
  { model, calls, step }: Context,
  prefix: Prefix,
  call: number,
  applied: number,
  next: Prefix[],
): void {
  const states = step(prefix.state, calls[call]!.action);
  for (let index = 0; index < states.length; index++) {
    const state = states[index];
    if (next.length === 0 || isNew(model, next, state, applied)) {
      next.push({ state, applied, path: { call, previous: prefix.path } });
    }
  }
}

function isNew(model: SequentialModel, next: readonly Prefix[], state: unknown, applied: number): boolean {
  const key = model.stateKey(state);
  return !next.some((other) => other.applied === applied && model.stateKey(other.state) === key);
}

/**
 * Whether a call may take effect next. Every call in the segment that completed before this one was
 * invoked must already have taken effect.
 */
function mayComeNext(calls: readonly Call[], id: number, applied: number, from: number, end: number): boolean {
  const { invoked } = calls[id]!;
  for (let other = from; other < end; other++) {
    const isApplied = (applied & (1 << (other - from))) !== 0;
    if (!isApplied && calls[other]!.completed < invoked) {
      return false;
    }
  }
  return true;
}

function pathToOrder(last: Path | null, count: number): Int32Array {
  const order = new Int32Array(count);
  let index = count;
  for (let path = last; path !== null; path = path.previous) {
    index--;
    order[index] = path.call;
  }
  return order;
}
