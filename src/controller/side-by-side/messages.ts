import type { MessagePort } from 'node:worker_threads';
import type { Semantics } from '../../checker/linearizability/model.ts';
import type { CheckerResult } from '../../checker/verdict.ts';
import type { Operation } from '../../history/operation.ts';

export interface CheckThreadData {
  readonly model: string;
  readonly semantics: Semantics;
  readonly timeMs?: number;
  readonly memoryBytes: number;
  readonly heapBytes: number;
  /** The channel on which the thread receives histories and returns verdicts. */
  readonly port: MessagePort;
  /**
   * Counters shared by all threads, laid out according to `places`. The main thread waits on the `done` counter. Each thread also has its own
   * heartbeat counter.
   */
  readonly shared: SharedArrayBuffer;
  /** The index of this thread's heartbeat counter. */
  readonly place: number;
}

/** Asks a thread to judge one key's history. The reply carries the same `number`. */
export interface CheckTask {
  readonly number: number;
  /** The budget for the search for a valid order, in units of a few hundred search steps. */
  readonly looks: number;
  readonly history: readonly Operation[];
}

export interface CheckReply {
  readonly number: number;
  readonly result: CheckerResult;
}

/**
 * Indexes into the shared counters. `done` counts finished tasks. `timeUp` is set to 1 when the time limit expires. The per-thread counters start at
 * `threads`.
 */
export const places = { done: 0, timeUp: 1, threads: 2 } as const;
