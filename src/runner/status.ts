import { limitTexts } from '../base/error-text.ts';
import { AbortedError, type ChaosError, UsageError } from '../base/errors.ts';
import { redactData } from '../base/secrets/secrets.ts';
import type { Validity } from '../checker/verdict.ts';
import { isInterruptedError } from '../controller/harness-failure.ts';

/**
 * The exit statuses of the command line, which match Jepsen's. Every result of the API has one as
 * its `status`.
 */
export const exitStatus = { valid: 0, invalid: 1, unknown: 2, usage: 254, failure: 255 } as const;

export function exitStatusOf(valid: Validity): number {
  if (valid === 'unknown') {
    return exitStatus.unknown;
  }
  return valid ? exitStatus.valid : exitStatus.invalid;
}

/**
 * A run that was stopped by the user, or aborted, has an unknown verdict. It is not a harness
 * failure.
 */
export function statusOfError(error: ChaosError): number {
  if (error instanceof UsageError) {
    return exitStatus.usage;
  }
  return isInterruptedError(error) || error instanceof AbortedError ? exitStatus.unknown : exitStatus.failure;
}

/**
 * Merges the exit statuses of several runs. Invalid takes precedence, then harness failures, then
 * unknown.
 */
export function mergeStatuses(statuses: readonly number[]): number {
  const order = [exitStatus.invalid, exitStatus.failure, exitStatus.usage, exitStatus.unknown];
  return order.find((status) => statuses.includes(status)) ?? exitStatus.valid;
}

export function errorToJson({ code, message, remedy }: ChaosError): ErrorJson {
  return limitTexts(redactData(remedy === undefined ? { code, message } : { code, message, remedy }));
}

/** A ChaosError as plain data, for results and progress events. */
export interface ErrorJson {
  readonly code: string;
  readonly message: string;
  readonly remedy?: string;
}
