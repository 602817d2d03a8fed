import { type Budget, isWorkDone, untilDeadline, withinBudget } from '../../budget.ts';
import type { Call, Problem, SequentialModel } from '../model.ts';
import type { LinearizationResult } from './search.ts';

/**
 * The maximum number of calls in a stretch, and the maximum number of candidate orders kept at any time. A stretch is the set of calls between two
 * points at which no call is open. If either limit is exceeded, the general search is used instead.
 */
const mostTogether = 8;
const mostWays = 32;

const callsBetweenLooks = 4096;

/** A possible order of the calls processed so far, and the resulting state. */
interface Way {
  readonly state: unknown;
  /** A bitmask of the calls in the current stretch that have taken effect. It resets to 0 once all of them have. */
  readonly done: number;
  /** The calls ordered so far, as a linked list that starts with the last call. Null if empty. */
  readonly path: Path | null;
}

interface Path {
  readonly call: number;
  readonly before: Path | null;
}

/**
 * Checks histories in which few calls overlap, for example because the clients are spread over many keys. This is faster than the general search. It
 * splits the history into stretches wherever no call is open, and tries every order of the few calls in each stretch. Only the possible end states
 * carry over from one stretch to the next. Returns null if any call is optional or too many calls overlap.
 */
export function decideByStretches(problem: Problem, budget: Budget): LinearizationResult | null {
  let from = 0;
  const decided = (): LinearizationResult | null => {
    const { calls, initial, model } = problem;
    const step = untilDeadline(budget, (state: unknown, action: unknown) => model.step(state, action));
    let ways: readonly Way[] = [{ state: initial, done: 0, path: null }];
    let look = callsBetweenLooks;
    while (from < calls.length) {
      if (from >= look) {
        look = from + callsBetweenLooks;
        if (isWorkDone(budget)) return { kind: 'gave-up', reason: 'time', explained: from };
      }
      const end = endOfStretch(calls, from);
      if (end < 0) return null;
      for (let left = end - from; left > 0; left--) {
        ways = extended({ calls, model, step }, ways, from, end);
        if (ways.length > mostWays) return null;
      }
      if (ways.length === 0) return { kind: 'not-linearizable', explained: from };
      from = end;
    }
    return { kind: 'linearizable', order: orderOf(ways[0]?.path ?? null, calls.length) };
  };
  return withinBudget(decided, (reason) => ({ kind: 'gave-up', reason, explained: from }));
}

/** The inputs needed to try out orders: the problem's calls, its model, and a step function with a time limit. */
interface Trying extends Pick<Problem, 'calls' | 'model'> {
  /** The model's step function. Throws BudgetExceeded when time runs out. */
  step(state: unknown, action: unknown): readonly unknown[];
}

/**
 * Returns the end of a stretch: the first call after `from` that was invoked while no other call was open. Returns -1 if the stretch is too long or
 * contains an optional call.
 */
function endOfStretch(calls: readonly Call[], from: number): number {
  let latest = Number.NEGATIVE_INFINITY;
  for (let number = from; number < calls.length; number++) {
    const { invoked, completed, required } = calls[number] as Call;
    if (invoked > latest && number > from) return number;
    if (!required || number === from + mostTogether) return -1;
    if (completed > latest) latest = completed;
  }
  return calls.length;
}

/** Extends each candidate order by one more call from the stretch, in every way that the model and real-time order allow. */
function extended(trying: Trying, ways: readonly Way[], from: number, end: number): Way[] {
  const next: Way[] = [];
  const all = (1 << (end - from)) - 1;
  for (let place = 0; place < ways.length; place++) {
    const way = ways[place] as Way;
    for (let number = from; number < end; number++) {
      const done = way.done | (1 << (number - from));
      if (done === way.done || (all > 1 && !mayComeNext(trying.calls, number, way.done, from, end))) continue;
      follow(trying, way, number, done === all ? 0 : done, next);
    }
  }
  return next;
}

/** Extends the order `before` with `call` and appends the results to `next`, skipping duplicates. */
function follow({ model, calls, step }: Trying, before: Way, call: number, done: number, next: Way[]): void {
  const states = step(before.state, (calls[call] as Call).action);
  for (let place = 0; place < states.length; place++) {
    const state = states[place];
    if (next.length === 0 || isNew(model, next, state, done)) {
      next.push({ state, done, path: { call, before: before.path } });
    }
  }
}

function isNew(model: SequentialModel, next: readonly Way[], state: unknown, done: number): boolean {
  const key = model.stateKey(state);
  return !next.some((other) => other.done === done && model.stateKey(other.state) === key);
}

/** Whether a call may take effect next. Every call in the stretch that completed before this one was invoked must already have taken effect. */
function mayComeNext(calls: readonly Call[], number: number, done: number, from: number, end: number): boolean {
  const { invoked } = calls[number] as Call;
  for (let other = from; other < end; other++) {
    if ((done & (1 << (other - from))) === 0 && (calls[other] as Call).completed < invoked) return false;
  }
  return true;
}

function orderOf(last: Path | null, count: number): Int32Array {
  const order = new Int32Array(count);
  let place = count;
  for (let path = last; path !== null; path = path.before) order[--place] = path.call;
  return order;
}
