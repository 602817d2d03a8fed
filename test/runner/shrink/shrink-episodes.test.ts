import { join } from 'node:path';
import * as v from 'valibot';
import { expect, it } from 'vitest';
import { parseOptions } from '../../../src/base/options.ts';
import { simulateRun } from '../../../src/controller/simulation.ts';
import { resolveSpec } from '../../../src/controller/spec/resolve.ts';
import { type RunOptions, runOptions } from '../../../src/controller/spec/run-options.ts';
import type { RunRequest } from '../../../src/controller/spec/run-request.ts';
import { type RunSpec, runSpecSchema, withPlayedEpisodes } from '../../../src/controller/spec/run-spec.ts';
import { definitionsOf } from '../../../src/controller/spec/user-module.ts';
import { validateSpec } from '../../../src/controller/spec/validate-spec.ts';
import type { RunSize } from '../../../src/controller/store/shrink-record.ts';
import type { Episode, RoleStep } from '../../../src/history/episode.ts';
import { formatOperation } from '../../../src/history/writer.ts';
import { loadRequest } from '../../../src/runner/run-seed.ts';
import record, { type Recording } from '../../../src/runner/shrink/record.ts';
import { stepsOfRun } from '../../../src/runner/shrink/reductions.ts';
import { Shrinker, type ShrinkProgress } from '../../../src/runner/shrink/shrink.ts';
import { simulatedTrials } from '../../../src/runner/shrink/trial-runner.ts';
import { withPool } from '../../../src/runner/simulation-pool.ts';
import { requestOf, specOf } from '../../support/spec.ts';

const request = {
  backend: 'sim',
  nodeCount: 3,
  rate: 80,
  scenario: 'random',
  nemeses: ['partition', 'membership'],
} as const;
const step = (kind: RoleStep['kind'], target: RoleStep['target'] = 'focus'): RoleStep => ({
  kind,
  target,
  choice: 0,
  size: 0.9,
});
const episode = (...steps: RoleStep[]): Episode => ({ focus: { role: 'leader', choice: 0 }, electionMs: 300, steps });

it.each([
  [[episode(), episode(step('write'), step('kill'))], 'step 2 of episode 2 is kill'],
  [[episode(step('replace', 'all')), episode()], 'step 1 of episode 1 is replace'],
  [[{ ...episode(), steps: [{ kind: 'nemesis', nemesis: 2 } as const] }], 'step 1 of episode 1 is nemesis'],
  [
    [{ ...episode(), steps: [{ kind: 'fault', nemesis: 'kill', target: {} } as const] }],
    'step 1 of episode 1 is fault',
  ],
])('refuses stored episodes that the run could not have had: %#', (plannedEpisodes, message) => {
  expect(() => validateSpec({ ...specOf(request, 1), plannedEpisodes }, {})).toThrow(message);
});

it('removes the episodes and steps that a failure does not need', { tags: 'integration' }, async () => {
  const write: RoleStep = { ...step('write', 'all'), wait: { for: 'progress' } };
  const plannedEpisodes = [episode(write), episode(write, step('isolate'), write, write, write, step('return'))];
  const options = { ...specOf({ ...request, rate: 200, bug: 'stale-read' }, 1), episodes: 2, plannedEpisodes };
  const { results, operations } = await simulateRun(options);
  const original = await record({ options, results, lines: operations.map(formatOperation) }, {});
  if (original === null) {
    throw new Error(`the run has no failure to shrink: ${results.summary}`);
  }

  const { smallest } = await shrinkUntil(
    requestOf({ backend: 'sim' }),
    original,
    ({ faults, operations }) => faults === 1 && operations < original.trial.size.operations / 3,
  );
  expect(smallest.run.plannedEpisodes).toHaveLength(1);
  expect(stepsOfRun(smallest.run).length).toBeLessThanOrEqual(3);
  const rerun = await simulateRun(smallest.run);
  expect(rerun.results.anomalies.map(({ kind }) => kind)).toContain(original.failure.kind);
});

/** Stops as soon as the run is small enough, because proving that none is smaller takes long. */
function shrinkUntil(code: RunRequest, original: Recording, isSmall: (size: RunSize) => boolean) {
  let isDone = false;
  const onProgress = ({ size }: ShrinkProgress) => {
    isDone = isSmall(size);
  };
  return withPool(
    code,
    (pool) =>
      new Shrinker({
        ...original,
        trials: simulatedTrials(pool, original.failure),
        onProgress,
        shouldStop: () => isDone,
      }).run(),
    1,
  );
}

/** Searches the seeds, so that a change of timing needs no change of the test. */
async function firstFailure(request: RunRequest) {
  for (let seed = 1; seed <= 10; seed++) {
    const spec = resolveSpec(request, seed);
    const run = await simulateRun(spec, definitionsOf(request));
    if (run.results.valid === false) {
      return { spec, ...run };
    }
  }
  throw new Error('no seed fails');
}

const staleRead = { bug: 'stale-read', nodes: 3, rate: 20 };

it.each<[source: string, RunOptions]>([
  ['timed', { ...staleRead, nemesis: 'partition:every=5:for=3', timeLimit: 10 }],
  ['in-turn', { ...staleRead, nemesis: 'partition,kill', timeLimit: 10 }],
  ['hard-cases', { ...staleRead, scenario: 'hard-cases', timeLimit: 10 }],
  ['random', { ...staleRead, scenario: 'random', rate: 80 }],
  ['overlap', { ...staleRead, scenario: 'overlap' }],
  ['timed', { system: join(import.meta.dirname, '../../support/shop.ts'), scenario: 'resets', rate: 20, timeLimit: 4 }],
])('replays and shrinks a failure of the source %s: %j', { tags: 'slow' }, async (source, options) => {
  const request = { ...(await loadRequest(parseOptions(runOptions, options))), backend: 'sim' } as const;
  const definitions = definitionsOf(request);
  const stored = (spec: RunSpec) => v.parse(runSpecSchema, JSON.parse(JSON.stringify(spec)));
  const { spec, results, operations } = await firstFailure(request);
  expect(spec.source).toBe(source);

  // `record` resolves to null unless the stored episodes give the same history, line by line.
  const played = stored(withPlayedEpisodes(spec, operations));
  expect(stepsOfRun({ plannedEpisodes: [], ...played })).not.toEqual([]);
  validateSpec(played, definitions);
  const original = await record({ options: played, results, lines: operations.map(formatOperation) }, definitions);
  expect(original).not.toBeNull();

  const { size } = original!.trial;
  const isSmall = ({ faults, operations }: RunSize) => faults <= 2 && operations <= size.operations / 4;
  const { smallest } = await shrinkUntil(request, original!, isSmall);
  expect(smallest.size).toSatisfy(isSmall);
  const rerun = await simulateRun(stored(smallest.run), definitions);
  expect(rerun.results.anomalies.map(({ kind }) => kind)).toContain(original!.failure.kind);
});
