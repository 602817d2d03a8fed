// What the main thread of the model checker's parallel search (`search-in-parallel.ts`) and its
// worker threads (`thread.ts`) send each other. A *block* is a shared buffer of states that have
// yet to be *expanded*, which means computing their successors.

import type { Discovery, SearchCounts } from '../expander.ts';

/** Describes how a thread creates its own copy of the model. */
export interface ModelSource {
  /** The URL of the compiled module that exports the factory. */
  readonly module: string;
  /** The name of the exported `ModelFactory`. */
  readonly factory: string;
  /** The parameters passed to the function that creates the model. They must be plain data. */
  readonly parameters: unknown;
}

/** The first message sent to a thread. */
export interface ThreadData {
  readonly source: ModelSource;
  /**
   * The shared memory of the main thread's model, which the worker thread's copy of the model must
   * also use.
   */
  readonly memory: unknown;
  /** The shared memory of the visited set. */
  readonly segments: readonly SharedArrayBuffer[];
  /** The maximum length of a path, in states. */
  readonly depth: number | undefined;
}

/**
 * Expand the states in `block`, starting at position `from`, or at the beginning if it is null. The
 * thread packs the successor states into new blocks, and its reply includes only the blocks that
 * are full. It keeps filling the last block in later tasks, until a `flush` task asks for it.
 */
export interface ExpandTask {
  readonly type: 'expand';
  readonly block: SharedArrayBuffer;
  readonly from: number | null;
}

/**
 * A request to a thread. The thread sends a `Reply` to each request before it receives the next.
 */
export type Task =
  | ExpandTask
  | { readonly type: 'flush' }
  /**
   * Tells a worker thread to switch to the new shared memory after the set of visited states has
   * grown.
   */
  | { readonly type: 'use-segments'; readonly segments: readonly SharedArrayBuffer[] };

export interface Reply {
  /** The thread's cumulative counters, such as the number of visited states. */
  readonly counts: SearchCounts;
  /** For each property, by index, the state that ends the best example or counterexample so far. */
  readonly discoveries: ReadonlyMap<number, Discovery>;
  /** Buffers of newly discovered states that have yet to be expanded. */
  readonly blocks: readonly SharedArrayBuffer[];
  /**
   * The block position at which the thread stopped because the visited set was full. Work resumes
   * from there once the set has grown. Null if the block is finished.
   */
  readonly resumeAt: number | null;
  /**
   * Whether the thread abandoned the task because the model's table of distinct actor states and
   * messages (`ComponentStore`) is full.
   */
  readonly tooLarge: boolean;
}
