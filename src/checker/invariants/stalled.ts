import { plural } from '../../base/format.ts';
import { isEventStart } from '../../history/events.ts';
import { clientPairs, type Operation } from '../../history/operation.ts';
import type { CheckerResult } from '../verdict.ts';
import { isOk } from './values.ts';

/**
 * If `result` reports lost requests, checks whether the system has stopped processing requests
 * altogether. Adds the anomaly `not-resumed` if requests were acknowledged after the faults were
 * healed, but no read shows the effect of any of them. This distinguishes a background worker that
 * never resumes from a single job that was lost in a fault.
 */
export function withStalledWork(result: CheckerResult, history: readonly Operation[]): CheckerResult {
  const recovery = history.findLast((operation) => isEventStart(operation, 'recovery'));
  if (recovery === undefined || !result.anomalies.some(({ kind }) => kind === 'lost')) {
    return result;
  }

  const calls = clientPairs(history)
    .filter(isOk)
    .filter(({ invocation }) => invocation.index > recovery.index);
  // A read returns a list with the values of the requests that have taken effect.
  const effects = new Set(
    calls.flatMap(({ invocation, completion }) => (invocation.f === 'read' ? completion.value : [])),
  );
  const requests = calls.filter(({ invocation }) => invocation.f !== 'read');
  if (requests.length === 0 || requests.some(({ invocation }) => effects.has(invocation.value))) {
    return result;
  }

  const sentence = `Work did not resume: ${plural(requests.length, 'request')} got an acknowledgement after all faults were healed, and none took effect.`;
  const operations = requests.map(({ completion }) => completion.index);
  const anomalies = [{ kind: 'not-resumed', sentence, operations }, ...result.anomalies];
  // `marks` says at which operation the report's timeline shows the anomaly.
  return { ...result, anomalies, marks: { 'not-resumed': operations.slice(0, 1), ...result.marks } };
}
