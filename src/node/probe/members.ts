// Implements `POST /members`. Like an operator's script, it compares the requested members with
// those that this node knows, which may be stale. If one member differs, it adds, removes, promotes
// or demotes that member. Otherwise it replaces the whole configuration.

import type { Membership } from '../../raft/config.ts';
import { checkMembership } from '../../raft/config-validation.ts';
import { RaftError } from '../../raft/errors.ts';
import { toConfiguration } from '../../raft/member.ts';
import { finalConfiguration, sameConfiguration } from '../../raft/protocol/configuration.ts';
import type { Configuration, NodeId } from '../../raft/protocol/messages.ts';
import type { MembershipCall, ProbeContext, ProbeRoute } from './context.ts';
import { okResponse } from './responses.ts';

/** Responds once the cluster has the requested members. */
export const changeMembers: ProbeRoute = async (context, { body }) => {
  const { raft, adminTimeoutMs: timeoutMs } = context;
  const members = checkMembership((body ?? {}) as Membership);
  const { self, members: expected } = raft.status();
  const seen = finalConfiguration(expected);
  const target = toConfiguration(members);
  const member = onlyDifference(seen, target);
  const call = { seen, target, member };

  const onEnd = context.onMembershipCall?.(call);
  try {
    await (member === null
      ? raft.changeMembership(members, { expected, timeoutMs })
      : changeOne(context, member, call));
  } catch (error) {
    onEnd?.(error instanceof RaftError && error.definite ? 'fail' : 'info');
    throw error;
  }
  onEnd?.('ok');

  // If this node's view of the other members was stale, changing one member has not produced the
  // requested configuration. So catch up with a linearizable read, and compare.
  if (member !== null && target.some(({ id }) => id === self)) {
    await raft.read({ timeoutMs }).catch((error: RaftError) => Promise.reject(error.toIndefinite()));
    if (!sameConfiguration(raft.status().members, target)) {
      throw new RaftError('membership-changed', `${member} was changed, but so were other members`, false);
    }
  }
  return okResponse(members);
};

function changeOne({ raft, adminTimeoutMs: timeoutMs }: ProbeContext, id: NodeId, { seen, target }: MembershipCall) {
  const wanted = target.find((member) => member.id === id);
  if (wanted === undefined) {
    return raft.removeMember(id, { timeoutMs });
  }
  const role = wanted.role === 'learner' ? 'learner' : 'voter';
  if (!seen.some((member) => member.id === id)) {
    return raft.addMember(id, wanted.address, { role, timeoutMs });
  }
  return role === 'voter' ? raft.promoteMember(id, { timeoutMs }) : raft.demoteMember(id, { timeoutMs });
}

/** Returns the member that joins, leaves or changes its role, if nothing else differs. */
function onlyDifference(seen: Configuration, target: Configuration): NodeId | null {
  const hasMoved = seen.some(({ id, address }) => target.some((other) => other.id === id && other.address !== address));
  const [first = null, ...others] = differingMembers(seen, target);
  return hasMoved || others.length > 0 ? null : first;
}

/** Returns the nodes that only one configuration has, or that have another role in each. */
export function differingMembers(a: Configuration, b: Configuration): NodeId[] {
  const roleIn = (members: Configuration, id: NodeId) => members.find((member) => member.id === id)?.role;
  const ids = new Set([...a, ...b].map(({ id }) => id));
  return [...ids].filter((id) => roleIn(a, id) !== roleIn(b, id));
}
