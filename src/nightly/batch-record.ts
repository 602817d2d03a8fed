// Condenses the result of a batch into the record that a nightly run stores. A batch is a group of
// runs of one test: either a single run or a swarm. Both get the same kind of record, so that
// triage.ts need not tell them apart.
//
// A run is *inconclusive* if it is neither valid nor invalid. An inconclusive run has a signature
// only if its start failed: a node crashed, or none became the leader.

import { relative, sep } from 'node:path';
import type { ErrorJson } from '../api/status.ts';
import { asSentence } from '../base/format.ts';
import { hasPassedChecks } from '../checker/analyze.ts';
import { hasRestarts, restartsWarning } from '../checker/health/crashes.ts';
import { recoveredAfterMs } from '../checker/health/liveness.ts';
import type { Results, Validity } from '../checker/verdict.ts';
import { describeUnavailable } from '../controller/scenarios/unavailable-faults.ts';
import type { RunOptions } from '../controller/spec/run-options.ts';
import { effectiveFaultsOf, type PassedRuns, type SituationCount, situationsOf } from '../search/swarm/situations.ts';
import type { InconclusiveReason, NightlyTest, RunSummary, SuccessTally, VariantName } from './nightly-record.ts';

/** One batch's results, stored as one line of the nightly run's `batches.jsonl`. */
export interface BatchRecord {
  readonly test: string;
  readonly index: number;
  /** The workload and scenario, for a run in containers. */
  readonly variant?: VariantName | undefined;
  readonly startedAt: string;
  readonly seconds: number;
  /** The numbers of valid and of invalid runs. */
  readonly valid: number;
  readonly invalid: number;
  /** The invalid runs, plus any others that have a report. */
  readonly runs: readonly RunSummary[];
  readonly inconclusive: readonly Omit<InconclusiveReason, 'tests'>[];
  /** Caveats on the runs' verdicts, such as restarts after crashes. Absent if there are none. */
  readonly warnings?: readonly string[] | undefined;
  /** If the batch is a swarm whose overall verdict is unknown, the reason for that. */
  readonly unknownReason?: string | undefined;
  /** The kinds of faults that had no effect in any of this batch's simulated runs. */
  readonly ineffectiveFaults?: readonly string[] | undefined;
  /** How many runs reached each coverage target, such as a kind of fault or a hard case. */
  readonly situations?: readonly SituationCount[] | undefined;
  /** The numbers of valid runs, by workload and by the kinds of faults that took effect. */
  readonly passed?: readonly PassedRuns[] | undefined;
  /** How long the cluster took to serve clients after the last fault. Empty for a swarm. */
  readonly recoveryMs: readonly number[];
  /** For each kind of fault, how many operations ran during it, and how many succeeded. */
  readonly duringFaults: Readonly<Record<string, SuccessTally>>;
  /**
   * Whether the batch was interrupted. If so, its runs are repeated when the nightly run is
   * resumed.
   */
  readonly wasInterrupted: boolean;
}

export type BatchOptions = RunOptions & { readonly seeds?: number; readonly runsDir: string };
export type BatchResult = RunJson | SwarmJson;

/** The result of a single run. A run that failed before it had a history has only the error. */
export interface RunJson extends Partial<Results> {
  /** Absent if the batch's process failed. */
  readonly kind?: 'checked' | 'failed';
  readonly folder?: string;
  readonly seed?: number;
  readonly scenario?: string;
  readonly command?: string;
  readonly interrupted?: boolean;
  readonly signatures?: RunSummary['signatures'];
  readonly error?: ErrorJson;
}

/** The result of a swarm. */
export interface SwarmJson {
  readonly kind: 'swarm';
  readonly completed: number;
  readonly interrupted: boolean;
  readonly unknownReason?: string | null;
  readonly situations?: readonly SituationCount[];
  readonly passed?: readonly PassedRuns[];
  /** The runs whose verdict is unknown only because their faults had no effect. */
  readonly excusedSeeds?: readonly number[];
  readonly notValid: readonly SwarmRunJson[];
  readonly warnings?: readonly { readonly sentence: string; readonly ineffectiveFault?: string }[];
}

interface SwarmRunJson extends Omit<RunSummary, 'test' | 'valid'> {
  /** The verdict. Null if the harness failed. */
  readonly valid: Validity | null;
  readonly abortCode?: string | undefined;
}

/** The reason code for a run that is inconclusive only because none of its faults took effect. */
export const noEffectCode = 'no-effect';

/** The reason code for a run that is inconclusive because its start failed. */
export const failedStartCode = 'failed-start';

type Outcome = Omit<BatchRecord, 'test' | 'index' | 'startedAt' | 'seconds'>;

const emptyOutcome: Outcome = {
  valid: 0,
  invalid: 0,
  runs: [],
  inconclusive: [],
  recoveryMs: [],
  duringFaults: {},
  wasInterrupted: false,
};

/** Summarizes a batch's output. Run paths are made relative to `nightlyFolder`. */
export function summarizeBatch(
  result: BatchResult,
  test: Pick<NightlyTest, 'name' | 'workload'>,
  nightlyFolder: string,
): Outcome {
  return result.kind === 'swarm'
    ? summarizeSwarm(result, test, nightlyFolder)
    : summarizeRun(result, test, nightlyFolder);
}

