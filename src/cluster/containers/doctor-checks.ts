import { asChaosError } from '../../base/errors.ts';

/** A prerequisite for runs, and whether it is met. */
export interface DoctorCheck {
  readonly name: string;
  readonly ok: boolean;
  /** The version or setting found, or the reason for the failure. */
  readonly detail: string;
  /** How to fix a failed check, if known. */
  readonly remedy?: string | undefined;
}

/** Returns an empty list of results, and a function that adds to it. */
export function doctorChecks() {
  const checks: DoctorCheck[] = [];
  /**
   * Runs one check and records the result, which `describe` formats. Resolves to null if the check
   * fails.
   */
  const check = async <T>(checkName: string, run: () => Promise<T>, describe: (value: T) => string = String) => {
    try {
      const value = await run();
      checks.push({ name: checkName, ok: true, detail: describe(value) });
      return value;
    } catch (thrown) {
      const { message, remedy } = asChaosError(thrown, checkName);
      checks.push({ name: checkName, ok: false, detail: message, remedy });
      return null;
    }
  };
  return { checks, check };
}
