// What nodes send to each other and keep in their logs: messages, client requests, members, entries
// and sessions. Section numbers refer to the Raft paper, or where stated to Ongaro's dissertation.
//
// The type `Message` is an RPC between nodes. In requests, entries and sessions, a *message* is
// instead a payload that the application broadcasts.

/** The message type for a given kind. */
export type MessageOf<Kind extends Message['kind']> = Message & { readonly kind: Kind };

export type Message =
  /**
   * A prevote request. `term` is the term in which the sender would start an election. Receivers do
   * not adopt this term.
   */
  | {
      readonly kind: 'request-prevote';
      readonly term: number;
      readonly lastLogIndex: number;
      readonly lastLogTerm: number;
    }
  /**
   * `term` is the request's term if the prevote is granted, and the responder's own term otherwise.
   */
  | { readonly kind: 'prevote'; readonly term: number; readonly granted: boolean }
  | {
      readonly kind: 'request-vote';
      readonly term: number;
      readonly lastLogIndex: number;
      readonly lastLogTerm: number;
      /**
       * Whether the leader requested this election. If so, nodes vote even if they are still
       * hearing from the leader (dissertation, section 3.10).
       */
      readonly transfer: boolean;
    }
  | { readonly kind: 'vote'; readonly term: number; readonly granted: boolean }
  | {
      readonly kind: 'append-entries';
      readonly term: number;
      readonly prevLogIndex: number;
      readonly prevLogTerm: number;
      readonly entries: readonly Entry[];
      readonly leaderCommit: number;
      /**
       * The number of the leader's latest heartbeat round. The follower echoes it, but only in a
       * response of the same term. A quorum of echoes confirms the leadership for pending reads.
       */
      readonly round: number;
    }
  /**
   * Tells a follower that the entries up to `commitIndex` are committed. It is sent only to a
   * follower that is known to have those entries, and gets no response.
   */
  | { readonly kind: 'commit'; readonly term: number; readonly commitIndex: number }
  /** The sender's log is durable and matches the leader's up to `matchIndex`. */
  | {
      readonly kind: 'append-accepted';
      readonly term: number;
      readonly matchIndex: number;
      readonly round: number;
      readonly applyLag: ApplyLag | null;
    }
  /**
   * The sender's log has no matching entry at `prevLogIndex`. The logs can match only up to
   * `hintIndex`, where the sender's entry has term `hintTerm` (fast backtracking, section 5.3).
   * Every log matches at index 0, so `prevLogIndex` 0 means instead that the request was from an
   * earlier term.
   */
  | {
      readonly kind: 'append-rejected';
      readonly term: number;
      readonly prevLogIndex: number;
      readonly hintIndex: number;
      readonly hintTerm: number;
      readonly round: number;
    }
  /** A snapshot chunk starting at byte `offset` (figure 13). */
  | {
      readonly kind: 'install-snapshot';
      readonly term: number;
      readonly snapshot: SnapshotMeta;
      readonly offset: number;
      readonly data: Uint8Array;
      readonly last: boolean;
      readonly round: number;
    }
  /**
   * Reports how many bytes of the snapshot the sender has received. An `append-accepted` message
   * follows once the snapshot is installed.
   */
  | {
      readonly kind: 'snapshot-ack';
      readonly term: number;
      readonly index: number;
      readonly received: number;
      readonly complete: boolean;
      readonly round: number;
    }
  /** Client requests that a follower forwards to the leader. */
  | { readonly kind: 'forward'; readonly term: number; readonly requests: readonly ClientRequest[] }
  /** The leader's responses to forwarded requests. */
  | { readonly kind: 'forward-responses'; readonly term: number; readonly responses: readonly ClientResponse[] }
  /** A read that a follower forwards to the leader. */
  | { readonly kind: 'forward-read'; readonly term: number; readonly requestId: number }
  /**
   * The index that the follower must apply before serving the read, or null if the sender is not
   * the leader.
   */
  | { readonly kind: 'read-index'; readonly term: number; readonly requestId: number; readonly index: number | null }
  /**
   * Tells the receiver to start an election immediately as part of a leadership transfer
   * (dissertation, section 3.10).
   */
  | { readonly kind: 'timeout-now'; readonly term: number };

