// Everything that one node knows: `State`, near the end of this file, and its parts. All of it is
// immutable. These inequalities always hold:
//
//   logStart.index <= commitIndex <= log.last
//                    durableIndex <= log.last
//
// The commit index may be ahead of the durable index, because a majority need not include this
// node. Only `DurableState` survives a crash.
//
// A leader numbers its heartbeats in *rounds*, and responses repeat the number. This tells the
// leader that a response was sent after that round began. Once per election timeout, the leader
// also runs a *quorum check*, which looks at which followers have responded.
//
// Figures and sections refer to the Raft paper, and "dissertation" to Diego Ongaro's.

import type { Log } from './log.ts';
import type { ApplyLag, Configuration, Entry, NodeId, SessionRecord, SnapshotMeta } from './messages.ts';
import type { Sequence } from './sequence.ts';

/** The protocol's settings. They do not change while the node is running. */
export interface ProtocolConfig {
  readonly id: NodeId;
  /**
   * The membership to use while the log contains no configuration. It is the same on all founding
   * members and empty on a joining node.
   */
  readonly initial: Configuration;
  /**
   * A random ID for the cluster's log, used only if this node writes the first log entry. If null,
   * that entry is a plain no-op.
   */
  readonly newLogId: number | null;
  /** The maximum number of entries in one message. */
  readonly maxEntriesPerMessage: number;
  /**
   * The maximum total size of the entries in one message. A single entry that exceeds the limit is
   * still sent.
   */
  readonly maxBytesPerMessage: number;
  /**
   * The maximum number of unacknowledged entry-carrying messages per follower. A message with an
   * oversized entry counts as several.
   */
  readonly maxInflightMessages: number;
  /**
   * The limit, in bytes, for a leader's entries that are uncommitted or not yet on its own disk.
   * Above it, the leader rejects new broadcasts.
   */
  readonly maxUncommittedBytes: number;
  /**
   * The initial chunk size for sending a snapshot to a follower, in bytes. Later chunks are larger.
   */
  readonly chunkBytes: number;
  /**
   * The number of log entries to keep in memory after a snapshot has covered them, for followers
   * that are slightly behind.
   */
  readonly keptEntries: number;
  /**
   * Whether a leader can read old entries back from its disk (the effect `read-log`). If not, a
   * follower gets a snapshot as soon as its next entry has left the leader's memory.
   */
  readonly readsLogFromDisk: boolean;
  /**
   * The approximate size limit, in bytes, for log entries kept in memory after a snapshot has
   * covered them.
   */
  readonly keptBytes: number;
  /**
   * Whether a node asks the others for a prevote before it starts an election (dissertation,
   * section 9.6).
   */
  readonly preVote: boolean;
  /**
   * Enables two related rules. A leader steps down when a quorum stops responding (dissertation,
   * section 6.2). A node ignores vote requests while it is hearing from a leader (dissertation,
   * section 4.2.3).
   */
  readonly checkQuorum: boolean;
  /** The shortest election timeout that any node uses. */
  readonly minElectionTimeoutMs: number;
  /**
   * How long a leader may serve reads after a quorum has responded (dissertation, section 6.4.1).
   * It is shorter than any election timeout by a margin that covers clock drift. If null, leases
   * are disabled and every read needs fresh responses from a quorum.
   */
  readonly leaseMs: number | null;
}

/** The leader's view of a follower's replication progress. */
export interface Progress {
  /** The index of the next entry to send (nextIndex, figure 2). */
  readonly next: number;
  /**
   * The index of the last entry that is known to be durable on the follower (matchIndex, figure 2).
   */
  readonly match: number;
  readonly mode: ReplicationMode;
  /**
   * The number of quorum checks since the follower's last response. The leader runs one check per
   * election timeout. The count stops at 2, at which point the follower is considered unresponsive.
   */
  readonly missedQuorumChecks: number;
  /** The commit index that the follower was last sent. */
  readonly sentCommitIndex: number;
  /** The latest heartbeat round that this follower has acknowledged. */
  readonly round: number;
  /**
   * How far the follower's state machine was behind its commit index at its last acknowledgement.
   * Null if it was not behind.
   */
  readonly applyLag: ApplyLag | null;
  readonly rollback: Rollback | null;
}

/**
 * A leader's evidence that a follower has lost acknowledged entries, for example because its disk
 * was restored from a backup. See rollback.ts.
 */
export interface Rollback {
  /**
   * `suspected` once the follower rejects entries that it had acknowledged. That rejection may be a
   * delayed old message, so the loss is `detected` only if it is repeated in a later round.
   */
  readonly stage: 'suspected' | 'detected';
  /** The follower had acknowledged the log up to this index before `round` began. */
  readonly match: number;
  /** Only responses to this heartbeat round, or to a later one, can end the current stage. */
  readonly round: number;
}

