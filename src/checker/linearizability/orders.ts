// Enumerates all legal orders of the few calls in a counterexample, so that a report can show the
// longest orders and the states that were possible. The search that decides the verdict cannot
// provide these, because it skips most orders.

import { type Budget, withDeadline, withinBudget } from '../budget.ts';
import type { Call, Problem } from './model.ts';

/** One step of an order: the index of the call that took effect, and the resulting state. */
export interface OrderStep {
  readonly index: number;
  readonly state: unknown;
}

/**
 * An order of some of the calls that cannot be extended, because the model allows none of the calls
 * that would have to come next.
 */
export interface LegalPrefix {
  readonly steps: readonly OrderStep[];
  /**
   * The indices of the required calls that real-time order allows to come next, but that are
   * illegal in the last state.
   */
  readonly blocked: readonly number[];
}

/**
 * The maximum number of calls for which orders are enumerated. An explanation with more calls would
 * be unreadable.
 */
const maxCalls = 100;
const maxConfigurations = 5000;

/** A point in the search for orders: the state after some calls have taken effect. */
interface Configuration {
  /** The indices of the calls that can still take effect. */
  readonly remaining: readonly number[];
  readonly state: unknown;
  readonly path: Path | null;
  /**
   * `length` is the number of calls linearized so far. `required` counts those among them that are
   * required calls.
   */
  readonly length: number;
  readonly required: number;
}

interface Path extends OrderStep {
  readonly previous: Path | null;
}

/**
 * Returns the legal orders that include as many required calls as possible. Only one order is kept
 * per final state and set of blocked calls. Orders with the fewest optional calls come first.
 * Returns null if there are too many calls or the budget runs out.
 */
export function longestOrders(problem: Problem, budget: Budget): readonly LegalPrefix[] | null {
  const { calls, model } = problem;
  let longest: Configuration[] = [];
  const isComplete = explore(problem, [...calls.keys()], budget, (config) => {
    const maxRequired = longest[0]?.required ?? 0;
    if (config.required > maxRequired) {
      longest = [];
    }
    if (config.required >= maxRequired) {
      longest.push(config);
    }
  });
  if (!isComplete) {
    return null;
  }

  const orders = new Map<string, LegalPrefix>();
  for (const { remaining, state, path } of longest.sort((a, b) => a.length - b.length)) {
    const firstEnd = earliestCompletion(calls, remaining);
    const blocked = remaining.filter((index) => calls[index]!.required && calls[index]!.invoked < firstEnd);
    const key = `${blocked.join(' ')} ${model.stateKey(state)}`;
    orders.getOrInsertComputed(key, () => ({ steps: pathToSteps(path), blocked }));
  }
  return [...orders.values()];
}

/**
 * Returns every state that the object can be in while the call `unplaced` is in progress. This is
 * the call that no order explains, and it must be the last to complete. Tries all orders of the
 * other calls. Returns null if there are too many calls or the budget runs out.
 */
export function statesDuring(problem: Problem, unplaced: number, budget: Budget): readonly unknown[] | null {
  const { calls, model } = problem;
  const states = new Map<string, unknown>();
  const others = [...calls.keys()].filter((other) => other !== unplaced);
  const invoked = calls[unplaced]?.invoked ?? 0;
  const isComplete = explore(problem, others, budget, ({ remaining, state }) => {
    if (earliestCompletion(calls, remaining) > invoked) {
      states.set(model.stateKey(state), state);
    }
  });
  return isComplete ? [...states.values()] : null;
}

/**
 * Visits every configuration reachable by applying these calls in an order consistent with real
 * time. Returns whether it finished within the budget.
 */
function explore(
  { model, initial, calls }: Problem,
  indices: readonly number[],
  budget: Budget,
  visit: (config: Configuration) => void,
): boolean {
  if (indices.length > maxCalls) {
    return false;
  }

  const step = withDeadline(budget, (state: unknown, action: unknown) => model.step(state, action));
  const seen = new Set<string>();
  const stack: Configuration[] = [{ remaining: indices, state: initial, path: null, length: 0, required: 0 }];
  const exploreAll = (): boolean => {
    while (stack.length > 0) {
      const config = stack.pop()!;
      // One character for each remaining call makes a short key.
      const key = `${String.fromCharCode(...config.remaining)} ${model.stateKey(config.state)}`;
      if (seen.has(key)) {
        continue;
      }
      seen.add(key);
      if (seen.size > maxConfigurations) {
        return false;
      }

      visit(config);
      stack.push(...successorsOf(config, calls, step));
    }
    return true;
  };
  return withinBudget(exploreAll, () => false);
}

/** Returns the configurations after each call that both real time and the model allow next. */
function successorsOf(config: Configuration, calls: readonly Call[], step: Problem['model']['step']): Configuration[] {
  const successors: Configuration[] = [];
  const firstEnd = earliestCompletion(calls, config.remaining);
  for (const index of config.remaining) {
    const { action, invoked, required } = calls[index]!;
    if (firstEnd < invoked) {
      continue;
    }
    const nextStates = step(config.state, action);
    if (nextStates.length === 0) {
      continue;
    }

    // The calls that can still take effect. An optional call that completed before the chosen
    // call began has missed its chance, so it is dropped.
    const remaining = config.remaining.filter((other) => other !== index && calls[other]!.completed > invoked);
    const counts = { length: config.length + 1, required: config.required + (required ? 1 : 0) };
    for (const state of nextStates) {
      successors.push({ remaining, state, path: { index, state, previous: config.path }, ...counts });
    }
  }
  return successors;
}

function pathToSteps(last: Path | null): OrderStep[] {
  const steps: OrderStep[] = [];
  for (let path = last; path !== null; path = path.previous) {
    steps.push({ index: path.index, state: path.state });
  }
  return steps.reverse();
}

/** Returns the earliest completion time among the required calls. */
function earliestCompletion(calls: readonly Call[], indices: readonly number[]): number {
  let first = Number.POSITIVE_INFINITY;
  for (const index of indices) {
    const { required, completed } = calls[index]!;
    if (required && completed < first) {
      first = completed;
    }
  }
  return first;
}
