// Tells the random episodes (history/episode.ts) of a history. A history shows when an anomaly
// appeared, but not which episode caused it, so nothing here claims a cause.

import { binarySearch } from '../../base/binary-search.ts';
import { eventsOf, isEventStart } from '../../history/events.ts';
import { faultEventOf } from '../../history/fault-events.ts';
import type { Operation } from '../../history/operation.ts';
import type { Finding } from '../verdict.ts';

type FindingEpisode = NonNullable<Finding['episode']>;

export interface EpisodeRecord extends Pick<FindingEpisode, 'number' | 'steps'> {
  readonly focus: string;
  /** The history indices and the times of its beginning and its end. */
  readonly index: number;
  readonly endIndex: number;
  readonly startNs: number;
  readonly endNs: number;
}

/** Returns the episodes with a focus that begin and end among these events. */
export function extractEpisodes(events: readonly Operation[]): EpisodeRecord[] {
  const starts = events.filter((event) => isEventStart(event, 'episode'));
  return eventsOf(events, 'episode').flatMap(
    ({ index: endIndex, time: endNs = 0, value: { number, focus, taken } }) => {
      const begun = binarySearch(0, starts.length, (i) => starts[i]!.index > endIndex);
      const { index, time: startNs = 0 } = starts[begun - 1] ?? {};
      const steps = taken.map(({ elapsedNs, sentence }) => ({ timeNs: startNs + elapsedNs, sentence }));
      return index === undefined || focus === undefined
        ? []
        : { number, focus, steps, index, endIndex, startNs, endNs };
    },
  );
}

/**
 * Returns the first episode in or after which an anomaly showed. `timesNs` ascend. If no time is
 * known, only a run with a single episode has one.
 *
 * An episode may show what the previous one has broken, as with its first write. So the steps go
 * back to the beginning of the last episode that had injected a fault.
 */
export function episodeAt(events: readonly Operation[], timesNs: readonly number[]): Finding['episode'] {
  const starts = events.filter((event) => isEventStart(event, 'episode'));
  const shownNs = timesNs.find((timeNs) => timeNs >= (starts[0]?.time ?? 0));
  const isEarlier = (timeNs = 0): boolean => shownNs === undefined || timeNs <= shownNs;
  const start = starts.findLast(({ time }) => isEarlier(time));
  const episodes = extractEpisodes(events);
  const episode = episodes.find(({ index }) => index === start?.index);
  if (episode === undefined || (shownNs === undefined && (timesNs.length > 0 || starts.length > 1))) {
    return undefined;
  }

  const fault = events.findLast((event) => faultEventOf(event)?.phase === 'injecting' && isEarlier(event.time));
  const first = episodes.findLast(({ index }) => fault !== undefined && index < fault.index) ?? episode;
  const steps = episodes
    .filter(({ index }) => first.index <= index && index <= episode.index)
    .flatMap((each) => each.steps.filter(({ timeNs }) => isEarlier(timeNs)));
  return { number: episode.number, firstNumber: first.number, steps, shownNs, hasEnded: isEarlier(episode.endNs) };
}

/** Returns a heading, and a line for each step. */
export function tellEpisode({ number, firstNumber, steps, shownNs, hasEnded }: FindingEpisode): string[] {
  const heading =
    shownNs === undefined
      ? 'the run had only this episode'
      : `an anomaly showed at ${formatStepTime(shownNs)}, ${hasEnded ? 'after' : 'in'} episode ${number}`;
  const since = firstNumber === number ? '' : `; the steps from episode ${firstNumber} on`;
  return [steps.length === 0 ? heading : `${heading}${since}:`, ...steps.map(describeStep)];
}

export function describeStep({ timeNs, sentence }: FindingEpisode['steps'][number]): string {
  return `${formatStepTime(timeNs)}  ${sentence}`;
}

/** Steps are often only milliseconds apart. */
export function formatStepTime(timeNs: number): string {
  return `${(timeNs / 1e9).toFixed(3)} s`;
}
