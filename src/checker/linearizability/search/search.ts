// The general search for a linearization. It works for every model, and may take exponential time.
//
// The search walks through the completions in history order. To pass a completion, it must have
// applied that call to the model. Before that, it may apply any other *open* call: one that has
// been invoked but not yet applied. For example, on a queue:
//
//   A   |--- enqueue 1 ---|
//   B      |--- enqueue 2 ---|
//   C                           |- dequeue returns 2 -|
//
// It applies A, which completes first, and then B. C is illegal in the state [1, 2], so it
// backtracks, and applies B before A. In the state [2, 1], C is legal: the order is B, A, C.
//
// A *configuration* is a point in the search: the completions passed, the model's state, and the
// open calls. Its *candidates* are the calls that may be applied next. A call's number, or ID, is
// its index in `problem.calls`.

import { type Budget, BudgetExceeded, type BudgetLimit, isBudgetExhausted, withinBudget } from '../../budget.ts';
import type { Call, CallRef, Problem } from '../model.ts';
import { Candidates, skipCall } from './candidates.ts';
import { SearchConfiguration } from './configuration.ts';
import { Lookahead } from './lookahead.ts';
import { Memo } from './memo.ts';

export type LinearizationResult =
  /**
   * The history is linearizable. `order` lists the numbers of the calls that took effect, in an
   * order that explains the history.
   */
  | { readonly kind: 'linearizable'; readonly order: ArrayLike<number> }
  /**
   * The history is not linearizable. At least the first `explained` calls to complete have a legal
   * order. `contradiction`, if known, is a small set of calls that has no legal order.
   */
  | {
      readonly kind: 'not-linearizable';
      readonly explained: number;
      readonly contradiction?: readonly CallRef[];
    }
  | { readonly kind: 'gave-up'; readonly reason: BudgetLimit; readonly explained: number };

/** The number of search steps between two checks of the budget. */
const budgetCheckInterval = 512;

/**
 * Searches for an order of the calls that satisfies both the model and real-time order. The search
 * is an iterative depth-first search (Wing and Gong 1993) that memoizes visited configurations
 * (Lowe 2017). It gives up when the budget of time, work or memory runs out.
 */
export function search(problem: Problem, budget: Budget): LinearizationResult {
  if (budget.deadlineReached()) {
    return { kind: 'gave-up', reason: 'time', explained: 0 };
  }

  const { reduced, ids } = reduce(problem);
  const searcher = new Search(reduced, budget);
  const result = searcher.run();
  if (result.kind !== 'linearizable') {
    return { ...result, explained: completedBefore(problem, reduced, result.explained) };
  }
  if (ids === null) {
    return result;
  }
  return { kind: 'linearizable', order: Int32Array.from(result.order, (id) => ids[id]!) };
}

/**
 * Simplifies a problem with its model's `reduce` function. `ids` maps each remaining call to its
 * original number, and is null if the numbering is unchanged.
 */
function reduce(problem: Problem) {
  const { model, calls } = problem;
  const simplified = model.reduce?.(calls, problem.initial) ?? null;
  if (simplified === null) {
    return { reduced: problem, ids: null };
  }

  const ids: number[] = [];
  const remainingCalls: Call[] = [];
  for (let id = 0; id < calls.length; id++) {
    const call = calls[id]!;
    const action = simplified.actions[id];
    if (action === null || action === undefined) {
      continue;
    }
    ids.push(id);
    const { invoked, completed, required } = call;
    remainingCalls.push(action === call.action ? call : { action, invoked, completed, required });
  }
  return { reduced: { model, initial: simplified.initial, calls: remainingCalls }, ids };
}

/**
 * Translates the search's progress from the simplified problem back to the original, which may have
 * more calls. The search got through the first `explained` completions of the simplified problem.
 * Returns how many original calls completed before the next one.
 */
function completedBefore(problem: Problem, reduced: Problem, explained: number): number {
  const times = Float64Array.from(reduced.calls, (call) => call.completed).sort();
  const time = times[explained] ?? Number.POSITIVE_INFINITY;
  return problem.calls.filter((call) => call.completed < time).length;
}

/**
 * A frame of the backtracking stack: an earlier point in the linearizability search to which it can
 * return.
 */
interface Frame {
  /** The length of the configuration's undo log (its *trail*) at this point. */
  readonly trailLength: number;
  readonly state: number;
  /**
   * If the last call applied was an overwrite that nothing has read yet, this is the time of the
   * first completion after it. Otherwise it is `nothingUnseen`. `#enter` explains its use.
   */
  readonly unseenSince: number;
  /** The index in the candidate stack at which this configuration's candidates begin. */
  readonly candidatesFrom: number;
}

