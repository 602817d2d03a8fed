import { formatMember } from '../base/format.ts';

/**
 * A line in a node's `trace.jsonl` file. Each line is a JSON object. `time` is in nanoseconds, read
 * from the node's monotonic clock or the simulated clock.
 */
export interface TraceLine {
  readonly time: number;
  readonly node: string;
  /** The number of times this node has been started (1 on the first boot). */
  readonly boot: number;
}

/** The node has started. `wallMs` is its wall-clock time in milliseconds since the Unix epoch. */
export interface StartTrace extends TraceLine {
  readonly event: 'start';
  readonly members: readonly string[];
  readonly wallMs: number;
  /**
   * Whether a leader may serve reads under a lease. Present only if the trace records every
   * message.
   */
  readonly hasLeases?: boolean;
}

/**
 * The role, term or known leader has changed. The line contains the current values of all three.
 */
export interface RoleTrace extends TraceLine {
  readonly event: 'role';
  readonly role: 'follower' | 'pre-candidate' | 'candidate' | 'leader';
  readonly term: number;
  readonly leader: string | null;
}

/** The commit index has changed. */
export interface CommitTrace extends TraceLine {
  readonly event: 'commit';
  readonly term: number;
  readonly commitIndex: number;
  /** The number of client messages (broadcasts) delivered up to the commit index. */
  readonly position?: number;
}

/**
 * A Raft message between nodes was sent, received, or dropped before sending. `id` is unique within
 * a run and is the same for sender and receiver. `index` is the log index that the message refers
 * to, if any.
 */
export interface MessageTrace extends TraceLine {
  readonly event: 'send' | 'receive' | 'drop';
  readonly id: string;
  readonly from: string;
  readonly to: string;
  readonly kind: string;
  readonly term: number;
  readonly index: number | null;
  /**
   * The number of log entries in the message, the last of which is at `index`. Absent if there are
   * none.
   */
  readonly entries?: number;
  /** Whether the vote was granted. */
  readonly granted?: boolean;
  /** In a request for a vote, the term of the candidate's last entry. */
  readonly lastTerm?: number;
  /** Links a forwarded read to its response. */
  readonly requestId?: number;
}

/**
 * The state that the node recovered from disk at startup. `index` and `lastTerm` identify the last
 * log entry. `snapshot` is the last index covered by the snapshot, or 0 if there is no snapshot.
 */
export interface RecoveredTrace extends TraceLine {
  readonly event: 'recovered';
  readonly term: number;
  readonly votedFor: string | null;
  readonly index: number;
  readonly lastTerm: number;
  readonly snapshot: number;
  /**
   * The log's terms as (index, term) pairs: one for the entry just before the start of the log, and
   * one for each change of term.
   */
  readonly terms: readonly (readonly [number, number])[];
  /**
   * The last committed configuration (list of members) and all later ones in the log, each with its
   * log index.
   */
  readonly configurations: readonly { readonly index: number; readonly members: readonly TracedMember[] }[];
}

export interface TracedMember {
  readonly id: string;
  readonly role: string;
}

/** Entries were appended to the log, starting at `index`. */
export interface AppendTrace extends TraceLine {
  readonly event: 'append';
  readonly index: number;
  readonly entries: readonly TracedEntry[];
}

/**
 * A log entry in a trace. `summary` is a prefix of the client's command or, for other entries, the
 * entry kind. Configuration entries also have `members`.
 */
export interface TracedEntry {
  readonly term: number;
  readonly summary: string;
  readonly members?: readonly TracedMember[];
}

/** The entries after `index` were removed because they conflict with the leader's log. */
export interface TruncateTrace extends TraceLine {
  readonly event: 'truncate';
  readonly index: number;
}

/** The log is stored on disk up to `index`. */
export interface DurableTrace extends TraceLine {
  readonly event: 'durable';
  readonly index: number;
}

/**
 * A snapshot was stored. `installed` means that the leader sent it because this node was behind.
 */
export interface SnapshotTrace extends TraceLine {
  readonly event: 'snapshot';
  readonly index: number;
  readonly installed: boolean;
  /** The term of the last entry in the snapshot, and the members at that point. */
  readonly term: number;
  readonly members: readonly TracedMember[];
  /** The number of client messages (broadcasts) that the snapshot covers. */
  readonly position?: number;
}

/** The node has switched to a new configuration, which may not be committed yet. */
export interface MembersTrace extends TraceLine {
  readonly event: 'members';
  readonly members: readonly TracedMember[];
}

/**
 * A linearizable read has arrived at a leader (`index` is null), or is served at the log entry
 * `index`.
 */
interface ReadTrace extends TraceLine {
  readonly event: 'read';
  readonly id: string | number;
  readonly index: number | null;
  /** Whether the leader relies on a lease instead of a round of heartbeats. */
  readonly lease?: boolean;
}

export type TraceEvent =
  | ReadTrace
  | StartTrace
  | RecoveredTrace
  | RoleTrace
  | AppendTrace
  | TruncateTrace
  | DurableTrace
  | CommitTrace
  | MessageTrace
  | SnapshotTrace
  | MembersTrace;

/** Formats a member list, such as `n1, n2, n3 (learner)`. */
export function formatTracedMembers(members: readonly TracedMember[]): string {
  return members.map(formatMember).join(', ');
}

/** Formats members so that their order makes no difference. */
export function formatMemberSet(members: readonly TracedMember[]): string {
  return members.map(formatMember).sort().join(', ');
}
