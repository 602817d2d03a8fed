// Executes the batches that the scheduler picks, and decides when, and how many at a time. A batch
// is one Docker run, or a group of simulated runs of the same test.
//
// Docker runs get the first half of the time, in the pool of clusters (api/cluster-pool.ts).
// Simulations get the second, because they can stop at any moment. Their batches run one at a time,
// since each already uses every core. Either backend takes the time that the other does not need.

import { runInPool } from '../api/cluster-pool.ts';
import type { ApiEvent } from '../api/progress.ts';
import type { Interrupt } from '../base/interrupt.ts';
import type { Phase } from '../controller/run-context.ts';
import { type BatchOptions, type BatchRecord, type BatchResult, summarizeBatch } from './batch-record.ts';
import { type Batch, type BatchScheduler, clusterOverheadMs, estimateDurationMs, type TestCase } from './scheduler.ts';

type Emit = (event: ApiEvent) => void;

export interface NightlyExecution {
  readonly scheduler: BatchScheduler;
  readonly folder: string;
  /** The time by which the last run must finish, on the `Date.now()` clock. */
  readonly deadlineMs: number;
  /** The number of Docker clusters to run concurrently. Null to measure how many fit. */
  readonly parallel: number | null;
  readonly hasSimulations: boolean;
  readonly interrupt: Interrupt;
  /**
   * Executes runs in another process, so that a crash does not affect this one. Stops them after
   * `timeoutMs`.
   */
  readonly execute: (options: BatchOptions, timeoutMs: number, emit: Emit) => Promise<BatchResult>;
  /** Shrinks a batch's failed runs, and adds the causes of the failures to its record. */
  readonly investigate: (record: BatchRecord) => Promise<BatchRecord>;
  readonly onBatch: (record: BatchRecord) => void;
}

/** The shortest time limit for the scenario `random`. */
const minEpisodesMs = 30_000;
/**
 * A run is expected to start and end as slowly as the slowest of this many valid runs before it.
 * Others may wait minutes for a stuck node.
 */
const recentRunCount = 8;

/**
 * Returns the part of a time budget that is available for runs. The rest is reserved for stopping
 * the last runs and writing their reports.
 */
export function usableMs(budgetMs: number): number {
  return budgetMs - Math.min(0.02 * budgetMs, 15_000);
}

/** Executes runs until time is up, no work remains, or the nightly run is interrupted. */
export async function executeSchedule(execution: NightlyExecution): Promise<void> {
  const { scheduler, deadlineMs, hasSimulations, interrupt } = execution;
  const timing = new RunTiming();
  if (hasSimulations) {
    await runClusters(execution, timing, (Date.now() + deadlineMs) / 2);
    const next = () =>
      interrupt.requested
        ? null
        : scheduler.next('sim', (batch) => Date.now() + estimateDurationMs(batch) <= deadlineMs);
    for (let batch = next(); batch !== null; batch = next()) {
      await runAndRecord(execution, batch, () => undefined);
    }
  }
  await runClusters(execution, timing, deadlineMs);
}

/** Executes Docker runs until `endMs`. */
function runClusters(execution: NightlyExecution, timing: RunTiming, endMs: number): Promise<void> {
  const { scheduler, deadlineMs, parallel, interrupt } = execution;
  const halfwayMs = (Date.now() + endMs) / 2;
  return runInPool(parallel, (emitToPool) => {
    // An early run may take time from the simulations. Otherwise a long test would never run.
    const leftMs = (Date.now() < halfwayMs ? deadlineMs : endMs) - Date.now();
    const batch = interrupt.requested ? null : scheduler.next('docker', (batch) => timing.fits(batch, leftMs));
    if (batch === null) {
      return null;
    }
    const timeLimitMs = timing.timeLimitOf(batch, isElastic(batch) ? endMs - Date.now() : leftMs);
    const measure = timing.measure(batch, timeLimitMs);
    const emit: Emit = (event) => {
      emitToPool(event);
      measure(event);
    };
    return runAndRecord(execution, { ...batch, timeLimitMs }, emit);
  });
}

/** Whether a run may have any length from `minEpisodesMs` on. */
function isElastic({ test: { options }, variant }: Batch): boolean {
  return variant?.scenario === 'random' && options.timeLimit === undefined;
}

/** Fits Docker runs into the time that is left. */
class RunTiming {
  /** For each test, the time that its recent runs needed before and after their load. */
  readonly #overheadsMs = new Map<TestCase, readonly number[]>();

  fits(batch: Batch, leftMs: number): boolean {
    const dispensableMs = batch.variant && isElastic(batch) ? batch.variant.timeLimitMs - minEpisodesMs : 0;
    return this.#durationMs(batch, clusterOverheadMs) - dispensableMs <= leftMs;
  }

