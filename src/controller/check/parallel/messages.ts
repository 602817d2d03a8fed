import type { MessagePort } from 'node:worker_threads';
import type { Semantics } from '../../../checker/linearizability/model.ts';
import type { CheckerResult } from '../../../checker/verdict.ts';
import type { Operation } from '../../../history/operation.ts';

export interface CheckThreadData {
  readonly model: string;
  readonly semantics: Semantics;
  readonly timeMs: number | undefined;
  readonly memoryBytes: number;
  readonly heapBytes: number;
  /** The channel on which the thread receives histories and returns verdicts. */
  readonly port: MessagePort;
  /**
   * Int32 counters shared by all threads, at the indexes given by `counterIndexes`. One counts finished tasks, and the main thread waits for it to change.
   * Each worker thread also has a heartbeat counter, which it increments to show that it is alive.
   */
  readonly sharedCounters: SharedArrayBuffer;
  /** The index of this thread's heartbeat counter. */
  readonly heartbeatIndex: number;
}

/** Asks a thread to check one key's history. The reply carries the same `taskId`. */
export interface CheckTask {
  readonly taskId: number;
  /** The work limit for the linearizability search. The search polls its budget every few hundred steps, and gives up after this many polls. */
  readonly maxPolls: number;
  readonly history: readonly Operation[];
}

export interface CheckReply {
  readonly taskId: number;
  readonly result: CheckerResult;
}

/**
 * Indexes into the shared counters. `done` counts finished tasks. `timeUp` is set to 1 when the time limit expires. The per-thread counters start at
 * `threads`.
 */
export const counterIndexes = { done: 0, timeUp: 1, threads: 2 } as const;
