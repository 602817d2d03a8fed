import { totalLength } from '../base/bytes.ts';
import { type Clock, nowMs } from '../base/ports/clock.ts';
import type { Connection, ConnectionEvents, Network } from '../base/ports/network.ts';
import type { DiskWatchdog } from './driver/disk-watchdog.ts';
import type { SnapshotStats } from './driver/snapshot-store.ts';
import { latestConfiguration } from './protocol/configuration.ts';
import type { Event } from './protocol/events.ts';
import type { NodeId } from './protocol/messages.ts';
import { leaderOf, type State } from './protocol/state.ts';
import type { FollowerStatus } from './status.ts';

/**
 * A node's metrics. Their names are stable across versions. Counters have the suffix `Total` and
 * start at 0 for each `Raft` instance. An index counts all log entries, whereas a position counts
 * only the messages that the application has broadcast.
 *
 * Gauges with the prefix `follower` have a value for each other member, by its name. They are empty
 * unless this node is the leader.
 */
export interface RaftMetrics {
  /** 1 while the node is running, otherwise 0. */
  readonly up: number;
  /** 1 if this node is the leader, otherwise 0. */
  readonly isLeader: number;
  /** 1 if this node is the leader or knows of one, otherwise 0. */
  readonly hasLeader: number;
  readonly term: number;
  readonly lastIndex: number;
  readonly durableIndex: number;
  readonly commitIndex: number;
  readonly snapshotIndex: number;
  /** The position of the last message applied on this node. */
  readonly position: number;
  /** The number of committed messages that this node has yet to apply. */
  readonly unappliedMessages: number;
  /** How long the oldest of them has waited, or 0 if there is none. */
  readonly applyWaitSeconds: number;
  /** 1 if the follower has responded within roughly the last election timeout, otherwise 0. */
  readonly followerIsActive: Readonly<Record<NodeId, number>>;
  /** The entries that the follower has yet to store, plus the messages that it has yet to apply. */
  readonly followerLag: Readonly<Record<NodeId, number>>;
  /** The time since the follower's last message, or since this node became its leader. */
  readonly followerLastContactSeconds: Readonly<Record<NodeId, number>>;
  /** The number of elections in which this node was a candidate. */
  readonly electionsTotal: number;
  readonly leaderChangesTotal: number;
  /**
   * The number of protocol messages and bytes that this node has exchanged with the other members.
   */
  readonly messagesSentTotal: number;
  readonly messagesReceivedTotal: number;
  readonly bytesSentTotal: number;
  readonly bytesReceivedTotal: number;
  /** The number of user requests on this node that are awaiting a response. */
  readonly pendingRequests: number;
  /** The approximate memory used by pending requests, in bytes. */
  readonly pendingBytes: number;
  /** The number of snapshots taken by this node. */
  readonly snapshotsTotal: number;
  /** How long the last snapshot took. */
  readonly snapshotSeconds: number;
  /** The number of completed writes and syncs. */
  readonly diskWritesTotal: number;
  /** The total duration of the completed writes and syncs. */
  readonly diskWriteSecondsTotal: number;
  /** The age of the oldest disk call in progress, or 0 if there is none. */
  readonly diskWaitSeconds: number;
}

/** The state that `MetricsCollector` needs from other parts of the node to compute the metrics. */
export interface MetricsInput {
  readonly isUp: boolean;
  readonly state: State | null;
  readonly followers: readonly FollowerStatus[];
  readonly disk: Pick<DiskWatchdog, 'writes' | 'writesMs' | 'oldestCallAgeMs'>;
  readonly snapshots: SnapshotStats | null;
  readonly position: number;
  readonly applyWaitMs: number;
  readonly pending: { readonly requests: number; readonly bytes: number };
}

