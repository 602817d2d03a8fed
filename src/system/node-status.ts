/** A node's self-reported status. */
export interface NodeStatus {
  readonly isLeader: boolean;
  /**
   * Whether the node is asking for votes or pre-votes. Without it, most hard cases about elections
   * count only as tried.
   */
  readonly isCandidate?: boolean;
  /** The leader that the node follows, if it knows one. */
  readonly leader?: string | null;
  /**
   * The node's term, as in Raft. If two nodes both claim to be leader, the one with the higher term
   * takes precedence. A term must have at most one leader. If yours may have several, report a
   * number that orders them, such as `term * 100 + leaderId`.
   */
  readonly term?: number;
  /**
   * The index of the last log entry. If the cluster fails to recover after the faults, the
   * `no-recovery` anomaly uses this to explain why.
   */
  readonly lastIndex?: number;
  /**
   * The index of the last committed log entry. A node that stays behind the others causes the
   * anomaly `not-converged`.
   */
  readonly commitIndex?: number;
  /**
   * The index of the last log entry covered by a stored snapshot, or 0 if there is no snapshot. In
   * Docker, this is how the harness notices a new snapshot.
   */
  readonly snapshotIndex?: number;
  /**
   * A digest of the state that the node has applied. The anomaly `diverged` is reported if two
   * nodes have different digests at the same index, or stay at different indexes after the load has
   * stopped. `status` is called many times a second, so give a function if the digest is costly:
   * under load, the function is called at most once a second.
   */
  readonly applied?: AppliedState | (() => Promise<AppliedState>);
  /** On a leader, the index of the last log entry that each other member has acknowledged. */
  readonly matchIndexes?: Readonly<Record<string, number>> | null;
  /** A positive integer that rises with each start, such as a count or the start time. */
  readonly boot?: number;
  /**
   * The node's monotonic clock, in nanoseconds. Used as evidence that a clock fault took effect.
   */
  readonly nowNs?: number;
  /**
   * The node's wall clock, in milliseconds since the Unix epoch. Used as evidence that a clock
   * fault took effect.
   */
  readonly wallMs?: number;
  /**
   * The cluster's members according to this node. Nodes that have committed the same log must agree
   * on them. A follower may omit this field.
   */
  readonly members?: readonly SystemMember[];
  /** Whether the member list is committed. Defaults to true. */
  readonly membersCommitted?: boolean;
}

/**
 * The status of a node in a sharded system. A *group* is a set of machines that holds one part of
 * the data, and has at most one leader. A plain `NodeStatus` means that all nodes form one group.
 * Beside `groups`, only `boot`, `nowNs` and `wallMs` are allowed.
 */
export interface GroupedStatus extends Partial<NodeStatus> {
  /** The node's state in each group that it belongs to now, by the group's name. */
  readonly groups: Readonly<Record<string, GroupStatus>>;
}

/** A node's state in one group. */
export interface GroupStatus extends Omit<NodeStatus, 'isLeader' | 'boot' | 'nowNs' | 'wallMs'> {
  /** Omit it in a group that has no leader, and only needs a quorum. */
  readonly isLeader?: boolean;
  /** How many members must be healthy for the group to work. Defaults to a majority. */
  readonly quorum?: number;
  /** Whether a key, as clients get it, needs this group. By default, any key may. */
  readonly holds?: (key: string) => boolean;
}

/** A node's applied state. Both fields must be read at the same moment, from committed state. */
export interface AppliedState {
  /** How far the node has come, in a unit that all nodes share: a log index, or a revision. */
  readonly index: number;
  /** A hash of the state at that index. It must not cover what is local, such as file sizes. */
  readonly digest: string;
}

export interface SystemMember {
  readonly id: string;
  /** The address at which other members reach this one, if the system reports it. */
  readonly address?: string;
  /** The member's role in the cluster: `voter`, `learner` or a system-specific name. */
  readonly role: string;
}
