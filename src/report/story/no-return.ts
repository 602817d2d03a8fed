import type { Continuations, NoReturn } from '../../controller/shrink/no-return.ts';
import type { StoryStep } from '../../system/story.ts';
import { formatTime } from '../format.ts';

/** An event counts as decisive if it raises the failure probability by at least this much. A smaller increase could be due to chance. */
const decisiveShare = 0.3;

/** Whether a single event made the failure inevitable. If not, the failure became more likely gradually. */
function isDecisive({ after, before }: NoReturn): boolean {
  return before === null || after.failed / after.count - before.failed / before.count >= decisiveShare;
}

/** Describes the point at which the failure became inevitable. */
export function noReturnInWords(noReturn: NoReturn): string {
  const { after, before } = noReturn;
  if (before === null) return `Point of no return: the beginning. From there on, ${shareOf(after)} fail.`;
  const when = formatTime(after.fromMs * 1e6);
  if (!isDecisive(noReturn)) return `No single moment decided on the failure: from ${when} on, ${shareOf(after)} fail.`;
  return `Point of no return: from ${when} on, ${shareOf(after)} fail; from a millisecond earlier, ${before.failed} of ${before.count}.`;
}

function shareOf({ failed, count }: Continuations): string {
  return `${failed} of ${count} continuations`;
}

/**
 * Returns the story step that made the failure inevitable. If several steps fall in the decisive millisecond, the most important one is chosen.
 * Returns null if none of them is important, or if no single step was decisive.
 */
export function decisiveStep(steps: readonly StoryStep[], noReturn: NoReturn): StoryStep | null {
  const { after, before } = noReturn;
  if (before === null || !isDecisive(noReturn)) return null;
  const then = steps.filter(({ timeNs }) => timeNs >= before.fromMs * 1e6 && timeNs < after.fromMs * 1e6);
  const [weightiest = null] = then.toSorted((a, b) => a.weight - b.weight);
  return weightiest !== null && weightiest.weight <= 3 ? weightiest : null;
}

/**
 * Returns the index of the first step after the point of no return. Returns -1 if no single event was decisive, because the story does not show the
 * point in that case.
 */
export function firstAfter(steps: readonly StoryStep[], noReturn: NoReturn): number {
  const { after, before } = noReturn;
  const isShown = before !== null && isDecisive(noReturn);
  return isShown ? steps.findIndex(({ timeNs }) => timeNs >= after.fromMs * 1e6) : -1;
}