/** How far a node's application is behind its commit index. Null stands for no lag. */
export interface ApplyLag {
  /** The number of committed messages that the application has yet to apply or restore. */
  readonly messages: number;
  /**
   * Whether the node wants no further entries, because its unapplied messages or its uncompacted
   * log have reached their size limit, or because it leads and its application is far behind.
   */
  readonly isFull: boolean;
  /** Whether some of the unapplied messages are in a snapshot that has yet to be restored. */
  readonly isRestoring: boolean;
}

/** A client request to the leader. */
export type Request =
  | {
      readonly type: 'broadcast';
      readonly payload: Uint8Array;
      readonly stamp: SessionStamp | null;
      /**
       * If set, only the leader of this term may append the message, and any other node rejects it.
       * Set for messages that are broadcast from `Raft.whileLeading`.
       */
      readonly leaderTerm?: number;
    }
  | { readonly type: 'open-session'; readonly limits: SessionLimits }
  /**
   * With `acceptsLag`, the transfer does not wait for the target's application to catch up. A
   * stopping leader sets it, because a slow successor is better than none.
   */
  | { readonly type: 'transfer-leadership'; readonly to: NodeId; readonly acceptsLag?: boolean }
  | {
      readonly type: 'change-membership';
      /** The future voters and learners. */
      readonly members: Configuration;
      /**
       * The commit index at which the client read the current members. The leader rejects the
       * request if its log has a later configuration. If null, there is no such precondition. It is
       * unrelated to ReadIndex reads.
       */
      readonly readIndex: number | null;
      /** Whether to go ahead without hearing from a majority of the future voters. */
      readonly force: boolean;
    };

export interface ClientRequest {
  readonly requestId: number;
  readonly request: Request;
}

export interface ClientResponse {
  readonly requestId: number;
  readonly reply: RequestReply;
}

/**
 * The result of a request.
 *
 * On success, `index` is the index of the request's log entry, and `position` is the position of
 * its message. A request that adds no entry, such as a read, gets the index of the latest entry
 * before it. Likewise, a request that delivers no message gets the position of the latest message
 * before it. `session` is the ID of the session that the request has opened, if any.
 *
 * On failure, `definite` means that the request did not and will never take effect.
 */
export type RequestReply =
  | { readonly ok: true; readonly index: number; readonly position: number; readonly session?: number }
  | { readonly ok: false; readonly code: RequestErrorCode; readonly definite: boolean };

export type RequestErrorCode =
  | 'no-leader'
  | 'not-leader'
  | 'leadership-lost'
  /**
   * The leader has too many bytes of uncommitted or unapplied entries, or this node's send queue to
   * the leader is full.
   */
  | 'overloaded'
  /** The message would wait too long to be applied. Its caller gets `overloaded` at once. */
  /** A leadership transfer is in progress (`transferring`) or has failed (`transfer-failed`). */
  | 'transferring'
  | 'transfer-failed'
  | 'not-a-voter'
  | 'change-in-progress'
  /**
   * A membership change was rejected because the leader has not yet committed an entry from its own
   * term. Until it has, an earlier leader's change may still be in progress without its knowledge.
   */
  | 'leader-too-new'
  /** Another membership change removed a member that this request was about to make a voter. */
  | 'change-replaced'
  | 'bad-membership'
  /** A new member did not catch up with the log, and remains a learner. */
  | 'not-caught-up'
  | 'membership-changed'
  | 'no-live-majority'
  /** The session was evicted to make room for others, or it never existed. */
  | 'session-expired'
  /**
   * The message is a retry of one whose response the client has already acknowledged. The session
   * no longer remembers its position, and does not deliver it again.
   */
  | 'already-acknowledged'
  /** The message arrived before its predecessor (`SessionStamp.after`). It can be sent again. */
  | 'out-of-order'
  /** A later message of the session has been delivered, so this one never will be. */
  | 'overtaken'
  /** The request has a `leaderTerm`, and this node is not the leader of that term. */
  | 'deposed';

