import { timeScaleOf } from '../../base/time-scale.ts';
import type { Timing } from '../driver/timers.ts';

// Limits on peer connections. They keep a faulty or hostile peer from blocking a node or exhausting
// its memory.
//
// Peers exchange *frames*. After its hello, the connecting node sends regular pings, which the peer
// answers with pongs.

const KiB = 1024;
const MiB = 1024 * KiB;

/** The maximum length of a frame body. */
export const maxFrameBytes = 16 * MiB;
/** The maximum length of the first frame on a connection. */
export const maxHelloBytes = 8 * KiB;
/**
 * The maximum length of a reply to a hello or ping. Such a reply contains the random ID of every
 * member's data directory.
 */
export const maxReplyBytes = MiB;
/** A notice quotes this much of a peer's refusal. Half a remedy could be dangerous. */
export const maxReasonLength = 800;

/**
 * The maximum total size of the frames queued for one peer. Further messages are dropped. Messages
 * that may overtake the queue, such as votes, are counted separately.
 */
export const maxQueuedBytes = 8 * MiB;
/**
 * The maximum total size of the replies that a peer may leave unread before its connection is
 * closed.
 */
export const maxUnreadReplyBytes = 64 * KiB;

/**
 * The maximum number of connections that have not yet sent a hello. Above this limit, the oldest
 * one from the host with the most such connections is closed.
 */
export const maxPendingHandshakes = 256;
/**
 * The maximum number of nodes that this node remembers because they have connected to it, although
 * they are not in its configuration. Above this limit, the oldest is evicted.
 */
export const maxUnknownNodes = 16;

export const handshakeTimeoutMs = 5000;
export const pingIntervalMs = 250;
/**
 * While a large frame is arriving, the receiver sends a pong after this long even without a ping.
 * The value is below any peer's idle timeout (`LinkTimeouts.idleMs`), so that the sender keeps the
 * connection open.
 */
export const maxPongGapMs = 300;
/**
 * How long a peer may be disconnected before the application is notified, in milliseconds. Most
 * restarts finish sooner.
 */
export const outageNoticeMs = 5000;

export interface LinkTimeouts {
  /**
   * The timeout for connecting to a peer, excluding name resolution. It is short because TCP waits
   * longer and longer between retransmissions. After an outage, a fresh attempt gets through sooner
   * than one that has been backing off.
   */
  readonly connectMs: number;
  /** How long a connection may go without a reply before it is closed. */
  readonly idleMs: number;
  /** The maximum queueing delay that large messages may add to a heartbeat, in milliseconds. */
  readonly queueDelayMs: number;
  /** The initial delay before reconnecting to a peer. It doubles after each failure. */
  readonly reconnectDelayMs: number;
  /**
   * The maximum reconnect delay for an unresponsive peer. It is short, so that nodes reconnect
   * quickly after a partition.
   */
  readonly maxReconnectDelayMs: number;
}

/**
 * Derives the peer connection timeouts from the election timeouts, which reflect how far apart and
 * how slow the nodes are. `scale` is between 0.2 and 1, and is smaller for shorter election
 * timeouts.
 */
export function linkTimeouts([minElectionMs, maxElectionMs]: Timing['electionTimeoutMs']): LinkTimeouts {
  const maxMs = 10_000;
  const scale = timeScaleOf(minElectionMs);
  return {
    // Allow at least 500 ms even with short election timeouts: TCP and TLS take several round
    // trips, and a learner may be far away.
    connectMs: Math.min(maxMs, Math.max(500, maxElectionMs)),
    // Short election timeouts shorten only the wait for a pong. The ping interval stays fixed,
    // because a ping costs as much as a heartbeat.
    idleMs: Math.min(maxMs, Math.max(pingIntervalMs + Math.round(750 * scale), minElectionMs)),
    queueDelayMs: minElectionMs / 6,
    reconnectDelayMs: 100 * scale,
    maxReconnectDelayMs: 400 * scale,
  };
}
/**
 * After a hello from a node, hello frames from that node with a lower boot count are refused for
 * this many milliseconds. They are probably delayed hello frames from before the node restarted.
 */
export const staleHelloWindowMs = 5000;
/**
 * The time allowed for sending queued messages to a peer that was removed from the cluster, in
 * milliseconds.
 */
export const drainTimeoutMs = 2000;

/** The maximum reconnect delay for a peer that has refused this node, in milliseconds. */
export const maxRejectedDelayMs = 5000;