/** How a leader is currently sending its log to a follower. */
export type ReplicationMode =
  /**
   * The leader sends one message at a time to find the last entry that both logs share.
   * `awaitsResponse` is true while a message is outstanding.
   */
  | { readonly name: 'probe'; readonly awaitsResponse: boolean }
  /**
   * The leader pipelines entries without waiting for responses. `inflight` is the number of
   * unacknowledged messages.
   */
  | { readonly name: 'replicate'; readonly inflight: number }
  | SnapshotSending;

/**
 * The state of a snapshot transfer to a follower that needs entries the leader has already
 * compacted.
 */
export interface SnapshotSending {
  readonly name: 'snapshot';
  readonly snapshot: SnapshotMeta;
  /** The number of snapshot bytes that the follower has received. */
  readonly offset: number;
  /**
   * The number of heartbeats since a snapshot chunk was last sent or acknowledged. After several
   * heartbeats, the chunk counts as lost.
   */
  readonly idleHeartbeats: number;
}

/** The snapshot that this node is receiving from a leader. */
export interface SnapshotReceiving {
  /** The sender. Other nodes' snapshots at the same index may not be byte-identical. */
  readonly from: NodeId;
  readonly snapshot: SnapshotMeta;
  /** The number of snapshot bytes that this node has received. */
  readonly received: number;
  /** Whether the entire snapshot has been received. It may not be durable yet. */
  readonly complete: boolean;
}

/** A linearizable read that is waiting on the leader for a quorum to confirm its leadership. */
export interface PendingRead {
  readonly origin: NodeId;
  readonly requestId: number;
  /**
   * The index up to which the log must be applied before the read is served (readIndex,
   * dissertation, section 6.4).
   */
  readonly index: number;
  /** The heartbeat round that a quorum must acknowledge to confirm the read. */
  readonly round: number;
}

/** A confirmed read from a local client, waiting for this node to apply the log up to `index`. */
export interface WaitingRead {
  readonly requestId: number;
  readonly index: number;
}

/** A request whose entry at `index` is not committed yet. */
export interface PendingRequest {
  readonly index: number;
  /** The node whose client made the request. */
  readonly origin: NodeId;
  readonly requestId: number;
}

/** The client that made a request with no log entry of its own, such as a leadership transfer. */
export type Requester = Omit<PendingRequest, 'index'>;

/** A requested membership change. New voters must catch up on the log before they can vote. */
export interface MembershipChange {
  /** The clients that requested this change. */
  readonly requesters: readonly Requester[];
  readonly target: Configuration;
  /** Whether to skip `rollCall`, the check that a majority of the future voters is alive. */
  readonly force: boolean;
  /**
   * The future voters prove that they are alive by storing a new entry. `index` is that entry,
   * which a majority of them must store, and `checks` counts the quorum checks since it was
   * appended. Null until the new voters have caught up.
   */
  readonly rollCall: { readonly index: number; readonly checks: number } | null;
  /**
   * The log index of the change's final configuration, or null until it has been appended. The
   * change is complete once that configuration is committed.
   */
  readonly finalIndex: number | null;
  /**
   * The number of catch-up rounds that have begun (dissertation, section 4.2.1). They are unrelated
   * to heartbeat rounds. In each, the new voters receive the entries that were in the log when the
   * round began.
   */
  readonly rounds: number;
  /**
   * The last log index at the start of the current catch-up round. The round ends when all new
   * voters have reached this index.
   */
  readonly roundEnd: number;
  /**
   * The duration of the current catch-up round, counted in quorum checks (one per election
   * timeout). The count stops at 2. If the last allowed round reaches 2, the new voters are too
   * slow and the change is abandoned.
   */
  readonly checksInRound: number;
  /**
   * The number of consecutive quorum checks (one per election timeout) in which a lagging new voter
   * was unresponsive. The change is abandoned if this exceeds 10.
   */
  readonly unresponsiveChecks: number;
}

