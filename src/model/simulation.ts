// Checks a model by random walks (`--search simulation`). This is unrelated to src/simulator/.
//
// A model has three kinds of properties. `always` must hold in every state, and a state in which it
// fails is a counterexample. `sometimes` must hold in some state, which is then an example.
// `eventually` must hold somewhere on every path to a terminal state, a state without successors.

import { type Random, seededRandom } from '../base/random.ts';
import { allBits, eventuallyBits, isDecisive, pendingProperties, type SearchCounts } from './expander.ts';
import type { Model } from './model.ts';
import { pathOfKeys, stateKey } from './path.ts';
import { isDecided, type PropertyResult, type SearchLimits, type SearchResult, type StopReason } from './search.ts';

/**
 * After this many states, the search reports its progress and checks whether it should stop. The
 * interval is measured in states rather than walks, because a single walk may be long.
 */
export const statesPerCheck = 1024;
/** The default maximum length of a random walk, in states. */
export const defaultWalkDepth = 100;

/**
 * Maps a property's index to the shortest example or counterexample that the random walks have
 * found. Each path is stored as a list of *keys*, which are the hashes of its states.
 */
export type WalkPaths = Map<number, readonly string[]>;

/**
 * Performs random walks through a model. Each walk runs from an initial state to a terminal state
 * or the depth limit. Random walks suit models that are too large to search exhaustively: they can
 * find counterexamples, but cannot prove that none exist. Runs on the current thread;
 * `searchInParallel` uses all cores.
 */
export function simulate<State, Action>(
  model: Model<State, Action>,
  seed: number,
  walks: number,
  limits: SearchLimits = {},
): SearchResult<State, Action> {
  const walker = new Walker(model, seededRandom(seed), limits.depth ?? defaultWalkDepth);
  let stopReason: StopReason | null = null;
  let remaining = walks;
  while (remaining > 0 && stopReason === null) {
    remaining -= walker.walk(remaining, statesPerCheck);
    const progress = { ...walker.counts, bytes: 0 };
    limits.progress?.(progress);
    stopReason = isDecided(model, walker.walkPaths) ? 'found' : (limits.stop?.(progress) ?? null);
  }

  return {
    ...walker.counts,
    strategy: 'simulation',
    stopReason: stopReason ?? 'walks',
    completeDepth: 0,
    findings: collectWalkFindings(model, walker.walkPaths),
  };
}

export function collectWalkFindings<State, Action>(
  model: Model<State, Action>,
  walkPaths: WalkPaths,
): PropertyResult<State, Action>[] {
  return model.properties.map((property, index) => {
    const keys = walkPaths.get(index);
    return { property, path: keys === undefined ? null : pathOfKeys(model, keys) };
  });
}

interface Walk<State> {
  /** The state that the walk visits next. */
  state: State;
  /** A bitmask of the `eventually` properties that have not held yet. */
  pending: number;
  /** The keys of the states so far: in order, and as a set. */
  readonly keys: string[];
  readonly visited: Set<string>;
}

/**
 * Performs random walks through a model. Visited states are forgotten after each walk, so `unique`
 * counts a state once per walk that visits it.
 */
export class Walker<State, Action> {
  readonly counts: SearchCounts = { states: 0, unique: 0, depth: 0, outOfBounds: 0 };
  readonly walkPaths: WalkPaths = new Map();
  readonly #model: Model<State, Action>;
  readonly #random: Random;
  readonly #maxDepth: number;
  /** Maps the index of each `eventually` property to its bit in `Walk.pending`. */
  readonly #eventuallyBits: ReadonlyMap<number, number>;
  /** The walk in progress, or null between walks. */
  #currentWalk: Walk<State> | null = null;

  constructor(model: Model<State, Action>, random: Random, maxDepth: number) {
    this.#model = model;
    this.#random = random;
    this.#maxDepth = maxDepth;
    this.#eventuallyBits = eventuallyBits(model.properties);
  }

  /**
   * Walks until `walks` walks have finished or `states` states have been visited. Returns the
   * number of finished walks.
   */
  walk(walks: number, states: number): number {
    let finished = 0;
    for (let remaining = states; remaining > 0 && finished < walks; remaining--) {
      if (this.#advance()) {
        finished++;
      }
    }
    return finished;
  }

  /**
   * Visits the next state of the current walk, or the first state of a new one. Returns whether the
   * walk has finished.
   */
  #advance(): boolean {
    const walk = this.#currentWalk ?? this.#startWalk();
    if (walk === null) {
      return true;
    }

    const { keys, visited } = walk;
    walk.pending = pendingProperties(this.#model.properties, this.#eventuallyBits, walk.state, walk.pending);
    const key = stateKey(this.#model, walk.state, walk.pending);
    keys.push(key);

    if (!visited.has(key)) {
      this.counts.unique++;
    }
    visited.add(key);
    this.counts.states++;
    this.counts.depth = Math.max(this.counts.depth, keys.length);
    this.#checkProperties(walk.state, keys);

    const next = keys.length < this.#maxDepth ? this.#pickSuccessor(walk.state) : 'cut-off';
    if (next === 'terminal') {
      this.#checkTerminalState(walk.pending, keys);
    }
    if (next === 'terminal' || next === 'cut-off') {
      this.#currentWalk = null;
      return true;
    }
    walk.state = next.state;
    this.#currentWalk = walk;
    return false;
  }

  /** Starts a walk at an initial state. Returns null if there is no initial state. */
  #startWalk(): Walk<State> | null {
    const initials = this.#model.initialStates().filter((state) => this.#model.withinBoundary(state));
    if (initials.length === 0) {
      return null;
    }
    return { state: this.#random.pick(initials), pending: allBits(this.#eventuallyBits), keys: [], visited: new Set() };
  }

  /**
   * Picks a random next state. Returns `terminal` if there is none, and `cut-off` if all are
   * outside the model's boundary, the limit that keeps its state space finite.
   */
  #pickSuccessor(state: State): { readonly state: State } | 'terminal' | 'cut-off' {
    const actions = this.#random.shuffle(this.#model.actions(state));
    let isOutOfBounds = false;
    for (const action of actions) {
      const next = this.#model.next(state, action);
      if (next === null) {
        continue;
      }
      if (this.#model.withinBoundary(next)) {
        return { state: next };
      }
      isOutOfBounds = true;
      this.counts.outOfBounds++;
    }
    return isOutOfBounds ? 'cut-off' : 'terminal';
  }

  #checkProperties(state: State, keys: readonly string[]): void {
    for (const [index, property] of this.#model.properties.entries()) {
      if (property.expectation === 'eventually' || !this.#isShorter(index, keys)) {
        continue;
      }
      if (isDecisive(property, state)) {
        this.walkPaths.set(index, [...keys]);
      }
    }
  }

  #checkTerminalState(pending: number, keys: readonly string[]): void {
    for (const [index, bit] of this.#eventuallyBits) {
      if ((pending & bit) !== 0 && this.#isShorter(index, keys)) {
        this.walkPaths.set(index, [...keys]);
      }
    }
  }

  #isShorter(property: number, keys: readonly string[]): boolean {
    return keys.length < (this.walkPaths.get(property)?.length ?? Number.POSITIVE_INFINITY);
  }
}
