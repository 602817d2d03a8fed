import { PairTable } from '../../../base/pair-table.ts';
import { type Budget, BudgetExceeded } from '../../budget.ts';
import type { SequentialModel } from '../model.ts';

/** A sentinel for "no state". */
export const none = -1;

/**
 * If an action has several possible next states, `step` returns a *handle* for the list of them.
 * Handles count down from this value, so they differ from all state numbers and from `none`.
 */
const firstHandle = -2;

/** Estimated sizes on the JavaScript heap, for enforcing the memory limit. */
const bytesPerCharacter = 2;
const bytesPerState = 200;
const bytesPerStateList = 100;

/**
 * Computes and memoizes a model's transitions, representing states and actions as numbers. A new
 * transition may be slow to compute and produce a large state, so this class throws BudgetExceeded
 * if time or memory runs out.
 */
export class Transitions {
  readonly #model: SequentialModel;
  readonly #budget: Budget;
  readonly #states: unknown[] = [];
  readonly #stateNumbers = new Map<string, number>();
  readonly #actions: unknown[] = [];
  readonly #actionNumbers = new Map<string, number>();
  /**
   * Cached results of `step`, keyed by state and action. A state is stored as its number plus 1,
   * because 0 means "not computed yet".
   */
  readonly #steps = new PairTable(1 << 7);
  /** The lists of states that the handles stand for. */
  readonly #multiStates: (readonly number[])[] = [];
  /** The total length of all state keys. */
  #textLength = 0;

  constructor(model: SequentialModel, budget: Budget) {
    this.#model = model;
    this.#budget = budget;
  }

  /** Estimated memory usage in bytes. */
  get bytes(): number {
    const stateBytes = bytesPerCharacter * this.#textLength + bytesPerState * this.#states.length;
    return stateBytes + this.#steps.bytes + bytesPerStateList * this.#multiStates.length;
  }

  state(id: number): unknown {
    // No null check here, because null may be a valid model state.
    return this.#states[id];
  }

  stateNumber(state: unknown): number {
    const key = this.#model.stateKey(state);
    return this.#stateNumbers.getOrInsertComputed(key, () => {
      this.#textLength += key.length;
      return this.#states.push(state) - 1;
    });
  }

  actionNumber(action: unknown): number {
    return this.#actionNumbers.getOrInsertComputed(this.#model.actionKey(action), () => this.#actions.push(action) - 1);
  }

  get actions(): readonly unknown[] {
    return this.#actions;
  }

  /**
   * Returns the number of the next state, or `none` (-1) if the action is illegal. If several next
   * states are possible, returns a handle less than -1. Pass the handle to `statesFor` to get their
   * numbers.
   */
  step(state: number, action: number): number {
    const cached = this.#steps.get(state, action);
    if (cached === 0) {
      return this.#compute(state, action);
    }
    return cached > 0 ? cached - 1 : cached;
  }

  /**
   * Returns the numbers of the possible next states, given the negative handle that `step` returns
   * when there is more than one.
   */
  statesFor(handle: number): readonly number[] {
    return this.#multiStates[firstHandle - handle] ?? [];
  }

  #compute(state: number, action: number): number {
    const { memoryBytes, heapBytes = memoryBytes } = this.#budget;
    if (this.#budget.deadlineReached()) {
      throw new BudgetExceeded('time');
    }
    if (this.bytes > heapBytes) {
      throw new BudgetExceeded('memory');
    }

    const nextStates = this.#model.step(this.state(state), this.#actions[action]);
    let to = nextStates.length === 0 ? none : this.stateNumber(nextStates[0]);
    if (nextStates.length > 1) {
      to = firstHandle - this.#multiStates.length;
      this.#multiStates.push(nextStates.map((next) => this.stateNumber(next)));
    }
    this.#steps.add(state, action, to < 0 ? to : to + 1);
    return to;
  }
}
