// Takes the episodes of a source without playing them. Each just passes time, and gets a result.

import { seededRandom } from '../../../src/base/random.ts';
import type { Cluster } from '../../../src/cluster/cluster.ts';
import { Groups } from '../../../src/cluster/groups.ts';
import { wholeCluster } from '../../../src/cluster/reports.ts';
import type { Episode, PlayedEpisode } from '../../../src/history/episode.ts';
import { Turns } from '../../../src/nemesis/aim.ts';
import type { Source, SourceContext } from '../../../src/nemesis/sources/source.ts';
import { createNemesis, parseNemesis } from '../../../src/nemesis/spec.ts';

export interface Setting
  extends Partial<Pick<SourceContext, 'electionTimeoutMs' | 'hasSpareReplica' | 'episodeCount' | 'overtimeMs'>> {
  readonly nemeses: readonly string[];
  readonly timeLimitMs: number;
  readonly seed?: number;
  readonly hasStatus?: boolean;
  /** By default, a hard case is reached, and no failover is measured. */
  readonly resultOf?: (episode: Episode, number: number) => Partial<PlayedEpisode>;
}

const nodes = ['n1', 'n2', 'n3'];
const episodeMs = 1000;

/** A random episode has no steps here. Like the player, this takes none once the time is over. */
export function drain(source: Source, setting: Setting): Episode[] {
  const { timeLimitMs, seed = 1, hasStatus = true, overtimeMs = 0, resultOf } = setting;
  const random = seededRandom(seed);
  const played: PlayedEpisode[] = [];
  const remainingMs = () => timeLimitMs - played.length * episodeMs;
  const system = { status: hasStatus ? () => {} : undefined };
  const machines = { backend: 'sim', nodes, system, inspector: null, breakpoints: null } as unknown as Cluster;
  const groups = new Groups(machines, nodes);
  const context: SourceContext = {
    electionTimeoutMs: [100, 200],
    hasSpareReplica: true,
    episodeCount: undefined,
    ...setting,
    cluster: { ...machines, groups },
    group: groups.get(wholeCluster),
    turns: new Turns(),
    writes: { acknowledged: () => [] },
    nemeses: setting.nemeses.map((text) => createNemesis(parseNemesis(text), { random, nodes }, timeLimitMs)),
    random,
    played,
    overtimeMs,
    remainingMs,
    drawEpisode: (_, { electionMs }) => ({ electionMs, steps: [] }),
  };

  const episodes: Episode[] = [];
  for (const episode of source(context)) {
    if (remainingMs() + overtimeMs <= 0) {
      break;
    }
    const number = episodes.push(episode);
    const result = { ...caseResult(episode, { reached: true }), ...resultOf?.(episode, number) };
    played.push({ number, taken: [], failoversMs: [], ...result });
  }
  return episodes;
}

/** The result of an episode's hard case, if it has one. */
export function caseResult({ steps: [step] }: Episode, fields: Partial<PlayedEpisode['hardCase']>) {
  return step?.kind === 'hard-case'
    ? { hardCase: { name: step.name, title: '', outcome: '', faults: [], reached: false, ...fields } }
    : {};
}