/**
 * The value of `unseenSince` that rules out no candidate, because no call is invoked before time 0.
 */
const nothingUnseen = 0;

/** The estimated size of one frame of the search's backtracking stack, in bytes. */
const frameBytes = 56;

class Search {
  readonly #budget: Budget;
  readonly #config: SearchConfiguration;
  readonly #candidates: Candidates;
  readonly #memo: Memo;
  readonly #frames: Frame[] = [];
  #explained = 0;
  #stepsUntilCheck = budgetCheckInterval;

  constructor(problem: Problem, budget: Budget) {
    this.#budget = budget;
    this.#config = new SearchConfiguration(problem, budget);
    this.#candidates = new Candidates(
      this.#config,
      new Lookahead(this.#config, problem.model.canReach),
      problem.model.rulesOut,
    );
    this.#memo = new Memo(this.#config.required.length);
  }

  run(): LinearizationResult {
    return withinBudget(
      () => this.#explore(),
      (reason) => ({ kind: 'gave-up', reason, explained: this.#explained }),
    );
  }

  #explore(): LinearizationResult {
    const config = this.#config;
    const frames = this.#frames;
    const { stack } = this.#candidates;

    config.start();
    config.applyReads();
    if (config.atEnd) {
      return { kind: 'linearizable', order: config.order() };
    }

    this.#enter(nothingUnseen);
    for (;;) {
      const frame = frames.at(-1);
      if (frame === undefined) {
        return { kind: 'not-linearizable', explained: this.#explained };
      }

      // Return to the frame's configuration. If it has no candidate left, backtrack further.
      config.undoTo(frame.trailLength);
      config.state = frame.state;
      if (stack.length === frame.candidatesFrom) {
        frames.pop();
        continue;
      }

      // A candidate takes two entries of the stack.
      const call = stack.pop();
      const nextState = stack.pop();
      this.#tryCall(call, nextState, frame.unseenSince);
      if (config.atEnd) {
        return { kind: 'linearizable', order: config.order() };
      }
      this.#checkBudget();
    }
  }

  /**
   * Takes one step: applies a candidate and all open reads that are legal in the resulting state
   * `next`, and enters that configuration. The special candidate `skipCall` applies no call, and
   * assumes instead that the next call to complete had no effect.
   */
  #tryCall(call: number, next: number, unseenSince: number): void {
    const config = this.#config;
    if (call === skipCall) {
      const observed = config.skip();
      if (!config.atEnd) {
        this.#enter(observed ? nothingUnseen : unseenSince);
      }
      return;
    }

    // This is the next call to complete. `observed` says whether any read saw the new state.
    const completing = config.timeline.returns[config.position]!;
    config.apply(call, next);
    const observed = config.applyReads();
    if (config.atEnd) {
      return;
    }

    const unseen = config.overwrites[call] === 1 && !observed;
    this.#enter(unseen ? config.completed(completing) : nothingUnseen);
  }

  /**
   * Continues the search from the current configuration, unless it has already been visited.
   *
   * `overwrittenBefore` is `nothingUnseen` unless the last call was an overwrite whose value
   * nothing has observed yet. It is then the time of the first completion after that overwrite.
   * Another overwrite invoked before that time is not tried next. It would only erase the unread
   * value, and the search has already had the chance to apply it before the first overwrite.
   *
   * This shortcut is not taken while an unconditional write is open that must still take effect
   * (`awaitsOverwrite`), because a further overwrite could explain why nothing read that write.
   */
  #enter(overwrittenBefore: number): void {
    const config = this.#config;
    const unseenSince =
      overwrittenBefore === nothingUnseen || config.awaitsOverwrite ? nothingUnseen : overwrittenBefore;
    this.#explained = Math.max(this.#explained, config.position);
    if (!this.#memo.add(config.position, config.state, config.required, config.optional)) {
      return;
    }

    const { trailLength, state } = config;
    this.#frames.push({ trailLength, state, unseenSince, candidatesFrom: this.#candidates.stack.length });
    this.#candidates.push(unseenSince);
  }

  /**
   * Throws if the budget of time, work or memory has run out. To stay cheap, it checks only once in
   * `budgetCheckInterval` calls.
   */
  #checkBudget(): void {
    this.#stepsUntilCheck--;
    if (this.#stepsUntilCheck > 0) {
      return;
    }
    this.#stepsUntilCheck = budgetCheckInterval;
    if (isBudgetExhausted(this.#budget)) {
      throw new BudgetExceeded('time');
    }
    const usedBytes = this.#config.bytes + frameBytes * this.#frames.length + this.#candidates.stack.bytes;
    if (this.#memo.bytes + usedBytes > this.#budget.memoryBytes) {
      throw new BudgetExceeded('memory');
    }
  }
}
