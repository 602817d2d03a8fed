import { seekableRandom } from '../../src/base/random.ts';
import { fullEnding } from '../../src/controller/script.ts';
import type { PlannedFault } from '../../src/nemesis/plan.ts';
import { type ScriptedRun, toScriptedRun } from '../../src/search/shrink/reductions.ts';
import { specOf } from '../support/spec.ts';

/** A run of three nodes with one fault, in which clients write every 50 ms. */
export function runWith(fault: PlannedFault, options: { bug: string; workload: string; seed: number }): ScriptedRun {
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

export const removal: PlannedFault = {
  name: 'removal',
  nemesis: 'membership',
  target: { shape: 'remove', target: 'majority', stages: [{ voters: ['n1'], learners: [] }] },
  startNs: 700.5e6,
  stopNs: 1400e6,
};

/** Fails only with a seed in which n1 is the leader when the removal begins. */
export const run = runWith(removal, { bug: 'hasty-membership', workload: 'broadcast', seed: 2 });
