import { type ChaosError, UsageError } from '../base/errors.ts';
import type { Signature } from './signature.ts';

/**
 * The nodes of a user-defined system crashed at their first start. The cause may be a bug or a
 * mistake in the setup, so a single run ends with this error instead of a verdict. A nightly run
 * knows whether the system has started before, and if so, can treat the crash as a bug.
 */
export class StartupCrashError extends UsageError {
  /** These identify the crashes, so that the same crash can be recognized in other runs. */
  readonly signatures: readonly Signature[];

  constructor({ code, message, remedy }: ChaosError, signatures: readonly Signature[]) {
    super(code, message, { remedy });
    this.signatures = signatures;
  }
}

/** Returns the signatures of the crash at startup that caused an error, or else an empty list. */
export function startupSignaturesOf(error: unknown): readonly Signature[] {
  if (error instanceof StartupCrashError) {
    return error.signatures;
  }
  return error instanceof Error ? startupSignaturesOf(error.cause) : [];
}
