import { totalLength } from '../base/bytes.ts';
import type { Connection, ConnectionEvents, Network } from '../base/ports/network.ts';
import type { DiskWatchdog } from './driver/disk-watchdog.ts';
import type { SnapshotStats } from './driver/snapshot-store.ts';
import { leaderOf, type State } from './protocol/state.ts';

/**
 * A node's metrics. Their names are stable across versions. Counters have the suffix `Total` and
 * start at 0 for each `Raft` instance. An index counts all log entries, whereas a position counts
 * only the messages that the application has broadcast.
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
  readonly disk: Pick<DiskWatchdog, 'writes' | 'writesMs' | 'oldestCallAgeMs'>;
  readonly snapshots: SnapshotStats | null;
  readonly position: number;
  readonly pending: { readonly requests: number; readonly bytes: number };
}

/** Counts elections, messages and bytes for a node's metrics. */
export class MetricsCollector {
  #elections = 0;
  #leaderChanges = 0;
  readonly #messages = { send: 0, receive: 0, drop: 0 };
  readonly #bytes: ByteCounts = { sent: 0, received: 0 };

  /** Wraps the node's network to count the bytes sent and received. */
  instrumentNetwork(network: Network): Network {
    return {
      listen: (address, accept, done) =>
        network.listen(address, (connection) => accept(new CountingConnection(connection, this.#bytes)), done),
      connect: (address, events) =>
        new CountingConnection(network.connect(address, countReceivedBytes(events, this.#bytes)), this.#bytes),
    };
  }

  onStep(before: State, after: State): void {
    if (after.role.name === 'candidate' && (before.role.name !== 'candidate' || before.term < after.term)) {
      this.#elections++;
    }
    const leader = leaderOf(after);
    if (leader !== null && (leader !== leaderOf(before) || before.term < after.term)) {
      this.#leaderChanges++;
    }
  }

  onMessage(event: 'send' | 'receive' | 'drop'): void {
    this.#messages[event]++;
  }

  collect({ isUp, state, disk, snapshots, position, pending }: MetricsInput): RaftMetrics {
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
