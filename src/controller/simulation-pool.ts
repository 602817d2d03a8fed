import { availableParallelism } from 'node:os';
import { AbortedError } from '../base/errors.ts';
import { patientTimeout } from '../base/real/patience.ts';
import { Subprocess } from '../base/subprocess/subprocess.ts';
import { stopped } from './harness-failure.ts';

/** Simulations allocate many short-lived objects. A larger young generation reduces garbage collection overhead. */
const execArgv = ['--max-semi-space-size=22', ...process.execArgv.filter((flag) => /^--(max|cpu-prof)/.test(flag))];

/** A pool of processes for simulated runs. If a run hangs or exhausts its memory, only that run fails. Threads would share a fatal error of V8. */
export class SimulationPool<Task extends object, Result> {
  readonly count: number;
  readonly #worker: URL;
  readonly #all = new Set<Subprocess>();
  readonly #idle: Subprocess[] = [];
  readonly #queue: (() => void)[] = [];
  #running = 0;
  #isEnded = false;

  /** `worker` is the URL of the module whose default export executes one run. */
  constructor(worker: URL, maxCount = Number.POSITIVE_INFINITY) {
    this.count = Math.min(maxCount, availableParallelism());
    this.#worker = worker;
  }

  /** Executes a run with a simulated duration of `timeLimitMs`. Rejects with an AbortedError if its process dies or takes too long. */
  async run(task: Task, timeLimitMs: number, timeoutMs = longestRunMs(timeLimitMs)): Promise<Result> {
    if (++this.#running > this.count) await new Promise<void>((resolve) => this.#queue.push(resolve));
    try {
      if (this.#isEnded) throw stopped('at once');
      return await this.#runIn(this.#idle.pop() ?? new Subprocess({ execArgv }), task, timeoutMs);
    } finally {
      this.#running--;
      this.#queue.shift()?.();
    }
  }

  /** Aborts the pending runs that do not yield. */
  abortBlocked(): void {
    for (const subprocess of this.#all) subprocess.abortIfBlocked();
  }

  async end(): Promise<void> {
    this.#isEnded = true;
    await Promise.all([...this.#all].map((subprocess) => subprocess.end()));
  }

  #runIn(subprocess: Subprocess, task: Task, timeoutMs: number): Promise<Result> {
    this.#all.add(subprocess);
    return new Promise((resolve, reject) => {
      const fail = (error: unknown): void => {
        reject(error);
        void subprocess.end();
      };
      const cancel = patientTimeout(timeoutMs, () => fail(new AbortedError('too-slow', 'the run took too long')));
      const succeed = (result: Result): void => {
        if (subprocess.child.connected) this.#idle.push(subprocess);
        resolve(result);
      };
      void subprocess.call<Result>(this.#worker, task).then(succeed, fail).finally(cancel);
    });
  }
}

/** The wall-clock timeout for a run. Runs normally take a fraction of their simulated duration. The timeout is extended on a busy machine. */
function longestRunMs(timeLimitMs: number): number {
  return 120_000 + 10 * timeLimitMs;
}
