import { availableParallelism } from 'node:os';
import { MessageChannel, type MessagePort, receiveMessageOnPort, Worker } from 'node:worker_threads';
import { ChaosError } from '../../../base/errors.ts';
import { builtModule } from '../../../base/real/built-module.ts';
import { type Budget, withPollLimit } from '../../../checker/budget.ts';
import { checkLinearizability, getModel, type LinearizabilityOptions } from '../../../checker/linearizability/check.ts';
import type { Semantics } from '../../../checker/linearizability/model.ts';
import type { CheckerResult } from '../../../checker/verdict.ts';
import type { Operation } from '../../../history/operation.ts';
import { type CheckReply, type CheckTask, type CheckThreadData, counterIndexes } from './messages.ts';

/** How long the main thread waits between checks of the time limit, in milliseconds. */
const pollIntervalMs = 100;
/** How long a thread may go without a heartbeat before it is considered dead, in milliseconds. */
const heartbeatTimeoutMs = 20_000;
/**
 * How long a thread may go without a heartbeat once the time limit has expired, in milliseconds. A thread in the middle of a long step sends no
 * heartbeats and does not notice the time limit. This short timeout ends such a thread soon after the limit.
 */
const lateHeartbeatTimeoutMs = 1000;

/**
 * Checks histories on multiple threads. Blocks the calling thread until all are done, because checkers are synchronous. The memory budget is split
 * equally among the threads. If a thread dies, the calling thread takes over its history.
 */
export function createParallelCheck(
  model: string,
  semantics: Semantics,
  budget: Budget,
): NonNullable<LinearizabilityOptions['checkParallel']> {
  return (histories, maxPolls) => {
    const count = Math.min(availableParallelism(), histories.length);
    const threadBudget = {
      timeMs: budget.timeMs,
      memoryBytes: budget.memoryBytes / count,
      heapBytes: (budget.heapBytes ?? budget.memoryBytes) / count,
    };
    const module = count < 2 ? null : threadModuleUrl();
    const threads = module && ThreadPool.start(module, { model, semantics, ...threadBudget }, count);
    const results = threads?.check(histories, maxPolls, budget.deadlineReached) ?? [];
    return histories.map(
      (history, index) =>
        results[index] ??
        checkLinearizability(history, getModel(model), { semantics, budget: withPollLimit(budget, maxPolls) }),
    );
  };
}

type ThreadOptions = Pick<CheckThreadData, 'model' | 'semantics' | 'timeMs' | 'memoryBytes' | 'heapBytes'>;

interface Thread {
  readonly worker: Worker;
  readonly port: MessagePort;
  readonly heartbeatIndex: number;
  /** The index of the history being checked, or null if the thread is idle. */
  task: number | null;
  /**
   * The last observed value of the heartbeat counter, which the thread increments as it works. If the counter stops changing, the thread is
   * considered dead. `lastSeenMs` records when the counter last changed or the thread was last given a task.
   */
  heartbeat: number;
  lastSeenMs: number;
}

class ThreadPool {
  readonly #counters: Int32Array;
  #threads: Thread[];

  private constructor(counters: Int32Array, threads: Thread[]) {
    this.#counters = counters;
    this.#threads = threads;
  }

  static start(module: URL, options: ThreadOptions, count: number): ThreadPool {
    const sharedCounters = new SharedArrayBuffer(4 * (counterIndexes.threads + count));
    const threads = Array.from({ length: count }, (_, index): Thread => {
      const { port1, port2 } = new MessageChannel();
      const heartbeatIndex = counterIndexes.threads + index;
      const workerData: CheckThreadData = { ...options, port: port2, sharedCounters, heartbeatIndex };
      const worker = new Worker(module, { workerData, transferList: [port2] });
      // Ignore worker errors. The main thread receives no events while it is blocked, so it detects a dead worker by its stalled heartbeat counter
      // instead.
      worker.on('error', () => {});
      worker.unref();
      return { worker, port: port1, heartbeatIndex, task: null, heartbeat: 0, lastSeenMs: performance.now() };
    });
    return new ThreadPool(new Int32Array(sharedCounters), threads);
  }

  /** Checks each history on one of the threads. If a thread dies, the result for its history is undefined. */
  check(
    histories: readonly (readonly Operation[])[],
    maxPolls: number,
    deadlineReached: () => boolean,
  ): readonly (CheckerResult | undefined)[] {
    const results: CheckerResult[] = [];
    let next = 0;
    for (;;) {
      const done = Atomics.load(this.#counters, counterIndexes.done);
      for (const thread of this.#threads) {
        this.#receive(thread, results);
        if (thread.task === null && next < histories.length) {
          this.#send(thread, { taskId: next, maxPolls, history: histories[next++] ?? [] });
        }
      }
      this.#dropStalled();
      if (this.#threads.every(({ task }) => task === null)) break;
      if (deadlineReached()) Atomics.store(this.#counters, counterIndexes.timeUp, 1);
      Atomics.wait(this.#counters, counterIndexes.done, done, pollIntervalMs);
    }
    for (const thread of this.#threads) terminate(thread);
    return results;
  }

  #send(thread: Thread, task: CheckTask): void {
    thread.port.postMessage(task);
    thread.task = task.taskId;
    thread.lastSeenMs = performance.now();
  }

  #receive(thread: Thread, results: CheckerResult[]): void {
    const received = receiveMessageOnPort(thread.port);
    if (received === undefined) return;
    const { taskId, result } = received.message as CheckReply;
    results[taskId] = result;
    thread.task = null;
  }

  #dropStalled(): void {
    for (const thread of this.#threads) {
      const heartbeat = Atomics.load(this.#counters, thread.heartbeatIndex);
      if (heartbeat === thread.heartbeat) continue;
      thread.heartbeat = heartbeat;
      thread.lastSeenMs = performance.now();
    }
    const timeoutMs =
      Atomics.load(this.#counters, counterIndexes.timeUp) === 1 ? lateHeartbeatTimeoutMs : heartbeatTimeoutMs;
    const isStalled = ({ task, lastSeenMs }: Thread): boolean =>
      task !== null && performance.now() - lastSeenMs > timeoutMs;
    for (const thread of this.#threads.filter(isStalled)) terminate(thread);
    this.#threads = this.#threads.filter((thread) => !isStalled(thread));
  }
}

function terminate({ worker, port }: Thread): void {
  port.close();
  void worker.terminate();
}

/** The URL of the compiled worker module. Null if it has not been built, for example when running from source. */
function threadModuleUrl(): URL | null {
  try {
    return new URL(builtModule(new URL(threadModule, import.meta.url).href));
  } catch (thrown) {
    if (thrown instanceof ChaosError && thrown.code === 'not-built') return null;
    throw thrown;
  }
}

const threadModule = import.meta.url.endsWith('.ts') ? './thread.ts' : './thread.js';
