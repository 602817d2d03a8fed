import { cancellableSleep } from '../../base/ports/clock.ts';
import { type NodeRole, reachedOpName, rolePollMs, roleTimeoutMs } from '../../checker/health/fault-coverage.ts';
import { type Cluster, servingNodes } from '../../cluster/cluster.ts';
import { nodeStatus } from '../../cluster/status.ts';
import type { NodeStatus } from '../../system/definition.ts';
import { type RecordOperation, recordNemesisOp } from '../clients/clients.ts';
import type { StatusRules } from './status-rules.ts';

/**
 * A commit index is recorded once it has stood still for this many polls. Recording each change
 * would inflate the history.
 */
const stalledPolls = 4;

/**
 * Polls each node twice per second to see whether it is the leader. Role changes are recorded as
 * `node-role` operations for the report. This is not needed for simulated nodes that write traces,
 * because their roles can be read from the traces. `rules` gets every response. Returns a function
 * that stops the polling.
 */
export function watchRoles(cluster: Cluster, record: RecordOperation, rules: StatusRules | null): () => Promise<void> {
  const sleeper = cancellableSleep(cluster.clock);
  const observeSnapshots = watchSnapshots(record);
  const poll = async (node: string): Promise<void> => {
    let previous = '';
    let silences = 0;
    let stalls = 0;
    let [lastCommit, recordedCommit]: (number | null)[] = [];
    while (!sleeper.isCancelled) {
      const starts = cluster.startCount(node);
      const status = await nodeStatus(cluster, node, roleTimeoutMs);
      if (sleeper.isCancelled) {
        return;
      }
      // Only `boot` can tell a silent node from one that something inside its container has
      // restarted.
      if (status === null) {
        silences++;
      } else if (starts === cluster.startCount(node)) {
        rules?.add(status, `${starts} ${status.boot ?? silences}`, cluster.clock.nowNs());
      }
      const commitIndex = status?.commitIndex ?? null;
      stalls = commitIndex === lastCommit ? stalls + 1 : 0;
      lastCommit = commitIndex;
      const role = status === null ? 'silent' : status.isLeader ? 'leader' : 'follower';
      const value: NodeRole = { node, role, term: status === null || status.term === 0 ? null : status.term };
      const current = `${role} ${value.term}`;
      if (current !== previous || (rules !== null && stalls === stalledPolls && commitIndex !== recordedCommit)) {
        recordNemesisOp(
          record,
          'node-role',
          { node },
          rules === null || value.term === null ? value : { ...value, commitIndex },
        );
        recordedCommit = commitIndex;
      }
      previous = current;
      observeSnapshots(node, status);
      await sleeper.sleep(rolePollMs);
    }
  };
  const pollers = Promise.all(servingNodes(cluster).map(poll));
  return async () => {
    sleeper.cancel();
    await pollers;
  };
}

/**
 * Records what polls show of snapshots. A node caught up by one if its log ended before another
 * node's snapshot, and now it has one beyond that end.
 */
export function watchSnapshots(record: RecordOperation): (node: string, status: Partial<NodeStatus> | null) => void {
  const reached = new Set<string>();
  const behind = new Set<string>();
  const logEnds = new Map<string, number>();
  let latest = 0;
  const reach = (what: string): void => {
    if (!reached.has(what)) {
      recordNemesisOp(record, reachedOpName, null, what);
    }
    reached.add(what);
  };
  return (node, status) => {
    const { snapshotIndex, commitIndex, lastIndex = commitIndex } = status ?? {};
    if (snapshotIndex !== undefined && lastIndex !== undefined) {
      reach('snapshotIndex');
      if (snapshotIndex > 0) {
        reach('snapshot');
      }
      if (behind.delete(node) && snapshotIndex > (logEnds.get(node) ?? 0)) {
        reach('catch-up');
      }
      latest = Math.max(latest, snapshotIndex);
      logEnds.set(node, Math.max(lastIndex, snapshotIndex));
    }
    if ((logEnds.get(node) ?? latest) < latest) {
      behind.add(node);
    }
  };
}
