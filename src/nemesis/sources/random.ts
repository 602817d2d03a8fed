// Draws episodes from a grammar: grammar.ts, or that of services.

import { capabilitiesOf } from '../../cluster/capabilities.ts';
import type { Episode } from '../../history/episode.ts';
import { seesProtocol } from '../player/events.ts';
import { stepsOf } from '../player/fault-steps.ts';
import { electionMsOf, type SourceContext } from './source.ts';

/** The rest of a real failover goes to injecting the fault, to the votes, and to noticing it. */
const realTimeoutShare = 0.65;

export function* randomEpisodes(context: SourceContext): Iterable<Episode> {
  for (let nth = 1; nth <= (context.episodeCount ?? Number.POSITIVE_INFINITY); nth++) {
    yield randomEpisode(context, nth);
  }
}

export function randomEpisode(context: SourceContext, nth: number): Episode {
  const { cluster, nemeses, random } = context;
  const { hasVirtualTime, injectsInstantly } = capabilitiesOf(cluster);
  const kinds = nemeses.flatMap(({ spec }) => stepsOf(spec, cluster.system));
  // Once a disk has failed, checks excuse much, and the final restart is left out. So that happens
  // only at the end of a run, and only where runs are many.
  const mayFailDisk = hasVirtualTime && nth === context.episodeCount;
  const vocabulary = {
    kinds: kinds.filter((kind) => kind !== 'fail-disk' || mayFailDisk),
    electionMs: electionMsOf(context, injectsInstantly ? 1 : realTimeoutShare),
    seesProtocol: seesProtocol(cluster),
    hasBreakpoints: cluster.breakpoints !== null,
    isRealTime: !hasVirtualTime,
  };
  return context.drawEpisode(random.fork(`episode ${nth}`), vocabulary, nth);
}
