// An ordinary run draws its episodes and operations from its seed, so none can be removed without
// changing the rest. These tasks repeat a run, and return a spec that lists them.

import { ownModule } from '../../base/real/own-module.ts';
import type { Results } from '../../checker/verdict.ts';
import { failuresOf } from '../../controller/signature.ts';
import { simulateUnchecked } from '../../controller/simulation.ts';
import type { Definitions } from '../../controller/spec/definitions.ts';
import { maxLoadMs, type RunSpec } from '../../controller/spec/run-spec.ts';
import { formatOperation } from '../../history/writer.ts';
import type { SimulationPool } from '../simulation-pool.ts';
import type { PlannedRun } from './reductions.ts';
import { detectionTimeMs, type FailingTrial, type TargetFailure, trialOf } from './trial.ts';

interface FailedRun {
  readonly options: RunSpec;
  readonly results: Results;
  /** The ID of the failure that shrinking must preserve. The default is the most severe one. */
  readonly signature?: string | undefined;
  /** The history, formatted by `formatOperation`. */
  readonly lines: readonly string[];
}

export interface Recording {
  /** The exact repetition of the failed run. */
  readonly run: PlannedRun;
  readonly trial: FailingTrial;
  readonly failure: TargetFailure;
  /** A one-sentence description of the failure. */
  readonly sentence: string;
}

/** Resolves to null if the run's episodes do not repeat its history. */
export function recordIn(pool: SimulationPool, run: FailedRun): Promise<Recording | null> {
  return pool.run(ownModule('./record.ts', import.meta.url), run, { timeLimitMs: maxLoadMs(run.options) });
}

/** The task of `recordIn`. `options` has the episodes. */
export default async function record(
  { options, results, lines, signature }: FailedRun,
  definitions: Definitions,
): Promise<Recording | null> {
  const { operations } = await simulateUnchecked(options, definitions);
  const failures = failuresOf(options, results, operations);
  const failure = signature === undefined ? failures[0] : failures.find((each) => each.signature.id === signature);
  if (failure === undefined || operations.map(formatOperation).join('') !== lines.join('')) {
    return null;
  }
  const { anomaly } = failure;
  return {
    run: { ...options, plannedEpisodes: options.plannedEpisodes ?? [] },
    trial: trialOf({ options, results, operations }, detectionTimeMs(anomaly, operations)),
    failure: { signature: failure.signature.id, kind: anomaly.kind },
    sentence: anomaly.sentence,
  };
}
