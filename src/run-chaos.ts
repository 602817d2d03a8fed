import { ChaosError } from './base/errors.ts';
import { visibleLines } from './base/shown-text.ts';
import type { Anomaly, Validity } from './checker/verdict.ts';
import type { ChaosOutcome } from './run-chaos-worker.ts';
import type { ChaosOptions } from './run-from-options.ts';

export interface ChaosResult {
  /** Whether the system kept its promises, or `unknown` if that could not be determined. */
  readonly valid: Validity;
  /** A human-readable summary of the verdict. */
  readonly summary: string;
  readonly anomalies: readonly Anomaly[];
  /** The limits of the verdict, such as restarts after crashes and whatever the run did not try. */
  readonly warnings: readonly string[];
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
    return resultOf(await outcomeOf(options));
  } catch (thrown) {
    throw thrown instanceof ChaosError ? forTestRunners(thrown, caller) : thrown;
  }
}

/** Runs in a subprocess if it can, so that the tested code cannot block or end the test runner. Definitions with functions cannot be sent there. */
async function outcomeOf({ say = () => undefined, ...options }: ChaosOptions): Promise<ChaosOutcome> {
  // Load the harness lazily, because test files that only define a system do not need it.
  if (typeof options.system !== 'string' || typeof options.workload === 'object')
    return (await import('./run-chaos-worker.ts')).default(options, say);
  const { Subprocess } = await import('./base/subprocess/subprocess.ts');
  const subprocess = new Subprocess({ execArgv: [] });
  try {
    return await subprocess.call(new URL('./run-chaos-worker.js', import.meta.url), options, say);
  } finally {
    await subprocess.end();
  }
}

function resultOf({ explanation, ...outcome }: ChaosOutcome): ChaosResult {
  const assertValid = (): void => {
    if (outcome.valid === true) return;
    const message = [...explanation, `Report: ${outcome.report}`].join('\n');
    throw forTestRunners(
      new ChaosError(outcome.valid === false ? 'invalid' : 'unknown', message),
      callerOf(assertValid),
    );
  };
  return { ...outcome, assertValid };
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
