import { present } from '../../base/assert.ts';
import { smallest } from '../../base/binary-search.ts';
import type { Budget } from '../budget.ts';
import { decide } from './decide.ts';
import type { Call, Item, Problem, SequentialModel } from './model.ts';
import { longestOrders, type OrderStep, type PartialOrder, statesDuring } from './orders.ts';
import type { LinearizationResult } from './search/search.ts';
import { oneAfterAll, prefixUpTo, problemUpTo, problemWith, shrunk, windowFrom } from './weaken.ts';

/** A small set of calls that no order explains, regardless of the other calls in the history. */
export interface Witness {
  /**
   * The linearizability problem that contains only the witness's calls. If they contradict each other whatever happened before them, the initial
   * state is `model.anything`, a wildcard that matches any state.
   */
  readonly problem: Problem;
  /** Maps each call in `problem` to its number in the original problem. */
  readonly numbers: readonly number[];
  /**
   * The index in `problem` of the call that cannot be explained. The calls that completed earlier have a valid order, but adding this call makes that
   * impossible.
   */
  readonly unplaced: number;
  /** How many calls in the full history, taken in completion order, are known to have a valid order. */
  readonly explained: number;
  /** All states that the object can be in while the unexplained call is in progress, or null if they are unknown or too numerous. */
  readonly states: readonly unknown[] | null;
  /**
   * Whether the unexplained call is legal in some state that the object can be in during that call. If so, the call is not wrong by itself, but
   * applying it makes another call impossible. Also true if those states are unknown.
   */
  readonly hasPlace: boolean;
  /** The longest valid orders of the calls, or null if they are unknown or too numerous. */
  readonly orders: readonly PartialOrder[] | null;
  /** Whether the budget ran out before the contradiction was fully minimized. */
  readonly isCutShort: boolean;
}

/**
 * Work limits for a single search while a counterexample is being minimized. Searches for the first unexplained call get the higher limit. The unit
 * is a few hundred search steps (the interval at which a search checks its budget).
 */
const looksPerPrefix = 2000;
const looksPerTry = 40;
/**
 * The combined work limit for all searches that minimize one counterexample. The unit is a few hundred search steps (the interval at which a search
 * checks its budget).
 */
const mostLooks = 3000;
/**
 * A second combined limit on the searches that minimize a counterexample. This one accounts for problem size, because more calls mean larger states
 * and slower steps. A search over n calls is charged about n units when it starts, and again every few hundred steps.
 */
const mostWork = 4_000_000;
const workPerTry = 100;
const mostPerLook = 1000;

/**
 * Reduces a non-linearizable history to a few calls that a person can read. First drops everything after the first completion that cannot be
 * explained, then as many early calls as possible, and finally individual calls. No step adds a constraint, so the remaining calls still prove that
 * the history is not linearizable. If `contradiction` is given, the reduction starts from its calls only.
 */
export function findWitness(problem: Problem, { explained, contradiction }: Refutation, budget: Budget): Witness {
  const trial = new Trial(budget);
  const found = contradiction && earliest(problem, contradiction, trial);
  if (found === undefined || found === null) {
    const all = problem.calls.map((call, number) => ({ number, call }));
    return smallestOf(problem, all, explained, trial);
  }
  const { items, isFirst } = found;
  const witness = smallestOf(problem, items, 0, trial);
  // This witness was built from only a few of the history's calls, and the omitted calls could have produced other states. Its list of possible
  // states is therefore discarded, unless the witness assumes nothing about the starting state.
  const { initial } = witness.problem;
  const known = initial === problem.model.anything ? {} : { states: null, hasPlace: true };
  const end = witness.problem.calls[witness.unplaced]?.completed ?? 0;
  const before = isFirst ? problem.calls.filter(({ completed }) => completed < end).length : 0;
  return { ...witness, explained: before, ...known };
}

export type Refutation = Pick<
  LinearizationResult & { readonly kind: 'not-linearizable' },
  'explained' | 'contradiction'
>;

/**
 * Looks for an earlier contradiction than the given one, by repeatedly checking the history up to just before the current contradiction's last
 * completion. Returns the earliest one found. `isFirst` is true if the history before it is known to be linearizable. Returns null if an earlier part
 * of the history is not linearizable but the check does not say which calls are responsible.
 */
function earliest(
  problem: Problem,
  contradiction: readonly Item[],
  trial: Trial,
): { readonly items: readonly Item[]; readonly isFirst: boolean } | null {
  let items = contradiction;
  for (;;) {
    const { calls } = problemWith(problem.model, problem.initial, items);
    const last = calls.reduce(
      (latest, { completed }) => (completed < Number.POSITIVE_INFINITY ? Math.max(latest, completed) : latest),
      0,
    );
    const prefix = prefixUpTo(problem, last - 1);
    const result = trial.of(problemWith(problem.model, problem.initial, prefix), looksPerTry);
    if (result.kind !== 'not-linearizable') return { items, isFirst: result.kind === 'linearizable' };
    if (result.contradiction === undefined) return null;
    items = result.contradiction.map(({ number, call }) => ({ number: numberIn(prefix, number), call }));
  }
}

function numberIn(items: readonly Item[], place: number): number {
  return present(items[place], 'a call by its number').number;
}

