import { type Random, seededRandom } from '../base/random.ts';
import { allBits, type Counts, eventuallyBits, stillWaiting } from './expander.ts';
import type { Model } from './model.ts';
import { keyText, pathOfKeys } from './path.ts';
import { type Cut, type Finding, isDecided, type Limits, type SearchResult } from './search.ts';

/**
 * The number of states that random walks visit between limit checks. The interval is measured in states rather than walks, because a single walk may
 * be long.
 */
export const statesPerCheck = 1024;
/** The default maximum length of a random walk, in states. */
export const defaultWalkDepth = 100;

/**
 * Maps a property's index to the shortest example or counterexample that the random walks have found. Each path is stored as a list of state hashes.
 */
export type Trails = Map<number, readonly string[]>;

/**
 * Performs random walks through a model. Each walk runs from an initial state to a terminal state or the depth limit. Random walks suit models that
 * are too large to search exhaustively: they can find counterexamples, but cannot prove that none exist. Runs on the current thread;
 * `searchInParallel` uses all cores.
 */
export function simulate<State, Action>(
  model: Model<State, Action>,
  seed: number,
  walks: number,
  limits: Limits = {},
): SearchResult<State, Action> {
  const walker = new Walker(model, seededRandom(seed), limits.depth ?? defaultWalkDepth);
  let cut: Cut = 'walks';
  for (let left = walks; left > 0; ) {
    left -= walker.walk(left, statesPerCheck);
    const progress = { ...walker.counts, bytes: 0 };
    limits.progress?.(progress);
    const reason = isDecided(model, walker.trails) ? 'found' : (limits.stop?.(progress) ?? null);
    if (reason === null) continue;
    cut = reason;
    break;
  }
  return {
    ...walker.counts,
    strategy: 'simulation',
    cut,
    completeDepth: 0,
    findings: findingsOf(model, walker.trails),
  };
}

export function findingsOf<State, Action>(model: Model<State, Action>, trails: Trails): Finding<State, Action>[] {
  return model.properties.map((property, at) => {
    const keys = trails.get(at);
    return { property, path: keys === undefined ? null : pathOfKeys(model, keys) };
  });
}

interface Walk<State> {
  /** The state that the walk visits next. */
  state: State;
  waiting: number;
  readonly keys: string[];
  readonly met: Set<string>;
}

/** Performs random walks through a model. Visited states are forgotten after each walk, so `unique` counts a state once per walk that visits it. */
export class Walker<State, Action> {
  readonly counts: Counts = { states: 0, unique: 0, depth: 0, outside: 0 };
  readonly trails: Trails = new Map();
  readonly #model: Model<State, Action>;
  readonly #random: Random;
  readonly #depth: number;
  readonly #bits: ReadonlyMap<number, number>;
  /** The walk in progress, or null between walks. */
  #walk: Walk<State> | null = null;

  constructor(model: Model<State, Action>, random: Random, depth: number) {
    this.#model = model;
    this.#random = random;
    this.#depth = depth;
    this.#bits = eventuallyBits(model.properties);
  }

  /** Walks until `walks` walks have finished or `states` states have been visited. Returns the number of finished walks. */
  walk(walks: number, states: number): number {
    let ended = 0;
    for (let left = states; left > 0 && ended < walks; left--) if (this.#goOn()) ended++;
    return ended;
  }

  /** Visits the next state of the current walk, or the first state of a new one. Returns whether the walk has finished. */
  #goOn(): boolean {
    const walk = this.#walk ?? this.#begin();
    if (walk === null) return true;
    const { keys, met } = walk;
    walk.waiting = stillWaiting(this.#model.properties, this.#bits, walk.state, walk.waiting);
    const key = keyText(this.#model, walk.state, walk.waiting);
    keys.push(key);
    if (!met.has(key)) this.counts.unique++;
    met.add(key);
    this.counts.states++;
    this.counts.depth = Math.max(this.counts.depth, keys.length);
    this.#judge(walk.state, keys);
    const next = keys.length >= this.#depth ? 'cut' : this.#step(walk.state);
    if (next === 'end') this.#judgeEnd(walk.waiting, keys);
    this.#walk = typeof next === 'string' ? null : walk;
    if (typeof next !== 'string') walk.state = next.state;
    return this.#walk === null;
  }

  /** Starts a walk at an initial state. Returns null if there is no initial state. */
  #begin(): Walk<State> | null {
    const initials = this.#model.initialStates().filter((state) => this.#model.withinBoundary(state));
    if (initials.length === 0) return null;
    return { state: this.#random.pick(initials), waiting: allBits(this.#bits), keys: [], met: new Set() };
  }

  #step(state: State): { readonly state: State } | 'end' | 'outside' {
    const actions = this.#random.shuffle(this.#model.actions(state));
    let outside = false;
    for (const action of actions) {
      const next = this.#model.next(state, action);
      if (next === null) continue;
      if (this.#model.withinBoundary(next)) return { state: next };
      outside = true;
      this.counts.outside++;
    }
    return outside ? 'outside' : 'end';
  }

  #judge(state: State, keys: readonly string[]): void {
    for (const [at, property] of this.#model.properties.entries()) {
      if (property.expectation === 'eventually' || !this.#isShorter(at, keys)) continue;
      if (property.holds(state) === (property.expectation === 'sometimes')) this.trails.set(at, [...keys]);
    }
  }

  #judgeEnd(waiting: number, keys: readonly string[]): void {
    for (const [at, bit] of this.#bits) {
      if ((waiting & bit) !== 0 && this.#isShorter(at, keys)) this.trails.set(at, [...keys]);
    }
  }

  #isShorter(property: number, keys: readonly string[]): boolean {
    return keys.length < (this.trails.get(property)?.length ?? Number.POSITIVE_INFINITY);
  }
}
