// The main thread's side of a search on several threads. It hands out blocks of the frontier as
// tasks (`messages.ts`), collects the new blocks from the replies, and checks the limits.
//
// The threads insert into the shared visited set without locks, but it can grow only while none of
// them uses it. So when it is full, no more tasks are handed out. Once the running ones have
// replied, the set grows, and the search continues.
//
// A *level* is all states at one depth, and `completeDepth` is the depth up to which no state was
// missed. A *discovery* is a state that ends an example or a counterexample of a property.

import { LevelSearch } from '../breadth-first.ts';
import { type Discovery, mergeCounts } from '../expander.ts';
import type { Model } from '../model.ts';
import {
  collectFindings,
  isDecided,
  isTooLarge,
  type SearchLimits,
  type SearchProgress,
  type SearchResult,
  type StopReason,
} from '../search.ts';
import { VisitedSet } from '../visited-set.ts';
import type { ExpandTask, ModelSource } from './messages.ts';
import { ThreadPool } from './threads.ts';

export interface ParallelOptions extends SearchLimits {
  readonly workers: number;
}

/**
 * Runs a search on several threads. Each thread builds its own copy of `model` from `source`. The
 * threads share the visited set and pull blocks of states from a queue on the calling thread.
 *
 * The search proceeds level by level and finds shortest paths. If several paths are equally
 * short, the one reported may vary from run to run.
 */
export async function searchInParallel<State, Action>(
  model: Model<State, Action>,
  source: ModelSource,
  options: ParallelOptions,
): Promise<SearchResult<State, Action>> {
  await using search = new ParallelSearch(model, source, options);
  return await search.breadthFirst();
}

interface WorkItem {
  readonly block: SharedArrayBuffer;
  /** The position at which to resume the block, or null for its start. */
  readonly from: number | null;
}

class ParallelSearch<State, Action> {
  readonly #model: Model<State, Action>;
  readonly #options: ParallelOptions;
  readonly #visited = VisitedSet.empty();
  readonly #source: ModelSource;
  /**
   * The main thread's own share of the search. It expands the first levels alone, until 100,000
   * states have been found and the worker threads take over.
   */
  readonly #local: LevelSearch<State, Action>;
  #startedThreads: ThreadPool | null = null;
  /** The blocks of states that the threads have not expanded yet. */
  #queue: WorkItem[] = [];
  #stopReason: StopReason | null = null;
  #statesAtLastCheck = 0;

  constructor(model: Model<State, Action>, source: ModelSource, options: ParallelOptions) {
    this.#model = model;
    this.#options = options;
    this.#source = source;
    this.#local = new LevelSearch(model, this.#visited, options.depth);
    // Put the model's initial states into the frontier.
    this.#local.expander.seed();
  }

  async breadthFirst(): Promise<SearchResult<State, Action>> {
    while (this.#stopReason === null && this.#local.advance(this.#progress().depth)) {
      if (isDecided(this.#model, this.#discoveries)) {
        this.#stopReason = 'found';
      } else if (this.#local.completeDepth >= this.#maxDepth) {
        this.#stopReason = 'depth';
      } else if (this.#local.expander.counts.unique < statesBeforeThreads || this.#options.workers === 1) {
        await this.#expandLevelLocally();
      } else {
        await this.#expandLevelOnThreads();
      }
    }
    return this.#result();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#startedThreads?.terminate();
  }

  /** The search's worker threads, started on first access. */
  get #threads(): ThreadPool {
    const { segments } = this.#visited;
    const { depth, workers } = this.#options;
    const data = { source: this.#source, memory: this.#model.memory, segments, depth };
    this.#startedThreads ??= new ThreadPool(workers, data, this.#local.expander.discoveries);
    return this.#startedThreads;
  }

  get #maxDepth(): number {
    return this.#options.depth ?? Number.POSITIVE_INFINITY;
  }

  get #discoveries(): ReadonlyMap<number, Discovery> {
    return this.#startedThreads?.discoveries ?? this.#local.expander.discoveries;
  }

  async #expandLevelLocally(): Promise<void> {
    while (this.#stopReason === null && this.#expandOneLocally()) {
      const { states } = this.#local.expander.counts;
      if (states - this.#statesAtLastCheck < statesPerCheck) {
        continue;
      }
      this.#statesAtLastCheck = states;
      this.#checkLimits();
      // Yield to the event loop so that this thread can handle signals and requests.
      await new Promise((resolve) => setImmediate(resolve));
    }
  }

  /**
   * Expands one state on this thread. Returns false if the level is complete, or if the search must
   * stop because the model's table of distinct actor states and messages is full.
   */
  #expandOneLocally(): boolean {
    try {
      return this.#local.expandOne();
    } catch (thrown) {
      if (!isTooLarge(thrown)) {
        throw thrown;
      }
      this.#stopReason = 'too-large';
      return false;
    }
  }

  /** Expands all states in a level on the worker threads. */
  async #expandLevelOnThreads(): Promise<void> {
    this.#queue = this.#local.current.splice(0).map((block) => ({ block, from: null }));
    while (this.#queue.length > 0 && this.#stopReason === null) {
      await this.#threads.run(
        () => this.#nextTask(),
        (task, reply) => {
          this.#local.next.push(...reply.blocks);
          if (reply.resumeAt !== null) {
            this.#queue.push({ block: task.block, from: reply.resumeAt });
          }
          this.#checkLimits();
        },
      );
      await this.#growIfFull();
    }

    // Collect the partly filled blocks too, which complete the next level.
    await this.#threads.broadcast({ type: 'flush' }, ({ blocks }) => this.#local.next.push(...blocks));
  }

  /**
   * Returns the next task for a thread. Returns null if there is no more work, the search must
   * stop, or the visited set needs to grow first.
   */
  #nextTask(): ExpandTask | null {
    if (this.#stopReason !== null || this.#visited.isFull) {
      return null;
    }
    const work = this.#queue.shift();
    return work === undefined ? null : { type: 'expand', ...work };
  }

  async #growIfFull(): Promise<void> {
    if (!this.#visited.isFull) {
      return;
    }
    this.#visited.grow();
    await this.#threads.broadcast({ type: 'use-segments', segments: this.#visited.segments });
  }

  #checkLimits(): void {
    const progress = this.#progress();
    this.#options.progress?.(progress);
    if (this.#startedThreads?.tooLarge) {
      this.#stopReason ??= 'too-large';
    }
    this.#stopReason ??= this.#options.stop?.(progress) ?? null;
  }

  #progress(): SearchProgress {
    const local = this.#local.progress;
    const counts = mergeCounts(this.#startedThreads === null ? [local] : [local, this.#startedThreads.counts]);
    return { ...counts, bytes: this.#queue.reduce((sum, { block }) => sum + block.byteLength, local.bytes) };
  }

  #result(): SearchResult<State, Action> {
    const findings = collectFindings(this.#model, this.#visited, this.#discoveries);
    const { bytes: _, ...counts } = this.#progress();
    return { ...counts, stopReason: this.#stopReason, completeDepth: this.#local.completeDepth, findings };
  }
}

/**
 * The number of states that a search visits before it starts worker threads. Smaller searches stay
 * single-threaded, because threads take time to start and to compile their code.
 */
const statesBeforeThreads = 100_000;
/** The number of states that the main thread generates between limit checks. */
const statesPerCheck = 16_384;
