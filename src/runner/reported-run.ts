// Joins the controller and the report: executes one run, writes its report, and turns it into the
// API's result. Every stored run goes through here, including replays and shrunk runs.

import { join } from 'node:path';
import { asChaosError, type ChaosError } from '../base/errors.ts';
import type { Fields } from '../base/value-checks.ts';
import { loggedErrorsOf, signaturesOf } from '../controller/signature.ts';
import { commandHere } from '../controller/spec/command.ts';
import { maxLoadMs, type RunSpec } from '../controller/spec/run-spec.ts';
import { startupSignaturesOf } from '../controller/startup-crash.ts';
import { runFiles } from '../controller/store/run-folder.ts';
import {
  addLateFailure,
  executeStoredRun,
  type StoredRun,
  type StoredRunRequest,
} from '../controller/store/stored-run.ts';
import { sweptBy } from '../controller/swept.ts';
import { digestOf } from '../report/digest.ts';
import { type Diagnosis, writeReport } from '../report/write-report.ts';
import { milestonesOf } from './many/milestones.ts';
import { type Context, loggerOf } from './progress.ts';
import type { CheckedRun, FailedRun, RunResult } from './run-result.ts';
import { errorToJson, exitStatusOf, statusOfError } from './status.ts';

export interface ReportedRunRequest extends Omit<StoredRunRequest, 'command' | 'interrupt' | 'log' | 'onProgress'> {
  /** The command line that repeats the run. By default, it is derived from the run's options. */
  readonly command?: string;
  /**
   * The options in the current folder's configuration file, if it has been read. They are used to
   * shorten the default `command`.
   */
  readonly configured?: Fields | undefined;
  /**
   * Whether to delete a valid run's traces once its report is written. Traces account for 90% of a
   * run folder's size.
   */
  readonly discardTraces?: boolean;
  /**
   * Compares a repeated run with the original. Returns an error if they differ. Not called if the
   * harness failed during the run.
   */
  readonly compare?: (run: StoredRun) => ChaosError | null;
  /**
   * Called if the run fails before its history begins. Returns a spec to run instead, such as one
   * without the faults that this machine cannot inject, or null to report the error.
   */
  readonly replan?: (error: ChaosError) => RunSpec | null;
}

export interface ReportedRun {
  readonly result: RunResult;
  /** The stored run, or null if the run failed before it recorded a history. */
  readonly run: StoredRun | null;
}

/**
 * Executes a run, writes its report, and emits its result. Never rejects, so that one failed run
 * does not abort the remaining ones.
 */
export async function runAndReport(request: ReportedRunRequest, context: Context): Promise<ReportedRun> {
  const { options, runsDirectory, configured } = request;
  const command = request.command ?? commandHere(options, request, configured);
  const { backend, seed } = options;
  const timeLimitMs = maxLoadMs(options);

  let reported: ReportedRun;
  try {
    const stored = await executeStoredRun({
      ...request,
      command,
      interrupt: context.interrupt,
      log: loggerOf(context),
      onProgress: (progress) => context.emit({ type: 'phase', backend, timeLimitMs, runsDirectory, ...progress }),
    });
    const { run, diagnosis } = await writeRunReport(stored, request);
    reported = { result: resultOf(run, diagnosis), run };
  } catch (thrown) {
    const error = asChaosError(thrown, 'run');
    const replanned = request.replan?.(error);
    if (replanned) {
      return runAndReport({ ...request, options: replanned }, context);
    }
    reported = { result: failedResult(error, seed), run: null };
  }

  context.emit({ type: 'run', result: reported.result });
  return reported;
}

/**
 * Returns the result of a run that ended with an error instead of a history. If nodes crashed
 * during startup, `signatures` identifies those crashes, so that equal ones can be grouped.
 */
export function failedResult(error: ChaosError, seed: number): FailedRun {
  const signatures = startupSignaturesOf(error);
  return {
    kind: 'failed',
    status: statusOfError(error),
    seed,
    valid: 'unknown',
    error: errorToJson(error),
    signatures,
  };
}

/**
 * Compares a repeated run with its original, if requested, and writes the report. A difference
 * between the runs, or an error in writing the report, is added to the run's stored results as a
 * harness failure.
 */
async function writeRunReport(
  stored: StoredRun,
  { compare, discardTraces = false }: ReportedRunRequest,
): Promise<{ readonly run: StoredRun; readonly diagnosis?: Diagnosis }> {
  const difference = stored.failure === null ? (compare?.(stored) ?? null) : null;
  const run = difference === null ? stored : addLateFailure(stored, difference);

  try {
    const isValid = run.results.valid === true;
    return { run, diagnosis: await writeReport(run.folder, run, { discardTraces: discardTraces && isValid }) };
  } catch (error) {
    const failed = addLateFailure(run, asChaosError(error, 'the report'));
    await writeReport(failed.folder, failed).catch(() => undefined);
    return { run: failed };
  }
}

function resultOf(run: StoredRun, diagnosis: Diagnosis | undefined): CheckedRun {
  const { folder, historySha256, results, failure, test, detached } = run;
  const { backend, seed, scenario } = test.options;
  const signatures = signaturesOf(test.options, results, run.operations);
  const swept = sweptBy(test.options, run.operations, results, signatures[0]?.id);
  return {
    kind: 'checked',
    // An anomaly takes precedence over a harness failure.
    status: results.valid === false || failure === null ? exitStatusOf(results.valid) : statusOfError(failure),
    backend,
    folder,
    report: join(folder, runFiles.report),
    seed,
    scenario,
    command: test.command,
    historySha256,
    interrupted: test.ending?.interrupted ?? false,
    ...results,
    signatures,
    loggedErrors: loggedErrorsOf(results, run.operations),
    milestones: milestonesOf(run.operations),
    ...(swept && { swept }),
    digest: digestOf(run),
    ...(failure !== null && { error: errorToJson(failure) }),
    ...(detached.length > 0 && { detached }),
    ...diagnosis,
  };
}
