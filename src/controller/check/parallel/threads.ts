import { availableParallelism } from 'node:os';
import { MessageChannel, type MessagePort, receiveMessageOnPort, Worker } from 'node:worker_threads';
import { ChaosError } from '../../../base/errors.ts';
import { builtModule } from '../../../base/real/built-module.ts';
import { type Budget, withPollLimit } from '../../../checker/budget.ts';
import { checkLinearizability, getModel, type LinearizabilityOptions } from '../../../checker/linearizability/check.ts';
import type { Semantics } from '../../../checker/linearizability/model.ts';
import type { CheckerResult } from '../../../checker/verdict.ts';
import type { Operation } from '../../../history/operation.ts';
import { type CheckReply, type CheckTask, type CheckThreadData, places } from './messages.ts';

/** How long the main thread waits between checks of the time limit, in milliseconds. */
const lookMs = 100;
/** How long a thread may go without a heartbeat before it is considered dead, in milliseconds. */
const silenceMs = 20_000;
/**
 * How long a thread may go without a heartbeat once the time limit has expired, in milliseconds. A thread in the middle of a long step sends no
 * heartbeats and does not notice the time limit. This short timeout ends such a thread soon after the limit.
 */
const silenceAfterDeadlineMs = 1000;

/**
 * Judges histories on multiple threads. Blocks the calling thread until all are done, because checkers are synchronous. The memory budget is split
 * equally among the threads. If a thread dies, the calling thread takes over its history.
 */
export function inThreads(
  model: string,
  semantics: Semantics,
  budget: Budget,
): NonNullable<LinearizabilityOptions['checkParallel']> {
  return (histories, looks) => {
    const count = Math.min(availableParallelism(), histories.length);
    const share = {
      ...(budget.timeMs === undefined ? {} : { timeMs: budget.timeMs }),
      memoryBytes: budget.memoryBytes / count,
      heapBytes: (budget.heapBytes ?? budget.memoryBytes) / count,
    };
    const module = count < 2 ? null : builtThread();
    const threads = module && Threads.start(module, { model, semantics, ...share }, count);
    const results = threads?.judge(histories, looks, budget.deadlineReached) ?? [];
    return histories.map(
      (history, number) =>
        results[number] ??
        checkLinearizability(history, getModel(model), { semantics, budget: withPollLimit(budget, looks) }),
    );
  };
}

type Asked = Pick<CheckThreadData, 'model' | 'semantics' | 'timeMs' | 'memoryBytes' | 'heapBytes'>;

interface Thread {
  readonly worker: Worker;
  readonly port: MessagePort;
  readonly place: number;
  /** The number of the history being judged, or null if the thread is idle. */
  task: number | null;
  /**
   * The last observed value of the heartbeat counter, which the thread increments as it works. If the counter stops changing, the thread is
   * considered dead. `seenMs` records when the counter last changed or the thread was last given a task.
   */
  sign: number;
  seenMs: number;
}

class Threads {
  readonly #numbers: Int32Array;
  #threads: Thread[];

  private constructor(numbers: Int32Array, threads: Thread[]) {
    this.#numbers = numbers;
    this.#threads = threads;
  }

  static start(module: URL, asked: Asked, count: number): Threads {
    const shared = new SharedArrayBuffer(4 * (places.threads + count));
    const threads = Array.from({ length: count }, (_, number): Thread => {
      const { port1, port2 } = new MessageChannel();
      const place = places.threads + number;
      const workerData: CheckThreadData = { ...asked, port: port2, shared, place };
      const worker = new Worker(module, { workerData, transferList: [port2] });
      // Ignore worker errors. The main thread receives no events while it is blocked, so it detects a dead worker by its stalled heartbeat counter
      // instead.
      worker.on('error', () => {});
      worker.unref();
      return { worker, port: port1, place, task: null, sign: 0, seenMs: performance.now() };
    });
    return new Threads(new Int32Array(shared), threads);
  }

  /** Judges each history on one of the threads. If a thread dies, the result for its history is undefined. */
  judge(
    histories: readonly (readonly Operation[])[],
    looks: number,
    deadlineReached: () => boolean,
  ): readonly (CheckerResult | undefined)[] {
    const results: CheckerResult[] = [];
    let next = 0;
    for (;;) {
      const done = Atomics.load(this.#numbers, places.done);
      for (const thread of this.#threads) {
        this.#receive(thread, results);
        if (thread.task === null && next < histories.length) {
          this.#send(thread, { number: next, looks, history: histories[next++] ?? [] });
        }
      }
      this.#dropSilent();
      if (this.#threads.every(({ task }) => task === null)) break;
      if (deadlineReached()) Atomics.store(this.#numbers, places.timeUp, 1);
      Atomics.wait(this.#numbers, places.done, done, lookMs);
    }
    for (const thread of this.#threads) end(thread);
    return results;
  }

  #send(thread: Thread, task: CheckTask): void {
    thread.port.postMessage(task);
    thread.task = task.number;
    thread.seenMs = performance.now();
  }

  #receive(thread: Thread, results: CheckerResult[]): void {
    const received = receiveMessageOnPort(thread.port);
    if (received === undefined) return;
    const { number, result } = received.message as CheckReply;
    results[number] = result;
    thread.task = null;
  }

  #dropSilent(): void {
    for (const thread of this.#threads) {
      const sign = Atomics.load(this.#numbers, thread.place);
      if (sign === thread.sign) continue;
      thread.sign = sign;
      thread.seenMs = performance.now();
    }
    const mostMs = Atomics.load(this.#numbers, places.timeUp) === 1 ? silenceAfterDeadlineMs : silenceMs;
    const isSilent = ({ task, seenMs }: Thread): boolean => task !== null && performance.now() - seenMs > mostMs;
    for (const thread of this.#threads.filter(isSilent)) end(thread);
    this.#threads = this.#threads.filter((thread) => !isSilent(thread));
  }
}

function end({ worker, port }: Thread): void {
  port.close();
  void worker.terminate();
}

/** The URL of the compiled worker module. Null if it has not been built, for example when running from source. */
function builtThread(): URL | null {
  try {
    return new URL(builtModule(new URL(threadModule, import.meta.url).href));
  } catch (thrown) {
    if (thrown instanceof ChaosError && thrown.code === 'not-built') return null;
    throw thrown;
  }
}

const threadModule = import.meta.url.endsWith('.ts') ? './thread.ts' : './thread.js';
