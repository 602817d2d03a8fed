// Puts faults on a timer, which needs no knowledge of the cluster.

import type { Random } from '../../base/random.ts';
import type { Episode, NemesisStep } from '../../history/episode.ts';
import type { Nemesis } from '../nemesis.ts';
import type { Timing } from '../timing.ts';
import { electionMsOf, type SourceContext, settleAfter } from './source.ts';

/**
 * One episode that lasts for the whole run, with the faults that `every`, `for` and `at` ask for.
 */
export function* timed(context: SourceContext): Iterable<Episode> {
  if (context.nemeses.length > 0) {
    const steps = timedSteps(context, () => true, context.remainingMs());
    yield { electionMs: electionMsOf(context, 1), steps: [...steps, settleAfter({ for: 'end' })] };
  }
}

/** Returns the steps of the selected nemeses in the next `durationMs`, in the order of time. */
export function timedSteps(
  { nemeses, random }: SourceContext,
  isSelected: (nemesis: Nemesis) => boolean,
  durationMs: number,
): NemesisStep[] {
  const steps = nemeses.flatMap((nemesis, index) => {
    const { timing } = nemesis;
    const startsMs = isSelected(nemesis) ? startTimesMs(timing, durationMs, random.fork(`gaps ${index}`)) : [];
    return startsMs.map((atMs) => ({ atMs, forMs: timing.forMs, kind: 'nemesis', nemesis: index }) as const);
  });
  return steps.sort((a, b) => a.atMs - b.atMs);
}

/**
 * Gaps range from half to one and a half times their mean, so that the faults of different nemeses
 * overlap in varying ways. A fault starts only if it fits, and the first one comes early enough.
 */
function startTimesMs(timing: Timing, durationMs: number, random: Random): number[] {
  if ('atMs' in timing) {
    return [timing.atMs];
  }
  const { everyMs, forMs } = timing;
  const drawGapMs = () => Math.ceil((everyMs - forMs) * (0.5 + random.fraction()));
  const lastMs = Math.max(0, Math.floor(durationMs - forMs));
  const startsMs = [];
  for (let atMs = Math.min(drawGapMs(), lastMs); atMs <= lastMs; atMs += forMs + drawGapMs()) {
    startsMs.push(atMs);
  }
  return startsMs;
}
