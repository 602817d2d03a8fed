// For each peer, a node remembers the latest incarnation that it has seen, in the field `start`.

import { type Callback, success } from '../../base/errors.ts';
import type { Incarnation, KnownCluster, KnownPeer } from '../codec/directories.ts';
import { replacementRemedy } from '../errors.ts';
import type { ConnectionRejection } from '../notices.ts';
import type { NodeId } from '../protocol/messages.ts';
import { formatName, type Hello, type NodeInfo } from './roster.ts';

/** Durable storage for directory ids. Each directory is assigned a random id when it is created. */
export interface IdentityStore extends Partial<KnownCluster> {
  readonly directoryId: number;
  /**
   * The random ids of this node's most recent incarnations, ending with the current one. Without
   * them, other nodes cannot distinguish this node's directory from a copy.
   */
  readonly incarnationIds?: readonly number[];
  /** Durably replaces the stored information about the cluster. */
  saveCluster(cluster: KnownCluster, done: Callback<void>): void;
}

/** The ids in a hello that identify the sender's directory and log to the receiver. */
type Identity = Omit<Hello, keyof NodeInfo>;

/**
 * Checks that a peer is the same node as before, with its data intact. It uses three kinds of
 * random id:
 * - The directory id is created with a node's data directory. If it changes, the node has lost its
 *   votes and log entries, or belongs to another cluster.
 * - An incarnation id is created each time a node starts. A directory that lacks the node's latest
 *   incarnation id is a copy or an old backup. It is missing the votes and entries stored since.
 * - The log id is created with a cluster's log. It distinguishes two clusters that use the same
 *   names and addresses.
 *
 * A node that fails a check is refused permanently, because a majority that included it could lose
 * acknowledged messages.
 *
 * The ids guard against mistakes, not attacks. A node trusts the first directory id that it sees
 * for each name.
 */
export class PeerIdentities {
  readonly #store: IdentityStore;
  /** The number of times this node has started, including the current start. */
  readonly #boot: number;
  readonly #incarnationIds: readonly number[];
  #cluster: KnownCluster;
  /** Whether `foundersId`, the checksum of the initial members' names, is stored on disk. */
  #hasDurableFounders: boolean;

  constructor(store: IdentityStore, boot: number) {
    const { incarnationIds = [], logId = null, foundersId = null, leaseGrantMs = 0, peers = new Map() } = store;
    this.#store = store;
    this.#boot = boot;
    this.#hasDurableFounders = foundersId !== null;
    this.#incarnationIds = incarnationIds;
    this.#cluster = { logId, foundersId, leaseGrantMs, peers };
  }

  get directoryId(): number {
    return this.#store.directoryId;
  }

  /** The cluster's log id; null until this node has committed an entry. */
  get logId(): number | null {
    return this.#cluster.logId;
  }

  /** Returns the directory, incarnation and log ids to include in a hello to node `id`. */
  identityFor(id: NodeId): Identity {
    return {
      directoryId: this.directoryId,
      toDirectoryId: this.idOf(id),
      incarnationIds: this.#incarnationIds,
      toIncarnation: this.#cluster.peers.get(id)?.start ?? null,
      logId: this.logId,
      foundersId: this.#cluster.foundersId,
      leaseGrantMs: this.#cluster.leaseGrantMs,
    };
  }

  /**
   * Returns a rejection if the other node's directory id differs from the one that this node
   * remembers.
   */
  checkDirectoryId(id: NodeId, directoryId: number): ConnectionRejection | null {
    const peer = this.#cluster.peers.get(id);
    if (peer === undefined || peer.directoryId === directoryId) {
      return null;
    }
    const problem = `${formatName(id)} has a different data directory than before`;
    return { code: 'directory-mismatch', description: `${problem}. ${rejoinRemedy(id)}` };
  }

  /** Returns a rejection if the hello's sender remembers a different directory id for this node. */
  checkLocalDirectoryId({ from, to, toDirectoryId }: Hello): ConnectionRejection | null {
    if (toDirectoryId === null || toDirectoryId === this.directoryId) {
      return null;
    }
    const problem = `${formatName(from)} has recorded a different data directory for ${formatName(to)}`;
    return { code: 'directory-mismatch', description: `${problem}. ${rejoinRemedy(to)}` };
  }

