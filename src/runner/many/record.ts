// The record of one of many runs, on either backend. It must stay small, because those of a
// shard must fit into its pod's log.

import { relative, sep } from 'node:path';
import { asSentence } from '../../base/format.ts';
import { hasPassedChecks } from '../../checker/analyze.ts';
import { hasRestarts, restartsWarning } from '../../checker/health/crashes.ts';
import { recoveredAfterMs } from '../../checker/health/liveness.ts';
import { leadUpFacts } from '../../checker/lead-up.ts';
import type { ErrorGroup, OutcomeCounts, Results, Validity } from '../../checker/verdict.ts';
import { interruptedError } from '../../controller/harness-failure.ts';
import { describeUnavailable } from '../../controller/scenarios/unavailable-faults.ts';
import type { Signature } from '../../controller/signature.ts';
import { maxLoadMs, type RunSpec } from '../../controller/spec/run-spec.ts';
import { isEarlyEnd } from '../../history/early-end.ts';
import { nemesisKinds, traitsOf } from '../../nemesis/spec.ts';
import type { SweepMemory } from '../../nemesis/sweep/memory.ts';
import { describeUnswept, progressOf } from '../../nemesis/sweep/progress.ts';
import { describeUnlisted } from '../../report/digest.ts';
import type { CheckedRun, FailedRun, RunResult } from '../run-result.ts';
import type { ErrorJson } from '../status.ts';
import { errorToJson, exitStatus } from '../status.ts';
import type { Milestone } from './milestones.ts';
import { situationsOf } from './situations.ts';

/** One run, as a line of `records.jsonl`. */
export interface RunRecord extends RunOutcome {
  /** The name of the test. */
  readonly test: string;
  /** The run's zero-based position in its test. */
  readonly index: number;
  readonly seed: number;
  /** Like `scenario` and `command`, it is empty if the run's options were refused. */
  readonly workload: string;
  readonly scenario: string;
  /** The command that repeats the run. */
  readonly command: string;
  /** When the run started, in ISO 8601 format. */
  readonly startedAt: string;
  readonly seconds: number;
}

export interface RunOutcome {
  readonly valid: Validity;
  readonly summary: string;
  /** Why the verdict is unknown. Absent otherwise. */
  readonly noVerdict?: NoVerdict;
  /**
   * These identify the run's failures across runs, the most severe first. Empty unless the run is
   * invalid or its start failed.
   */
  readonly signatures: readonly Signature[];
  /** The programming errors that its nodes logged and survived. They fail only a nightly run. */
  readonly loggedErrors?: readonly Signature[];
  /**
   * Set if a failure ended the run's faults in the first half of their time. It has the kinds of
   * faults that were active at the first finding, or else just before.
   */
  readonly endedEarlyAfter?: readonly string[];
  /** Set if the run left out faults that the machine cannot inject. */
  readonly hasUnavailableFaults?: true;
  /** The kinds of its anomalies. */
  readonly anomalies: readonly string[];
  /** The situations that the run reached, such as `fault: kill`. A fault must have taken effect. */
  readonly reached: readonly string[];
  /** The situations that it attempted in vain. */
  readonly missed: readonly string[];
  /**
   * For each kind of fault that was injected or that the user named, whether it took effect. One
   * that a scenario limits to some nodes is named with them: `network (cache)`.
   */
  readonly effects: Readonly<Record<string, boolean>>;
  readonly milestones: readonly Milestone[];
  /** Caveats on the verdict, except for gaps in coverage, which other runs fill. */
  readonly warnings: readonly { readonly sentence: string; readonly topic?: string }[];
  /** The number of operations with each outcome. */
  readonly outcomes: OutcomeCounts;
  readonly errors: readonly ErrorGroup[];
  /** In containers, the time from the last fault until every node served clients again. */
  readonly recoveryMs?: number;
  /** In containers, for each kind of fault, the operations that began during it. */
  readonly duringFaults?: Readonly<Record<string, SuccessTally>>;
  /** In containers, what the run's report lists as not tested, besides `unlistedFaults`. */
  readonly notTested?: readonly string[];
  /** In containers, the kinds of faults that the run left out because `survives` lacks them. */
  readonly unlistedFaults?: readonly string[];
  /**
   * In containers, what the run's sweep has learned.
   * @hidden summary.json has the progress of all runs instead.
   */
  readonly swept?: SweepMemory;
  /**
   * The slash-separated path of the run's folder, relative to that of the summary. Null if the run
   * was not stored.
   */
  readonly folder: string | null;
  /** The step that caused the first finding. Absent if the run has no report that shows one. */
  readonly cause?: string;
  /** The steps and power cuts before the first finding, as labeled lines. Only if it was stored. */
  readonly leadUp?: readonly (readonly [label: string, text: string])[];
  /**
   * For each signature that this run was shrunk for, the folder of the smaller run, relative like
   * `folder`. It is null if shrinking found none.
   */
  readonly shrunk?: Readonly<Record<string, string | null>>;
}

