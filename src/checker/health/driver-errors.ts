import { plural } from '../../base/format.ts';
import { eventsOf } from '../../history/events.ts';
import type { History } from '../../history/history.ts';
import type { CheckerResult } from '../verdict.ts';

/**
 * Reports database driver errors, or returns null if there were none. Drivers lose connections
 * during faults, so these errors are not anomalies, but they are still worth reporting. Nothing
 * about them is checked, so the result gets no tick.
 */
export function checkDriverErrors(history: History): CheckerResult | null {
  const errors = eventsOf(history, 'driver-error');
  if (errors.length === 0) {
    return null;
  }
  const codes = [...Map.groupBy(errors, ({ value }) => value.code)]
    .map(([code, alike]) => `${alike.length} ${code === 'unknown' ? 'without a code' : code}`)
    .join(', ');
  const reason = `drivers raised ${plural(errors.length, 'error')} outside of operations (${codes})`;
  return { valid: true, untested: true, reason, anomalies: [], stats: { errors: errors.length } };
}
