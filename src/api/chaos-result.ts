import { AbortedError, ChaosError, UsageError } from '../base/errors.ts';
import type { Anomaly, Validity } from '../checker/verdict.ts';
import type { RunsResult } from './run.ts';
import type { CheckedRun, RunResult } from './run-result.ts';
import { exitStatus } from './status.ts';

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
   * Throws a ChaosError unless the verdict is valid. Its message explains the failure and names the
   * reports. It also has the property `shrunk`.
   */
  assertValid(): void;
}

type Summary = Omit<ChaosResult, 'details' | 'assertValid'> & {
  /** The harness error that prevented a verdict, or null if there was none. */
  readonly error: ChaosError | null;
  readonly explanation: string;
};

export function summarize(details: RunsResult): Summary {
  const { status } = details;
  const valid = status === exitStatus.valid || (status === exitStatus.invalid ? false : 'unknown');
  const runs = 'runs' in details ? details.runs : [details];
  const swarm = 'notValid' in details ? details : null;
  const worst = runs.find((run) => run.status === status);
  const checked = worst !== undefined && 'folder' in worst ? worst : null;
  const smallest = swarm?.shrunk?.run;
  const shrunk = smallest != null && 'folder' in smallest ? smallest : null;
  const unstoredFailure = valid === true ? undefined : swarm?.notValid.find((run) => run.valid !== 'unknown');
  const counts =
    swarm &&
    `${swarm.completed} of ${swarm.requested} runs: ${swarm.valid} valid, ${swarm.invalid} invalid, ${swarm.unknown} unknown.`;
  const summary = checked?.summary ?? worst?.error?.message ?? unstoredFailure?.summary ?? counts ?? '';
  const lines = [
    valid === false ? summary : `The verdict is unknown. ${summary}`,
    summary === counts ? null : counts,
    swarm?.unknownReason,
    ...(shrunk === null ? [] : [`Shrunk run: ${shrunk.summary}`]),
    ...describeRun(shrunk ?? checked),
  ];
  return {
    valid,
    summary,
    anomalies: checked?.anomalies ?? [],
    warnings: [
      ...new Set(
        swarm?.warnings.map(({ sentence }) => sentence) ??
          runs.flatMap((run) => ('folder' in run && run.warnings) || []),
      ),
    ],
    report: checked?.report ?? null,
    seed: worst?.seed ?? unstoredFailure?.seed ?? swarm?.firstSeed ?? 0,
    shrunk,
    error: errorOf(status, worst, summary),
    explanation: lines.filter((line) => line != null).join('\n'),
  };
}

function describeRun(run: CheckedRun | null): readonly string[] {
  if (run === null) {
    return [];
  }
  const active = (run.findings[0]?.faults ?? []).flatMap((index) => run.faults[index] ?? []);
  const names = active.filter(({ effective }) => effective).map((fault) => `${fault.nemesis} ${fault.description}`);
  const faults = names.length === 0 ? [] : [`Active faults: ${[...new Set(names)].join('; ')}`];
  return [...faults, `Report: ${run.report}`, `Reproduce: ${run.command}`];
}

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
