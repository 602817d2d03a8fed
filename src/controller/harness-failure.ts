import { ChaosError } from '../base/errors.ts';
import { asSentence } from '../base/format.ts';
import { type CheckerResult, mergeValidity, type Results } from '../checker/verdict.ts';

/** Creates the error for a run that the user stopped early. */
export function interruptedError(when: string): ChaosError {
  return new ChaosError('interrupted', `interrupted ${when}`);
}

export function isInterruptedError({ code }: ChaosError): boolean {
  return code === 'interrupted';
}

/**
 * Adds a harness failure to a run's results. The verdict becomes "unknown" unless the checkers
 * found an anomaly.
 */
export function withHarnessFailure(results: Results, { code, message }: ChaosError): Results {
  const harness: CheckerResult = { valid: 'unknown', reason: message, anomalies: [], stats: { error: code } };
  const valid = mergeValidity([results.valid, harness.valid]);
  const summary = valid === false ? results.summary : asSentence(message);
  return { ...results, valid, summary, quotedCheckers: undefined, checkers: { ...results.checkers, harness } };
}
