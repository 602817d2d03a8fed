import { type Episode, findEpisodes } from '../checker/episodes.ts';
import { isEvent } from '../history/events.ts';
import type { Operation } from '../history/operation.ts';
import { traitsOf } from '../history/operation-traits.ts';

/** A fault or a hard case, and what the cluster did. Times are in nanoseconds. */
export type EndedEpisode = Pick<Episode, 'startNs' | 'kind' | 'title' | 'outcome' | 'stallNs'>;

/**
 * Live output holds back an episode for at most this long, to keep the order or to summarize
 * repeats. A fault that lasts longer is therefore printed after later ones.
 */
export const maxHoldNs = 30e9;

/**
 * Finds the *episodes* (faults and hard cases) in a growing history, for progress output. Each
 * episode is returned once, after it has ended.
 */
export class EpisodeFeed {
  /** All episodes before this index have been handed out, so a long run reads only its tail. */
  #fromIndex = 0;
  readonly #taken = new Set<number>();

  /** With `isComplete`, the history has ended, and all remaining episodes are returned. */
  take(history: readonly Operation[], { isComplete }: { readonly isComplete: boolean }): EndedEpisode[] {
    const tail = history.slice(this.#fromIndex);
    const nowNs = tail.at(-1)?.time ?? 0;
    // Only the end of a hard case says which faults belong to it.
    const hardCase = tail.findLast((operation) => isEvent(operation, 'hard-case'));
    const openIndex = hardCase?.type === 'invoke' ? hardCase.index : history.length;

    const episodes = findEpisodes(tail, traitsOf(history));
    const hasEnded = ({ index, endNs }: Episode): boolean => endNs < nowNs && index < openIndex;
    const awaited = episodes.find((episode) => !hasEnded(episode) && nowNs - episode.startNs < maxHoldNs);
    const ended = isComplete
      ? episodes
      : episodes.filter((episode) => hasEnded(episode) && episode.index < (awaited?.index ?? openIndex));
    const fresh = ended.filter(({ index }) => !this.#taken.has(index));
    for (const { index } of fresh) {
      this.#taken.add(index);
    }

    // The tail must not begin within a hard case, whose later faults would look like episodes.
    const pending = episodes.find(({ index }) => !this.#taken.has(index));
    const nextIndex = Math.min(pending?.index ?? openIndex, openIndex);
    const enclosing = tail.findLast((operation) => operation.index < nextIndex && isEvent(operation, 'hard-case'));
    this.#fromIndex = enclosing?.type === 'invoke' ? enclosing.index : nextIndex;
    return fresh.map(({ startNs, kind, title, outcome, stallNs }) => ({ startNs, kind, title, outcome, stallNs }));
  }
}
