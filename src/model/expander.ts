import { assert } from '../base/assert.ts';
import { type Fingerprint, newFingerprint, withSalt } from './fingerprint.ts';
import { type FrontierEntry, mostEventually } from './frontier.ts';
import type { Model, Property } from './model.ts';
import type { VisitedSet } from './visited-set.ts';

/**
 * The number of states that a search thread inserts between checks for a full visited set. Checking this rarely is safe because the set reports
 * itself full early, while it still has room for 256 threads to insert this many states each.
 */
const insertionsPerCheck = 32;

/** Statistics about the states that a search thread has generated. */
export interface Counts {
  /** The total number of generated states, including duplicates and initial states. */
  states: number;
  unique: number;
  /** The length of the longest path so far, in states. */
  depth: number;
  /** The number of generated states that are outside the model's boundary. */
  outside: number;
}

/**
 * A state that settles a property's result. For a `sometimes` property, it is a state in which the property holds. For an `always` or `eventually`
 * property, it is the last state of a counterexample.
 */
export interface DecidingState {
  readonly property: number;
  readonly high: number;
  readonly low: number;
  readonly depth: number;
}

/**
 * Generates a state's successors, keeps the new ones, and checks the properties against them. Used by all searches.
 *
 * The visited set is keyed by a state's fingerprint combined with the `eventually` properties that have not yet held on the path to it. A state is
 * therefore expanded again if it is reached with different properties outstanding. Otherwise, a path that satisfied a property could hide a
 * counterexample that passes through the same state.
 */
export class Expander<State, Action> {
  readonly counts: Counts = { states: 0, unique: 0, depth: 0, outside: 0 };
  /**
   * Maps a property's index to the final state of the best example or counterexample found for it. The shortest path wins, and ties go to the lowest
   * fingerprint.
   */
  readonly sightings = new Map<number, DecidingState>();
  readonly #model: Model<State, Action>;
  readonly #visited: VisitedSet;
  readonly #push: (entry: FrontierEntry) => void;
  readonly #deepest: number;
  readonly #key: Fingerprint = newFingerprint();
  readonly #bits: ReadonlyMap<number, number>;
  /** The length of the shortest example or counterexample found so far for each property, indexed by property. */
  readonly #decidedAt: number[];
  /** The number of states inserted since the last check for a full visited set. */
  #insertions = 0;

  /** `push` is called for each new state that the search should expand later. It is not called for states at the maximum depth. */
  constructor(
    model: Model<State, Action>,
    visited: VisitedSet,
    push: (entry: FrontierEntry) => void,
    deepest = Number.POSITIVE_INFINITY,
  ) {
    this.#model = model;
    this.#visited = visited;
    this.#push = push;
    this.#deepest = deepest;
    this.#bits = eventuallyBits(model.properties);
    this.#decidedAt = model.properties.map(() => Number.MAX_SAFE_INTEGER);
  }