/** A node's name, which is unique within its cluster. */
export type NodeId = string;

export interface Member {
  readonly id: NodeId;
  /** `host:port`. The protocol does not use it. */
  readonly address: string;
  readonly role: MemberRole;
}

/** Voters elect leaders and commit entries. Learners only receive the log. */
export type MemberRole =
  | 'voter'
  | 'learner'
  /**
   * Joint configurations only (section 6): counts toward the new voters, and becomes a voter
   * afterward.
   */
  | 'incoming'
  /** Joint configurations only: counts toward the old voters, and is removed afterward. */
  | 'outgoing'
  /** Joint configurations only: counts toward the old voters, and becomes a learner afterward. */
  | 'demoted';

/** All members, sorted by id. */
export type Configuration = readonly Member[];

/** A log entry. A leader begins its term with a no-op (section 8). */
export type Entry =
  /**
   * The first log entry (index 1). It has no effect, but carries a random ID that distinguishes
   * this log from other clusters' logs.
   */
  | { readonly kind: 'log-id'; readonly term: number; readonly logId: number }
  | { readonly kind: 'noop'; readonly term: number }
  | {
      readonly kind: 'message';
      readonly term: number;
      readonly payload: Uint8Array;
      readonly stamp: SessionStamp | null;
    }
  | { readonly kind: 'configuration'; readonly term: number; readonly configuration: Configuration }
  | { readonly kind: 'session'; readonly term: number; readonly limits: SessionLimits };

export function payloadBytesOf(entry: Entry): number {
  return entry.kind === 'message' ? entry.payload.length : 0;
}

/**
 * Identifies a message within a client session, so that it is delivered only once even if the
 * client resends it (dissertation, section 6.3).
 */
export interface SessionStamp {
  readonly session: number;
  /** The message's sequence number within its session, assigned by the client starting at 1. */
  readonly sequence: number;
  /**
   * The client has received the responses to all messages up to this sequence number and will not
   * resend them. The session can therefore forget their positions.
   */
  readonly acknowledged: number;
  /**
   * The sequence number that this message must follow, or 0 if there is none. If the field is
   * present, the message is also never delivered after one with a higher number.
   */
  readonly after?: number;
}

/**
 * How much the cluster remembers to recognize retries. The limits of the node that opens a session
 * go into the log, so nodes with different settings still deliver the same messages.
 */
export interface SessionLimits {
  /** Opening a session evicts the least recently used ones beyond this number. */
  readonly maxSessions: number;
  /**
   * The number of a session's latest messages that can be retried. A retry of an older one is
   * rejected with `already-acknowledged`.
   */
  readonly maxPendingMessages: number;
}

/** The state of a client's session. It is the same on all nodes. */
export interface SessionRecord {
  readonly id: number;
  /**
   * The index of the last entry that used the session. If there are too many sessions, the least
   * recently used one is evicted.
   */
  readonly lastUsed: number;
  readonly maxPendingMessages: number;
  readonly acknowledged: number;
  /**
   * The positions of the session's delivered messages whose sequence numbers are above
   * `acknowledged`.
   */
  readonly delivered: readonly { readonly sequence: number; readonly position: number }[];
}

/**
 * Metadata for a snapshot, which replaces the log up to `index`. It is stored alongside the
 * application state.
 */
export interface SnapshotMeta {
  readonly index: number;
  /** The term of the entry at `index`. */
  readonly term: number;
  /** The position of the last message that the snapshot contains. */
  readonly position: number;
  readonly configuration: Configuration;
  readonly sessions: readonly SessionRecord[];
}
