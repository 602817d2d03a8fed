import type { Configuration, Member, NodeId, Standing } from './messages.ts';
import type { State } from './state.ts';

/**
 * Configurations and their quorums. During joint consensus, elections and commits require separate majorities of the old and the new voters (section
 * 6).
 */

/** The last configuration in the log, committed or not. */
export function latestConfiguration(state: State): Configuration {
  return state.configurations.at(-1)?.configuration ?? [];
}

/** Whether the latest configuration is committed, meaning that no other leader can overwrite it. */
export function configurationCommitted(state: State): boolean {
  return state.configurations.length === 1;
}

/**
 * Returns the members that the latest configuration removes, or none once that configuration is committed. Until then, this node must stay connected
 * to them. One of them may be the leader that commits the configuration, or its vote may be needed in an election.
 */
export function leavingMembers({ configurations }: State): Configuration {
  const latest = configurations.at(-1)?.configuration ?? [];
  const leaving = new Map<NodeId, Member>();
  for (const { configuration } of configurations.slice(0, -1)) {
    for (const member of configuration) {
      if (!latest.some(({ id }) => id === member.id)) leaving.set(member.id, member);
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
  return configuration.filter(({ standing }) => standing !== 'learner').map(({ id }) => id);
}

export function isVoter(configuration: Configuration, id: NodeId): boolean {
  return configuration.some((member) => member.id === id && member.standing !== 'learner');
}

export function isJoint(configuration: Configuration): boolean {
  return configuration.some(({ standing }) => standing !== 'voter' && standing !== 'learner');
}

export function hasQuorum(configuration: Configuration, agrees: (id: NodeId) => boolean): boolean {
  return heldByQuorum(configuration, (id) => (agrees(id) ? 1 : 0)) === 1;
}

/**
 * Returns the highest value of `numberOf` that a majority of the voters has reached. For example, match indexes of 9, 7 and 4 give 7. In a joint
 * configuration, the old and the new voters are evaluated separately, and the lower result is returned. Returns 0 if there are no voters.
 */
export function heldByQuorum(configuration: Configuration, numberOf: (id: NodeId) => number): number {
  const byNewVoters = heldByMajority(configuration, ['voter', 'incoming'], numberOf);
  if (!isJoint(configuration)) return byNewVoters;
  return Math.min(byNewVoters, heldByMajority(configuration, ['voter', 'outgoing', 'demoted'], numberOf));
}

/**
 * Returns the highest value of `numberOf` that a majority of a group has reached, or 0 if the group is empty. The group consists of the members whose
 * standing, such as `voter` or `incoming`, is in `standings`.
 */
function heldByMajority(
  members: Configuration,
  standings: readonly Standing[],
  numberOf: (id: NodeId) => number,
): number {
  const numbers: number[] = [];
  for (const { id, standing } of members) if (standings.includes(standing)) numbers.push(numberOf(id));
  return numbers.sort((a, b) => b - a)[numbers.length >> 1] ?? 0;
}

/** Returns the joint configuration for moving from `current` to `target`. If the voters do not change, this is simply the target configuration. */
export function jointConfiguration(current: Configuration, target: Configuration): Configuration {
  const members: Member[] = [];
  for (const member of target) {
    const voted = isVoter(current, member.id);
    if (member.standing === 'voter') members.push(withStanding(member, voted ? 'voter' : 'incoming'));
    else members.push(withStanding(member, voted ? 'demoted' : 'learner'));
  }
  for (const member of current) {
    const stays = target.some(({ id }) => id === member.id);
    if (!stays && member.standing === 'voter') members.push(withStanding(member, 'outgoing'));
  }
  return sorted(members);
}

/** The configuration that follows a joint one. */
export function settledConfiguration(joint: Configuration): Configuration {
  const after: Record<Standing, Standing | null> = {
    voter: 'voter',
    learner: 'learner',
    incoming: 'voter',
    outgoing: null,
    demoted: 'learner',
  };
  return joint.flatMap((member) => {
    const standing = after[member.standing];
    return standing === null ? [] : [withStanding(member, standing)];
  });
}

/** Returns the current configuration with updated addresses and with future members added as learners, so that they receive the log. */
export function withLearners(current: Configuration, target: Configuration): Configuration {
  const known = current.map((member) => {
    const wanted = target.find(({ id }) => id === member.id);
    return wanted === undefined ? member : withStanding(wanted, member.standing);
  });
  const added = target
    .filter(({ id }) => !current.some((member) => member.id === id))
    .map((member) => withStanding(member, 'learner'));
  return sorted([...known, ...added]);
}

export function sameConfiguration(a: Configuration, b: Configuration): boolean {
  return (
    a.length === b.length &&
    a.every((member, at) => {
      const other = b[at];
      return member.id === other?.id && member.address === other.address && member.standing === other.standing;
    })
  );
}

/**
 * Whether this configuration is a valid target for a membership change. Names must be unique, every member must be a plain voter or learner, and
 * there must be at least one voter.
 */
export function isSettled(configuration: Configuration): boolean {
  const ids = new Set(configuration.map(({ id }) => id));
  return (
    ids.size === configuration.length && !isJoint(configuration) && configuration.some((m) => m.standing === 'voter')
  );
}

function withStanding({ id, address }: Member, standing: Standing): Member {
  return { id, address, standing };
}

export function sorted(members: readonly Member[]): Configuration {
  return [...members].sort((a, b) => (a.id < b.id ? -1 : a.id > b.id ? 1 : 0));
}
