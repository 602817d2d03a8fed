// Presents the point of no return that search/shrink/no-return.ts has measured. A continuation is a
// rerun that has other randomness from some moment on.

import type { Continuations, PointOfNoReturn } from '../../controller/store/shrink-record.ts';
import type { ExplanationStep } from '../../system/explanation.ts';
import { formatTime } from '../format.ts';
import { maxImportantPriority } from './diagram-data.ts';

/**
 * The failure rate is measured by rerunning the simulation with different randomness from a given
 * moment on. A millisecond counts as decisive if the rate just after it is higher than the rate
 * just before it by at least this much. A smaller increase could be due to chance.
 */
const minDecisiveIncrease = 0.3;

/**
 * Whether a single event made the failure inevitable. If not, the failure became more likely
 * gradually.
 */
function isDecisive({ after, before }: PointOfNoReturn): boolean {
  return before === null || after.failed / after.count - before.failed / before.count >= minDecisiveIncrease;
}

/** Describes the point at which the failure became inevitable. */
export function describeNoReturn(noReturn: PointOfNoReturn): string {
  const { after, before } = noReturn;
  if (before === null) {
    return `Point of no return: the beginning. From there on, ${formatFailedCount(after)} fail.`;
  }
  const time = formatTime(after.fromMs * 1e6);
  if (!isDecisive(noReturn)) {
    return `No single event made the failure inevitable: from ${time} on, ${formatFailedCount(after)} fail.`;
  }
  return `Point of no return: from ${time} on, ${formatFailedCount(after)} fail; from a millisecond earlier, ${before.failed} of ${before.count}.`;
}

function formatFailedCount({ failed, count }: Continuations): string {
  return `${failed} of ${count} continuations`;
}

/**
 * Returns the explanation step that made the failure inevitable. This is the most important step in
 * the millisecond before the point of no return. Returns null if that millisecond contains only
 * routine steps, or if the failure became likely gradually rather than at one
 * moment.
 */
export function decisiveStep(steps: readonly ExplanationStep[], noReturn: PointOfNoReturn): ExplanationStep | null {
  const { after, before } = noReturn;
  if (before === null || !isDecisive(noReturn)) {
    return null;
  }
  const candidates = steps.filter(({ timeNs }) => timeNs >= before.fromMs * 1e6 && timeNs < after.fromMs * 1e6);
  const [mostImportant = null] = candidates.toSorted((a, b) => a.priority - b.priority);
  return mostImportant !== null && mostImportant.priority <= maxImportantPriority ? mostImportant : null;
}

/**
 * The time at which the diagram draws a dividing line. Null if the failure was inevitable from the
 * start, or became likely only gradually.
 */
export function noReturnNs(noReturn: PointOfNoReturn): number | null {
  return noReturn.before !== null && isDecisive(noReturn) ? noReturn.after.fromMs * 1e6 : null;
}
