// Swarms and shrinking keep their runs in memory only. To give one of those runs a folder and a
// report, it is simulated again from its spec, this time with tracing.

import { asChaosError, ChaosError } from '../base/errors.ts';
import { ownModule } from '../base/real/own-module.ts';
import type { Definitions } from '../controller/spec/definitions.ts';
import { maxLoadMs } from '../controller/spec/run-spec.ts';
import type { StoredRun } from '../controller/store/stored-run.ts';
import type { Context } from './progress.ts';
import { failedResult, type ReportedRunRequest, runAndReport } from './reported-run.ts';
import type { RunResult } from './run-result.ts';
import type { SimulationPool } from './simulation-pool.ts';

interface RepeatTask extends Pick<ReportedRunRequest, 'options' | 'runsDirectory' | 'configured' | 'shrunkFrom'> {
  /** The run must repeat this history. The hash is null if an error ended the original. */
  readonly original?: { readonly summary: string; readonly historySha256: string | null };
}

/** Extends the timeout, because tracing a run and writing its report take extra time. */
const storedRunCostFactor = 5;

/**
 * Repeats a simulated run in the pool, stores it with its report, and emits its result. Never
 * rejects.
 */
export async function repeatRunIn(pool: SimulationPool, task: RepeatTask, context: Context): Promise<RunResult> {
  const options = { timeLimitMs: storedRunCostFactor * maxLoadMs(task.options), context };
  try {
    return await pool.run(ownModule('./repeat-run.ts', import.meta.url), task, options);
  } catch (thrown) {
    const result = failedResult(asChaosError(thrown, 'run'), task.options.seed);
    context.emit({ type: 'run', result });
    return result;
  }
}

/** The task that `repeatRunIn` sends to a process of the pool. */
export default async function repeatRun(
  task: RepeatTask,
  definitions: Definitions,
  context: Context,
): Promise<RunResult> {
  // The history of an interrupted rerun cannot match the original's.
  const compare = (run: StoredRun) => (context.interrupt.requested ? null : differenceOf(task, run));
  return (await runAndReport({ ...task, ...definitions, compare }, context)).result;
}

/** Returns an error if a repeated run's history differs from the original's, or null otherwise. */
function differenceOf({ original, options }: RepeatTask, { historySha256 }: StoredRun): ChaosError | null {
  if (original === undefined || original.historySha256 === historySha256) {
    return null;
  }
  const problem =
    original.historySha256 === null
      ? `failed in the swarm (${original.summary}), but not when it was repeated`
      : 'had a different history when it was repeated: the program is nondeterministic, for example through real time, threads or native code';
  return new ChaosError('nondeterministic', `the run of seed ${options.seed} ${problem}`);
}
