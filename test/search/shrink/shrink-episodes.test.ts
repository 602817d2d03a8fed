import { expect, it } from 'vitest';
import { simulateRun, simulateUnchecked } from '../../../src/controller/simulation.ts';
import { needsReplay, withPlayedEpisodes } from '../../../src/controller/spec/run-spec.ts';
import { validateSpec } from '../../../src/controller/spec/validate-spec.ts';
import type { Episode, Step } from '../../../src/history/episode.ts';
import { formatOperation } from '../../../src/history/writer.ts';
import { withPool } from '../../../src/search/pool.ts';
import recordScript from '../../../src/search/shrink/record-script.ts';
import { EpisodeShrinker } from '../../../src/search/shrink/shrink-episodes.ts';
import { requestOf, specOf } from '../../support/spec.ts';

const request = { backend: 'sim', nodeCount: 3, rate: 80, episodes: 2, nemeses: ['partition', 'membership'] } as const;
const step = (kind: Step['kind'], target: Step['target'] = 'focus'): Step => ({ kind, target, choice: 0, size: 0.9 });
const episode = (...steps: Step[]): Episode => ({ focus: 'leader', choice: 0, electionMs: 300, steps });

it('repeats a run exactly from the episodes in its history', { tags: 'integration' }, async () => {
  const spec = specOf(request, 1);
  const original = await simulateUnchecked(spec);
  const repetition = withPlayedEpisodes(spec, original.operations);
  expect(repetition.plannedEpisodes).toHaveLength(2);
  expect([spec, repetition].map(needsReplay)).toEqual([false, true]);
  validateSpec(repetition, {});
  expect((await simulateUnchecked(repetition)).historySha256).toBe(original.historySha256);
});

it.each([
  [[episode(), episode(step('write'), step('kill'))], 'step 2 of episode 2 is kill'],
  [[episode(step('replace', 'all')), episode()], 'step 1 of episode 1 may replace only the focus'],
  [[episode()], 'their number'],
])('refuses stored episodes that the run could not have had: %#', (plannedEpisodes, message) => {
  expect(() => validateSpec({ ...specOf(request, 1), plannedEpisodes }, {})).toThrow(message);
});

it('removes the episodes and steps that a failure does not need', { tags: 'integration' }, async () => {
  const write: Step = { ...step('write', 'all'), wait: { for: 'progress' } };
  const plannedEpisodes = [episode(write), episode(write, step('isolate'), write, write, write, step('return'))];
  const options = { ...specOf({ ...request, rate: 200, bug: 'stale-read' }, 1), plannedEpisodes };
  const { results, operations } = await simulateRun(options);
  const original = await recordScript({ options, results, lines: operations.map(formatOperation) }, {});
  if (original === null || !('trial' in original)) {
    throw new Error(`the run has no failure to shrink: ${results.summary}`);
  }

  let isSmall = false;
  const { smallest } = await withPool(
    requestOf({ backend: 'sim' }),
    (pool) =>
      new EpisodeShrinker({
        ...original,
        pool,
        shouldStop: () => isSmall,
        onProgress: ({ size: { steps = [] } }) => {
          isSmall = steps.length === 1 && steps[0]! <= 3;
        },
      }).run(),
    1,
  );
  expect(isSmall).toBe(true);
  const rerun = await simulateRun(smallest!.run);
  expect(rerun.results.anomalies.map(({ kind }) => kind)).toContain(original.failure.kind);
});