export interface SuccessTally {
  readonly ok: number;
  readonly all: number;
}

export interface NoVerdict {
  /** One of `noVerdictCodes`, or the code of the error that ended the run, such as `no-image`. */
  readonly code: string;
  readonly sentence: string;
  readonly remedy: string | null;
  /** The exit status of this run alone: 2, or 254 for bad usage, or 255 if the harness failed. */
  readonly status: number;
}

export const noVerdictCodes = {
  /** A node crashed at its first start, or none became the leader. */
  failedStart: 'failed-start',
  /** All checks passed, but no fault took effect. */
  noEffect: 'no-effect',
  busyMachine: 'busy-machine',
  /** A request timed out or hung without an excuse, which may be a bug. */
  suspected: 'suspected',
  /** A check could not decide. */
  undecided: 'no-verdict',
  /** The user or the deadline stopped the run. It is not counted, and `--resume` repeats it. */
  interrupted: 'interrupted',
} as const;

/** A checked run's facts beyond `Results`. */
interface Findings extends Pick<RunOutcome, 'signatures' | 'milestones'> {
  readonly loggedErrors: readonly Signature[];
  /** Those of the system's hard-to-reach internal states that its nodes were in. */
  readonly rareStates: readonly string[];
}

export function outcomeOf(spec: RunSpec, results: Results, findings: Findings): RunOutcome {
  const { valid, summary, anomalies, stats, errors = [], warnings = [], unavailableFaults = [] } = results;
  const { signatures, loggedErrors, milestones, rareStates } = findings;
  const hasTestedAvailability = Number(results.checkers['progress']?.stats?.['healthyWindowsUnderFault']) > 0;
  const caveats = [
    ...unavailableFaults.map((unavailable) => `in containers, ${describeUnavailable(unavailable)}`),
    ...(hasRestarts(results) ? [restartsWarning] : []),
  ];
  return {
    valid,
    summary,
    ...(valid === 'unknown' && { noVerdict: noVerdictOf(results, signatures) }),
    signatures,
    ...(loggedErrors.length > 0 && { loggedErrors }),
    ...(hasEndedEarly(spec, results) && { endedEarlyAfter: faultsBeforeFinding(results) }),
    ...(unavailableFaults.length > 0 && { hasUnavailableFaults: true }),
    anomalies: [...new Set(anomalies.map(({ kind }) => kind))],
    ...situationsOf(spec, results, rareStates),
    effects: effectsOf(spec, results),
    milestones: hasTestedAvailability ? [...milestones, 'availability'] : milestones,
    warnings: [
      ...caveats.map((sentence) => ({ sentence })),
      ...warnings.flatMap(({ kind, ...warning }) => (kind === 'behaviour' ? warning : [])),
    ],
    outcomes: { ok: stats.ok, fail: stats.fail, info: stats.info },
    errors,
    folder: null,
  };
}

function hasEndedEarly(spec: RunSpec, { valid, warnings = [], faults }: Results): boolean {
  const halfTimeNs = (maxLoadMs(spec) * 1e6) / 2;
  return valid === false && warnings.some(isEarlyEnd) && faults.every(({ startTime }) => startTime < halfTimeNs);
}

function faultsBeforeFinding({ findings: [first], faults }: Results): readonly string[] {
  const indices = [...(first?.faults ?? []), ...(first?.nearby?.faults ?? [])];
  return [...new Set(indices.map((index) => faults[index]!.nemesis))];
}

/** Returns the outcome of a run in containers. `folder` is that of the summary. */
export function outcomeOfStored(spec: RunSpec, run: RunResult, folder: string): RunOutcome {
  if (run.kind === 'failed') {
    return outcomeOfFailure(run);
  }
  const recoveryMs = recoveredAfterMs(run.checkers);
  const outcome = outcomeOf(spec, run, { ...run, rareStates: [] });
  const { duringFaults = {} } = run.stats;
  const { unlistedFaults } = run.digest;
  // The summary words these gaps anew, for all runs together.
  const summed = [...describeUnlisted(unlistedFaults), ...(run.swept ? describeUnswept(progressOf(run.swept)) : [])];
  const notTested = run.digest.notTested.filter((gap) => !summed.includes(gap));
  const measured = {
    duringFaults,
    notTested,
    unlistedFaults,
    ...(recoveryMs !== null && { recoveryMs }),
    ...(run.swept && { swept: run.swept }),
  };
  return withStoredRun({ ...outcome, ...measured }, run, folder);
}

