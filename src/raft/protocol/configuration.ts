// Configurations (lists of members) and their quorums. During joint consensus, elections and
// commits require separate majorities of the old and the new voters (section 6). One list holds
// both groups, which the roles tell apart. For example, replacing n3 with n4:
//
//                       n1     n2     n3        n4
//   withLearners        voter  voter  voter     learner
//   jointConfiguration  voter  voter  outgoing  incoming
//   finalConfiguration  voter  voter            voter
//
// An old voter that stays on as a learner has the role `demoted` in the joint configuration.
// `State.configurations` lists the last committed configuration, followed by any uncommitted ones.

import type { Configuration, Member, MemberRole, NodeId } from './messages.ts';
import type { State } from './state.ts';

/** The last configuration in the log, committed or not. */
export function latestConfiguration(state: State): Configuration {
  return state.configurations.at(-1)?.configuration ?? [];
}

/** Whether the latest configuration is committed, meaning that no other leader can overwrite it. */
export function isConfigurationCommitted(state: State): boolean {
  return state.configurations.length === 1;
}

/**
 * Returns the members that the latest configuration removes, or none once that configuration is
 * committed. Until then, this node must stay connected to them. One of them may be the leader that
 * commits the configuration, or its vote may be needed in an election.
 */
export function leavingMembers({ configurations }: State): Configuration {
  const latest = configurations.at(-1)?.configuration ?? [];
  const leaving = new Map<NodeId, Member>();
  for (const { configuration } of configurations.slice(0, -1)) {
    for (const member of configuration) {
      if (!latest.some(({ id }) => id === member.id)) {
        leaving.set(member.id, member);
      }
    }
  }
  return [...leaving.values()];
}

export function peersOf(state: State): NodeId[] {
  return latestConfiguration(state)
    .map((member) => member.id)
    .filter((id) => id !== state.config.id);
}

/** Returns all voters. In a joint configuration, this includes both old and new voters. */
export function votersOf(configuration: Configuration): NodeId[] {
  return configuration.filter(({ role }) => role !== 'learner').map(({ id }) => id);
}

export function isVoter(configuration: Configuration, id: NodeId): boolean {
  return configuration.some((member) => member.id === id && member.role !== 'learner');
}

export function isJoint(configuration: Configuration): boolean {
  return configuration.some(({ role }) => role !== 'voter' && role !== 'learner');
}

export function hasQuorum(configuration: Configuration, agrees: (id: NodeId) => boolean): boolean {
  return quorumValue(configuration, (id) => (agrees(id) ? 1 : 0)) === 1;
}

/**
 * Returns the highest value of `valueFor` that a majority of the voters has reached. For example,
 * match indexes of 9, 7 and 4 give 7. In a joint configuration, the old and the new voters are
 * evaluated separately, and the lower result is returned. Returns 0 if there are no voters.
 */
export function quorumValue(configuration: Configuration, valueFor: (id: NodeId) => number): number {
  const byNewVoters = majorityValue(configuration, ['voter', 'incoming'], valueFor);
  if (!isJoint(configuration)) {
    return byNewVoters;
  }
  return Math.min(byNewVoters, majorityValue(configuration, ['voter', 'outgoing', 'demoted'], valueFor));
}

/**
 * Returns the highest value of `valueFor` that a majority of a group has reached, or 0 if the group
 * is empty. The group consists of the members whose role, such as `voter` or `incoming`, is in
 * `roles`.
 */
function majorityValue(members: Configuration, roles: readonly MemberRole[], valueFor: (id: NodeId) => number): number {
  const values: number[] = [];
  for (const { id, role } of members) {
    if (roles.includes(role)) {
      values.push(valueFor(id));
    }
  }

  // In descending order, the middle value and those before it are the smallest majority.
  return values.sort((a, b) => b - a)[values.length >> 1] ?? 0;
}

/**
 * Returns the joint configuration for moving from `current` to `target`. If the voters do not
 * change, this is simply the target configuration.
 */
export function jointConfiguration(current: Configuration, target: Configuration): Configuration {
  const members: Member[] = [];
  for (const member of target) {
    const wasVoter = isVoter(current, member.id);
    if (member.role === 'voter') {
      members.push(withRole(member, wasVoter ? 'voter' : 'incoming'));
    } else {
      members.push(withRole(member, wasVoter ? 'demoted' : 'learner'));
    }
  }
  for (const member of current) {
    const isInTarget = target.some(({ id }) => id === member.id);
    if (!isInTarget && member.role === 'voter') {
      members.push(withRole(member, 'outgoing'));
    }
  }
  return sortById(members);
}

/** The configuration that follows a joint one. */
export function finalConfiguration(joint: Configuration): Configuration {
  const nextRole: Record<MemberRole, MemberRole | null> = {
    voter: 'voter',
    learner: 'learner',
    incoming: 'voter',
    outgoing: null,
    demoted: 'learner',
  };
  return joint.flatMap((member) => {
    const role = nextRole[member.role];
    return role === null ? [] : [withRole(member, role)];
  });
}

/**
 * Returns the current configuration with updated addresses and with future members added as
 * learners, so that they receive the log.
 */
export function withLearners(current: Configuration, target: Configuration): Configuration {
  const existing = current.map((member) => {
    const targetMember = target.find(({ id }) => id === member.id);
    return targetMember === undefined ? member : withRole(targetMember, member.role);
  });
  const added = target
    .filter(({ id }) => !current.some((member) => member.id === id))
    .map((member) => withRole(member, 'learner'));
  return sortById([...existing, ...added]);
}

export function sameConfiguration(a: Configuration, b: Configuration): boolean {
  return (
    a.length === b.length &&
    a.every((member, index) => {
      const other = b[index];
      return member.id === other?.id && member.address === other.address && member.role === other.role;
    })
  );
}

/**
 * Whether this configuration is a valid target for a membership change. Names must be unique, every
 * member must be a plain voter or learner, and there must be at least one voter.
 */
export function isValidTarget(configuration: Configuration): boolean {
  const ids = new Set(configuration.map(({ id }) => id));
  return ids.size === configuration.length && !isJoint(configuration) && configuration.some((m) => m.role === 'voter');
}

function withRole({ id, address }: Member, role: MemberRole): Member {
  return { id, address, role };
}

export function sortById(members: readonly Member[]): Configuration {
  return [...members].sort((a, b) => {
    if (a.id === b.id) {
      return 0;
    }
    return a.id < b.id ? -1 : 1;
  });
}
