// Plans runs of episodes (nemesis/episodes/).

import { assumedElectionMs } from '../../nemesis/episodes/scheduler.ts';
import { allowsAbsence, stepsOf } from '../../nemesis/episodes/steps.ts';
import type { NemesisSpec } from '../../nemesis/spec.ts';
import { allowedFaults } from '../../planning/allowed-faults.ts';
import { hasSpareReplica, type Plan, type ScenarioContext, type ScenarioRun } from '../../planning/scenario.ts';
import { typicalEpisodeMs } from '../spec/run-spec.ts';
import { mayResize, otherNodeCount } from './other-size.ts';

/**
 * With fewer episodes, much of a swarm's CPU time would go to the start and the end of its runs.
 */
export const episodesPerRun = 10;
/** A system that states its timing need not be measured, and has options that each run varies. */
const episodesPerQuickRun = 3;
/** The default time limit of a run, for each episode. Few episodes need a quarter of it. */
export const maxEpisodeMs = 60_000;
/** The length of a run of a series. The time limit only ends one of a slow system. */
const seriesLength = { episodes: 15, timeLimitMs: 270_000 };

export function allowsEpisodes(context: ScenarioContext): boolean {
  const hasTime = (context.given.timeLimitMs ?? maxEpisodeMs) >= maxEpisodeMs / 3;
  return hasTime && hasSpareReplica(context) && nemesesOf(context).some((spec) => allowsAbsence(spec, context.system));
}

/**
 * A single run uses all allowed faults. A seed of a swarm or a series omits some, so that the rest
 * meet often.
 */
export function episodes(run: ScenarioRun): Plan {
  const { system, options, random, given } = run;
  const all = nemesesOf(run);
  const electionMs = system.tuning?.timing?.(options).electionTimeoutMs[1];
  const count = given.episodes ?? (electionMs === undefined ? episodesPerRun : episodesPerQuickRun);
  const length = { episodes: count, timeLimitMs: count * maxEpisodeMs };
  if (run.mode === 'single' && given.episodes !== undefined) {
    return { nemeses: all, ...length, ...(run.backend === 'docker' && realLoad(run)) };
  }

  const [absence] = random.shuffle(all.filter((spec) => allowsAbsence(spec, system)));
  const nemeses = all.filter((spec) => spec === absence || random.fraction() < 0.9);
  if (run.mode === 'single') {
    return { nemeses, ...seriesSettings(run), ...realLoad(run) };
  }

  const latencyUs = (shareOfTimeout: number) => {
    const maxUs = Math.ceil(shareOfTimeout * (electionMs ?? assumedElectionMs) * 1000);
    return [Math.ceil(maxUs / 10), maxUs] as const;
  };
  return {
    nemeses,
    ...length,
    rate: electionMs === undefined ? random.pick([25, 50]) : Math.ceil(random.pick([16_000, 32_000]) / electionMs),
    concurrency: { perNode: random.pick([3, 4]) },
    latencyUs: {
      link: latencyUs(random.pick([0.0005, 0.002, 0.01])),
      sync: latencyUs(random.pick([0.005, 0.02])),
      read: [5, 50],
    },
  };
}

/** Starting and judging a real cluster costs as much as several episodes, so it plays many. */
function seriesSettings(run: ScenarioRun): Omit<Plan, 'nemeses'> {
  const { timeLimitMs } = run.given;
  const hasOtherSize = mayResize(run) && run.random.fraction() < 0.15;
  return {
    ...(timeLimitMs === undefined ? seriesLength : { episodes: Math.ceil(timeLimitMs / typicalEpisodeMs) }),
    ...(hasOtherSize && { nodeCount: otherNodeCount(run) }),
  };
}

/**
 * An isolated leader gets only one uncommitted entry from each client, which then blocks. So there
 * are many clients, but only the checker of broadcasts can handle very many.
 */
function realLoad({ system }: ScenarioRun): Omit<Plan, 'nemeses'> {
  const onlyBroadcasts = Object.keys(system.clients).every((kind) => kind === 'broadcast');
  return onlyBroadcasts ? { concurrency: { count: 90 }, rate: 400 } : { concurrency: { count: 24 }, rate: 200 };
}

function nemesesOf(context: ScenarioContext): readonly NemesisSpec[] {
  return allowedFaults(context).filter((spec) => stepsOf(spec, context.system).length > 0);
}
