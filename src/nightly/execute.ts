import { availableParallelism, freemem, loadavg, totalmem } from 'node:os';
import type { Interrupt } from '../base/interrupt.ts';
import { type BatchOptions, type BatchRecord, type BatchResult, summarizeBatch } from './batch-record.ts';
import type { Batch, BatchScheduler, TestCase } from './scheduler.ts';

export interface NightlyExecution {
  readonly scheduler: BatchScheduler;
  readonly folder: string;
  /** The time by which the last run must finish, on the `Date.now()` clock. */
  readonly deadlineMs: number;
  /** The number of Docker clusters to run concurrently. Null to adapt to the machine's load. */
  readonly parallel: number | null;
  readonly interrupt: Interrupt;
  /**
   * Executes runs in another process, so that a crash does not affect this one. Stops them after
   * `timeoutMs`.
   */
  readonly execute: (options: BatchOptions, timeoutMs: number) => Promise<BatchResult>;
  /** Adds the causes of a batch's failures, and shrinks them. */
  readonly investigate: (record: BatchRecord) => Promise<BatchRecord>;
  readonly onBatch: (record: BatchRecord) => void;
}

type Backend = TestCase['backend'];

/**
 * A nightly run alternates between periods of Docker runs and periods of simulated runs. Each
 * period lasts for the remaining time divided by this number. Shorter periods would waste time,
 * because each switch leaves part of the machine idle for a few seconds.
 */
const timeSlices = 4;

/**
 * Executes runs until time is up, no work remains, or the nightly run is interrupted. Docker runs
 * and simulations take turns, and each get half of the time. Several Docker clusters run in
 * parallel. Simulated batches run one at a time, because each already uses every core.
 */
export async function executeSchedule(execution: NightlyExecution): Promise<void> {
  const usedMs = { docker: 0, sim: 0 };
  const limiters = { docker: new AdaptiveLimiter(execution.parallel), sim: { limit: 1, adjust: () => undefined } };
  const maxBatchMs = { docker: 0, sim: 0 };
  const finished = new Set<Backend>();
  while (finished.size < 2) {
    const isSimTurn = finished.has('docker') || (!finished.has('sim') && usedMs.sim < usedMs.docker);
    const backend = isSimTurn ? 'sim' : 'docker';
    const startMs = Date.now();
    const endMs = startMs + (execution.deadlineMs - startMs) / timeSlices;
    const batchCount = await runConcurrently(limiters[backend], () => {
      if (execution.interrupt.requested || (Date.now() > endMs && maxBatchMs[backend] > 0)) {
        return null;
      }
      const batch = execution.scheduler.next(backend, (test) => {
        return Date.now() + Math.max(maxBatchMs[backend], estimateDurationMs(test)) <= execution.deadlineMs;
      });
      return batch === null
        ? null
        : runBatch(execution, batch).then(async (record) => {
            // Do not record an interrupted batch that has no results. It is repeated when the
            // nightly run is resumed.
            if (execution.interrupt.requested && record.valid + record.invalid === 0) {
              return;
            }
            execution.scheduler.recordResult(record);
            maxBatchMs[backend] = Math.max(maxBatchMs[backend], record.seconds * 1000);
            limiters[backend].adjust(record);
            execution.onBatch(await investigate(execution, record));
          });
    });
    usedMs[backend] += Date.now() - startMs;
    if (batchCount === 0) {
      finished.add(backend);
    }
  }
}

/**
 * A batch's expected duration in milliseconds: one run's time limit, plus time for a Docker cluster
 * to start and stop. A batch of simulated runs may take longer. It then ends at the deadline, and
 * its completed runs count.
 */
export function estimateDurationMs({ timeLimitMs }: TestCase): number {
  return timeLimitMs + 15_000;
}

/**
 * Runs up to `limit` tasks concurrently. `next` starts a task and returns its promise, or returns
 * null if there are no more. Resolves to the number of tasks started.
 */
async function runConcurrently(limiter: { readonly limit: number }, next: () => Promise<void> | null): Promise<number> {
  const running = new Set<Promise<void>>();
  let count = 0;
  for (let promise = next(); promise !== null; promise = next()) {
    const task = promise.finally(() => running.delete(task));
    running.add(task);
    count++;
    while (running.size >= limiter.limit) {
      await Promise.race(running);
    }
  }
  await Promise.all(running);
  return count;
}

/**
 * Adapts the number of parallel clusters to the machine's load. The limit drops by one when
 * overload affects a run, and rises by one when there is spare capacity.
 */
class AdaptiveLimiter {
  limit: number;
  readonly #isFixed: boolean;

  constructor(parallel: number | null) {
    this.#isFixed = parallel !== null;
    this.limit = parallel ?? Math.max(1, Math.floor(availableParallelism() / 2));
  }

  adjust({ wasOverloaded }: BatchRecord): void {
    if (this.#isFixed) {
      return;
    }
    const hasSpareCapacity = (loadavg()[0] ?? 0) < 0.75 * availableParallelism() && freemem() > totalmem() / 4;
    if (wasOverloaded) {
      this.limit = Math.max(1, this.limit - 1);
    } else if (hasSpareCapacity) {
      this.limit++;
    }
  }
}

/**
 * The time that this takes counts towards the nightly run's budget, but says nothing about how long
 * the next batch takes.
 */
async function investigate(execution: NightlyExecution, record: BatchRecord): Promise<BatchRecord> {
  const investigated = await execution.investigate(record);
  return { ...investigated, seconds: (Date.now() - Date.parse(record.startedAt)) / 1000 };
}

async function runBatch(execution: NightlyExecution, batch: Batch): Promise<BatchRecord> {
  const { test, index, firstSeed, runs } = batch;
  const startedAt = new Date();
  const options = { ...test.options, seed: firstSeed, seeds: runs, runsDir: `${execution.folder}/runs` };
  const result = await execution.execute(options, execution.deadlineMs - startedAt.getTime());
  const outcome = summarizeBatch(result, test, execution.folder);
  const seconds = (Date.now() - startedAt.getTime()) / 1000;
  return { test: test.name, index, startedAt: startedAt.toISOString(), seconds, ...outcome };
}
