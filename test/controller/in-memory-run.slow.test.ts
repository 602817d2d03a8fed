import { describe, expect, it } from 'vitest';
import { plantedBugs } from '../../src/node/program/bugs.ts';
import { quicklyFound, runInMemory, testFaultDurations, testMixes, testPlantedBugs } from './in-memory-run.fixtures.ts';

describe('a run in memory', () => {
  testMixes([['kill:target=all:every=6:for=3'], ['partition'], ['pause'], ['kill']]);

  testPlantedBugs(plantedBugs.filter(({ name }) => !quicklyFound.includes(name)));

  testFaultDurations([30, 45]);

  it('tests progress in every run of 15 s or more, whatever the faults', async () => {
    for (const seed of [1, 2, 3]) {
      for (const [nodeCount, seconds] of [
        [3, 15],
        [5, 30],
      ] as const) {
        const overrides = { seed, rate: 20, nodeCount, timeLimitMs: 1000 * seconds, nemeses: ['partition', 'kill'] };
        const correct = await runInMemory(overrides);
        expect(correct.results.checkers['progress']?.untested).toBeUndefined();
        expect(correct.results.valid, correct.results.summary).toBe(true);
        const { results } = await runInMemory({ ...overrides, bug: 'unanimous-quorum' });
        expect(results.anomalies.map(({ kind }) => kind)).toContain('no-progress');
      }
    }
  });
});
