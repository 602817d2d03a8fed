import type { Operation } from '../../history/operation.ts';
import type { CheckerResult } from '../verdict.ts';
import { checkLinearizability, getModel, type LinearizabilityOptions } from './check.ts';

/**
 * Checks the `register` workload, which performs `read`, `write` and `cas` operations on a `key`.
 * Every register is initially null. A cas that failed with `cas-mismatch` is assumed to have found
 * a different value. The result is `unknown` if no read succeeded or no write succeeded. A
 * successful cas counts as both.
 */
export function checkRegister(
  history: readonly Operation[],
  options: LinearizabilityOptions = {},
  check = checkLinearizability,
): CheckerResult {
  const result = check(history, getModel('cas-register'), options);
  const missing = result.valid === true ? findMissingCoverage(history) : null;
  return missing === null
    ? result
    : { ...result, valid: 'unknown', reason: `${missing}, so there is nothing to check` };
}

function findMissingCoverage(history: readonly Operation[]): string | null {
  const succeeded = new Set<string>();
  for (const { type, process, f } of history) {
    if (type === 'ok' && process !== 'nemesis') {
      succeeded.add(f);
    }
  }
  if (!succeeded.has('read') && !succeeded.has('cas')) {
    return 'no read succeeded';
  }
  return succeeded.has('write') || succeeded.has('cas') ? null : 'no write succeeded';
}
