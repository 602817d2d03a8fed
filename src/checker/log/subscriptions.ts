import { formatElapsed, plural } from '../../base/format.ts';
import { eventsOf } from '../../history/events.ts';
import type { Operation } from '../../history/operation.ts';
import { extractFaults, mayHaveEffect } from '../health/faults.ts';
import { inconclusiveWaits } from '../invariants/convergence.ts';
import type { CheckerResult, FaultRecord } from '../verdict.ts';

/** The ways in which the wait for subscriptions can end too early to prove that one is stuck. */
const excuses = { ...inconclusiveWaits, progressing: 'deliveries went on; raise --recovery-timeout or lower --rate' };

/**
 * Checks that subscriptions, such as watches, survive faults. After healing the faults, the run
 * makes one more write. Every subscription that is still open must deliver that write or end with
 * an error.
 */
export function checkSubscriptions(history: readonly Operation[]): CheckerResult {
  // `reached` counts subscriptions that delivered the last write, and `ended` those that reported
  // an error instead. An event's `behind` lists the subscriptions that did neither.
  const stats = { reached: 0, ended: 0 };
  let doubt: string | undefined;
  for (const { index, time = 0, value } of eventsOf(history, 'subscriptions')) {
    if ('problem' in value) {
      doubt ??= `open subscriptions could not be checked: ${value.problem}`;
      continue;
    }
    stats.reached += value.reached;
    stats.ended += value.ended;

    const failure = `neither delivered the last write nor reported an error within ${value.timeoutMs / 1000} s`;
    const reason = `${plural(value.behind.length, 'open subscription')} ${failure}`;
    if (value.outcome === 'timeout') {
      const faults = extractFaults(history).filter(mayHaveEffect);
      const anomalies = value.behind
        .toSorted((a, b) => b.idleMs - a.idleMs)
        .map(({ node, description, idleMs }) => ({
          kind: 'no-recovery',
          sentence: `On ${node}, ${description} ${failure}, although a new reader got that write. ${describeSilence(time - idleMs * 1e6, faults)}`,
          operations: [index],
          nodes: [node],
        }));
      return { valid: false, reason, anomalies, stats };
    }
    if (value.outcome !== 'converged') {
      doubt ??= `${reason}, but ${excuses[value.outcome]}`;
    }
  }

  if (doubt !== undefined) {
    return { valid: 'unknown', reason: doubt, anomalies: [], stats };
  }
  const reason = `after the faults, subscriptions that were still open delivered a new write ${plural(stats.reached, 'time')}, and reported ${plural(stats.ended, 'error')}`;
  return { valid: true, untested: stats.reached === 0, reason, anomalies: [], stats };
}

/**
 * Says since when a subscription has delivered nothing, and names the first fault in that period,
 * or else the last fault before it.
 */
function describeSilence(sinceNs: number, faults: readonly FaultRecord[]): string {
  const silence = `It has been silent since ${formatElapsed(sinceNs)}`;
  const fault = faults.find(({ endTime = sinceNs }) => endTime >= sinceNs) ?? faults.at(-1);
  if (fault === undefined) {
    return `${silence}.`;
  }
  const order = fault.startTime > sinceNs ? 'next' : 'previous';
  return `${silence}; the ${order} fault was ${fault.nemesis} ${fault.description} at ${formatElapsed(fault.startTime)}.`;
}
