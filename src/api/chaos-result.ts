// Condenses the result of one run or of many into the one shape that `runChaos` returns, so that a
// test need not know which it got.

import { AbortedError, ChaosError, UsageError } from '../base/errors.ts';
import { capitalize } from '../base/format.ts';
import { withPasteableCommands } from '../base/real/pasteable-commands.ts';
import { faultTitle } from '../checker/health/faults.ts';
import { leadUpFacts } from '../checker/lead-up.ts';
import type { Anomaly, Validity } from '../checker/verdict.ts';
import type { SeedsResult } from '../runner/many/seeds.ts';
import { describeSeeds } from '../runner/many/seeds.ts';
import type { CheckedRun, RunResult } from '../runner/run-result.ts';
import type { ErrorJson } from '../runner/status.ts';
import { exitStatus } from '../runner/status.ts';
import type { RunsResult } from './run.ts';

/**
 * The result of `runChaos`. If there were several runs, the anomalies, the report and the seed are
 * those of the worst.
 */
export interface ChaosResult {
  /** Whether the system kept its guarantees, or `unknown` if that could not be determined. */
  readonly valid: Validity;
  readonly summary: string;
  readonly anomalies: readonly Anomaly[];
  /** Caveats on the verdict, such as restarts after crashes and untested features. */
  readonly warnings: readonly string[];
  /** The path of the HTML report. For many runs without a worst one, that of their page. */
  readonly report: string | null;
  readonly seed: number;
  /**
   * The smallest run that a swarm found with the same failure, or null. Pass its `folder` to
   * `replay`.
   */
  readonly shrunk: CheckedRun | null;
  /** The run's results, or the summary and the stored results of many runs. */
  readonly details: RunsResult;
  /**
   * Throws a ChaosError unless the verdict is valid. Its message has the failure, its cause if one
   * is known, and the report's path. The error also has the property `shrunk`.
   */
  assertValid(): void;
}

type Condensed = Omit<ChaosResult, 'details' | 'assertValid'> & {
  /** The harness error that prevented a verdict, or null if there was none. */
  readonly error: ChaosError | null;
  /** The message with which `assertValid` fails. */
  readonly explanation: string;
};

export function condense(details: RunsResult): Condensed {
  return details.kind === 'seeds' ? condenseSeeds(details) : condenseRun(details);
}

function condenseRun(run: RunResult): Condensed {
  const valid = validityOf(run.status);
  const checked = asChecked(run);
  const summary = run.kind === 'checked' ? run.summary : run.error.message;
  return {
    valid,
    summary,
    anomalies: checked?.anomalies ?? [],
    warnings: [...new Set(checked?.warnings?.map(({ sentence }) => sentence))],
    report: checked?.report ?? null,
    seed: run.seed,
    shrunk: null,
    error: errorOf(run.status, run.error, summary),
    explanation: [headline(valid, summary), ...describeRun(checked)].join('\n'),
  };
}

function condenseSeeds(result: SeedsResult): Condensed {
  const { status, worstSeed } = result;
  const valid = validityOf(status);
  const worst = result.notValid.find(({ seed }) => seed === worstSeed);
  const stored = result.runs.find(({ seed }) => seed === worstSeed);
  const original = asChecked(stored);
  const shrunk = asChecked(result.shrunk?.run);
  const counts = `${describeSeeds(result)}.`;
  const summary = worst?.summary ?? counts;

  const lines = [headline(valid, summary), ...(worst === undefined ? [] : [counts])];
  if (valid === 'unknown') {
    lines.push(result.summary.summary);
  }
  if (shrunk !== null) {
    // Shrinking may remove the operations that were the evidence for the cause.
    if (shrunk.cause === undefined && original?.cause !== undefined) {
      lines.push(`Cause: ${original.cause}`);
    }
    lines.push(`Shrunk run: ${shrunk.summary}`);
  }
  lines.push(...describeRun(shrunk ?? original));

  return {
    valid,
    summary,
    anomalies: original?.anomalies ?? [],
    warnings: result.summary.warnings,
    report: original?.report ?? result.report,
    seed: worstSeed ?? result.firstSeed,
    shrunk,
    error: errorOf(status, stored?.error, summary),
    explanation: lines.join('\n'),
  };
}

function validityOf(status: number): Validity {
  if (status === exitStatus.valid) {
    return true;
  }
  return status === exitStatus.invalid ? false : 'unknown';
}

/** Returns the run if it was checked and stored, and null if an error ended it before that. */
function asChecked(run: RunResult | null | undefined): CheckedRun | null {
  return run?.kind === 'checked' ? run : null;
}

function headline(valid: Validity, summary: string): string {
  return valid === false ? summary : `The verdict is unknown. ${summary}`;
}

function describeRun(run: CheckedRun | null): readonly string[] {
  if (run === null) {
    return [];
  }
  const active = (run.findings[0]?.faults ?? []).flatMap((index) => run.faults[index] ?? []);
  const names = active.filter(({ effective }) => effective).map(faultTitle);
  const faults = names.length === 0 ? [] : [`Active faults: ${[...new Set(names)].join('; ')}`];
  const cause = run.cause === undefined ? [] : [`Cause: ${run.cause}`];
  const leadUp = run.findings
    .slice(0, 1)
    .flatMap(leadUpFacts)
    .map(([label, text]) => `${capitalize(label)}: ${text}`);
  return [...cause, ...faults, ...leadUp, `Report: ${run.report}`, withPasteableCommands(`Reproduce: ${run.command}`)];
}

/** Restores the class of a run's error, which was lost when the result became plain data. */
function errorOf(status: number, error: ErrorJson | undefined, summary: string): ChaosError | null {
  const { code = 'harness-failure', message = summary, remedy } = error ?? {};
  if (status === exitStatus.usage) {
    return new UsageError(code, message, { remedy });
  }
  if (status === exitStatus.failure) {
    return new ChaosError(code, message, { remedy });
  }
  const wasAborted = status === exitStatus.unknown && error !== undefined && code !== 'interrupted';
  return wasAborted ? new AbortedError(code, message, { remedy }) : null;
}
