// Condenses the result of a single run, a series or a swarm into the one shape that `runChaos`
// returns, so that a test need not know which of them it got. A *series* is several runs in
// containers. A result's `status` is the exit status that the CLI would have, which is that of the
// worst run.

import { AbortedError, ChaosError, UsageError } from '../base/errors.ts';
import { withPasteableCommands } from '../base/real/pasteable-commands.ts';
import { describeVerdicts } from '../checker/figures.ts';
import { faultTitle } from '../checker/health/faults.ts';
import type { Anomaly, Validity } from '../checker/verdict.ts';
import type { RunSeries, RunsResult } from './run.ts';
import type { CheckedRun, RunResult } from './run-result.ts';
import { exitStatus } from './status.ts';
import type { SwarmResult } from './swarm.ts';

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
  /** The path of the HTML report. Null for a swarm that stored no run. */
  readonly report: string | null;
  readonly seed: number;
  /**
   * The smallest run that a swarm found with the same failure, or null. Pass its `folder` to
   * `replay`.
   */
  readonly shrunk: CheckedRun | null;
  /** Everything that `raft-chaos run --json` prints. */
  readonly details: RunsResult;
  /**
   * Throws a ChaosError unless the verdict is valid. Its message has the failure, its cause if one
   * is known, and the report's path. The error also has the property `shrunk`.
   */
  assertValid(): void;
}

type Summary = Omit<ChaosResult, 'details' | 'assertValid'> & {
  /** The harness error that prevented a verdict, or null if there was none. */
  readonly error: ChaosError | null;
  /** The message with which `assertValid` fails. */
  readonly explanation: string;
};

export function summarize(details: RunsResult): Summary {
  if (details.kind === 'swarm') {
    return summarizeSwarm(details);
  }
  return summarizeSeries(details.kind === 'series' ? details : { status: details.status, runs: [details] });
}

/**
 * Summarizes a series by its worst run. `fallback` supplies the summary and the seed if that run is
 * not among `series.runs`.
 */
function summarizeSeries(series: RunSeries, fallback = { summary: '', seed: 0 }): Summary {
  const valid = validityOf(series.status);
  const worst = worstRun(series);
  const checked = asChecked(worst);
  const summary = checked?.summary ?? worst?.error?.message ?? fallback.summary;
  const warnings = series.runs.flatMap((run) => asChecked(run)?.warnings ?? []);
  return {
    valid,
    summary,
    anomalies: checked?.anomalies ?? [],
    warnings: [...new Set(warnings.map(({ sentence }) => sentence))],
    report: checked?.report ?? null,
    seed: worst?.seed ?? fallback.seed,
    shrunk: null,
    error: errorOf(series.status, worst, summary),
    explanation: [headline(valid, summary), ...describeRun(checked)].join('\n'),
  };
}

function summarizeSwarm(swarm: SwarmResult): Summary {
  const verdicts = describeVerdicts({
    valid: swarm.valid,
    invalid: swarm.invalid,
    'without a verdict': swarm.unknown,
    'ended by an error': swarm.failed,
  });
  const counts = `${swarm.completed} of ${swarm.requested} runs${verdicts && `: ${verdicts}`}.`;

  // A swarm stores only some of its runs, so a failed run may be listed in `notValid` but be
  // missing from `runs`.
  const failure = swarm.notValid.find((run) => run.valid !== 'unknown');
  const stored = summarizeSeries(swarm, failure ?? { summary: counts, seed: swarm.firstSeed });
  const shrunk = asChecked(swarm.shrunk?.run);

  const lines = [headline(stored.valid, stored.summary)];
  if (failure !== undefined || worstRun(swarm) !== undefined) {
    lines.push(counts);
  }
  if (swarm.unknownReason !== null) {
    lines.push(swarm.unknownReason);
  }
  const original = asChecked(worstRun(swarm));
  if (shrunk !== null) {
    // Shrinking may remove the operations that were the evidence for the cause.
    if (shrunk.cause === undefined && original?.cause !== undefined) {
      lines.push(`Cause: ${original.cause}`);
    }
    lines.push(`Shrunk run: ${shrunk.summary}`);
  }
  lines.push(...describeRun(shrunk ?? original));

  const warnings = swarm.warnings.map(({ sentence }) => sentence);
  return { ...stored, warnings, shrunk, explanation: lines.join('\n') };
}

function validityOf(status: number): Validity {
  if (status === exitStatus.valid) {
    return true;
  }
  return status === exitStatus.invalid ? false : 'unknown';
}

function worstRun({ status, runs }: RunSeries): RunResult | undefined {
  return runs.find((run) => run.status === status);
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
  return [...cause, ...faults, `Report: ${run.report}`, withPasteableCommands(`Reproduce: ${run.command}`)];
}

/** Restores the class of a run's error, which was lost when the result became plain data. */
function errorOf(status: number, worst: RunResult | undefined, summary: string): ChaosError | null {
  const { code = 'harness-failure', message = summary, remedy } = worst?.error ?? {};
  if (status === exitStatus.usage) {
    return new UsageError(code, message, { remedy });
  }
  if (status === exitStatus.failure) {
    return new ChaosError(code, message, { remedy });
  }
  const wasAborted = status === exitStatus.unknown && worst?.error !== undefined && code !== 'interrupted';
  return wasAborted ? new AbortedError(code, message, { remedy }) : null;
}
