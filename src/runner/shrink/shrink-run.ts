// Shrinks a simulated run, in the steps that search/shrink provides:
//
// 1. Repeat the run from its recorded episodes.
// 2. Search for a smaller run with the same failure.
// 3. Store it with its report.

import { existsSync, realpathSync } from 'node:fs';
import { ChaosError } from '../../base/errors.ts';
import { formatDuration } from '../../base/format.ts';
import { Interrupt } from '../../base/interrupt.ts';
import type { Results } from '../../checker/verdict.ts';
import { interruptedError } from '../../controller/harness-failure.ts';
import { targetFailureOf } from '../../controller/recurrence.ts';
import { type RunSpec, withPlayedEpisodes } from '../../controller/spec/run-spec.ts';
import { describeSize, type RunSize } from '../../controller/store/shrink-record.ts';
import type { Operation } from '../../history/operation.ts';
import { formatOperation } from '../../history/writer.ts';
import type { Context } from '../progress.ts';
import { repeatRunIn } from '../repeat-run.ts';
import type { RunResult } from '../run-result.ts';
import type { SimulationPool } from '../simulation-pool.ts';
import { exitStatus } from '../status.ts';
import { recordIn } from './record.ts';
import type { FailureRate, RegressionTest } from './regression-test.ts';
import { Shrinker, type ShrinkProgress } from './shrink.ts';
import { sizeOf } from './trial.ts';
import { simulatedTrials } from './trial-runner.ts';

interface RunShrinkRequest {
  readonly spec: RunSpec;
  readonly pool: SimulationPool;
  readonly results: Results;
  readonly operations: readonly Operation[];
  /**
   * The failure to preserve, given by its signature: the id that identifies it across runs. The
   * default is the run's most severe failure.
   */
  readonly signature?: string | undefined;
  /** The path of the run's report, to which the smaller run's report links. */
  readonly report: string;
  readonly budgetMs: number;
  readonly runsDirectory: string;
  /** The advice shown to the user if a replay differs from the original run. */
  readonly mismatchRemedy: string;
}

/** The result of shrinking a run. `to` and `run` are null if no smaller run was found. */
export type RunShrinkResult = {
  /** The command's exit status. */
  readonly status: number;
  /** The number of runs that the search executed. */
  readonly attempts: number;
  /** Whether the search for a smaller run ran to completion. */
  readonly isMinimal: boolean;
  readonly from: RunSize;
} & (
  | { readonly to: null; readonly run: null; readonly reason: string }
  | {
      readonly to: RunSize;
      readonly run: RunResult;
      /** Only a run in containers has these two. */
      readonly rate?: FailureRate;
      readonly regressionTest?: RegressionTest;
    }
);

/**
 * Searches for a smaller run with the same failure, and stores it with its report. A first
 * interrupt, such as Ctrl-C, ends the search, and the smallest run so far is stored. A forced stop
 * rejects at once.
 */
export async function shrinkRun(request: RunShrinkRequest, context: Context): Promise<RunShrinkResult> {
  const { spec, pool, budgetMs, runsDirectory, results, operations, signature } = request;
  const { interrupt, emit } = context;
  const from = sizeOf(spec, results, operations);

  const lines = operations.map(formatOperation);
  const original = await raceForcedStop(
    interrupt,
    recordIn(pool, { options: withPlayedEpisodes(spec, operations), results, lines, signature }),
  );
  if (original === null) {
    const remedy = request.mismatchRemedy;
    throw new ChaosError('replay-differs', 'the run cannot be replayed exactly, so it cannot be shrunk', { remedy });
  }
  emit({
    type: 'log',
    message: `shrinking a run with ${describeSize(from)}, keeping this failure: ${original.sentence}`,
  });

  // Start the time budget only now. On a busy machine, the repetition could use up a short
  // budget before the search has begun.
  const deadlineMs = performance.now() + budgetMs;

  const search = {
    trials: simulatedTrials(pool, original.failure),
    shouldStop: () => interrupt.requested || performance.now() > deadlineMs,
    onProgress: (progress: ShrinkProgress) => emit({ type: 'shrink', ...progress }),
  };
  const shrinker = new Shrinker({ ...original, ...search });
  const { smallest, attempts, isMinimal } = await raceForcedStop(interrupt, shrinker.run());
  if (!isSmaller(smallest.size, from)) {
    const reason = isMinimal
      ? `the run is already minimal (${attempts} runs tried)`
      : `none of ${attempts} runs was smaller and had the failure`;
    return { status: exitStatus.unknown, attempts, isMinimal, from, to: null, run: null, reason };
  }

  const { run, size } = smallest;

  // The first interrupt stops only the search: the smallest run must still be stored.
  const forcedInterrupt = new Interrupt();
  interrupt.onForce(() => forcedInterrupt.force());
  const shrunkFrom = {
    report: existsSync(request.report) ? realpathSync(request.report) : null,
    size: from,
    options: spec,
    failure: targetFailureOf({ options: spec, results, operations }, request.signature)!,
  };
  const smallRun = { options: run, runsDirectory, shrunkFrom };
  const result = await repeatRunIn(pool, smallRun, { interrupt: forcedInterrupt, emit });
  return { status: result.status, attempts, isMinimal, from, to: size, run: result };
}

/** Rejects as soon as a stop is forced, without waiting for `work`. */
function raceForcedStop<T>(interrupt: Interrupt, work: Promise<T>): Promise<T> {
  return Promise.race([
    work,
    new Promise<never>((_, reject) => interrupt.onForce(() => reject(interruptedError('by a forced stop')))),
  ]);
}

/**
 * Whether one run is smaller than another in at least one of the displayed metrics: duration,
 * faults, operations or nodes.
 */
function isSmaller(size: RunSize, other: RunSize): boolean {
  const isShorter =
    size.seconds < other.seconds && formatDuration(size.seconds * 1e9) !== formatDuration(other.seconds * 1e9);
  return isShorter || size.faults < other.faults || size.operations < other.operations || size.nodes < other.nodes;
}
