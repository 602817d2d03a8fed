import { ChaosError } from './base/errors.ts';
import { visibleLines } from './base/shown-text.ts';
import type { Anomaly, Validity } from './checker/verdict.ts';
import type { ChaosOptions, ReportedRun } from './run-from-options.ts';

export interface ChaosResult {
  /** Whether the system kept its promises, or `unknown` if that could not be determined. */
  readonly valid: Validity;
  /** A human-readable summary of the verdict. */
  readonly summary: string;
  readonly anomalies: readonly Anomaly[];
  /** The path to the HTML report. */
  readonly report: string;
  /** The seed for the run's random choices. Pass it as the `seed` option to repeat them. */
  readonly seed: number;
  /**
   * Throws a ChaosError unless the verdict is valid. The error message includes the first anomaly, the faults active at the time and the path to the
   * report.
   */
  assertValid(): void;
}

/**
 * Starts a cluster, runs clients while injecting faults, and judges the recorded operations. This is the equivalent of `raft-chaos run` for test
 * runners. Rejects with a ChaosError if the run itself fails without producing a verdict.
 */
export async function runChaos(options: ChaosOptions = {}): Promise<ChaosResult> {
  const caller = callerOf(runChaos);
  try {
    // Load the harness lazily, because test files that only define a system do not need it.
    const { runFromOptions } = await import('./run-from-options.ts');
    return resultOf(await runFromOptions(options));
  } catch (thrown) {
    throw thrown instanceof ChaosError ? forTestRunners(thrown, caller) : thrown;
  }
}

function resultOf(run: ReportedRun): ChaosResult {
  const { valid, summary, anomalies } = run.results;
  const result = {
    ...{ valid, summary, anomalies, report: run.report, seed: run.test.options.seed },
    assertValid: () => {
      if (valid === true) return;
      const lines = valid === false ? brokenPromise(run) : [`The verdict is unknown. ${summary}`];
      const error = new ChaosError(
        valid === false ? 'invalid' : 'unknown',
        [...lines, `Report: ${result.report}`].join('\n'),
      );
      throw forTestRunners(error, callerOf(result.assertValid));
    },
  };
  return result;
}

/** Returns a failed run's summary with the anomaly on its own line, followed by the faults active at the time. */
function brokenPromise({ results, operations }: ReportedRun): string[] {
  const { summary, anomalies, faults } = results;
  const anomaly = anomalies.find(({ sentence }) => summary.includes(sentence));
  if (anomaly === undefined) return [summary];
  const times = operations.filter(({ index }) => anomaly.operations.includes(index)).map(({ time }) => time);
  const [from = 0, to = 0] = [times[0], times.at(-1)];
  const meanwhile = faults
    .filter(({ startTime, endTime = Infinity, effective }) => effective && startTime <= to && endTime >= from)
    .map(({ nemesis, description }) => `${nemesis} ${description}`);
  const [before = '', after = ''] = summary.split(anomaly.sentence);
  const faultsInWords = meanwhile.length === 0 ? '' : `Faults meanwhile: ${[...new Set(meanwhile)].join('; ')}`;
  return [before.trim(), anomaly.sentence, after.trim(), faultsInWords].filter((line) => line !== '');
}

/**
 * Adapts an error for test runners, which show only the message and the first line of the stack. Appends the remedy to the message and makes the
 * stack start in the test.
 */
function forTestRunners(error: ChaosError, caller: string): ChaosError {
  const { message, remedy } = error;
  error.message = visibleLines(remedy === undefined ? message : `${message}\n${remedy}`);
  error.stack = `${error.name}: ${error.message}\n${caller}`;
  return error;
}

/** Returns the current stack trace, beginning with the function that called `callee`. */
function callerOf(callee: (...values: never[]) => unknown): string {
  const place = { stack: '' };
  Error.captureStackTrace(place, callee);
  return place.stack.replace(/^.*\n/, '');
}
