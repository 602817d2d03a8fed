// Draws episodes from a grammar: grammar.ts, or that of services.

import { capabilitiesOf } from '../../cluster/capabilities.ts';
import type { Episode } from '../../history/episode.ts';
import { canLoseMember, nemesesFor } from '../aim.ts';
import { seesProtocol } from '../player/events.ts';
import { allowsAbsence, stepsOf } from '../player/fault-steps.ts';
import { drawEpisode } from './grammar.ts';
import { about, groupField, preferring, type SourceContext, timeoutEstimateMs } from './source.ts';

export function* randomEpisodes(context: SourceContext): Iterable<Episode> {
  for (let nth = 1; nth <= (context.episodeCount ?? Number.POSITIVE_INFINITY); nth++) {
    yield randomEpisode(context, nth);
  }
}

export function randomEpisode(whole: SourceContext, nth: number): Episode {
  const { cluster, random, turns } = whole;
  const leaving = whole.nemeses.filter(({ spec }) => allowsAbsence(spec, cluster.system));
  const groups = leaving.flatMap((nemesis) => nemesis.groupsIn(cluster));
  const group = turns.next('random', preferring(groups, canLoseMember)) ?? whole.group;
  const context = about(group, whole);
  const nemeses = nemesesFor(group, context.nemeses, cluster);
  const { hasVirtualTime } = capabilitiesOf(cluster);
  const kinds = nemeses.flatMap(({ spec }) => stepsOf(spec, cluster.system));
  // Once a disk has failed, checks excuse much, and the final restart is left out. So that happens
  // only at the end of a run, and only where runs are many.
  const mayFailDisk = hasVirtualTime && nth === context.episodeCount;
  const vocabulary = {
    kinds: kinds.filter((kind) => kind !== 'fail-disk' || mayFailDisk),
    electionMs: timeoutEstimateMs(context),
    seesProtocol: seesProtocol(cluster),
    hasBreakpoints: cluster.breakpoints !== null && !group.isCoordinator,
    isRealTime: !hasVirtualTime,
  };
  // The system's grammar may choose a dependency or any node instead of a member.
  const staysInGroup = group.isCoordinator || nemeses.some(({ spec }) => 'group' in spec.options);
  const episode = (staysInGroup ? drawEpisode : context.drawEpisode)(random.fork(`episode ${nth}`), vocabulary, nth);
  const isInGroup = episode.focus?.role !== 'dependency' && episode.focus?.role !== 'instance';
  return { ...groupField(isInGroup ? context : whole), ...episode };
}
