import { type Budget, BudgetExceeded, type Exhausted, isWorkDone, withinBudget } from '../../budget.ts';
import type { Call, Item, Problem } from '../model.ts';
import { Candidates, nobody } from './candidates.ts';
import { SearchConfiguration } from './configuration.ts';
import { Memo } from './memo.ts';
import { Outlook } from './outlook.ts';

export type LinearizationResult =
  /** The history is linearizable. `order` lists the numbers of the calls that took effect, in an order that explains the history. */
  | { readonly kind: 'linearizable'; readonly order: ArrayLike<number> }
  /**
   * The history is not linearizable. At least the first `explained` calls to complete have a legal order. `contradiction`, if known, is a small set
   * of calls that has no legal order.
   */
  | {
      readonly kind: 'not-linearizable';
      readonly explained: number;
      readonly contradiction?: readonly Item[];
    }
  | { readonly kind: 'gave-up'; readonly reason: Exhausted; readonly explained: number };

const stepsBetweenLooks = 512;

/**
 * Searches for an order of the calls that satisfies both the model and real-time order. The search is an iterative depth-first search (Wing and Gong
 * 1993) that memoizes visited configurations (Lowe 2017). See `SearchConfiguration`, `Memo` and `Candidates` for the orders that it can skip.
 */
export function search(problem: Problem, budget: Budget): LinearizationResult {
  if (budget.deadlineReached()) return { kind: 'gave-up', reason: 'time', explained: 0 };
  const { reduced, numbers } = reduce(problem);
  const searching = new Search(reduced, budget);
  const result = searching.run();
  if (result.kind !== 'linearizable')
    return { ...result, explained: completedBefore(problem, reduced, result.explained) };
  if (numbers === null) return result;
  const order = new Int32Array(result.order.length);
  for (let place = 0; place < order.length; place++) order[place] = numbers[result.order[place] as number] as number;
  return { kind: 'linearizable', order };
}

/**
 * Simplifies a problem with its model's `reduce` function. `numbers` maps each remaining call to its original number, and is null if the numbering is
 * unchanged.
 */
function reduce(problem: Problem): {
  readonly reduced: Problem;
  readonly numbers: readonly number[] | null;
} {
  const { model, calls } = problem;
  const less = model.reduce?.(calls, problem.initial) ?? null;
  if (less === null) return { reduced: problem, numbers: null };
  const numbers: number[] = [];
  const kept: Call[] = [];
  for (let number = 0; number < calls.length; number++) {
    const call = calls[number] as Call;
    const action = less.actions[number];
    if (action === null || action === undefined) continue;
    numbers.push(number);
    const { invoked, completed, required } = call;
    kept.push(action === call.action ? call : { action, invoked, completed, required });
  }
  return { reduced: { model, initial: less.initial, calls: kept }, numbers };
}

/**
 * Translates the search's progress from the simplified problem back to the original, which may have more calls. The search got through the first
 * `explained` completions of the simplified problem. Returns how many original calls completed before the next one.
 */
function completedBefore(problem: Problem, reduced: Problem, explained: number): number {
  const times = Float64Array.from(reduced.calls, (call) => call.completed).sort();
  const time = times[explained] ?? Number.POSITIVE_INFINITY;
  return problem.calls.filter((call) => call.completed < time).length;
}

class Search {
  readonly #budget: Budget;
  readonly #here: SearchConfiguration;
  readonly #candidates: Candidates;
  readonly #memo: Memo;
  readonly #frames: Frame[] = [];
  #explained = 0;
  #stepsToLook = stepsBetweenLooks;

  constructor(problem: Problem, budget: Budget) {
    this.#budget = budget;
    this.#here = new SearchConfiguration(problem, budget);
    this.#candidates = new Candidates(this.#here, new Outlook(this.#here, problem.model.precedes));
    this.#memo = new Memo(this.#here.must.length);
  }

  run(): LinearizationResult {
    return withinBudget(
      () => this.#run(),
      (reason) => ({ kind: 'gave-up', reason, explained: this.#explained }),
    );
  }

  #run(): LinearizationResult {
    const here = this.#here;
    const frames = this.#frames;
    const { stack } = this.#candidates;
    here.begin();
    here.settle();
    if (here.atEnd) return { kind: 'linearizable', order: here.order() };
    this.#enter(0);
    for (;;) {
      const frame = frames.at(-1);
      if (frame === undefined) return { kind: 'not-linearizable', explained: this.#explained };
      here.undoTo(frame.trailLength);
      here.state = frame.state;
      if (stack.length === frame.candidatesFrom) {
        frames.pop();
        continue;
      }
      const call = stack.pop();
      this.#follow(call, stack.pop(), frame.unseenSince);
      if (here.atEnd) return { kind: 'linearizable', order: here.order() };
      this.#look();
    }
  }

  #follow(call: number, next: number, unseenSince: number): void {
    const here = this.#here;
    if (call === nobody) {
      const observed = here.letGo();
      if (!here.atEnd) this.#enter(observed ? 0 : unseenSince);
      return;
    }
    const completing = here.timeline.returns[here.position] as number;
    here.take(call, next);
    const observed = here.settle();
    if (here.atEnd) return;
    const unseen = here.overwrites[call] === 1 && !observed;
    this.#enter(unseen ? here.completed(completing) : 0);
  }

  /**
   * Continues the search from the current configuration, unless it has already been visited.
   *
   * `overwrittenBefore` is nonzero only if the last call was an overwrite whose value nothing has observed yet. It is then the time of the first
   * completion after that overwrite. Another overwrite invoked before that time could have gone first, so it need not be tried next.
   */
  #enter(overwrittenBefore: number): void {
    const here = this.#here;
    const unseenSince = overwrittenBefore === 0 || here.awaitsOverwrite ? 0 : overwrittenBefore;
    this.#explained = Math.max(this.#explained, here.position);
    if (!this.#memo.add(here.position, here.state, here.must, here.may)) return;
    const { trailLength, state } = here;
    this.#frames.push({ trailLength, state, unseenSince, candidatesFrom: this.#candidates.stack.length });
    this.#candidates.push(unseenSince);
  }

  /** Checks that the search is within its memory and work budgets. The time budget is checked by `Transitions` before each new model step. */
  #look(): void {
    if (--this.#stepsToLook > 0) return;
    this.#stepsToLook = stepsBetweenLooks;
    if (isWorkDone(this.#budget)) throw new BudgetExceeded('time');
    const held = this.#here.bytes + frameBytes * this.#frames.length + this.#candidates.stack.bytes;
    if (this.#memo.bytes + held > this.#budget.memoryBytes) throw new BudgetExceeded('memory');
  }
}

/** A configuration on the path to the current one, to which the search can backtrack. */
interface Frame {
  readonly trailLength: number;
  readonly state: number;
  /**
   * Nonzero only if the last call was an overwrite whose value nothing has observed yet. It is then the time of the first completion after that
   * overwrite. Another overwrite invoked before that time could have gone first, so the search does not try it next.
   */
  readonly unseenSince: number;
  /** The index in the candidate stack at which this configuration's candidates begin. */
  readonly candidatesFrom: number;
}

/** The estimated size of one `Frame`, in bytes. */
const frameBytes = 56;
