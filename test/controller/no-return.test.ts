import { describe, expect, it } from 'vitest';
import { reseedableRandom, seekableRandom } from '../../src/base/random.ts';
import { wholeEnding } from '../../src/controller/script.ts';
import { continuation, findNoReturn } from '../../src/controller/shrink/no-return.ts';
import { type ScriptedRun, scripted } from '../../src/controller/shrink/smaller.ts';
import { simulateUnjudged } from '../../src/controller/simulation.ts';
import { formatOperation } from '../../src/history/writer.ts';
import type { PlannedFault } from '../../src/nemesis/plan.ts';
import { isLong } from '../support/long.ts';
import { requestOf, specOf } from '../support/spec.ts';

/** A run of three nodes with one fault, in which clients write every 50 ms. */
function runWith(fault: PlannedFault, options: { bug: string; workload: string; seed: number }): ScriptedRun {
  const { seed, ...given } = options;
  const random = seekableRandom(seed);
  const operations = Array.from({ length: 28 }, (_, place) => {
    const client = place % 3;
    const same = { client, node: `n${client + 1}`, onlyReads: false };
    return { ...same, atNs: place * 50e6, random: random.fork(`${place}`).getState() };
  });
  const sim = { backend: 'sim', nodeCount: 3, timeLimitMs: 1500, nemeses: [], ...given } as const;
  return scripted(specOf(sim, seed), { faults: [fault], operations, ending: wholeEnding });
}

const removal: PlannedFault = {
  name: 'removal',
  nemesis: 'membership',
  target: { shape: 'remove', target: 'majority', stages: [{ voters: ['n1'], learners: [] }] },
  startNs: 700.5e6,
  stopNs: 1400e6,
};
const run = runWith(removal, { bug: 'hasty-membership', workload: 'broadcast', seed: 1 });

describe('random numbers', () => {
  it('change completely when renewed, including streams forked earlier', () => {
    const [usual, renewable] = [seekableRandom(7), reseedableRandom(7)];
    const streams = [usual, renewable].map((random) => random.fork('a').fork('b'));
    const drawn = () => streams.map((stream) => stream.integer(0, 1e9));
    expect(new Set(drawn()).size).toBe(1);
    renewable.reseed('future 1');
    expect(new Set(drawn()).size).toBe(2);
    expect(renewable.fork('later').integer(0, 1e9)).not.toBe(usual.fork('later').integer(0, 1e9));
  });
});

describe('a continuation', () => {
  it('is identical until its start, and different for each variant afterwards', async () => {
    const historyOf = async (renewal?: { atMs: number; future: number }) => {
      const options = renewal === undefined ? run : continuation(run, renewal);
      const { operations } = await simulateUnjudged(options, renewal === undefined ? {} : { renewal });
      return operations;
    };
    const untilNs = 600e6;
    const early = (history: Awaited<ReturnType<typeof historyOf>>): string[] =>
      history.filter(({ time = 0 }) => time < untilNs).map(formatOperation);
    const [original, one, other] = [
      await historyOf(),
      await historyOf({ atMs: 600, future: 1 }),
      await historyOf({ atMs: 600, future: 2 }),
    ];
    expect(early(original).length).toBeGreaterThan(20);
    expect(early(one)).toEqual(early(original));
    expect(early(other)).toEqual(early(original));
    expect(one.map(formatOperation)).not.toEqual(other.map(formatOperation));
  });

  it('moves later faults, but not those that have started', () => {
    expect(continuation(run, { atMs: 800, future: 1 }).script.faults).toEqual([removal]);
    const [fault] = continuation(run, { atMs: 100, future: 1 }).script.faults;
    expect(fault?.startNs).not.toBe(removal.startNs);
    expect((fault?.stopNs ?? 0) - (fault?.startNs ?? 0)).toBe(removal.stopNs - removal.startNs);
  });
});

describe.runIf(isLong)('the point of no return', () => {
  const request = { endMs: 1500, code: requestOf({ backend: 'sim' }), isOver: () => false };

  it('is the time of the fault if the bug needs that fault, with any number of threads', async () => {
    const wanted = { ...request, run, failure: 'leader-completeness' };
    const found = await findNoReturn(wanted);
    expect(found).toMatchObject({ before: { fromMs: 700, count: 20 }, after: { fromMs: 701, count: 20 } });
    expect(found?.after.failed).toBeGreaterThan(found?.before?.failed ?? 20);
    expect(await findNoReturn({ ...wanted, threads: 1 })).toEqual(found);
  });

  it('is the start of the run if the bug always occurs', async () => {
    const target = { shape: 'halves', groups: [['n3'], ['n1', 'n2']] };
    const partition = { name: 'cut', nemesis: 'partition', target, startNs: 300e6, stopNs: 1500e6 };
    const stale = runWith(partition, { bug: 'stale-read', workload: 'register', seed: 5 });
    expect(await findNoReturn({ ...request, run: stale, failure: 'stale-read' })).toMatchObject({ before: null });
  });
});