  /** Adds the initial states to the search. Must be called before another thread uses the visited set. */
  seed(): void {
    const parent = { ...beginning, waiting: allBits(this.#bits) };
    for (const state of this.#model.initialStates()) {
      if (!this.#model.withinBoundary(state)) continue;
      this.#reach(state, parent);
      if (this.#seesFull()) this.#visited.grow();
    }
  }

  /** Expands a state, growing the visited set if necessary. Requires exclusive access to the set. */
  expandAlone(entry: FrontierEntry): void {
    while (!this.expand(entry)) this.#visited.grow();
  }

  /**
   * Expands a state. Returns false if the visited set fills up, in which case the caller must grow the set and expand the state again. The retry does
   * not count anything twice.
   */
  expand(entry: FrontierEntry): boolean {
    const { states, outside } = this.counts;
    const state = this.#model.unpack(entry.words);
    let isEnd = true;
    for (const action of this.#model.actions(state)) {
      const next = this.#model.next(state, action);
      if (next === null) continue;
      isEnd = false;
      if (this.#model.withinBoundary(next)) this.#reach(next, entry);
      else this.counts.outside++;
      if (!this.#seesFull()) continue;
      this.counts.states = states;
      this.counts.outside = outside;
      return false;
    }
    if (entry.waiting !== 0 && isEnd) this.#judgeEnd(entry);
    return true;
  }

  /**
   * Whether the visited set is full. The check reads every segment of the set, so it runs only once per `insertionsPerCheck` new states. Between
   * checks, this returns false.
   */
  #seesFull(): boolean {
    if (this.#insertions < insertionsPerCheck) return false;
    this.#insertions = 0;
    return this.#visited.isFull;
  }

  #reach(state: State, parent: Parent): void {
    this.counts.states++;
    const key = this.#key;
    this.#model.fingerprint(state, key);
    let { waiting } = parent;
    if (waiting !== 0) {
      waiting = stillWaiting(this.#model.properties, this.#bits, state, waiting);
      withSalt(key, waiting);
    }
    if (!this.#visited.insert(key, parent.high, parent.low)) return;
    const depth = parent.depth + 1;
    const high = key[0] as number;
    const low = key[1] as number;
    this.#insertions++;
    this.counts.unique++;
    if (depth > this.counts.depth) this.counts.depth = depth;
    this.#judge(state, high, low, depth);
    if (depth < this.#deepest) this.#push({ words: this.#model.pack(state), high, low, depth, waiting });
  }

  #judge(state: State, high: number, low: number, depth: number): void {
    const { properties } = this.#model;
    for (let at = 0; at < properties.length; at++) {
      const property = properties[at] as Property<State>;
      if (property.expectation === 'eventually') continue;
      if ((this.#decidedAt[at] as number) < depth) continue;
      if (property.holds(state) !== (property.expectation === 'sometimes')) continue;
      noteSighting(this.sightings, { property: at, high, low, depth });
      this.#decidedAt[at] = depth;
    }
  }

  #judgeEnd({ high, low, depth, waiting }: FrontierEntry): void {
    for (const [at, bit] of this.#bits) {
      if ((waiting & bit) !== 0) noteSighting(this.sightings, { property: at, high, low, depth });
    }
  }
}

type Parent = Omit<FrontierEntry, 'words'>;

/** A placeholder parent for initial states. */
const beginning: Parent = { high: 0, low: 0, depth: 0, waiting: 0 };

/**
 * Records the final state of an example or counterexample for a property, unless a better one is already known. The shorter path wins and ties go to
 * the lower fingerprint, so the result does not depend on which thread finds a state first.
 */
export function noteSighting(sightings: Map<number, DecidingState>, seen: DecidingState): void {
  const known = sightings.get(seen.property);
  if (known === undefined || isBefore(seen, known)) sightings.set(seen.property, seen);
}

/** Assigns a bit to each `eventually` property. The result is keyed by property index. */
export function eventuallyBits<State>(properties: readonly Property<State>[]): Map<number, number> {
  const bits = new Map<number, number>();
  for (const [at, { expectation }] of properties.entries()) {
    if (expectation === 'eventually') bits.set(at, 1 << bits.size);
  }
  assert(bits.size <= mostEventually, `a model has at most ${mostEventually} eventually properties`);
  return bits;
}

export function allBits(bits: ReadonlyMap<number, number>): number {
  return (1 << bits.size) - 1;
}

/** Returns a bitmask of the `eventually` properties that have not held in this state or anywhere earlier on the path. */
export function stillWaiting<State>(
  properties: readonly Property<State>[],
  bits: ReadonlyMap<number, number>,
  state: State,
  waiting: number,
): number {
  let still = waiting;
  for (const [at, bit] of bits) {
    if ((still & bit) !== 0 && (properties[at] as Property<State>).holds(state)) still &= ~bit;
  }
  return still;
}

function isBefore(a: DecidingState, b: DecidingState): boolean {
  if (a.depth !== b.depth) return a.depth < b.depth;
  if (a.high !== b.high) return a.high >>> 0 < b.high >>> 0;
  return a.low >>> 0 < b.low >>> 0;
}