function summarizeRun(
  result: RunJson,
  { name: test, workload }: Pick<NightlyTest, 'name' | 'workload'>,
  nightlyFolder: string,
): Outcome {
  const { valid = 'unknown', stats, checkers = {}, scenario, faults = [], hardCases } = result;
  const { seed = 0, command = '', summary = '', signatures = [], folder } = result;
  const facts = { valid, workload: workload ?? '' };
  const situations = situationsOf({ ...facts, scenario, faults, hardCases, rareStates: [] });
  const run = {
    ...facts,
    test,
    seed,
    summary,
    command,
    signatures,
    faults: effectiveFaultsOf(situations),
    folder: folder === undefined ? null : relativePath(nightlyFolder, folder),
  };

  // An interrupted run is repeated, unless it has already found an anomaly.
  if (result.interrupted === true && valid !== false) {
    // Runs are planned to end in time, so a late one may have been waiting for a stuck cluster.
    const warning = `time ran out before the run in ${run.folder} had a verdict. Its cluster may have been stuck, so repeat it: ${command}`;
    return { ...emptyOutcome, wasInterrupted: true, warnings: valid === true ? undefined : [warning] };
  }
  const caveats = [
    ...(result.unavailableFaults ?? []).map((unavailable) => `in containers, ${describeUnavailable(unavailable)}`),
    ...(hasRestarts({ checkers }) ? [restartsWarning] : []),
  ];
  const warnings = caveats.length > 0 ? caveats : undefined;
  if (valid === 'unknown') {
    const runs = [run].filter(isListed);
    return { ...emptyOutcome, runs, inconclusive: [inconclusiveReasonOf(result)], warnings };
  }

  const recoveryMs = recoveredAfterMs(checkers);
  return {
    ...emptyOutcome,
    valid: valid ? 1 : 0,
    invalid: valid ? 0 : 1,
    runs: [run],
    situations,
    passed: valid ? [{ workload: run.workload, faults: run.faults, runs: 1 }] : [],
    warnings,
    recoveryMs: recoveryMs === null ? [] : [recoveryMs],
    duringFaults: stats?.duringFaults ?? {},
  };
}

function summarizeSwarm(
  { completed, interrupted, notValid, situations, passed, unknownReason, excusedSeeds, warnings = [] }: SwarmJson,
  { name: test }: Pick<NightlyTest, 'name' | 'workload'>,
  nightlyFolder: string,
): Outcome {
  const invalid = notValid.filter(({ valid }) => valid === false);
  const inconclusive = notValid.filter(({ valid }) => valid !== false);
  const listed = [...invalid, ...inconclusive.filter(isListed)];
  const codeOf = ({ seed, valid, signatures }: SwarmRunJson): string => {
    if (signatures.length > 0) {
      return failedStartCode;
    }
    const unknownCode = excusedSeeds?.includes(seed) ? noEffectCode : 'no-verdict';
    return valid === null ? 'simulation-failed' : unknownCode;
  };

  // Store ineffective faults separately from other warnings. They are reported only if they had no
  // effect in any batch of the test.
  const ineffectiveFaults = warnings.flatMap(({ ineffectiveFault }) => ineffectiveFault ?? []);
  const otherWarnings = warnings
    .filter(({ ineffectiveFault }) => ineffectiveFault === undefined)
    .map(({ sentence }) => sentence);

  return {
    ...emptyOutcome,
    valid: completed - notValid.length,
    invalid: invalid.length,
    runs: listed.map(({ seed, workload, valid, summary, signatures, faults, command, folder }) => ({
      test,
      workload,
      seed,
      valid: valid ?? 'unknown',
      summary,
      command,
      signatures,
      faults,
      folder: folder === null ? null : relativePath(nightlyFolder, folder),
    })),
    inconclusive: inconclusive.map((run) => ({
      code: run.abortCode ?? codeOf(run),
      sentence: run.summary,
      remedy: null,
      runs: 1,
    })),
    warnings: otherWarnings.length > 0 ? otherWarnings : undefined,
    ineffectiveFaults: ineffectiveFaults.length > 0 ? ineffectiveFaults : undefined,
    unknownReason: unknownReason ?? undefined,
    situations,
    passed,
    wasInterrupted: interrupted,
  };
}

function inconclusiveReasonOf(result: RunJson): Outcome['inconclusive'][number] {
  const { error, summary = '', stats, faults = [], checkers = {} } = result;
  if (error !== undefined) {
    const code = result.signatures?.length ? failedStartCode : error.code;
    return { code, sentence: asSentence(error.message), remedy: error.remedy ?? null, runs: 1 };
  }
  if (result.signatures?.length) {
    return { code: failedStartCode, sentence: summary, remedy: null, runs: 1 };
  }
  if (faults.length > 0 && !faults.some(({ effective }) => effective) && hasPassedChecks({ checkers })) {
    return { code: noEffectCode, sentence: summary, remedy: null, runs: 1 };
  }
  if (!stats?.machineTooBusyNs) {
    return { code: 'no-verdict', sentence: summary, remedy: null, runs: 1 };
  }
  // Round up to whole seconds. The exact value is in the run's report.
  const seconds = Math.ceil(stats.machineTooBusyNs / 1e9);
  return {
    code: 'busy-machine',
    sentence: `The machine was overloaded for ${seconds} s during a run.`,
    remedy: 'Reduce the load on this machine, or use --parallel 1.',
    runs: 1,
  };
}

/** Whether an inconclusive run gets its own entry in `BatchRecord.runs`. */
function isListed({ folder, signatures }: Pick<RunSummary, 'folder' | 'signatures'>): boolean {
  return folder !== null || signatures.length > 0;
}

/** Replaces the paths of a run's folder and of its shrunk runs. */
export function mapFolders(run: RunSummary, change: (path: string | null) => string | null): RunSummary {
  const shrunk = Object.entries(run.shrunk ?? {}).map(([id, path]) => [id, change(path)] as const);
  return { ...run, folder: change(run.folder), ...(run.shrunk && { shrunk: Object.fromEntries(shrunk) }) };
}

function relativePath(nightlyFolder: string, folder: string): string {
  return relative(nightlyFolder, folder).split(sep).join('/');
}
