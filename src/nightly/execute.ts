// Executes the batches that the scheduler picks, and decides when, and how many at a time. A batch
// is one Docker run, or a group of simulated runs of the same test.
//
// Docker runs and simulations alternate in time slices, and each get half of the time. Several
// Docker clusters run in parallel. Simulated batches run one at a time, because each already uses
// every core. Simulations can stop at any moment, so they also fill the end of the time budget,
// when too little is left for a Docker run.

import { availableParallelism, freemem, loadavg, totalmem } from 'node:os';
import type { Interrupt } from '../base/interrupt.ts';
import { type BatchOptions, type BatchRecord, type BatchResult, summarizeBatch } from './batch-record.ts';
import { type Batch, type BatchScheduler, estimateDurationMs, type TestCase } from './scheduler.ts';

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
  /** Shrinks a batch's failed runs, and adds the causes of the failures to its record. */
  readonly investigate: (record: BatchRecord) => Promise<BatchRecord>;
  readonly onBatch: (record: BatchRecord) => void;
}

/** The progress of one backend over all its time slices. */
interface BackendState {
  readonly backend: TestCase['backend'];
  readonly limiter: AdaptiveLimiter;
  usedMs: number;
  /**
   * For each test, how much longer than estimated its batches take. The minimum is kept, because
   * the first batch may also have built an image.
   */
  readonly excessMs: Map<TestCase, number>;
}

/**
 * A slice lasts for the remaining time divided by this number. Shorter slices would waste time,
 * because each switch between backends leaves part of the machine idle for a few seconds.
 */
const timeSlices = 4;

/**
 * Returns the part of a time budget that is available for runs. The rest is reserved for stopping
 * the last runs and writing their reports.
 */
export function usableMs(budgetMs: number): number {
  return budgetMs - Math.min(0.02 * budgetMs, 15_000);
}

/** Executes runs until time is up, no work remains, or the nightly run is interrupted. */
export async function executeSchedule(execution: NightlyExecution): Promise<void> {
  let unfinished: readonly BackendState[] = [
    { backend: 'docker', limiter: new AdaptiveLimiter(execution.parallel), usedMs: 0, excessMs: new Map() },
    { backend: 'sim', limiter: new AdaptiveLimiter(1), usedMs: 0, excessMs: new Map() },
  ];
  while (unfinished.length > 0) {
    const leastUsed = unfinished.toSorted((a, b) => a.usedMs - b.usedMs)[0]!;
    const batchCount = await runTimeSlice(execution, leastUsed);
    if (batchCount === 0) {
      unfinished = unfinished.filter((state) => state !== leastUsed);
    }
  }
}

/** Executes batches of one backend for a slice of time. Resolves to the number of batches. */
async function runTimeSlice(execution: NightlyExecution, state: BackendState): Promise<number> {
  const { scheduler, deadlineMs, interrupt } = execution;
  const startMs = Date.now();
  const sliceEndMs = startMs + (deadlineMs - startMs) / timeSlices;
  const fits = (batch: Batch): boolean =>
    Date.now() + estimateDurationMs(batch) + (state.excessMs.get(batch.test) ?? 0) <= deadlineMs;

  const batchCount = await runConcurrently(state.limiter, () => {
    if (interrupt.requested || Date.now() > sliceEndMs) {
      return null;
    }
    const batch = scheduler.next(state.backend, fits);
    return batch === null ? null : runAndRecord(execution, batch, state);
  });

  state.usedMs += Date.now() - startMs;
  return batchCount;
}

async function runAndRecord(execution: NightlyExecution, batch: Batch, state: BackendState): Promise<void> {
  const record = await runBatch(execution, batch);
  // An interrupted batch without results is repeated when the nightly run is resumed.
  if (execution.interrupt.requested && record.valid + record.invalid === 0) {
    return;
  }

  execution.scheduler.recordResult(record);
  if (state.backend === 'docker' && record.valid + record.invalid > 0) {
    const excessMs = Math.max(0, record.seconds * 1000 - estimateDurationMs(batch));
    state.excessMs.set(batch.test, Math.min(excessMs, state.excessMs.get(batch.test) ?? excessMs));
  }
  state.limiter.adjust(record);

  // The stored duration includes shrinking, which uses up the budget too. The estimates above
  // exclude it, because the next batch may have nothing to shrink.
  const investigated = await execution.investigate(record);
  execution.onBatch({ ...investigated, seconds: (Date.now() - Date.parse(record.startedAt)) / 1000 });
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

  /** A number fixes the limit. With null, it begins at half the number of cores. */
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

async function runBatch(execution: NightlyExecution, batch: Batch): Promise<BatchRecord> {
  const { test, index, firstSeed, runs, variant } = batch;
  const startedAt = new Date();
  const spareMs = Math.max(0, execution.deadlineMs - startedAt.getTime() - estimateDurationMs(batch));
  // A variant is the workload and scenario of a Docker run. Without an explicit time limit, such a
  // run may continue for up to `maxExtensionMs` longer to finish its hard cases. Set a limit if
  // that would overrun the deadline.
  const needsTimeLimit = variant !== undefined && variant.maxExtensionMs > spareMs;
  const options = {
    ...test.options,
    ...(test.workload === null && variant && { workload: variant.workload }),
    ...(needsTimeLimit && { timeLimit: variant.timeLimitMs / 1000 }),
    seed: firstSeed,
    // `test.seed` is set if the test repeats a known failure. Omit `seeds`, the number of runs, in
    // that case: with this option, the same seed may select other faults than in a single run.
    ...(test.seed === undefined && { seeds: runs }),
    runsDir: `${execution.folder}/runs`,
  };
  const result = await execution.execute(options, execution.deadlineMs - startedAt.getTime());
  const outcome = summarizeBatch(
    result,
    { name: test.name, workload: variant?.workload ?? test.workload },
    execution.folder,
  );
  const seconds = (Date.now() - startedAt.getTime()) / 1000;
  const variantName = variant && { workload: variant.workload, scenario: variant.scenario };
  return { test: test.name, index, variant: variantName, startedAt: startedAt.toISOString(), seconds, ...outcome };
}
