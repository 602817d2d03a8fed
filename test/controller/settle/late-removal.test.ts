// @module-tag integration

import { expect, it } from 'vitest';
import { type Clock, sleep } from '../../../src/base/ports/clock.ts';
import { simulateRun } from '../../../src/controller/simulation.ts';
import type { Episode } from '../../../src/history/episode.ts';
import { raft } from '../../../src/node/raft.ts';
import type { ClusterInfo } from '../../../src/system/cluster-info.ts';
import type { SystemDefinition } from '../../../src/system/definition.ts';
import type { TestedNode } from '../../../src/system/tested-node.ts';
import { plannedSpecOf } from '../../nemesis/player/planned.ts';

function episodeOf(nemesis: string, target: Record<string, unknown>, forMs: number): Episode {
  return { electionMs: 600, steps: [{ kind: 'fault', nemesis, target, forMs }] };
}

const change = { shape: 'remove', stages: [{ voters: ['n1', 'n2'], learners: [] }] };
const removal = episodeOf('membership', change, 100);

/**
 * Runs a system that fails the request of the `first` fault, and removes n3 during the next fault.
 * `onReturn` says what it does when it is asked to add n3 again.
 */
async function removeLate(first: Episode, onReturn: 'keep' | 'refuse' | 'remove' = 'keep') {
  const changeMembers = raft.actions!.changeMembers!;
  let removals = 0;
  let clock: Clock;
  let heldRequest: Promise<void> | undefined;
  const removeAfter = async (delayMs: number, node: TestedNode, plan: ClusterInfo) => {
    await sleep(clock, delayMs);
    await changeMembers(node, { voters: plan.nodes.filter(({ name }) => name !== 'n3'), learners: [] }, plan);
    removals++;
  };
  const fail = async (node: TestedNode, plan: ClusterInfo) => {
    heldRequest ??= removeAfter(12_000, node, plan);
    await sleep(clock, 500);
    throw new Error('timed out');
  };
  const definition: SystemDefinition = {
    ...raft,
    actions: {
      ...raft.actions,
      transferLeadership: (node, _, plan) => fail(node, plan),
      changeMembers: async (node, members, plan) => {
        if (members.voters.length < 3 || (removals > 0 && onReturn === 'refuse')) {
          return fail(node, plan);
        }
        if (removals === 1 && onReturn === 'remove') {
          void removeAfter(3000, node, plan);
        }
        return changeMembers(node, members, plan);
      },
    },
  };
  const pause = episodeOf('pause', { nodes: ['n3'], method: 'signal' }, 15_000);
  const episodes = [first, pause, pause, episodeOf('pause', { nodes: ['n2'], method: 'signal' }, 5000)];
  const system = { module: '<late removal>', definition };
  const nemeses = ['membership', 'transfer', 'pause'];
  const spec = plannedSpecOf({ backend: 'sim', nodeCount: 3, rate: 5, system, nemeses }, episodes);
  const { results } = await simulateRun(spec, {
    system: definition,
    prepare: (cluster) => {
      clock = cluster.clock;
    },
  });
  await heldRequest;
  return { results, removals };
}

it.each([
  ['repeated requests', removal],
  ['a single request', episodeOf('membership', { ...change, via: 'n1' }, 100)],
])('does not blame a node whose removal by %s shows long after the healing', async (_, first) => {
  const { results, removals } = await removeLate(first);
  expect(removals).toBe(1);
  expect(results.anomalies).toEqual([]);
  expect(results.valid, results.summary).toBe(true);
  expect(results.faults).toHaveLength(4);
});

it.each([
  ['removes a node after a failed transfer', episodeOf('transfer', { nodes: ['n3'] }, 100), 'keep', 1],
  ['cannot add the node again', removal, 'refuse', 1],
  ['removes the node once more', removal, 'remove', 2],
] as const)('blames a system that %s', async (_, first, onReturn, expectedRemovals) => {
  const { results, removals } = await removeLate(first, onReturn);
  expect(removals).toBe(expectedRemovals);
  expect(results.valid, results.summary).toBe(false);
});
