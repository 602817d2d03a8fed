// The protocol's interface to its driver. Events go in, and effects come out. An effect that takes
// time reports back with an event: `persist` with `persisted`, and `set-timer` with `timeout`.

import type {
  ApplyLag,
  ClientRequest,
  Configuration,
  Entry,
  Message,
  NodeId,
  RequestReply,
  SnapshotMeta,
} from './messages.ts';
import type { LogStart, State } from './state.ts';

export type TimerName = 'election' | 'heartbeat';

/** An input to the protocol. `nowMs` is monotonic time. */
export type Event =
  | { readonly type: 'receive'; readonly from: NodeId; readonly message: Message; readonly nowMs: number }
  | { readonly type: 'timeout'; readonly timer: TimerName; readonly nowMs: number }
  /** The requests that this node's clients made during one event loop turn. */
  | { readonly type: 'request'; readonly requests: readonly ClientRequest[] }
  /** One of this node's clients requests a linearizable read. */
  | { readonly type: 'read'; readonly requestId: number; readonly nowMs: number }
  /** The clients have stopped waiting for these requests, which may still take effect. */
  | { readonly type: 'give-up'; readonly requestIds: readonly number[] }
  /** The transport dropped these forwarded requests, so they will never reach the leader. */
  | { readonly type: 'unsent'; readonly requestIds: readonly number[]; readonly code: 'no-leader' | 'overloaded' }
  /**
   * Messages to node `to` are waiting for bandwidth. Reported when a heartbeat is due, and before
   * forwarded requests time out.
   */
  | { readonly type: 'backlog'; readonly to: NodeId; readonly nowMs: number }
  /** All writes up to and including `write` are durable. */
  | { readonly type: 'persisted'; readonly write: number }
  /** Reports how far the application is now behind the commit index; null if it has caught up. */
  | { readonly type: 'apply-lag'; readonly applyLag: ApplyLag | null }
  /** The result of `read-log`. `slice` is null if the disk no longer has the entries. */
  | {
      readonly type: 'log-read';
      readonly to: NodeId;
      readonly prevLogIndex: number;
      readonly slice: LogSlice | null;
    }
  /** This snapshot is now durable. It came from either the local application or the leader. */
  | { readonly type: 'snapshot-stored'; readonly snapshot: SnapshotMeta; readonly origin: 'local' | 'leader' }
  /** The snapshot that was being sent to node `to` has been deleted locally. */
  | { readonly type: 'snapshot-deleted'; readonly to: NodeId };

/**
 * An update to the durable state. Its fields are applied in the order in which they are declared.
 */
export interface Write {
  /** This write's sequence number. Numbering restarts at 1 each time the node starts. */
  readonly write: number;
  readonly term: number;
  readonly votedFor: NodeId | null;
  /**
   * If not null, the log is cleared and restarts after this entry, which is covered by a stored
   * snapshot.
   */
  readonly restartAfter: LogStart | null;
  /** If not null, the entries at and after this index are deleted. */
  readonly truncateFrom: number | null;
  readonly entries: readonly Entry[];
}

/** Consecutive log entries, and the term of the entry before them. */
export interface LogSlice {
  readonly prevLogTerm: number;
  readonly entries: readonly Entry[];
}

/** A committed message for the application. */
export interface Delivery {
  readonly index: number;
  /** Counts only the application's messages, whereas `index` counts all log entries. */
  readonly position: number;
  readonly payload: Uint8Array;
  /** Whether the message belongs to a client session, whose retries may ask for its result. */
  readonly isInSession: boolean;
}

/**
 * An instruction from the protocol to the driver, which executes them in order. If an effect has
 * `afterWrite`, the driver first waits until all writes up to that sequence number are durable.
 */
export type Effect =
  | { readonly type: 'persist'; readonly write: Write }
  | { readonly type: 'send'; readonly to: NodeId; readonly message: Message; readonly afterWrite: number }
  | { readonly type: 'reply'; readonly requestId: number; readonly reply: RequestReply; readonly afterWrite: number }
  /** Deliver committed messages. They are final, even if they are not durable on this node yet. */
  | { readonly type: 'deliver'; readonly deliveries: readonly Delivery[] }
  /** Restore the application's state from this stored snapshot. */
  | { readonly type: 'restore'; readonly snapshot: SnapshotMeta }
  /**
   * Send the chunk of the stored snapshot that starts at `offset` in an `install-snapshot` message.
   */
  | {
      readonly type: 'send-snapshot';
      readonly to: NodeId;
      readonly term: number;
      readonly snapshot: SnapshotMeta;
      readonly offset: number;
      /** The number of the leader's latest heartbeat round, which the follower echoes. */
      readonly round: number;
    }
  /**
   * Store a snapshot chunk. Offset 0 starts a new snapshot. After the last chunk, the driver
   * reports `snapshot-stored`.
   */
  | {
      readonly type: 'store-snapshot';
      readonly snapshot: SnapshotMeta;
      readonly offset: number;
      readonly data: Uint8Array;
      readonly last: boolean;
    }
  /**
   * Read up to `maxEntries` entries after `prevLogIndex` for node `to`, and report `log-read`. The
   * log is committed and durable up to `stableIndex`; read no further. The effect may be ignored
   * while a read for the same node is in progress.
   */
  | {
      readonly type: 'read-log';
      readonly to: NodeId;
      readonly prevLogIndex: number;
      readonly maxEntries: number;
      readonly stableIndex: number;
    }
  /** The latest configuration has changed: connect to its members. */
  | { readonly type: 'configure'; readonly index: number; readonly configuration: Configuration }
  /**
   * Restart the timer. The driver randomizes the election timeout (section 5.2) and lengthens it
   * after failed elections.
   */
  | { readonly type: 'set-timer'; readonly timer: TimerName }
  | { readonly type: 'cancel-timer'; readonly timer: TimerName };

export interface Transition {
  readonly state: State;
  readonly effects: readonly Effect[];
}

/** The protocol as a pure function. It returns a new state without modifying the old one. */
export type Step = (state: State, event: Event) => Transition;
