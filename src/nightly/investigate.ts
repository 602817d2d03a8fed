// Follows up on the failures of a nightly run. To *shrink* a run is to search for a smaller run
// with the same failure.

import { join, relative, sep } from 'node:path';
import type { RunShrinkResult } from '../api/shrink/run.ts';
import { UsageError } from '../base/errors.ts';
import type { Interrupt } from '../base/interrupt.ts';
import { readEmbeddedRun } from '../controller/store/report-data.ts';
import { modulesOf, optionsToConfirm, readTestRecord, runFiles } from '../controller/store/run-folder.ts';
import { callInSubprocess } from './batch-process.ts';
import type { BatchRecord } from './batch-record.ts';
import { sightingsOf } from './failures.ts';
import type { StoredNightly } from './folder.ts';
import type { RunSummary } from './nightly-record.ts';

interface Investigation {
  readonly nightly: StoredNightly;
  /** The batches that have been recorded. */
  readonly earlier: readonly BatchRecord[];
  readonly deadlineMs: number;
  readonly interrupt: Interrupt;
}

/** Shrinking one failure takes a quarter of the remaining time, within these limits. */
const shrinkBudgetMs = { min: 2000, max: 30_000 };

/**
 * Post-processes the failed runs in a batch of a nightly run. Adds to each run's summary the cause
 * of the failure, if its HTML report names one, and shrinks one simulated run per distinct failure
 * (signature), unless an earlier batch has already tried to shrink that failure.
 */
export async function investigate(batch: BatchRecord, investigation: Investigation): Promise<BatchRecord> {
  const { folder, manifest } = investigation.nightly;
  const runs = batch.runs.map((run) => (run.valid === false ? withCause(run, folder) : run));
  const test = manifest.tests.find(({ name }) => name === batch.test);
  if (test?.backend !== 'sim') {
    return { ...batch, runs };
  }

  // `sightingsOf` groups the failed runs by system and signature. Earlier batches are included,
  // because their runs record which failures have been shrunk already.
  const allRuns = [...investigation.earlier.flatMap((earlier) => earlier.runs), ...runs];
  for (const { signature, runs: group } of sightingsOf(allRuns, manifest.tests)) {
    const index = runs.findIndex(
      ({ folder, signatures }) => folder !== null && signatures.some(({ id }) => id === signature.id),
    );
    const run = group.some((each) => each.test === batch.test) ? runs[index] : undefined;
    const wasTried = group.some(({ shrunk }) => shrunk?.[signature.id] !== undefined);
    if (run === undefined || wasTried) {
      continue;
    }

    const budgetMs = Math.min(shrinkBudgetMs.max, (investigation.deadlineMs - Date.now()) / 4);
    if (budgetMs < shrinkBudgetMs.min || investigation.interrupt.requested) {
      break;
    }
    const smaller = await shrink(run, signature.id, budgetMs, investigation);
    runs[index] = { ...run, shrunk: { ...run.shrunk, [signature.id]: smaller } };
  }
  return { ...batch, runs };
}

function withCause(run: RunSummary, nightlyFolder: string): RunSummary {
  if (run.folder === null) {
    return run;
  }
  try {
    const { cause } = readEmbeddedRun(join(nightlyFolder, run.folder, runFiles.report));
    return cause === null ? run : { ...run, cause };
  } catch (error) {
    // A failure counts even if its report could not be written.
    if (error instanceof UsageError) {
      return run;
    }
    throw error;
  }
}

/** Resolves to the folder of the shrunk run, or to null if there is none. */
async function shrink(
  run: RunSummary,
  signature: string,
  budgetMs: number,
  { nightly, interrupt }: Investigation,
): Promise<string | null> {
  const path = join(nightly.folder, run.folder ?? '');

  // A run's folder may be untrusted, so the API's `shrink` does not load the user modules that the
  // folder names unless they are also passed as options. We wrote this folder, so pass them.
  const spec = readTestRecord(path).options;
  const modules = Object.entries(modulesOf(spec)).filter(([, module]) => module !== null);
  const runsDir = join(nightly.folder, 'runs');
  const options = {
    ...Object.fromEntries(modules),
    option: optionsToConfirm(spec),
    budget: Math.floor(budgetMs / 1000),
    runsDir,
  };

  const result = await callInSubprocess<RunShrinkResult>({ name: 'shrink', path, options, signature }, { interrupt });
  if ('error' in result || result.run?.valid !== false) {
    return null;
  }
  return relative(nightly.folder, result.run.folder).replaceAll(sep, '/');
}