export type Role =
  | {
      readonly name: 'follower';
      readonly leader: NodeId | null;
      /**
       * The IDs of the unanswered requests and reads that this follower has forwarded to the
       * leader.
       */
      readonly forwarded: readonly number[];
      readonly receiving: SnapshotReceiving | null;
    }
  /** A pre-candidate asks the other nodes whether they would vote for it in the next term. */
  | { readonly name: 'pre-candidate'; readonly votes: readonly NodeId[]; readonly receiving: SnapshotReceiving | null }
  | {
      readonly name: 'candidate';
      readonly votes: readonly NodeId[];
      /**
       * The sequence number of the write that persists the candidate's vote for itself. The vote
       * counts once this write is durable.
       */
      readonly selfVoteWrite: number;
    }
  | {
      readonly name: 'leader';
      /**
       * The progress of each member, in the order of the latest configuration. The leader's own
       * element is unused.
       */
      readonly progress: readonly Progress[];
      readonly pending: Sequence<PendingRequest>;
      /**
       * The index of the no-op at the start of this leader's term. Once it is committed, the leader
       * knows which entries earlier leaders committed.
       */
      readonly termStart: number;
      /**
       * The number of the latest heartbeat round. Responses to a round confirm that this node is
       * still the leader.
       */
      readonly round: number;
      /** The latest heartbeat round that a quorum has acknowledged. */
      readonly confirmedRound: number;
      /** The time at which the latest heartbeat round began. */
      readonly roundStartMs: number;
      /**
       * The time at which the read lease expires. Until then, the leader serves reads without
       * contacting its followers. A leadership transfer gives up the lease: once the target has
       * been told to start an election, this stays null for the rest of the term.
       */
      readonly leaseUntilMs: number | null;
      readonly reads: readonly PendingRead[];
      /**
       * The leadership transfer in progress, if any. `timeoutNowSent` is true once the target has
       * been asked to start an election. With `acceptsLag`, the leader does not wait for the
       * target's state machine to catch up first.
       */
      readonly transfer:
        | (Requester & { readonly to: NodeId; readonly acceptsLag: boolean; readonly timeoutNowSent: boolean })
        | null;
      readonly change: MembershipChange | null;
    };

export type Follower = Extract<Role, { readonly name: 'follower' }>;
export type Leader = Extract<Role, { readonly name: 'leader' }>;

/** A disk write that is not yet known to be durable. */
export interface UnsyncedWrite {
  /** The write's sequence number. */
  readonly write: number;
  /**
   * The index of the last log entry at the time of this write. Once the write is durable, so is the
   * log up to this index. If the log is truncated in the meantime, the index is lowered to match.
   */
  readonly lastIndex: number;
}

/**
 * The entry just before the in-memory part of the log. It is covered by a snapshot. The index and
 * term are 0 if the entire log is in memory.
 */
export interface LogStart {
  readonly index: number;
  readonly term: number;
}

/** The result of applying the log up to the commit index. It is the same on all nodes. */
export interface AppliedState {
  /** The number of delivered messages. */
  readonly position: number;
  /** The open client sessions, sorted by ID. */
  readonly sessions: readonly SessionRecord[];
}

export interface State {
  readonly config: ProtocolConfig;
  readonly term: number;
  readonly votedFor: NodeId | null;
  /** The in-memory log entries, starting at index `logStart.index + 1`. */
  readonly log: Log;
  readonly logStart: LogStart;
  /** The newest stored snapshot. */
  readonly snapshot: SnapshotMeta | null;
  /**
   * The last committed configuration and all later ones. A node uses the latest one (section 6).
   */
  readonly configurations: readonly { readonly index: number; readonly configuration: Configuration }[];
  readonly commitIndex: number;
  readonly applied: AppliedState;
  /** How far this node's state machine is behind the commit index. Null if it is not behind. */
  readonly applyLag: ApplyLag | null;
  readonly role: Role;
  /**
   * The time of the last message from a leader. Null if there has been none, or if an election
   * timeout has elapsed since then.
   */
  readonly lastContactMs: number | null;
  /**
   * The sequence number of the last disk write. Numbering restarts at 1 each time the node starts.
   */
  readonly lastWrite: number;
  /** The sequence number of the last durable write. All earlier writes are durable too. */
  readonly durableWrite: number;
  /**
   * The sequence number of the write that persists the current term, or 0 if the term was read from
   * disk at startup.
   */
  readonly termWrite: number;
  readonly unsynced: readonly UnsyncedWrite[];
  /** The index of the last durable log entry. */
  readonly durableIndex: number;
  readonly waitingReads: readonly WaitingRead[];
  /**
   * Requests forwarded to the previous leader, which may still respond until `untilMs`. Null if
   * there are none. See `abandonForwarded`.
   */
  readonly draining: { readonly requestIds: readonly number[]; readonly untilMs: number } | null;
}

/** The state that survives a crash (figure 2, "persistent state"), including the last snapshot. */
export interface DurableState {
  readonly term: number;
  readonly votedFor: NodeId | null;
  readonly snapshot: SnapshotMeta | null;
  /** The log entries after the snapshot, or the entire log if there is no snapshot. */
  readonly entries: readonly Entry[];
}

/** Returns the leader known to this node, which may be the node itself. */
export function leaderOf({ role, config }: State): NodeId | null {
  if (role.name === 'leader') {
    return config.id;
  }
  return role.name === 'follower' ? role.leader : null;
}
