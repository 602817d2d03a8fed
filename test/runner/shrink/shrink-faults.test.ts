// The search for trials in containers, against made-up systems whose failure recurs only sometimes.

import { expect, it } from 'vitest';
import { seededRandom } from '../../../src/base/random.ts';
import { step } from '../../../src/nemesis/sweep/steps.ts';
import { faultStepsOfRun, type PlannedRun } from '../../../src/runner/shrink/reductions.ts';
import { regressionTestOf } from '../../../src/runner/shrink/regression-test.ts';
import { Shrinker } from '../../../src/runner/shrink/shrink.ts';
import { specOf } from '../../support/spec.ts';

const kinds = ['kill', 'pause', 'isolate'] as const;
/** Twenty episodes of three faults. A step's `amount` numbers it. */
const plannedEpisodes = Array.from({ length: 20 }, (_, at) => ({
  electionMs: 1,
  focus: { role: 'leader', choice: 0 } as const,
  steps: [...kinds.map((kind, nth) => step(kind, 'focus', { amount: 3 * at + nth })), step('write')],
}));
const spec = specOf({ backend: 'docker', scenario: 'random', nodeCount: 5 }, 1);
const numbersOf = (run: PlannedRun) => faultStepsOfRun(run).flatMap((each) => ('amount' in each ? each.amount : []));

async function shrink(chanceOf: (faults: number[]) => number, suspects: number[], seed: number) {
  const random = seededRandom(seed);
  const trialOf = (run: PlannedRun, hasFailure: boolean) => {
    const size = {
      faults: numbersOf(run).length,
      operations: 0,
      clients: 1,
      keys: 1,
      nodes: run.nodes.length,
      seconds: 1,
    };
    return { detectedMs: hasFailure ? 1 : null, stepsUntilFailure: [], size };
  };
  let count = 0;
  const run = { ...spec, plannedEpisodes };
  const trials = {
    size: 1,
    minNodes: 3,
    run: async (each: PlannedRun) => trialOf(each, ++count > 0 && random.fraction() < chanceOf(numbersOf(each))),
  };
  const search = {
    run,
    trial: { ...trialOf(run, true), detectedMs: 1 },
    suspects,
    trials,
    shouldStop: () => count >= 30,
    onProgress: () => {},
  };
  return (await new Shrinker(search).run()).smallest.run;
}

const needing =
  (chance: number, ...needed: number[]) =>
  (faults: number[]) =>
    needed.every((each) => faults.includes(each)) ? chance : 0;
const seeds = Array.from({ length: 20 }, (_, seed) => seed);

it('finds the one fault, and the fewest nodes, within 30 runs', async () => {
  const smallest = await shrink(needing(1, 43), [14], 1);
  expect([numbersOf(smallest), smallest.nodes.length]).toEqual([[43], 3]);
  expect(smallest.plannedEpisodes[0]!.steps.at(-1)!.kind).toBe('write');
});

it('finds a cause that the finding does not name', async () => {
  expect(numbersOf(await shrink(needing(1, 7), [14], 1))).toEqual([7]);
});

it('mostly gets to three faults if the failure recurs in 7 of 10 runs', async () => {
  const results = await Promise.all(seeds.map((seed) => shrink(needing(0.7, 42, 44), [14], seed)));
  expect(results.filter((run) => numbersOf(run).length <= 3).length).toBeGreaterThanOrEqual(16);
});

it('mostly keeps a fault without which the failure is rare', async () => {
  const chanceOf = (faults: number[]) => needing(1, 42, 44)(faults) || needing(0.1, 42)(faults);
  const results = await Promise.all(seeds.map((seed) => shrink(chanceOf, [14], seed)));
  expect(results.filter((run) => numbersOf(run).includes(44)).length).toBeGreaterThanOrEqual(17);
});

it.each([
  [5, 5, 2],
  [3, 5, 4],
  [0, 0, 5],
])('a failure in %i of %i runs needs %i replays in its test', (failed, times, replays) => {
  expect(regressionTestOf(spec, 'loss in "set"', { failed, times })).toEqual({
    path: 'test/failures/raft-loss-in-set.html',
    source: expect.stringContaining(`times: ${replays} }`),
  });
});
