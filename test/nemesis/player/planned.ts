import type { RunSpec } from '../../../src/controller/spec/run-spec.ts';
import type { Episode, RoleStep } from '../../../src/history/episode.ts';
import { specOf, type TestRequest } from '../../support/spec.ts';

/** Like a run of the scenario `random` that has drawn these episodes, and none of its options. */
export function plannedSpecOf(request: TestRequest, plannedEpisodes: readonly Episode[]): RunSpec {
  const episodes = plannedEpisodes.length;
  const spec = specOf({ timeLimitMs: episodes * 60_000, ...request }, 1);
  return { ...spec, source: 'random', episodes, plannedEpisodes };
}

export function episodeAbout(
  role: NonNullable<Episode['focus']>['role'],
  steps: readonly RoleStep[],
  electionMs = 1000,
): Episode {
  return { focus: { role, choice: 0 }, electionMs, settlesSilently: true, steps };
}
