import { type Budget, untilDeadline, withinBudget } from '../budget.ts';
import type { Call, Problem } from './model.ts';

/** One step of an order: the index of the call that took effect, and the resulting state. */
export interface OrderStep {
  readonly place: number;
  readonly state: unknown;
}

/** An order of some of the calls that cannot be extended, because the model allows none of the calls that would have to come next. */
export interface PartialOrder {
  readonly steps: readonly OrderStep[];
  /** The indices of the required calls that real-time order allows to come next, but that are illegal in the last state. */
  readonly stuck: readonly number[];
}

/** The maximum number of calls for which orders are enumerated. An explanation with more calls would be unreadable. */
const mostCalls = 100;
const mostConfigurations = 5000;

/** A point in the search for orders: the state after some calls have taken effect. */
interface Configuration {
  /** The indices of the calls that can still take effect. */
  readonly left: readonly number[];
  readonly state: unknown;
  readonly path: Path | null;
  /** `length` is the number of calls that have taken effect. `required` is how many of those were required. */
  readonly length: number;
  readonly required: number;
}

interface Path extends OrderStep {
  readonly before: Path | null;
}

/**
 * Returns the legal orders that include as many required calls as possible. Only one order is kept per final state and set of blocked calls. Orders
 * with the fewest optional calls come first. Returns null if there are too many calls or the budget runs out.
 */
export function longestOrders(problem: Problem, budget: Budget): readonly PartialOrder[] | null {
  const { calls, model } = problem;
  let longest: Configuration[] = [];
  const isComplete = explore(problem, [...calls.keys()], budget, (here) => {
    const most = longest[0]?.required ?? 0;
    if (here.required > most) longest = [];
    if (here.required >= most) longest.push(here);
  });
  if (!isComplete) return null;
  const orders = new Map<string, PartialOrder>();
  for (const { left, state, path } of longest.sort((a, b) => a.length - b.length)) {
    const firstEnd = firstEndOf(calls, left);
    const stuck = left.filter((place) => calls[place]?.required && (calls[place]?.invoked ?? 0) < firstEnd);
    const key = `${stuck.join(' ')} ${model.stateKey(state)}`;
    if (!orders.has(key)) orders.set(key, { steps: stepsOf(path), stuck });
  }
  return [...orders.values()];
}

/**
 * Returns every state that the object can be in while the call `unplaced` is in progress. This is the call that no order explains, and it must be the
 * last to complete. Tries all orders of the other calls. Returns null if there are too many calls or the budget runs out.
 */
export function statesDuring(problem: Problem, unplaced: number, budget: Budget): readonly unknown[] | null {
  const { calls, model } = problem;
  const found = new Map<string, unknown>();
  const others = [...calls.keys()].filter((other) => other !== unplaced);
  const invoked = calls[unplaced]?.invoked ?? 0;
  const isComplete = explore(problem, others, budget, ({ left, state }) => {
    if (firstEndOf(calls, left) > invoked) found.set(model.stateKey(state), state);
  });
  return isComplete ? [...found.values()] : null;
}

/**
 * Visits every configuration reachable by applying these calls in an order consistent with real time. Returns whether it finished within the budget.
 */
function explore(
  { model, initial, calls }: Problem,
  places: readonly number[],
  budget: Budget,
  visit: (here: Configuration) => void,
): boolean {
  if (places.length > mostCalls) return false;
  const step = untilDeadline(budget, (state: unknown, action: unknown) => model.step(state, action));
  const seen = new Set<string>();
  const ahead: Configuration[] = [{ left: places, state: initial, path: null, length: 0, required: 0 }];
  const exploreAll = (): boolean => {
    for (let here = ahead.pop(); here !== undefined; here = ahead.pop()) {
      const key = `${String.fromCharCode(...here.left)} ${model.stateKey(here.state)}`;
      if (seen.has(key)) continue;
      seen.add(key);
      if (seen.size > mostConfigurations) return false;
      visit(here);
      const firstEnd = firstEndOf(calls, here.left);
      for (const place of here.left) {
        const { action, invoked, required } = calls[place] as Call;
        if (firstEnd < invoked) continue;
        const following = step(here.state, action);
        if (following.length === 0) continue;
        // The calls that can still take effect. An optional call that completed before the chosen call began has missed its chance, so it is dropped.
        const left = here.left.filter((other) => other !== place && (calls[other] as Call).completed > invoked);
        const counts = { length: here.length + 1, required: here.required + (required ? 1 : 0) };
        for (const state of following)
          ahead.push({ left, state, path: { place, state, before: here.path }, ...counts });
      }
    }
    return true;
  };
  return withinBudget(exploreAll, () => false);
}

function stepsOf(last: Path | null): OrderStep[] {
  const steps: OrderStep[] = [];
  for (let path = last; path !== null; path = path.before) steps.push({ place: path.place, state: path.state });
  return steps.reverse();
}

/** Returns the earliest completion time among the required calls. */
function firstEndOf(calls: readonly Call[], places: readonly number[]): number {
  let first = Number.POSITIVE_INFINITY;
  for (const place of places) {
    const { required, completed } = calls[place] as Call;
    if (required && completed < first) first = completed;
  }
  return first;
}
