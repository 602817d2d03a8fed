import type { Callback } from '../../base/errors.ts';
import type { NoticeCode } from '../notices.ts';
import type { Message, NodeId } from '../protocol/messages.ts';
import type { ConnectionProblem } from './outage.ts';

/**
 * The transport interface for messages between members. It may lose and reorder messages, but never
 * duplicates or alters them.
 */
export interface Transport {
  start(events: TransportEvents, done: Callback<void>): void;
  /**
   * Sets the members, which may include this node. `configurationIndex` is the log index of their
   * configuration, or null while this node is waiting to join a cluster. `configurationTerm` is the
   * term of that entry, by default 0 as for the initial members. Non-members are refused unless
   * they know a newer configuration. May be called before `start`.
   */
  setPeers(peers: readonly Peer[], configurationIndex: number | null, configurationTerm?: number): void;
  /**
   * Permanently records the log id, a random number that tells this cluster's log from the logs of
   * other clusters. From then on, this node refuses nodes with a different log id. Call this once
   * the node has committed entries.
   *
   * `logId` is the id stored in the log's first entry. Pass null if that entry has been compacted,
   * in which case the id announced by `leader` is used. Returns whether the log id is now known.
   */
  joinLog(logId: number | null, leader: NodeId | null): boolean;
  /**
   * Returns why this node must not help to form a new cluster with its peers, or null if it may.
   */
  formationObstacle(): ConnectionProblem | null;
  /**
   * Sends a message, or drops it if the other node is neither a peer nor connected to this one.
   *
   * A transport that queues the message must call `revise` just before the message leaves the
   * queue. `revise` returns the same message, a shorter one to send in its place, or null if it
   * must no longer be sent.
   */
  send(to: NodeId, message: Message, revise?: (queued: Message) => Message | null): void;
  /**
   * The connected peers for which messages are waiting for bandwidth. Only urgent messages (see
   * `isUrgent`) reach them promptly.
   */
  backloggedPeers(): readonly NodeId[];
  stop(): void;
}

export interface Peer {
  readonly id: NodeId;
  /** The `host:port` address at which the node can be reached. */
  readonly address: string;
}

export interface TransportEvents {
  /** Reports a received message. The sender and the receiver see the same `id`. */
  onReceived(from: NodeId, message: Message, id: string): void;
  onSent(to: NodeId, message: Message, id: string): void;
  /**
   * Reports that a message was not sent: the peer is unknown or down, or its queue is full. A
   * `forward` message, which carries client requests to the leader, is also reported here after
   * `onSent`, if its connection closes before it has been written in full.
   */
  onDropped(to: NodeId, message: Message, id: string, isQueueFull: boolean): void;
  /**
   * Reports a notice for the operator, for example that a peer was refused. Repeats may be combined
   * into one notice, and `count` says how many times the event occurred.
   */
  onNotice(message: string, code: NoticeCode, count: number): void;
}

/**
 * Whether a message may overtake others in the send queue. Messages that carry entries, snapshots
 * or requests may not. Neither may a heartbeat that refers to earlier entries, because the follower
 * would reject it if it arrived before them.
 */
export function isUrgent(message: Message): boolean {
  if (message.kind === 'append-entries') {
    return message.prevLogIndex === 0 && message.entries.length === 0;
  }
  return message.kind !== 'install-snapshot' && message.kind !== 'forward';
}

/**
 * Returns a unique id for a message. `boot` counts the sender's starts, and `number` counts its
 * messages since the latest start.
 */
export function messageId(from: NodeId, boot: number, number: number): string {
  return `${from}.${boot}.${number}`;
}
