import type { StalledDiskCall } from './driver/disk-watchdog.ts';
import { finalConfiguration, isJoint, latestConfiguration } from './protocol/configuration.ts';
import type { Configuration, MemberRole, NodeId } from './protocol/messages.ts';
import { leaderOf, type Progress, type Role, type State } from './protocol/state.ts';

/**
 * A node's status. If the node is partitioned from the others, its view of the cluster may be
 * stale.
 */
export interface RaftStatus {
  readonly self: NodeId;
  /** Whether another member has told this node that it was removed. */
  readonly isRemoved: boolean;
  /** The number of times this node has started, including this time. */
  readonly boot: number;
  /**
   * The random ID of the cluster's log, which is the same on all members. Null until this node has
   * committed an entry.
   */
  readonly logId: number | null;
  readonly role: Role['name'];
  readonly term: number;
  /** The leader, as far as this node knows. */
  readonly leader: NodeId | null;
  /**
   * The index of the last log entry, committed or not. An index counts all entries, whereas a
   * position counts only the messages that the application has broadcast.
   */
  readonly lastIndex: number;
  /**
   * The index of the last durable entry. If it keeps lagging behind `lastIndex`, the disk is slow
   * or hung.
   */
  readonly durableIndex: number;
  /**
   * The oldest disk call in progress if it has been running for at least 5 seconds, otherwise null.
   */
  readonly stalledDiskCall: StalledDiskCall | null;
  /** The index of the last entry that this node knows to be committed. */
  readonly commitIndex: number;
  /** The position (see `lastIndex`) of the last message that this node has applied. */
  readonly position: number;
  /** The last index covered by the stored snapshot, or 0 if there is no snapshot. */
  readonly snapshotIndex: number;
  /** The position of the last message in the stored snapshot. A restart continues from there. */
  readonly snapshotPosition: number;
  /**
   * The members of the latest configuration in this node's log. A configuration takes effect even
   * before it is committed.
   */
  readonly members: Configuration;
  /**
   * The `clientAddress` of each member, keyed by name. A member announces its address when it
   * connects to this node, so members that have not connected or have no such address are missing.
   * The leader connects to every member.
   */
  readonly clientAddresses: Readonly<Record<NodeId, string>>;
  /**
   * Whether this node knows that the configuration in `members` is committed. If not, another
   * leader may still overwrite it.
   */
  readonly membersAreCommitted: boolean;
  /** The membership change in progress, or null if this node knows of none. */
  readonly change: ChangeStatus | null;
  /** The target of this node's leadership transfer, or null if no transfer is in progress. */
  readonly transferringTo: NodeId | null;
  /**
   * On the leader, the status of every other member, in `members` order. Null on all other nodes.
   */
  readonly followers: readonly FollowerStatus[] | null;
}

export interface ChangeStatus {
  /**
   * The stage of the membership change:
   * - `catching-up`: the new voters are catching up on the log. Elections and commits need only a
   *   majority of the old voters.
   * - `joint`: elections and commits need separate majorities of the old and the new voters.
   * - `settling`: a majority of the new voters is enough, but the final configuration is not
   *   committed yet.
   *
   * Only the leader that received the request reports `catching-up` and `settling`.
   */
  readonly stage: 'catching-up' | 'joint' | 'settling';
  /** The membership once the change is complete. */
  readonly target: Configuration;
}

export interface FollowerStatus {
  readonly id: NodeId;
  readonly role: MemberRole;
  /**
   * Whether the follower has responded within roughly the last election timeout. A new leader
   * initially reports true for every follower.
   */
  readonly isActive: boolean;
  /** Whether the leader is connected to the follower. This shows a crash sooner than `isActive`. */
  readonly isConnected: boolean;
  /**
   * The index of the last entry known to be durable on the follower, or 0 if nothing is known yet.
   */
  readonly match: number;
  /** The number of committed messages that the follower had yet to apply at its last response. */
  readonly unapplied: number;
  /** How far the follower's state is behind: the entries after `match`, plus `unapplied`. */
  readonly lag: number;
  /**
   * The snapshot that the follower is receiving, or null if there is none. A snapshot is sent when
   * the leader has already compacted the entries that the follower needs.
   */
  readonly snapshot: { readonly index: number; readonly receivedBytes: number } | null;
}