  /** Returns a rejection if either node's directory is a copy or an old backup. */
  checkIncarnations({ from, to, boot, incarnationIds, toIncarnation }: Hello): ConnectionRejection | null {
    const sender = formatName(from);
    const receiver = formatName(to);
    if (!includesIncarnation(boot, incarnationIds, this.#cluster.peers.get(from)?.start ?? null)) {
      const problem = `the data directory of ${sender} is a copy or an old backup: it lacks the latest incarnation`;
      return { code: 'directory-mismatch', description: `${problem}. ${rejoinRemedy(from)}` };
    }
    if (!includesIncarnation(this.#boot, this.#incarnationIds, toIncarnation)) {
      const problem = `the data directory of ${receiver} is a copy or an old backup: ${sender} has seen a newer incarnation`;
      return { code: 'stale-directory', description: `${problem}. ${rejoinRemedy(to)}` };
    }
    return null;
  }

  /**
   * Returns a rejection if the other node's log id differs from this node's, which means that it
   * belongs to another cluster. If either node does not know its log id yet, there is no rejection.
   */
  checkLogId({ from, logId }: Pick<Hello, 'from' | 'logId'>): ConnectionRejection | null {
    if (logId === null || this.logId === null || logId === this.logId) {
      return null;
    }
    const problem = `${formatName(from)} belongs to another cluster with the same names (log ID mismatch)`;
    const remedy = `Check \`path\` and the addresses in \`peers\`. ${twoClustersRemedy}`;
    return { code: 'cluster-mismatch', description: `${problem}. ${remedy}` };
  }

  /** Returns a rejection if the two nodes differ in a setting on which safety depends. */
  checkSettings({ from, to, foundersId, leaseGrantMs }: Hello): ConnectionRejection | null {
    const own = this.#cluster;
    if (foundersId !== null && own.foundersId !== null && foundersId !== own.foundersId) {
      const problem = `${formatName(from)} and ${formatName(to)} have different initial members`;
      const remedy = `Only \`join\` adds a node to a cluster. ${twoClustersRemedy}`;
      return { code: 'cluster-mismatch', description: `${problem}. ${remedy}` };
    }
    if (leaseGrantMs !== own.leaseGrantMs) {
      const problem = `${describeLeases(from, leaseGrantMs)}, but ${describeLeases(to, own.leaseGrantMs)}`;
      const remedy = 'Set `leaseClockDrift` on no node, or on all with the same minimum election timeout';
      return { code: 'lease-mismatch', description: `${problem}. ${remedy}` };
    }
    return null;
  }

  /**
   * On a joining node, stores the `foundersId` (the checksum of the initial members' names) from
   * the hello of an accepted peer. Calls `done` once it is durable, or at once if there is nothing
   * to store.
   */
  adoptFounders({ foundersId }: Hello, done: Callback<void>): void {
    if (this.#hasDurableFounders || foundersId === null) {
      done(success(undefined));
      return;
    }
    this.#cluster = { ...this.#cluster, foundersId };
    this.#store.saveCluster(this.#cluster, (outcome) => {
      this.#hasDurableFounders ||= outcome.ok;
      done(outcome);
    });
  }

  isKnown(id: NodeId): boolean {
    return this.#cluster.peers.has(id);
  }

  /** Whether this node has ever admitted the member, and does not merely know it from others. */
  hasMet(id: NodeId): boolean {
    return (this.#cluster.peers.get(id)?.start ?? null) !== null;
  }

  /** Returns the directory id that this node remembers for another, or null. */
  idOf(id: NodeId): number | null {
    return this.#cluster.peers.get(id)?.directoryId ?? null;
  }

  /** Returns the directory ids of the nodes in `ids` that this node has seen. */
  knownDirectoryIds(ids: Iterable<NodeId>): ReadonlyMap<NodeId, number> {
    const peers = new Map<NodeId, number>();
    for (const id of ids) {
      const directoryId = this.#cluster.peers.get(id)?.directoryId;
      if (directoryId !== undefined) {
        peers.set(id, directoryId);
      }
    }
    return peers;
  }

  /**
   * Records members permanently and calls `done` once they are durable. If the write fails, the
   * newly added members are forgotten.
   */
  addPeers(members: ReadonlyMap<NodeId, KnownPeer>, done: Callback<void>): void {
    const known = this.#cluster.peers;
    this.#cluster = { ...this.#cluster, peers: new Map([...known, ...members]) };
    this.#store.saveCluster(this.#cluster, (outcome) => {
      if (!outcome.ok) {
        const remaining = [...this.#cluster.peers].filter(([id]) => known.has(id) || !members.has(id));
        this.#cluster = { ...this.#cluster, peers: new Map(remaining) };
      }
      done(outcome);
    });
  }

  /**
   * Records the latest incarnation of a member that this node has seen, and calls `done` once the
   * record is durable. `done` is not called if the incarnation was already recorded, or if the
   * member is unknown.
   */
  recordIncarnation(id: NodeId, incarnation: Incarnation, done: Callback<void>): void {
    const peer = this.#cluster.peers.get(id);
    if (peer !== undefined && peer.start?.id !== incarnation.id) {
      this.addPeers(new Map([[id, { ...peer, start: incarnation }]]), done);
    }
  }

  /** Permanently records the cluster's log id. */
  joinLog(logId: number, done: Callback<void>): void {
    this.#cluster = { ...this.#cluster, logId };
    this.#store.saveCluster(this.#cluster, done);
  }
}

function describeLeases(id: NodeId, grantMs: number): string {
  return `${formatName(id)} grants ${grantMs === 0 ? 'no leases' : `leases of ${grantMs} ms`}`;
}

function rejoinRemedy(id: NodeId): string {
  return `Start ${formatName(id)} on its latest directory, if that still exists. ${replacementRemedy(formatName(id))}`;
}

const twoClustersRemedy =
  'Keep all data directories, because both clusters may have acknowledged messages. See "Two clusters" in docs/raft/operations.md.';

/**
 * Whether a node's directory includes the incarnation that a peer remembers. If not, the directory
 * is a copy or an old backup. `boot` is the directory's boot count, and `incarnationIds` holds the
 * ids of its most recent incarnations. An incarnation that is too old to be in `incarnationIds`
 * cannot be checked and is accepted.
 */
function includesIncarnation(
  boot: number,
  incarnationIds: readonly number[],
  incarnation: Incarnation | null,
): boolean {
  if (incarnation === null) {
    return true;
  }
  const startsAgo = boot - incarnation.count;
  const index = incarnationIds.length - 1 - startsAgo;
  return index < 0 || incarnationIds[index] === incarnation.id;
}
