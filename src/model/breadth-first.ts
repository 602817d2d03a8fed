// Breadth-first search. It visits all states of one depth before any deeper one, so the first
// counterexample is a shortest one, and an interrupted search has still covered every path up to
// some length. The parallel search and the explorer build on `LevelSearch` too.

import { Expander } from './expander.ts';
import { FrontierReader, FrontierWriter } from './frontier.ts';
import type { Model } from './model.ts';
import {
  collectFindings,
  isDecided,
  type SearchLimits,
  type SearchProgress,
  type SearchResult,
  type StopReason,
} from './search.ts';
import { VisitedSet } from './visited-set.ts';

/** Expands a model's states level by level, finishing each depth before starting the next. */
export class LevelSearch<State, Action> {
  readonly expander: Expander<State, Action>;
  /** The states at the current depth that have not been expanded yet, packed into blocks. */
  current: SharedArrayBuffer[] = [];
  /** The blocks of states at the next depth. */
  next: SharedArrayBuffer[] = [];
  /**
   * The depth up to which the search has visited every reachable state, measured as a path length
   * in states.
   */
  completeDepth = 0;
  readonly #visited: VisitedSet;
  readonly #writer = new FrontierWriter((block) => this.next.push(block));
  #reader: FrontierReader | null = null;

  constructor(model: Model<State, Action>, visited: VisitedSet, maxDepth?: number) {
    this.#visited = visited;
    this.expander = new Expander(model, visited, (entry) => this.#writer.push(entry), maxDepth);
  }

  get progress(): SearchProgress {
    const frontier = [...this.current, ...this.next].reduce((sum, block) => sum + block.byteLength, 0);
    return { ...this.expander.counts, bytes: this.#visited.bytes + frontier };
  }

  /**
   * Advances to the next level. `depth` is the maximum depth of any state found so far. Returns
   * false if the search has already completed that depth, which means that no states are left.
   */
  advance(depth = this.expander.counts.depth): boolean {
    this.#writer.flush();
    this.#reader = null;
    this.current = this.next;
    this.next = [];
    if (depth === this.completeDepth) {
      return false;
    }
    this.completeDepth++;
    return true;
  }

  /**
   * Expands the next state in this level. Returns false if the level is exhausted. Requires
   * exclusive access to the visited set.
   */
  expandOne(): boolean {
    while (this.#reader === null || this.#reader.done) {
      const block = this.current.shift();
      if (block === undefined) {
        return false;
      }
      this.#reader = new FrontierReader(block);
    }
    const entry = this.#reader.next();
    // `expand` returns false if the visited set is full, and can then be repeated.
    while (!this.expander.expand(entry)) {
      this.#visited.grow();
    }
    return true;
  }
}

/** The number of states to expand between limit checks. */
const statesPerCheck = 512;

/**
 * Runs a breadth-first search on the current thread and finds shortest paths. `searchInParallel`
 * uses all cores and returns the same results, except that it may choose a different path of the
 * same length.
 */
export function searchBreadthFirst<State, Action>(
  model: Model<State, Action>,
  limits: SearchLimits = {},
): SearchResult<State, Action> {
  const visited = VisitedSet.empty();
  const levels = new LevelSearch(model, visited, limits.depth);
  const { expander } = levels;

  let stopReason: StopReason | null = null;
  expander.seed();
  while (stopReason === null && levels.advance()) {
    // Stop for an example or counterexample only between levels, so that the state counts do not
    // depend on the order in which a level is expanded.
    if (isDecided(model, expander.discoveries)) {
      stopReason = 'found';
    } else if (levels.completeDepth >= (limits.depth ?? Number.POSITIVE_INFINITY)) {
      stopReason = 'depth';
    }

    for (let expanded = 1; stopReason === null && levels.expandOne(); expanded++) {
      if (expanded % statesPerCheck !== 0) {
        continue;
      }
      limits.progress?.(levels.progress);
      stopReason = limits.stop?.(levels.progress) ?? null;
    }
  }

  const { completeDepth } = levels;
  const findings = collectFindings(model, visited, expander.discoveries);
  return { ...expander.counts, stopReason, completeDepth, findings };
}
