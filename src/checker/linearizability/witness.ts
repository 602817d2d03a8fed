// Shrinks a history that is not linearizable to a witness.
//
// For example, among thousands of calls on a register, a read returns 1 after a write of 2 has
// completed. Everything after that read is cut off, and then everything before that write. The
// reads in between are dropped. What remains, "write 2, read 1", is impossible from any state.
//
// Every cut is tried with a short search, and kept only if the calls still have no valid order. So
// running out of budget makes a witness longer, but never wrong.
//
// Calls are *explained* if they have a valid order, that is, a linearization. A *contradiction* is
// a set of calls that has none. A parameter named `explained` says how many calls, in completion
// order, are already known to be explained.

import { present } from '../../base/assert.ts';
import { binarySearch } from '../../base/binary-search.ts';
import type { Budget } from '../budget.ts';
import { decide } from './decide.ts';
import type { CallRef, Problem, SequentialModel } from './model.ts';
import { type LegalPrefix, longestOrders, type OrderStep, statesDuring } from './orders.ts';
import type { LinearizationResult } from './search/search.ts';
import { isolateLastCall, numberedCalls, prefixUpTo, shrinkWitness, toProblem, windowFrom } from './weaken.ts';

/** A small set of calls that no order explains, regardless of the other calls in the history. */
export interface Witness {
  /**
   * The linearizability problem that contains only the witness's calls. If they contradict each
   * other whatever happened before them, the initial state is `model.anyState`, a wildcard that
   * matches any state.
   */
  readonly problem: Problem;
  /** For each call in the counterexample, its index among all the calls that were checked. */
  readonly ids: readonly number[];
  /**
   * The index in `problem` of the call that cannot be explained. The calls that completed earlier
   * have a valid order, but adding this call makes that impossible.
   */
  readonly unplaced: number;
  /**
   * How many calls in the full history, taken in completion order, are known to have a valid order.
   */
  readonly explained: number;
  /**
   * All states that the object can be in while the unexplained call is in progress, or null if they
   * are unknown or too numerous.
   */
  readonly states: readonly unknown[] | null;
  /**
   * Whether the unexplained call is legal in some state that the object can be in during that call.
   * If so, the call is not wrong by itself, but applying it makes another call impossible. Also
   * true if those states are unknown.
   */
  readonly isLegalAlone: boolean;
  /** The longest valid orders of the calls, or null if they are unknown or too numerous. */
  readonly orders: readonly LegalPrefix[] | null;
  /** Whether the budget ran out before the contradiction was fully minimized. */
  readonly isTruncated: boolean;
}

/**
 * Work limits for a single search while a counterexample is being minimized. Searches for the first
 * unexplained call get the higher limit. The unit is a few hundred search steps (the interval at
 * which a search checks its budget).
 */
const prefixWorkLimit = 2000;
const attemptWorkLimit = 40;
/**
 * The combined work limit for all searches that minimize one counterexample, in the same unit as
 * the two limits above.
 */
const totalWorkLimit = 3000;
/**
 * A second combined limit on the searches that minimize a counterexample. This one accounts for
 * problem size, because more calls mean larger states and slower steps. A search over n calls is
 * charged n + `costPerAttempt` when it starts. Each time it checks its budget, it is charged n
 * again, but at most `maxCostPerCheck`.
 */
const maxCost = 4_000_000;
const costPerAttempt = 100;
const maxCostPerCheck = 1000;
/**
 * How many completions `findWitnessNear` examines before and after the point where a search got
 * stuck.
 */
const maxRadius = 64;

/**
 * Reduces a non-linearizable history to a few calls that a person can read. First drops everything
 * after the first completion that cannot be explained, then as many early calls as possible, and
 * finally individual calls. No step adds a constraint, so the remaining calls still prove that the
 * history is not linearizable. If `contradiction` is given, the reduction starts from its calls
 * only.
 */