function smallestOf(
  { model, initial: first }: Problem,
  all: readonly Item[],
  explained: number,
  trial: Trial,
): Witness {
  const ends = all.map(({ call }) => call.completed).filter(Number.isFinite);
  ends.sort((a, b) => a - b);
  const timeOf = (end: number): number => present(ends[end], 'a completion');
  let known = explained;
  const lastEnd = smallestNear(explained, ends.length - 1, (end) => {
    const result = trial.of(problemWith(model, first, problemUpTo(model, all, timeOf(end))), looksPerPrefix).kind;
    if (result === 'linearizable') known = Math.max(known, end + 1);
    return result === 'not-linearizable';
  });
  const isContradiction = (items: readonly Item[], initial: unknown): boolean =>
    trial.of(problemWith(model, initial, items), looksPerTry).kind === 'not-linearizable';
  const prefix = problemUpTo(model, all, timeOf(lastEnd));
  const window = trial.isOver ? null : windowOf(model, prefix, timeOf(lastEnd), isContradiction);
  const initial = window === null ? first : window.initial;
  const items = shrunk(model, window?.items ?? prefix, initial, {
    isContradiction: (fewer) => isContradiction(fewer, initial),
    isOver: () => trial.isOver,
  });
  const small = problemWith(model, initial, items);
  const unplaced = items.findIndex(({ call }) => call.completed === timeOf(lastEnd));
  const numbers = items.map(({ number }) => number);
  const told = { problem: small, numbers, unplaced, explained: known };
  const isCutShort = trial.isOver;
  const places = placesOf(small, unplaced, trial.budget);
  return { ...told, ...places, orders: places.orders ?? orderOfOthers(small, unplaced, trial), isCutShort };
}

function placesOf(problem: Problem, unplaced: number, budget: Budget): Pick<Witness, 'states' | 'hasPlace' | 'orders'> {
  const { model, calls } = problem;
  const { action } = present(calls[unplaced], 'the call that cannot be placed') as Call;
  const orders = longestOrders(problem, budget);
  const states = statesDuring(problem, unplaced, budget);
  const allows = (state: unknown): boolean => budget.deadlineReached() || model.step(state, action).length > 0;
  return { orders, states, hasPlace: states?.some(allows) ?? true };
}

/** Finds one valid order of all calls except `unplaced`, or returns null. Used when there are too many calls to enumerate all orders. */
function orderOfOthers(problem: Problem, unplaced: number, trial: Trial): readonly PartialOrder[] | null {
  const { model, initial, calls } = problem;
  const others = calls.flatMap((call, number) => (number === unplaced ? [] : [{ number, call }]));
  const result = trial.of(problemWith(model, initial, others), looksPerPrefix);
  if (result.kind !== 'linearizable') return null;
  const steps: OrderStep[] = [];
  let state = initial;
  for (const place of Array.from(result.order, (number) => numberIn(others, number))) {
    const [next, ...more] = trial.isOver ? [] : model.step(state, (calls[place] as Call).action);
    if (next === undefined || more.length > 0) return null;
    state = next;
    steps.push({ place, state });
  }
  return [{ steps, stuck: [unplaced] }];
}

/** Finds a short suffix of the calls that no order explains, regardless of the starting state. */
function windowOf(
  model: SequentialModel,
  prefix: readonly Item[],
  end: number,
  isContradiction: (items: readonly Item[], initial: unknown) => boolean,
): { readonly items: readonly Item[]; readonly initial: unknown } | null {
  const { anything } = model;
  if (anything === undefined) return null;
  const fromAnything = (items: readonly Item[]): boolean => isContradiction(items, anything);
  // A contradiction is easier to understand if no call overlaps the last one, so first try making all overlapping calls optional.
  const items =
    latestWindow(oneAfterAll(model, prefix, end), model, fromAnything) ?? latestWindow(prefix, model, fromAnything);
  return items && { items, initial: anything };
}

/**
 * Runs short searches for a smaller contradiction under a shared budget. Once the budget is exhausted, the smallest contradiction found so far is
 * good enough.
 */
class Trial {
  readonly budget: Budget;
  #work = mostWork;
  #looks = mostLooks;

  constructor(budget: Budget) {
    this.budget = budget;
  }

  /** Whether the shared search budget is exhausted. */
  get isOver(): boolean {
    return this.#work < 0 || this.#looks < 0 || this.budget.deadlineReached();
  }

  of(problem: Problem, looks: number): LinearizationResult {
    this.#work -= problem.calls.length + workPerTry;
    if (this.isOver) return { kind: 'gave-up', reason: 'time', explained: 0 };
    let left = looks;
    const workDone = (): boolean => {
      this.#looks--;
      this.#work -= Math.min(problem.calls.length, mostPerLook);
      return --left < 0 || this.isOver;
    };
    return decide(problem, { ...this.budget, workDone });
  }
}

/**
 * Finds the smallest number from `low` to `high` for which `has` returns true, trying numbers near `low` first. `has` must be monotonic: once it is
 * true, it stays true for all larger numbers.
 */
function smallestNear(low: number, high: number, has: (number: number) => boolean): number {
  let [from, to] = [low, high];
  for (let step = 1; from + step <= to; step *= 2) {
    if (has(from + step - 1)) to = from + step - 1;
    else from += step;
  }
  return smallest(from, to, has);
}

/** Finds a short suffix of the calls that no order explains, regardless of the starting state. Returns null if none is found. */
function latestWindow(
  prefix: readonly Item[],
  model: SequentialModel,
  isContradiction: (items: readonly Item[]) => boolean,
): readonly Item[] | null {
  const last = (count: number): readonly Item[] => {
    const start = present(prefix[prefix.length - count], 'the first call of a window').call.invoked;
    return windowFrom(model, prefix, start);
  };
  for (let count = 1; ; count = Math.min(2 * count, prefix.length)) {
    if (isContradiction(last(count))) {
      return last(smallestNear(Math.floor(count / 2) + 1, count, (fewer) => isContradiction(last(fewer))));
    }
    if (count === prefix.length) return null;
  }
}
