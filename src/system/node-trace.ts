/** A bounded-size summary of a node's trace. Times are in nanoseconds on the node's own clock. */
export interface NodeTrace {
  readonly node: string;
  readonly lines: number;
  /**
   * The number of lines that could not be parsed, for example because the node was killed while
   * writing.
   */
  readonly malformedLines: number;
  /**
   * The time after which the trace is incomplete because it grew too long. Null if the trace is
   * complete.
   */
  readonly truncatedAt: number | null;
  readonly boots: readonly Boot[];
  readonly roles: readonly RoleChange[];
  /** The commit index over time. Some values are omitted, but every decrease is kept. */
  readonly commits: readonly CommitPoint[];
  readonly gaps: readonly TraceGap[];
  readonly milestones: readonly Milestone[];
  /** The numbers of messages that the node sent, received, and dropped before sending. */
  readonly sent: number;
  readonly received: number;
  readonly dropped: number;
}

/** One lifetime of the node's process: its number, and the times of its first and last lines. */
interface Boot {
  readonly boot: number;
  readonly firstTime: number;
  readonly lastTime: number;
}

export interface RoleChange {
  readonly time: number;
  readonly boot: number;
  readonly role: 'follower' | 'pre-candidate' | 'candidate' | 'leader';
  /** The node's term. Null if the node has just started and has not yet reported its term. */
  readonly term: number | null;
}

export interface CommitPoint {
  readonly time: number;
  readonly commitIndex: number;
}

/**
 * A notable event on a node: storing a snapshot (`snapshot`), installing a snapshot from the leader
 * (`installed`) or a membership change (`members`).
 */
export interface Milestone {
  readonly time: number;
  readonly kind: 'snapshot' | 'installed' | 'members';
  /** For a snapshot, the index of its last entry. For a membership change, the members. */
  readonly detail: string;
  /** For a membership change, whether the node itself is among the members. */
  readonly isMember?: boolean;
}

/**
 * A period with no trace lines. The node may have been stopped or paused. If the trace does not
 * record messages, the node may also just have been idle.
 */
export interface TraceGap {
  readonly from: number;
  readonly to: number;
  readonly restarted: boolean;
}
