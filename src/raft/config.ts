import type { ChaosError } from '../base/errors.ts';
import type { TlsOptions } from '../base/ports/network.ts';
import type { Timing } from './driver/timers.ts';
import type { NoticeCode } from './notices.ts';
import type { NodeId, SessionLimits, SessionStamp } from './protocol/messages.ts';
import type { StateMachine } from './state-machine.ts';

export interface RaftConfig<Result = unknown> {
  /**
   * The cluster's initial members, as either a list of `host:port` addresses or an object that maps
   * names to addresses. All initial members must list the same names, or they reject each other's
   * connections. A node with `join` set only needs to list itself. The names are persisted on first
   * start, so changing them here later has no effect. A new cluster forms once all of them have
   * started.
   */
  readonly peers: readonly string[] | Readonly<Record<NodeId, string>>;
  /** This node's name in `peers`, or its address if `peers` is a list of addresses. */
  readonly self: NodeId;
  /**
   * The directory for the log and snapshots. It is created if it does not exist. It belongs to this
   * node permanently, and only one process can use it at a time.
   */
  readonly path: string;
  /**
   * The timeouts, by default 300 to 600 ms for elections and 75 ms for heartbeats. They may differ
   * between nodes, except for the minimum election timeout if `leaseClockDrift` is set.
   */
  readonly params?: Partial<Timing>;
  /**
   * The cluster name, `raft` by default. Must be the same on all nodes. Connections from other
   * clusters are rejected.
   */
  readonly clusterId?: string;
  /** The `host:port` address to listen on, if it differs from the address that peers connect to. */
  readonly listen?: string;
  /**
   * The address at which clients can reach the application on this node, such as
   * `http://10.0.0.1:8080`. Other nodes report it in `status`, which lets them redirect clients to
   * the leader, for example. At most 255 characters.
   */
  readonly clientAddress?: string;
  /**
   * Whether this node is joining an existing cluster. To add it, call `addMember` on one of
   * the cluster's nodes.
   */
  readonly join?: boolean;
  /**
   * The initial members that a new cluster does not wait for. With this, you vouch that they have
   * never been part of it. Set it on the nodes that start without them, which must be a majority.
   * Omit it once the cluster has formed, or nodes that lose their directories can form a second
   * one.
   */
  readonly assumeNew?: readonly NodeId[];
  /**
   * The state machine that applies messages. If omitted, read messages from `deliveries` instead;
   * in that case, there are no snapshots, and the whole log stays in memory and on disk.
   */
  readonly stateMachine?: StateMachine<Result> | undefined;
  /**
   * Controls when the log is compacted into a snapshot and how much of it stays in memory. Defaults
   * to a snapshot every 50,000 entries, after which the last 5,000 entries stay in memory. Set to
   * null to leave snapshots to `Raft.snapshot`. Anything else requires a `stateMachine`.
   */
  readonly compaction?: Compaction | null;
  /**
   * The limits for the client sessions that this node opens. A session ensures that a retried
   * message is delivered only once. The default is 1,000 sessions with 100 pending messages each.
   * The limits may differ between nodes, and may change at a restart. Every snapshot lists the
   * sessions, so `maxSessions * (maxPendingMessages + 2)` must be at most 250,000.
   */
  readonly sessions?: Partial<SessionLimits>;
  /** The default request timeout in milliseconds. Defaults to 10 seconds. */
  readonly requestTimeoutMs?: number;
  /**
   * A random string of at least 32 characters, such as the output of `openssl rand -hex 32`. Must
   * be the same on all nodes. Peers use it as a TLS pre-shared key, to authenticate each other and
   * encrypt their traffic. With neither this nor `tls`, the node listens only on loopback, unless
   * `allowUnauthenticated` is set.
   */
  readonly secret?: string;
  /**
   * Enables mutual TLS between peers. Each node's certificate must contain the node's name. If this
   * is a function, it is called every 10 seconds so that renewed certificates take effect without a
   * restart. The function may read files, but must return promptly.
   */
  readonly tls?: TlsOptions | (() => TlsOptions);
  /**
   * Lets the node listen beyond loopback with neither `secret` nor `tls`. Anyone who can reach its
   * port can then read and change the log. Defaults to false, so such an address is refused with
   * `bad-config`: an IP address by the constructor, and a host name by `start`, which resolves it.
   */
  readonly allowUnauthenticated?: boolean;
  /**
   * Enables lease reads, which the leader serves without contacting other nodes. The value is the
   * maximum difference in clock rate between any two nodes, such as 0.1 for 10%. A node with lease
   * reads rejects peers that have them disabled, or that have a different minimum election timeout.
   *
   * Lease reads are safe only if that bound holds and a node's clock keeps running while its
   * process is paused. The default, null, disables leases, so reads are linearizable regardless of
   * clock behavior.
   */
  readonly leaseClockDrift?: number | null;
  /**
   * The seed for randomized election timeouts, as an unsigned 32-bit integer. Use it to make tests
   * reproducible. Nodes may share a seed, because each mixes in its name and boot count.
   */
  readonly seed?: number;
  /**
   * Receives notices for operators, such as a rejected peer connection. `message` is a
   * human-readable message. Base alerts on `notice.code`, which is stable across versions, rather
   * than on that text. If this callback is not set, serious notices are emitted as Node.js process
   * warnings.
   */
  readonly onNotice?: (message: string, notice: Notice) => void;
  /**
   * Called when the node has stopped because its disk failed, an invariant was violated or the
   * state machine threw. The error has a `code` and a `remedy`. If this callback is not set, a
   * process warning is emitted instead. A warning is also emitted if any callback throws.
   */
  readonly onFailure?: (error: ChaosError) => void;
  /**
   * Called shortly after this node sees a new leader or term. The leader is null if this node does
   * not know of one.
   */
  readonly onLeaderChange?: (change: LeaderChange) => void;
}

