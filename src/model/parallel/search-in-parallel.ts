import { LevelSearch } from '../breadth-first.ts';
import type { Counts, DecidingState } from '../expander.ts';
import type { Model } from '../model.ts';
import {
  type Cut,
  findingsFrom,
  isDecided,
  isTooLarge,
  type Limits,
  type SearchProgress,
  type SearchResult,
  type Strategy,
} from '../search.ts';
import { findingsOf } from '../simulation.ts';
import { VisitedSet } from '../visited-set.ts';
import type { ModelSource, Task } from './messages.ts';
import { Threads } from './threads.ts';

export interface ParallelOptions extends Limits {
  readonly strategy: Strategy;
  readonly workers: number;
  /** The seed for the threads' random number generators. Used only by `simulation`. */
  readonly seed: number;
  /** The number of random walks. Used only by `simulation`. */
  readonly walks: number;
}

/**
 * Runs a search on several threads. Each thread builds its own copy of `model` from `source`. The threads share the visited set and pull blocks of
 * states from a queue on the calling thread.
 *
 * A breadth-first search proceeds level by level and finds shortest paths. If several paths are equally short, the one reported may vary from run to
 * run.
 */
export async function searchInParallel<State, Action>(
  model: Model<State, Action>,
  source: ModelSource,
  options: ParallelOptions,
): Promise<SearchResult<State, Action>> {
  const search = new ParallelSearch(model, source, options);
  try {
    switch (options.strategy) {
      case 'bfs':
        return await search.breadthFirst();
      case 'dfs':
        return await search.depthFirst();
      case 'simulation':
        return await search.simulation();
    }
  } finally {
    await search.end();
  }
}

interface Work {
  readonly block: SharedArrayBuffer;
  readonly from: number | null;
}

class ParallelSearch<State, Action> {
  readonly #model: Model<State, Action>;
  readonly #options: ParallelOptions;
  readonly #visited = VisitedSet.empty();
  readonly #source: ModelSource;
  /**
   * The main thread's own share of the search. In a breadth-first search, it expands the first levels alone, until 100,000 states have been found and
   * the worker threads take over.
   */
  readonly #own: LevelSearch<State, Action>;
  #started: Threads | null = null;
  /** The blocks of states that the threads have not expanded yet. */
  #queue: Work[] = [];
  #cut: Cut | null = null;
  #checkedAt = 0;

  constructor(model: Model<State, Action>, source: ModelSource, options: ParallelOptions) {
    this.#model = model;
    this.#options = options;
    this.#source = source;
    this.#own = new LevelSearch(model, this.#visited, options.depth);
    if (options.strategy !== 'simulation') this.#own.expander.seed();
  }