/** The fields of `RaftStatus` that are not part of the protocol's state. */
type StatusContext = Pick<RaftStatus, 'boot' | 'logId' | 'isRemoved' | 'stalledDiskCall' | 'position'> & {
  readonly isConnected: (member: NodeId) => boolean;
  readonly clientAddressOf: (member: NodeId) => string | null;
};

/**
 * Builds a node's status. `state.configurations` holds the last committed configuration and all
 * later ones, so it has one item exactly if the latest configuration is committed.
 */
export function statusOf(state: State, { clientAddressOf, isConnected, ...context }: StatusContext): RaftStatus {
  const { config, role, term, log, commitIndex, snapshot, configurations } = state;
  const clientAddresses = latestConfiguration(state).flatMap(({ id }) => {
    const address = clientAddressOf(id);
    return address === null ? [] : [[id, address]];
  });

  return {
    self: config.id,
    role: role.name,
    term,
    leader: leaderOf(state),
    lastIndex: log.last,
    durableIndex: state.durableIndex,
    commitIndex,
    snapshotIndex: snapshot?.index ?? 0,
    snapshotPosition: snapshot?.position ?? 0,
    members: copyMembers(latestConfiguration(state)),
    clientAddresses: Object.fromEntries(clientAddresses),
    membersAreCommitted: configurations.length === 1,
    change: changeStatus(state),
    transferringTo: role.name === 'leader' ? (role.transfer?.to ?? null) : null,
    followers: role.name === 'leader' ? followerStatuses(state, role.progress, isConnected) : null,
    // Keep this spread last. If the object literal began with it, V8 would create a new hidden
    // class for every status object, which is slow.
    ...context,
  };
}

/** Copies the members, so that a caller cannot modify the list that decides quorums. */
function copyMembers(members: Configuration): Configuration {
  return members.map((member) => ({ ...member }));
}

function changeStatus(state: State): ChangeStatus | null {
  const latest = latestConfiguration(state);
  if (isJoint(latest)) {
    return { stage: 'joint', target: copyMembers(finalConfiguration(latest)) };
  }
  const change = state.role.name === 'leader' ? state.role.change : null;
  if (change === null) {
    return null;
  }
  return { stage: change.finalIndex === null ? 'catching-up' : 'settling', target: copyMembers(change.target) };
}

/**
 * `missedQuorumChecks` counts the leader's quorum checks, one per election timeout, since a
 * follower last responded. At 2, the follower has been silent for at least a whole timeout.
 */
function followerStatuses(
  state: State,
  progress: readonly Progress[],
  isConnected: StatusContext['isConnected'],
): FollowerStatus[] {
  return latestConfiguration(state).flatMap(({ id, role }, index) => {
    const follower = progress[index];
    if (id === state.config.id || follower === undefined) {
      return [];
    }
    const { match, missedQuorumChecks, mode, applyLag } = follower;
    const unapplied = applyLag?.messages ?? 0;
    const snapshot = mode.name === 'snapshot' ? { index: mode.snapshot.index, receivedBytes: mode.offset } : null;
    return [
      {
        id,
        role,
        isActive: missedQuorumChecks < 2,
        isConnected: isConnected(id),
        match,
        unapplied,
        lag: state.log.last - match + unapplied,
        snapshot,
      },
    ];
  });
}

/**
 * Chooses a successor for a leader that is stopping: the responsive voter with the least lag.
 * Returns null if no voter is responsive. An `incoming` member is a new voter in a joint
 * configuration.
 */
export function pickTransferTarget(followers: readonly FollowerStatus[]): NodeId | null {
  let best: FollowerStatus | null = null;
  for (const follower of followers) {
    const isEligible = follower.isActive && (follower.role === 'voter' || follower.role === 'incoming');
    if (isEligible && (best === null || follower.lag < best.lag)) {
      best = follower;
    }
  }
  return best?.id ?? null;
}
