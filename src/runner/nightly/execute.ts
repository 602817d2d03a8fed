// Divides a nightly run's time, and fits the runs that the scheduler picks into it.
//
// Docker runs get the first half of the time. Simulations get the second, because they can stop at
// any moment. Either backend takes the time that the other does not need.

import type { Interrupt } from '../../base/interrupt.ts';
import type { Phase } from '../../controller/run-context.ts';
import { minSweepMs } from '../../controller/scenarios/sweep.ts';
import type { RunRecord } from '../many/record.ts';
import type { PlannedRun, Pool } from '../many/run-many.ts';
import { runMany } from '../many/run-many.ts';
import type { TestCase } from '../many/test-case.ts';
import type { ProgressEvent } from '../progress.ts';
import { clusterOverheadMs, estimateDurationMs, type ScheduledRun, type Scheduler } from './scheduler.ts';

type Emit = (event: ProgressEvent) => void;

interface NightlyExecution {
  readonly scheduler: Scheduler;
  /** The time by which the last run must finish, on the `Date.now()` clock. */
  readonly deadlineMs: number;
  readonly hasSimulations: boolean;
  readonly interrupt: Interrupt;
  readonly containers: Pool;
  readonly simulations: Pool;
}

/** The scenarios whose runs may have any length, each with its shortest time limit. */
const minLengthsMs = new Map([
  ['random', 30_000],
  ['sweep', minSweepMs],
]);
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
export async function* executeSchedule(execution: NightlyExecution): AsyncGenerator<RunRecord> {
  const { scheduler, deadlineMs, hasSimulations, interrupt, containers, simulations } = execution;
  const timing = new RunTiming();
  const nextSimulation = (): PlannedRun | null => {
    const run = scheduler.next('sim', () => Date.now() < deadlineMs);
    return run && { ...run, options: run.test.options };
  };
  if (hasSimulations) {
    yield* runMany(containers, { next: clusterRunsUntil((Date.now() + deadlineMs) / 2, execution, timing), interrupt });
    yield* runMany(simulations, { next: nextSimulation, interrupt });
  }
  yield* runMany(containers, { next: clusterRunsUntil(deadlineMs, execution, timing), interrupt });
}

/** Returns a function that picks the next Docker run, if one can end by `endMs`. */
function clusterRunsUntil(endMs: number, { scheduler, deadlineMs }: NightlyExecution, timing: RunTiming) {
  const halfwayMs = (Date.now() + endMs) / 2;
  return (): PlannedRun | null => {
    // An early run may take time from the simulations. Otherwise a long test would never run.
    const leftMs = (Date.now() < halfwayMs ? deadlineMs : endMs) - Date.now();
    const run = scheduler.next('docker', (run) => timing.fits(run, leftMs));
    if (run === null) {
      return null;
    }
    const { test, variant, faults } = run;
    const timeLimitMs = timing.timeLimitOf(run, minLengthMsOf(run) ? endMs - Date.now() : leftMs);
    const options = {
      ...test.options,
      ...(test.workload === null && variant && { workload: variant.workload }),
      ...(variant && faults && { scenario: variant.scenario, nemesis: faults.join(',') }),
      ...(timeLimitMs !== undefined && { timeLimit: timeLimitMs / 1000 }),
    };
    return { ...run, options, emit: timing.measure(run, timeLimitMs) };
  };
}

/** Returns the shortest time limit of a run that may have any length. */
function minLengthMsOf({ test: { options }, variant }: ScheduledRun): number | undefined {
  const isFree = variant !== undefined && options.timeLimit === undefined && options.sweep === undefined;
  return isFree ? minLengthsMs.get(variant.scenario) : undefined;
}

/** Fits Docker runs into the time that is left. */
class RunTiming {
  /** For each test, the time that its recent runs needed before and after their load. */
  readonly #overheadsMs = new Map<TestCase, readonly number[]>();

  fits(run: ScheduledRun, leftMs: number): boolean {
    const minMs = minLengthMsOf(run);
    const dispensableMs = run.variant && minMs ? run.variant.timeLimitMs - minMs : 0;
    return this.#durationMs(run, clusterOverheadMs) - dispensableMs <= leftMs;
  }

  /** Returns undefined if the run can keep its own time limit. */
  timeLimitOf(run: ScheduledRun, leftMs: number): number | undefined {
    if (run.variant === undefined) {
      return undefined;
    }
    // An interrupted run is lost altogether, so leave more room than `fits` demands.
    const durationMs = this.#durationMs(run, 2 * clusterOverheadMs) + clusterOverheadMs / 3;
    const spareMs = Math.max(0, leftMs - durationMs);
    const { timeLimitMs, maxExtensionMs } = run.variant;
    const minMs = minLengthMsOf(run);
    if (minMs === undefined) {
      // Only a run without an explicit time limit goes on to finish its hard cases.
      return maxExtensionMs > spareMs ? timeLimitMs : undefined;
    }
    const overheadMs = durationMs - timeLimitMs;
    const isLast = spareMs - maxExtensionMs < minMs + overheadMs;
    return isLast ? Math.max(minMs, 1000 * Math.floor((leftMs - overheadMs) / 1000)) : undefined;
  }

  /** Returns a listener for the events of a run that starts now. */
  measure({ test, variant }: ScheduledRun, timeLimitMs: number | undefined): Emit {
    const maxLoadMs = timeLimitMs ?? (variant ? variant.timeLimitMs + variant.maxExtensionMs : test.timeLimitMs);
    const isFirst = !this.#overheadsMs.has(test);
    this.#overheadsMs.getOrInsert(test, []);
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

  #durationMs(run: ScheduledRun, minOverheadMs: number): number {
    const overheadMs = Math.max(minOverheadMs, ...(this.#overheadsMs.get(run.test) ?? []));
    return estimateDurationMs(run) - clusterOverheadMs + overheadMs;
  }
}