export function findWitness(problem: Problem, { explained, contradiction }: Refutation, budget: Budget): Witness {
  const searcher = new BoundedSearch(budget);
  const earliestFound = contradiction && findEarliestContradiction(problem, contradiction, searcher);
  if (earliestFound === undefined || earliestFound === null) {
    return minimize(problem, numberedCalls(problem), explained, searcher);
  }

  const { items, isFirst } = earliestFound;
  const witness = minimize(problem, items, 0, searcher);

  // If this is the earliest contradiction, all calls that completed before its unexplained call
  // have a valid order.
  const unplacedTime = witness.problem.calls[witness.unplaced]!.completed;
  const explainedInHistory = isFirst ? problem.calls.filter(({ completed }) => completed < unplacedTime).length : 0;

  // This witness was built from only a few of the history's calls, and the omitted calls could have
  // produced other states. Its list of possible states is therefore discarded, unless the witness
  // assumes nothing about the starting state.
  if (witness.problem.initial === problem.model.anyState) {
    return { ...witness, explained: explainedInHistory };
  }
  return { ...witness, explained: explainedInHistory, states: null, isLegalAlone: true };
}

/**
 * Looks for a contradiction among the calls around the completion at which a search got stuck. If
 * these calls have no legal order from any starting state, the orders of the earlier calls need not
 * be tried.
 */
export function findWitnessNear(problem: Problem, explained: number, budget: Budget): Witness | null {
  const { model } = problem;
  const all = numberedCalls(problem);
  const times = completionTimes(all).sort((a, b) => a - b);
  const searcher = new BoundedSearch(budget);
  for (let radius = 2; radius <= maxRadius && model.anyState !== undefined; radius *= 2) {
    const prefix = prefixUpTo(model, all, times[explained + radius] ?? Number.POSITIVE_INFINITY);
    const items = windowFrom(model, prefix, times[explained - radius] ?? 0);
    const window = toProblem(model, model.anyState, items);
    if (searcher.run(window, attemptWorkLimit).kind === 'not-linearizable') {
      return minimize(window, items, 0, searcher);
    }
  }
  return null;
}

/** What is known about a problem that has been found not to be linearizable. */
export type Refutation = Omit<Extract<LinearizationResult, { kind: 'not-linearizable' }>, 'kind'>;

/**
 * Looks for an earlier contradiction than the given one, by repeatedly checking the history up to
 * just before the current contradiction's last completion. Returns the earliest one found.
 * `isFirst` is true if the history before it is known to be linearizable. Returns null if an
 * earlier part of the history is not linearizable but the check does not say which calls are
 * responsible.
 */
function findEarliestContradiction(
  problem: Problem,
  contradiction: readonly CallRef[],
  searcher: BoundedSearch,
): { readonly items: readonly CallRef[]; readonly isFirst: boolean } | null {
  let items = contradiction;
  for (;;) {
    const lastTime = completionTimes(items).reduce((latest, time) => Math.max(latest, time), 0);
    const prefix = prefixUpTo(problem.model, numberedCalls(problem), lastTime - 1);
    const result = searcher.run(toProblem(problem.model, problem.initial, prefix), attemptWorkLimit);
    if (result.kind !== 'not-linearizable') {
      return { items, isFirst: result.kind === 'linearizable' };
    }
    if (result.contradiction === undefined) {
      return null;
    }
    items = result.contradiction.map(({ id, call }) => ({ id: idAt(prefix, id), call }));
  }
}

function completionTimes(items: readonly CallRef[]): number[] {
  return items.map(({ call }) => call.completed).filter(Number.isFinite);
}

function idAt(items: readonly CallRef[], index: number): number {
  return present(items[index], 'the call with this ID').id;
}

/**
 * Returns the index of a call that cannot be explained. Much cheaper than `findWitness`, which also
 * finds the calls that prove it.
 */
export function findUnplaced(problem: Problem, { explained, contradiction }: Refutation, budget: Budget): number {
  const all = contradiction ?? numberedCalls(problem);
  const { time } = firstUnexplained(problem, all, contradiction ? 0 : explained, new BoundedSearch(budget));
  return all.find(({ call }) => call.completed === time)?.id ?? 0;
}

