// Prints the episodes of a run as they end. An episode is one fault or hard case, together with the
// cluster's reaction to it.

import { formatElapsed, plural } from '../base/format.ts';
import { formatWait } from '../checker/episodes.ts';
import { type EndedEpisode, maxHoldNs } from '../controller/episode-feed.ts';
import type { Terminal } from './terminal.ts';

/** If more episodes than this arrive at once, only those with the longest outages are printed. */
const maxEpisodes = 40;
const worstEpisodes = 5;
/** After this many consecutive episodes of one kind, further ones are summarized together. */
const maxRepeats = 3;

const indent = ' '.repeat(10);

/** Prints each fault or hard case of a run, and below it what the cluster did. */
export class EpisodePrinter {
  readonly #terminal: Pick<Terminal, 'logClauses'>;
  /** The current streak of consecutive episodes of the same kind. */
  #row: EndedEpisode[] = [];

  constructor(terminal: Pick<Terminal, 'logClauses'>) {
    this.#terminal = terminal;
  }

  /** `nowNs` is the time since the start of the run. */
  add(episodes: readonly EndedEpisode[], nowNs: number): void {
    if (episodes.length > maxEpisodes) {
      this.flush();
      this.#printWorst(episodes);
      return;
    }
    for (const episode of episodes) {
      if (episode.kind !== this.#row[0]?.kind) {
        this.flush();
      }
      this.#row.push(episode);
      if (this.#row.length <= maxRepeats) {
        this.#print(episode);
      }
    }
    // Do not stay silent during a long streak: print the held-back episodes once the oldest has
    // waited for `maxHoldNs`.
    if (nowNs - (this.#row[maxRepeats]?.startNs ?? nowNs) >= maxHoldNs) {
      this.#printRepeats();
    }
  }

  /** Prints the repeats that have been held back. */
  flush(): void {
    this.#printRepeats();
    this.#row = [];
  }

  #printRepeats(): void {
    const repeats = this.#row.splice(maxRepeats);
    if (repeats.length > 0) {
      this.#print(repeats.length === 1 ? repeats[0]! : summarize(repeats));
    }
  }

  #printWorst(episodes: readonly EndedEpisode[]): void {
    const worst = episodes.toSorted((a, b) => b.stallNs - a.stallNs).slice(0, worstEpisodes);
    for (const episode of worst.sort((a, b) => a.startNs - b.startNs)) {
      this.#print(episode);
    }
    const rest = plural(episodes.length - worst.length, 'other fault');
    this.#terminal.logClauses(indent, `Clients waited longest during these. The report has the ${rest}.`);
  }

  #print({ startNs, title, outcome }: EndedEpisode): void {
    this.#terminal.logClauses(`${formatElapsed(startNs)}  `.padStart(indent.length), title);
    this.#terminal.logClauses(`${indent}→ `, outcome);
  }
}

function summarize(repeats: readonly EndedEpisode[]): EndedEpisode {
  const stallNs = repeats.reduce((max, episode) => Math.max(max, episode.stallNs), 0);
  return {
    ...repeats[0]!,
    title: `the same kind of fault ${plural(repeats.length, 'more time')}, until ${formatElapsed(repeats.at(-1)!.startNs)}`,
    outcome: `the longest time without a successful request was ${formatWait(stallNs)}`,
  };
}
