// The step of a search: *expanding* a state, which means generating its successors. The search
// takes states from the *frontier*, the states that are visited but not yet expanded.
//
// An `eventually` property is *pending* on a path until it holds in one of the path's states. A
// path that ends with a pending property is a counterexample to it.
//
// A state's *key* is a 64-bit hash, which is passed around as two 32-bit halves, `high` and `low`.
// The model's *boundary* limits which states the search explores. States outside it are counted,
// but neither checked nor expanded.

import { assert } from '../base/assert.ts';
import { addSalt, type Fingerprint, newFingerprint } from './fingerprint.ts';
import { type FrontierEntry, maxEventuallyProperties } from './frontier.ts';
import type { Model, Property } from './model.ts';
import type { VisitedSet } from './visited-set.ts';

/**
 * The number of states that a search thread inserts between checks for a full visited set. Checking
 * this rarely is safe because the set reports itself full early, while it still has room for 256
 * threads to insert this many states each.
 */
const insertionsPerCheck = 32;

/** Statistics about the states that a search thread has generated. */
export interface SearchCounts {
  /** The total number of generated states, including duplicates and initial states. */
  states: number;
  unique: number;
  /** The length of the longest path so far, in states. */
  depth: number;
  /** The number of generated states that are outside the model's boundary. */
  outOfBounds: number;
}

/** Combines the counts of several threads. */
export function mergeCounts(all: readonly SearchCounts[]): SearchCounts {
  const sum = { states: 0, unique: 0, depth: 0, outOfBounds: 0 };
  for (const counts of all) {
    sum.states += counts.states;
    sum.unique += counts.unique;
    sum.outOfBounds += counts.outOfBounds;
    sum.depth = Math.max(sum.depth, counts.depth);
  }
  return sum;
}

/**
 * A state that settles a property's result. For a `sometimes` property, it is a state in which the
 * property holds. For an `always` or `eventually` property, it is the last state of a
 * counterexample.
 */
export interface Discovery {
  readonly property: number;
  /** The two halves of the state's key in the visited set. */
  readonly high: number;
  readonly low: number;
  readonly depth: number;
}

/**
 * Generates a state's successors, keeps the new ones, and checks the properties against them.
 *
 * The visited set is keyed by a state's fingerprint combined with the `eventually` properties that
 * have not yet held on the path to it. A state is therefore expanded again if it is reached with
 * different properties pending. Otherwise, a path that satisfied a property could hide a
 * counterexample that passes through the same state.
 */
export class Expander<State, Action> {
  readonly counts = mergeCounts([]);
  /**
   * Maps a property's index to the final state of the best example or counterexample found for it.
   * The shortest path wins, and ties go to the lowest fingerprint.
   */
  readonly discoveries = new Map<number, Discovery>();
  readonly #model: Model<State, Action>;
  readonly #visited: VisitedSet;
  readonly #push: (entry: FrontierEntry) => void;
  readonly #maxDepth: number;
  readonly #key: Fingerprint = newFingerprint();
  readonly #eventuallyBits: ReadonlyMap<number, number>;
  /**
   * The length of the shortest example or counterexample found so far for each property, indexed by
   * property.
   */
  readonly #discoveryDepths: number[];
  /** The number of states inserted since the last check for a full visited set. */
  #insertions = 0;

  /**
   * `push` is called for each new state that the search should expand later. It is not called for
   * states at the maximum depth.
   */
  constructor(
    model: Model<State, Action>,
    visited: VisitedSet,
    push: (entry: FrontierEntry) => void,
    maxDepth = Number.POSITIVE_INFINITY,
  ) {
    this.#model = model;
    this.#visited = visited;
    this.#push = push;
    this.#maxDepth = maxDepth;
    this.#eventuallyBits = eventuallyBits(model.properties);
    this.#discoveryDepths = model.properties.map(() => Number.MAX_SAFE_INTEGER);
  }