/**
 * Finds the first completion that no order explains, and how many completions are known to have an
 * order.
 */
function firstUnexplained(
  { model, initial }: Problem,
  all: readonly CallRef[],
  explained: number,
  searcher: BoundedSearch,
) {
  const times = completionTimes(all).sort((a, b) => a - b);
  const timeAt = (rank: number): number => present(times[rank], 'a completion');

  let validPrefix = explained;
  const firstFailingRank = gallopingSearch(explained, times.length - 1, (rank) => {
    const prefix = prefixUpTo(model, all, timeAt(rank));
    const { kind } = searcher.run(toProblem(model, initial, prefix), prefixWorkLimit);
    if (kind === 'linearizable') {
      validPrefix = Math.max(validPrefix, rank + 1);
    }
    return kind === 'not-linearizable';
  });
  return { time: timeAt(firstFailingRank), validPrefix };
}

/**
 * Shrinks the calls in `all`, of which the first `explained` to complete are known to have an
 * order.
 */
function minimize(problem: Problem, all: readonly CallRef[], explained: number, searcher: BoundedSearch): Witness {
  const { model } = problem;
  const isContradiction = (items: readonly CallRef[], initial: unknown): boolean =>
    searcher.run(toProblem(model, initial, items), attemptWorkLimit).kind === 'not-linearizable';

  // Cut off the end, and if possible the beginning.
  const { time, validPrefix } = firstUnexplained(problem, all, explained, searcher);
  const prefix = prefixUpTo(model, all, time);
  const window = searcher.isExhausted ? null : findContradictoryWindow(model, prefix, time, isContradiction);
  const initial = window === null ? problem.initial : model.anyState;

  // Drop the calls in between, or make them optional, so that they need not take effect.
  const items = shrinkWitness(model, window ?? prefix, initial, {
    isContradiction: (smaller) => isContradiction(smaller, initial),
    isExhausted: () => searcher.isExhausted,
  });

  // Find out what the remaining calls allow, for the explanation.
  const small = toProblem(model, initial, items);
  const unplaced = items.findIndex(({ call }) => call.completed === time);
  const ids = items.map(({ id }) => id);
  const isTruncated = searcher.isExhausted;
  const { orders: allOrders, states, isLegalAlone } = exploreOrders(small, unplaced, searcher.budget);
  const orders = allOrders ?? orderOfOthers(small, unplaced, searcher);
  return { problem: small, ids, unplaced, explained: validPrefix, orders, states, isLegalAlone, isTruncated };
}

function exploreOrders(
  problem: Problem,
  unplaced: number,
  budget: Budget,
): Pick<Witness, 'states' | 'isLegalAlone' | 'orders'> {
  const { model, calls } = problem;
  const { action } = present(calls[unplaced], 'the call that cannot be linearized');
  const orders = longestOrders(problem, budget);
  const states = statesDuring(problem, unplaced, budget);
  // If time runs out, assume that the state allows the call. The report must not blame this call
  // alone without proof.
  const allows = (state: unknown): boolean => budget.deadlineReached() || model.step(state, action).length > 0;
  return { orders, states, isLegalAlone: states?.some(allows) ?? true };
}

/**
 * Finds one valid order of all calls except `unplaced`, or returns null. Used when there are too
 * many calls to enumerate all orders.
 */
function orderOfOthers(problem: Problem, unplaced: number, searcher: BoundedSearch): readonly LegalPrefix[] | null {
  const { model, initial, calls } = problem;
  const others = calls.flatMap((call, id) => (id === unplaced ? [] : [{ id, call }]));
  const result = searcher.run(toProblem(model, initial, others), prefixWorkLimit);
  if (result.kind !== 'linearizable') {
    return null;
  }

  // Replay the order to get its states. Give up if a step has no single next state.
  const steps: OrderStep[] = [];
  let state = initial;
  for (const index of Array.from(result.order, (id) => idAt(others, id))) {
    if (searcher.isExhausted) {
      return null;
    }
    const [next, ...more] = model.step(state, calls[index]!.action);
    if (next === undefined || more.length > 0) {
      return null;
    }
    state = next;
    steps.push({ index, state });
  }
  return [{ steps, blocked: [unplaced] }];
}

