import { formatList } from '../../base/format.ts';
import { restoreMembership } from '../../cluster/membership.ts';
import type { Observation } from '../../history/settlement.ts';
import type { Run } from '../run-state.ts';

/**
 * A change of members that a fault requested may take effect long after the fault was healed, and a
 * node that it removes owes nothing. If the leader shows such a change, heals it again, and
 * resolves to the doubt that it casts on the last wait. Otherwise resolves to null, as it does if
 * the system cannot add the node again. A request explains only one removal.
 */
export async function undoLateRemoval({ cluster, faults, options }: Run): Promise<Partial<Observation> | null> {
  const members = faults.unconfirmed.size === 0 ? undefined : (await cluster.view.leaderStatus())?.members;
  const isVoter = (node: string) => members?.some(({ id, role }) => id === node && role === 'voter') ?? true;
  const removed = [...faults.unconfirmed].filter((node) => !isVoter(node));
  if (removed.length === 0 || !(await restoreMembership(cluster, options.recoveryTimeoutMs)).ok) {
    return null;
  }
  for (const node of removed) {
    faults.unconfirmed.delete(node);
  }
  return { excuse: 'unresponsive', doubt: `a fault's request removed ${formatList(removed)} only after the healing` };
}
