import type { Problem } from '../model.ts';
import { none, type Transitions } from './transitions.ts';

/**
 * Lets the linearizability search detect dead ends early. For each state of the object, it counts
 * two kinds of calls that the search has not yet placed in its order: those that can produce the
 * state, and the required calls that are legal only in that state. For example, a write of 3
 * produces the state 3, and a read of 3 needs it.
 *
 * Calls and states are given as numbers.
 */
export class StateDemand {
  /**
   * `#from` holds the state that each required call needs. `#to` holds the state that each call
   * produces. An entry is `none` if there is no such state.
   */
  readonly #from: Int32Array;
  readonly #to: Int32Array;
  /** For each state, the number of remaining calls that need it, and that produce it. */
  readonly #consumers: Int32Array;
  readonly #producers: Int32Array;

  constructor(from: Int32Array, to: Int32Array, stateCount: number) {
    this.#from = from;
    this.#to = to;
    this.#consumers = new Int32Array(stateCount);
    this.#producers = new Int32Array(stateCount);
    for (let call = 0; call < from.length; call++) {
      this.count(call, 1);
    }
  }

  /**
   * Updates the counts of calls that need or produce each state: adds `call` if `delta` is 1, or
   * removes it if `delta` is -1.
   */
  count(call: number, delta: number): void {
    const from = this.#from[call]!;
    const to = this.#to[call]!;
    if (from !== none) {
      this.#consumers[from] = this.#consumers[from]! + delta;
    }
    if (to !== none) {
      this.#producers[to] = this.#producers[to]! + delta;
    }
  }

  /**
   * Whether leaving the current state by applying this call is a dead end. It is if another
   * required call needs the current state and no remaining call can produce that state again.
   */
  isDeadEnd(call: number, isRequired: boolean, state: number): boolean {
    if (this.#producers[state] !== 0) {
      return false;
    }
    const selfCount = isRequired && this.#from[call] === state ? 1 : 0;
    return this.#consumers[state]! > selfCount;
  }

  /**
   * Whether the search may assume that a call had no effect. It may not if the call is the only way
   * left to reach a state that a required call needs.
   */
  canSkip(call: number, state: number): boolean {
    const to = this.#to[call]!;
    return to === none || to === state || this.#consumers[to] === 0 || this.#producers[to]! > 1;
  }
}

/**
 * Counts, for each state, the calls that need it and the calls that produce it. Returns null if the
 * model does not declare the state before and after each action, or if the initial state is
 * unknown.
 */
export function countStateDemand({ model, initial, calls }: Problem, transitions: Transitions): StateDemand | null {
  const { anyState } = model;
  if (model.transition === undefined) {
    return null;
  }
  // The counts are useless if the initial state is unknown (`anyState`), because every action is
  // legal in that state.
  if (anyState !== undefined && model.stateKey(initial) === model.stateKey(anyState)) {
    return null;
  }

  const from = new Int32Array(calls.length).fill(none);
  const to = new Int32Array(calls.length).fill(none);
  let stateCount = 0;
  for (const [call, { action, required }] of calls.entries()) {
    const transition = model.transition(action);
    if (transition.from !== null && required) {
      from[call] = transitions.stateNumber(transition.from);
    }
    if (transition.to !== null) {
      to[call] = transitions.stateNumber(transition.to);
    }
    stateCount = Math.max(stateCount, from[call]! + 1, to[call]! + 1);
  }
  return new StateDemand(from, to, stateCount);
}
