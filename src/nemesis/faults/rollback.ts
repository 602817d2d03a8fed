// The fault `disk:fault=rollback`: an operator takes a snapshot of a running node's disk, and later
// puts it back. The node loses entries that it has acknowledged. Raft can survive that only under a
// leader that still has them, so the fault spares leaders, and is called off after an election.
//
// Injecting the fault only copies the disk. The rollback itself happens in `heal`.

import { UsageError } from '../../base/errors.ts';
import { sleep } from '../../base/ports/clock.ts';
import { type Cluster, servingNodes } from '../../cluster/cluster.ts';
import type { ReportedStatus } from '../../cluster/reports.ts';
import { type Fault, type NemesisSpec, type RunOutline, requirePort } from '../nemesis.ts';
import { hitting } from '../targets.ts';

/**
 * How long the node stays down, so that the acknowledgements that it sent before the rollback reach
 * the leader before it restarts.
 */
const downtimeMs = 200;

/** A rollback loses synced writes, so it must be the only fault of its run. */
export function validateRollback({ options }: NemesisSpec, { nemeses }: RunOutline): void {
  if (options['fault'] === 'rollback' && (nemeses.length > 1 || !('at' in options))) {
    const message =
      '--nemesis disk:fault=rollback must be the only fault of its run, or a correct system may lose data';
    throw new UsageError('bad-option', message, { remedy: 'Give it a time with at=, and omit other nemeses.' });
  }
}

export async function followersOf(cluster: Cluster): Promise<readonly string[]> {
  const leader = await cluster.groups.whole.leader('normal');
  return servingNodes(cluster).filter((node) => node !== leader);
}

export function createRollback(node: string, cluster: Cluster): Fault {
  const copyDisk = requirePort(cluster.disks?.copy, 'roll disks back', 'sim');
  let copy: { readonly status: ReportedStatus | null; readonly startCount: number; restore(): void } | undefined;

  return {
    description: `rollback on ${node}`,
    title: `replace the disk of ${node} with an earlier copy`,
    effects: [{ kind: 'faulty-disk', nodes: [node] }],
    ...hitting(cluster, [node]),

    inject: async () => {
      const status = await cluster.groups.whole.status(node, 'normal');
      copy = { status, startCount: cluster.startCount(node), restore: copyDisk(node) };
      return { evidence: [`${node}: disk copied`], effective: false, observed: {} };
    },

    heal: async () => {
      const status = await cluster.groups.whole.status(node, 'normal');
      const isSameFollower = status?.isLeader === false && status.term > 0 && status.term === copy?.status?.term;
      if (!isSameFollower || copy?.startCount !== cluster.startCount(node)) {
        return {
          evidence: [`${node}: spared, as it has not followed one leader throughout`],
          effective: false,
          unnoticed: true,
          observed: {},
        };
      }

      await cluster.kill(node);
      copy.restore();
      await sleep(cluster.clock, downtimeMs * cluster.timeScale);
      await cluster.restart(node);
      const [copied, reached] = [copy.status, status].map((known) => known?.lastIndex ?? known?.commitIndex ?? 0);
      return {
        evidence: [`${node}: restarted on a copy from entry ${copied}, after it had reported entry ${reached}`],
        effective: reached !== copied,
        effects: [
          { kind: 'restarted', nodes: [node], by: 'kill' },
          { kind: 'damaged', nodes: [node] },
        ],
        observed: { copied, reached },
      };
    },
  };
}