/** Controls when a node takes a snapshot and how many log entries it keeps in memory afterward. */
export interface Compaction {
  /** The number of log entries after which a node takes a snapshot. */
  readonly snapshotEvery: number;
  /**
   * The size of the log, in bytes, that triggers a snapshot even if there are only a few entries.
   * An entry counts as its message plus 64 bytes. Defaults to 64 MiB.
   */
  readonly snapshotBytes?: number;
  /**
   * The number of entries to keep in memory after a snapshot has covered them, for followers that
   * are slightly behind. A responsive follower that is further behind is served from disk.
   */
  readonly keptEntries: number;
  /**
   * The maximum total size of the entries kept in memory, in bytes. Defaults to 64 MiB.
   */
  readonly keptBytes?: number;
}

/** A snapshot every 50,000 entries, of which 5,000 stay in memory. */
export const defaultCompaction: Compaction = { snapshotEvery: 50_000, keptEntries: 5_000 };

export interface Notice {
  /** The kind of notice. Codes are stable across versions. */
  readonly code: NoticeCode;
  /**
   * The number of events that this notice covers. Frequent events of the same kind are coalesced.
   */
  readonly count: number;
  /** With `job-failed`, what the job threw. */
  readonly cause?: unknown;
}

export interface LeaderChange {
  readonly term: number;
  readonly leader: NodeId | null;
}

/**
 * The members' names and addresses. `voters` elect leaders and commit messages; `learners` only
 * receive the log.
 */
export interface Membership {
  readonly voters: Readonly<Record<NodeId, string>>;
  readonly learners?: Readonly<Record<NodeId, string>>;
}

/** The options of every call that waits for the cluster. */
export interface CallOptions {
  /** Defaults to `requestTimeoutMs`. */
  readonly timeoutMs?: number | undefined;
  /**
   * Ends the call as a timeout would, but with the code `aborted` and the signal's reason as the
   * `cause`. The call may still take effect, unless the error's `definite` property is true.
   */
  readonly signal?: AbortSignal | undefined;
}

export interface BroadcastOptions extends CallOptions {
  /**
   * The session ID and sequence number by which the cluster recognizes a retry of this message, for
   * clients that manage their own sessions. See `Raft.broadcast`.
   */
  readonly stamp?: SessionStamp | undefined;
}

/** The options of all membership changes. The timeout includes a new voter's time to catch up. */
export interface ChangeOptions extends CallOptions {
  /**
   * Whether to go ahead even if no majority of the future voters responds. The cluster is then
   * unavailable until one does. Defaults to false.
   */
  readonly force?: boolean;
}

/** The timeout and the signal end the waiting, but the node stops in any case. See `Raft.stop`. */
export interface StopOptions {
  /** Defaults to 20 seconds. */
  readonly timeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Whether to let jobs, requests and backups finish, and to hand over first. Defaults to true. */
  readonly graceful?: boolean;
}
