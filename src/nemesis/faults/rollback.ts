// The fault `disk:fault=rollback`: an operator takes a snapshot of a running node's disk, and later
// puts it back. The node loses entries that it has acknowledged. Raft can survive that only under a
// leader that still has them, so the fault spares leaders, and is called off after an election.

import { UsageError } from '../../base/errors.ts';
import { sleep } from '../../base/ports/clock.ts';
import { isTexts, recordOf } from '../../base/value-checks.ts';
import { type Cluster, servingNodes } from '../../cluster/cluster.ts';
import { findLeader, nodeStatus } from '../../cluster/status.ts';
import type { NewOperation } from '../../history/operation.ts';
import type { Fault } from '../nemesis.ts';
import { leavesQuorum } from '../targets.ts';

const statusTimeoutMs = 1000;
/** The node stays down until its last acknowledgements have arrived. */
const downtimeMs = 200;

export async function followersOf(cluster: Cluster): Promise<readonly string[]> {
  const leader = await findLeader(cluster, statusTimeoutMs);
  return servingNodes(cluster).filter((node) => node !== leader);
}

export function createRollback(node: string, cluster: Cluster): Fault {
  const copyDisk = cluster.disks?.copy;
  if (copyDisk === undefined) {
    throw new UsageError('bad-plan', `the backend ${cluster.backend} cannot roll disks back`, {
      remedy: 'Replay the run in a simulation: --backend sim.',
    });
  }
  let copy: { readonly term: number | undefined; readonly startCount: number; restore(): void } | undefined;

  return {
    description: `rollback on ${node}`,
    leavesQuorum: leavesQuorum(cluster, [node]),
    hit: [node],

    inject: async () => {
      const status = await nodeStatus(cluster, node, statusTimeoutMs);
      copy = { term: status?.term, startCount: cluster.startCount(node), restore: copyDisk(node) };
      return { evidence: [`${node}: disk copied`], effective: false, observed: {} };
    },

    heal: async () => {
      const status = await nodeStatus(cluster, node, statusTimeoutMs);
      const isSameFollower = status?.isLeader === false && status.term === copy?.term;
      if (!isSameFollower || copy?.startCount !== cluster.startCount(node)) {
        return {
          evidence: [`${node}: spared, as it has not followed one leader throughout`],
          effective: false,
          observed: {},
        };
      }

      await cluster.kill(node);
      copy.restore();
      await sleep(cluster.clock, downtimeMs * cluster.timeScale);
      await cluster.restart(node);
      const { state, detail } = await cluster.observe(node);
      return {
        evidence: [`${node}: process ${detail} on the copy`],
        effective: state === 'running',
        observed: { state },
      };
    },
  };
}

export function nodesRolledBackBy({ process, f, value }: NewOperation): readonly string[] {
  if (process !== 'nemesis' || f !== 'start-disk') {
    return [];
  }
  const { hit, target } = recordOf(value);
  return isTexts(hit) && recordOf(target)['fault'] === 'rollback' ? hit : [];
}

/** Whether an event only blames one of these nodes for losing what the fault took from it. */
export function isCausedByRollback({ f, value }: NewOperation, rolledBack: readonly string[]): boolean {
  if (f !== 'broken-rule') {
    return false;
  }
  const { rule, nodes } = recordOf(value);
  const isLoss = rule === 'durable-log' || rule === 'follower-progress';
  return isLoss && isTexts(nodes) && nodes.some((node) => rolledBack.includes(node));
}