/** Counts elections, messages and bytes for a node's metrics. */
export class MetricsCollector {
  readonly #clock: Clock;
  /** When this node, as the leader, last heard from each member. */
  #contactsMs = new Map<NodeId, number>();
  #elections = 0;
  #leaderChanges = 0;
  readonly #messages = { send: 0, receive: 0, drop: 0 };
  readonly #bytes: ByteCounts = { sent: 0, received: 0 };

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Wraps the node's network to count the bytes sent and received. */
  instrumentNetwork(network: Network): Network {
    return {
      listen: (address, accept, done) =>
        network.listen(address, (connection) => accept(new CountingConnection(connection, this.#bytes)), done),
      connect: (address, events) =>
        new CountingConnection(network.connect(address, countReceivedBytes(events, this.#bytes)), this.#bytes),
    };
  }

  onStep(before: State, after: State, events: readonly Event[]): void {
    if (after.role.name === 'candidate' && (before.role.name !== 'candidate' || before.term < after.term)) {
      this.#elections++;
    }
    const leader = leaderOf(after);
    if (leader !== null && (leader !== leaderOf(before) || before.term < after.term)) {
      this.#leaderChanges++;
      this.#contactsMs.clear();
    }
    if (after.role.name !== 'leader') {
      return;
    }

    if (this.#contactsMs.size === 0 || after.configurations !== before.configurations) {
      const contactMs = (id: NodeId) => this.#contactsMs.get(id) ?? nowMs(this.#clock);
      this.#contactsMs = new Map(latestConfiguration(after).map(({ id }) => [id, contactMs(id)]));
    }
    for (const event of events) {
      if (event.type === 'receive' && this.#contactsMs.has(event.from)) {
        this.#contactsMs.set(event.from, event.nowMs);
      }
    }
  }

  onMessage(event: 'send' | 'receive' | 'drop'): void {
    this.#messages[event]++;
  }

  collect({ isUp, state, followers, disk, snapshots, position, applyWaitMs, pending }: MetricsInput): RaftMetrics {
    const byFollower = (gauge: (follower: FollowerStatus) => number) =>
      Object.fromEntries(followers.map((follower) => [follower.id, gauge(follower)]));
    return {
      up: Number(isUp),
      isLeader: Number(isUp && state?.role.name === 'leader'),
      hasLeader: Number(isUp && state !== null && leaderOf(state) !== null),
      term: state?.term ?? 0,
      lastIndex: state?.log.last ?? 0,
      durableIndex: state?.durableIndex ?? 0,
      commitIndex: state?.commitIndex ?? 0,
      snapshotIndex: state?.snapshot?.index ?? 0,
      electionsTotal: this.#elections,
      leaderChangesTotal: this.#leaderChanges,
      messagesSentTotal: this.#messages.send,
      messagesReceivedTotal: this.#messages.receive,
      bytesSentTotal: this.#bytes.sent,
      bytesReceivedTotal: this.#bytes.received,
      snapshotsTotal: snapshots?.count ?? 0,
      snapshotSeconds: (snapshots?.lastMs ?? 0) / 1000,
      diskWritesTotal: disk.writes,
      diskWriteSecondsTotal: disk.writesMs / 1000,
      diskWaitSeconds: disk.oldestCallAgeMs / 1000,
      position,
      unappliedMessages: state?.applyLag?.messages ?? 0,
      applyWaitSeconds: applyWaitMs / 1000,
      followerIsActive: byFollower(({ isActive }) => Number(isActive)),
      followerLag: byFollower(({ lag }) => lag),
      followerLastContactSeconds: byFollower(({ id }) => (nowMs(this.#clock) - this.#contactsMs.get(id)!) / 1000),
      pendingRequests: pending.requests,
      pendingBytes: pending.bytes,
    };
  }
}

interface ByteCounts {
  sent: number;
  received: number;
}

/** A connection that counts its bytes. */
class CountingConnection implements Connection {
  readonly #connection: Connection;
  readonly #bytes: ByteCounts;

  constructor(connection: Connection, bytes: ByteCounts) {
    this.#connection = connection;
    this.#bytes = bytes;
  }

  get peerNames(): Connection['peerNames'] {
    return this.#connection.peerNames;
  }

  get remoteHost(): Connection['remoteHost'] {
    return this.#connection.remoteHost;
  }

  get bufferedBytes(): number {
    return this.#connection.bufferedBytes;
  }

  observe(events: ConnectionEvents): void {
    this.#connection.observe(countReceivedBytes(events, this.#bytes));
  }

  write(...parts: readonly Uint8Array[]): void {
    this.#bytes.sent += totalLength(parts);
    this.#connection.write(...parts);
  }

  close(): void {
    this.#connection.close();
  }
}

function countReceivedBytes(events: ConnectionEvents, bytes: ByteCounts): ConnectionEvents {
  return {
    onLookup: (inProgress) => events.onLookup?.(inProgress),
    opened: () => events.opened(),
    received: (chunk) => {
      bytes.received += chunk.length;
      events.received(chunk);
    },
    closed: (error) => events.closed(error),
  };
}