/** Finds a short suffix of the calls that no order explains, regardless of the starting state. */
function findContradictoryWindow(
  model: SequentialModel,
  prefix: readonly CallRef[],
  unplacedTime: number,
  isContradiction: (items: readonly CallRef[], initial: unknown) => boolean,
): readonly CallRef[] | null {
  const { anyState } = model;
  if (anyState === undefined) {
    return null;
  }

  const alwaysFails = (items: readonly CallRef[]): boolean => isContradiction(items, anyState);
  // A contradiction is easier to understand if no call overlaps the last one, so first try making
  // all overlapping calls optional, so that they need not take effect.
  const isolated = isolateLastCall(model, prefix, unplacedTime);
  return shortestFailingSuffix(isolated, model, alwaysFails) ?? shortestFailingSuffix(prefix, model, alwaysFails);
}

/**
 * Returns the shortest suffix of the calls for which `isContradiction` holds, or null if there is
 * none.
 */
function shortestFailingSuffix(
  prefix: readonly CallRef[],
  model: SequentialModel,
  isContradiction: (items: readonly CallRef[]) => boolean,
): readonly CallRef[] | null {
  const lastCalls = (count: number): readonly CallRef[] => {
    const start = present(prefix[prefix.length - count], 'the first call of a window').call.invoked;
    return windowFrom(model, prefix, start);
  };

  // Double the window until it is a contradiction, then find the shortest one beyond the previous
  // size.
  for (let count = 1; ; count = Math.min(2 * count, prefix.length)) {
    if (isContradiction(lastCalls(count))) {
      const shortest = gallopingSearch(Math.floor(count / 2) + 1, count, (smaller) =>
        isContradiction(lastCalls(smaller)),
      );
      return lastCalls(shortest);
    }
    if (count === prefix.length) {
      return null;
    }
  }
}

/**
 * Runs short searches for a smaller contradiction under a shared budget. Once the budget is
 * exhausted, the smallest contradiction found so far is good enough.
 */
class BoundedSearch {
  readonly budget: Budget;
  #costLeft = maxCost;
  #workLeft = totalWorkLimit;

  constructor(budget: Budget) {
    this.budget = budget;
  }

  /** Whether the time or work budget for minimizing the counterexample is exhausted. */
  get isExhausted(): boolean {
    return this.#costLeft < 0 || this.#workLeft < 0 || this.budget.deadlineReached();
  }

  run(problem: Problem, workLimit: number): LinearizationResult {
    this.#costLeft -= problem.calls.length + costPerAttempt;
    if (this.isExhausted) {
      return { kind: 'gave-up', reason: 'time', explained: 0 };
    }

    let remaining = workLimit;
    const workLimitReached = (): boolean => {
      this.#workLeft--;
      this.#costLeft -= Math.min(problem.calls.length, maxCostPerCheck);
      remaining--;
      return remaining < 0 || this.isExhausted;
    };
    return decide(problem, { ...this.budget, workLimitReached });
  }
}

/**
 * Finds the smallest number from `low` to `high` for which `predicate` returns true, trying numbers
 * near `low` first. `predicate` must be monotonic: once it is true, it stays true for all larger
 * numbers.
 */
function gallopingSearch(low: number, high: number, predicate: (id: number) => boolean): number {
  let from = low;
  let to = high;
  for (let step = 1; from + step <= to; step *= 2) {
    if (predicate(from + step - 1)) {
      to = from + step - 1;
    } else {
      from += step;
    }
  }
  return binarySearch(from, to, predicate);
}