/** Returns the outcome of a run that an error has ended before it had a history. */
export function outcomeOfFailure(run: FailedRun): RunOutcome {
  const noVerdict = noVerdictOfError(run.error, run);
  return {
    valid: 'unknown',
    summary: run.error.message,
    noVerdict,
    signatures: run.signatures,
    anomalies: [],
    reached: [],
    missed: [],
    effects: {},
    milestones: [],
    warnings: [],
    outcomes: { ok: 0, fail: 0, info: 0 },
    errors: [],
    folder: null,
  };
}

/** Adds what only a stored run has: its folder, cause and lead-up, and a harness failure. */
export function withStoredRun(outcome: RunOutcome, run: CheckedRun, folder: string): RunOutcome {
  const error = run.interrupted ? errorToJson(interruptedError('before it had a verdict')) : run.error;
  const logged = run.logLines?.map((line) => ['log', line] as const) ?? [];
  const leadUp = [...run.findings.slice(0, 1).flatMap(leadUpFacts), ...logged];
  return {
    ...outcome,
    folder: relativePath(folder, run.folder),
    ...(run.cause !== undefined && { cause: run.cause }),
    ...(leadUp.length > 0 && { leadUp }),
    // An anomaly takes precedence over an error.
    ...(error && outcome.valid !== false && { valid: 'unknown', noVerdict: noVerdictOfError(error, run) }),
  };
}

function noVerdictOfError({ code, message, remedy }: ErrorJson, { status, signatures }: RunResult): NoVerdict {
  const reason = signatures.length > 0 ? noVerdictCodes.failedStart : code;
  return { code: reason, sentence: asSentence(message), remedy: remedy ?? null, status };
}

function noVerdictOf(results: Results, signatures: readonly Signature[]): NoVerdict {
  const { summary, stats, faults } = results;
  const plain = { sentence: summary, remedy: null, status: exitStatus.unknown };
  if (signatures.length > 0) {
    return { ...plain, code: noVerdictCodes.failedStart };
  }
  if (['errors', 'hangs'].some((name) => results.checkers[name]?.valid === 'unknown')) {
    return { ...plain, code: noVerdictCodes.suspected };
  }
  if (faults.length > 0 && !faults.some(({ effective }) => effective) && hasPassedChecks(results)) {
    return { ...plain, code: noVerdictCodes.noEffect };
  }
  if (!stats.machineTooBusyNs) {
    return { ...plain, code: noVerdictCodes.undecided };
  }
  return {
    ...plain,
    code: noVerdictCodes.busyMachine,
    // The exact time is in the run's report.
    sentence: `The machine was overloaded for ${Math.ceil(stats.machineTooBusyNs / 1e9)} s during a run.`,
    remedy: 'Reduce the load on this machine, or use --parallel 1.',
  };
}

function effectsOf({ scenario, nemeses, given }: RunSpec, { faults }: Results): RunOutcome['effects'] {
  // A run's scenario may leave out a fault that the user named, and few runs may never inject it.
  const named = nemesisKinds.filter((kind) => given.nemeses.some(({ name }) => name === kind.name));
  const kinds = new Set([...named.map(({ name }) => name), ...faults.map(({ nemesis }) => nemesis)]);
  const entries = [...kinds].map((kind) => {
    const targets = new Set(nemeses.filter(({ name }) => name === kind).map((spec) => traitsOf(spec).nodes?.join('+')));
    const isLimited = scenario !== 'timed' && targets.size === 1 && !targets.has(undefined);
    const tookEffect = faults.some(({ nemesis, effective }) => nemesis === kind && effective);
    return [isLimited ? `${kind} (${[...targets]})` : kind, tookEffect];
  });
  return Object.fromEntries(entries);
}

export function wasInterrupted({ noVerdict }: RunOutcome): boolean {
  return noVerdict?.code === noVerdictCodes.interrupted;
}

/** An interrupted run is dropped, and `--resume` repeats it, unless a node has logged an error. */
export function isDropped(run: RunOutcome): boolean {
  return wasInterrupted(run) && run.loggedErrors === undefined;
}

export function hasLogged({ loggedErrors = [] }: RunOutcome, { id }: Pick<Signature, 'id'>): boolean {
  return loggedErrors.some((each) => each.id === id);
}

/** Replaces the paths of a run's folder and of its shrunk runs. */
export function mapFolders(run: RunRecord, change: (path: string | null) => string | null): RunRecord {
  const shrunk = Object.entries(run.shrunk ?? {}).map(([id, path]) => [id, change(path)] as const);
  return { ...run, folder: change(run.folder), ...(run.shrunk && { shrunk: Object.fromEntries(shrunk) }) };
}

export function relativePath(summaryFolder: string, folder: string): string {
  return relative(summaryFolder, folder).replaceAll(sep, '/');
}