  /** Returns undefined if the run can keep its own time limit. */
  timeLimitOf(batch: Batch, leftMs: number): number | undefined {
    if (batch.variant === undefined) {
      return undefined;
    }
    // An interrupted run is lost altogether, so leave more room than `fits` demands.
    const durationMs = this.#durationMs(batch, 2 * clusterOverheadMs) + clusterOverheadMs / 3;
    const spareMs = Math.max(0, leftMs - durationMs);
    const { timeLimitMs, maxExtensionMs } = batch.variant;
    if (!isElastic(batch)) {
      // Only a run without an explicit time limit goes on to finish its hard cases.
      return maxExtensionMs > spareMs ? timeLimitMs : undefined;
    }
    const overheadMs = durationMs - timeLimitMs;
    const isLast = spareMs - maxExtensionMs < minEpisodesMs + overheadMs;
    return isLast ? Math.max(minEpisodesMs, 1000 * Math.floor((leftMs - overheadMs) / 1000)) : undefined;
  }

  /** Returns a listener for the events of a run that starts now. */
  measure({ test, variant }: Batch, timeLimitMs: number | undefined): Emit {
    const maxLoadMs = timeLimitMs ?? (variant ? variant.timeLimitMs + variant.maxExtensionMs : test.timeLimitMs);
    const isFirst = !this.#overheadsMs.has(test);
    this.#overheadsMs.set(test, this.#overheadsMs.get(test) ?? []);
    const startMs = Date.now();
    const spentMs: Partial<Record<Phase, number>> = {};
    let last: { readonly phase: Phase; readonly atMs: number } = { phase: 'starting the cluster', atMs: startMs };
    return (event) => {
      if (event.type === 'phase') {
        spentMs[last.phase] = (spentMs[last.phase] ?? 0) + Date.now() - last.atMs;
        last = { phase: event.phase, atMs: Date.now() };
      } else if (event.type === 'run' && event.result.valid === true && spentMs.running !== undefined) {
        // The first start may have built an image.
        const buildMs = isFirst ? Math.max(0, (spentMs['starting the cluster'] ?? 0) - clusterOverheadMs) : 0;
        const plannedMs = Math.min(spentMs.running, maxLoadMs) + (spentMs['quiet time'] ?? 0);
        const overheadsMs = [...(this.#overheadsMs.get(test) ?? []), Date.now() - startMs - plannedMs - buildMs];
        this.#overheadsMs.set(test, overheadsMs.slice(-recentRunCount));
      }
    };
  }

  #durationMs(batch: Batch, minOverheadMs: number): number {
    const overheadMs = Math.max(minOverheadMs, ...(this.#overheadsMs.get(batch.test) ?? []));
    return estimateDurationMs(batch) - clusterOverheadMs + overheadMs;
  }
}

type LimitedBatch = Batch & { readonly timeLimitMs?: number | undefined };

async function runAndRecord(execution: NightlyExecution, batch: LimitedBatch, emit: Emit): Promise<void> {
  const record = await runBatch(execution, batch, emit);
  // An interrupted batch without results is repeated when the nightly run is resumed.
  if (execution.interrupt.requested && record.valid + record.invalid === 0) {
    return;
  }
  execution.scheduler.recordResult(record);

  // The stored duration includes shrinking, which uses up the budget too.
  const investigated = await execution.investigate(record);
  execution.onBatch({ ...investigated, seconds: (Date.now() - Date.parse(record.startedAt)) / 1000 });
}

async function runBatch(execution: NightlyExecution, batch: LimitedBatch, emit: Emit): Promise<BatchRecord> {
  const { test, index, firstSeed, runs, variant, timeLimitMs } = batch;
  const startedAt = new Date();
  const options = {
    ...test.options,
    ...(test.workload === null && variant && { workload: variant.workload }),
    ...(timeLimitMs !== undefined && { timeLimit: timeLimitMs / 1000 }),
    seed: firstSeed,
    // `test.seed` is set if the test repeats a known failure. Omit `seeds`, the number of runs, in
    // that case: with this option, the seed selects the scenario.
    ...(test.seed === undefined && { seeds: runs }),
    runsDir: `${execution.folder}/runs`,
  };
  const result = await execution.execute(options, execution.deadlineMs - startedAt.getTime(), emit);
  const outcome = summarizeBatch(
    result,
    { name: test.name, workload: variant?.workload ?? test.workload },
    execution.folder,
  );
  const seconds = (Date.now() - startedAt.getTime()) / 1000;
  const variantName = variant && { workload: variant.workload, scenario: variant.scenario };
  return { test: test.name, index, variant: variantName, startedAt: startedAt.toISOString(), seconds, ...outcome };
}
