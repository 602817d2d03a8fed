import { plural } from '../../base/format.ts';
import { lastEvent } from '../../history/events.ts';
import type { Operation } from '../../history/operation.ts';
import { type CheckerResult, formatList } from '../verdict.ts';
import { finalRestartIndex } from './final-restart.ts';

/**
 * Gives the verdict on the system's final checks, which are user-defined checks of its data at the
 * end of a run. Each check that found violations is a `final-check` anomaly. The verdict is unknown
 * if a check did not run.
 */
export function checkFinalChecks(history: readonly Operation[]): CheckerResult {
  // If all nodes were restarted at the end of the run, only the checks after that restart count.
  const operation = lastEvent(history.slice(finalRestartIndex(history) + 1), 'final-checks');
  if (operation === undefined) {
    return { valid: 'unknown', reason: 'the final checks did not run', anomalies: [] };
  }

  const outcomes = operation.value;
  const anomalies = outcomes.flatMap(({ name, violations, detail }) => {
    if (violations === null || violations === 0) {
      return [];
    }
    const sentence = `The final check "${name}" found ${plural(violations, 'violation')}: ${detail}.`;
    return [{ kind: 'final-check', sentence, operations: [operation.index], details: { check: name, violations } }];
  });
  if (anomalies.length > 0) {
    return { valid: false, reason: `${plural(anomalies.length, 'final check')} failed`, anomalies };
  }

  const errors = outcomes
    .filter(({ violations }) => violations === null)
    .map(({ name, detail }) => `"${name}" could not run: ${detail}`);
  if (errors.length > 0) {
    return { valid: 'unknown', reason: errors.join('; '), anomalies };
  }
  return { valid: true, reason: `in the end, ${formatList(outcomes.map(({ name }) => `"${name}"`))} held`, anomalies };
}
