// @module-tag integration

import { expect, it } from 'vitest';
import { type Clock, sleep } from '../../../src/base/ports/clock.ts';
import { simulateRun } from '../../../src/controller/simulation.ts';
import type { Episode } from '../../../src/history/episode.ts';
import { raft } from '../../../src/node/raft.ts';
import type { SystemDefinition } from '../../../src/system/definition.ts';
import { plannedSpecOf } from '../../nemesis/player/planned.ts';

function episodeOf(nemesis: string, target: Record<string, unknown>, forMs: number): Episode {
  return { electionMs: 600, steps: [{ kind: 'fault', nemesis, target, forMs }] };
}

it('does not blame a node whose removal shows long after the healing, and adds it again', async () => {
  const changeMembers = raft.actions!.changeMembers!;
  let hasRemovedLate = false;
  let clock: Clock;
  let heldRequest: Promise<void> | undefined;
  const definition: SystemDefinition = {
    ...raft,
    actions: {
      ...raft.actions,
      changeMembers: async (node, members, plan) => {
        if (members.voters.length === 3) {
          return changeMembers(node, members, plan);
        }
        // The first request arrives during the next fault.
        heldRequest ??= sleep(clock, 12_000).then(async () => {
          await changeMembers(node, members, plan);
          hasRemovedLate = true;
        });
        throw new Error('timed out');
      },
    },
  };
  const removal = { shape: 'remove', stages: [{ voters: ['n1', 'n2'], learners: [] }] };
  const episodes = [
    episodeOf('membership', removal, 100),
    episodeOf('pause', { nodes: ['n3'], method: 'signal' }, 10_000),
    episodeOf('pause', { nodes: ['n2'], method: 'signal' }, 5000),
  ];
  const system = { module: '<late removal>', definition };
  const request = { backend: 'sim', nodeCount: 3, rate: 5, system, nemeses: ['membership', 'pause'] } as const;
  const { results } = await simulateRun(plannedSpecOf(request, episodes), {
    system: definition,
    prepare: (cluster) => {
      clock = cluster.clock;
    },
  });

  await heldRequest;
  expect(hasRemovedLate).toBe(true);
  expect(results.anomalies).toEqual([]);
  expect(results.valid, results.summary).toBe(true);
  expect(results.faults).toHaveLength(3);
});