  /**
   * Adds the initial states to the search. Must be called before another thread uses the visited
   * set.
   */
  seed(): void {
    const parent = { ...rootParent, pending: allBits(this.#eventuallyBits) };
    for (const state of this.#model.initialStates()) {
      if (!this.#model.withinBoundary(state)) {
        continue;
      }
      this.#visit(state, parent);
      if (this.#pollVisitedFull()) {
        this.#visited.grow();
      }
    }
  }

  /**
   * Expands a state. Returns false if the visited set fills up, in which case the caller must grow
   * the set and expand the state again. The retry does not count anything twice.
   */
  expand(entry: FrontierEntry): boolean {
    const { states, outOfBounds } = this.counts;
    const state = this.#model.unpack(entry.words);
    let isTerminal = true;

    for (const action of this.#model.actions(state)) {
      const next = this.#model.next(state, action);
      if (next === null) {
        continue;
      }
      isTerminal = false;
      if (this.#model.withinBoundary(next)) {
        this.#visit(next, entry);
      } else {
        this.counts.outOfBounds++;
      }

      if (this.#pollVisitedFull()) {
        // Reset the counts that the retry will increment again. `unique` needs no reset, because
        // the retry finds these states already visited.
        this.counts.states = states;
        this.counts.outOfBounds = outOfBounds;
        return false;
      }
    }

    if (entry.pending !== 0 && isTerminal) {
      this.#checkTerminalState(entry);
    }
    return true;
  }

  /**
   * Whether the visited set is full. The check reads every segment of the set, so it runs only once
   * per `insertionsPerCheck` new states. Between checks, this returns false.
   */
  #pollVisitedFull(): boolean {
    if (this.#insertions < insertionsPerCheck) {
      return false;
    }
    this.#insertions = 0;
    return this.#visited.isFull;
  }

  #visit(state: State, parent: Parent): void {
    this.counts.states++;
    const key = this.#key;
    this.#model.fingerprint(state, key);
    let { pending } = parent;
    if (pending !== 0) {
      pending = pendingProperties(this.#model.properties, this.#eventuallyBits, state, pending);
      addSalt(key, pending);
    }
    if (!this.#visited.insert(key, parent.high, parent.low)) {
      return;
    }

    const depth = parent.depth + 1;
    const high = key[0]!;
    const low = key[1]!;
    this.#insertions++;
    this.counts.unique++;
    if (depth > this.counts.depth) {
      this.counts.depth = depth;
    }

    this.#checkProperties(state, high, low, depth);
    if (depth < this.#maxDepth) {
      this.#push({ words: this.#model.pack(state), high, low, depth, pending });
    }
  }

  #checkProperties(state: State, high: number, low: number, depth: number): void {
    const { properties } = this.#model;
    for (let index = 0; index < properties.length; index++) {
      const property = properties[index]!;
      if (property.expectation === 'eventually') {
        continue;
      }
      if (this.#discoveryDepths[index]! < depth) {
        continue;
      }
      if (isDecisive(property, state)) {
        recordDiscovery(this.discoveries, { property: index, high, low, depth });
        this.#discoveryDepths[index] = depth;
      }
    }
  }

  #checkTerminalState({ high, low, depth, pending }: FrontierEntry): void {
    for (const [index, bit] of this.#eventuallyBits) {
      if ((pending & bit) !== 0) {
        recordDiscovery(this.discoveries, { property: index, high, low, depth });
      }
    }
  }
}

type Parent = Omit<FrontierEntry, 'words'>;

/** A placeholder predecessor for the model's initial states, which have none. */
const rootParent: Parent = { high: 0, low: 0, depth: 0, pending: 0 };

/**
 * Whether a state is an example of a `sometimes` property, or a counterexample to an `always`
 * property.
 */
function isDecisive<State>(property: Property<State>, state: State): boolean {
  const holds = property.holds(state);
  return property.expectation === 'sometimes' ? holds === true : holds === false;
}

/**
 * Records the final state of an example or counterexample for a property, unless a better one is
 * already known. The shorter path wins and ties go to the lower fingerprint, so the result does not
 * depend on which thread finds a state first.
 */
export function recordDiscovery(discoveries: Map<number, Discovery>, discovery: Discovery): void {
  const best = discoveries.get(discovery.property);
  if (best === undefined || isBefore(discovery, best)) {
    discoveries.set(discovery.property, discovery);
  }
}

/** Assigns a bit to each `eventually` property. The result is keyed by property index. */
export function eventuallyBits<State>(properties: readonly Property<State>[]): Map<number, number> {
  const bits = new Map<number, number>();
  for (const [index, { expectation }] of properties.entries()) {
    if (expectation === 'eventually') {
      bits.set(index, 1 << bits.size);
    }
  }
  assert(bits.size <= maxEventuallyProperties, `the limit is ${maxEventuallyProperties} "eventually" properties`);
  return bits;
}

export function allBits(bits: ReadonlyMap<number, number>): number {
  return (1 << bits.size) - 1;
}

/**
 * Returns a bitmask of the `eventually` properties that have not held in this state or anywhere
 * earlier on the path.
 */
export function pendingProperties<State>(
  properties: readonly Property<State>[],
  bits: ReadonlyMap<number, number>,
  state: State,
  pending: number,
): number {
  let remaining = pending;
  for (const [index, bit] of bits) {
    if ((remaining & bit) !== 0 && properties[index]!.holds(state)) {
      remaining &= ~bit;
    }
  }
  return remaining;
}

function isBefore(a: Discovery, b: Discovery): boolean {
  if (a.depth !== b.depth) {
    return a.depth < b.depth;
  }
  if (a.high !== b.high) {
    return a.high >>> 0 < b.high >>> 0;
  }
  return a.low >>> 0 < b.low >>> 0;
}
