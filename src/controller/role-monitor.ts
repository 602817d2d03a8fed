import { cancellableSleep } from '../base/ports/clock.ts';
import { type NodeRole, rolePollMs, roleTimeoutMs } from '../checker/health/fault-coverage.ts';
import { type Cluster, servingNodes } from '../cluster/cluster.ts';
import { nodeStatus } from '../cluster/status.ts';
import { type RecordOperation, recordNemesisOp } from './clients.ts';

/**
 * Polls each node twice per second to see whether it is the leader. Role changes are recorded as `node-role` operations for the report. This is not
 * needed for simulated nodes that write traces, because their roles can be read from the traces. Returns a function that stops the polling.
 */
export function watchRoles(cluster: Cluster, record: RecordOperation): () => Promise<void> {
  const sleeper = cancellableSleep(cluster.clock);
  const poll = async (node: string): Promise<void> => {
    let previous = '';
    while (!sleeper.isCancelled) {
      const status = await nodeStatus(cluster, node, roleTimeoutMs);
      const role = status === null ? 'silent' : status.isLeader ? 'leader' : 'follower';
      const value: NodeRole = { node, role, term: status === null || status.term === 0 ? null : status.term };
      const current = `${role} ${value.term}`;
      if (current !== previous && !sleeper.isCancelled) recordNemesisOp(record, 'node-role', { node }, value);
      previous = current;
      await sleeper.sleep(rolePollMs);
    }
  };
  const pollers = Promise.all(servingNodes(cluster).map(poll));
  return async () => {
    sleeper.cancel();
    await pollers;
  };
}
