import { availableParallelism } from 'node:os';
import { Tinypool } from 'tinypool';
import { asChaosError, ChaosError } from '../base/errors.ts';
import { patientTimeout } from '../base/real/patience.ts';

/** A thread pool for simulated runs. If a run hangs or exhausts its memory, only that run fails. */
export class SimulationThreads<Task extends object, Result> {
  readonly count: number;
  readonly #pool: Tinypool;

  /**
   * `worker` is the URL of the module that each thread loads. The module's default export executes one run. `most` is the maximum number of threads.
   */
  constructor(worker: URL, most = Number.POSITIVE_INFINITY) {
    this.count = Math.min(most, availableParallelism());
    this.#pool = new Tinypool({
      filename: worker.href,
      minThreads: this.count,
      maxThreads: this.count,
      isolateWorkers: false,
      // Simulations allocate many short-lived objects. A larger young generation reduces garbage collection overhead.
      resourceLimits: { maxYoungGenerationSizeMb: 64 },
    });
  }

  /** Executes a run with a simulated duration of `timeLimitMs`. Rejects if the thread dies or takes too long. */
  async run(task: Task, timeLimitMs: number, limitMs = longestRunMs(timeLimitMs)): Promise<Result> {
    const tooLong = new AbortController();
    const forgetLimit = patientTimeout(limitMs, () => tooLong.abort());
    try {
      return (await this.#pool.run(task, { signal: tooLong.signal })) as Result;
    } catch (thrown) {
      if (tooLong.signal.aborted) throw new ChaosError('thread-too-slow', 'its thread took too long');
      throw asChaosError(thrown, 'its thread');
    } finally {
      forgetLimit();
    }
  }

  async end(): Promise<void> {
    await this.#pool.destroy();
  }
}

/** The wall-clock timeout for a run. Runs normally take a fraction of their simulated duration. The timeout is extended on a busy machine. */
function longestRunMs(timeLimitMs: number): number {
  return 120_000 + 10 * timeLimitMs;
}
