import { describe, expect, it } from 'vitest';
import { reseedableRandom, seekableRandom } from '../../src/base/random.ts';
import { fullEnding } from '../../src/controller/script.ts';
import { simulateUnchecked } from '../../src/controller/simulation.ts';
import { formatOperation } from '../../src/history/writer.ts';
import type { PlannedFault } from '../../src/nemesis/plan.ts';
import { withPool } from '../../src/search/pool.ts';
import { createContinuation, findPointOfNoReturn } from '../../src/search/shrink/no-return.ts';
import { type ScriptedRun, toScriptedRun } from '../../src/search/shrink/reductions.ts';
import { requestOf, specOf } from '../support/spec.ts';

/** A run of three nodes with one fault, in which clients write every 50 ms. */
function runWith(fault: PlannedFault, options: { bug: string; workload: string; seed: number }): ScriptedRun {
  const { seed, ...overrides } = options;
  const random = seekableRandom(seed);
  const operations = Array.from({ length: 28 }, (_, index) => {
    const client = index % 3;
    const common = { client, node: `n${client + 1}`, isReadOnly: false };
    return { ...common, atNs: index * 50e6, random: random.fork(`${index}`).getState() };
  });
  const sim = { backend: 'sim', nodeCount: 3, timeLimitMs: 1500, nemeses: [], ...overrides } as const;
  return toScriptedRun(specOf(sim, seed), { faults: [fault], operations, ending: fullEnding });
}

const removal: PlannedFault = {
  name: 'removal',
  nemesis: 'membership',
  target: { shape: 'remove', target: 'majority', stages: [{ voters: ['n1'], learners: [] }] },
  startNs: 700.5e6,
  stopNs: 1400e6,
};

/** Fails only with a seed in which n1 is the leader when the removal begins. */
const run = runWith(removal, { bug: 'hasty-membership', workload: 'broadcast', seed: 2 });

describe('random numbers', () => {
  it('change completely when renewed, including streams forked earlier', () => {
    const fixed = seekableRandom(7);
    const reseedable = reseedableRandom(7);
    const streams = [fixed, reseedable].map((random) => random.fork('a').fork('b'));
    const drawn = () => streams.map((stream) => stream.integer(0, 1e9));
    expect(new Set(drawn()).size).toBe(1);
    reseedable.reseed('future 1');
    expect(new Set(drawn()).size).toBe(2);
    expect(reseedable.fork('later').integer(0, 1e9)).not.toBe(fixed.fork('later').integer(0, 1e9));
  });
});

describe('a continuation', () => {
  it('is identical until its start, and different for each variant afterwards', async () => {
    const historyOf = async (reseed?: { atMs: number; branch: number }) => {
      const options = reseed === undefined ? run : createContinuation(run, reseed);
      const { operations } = await simulateUnchecked(options, { reseed });
      return operations;
    };
    const untilNs = 600e6;
    const early = (history: Awaited<ReturnType<typeof historyOf>>): string[] =>
      history.filter(({ time = 0 }) => time < untilNs).map(formatOperation);
    const original = await historyOf();
    const one = await historyOf({ atMs: 600, branch: 1 });
    const other = await historyOf({ atMs: 600, branch: 2 });
    expect(early(original).length).toBeGreaterThan(20);
    expect(early(one)).toEqual(early(original));
    expect(early(other)).toEqual(early(original));
    expect(one.map(formatOperation)).not.toEqual(other.map(formatOperation));
  });

  it('moves later faults, but not those that have started', () => {
    expect(createContinuation(run, { atMs: 800, branch: 1 }).script.faults).toEqual([removal]);

    const fits = Array.from({ length: 20 }, (_, branch) => {
      const { script, timeLimitMs } = createContinuation(run, { atMs: 100, branch });
      const { startNs, stopNs } = script.faults[0]!;
      expect(startNs).not.toBe(removal.startNs);

      // A fault keeps its duration, unless it now reaches the end of the original run.
      const movedStopNs = startNs + removal.stopNs - removal.startNs;
      const endsInTime = movedStopNs < run.timeLimitMs * 1e6;
      expect(stopNs).toBe(endsInTime ? movedStopNs : timeLimitMs * 1e6);
      return endsInTime;
    });
    expect(new Set(fits).size).toBe(2);
  });
});

describe('the point of no return', { tags: 'slow' }, () => {
  const search = (failed: ScriptedRun, failure: string, threads = 4) => {
    const request = { run: failed, failure, endMs: 1500, shouldStop: () => false };
    return withPool(requestOf({ backend: 'sim' }), (pool) => findPointOfNoReturn({ ...request, pool }), threads);
  };

  it('is the time of the fault if the bug needs that fault, with any number of threads', async () => {
    const point = await search(run, 'leader-completeness');
    expect(point).toMatchObject({ before: { fromMs: 700, count: 20 }, after: { fromMs: 701, count: 20 } });
    expect(point?.after.failed).toBeGreaterThan(point?.before?.failed ?? 20);
    expect(await search(run, 'leader-completeness', 1)).toEqual(point);
  });

  it('is the start of the run if the bug always occurs', async () => {
    const target = { shape: 'halves', groups: [['n3'], ['n1', 'n2']] };
    const partition = { name: 'cut', nemesis: 'partition', target, startNs: 300e6, stopNs: 1500e6 };
    const stale = runWith(partition, { bug: 'stale-read', workload: 'register', seed: 5 });
    expect(await search(stale, 'stale-read')).toMatchObject({
      before: null,
    });
  });
});
