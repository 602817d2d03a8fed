import { findIncidents, type Incident } from '../checker/incidents.ts';
import { episodesOf, eventsOf } from '../history/events.ts';
import type { Operation } from '../history/operation.ts';
import { traitsOf } from '../history/operation-traits.ts';

/** A fault, a hard case or an episode, and what the cluster did. Times are in nanoseconds. */
export type EndedIncident = Pick<
  Incident,
  'startNs' | 'kind' | 'title' | 'outcome' | 'stallNs' | 'isStillStalled' | 'steps'
>;

/**
 * Live output holds back an incident for at most this long, either to print incidents in the order
 * in which they began, or to summarize several of the same kind. A fault that lasts longer is
 * therefore printed after faults that began later.
 */
export const maxHoldNs = 30e9;

/**
 * Finds the incidents in a growing history, for progress output. Each incident is returned once,
 * after it has ended.
 */
export class IncidentFeed {
  /**
   * All incidents that begin before this history index have been returned, so `take` reads only the
   * rest of the history, the *tail*.
   */
  #fromIndex = 0;
  /** The incidents already returned, by the history index at which each begins. */
  readonly #taken = new Set<number>();

  /**
   * Returns the incidents that have ended and were not returned before. If `isComplete` is set, the
   * run is over, and all remaining incidents are returned.
   */
  take(history: readonly Operation[], { isComplete }: { readonly isComplete: boolean }): EndedIncident[] {
    const tail = history.slice(this.#fromIndex);
    const nowNs = tail.at(-1)?.time ?? 0;
    // Only the end of a hard case or a random episode lists its faults. So while one is in
    // progress, nothing from its start (`openIndex`) on can be returned.
    const told = episodesOf(tail).filter(({ episode }) => episode.focus || episode.steps[0]?.kind === 'hard-case');
    const spans = [...told, ...eventsOf(tail, 'episode')].sort((a, b) => a.index - b.index);
    const span = spans.at(-1);
    const openIndex = span?.type === 'invoke' ? span.index : history.length;

    const incidents = findIncidents(tail, traitsOf(history));
    const hasEnded = ({ index, endNs }: Incident): boolean => endNs < nowNs && index < openIndex;
    // An incident in progress holds back all later ones, until it has lasted for `maxHoldNs`.
    const awaited = incidents.find((incident) => !hasEnded(incident) && nowNs - incident.startNs < maxHoldNs);
    const ended = isComplete
      ? incidents
      : incidents.filter((incident) => hasEnded(incident) && incident.index < (awaited?.index ?? openIndex));
    const fresh = ended.filter(({ index }) => !this.#taken.has(index));
    for (const { index } of fresh) {
      this.#taken.add(index);
    }

    // The next tail begins at the first incident not yet returned. If that is inside a hard case,
    // go back to the start of that case, or its remaining faults would look like separate
    // incidents.
    const pending = incidents.find(({ index }) => !this.#taken.has(index));
    const nextIndex = Math.min(pending?.index ?? openIndex, openIndex);
    const enclosing = spans.findLast(({ index }) => index < nextIndex);
    this.#fromIndex = enclosing?.type === 'invoke' ? enclosing.index : nextIndex;
    return fresh.map(({ startNs, kind, title, outcome, stallNs, isStillStalled, steps }) => ({
      startNs,
      kind,
      title,
      outcome,
      stallNs,
      isStillStalled,
      ...(steps && { steps }),
    }));
  }
}
