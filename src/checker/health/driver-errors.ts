import type { Operation } from '../../history/operation.ts';
import { type CheckerResult, pluralize } from '../verdict.ts';

/** The value of a `driver-error` nemesis operation, which records an error that a database driver raised outside any operation. */
export interface DriverErrorValue {
  /** The node that the driver was connected to; empty if it served all nodes. */
  readonly node: string;
  readonly code: string;
  readonly message: string;
}

/**
 * Reports database driver errors, or returns null if there were none. Drivers lose connections during faults, so these errors are not anomalies, but
 * they are still worth reporting.
 */
export function checkDriverErrors(history: readonly Operation[]): CheckerResult | null {
  const counts = new Map<string, number>();
  for (const { process, f, type, value } of history) {
    if (process !== 'nemesis' || f !== 'driver-error' || type !== 'info') continue;
    const { code } = value as DriverErrorValue;
    counts.set(code, (counts.get(code) ?? 0) + 1);
  }
  if (counts.size === 0) return null;
  const total = [...counts.values()].reduce((sum, count) => sum + count, 0);
  const codes = [...counts]
    .map(([code, count]) => `${count} ${code === 'unknown' ? 'without a code' : code}`)
    .join(', ');
  const reason = `drivers raised ${pluralize(total, 'error')} outside of operations (${codes})`;
  return { valid: true, reason, anomalies: [], stats: { errors: total } };
}
