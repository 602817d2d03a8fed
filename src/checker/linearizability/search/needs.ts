import type { Problem } from '../model.ts';
import { none, type Transitions } from './transitions.ts';

/**
 * Lets the search detect dead ends early. For each object state, counts the remaining calls that must take effect and are legal only in that state,
 * and the remaining calls that can produce it. For example, a read of 3 needs the state 3, and a write of 3 produces it.
 */
export class Needs {
  /**
   * `#from` holds the state that each required call needs. `#to` holds the state that each call produces. An entry is `none` if there is no such
   * state.
   */
  readonly #from: Int32Array;
  readonly #to: Int32Array;
  readonly #needed: Int32Array;
  readonly #given: Int32Array;

  constructor(from: Int32Array, to: Int32Array, stateCount: number) {
    this.#from = from;
    this.#to = to;
    this.#needed = new Int32Array(stateCount);
    this.#given = new Int32Array(stateCount);
    for (let call = 0; call < from.length; call++) this.count(call, 1);
  }

  /** Adds a call to the counts if `change` is 1, or removes it if `change` is -1. */
  count(call: number, change: number): void {
    const from = this.#from[call] as number;
    const to = this.#to[call] as number;
    if (from !== none) this.#needed[from] = (this.#needed[from] as number) + change;
    if (to !== none) this.#given[to] = (this.#given[to] as number) + change;
  }

  /**
   * Whether leaving the current state by applying this call is a dead end. It is if another required call needs the current state and no remaining
   * call can produce that state again.
   */
  strandedBy(call: number, mustHappen: boolean, state: number): boolean {
    if (this.#given[state] !== 0) return false;
    const ownNeed = mustHappen && this.#from[call] === state ? 1 : 0;
    return (this.#needed[state] as number) > ownNeed;
  }

  /**
   * Whether the search may assume that a call had no effect. It may not if the call is the only way left to reach a state that a required call needs.
   */
  canDoWithout(call: number, state: number): boolean {
    const to = this.#to[call] as number;
    return to === none || to === state || this.#needed[to] === 0 || (this.#given[to] as number) > 1;
  }
}

/**
 * Counts, for each state, the calls that need it and the calls that produce it. Returns null if the model does not declare the state before and after
 * each action, or if the initial state is unknown.
 */
export function needsOf({ model, initial, calls }: Problem, transitions: Transitions): Needs | null {
  const { anything } = model;
  // The counts are useless if the initial state is unknown (`anything`), because every action is legal in that state.
  if (model.ends === undefined) return null;
  if (anything !== undefined && model.stateKey(initial) === model.stateKey(anything)) return null;
  const from = new Int32Array(calls.length).fill(none);
  const to = new Int32Array(calls.length).fill(none);
  let stateCount = 0;
  for (const [call, { action, required }] of calls.entries()) {
    const ends = model.ends(action);
    if (ends.from !== null && required) from[call] = transitions.stateNumber(ends.from);
    if (ends.to !== null) to[call] = transitions.stateNumber(ends.to);
    stateCount = Math.max(stateCount, (from[call] as number) + 1, (to[call] as number) + 1);
  }
  return new Needs(from, to, stateCount);
}
