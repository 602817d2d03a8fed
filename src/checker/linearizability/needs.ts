import type { Problem } from './model.ts';
import { none, type Transitions } from './transitions.ts';

/** Tracks two counts for each object state: the required calls that still need that state, and the calls that can still produce it. */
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
   * Whether moving away from the current state with this call would strand other calls. They are stranded if they need this state and no later call
   * can restore it.
   */
  strandedBy(call: number, mustHappen: boolean, state: number): boolean {
    if (this.#given[state] !== 0) return false;
    const ownNeed = mustHappen && this.#from[call] === state ? 1 : 0;
    return (this.#needed[state] as number) > ownNeed;
  }

  /** Whether a call can be treated as having no effect, because no required call depends on it to produce a state. */
  canDoWithout(call: number, state: number): boolean {
    const to = this.#to[call] as number;
    return to === none || to === state || this.#needed[to] === 0 || (this.#given[to] as number) > 1;
  }
}

/** Counts the states that a problem's calls need. Returns null if the model does not define which states its actions need. */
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
