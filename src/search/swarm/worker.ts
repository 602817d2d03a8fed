// Executes one run of a swarm in a pool of worker processes. It returns a summary, because sending
// each history back to the main process would be costly.

import { AbortedError, asChaosError, UsageError } from '../../base/errors.ts';
import { redact } from '../../base/secrets/secrets.ts';
import { hasPassedChecks } from '../../checker/analyze.ts';
import { hasRestarts, restartsWarning } from '../../checker/health/crashes.ts';
import {
  type ErrorGroup,
  firstOfEachKind,
  type OutcomeCounts,
  type Validity,
  type Warning,
} from '../../checker/verdict.ts';
import { type Signature, signaturesOf } from '../../controller/signature.ts';
import { simulateRun } from '../../controller/simulation.ts';
import { type Definitions, systemOf } from '../../controller/spec/definitions.ts';
import type { RunSpec } from '../../controller/spec/run-spec.ts';
import { StartupCrashError, startupSignaturesOf } from '../../controller/startup-crash.ts';
import type { Operation } from '../../history/operation.ts';
import { observerHooksOf } from '../../system/observer.ts';
import { type Milestone, milestonesOf } from './milestones.ts';
import { type SituationCount, situationsOf } from './situations.ts';

export interface SwarmTask {
  readonly options: RunSpec;
  /** Whether to include the history in the result. */
  readonly withHistory?: boolean;
}

/** The subset of a run's results that the swarm keeps. */
export interface SwarmRun {
  readonly options: RunSpec;
  /** The verdict on the run's history. Null if the harness itself failed. */
  readonly valid: Validity | null;
  /**
   * The error code, if the run was aborted because the tested code blocked its thread, ran out of
   * memory or exited. Such a run must be repeated only in a worker, because it would take the main
   * process down too.
   */
  readonly abortCode?: string;
  /**
   * Set if the run ended with a UsageError, for example because the program uses an API that the
   * simulator does not support.
   */
  readonly isUsageError?: true;
  readonly summary: string;
  /** The run's warnings, except for gaps in fault coverage, which the swarm's other runs fill. */
  readonly warnings?: readonly Omit<Warning, 'kind'>[];
  /** For each kind of fault that was injected, whether it took effect at least once. */
  readonly faultKinds?: Readonly<Record<string, boolean>>;
  /**
   * Whether operations succeeded under load and the checkers found nothing wrong. Unlike a valid
   * verdict, this does not require that any fault took effect.
   */
  readonly hasPassedChecks?: boolean;
  /** The number of operations with each outcome. Absent if the harness failed. */
  readonly outcomes?: OutcomeCounts;
  readonly errors?: readonly ErrorGroup[];
  /** The first anomaly of each kind. */
  readonly anomalies: readonly { readonly kind: string; readonly sentence: string }[];
  /**
   * The signatures that identify the run's failures across runs, the most severe first. Empty
   * unless the run is invalid or its start failed.
   */
  readonly signatures: readonly Signature[];
  /** The hash of the run's history. Empty if the harness failed. */
  readonly historySha256: string;
  /**
   * The number of faults that left a healthy majority for long enough that the checker required the
   * system to make progress.
   */
  readonly livenessWindows: number;
  /** The run's duration in virtual time. */
  readonly virtualNs: number;
  readonly eventCount: number;
  /** The noteworthy states that nodes reached. The swarm favors options that lead to rare ones. */
  readonly reachedStates: readonly string[];
  /** What the run tested, such as its workload and faults. Absent if the harness failed. */
  readonly situations?: readonly SituationCount[];
  readonly milestones?: readonly Milestone[];
  readonly operations?: readonly Operation[] | undefined;
}

/** Executes one run of a swarm. Rejects on any error other than a node's crash at startup. */
export default async function executeSwarmTask(task: SwarmTask, definitions: Definitions): Promise<SwarmRun> {
  try {
    return await simulateAndSummarize(task, definitions);
  } catch (error) {
    // A `StartupCrashError` carries the signatures of the crash, which would be lost if it were
    // sent to the main process as an error. So return it as a result.
    if (error instanceof StartupCrashError) {
      return runOfError(task.options, error);
    }
    throw error;
  }
}

async function simulateAndSummarize(
  { options, withHistory = false }: SwarmTask,
  definitions: Definitions,
): Promise<SwarmRun> {
  const { operations, results, ...run } = await simulateRun(options, definitions);
  const { valid, summary, faults } = results;
  const { ok, fail, info } = results.stats;
  const tookEffect = (kind: string) => faults.some(({ nemesis, effective }) => nemesis === kind && effective);
  const rareStates = (observerHooksOf(systemOf(options, definitions)).rareStates ?? []).filter((name) =>
    run.reachedStates.includes(name),
  );
  return {
    options,
    valid,
    summary,
    ...run,
    operations: withHistory ? operations : undefined,
    warnings: [
      ...(hasRestarts(results) ? [{ sentence: restartsWarning }] : []),
      ...(results.warnings ?? []).filter(({ kind }) => kind === 'behaviour'),
    ],
    faultKinds: Object.fromEntries(faults.map(({ nemesis }) => [nemesis, tookEffect(nemesis)])),
    outcomes: { ok, fail, info },
    errors: results.errors ?? [],
    hasPassedChecks: hasPassedChecks(results),
    livenessWindows: Number(results.checkers['progress']?.stats?.['healthyWindowsUnderFault'] ?? 0),
    anomalies: firstOfEachKind(results.anomalies),
    signatures: signaturesOf(options, results, operations),
    milestones: valid === 'unknown' ? [] : milestonesOf(operations),
    situations: situationsOf({ ...results, workload: options.workload.name, scenario: options.scenario, rareStates }),
  };
}

/** Turns the error that ended a run into a run without a verdict. */
export function runOfError(options: RunSpec, thrown: unknown): SwarmRun {
  // 'its process' names the run's worker process in the message of an unexpected error.
  const { message, remedy } = asChaosError(thrown, 'its process');
  const run = failedRun(options, redact(remedy === undefined ? message : `${message}. ${remedy}`));
  if (thrown instanceof UsageError) {
    return { ...run, isUsageError: true, signatures: startupSignaturesOf(thrown) };
  }
  return thrown instanceof AbortedError ? { ...run, abortCode: thrown.code } : run;
}

export function failedRun(options: RunSpec, summary: string): SwarmRun {
  const empty = {
    anomalies: [],
    signatures: [],
    historySha256: '',
    virtualNs: 0,
    eventCount: 0,
    livenessWindows: 0,
    reachedStates: [],
  };
  return { options, valid: null, summary, ...empty };
}
