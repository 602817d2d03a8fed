import { plural } from '../../base/format.ts';
import { nemesisEvents, type Operation } from '../../history/operation.ts';
import { type CheckerResult } from '../verdict.ts';

/**
 * The value of a `driver-error` nemesis operation, which records an error that a database driver
 * raised outside any operation.
 */
export interface DriverErrorValue {
  /** The node that the driver was connected to; empty if it served all nodes. */
  readonly node: string;
  readonly code: string;
  readonly message: string;
}

/**
 * Reports database driver errors, or returns null if there were none. Drivers lose connections
 * during faults, so these errors are not anomalies, but they are still worth reporting.
 */
export function checkDriverErrors(history: readonly Operation[]): CheckerResult | null {
  const counts = new Map<string, number>();
  const errors = nemesisEvents(history, 'driver-error');
  for (const { value } of errors) {
    const { code } = value as DriverErrorValue;
    counts.set(code, (counts.get(code) ?? 0) + 1);
  }
  if (counts.size === 0) {
    return null;
  }
  const codes = [...counts]
    .map(([code, count]) => `${count} ${code === 'unknown' ? 'without a code' : code}`)
    .join(', ');
  const reason = `drivers raised ${plural(errors.length, 'error')} outside of operations (${codes})`;
  return { valid: true, reason, anomalies: [], stats: { errors: errors.length } };
}