  async breadthFirst(): Promise<SearchResult<State, Action>> {
    while (this.#cut === null && this.#own.advance(this.#progress().depth)) {
      if (isDecided(this.#model, this.#sightings)) this.#cut = 'found';
      else if (this.#own.completeDepth >= (this.#options.depth ?? Number.POSITIVE_INFINITY)) this.#cut = 'depth';
      else if (this.#own.expander.counts.unique < statesBeforeThreads || this.#options.workers === 1)
        await this.#expandLevelHere();
      else await this.#expandLevel();
    }
    return this.#result(this.#own.completeDepth);
  }

  async depthFirst(): Promise<SearchResult<State, Action>> {
    this.#own.advance();
    this.#queueLevel();
    while (this.#queue.length > 0 && this.#cut === null) {
      await this.#threads.run(
        () => this.#take(() => this.#queue.pop(), 'dive'),
        (_, reply) => {
          this.#queue.push(...reply.blocks.map(asWork));
          this.#checkLimits();
          if (isDecided(this.#model, this.#sightings) && this.#queue.length > 0) this.#cut ??= 'found';
        },
      );
      await this.#grow();
    }
    if (this.#progress().depth >= (this.#options.depth ?? Number.POSITIVE_INFINITY)) this.#cut ??= 'depth';
    return this.#result(this.#cut === null ? this.#progress().depth : 0);
  }

  async simulation(): Promise<SearchResult<State, Action>> {
    let left = this.#options.walks;
    await this.#threads.run<Task & { type: 'walk' }>(
      () => {
        if (left <= 0 || this.#cut !== null) return null;
        const walks = Math.min(walksPerTask, left);
        left -= walks;
        return { type: 'walk', walks };
      },
      (task, reply) => {
        left += task.walks - reply.walks;
        this.#checkLimits();
        if (isDecided(this.#model, this.#threads.trails)) this.#cut ??= 'found';
      },
    );
    const findings = findingsOf(this.#model, this.#threads.trails);
    return { ...this.#threads.counts, strategy: 'simulation', cut: this.#cut ?? 'walks', completeDepth: 0, findings };
  }

  async end(): Promise<void> {
    await this.#started?.end();
  }

  /** The search's worker threads, started on first access. */
  get #threads(): Threads {
    const { segments } = this.#visited;
    const { depth, workers, seed } = this.#options;
    const data = { source: this.#source, memory: this.#model.memory, segments, depth };
    this.#started ??= new Threads(workers, data, seed, this.#own.expander.sightings);
    return this.#started;
  }

  get #sightings(): ReadonlyMap<number, DecidingState> {
    return this.#started?.sightings ?? this.#own.expander.sightings;
  }

  async #expandLevelHere(): Promise<void> {
    while (this.#cut === null && this.#expandHere()) {
      const { states } = this.#own.expander.counts;
      if (states - this.#checkedAt < statesPerCheck) continue;
      this.#checkedAt = states;
      this.#checkLimits();
      // Yield to the event loop so that this thread can handle signals and requests.
      await new Promise((resolve) => setImmediate(resolve));
    }
  }

  /**
   * Expands one state on this thread. Returns false if the level is complete, or if the search must stop because the model's table of distinct actor
   * states and messages is full.
   */
  #expandHere(): boolean {
    try {
      return this.#own.expandOne();
    } catch (thrown) {
      if (!isTooLarge(thrown)) throw thrown;
      this.#cut = 'too-large';
      return false;
    }
  }

  /** Expands all states in a level on the worker threads. */
  async #expandLevel(): Promise<void> {
    this.#queueLevel();
    while (this.#queue.length > 0 && this.#cut === null) {
      await this.#threads.run(
        () => this.#take(() => this.#queue.shift(), 'expand'),
        (task, reply) => {
          this.#own.next.push(...reply.blocks);
          if (reply.rest !== null) this.#queue.push({ block: task.block, from: reply.rest });
          this.#checkLimits();
        },
      );
      await this.#grow();
    }
    await this.#threads.all({ type: 'hand-over' }, ({ blocks }) => this.#own.next.push(...blocks));
  }

  #queueLevel(): void {
    this.#queue = this.#own.current.splice(0).map(asWork);
  }

  /** Returns the next task for a thread. Returns null if there is no more work, the search must stop, or the visited set needs to grow first. */
  #take<T extends 'expand' | 'dive'>(next: () => Work | undefined, type: T): (Task & { type: T }) | null {
    if (this.#cut !== null || this.#visited.isFull) return null;
    const work = next();
    return work === undefined ? null : ({ type, ...work } as Task & { type: T });
  }

  async #grow(): Promise<void> {
    if (!this.#visited.isFull) return;
    this.#visited.grow();
    await this.#threads.all({ type: 'take-segments', segments: this.#visited.segments });
  }

  #checkLimits(): void {
    const progress = this.#progress();
    this.#options.progress?.(progress);
    if (this.#started?.tooLarge) this.#cut ??= 'too-large';
    this.#cut ??= this.#options.stop?.(progress) ?? null;
  }

  #progress(): SearchProgress {
    const { states, unique, depth, outside } = this.#started?.counts ?? nothing;
    const own = this.#own.progress;
    return {
      states: states + own.states,
      unique: unique + own.unique,
      depth: Math.max(depth, own.depth),
      outside: outside + own.outside,
      bytes: this.#queue.reduce((sum, { block }) => sum + block.byteLength, own.bytes),
    };
  }

  #result(completeDepth: number): SearchResult<State, Action> {
    const findings = findingsFrom(this.#model, this.#visited, this.#sightings);
    const { bytes: _, ...counts } = this.#progress();
    return { ...counts, strategy: this.#options.strategy, cut: this.#cut, completeDepth, findings };
  }
}

/**
 * The maximum number of random walks per task. A task also stops after a fixed number of states, and its remaining walks are deferred to a later
 * task.
 */
const walksPerTask = 64;

/**
 * The number of states that a search visits before it starts worker threads. Smaller searches stay single-threaded, because threads take time to
 * start and to compile their code.
 */
const statesBeforeThreads = 100_000;
const statesPerCheck = 16_384;
const nothing: Counts = { states: 0, unique: 0, depth: 0, outside: 0 };

function asWork(block: SharedArrayBuffer): Work {
  return { block, from: null };
}
