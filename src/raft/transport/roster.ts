// Tracks which nodes may connect to this node, and where to reach them. A node's address has four
// sources:
//
//   logged       the latest configuration in the log
//   configured   this node's `peers` setting
//   advertised   that node's own hello
//   relayed      its hello to another member, which has passed the address on

import { parseAddress } from '../../base/ports/network.ts';
import type { Incarnation, SharedSettings } from '../codec/directories.ts';
import type { ConnectionRejection } from '../notices.ts';
import type { NodeId } from '../protocol/messages.ts';
import { maxUnknownNodes, staleHelloWindowMs } from './limits.ts';
import type { Peer } from './transport.ts';

/** The part of a hello that says who is connecting to whom. */
export interface NodeInfo {
  readonly clusterId: string;
  readonly from: NodeId;
  readonly to: NodeId;
  /** The number of times the sender has started. */
  readonly boot: number;
  /** The sender's own address, `host:port`. */
  readonly address: string;
  /** The log index and the term of the latest configuration known to the sender. */
  readonly configurationIndex: number;
  readonly configurationTerm: number;
  /**
   * The address at which the sender's application can be reached; null if the sender advertises
   * none.
   */
  readonly clientAddress: string | null;
}

/** The first frame on a connection, in which the connecting node introduces itself. */
export interface Hello extends NodeInfo, SharedSettings {
  /** The random id of the sender's data directory. A new id shows that its data was lost. */
  readonly directoryId: number;
  /** The receiver's directory id, if the sender knows it. */
  readonly toDirectoryId: number | null;
  /**
   * The random ids of the sender's most recent incarnations. The last id belongs to the current
   * start, which is number `boot`.
   */
  readonly incarnationIds: readonly number[];
  /**
   * The boot count and random id of the receiver's latest incarnation, as the sender remembers it.
   * The receiver uses it to detect that it is running on an old copy of its directory. Null if the
   * sender has not seen the receiver.
   */
  readonly toIncarnation: Incarnation | null;
  /**
   * The random id that tells this cluster's log from others; null until the sender has committed an
   * entry.
   */
  readonly logId: number | null;
}

/** The fields of a hello that are the same for all receivers. */
export type LocalNodeInfo = Omit<NodeInfo, 'to' | 'configurationIndex' | 'configurationTerm'>;

/**
 * The address that a node gave in a hello. Of two addresses, the one with the higher boot count is
 * newer.
 */
export type AdvertisedAddress = Pick<NodeInfo, 'from' | 'boot' | 'address'>;

interface AdmittedNode {
  readonly info: NodeInfo;
  /** When the hello was received. */
  readonly admittedMs: number;
}

/**
 * Decides which nodes may connect to this node:
 * - Members of the latest configuration that this node knows.
 * - Nodes that report a newer configuration. This node may have been down while they were added, or
 *   may be waiting to join.
 *
 * The contents of a hello are trusted. Authentication is left to TLS.
 */
export class Roster {
  readonly #self: LocalNodeInfo;
  /** Other nodes' addresses from this node's settings. */
  readonly #configuredAddresses: ReadonlyMap<NodeId, string>;
  /**
   * The log index of the latest configuration; null while this node is waiting to join a cluster.
   */
  #configurationIndex: number | null = null;
  #configurationTerm = 0;
  /** The other members of the latest configuration, with their logged addresses. */
  #peers: ReadonlyMap<NodeId, string> = new Map();
  /**
   * Whether this node's address differs from the one recorded for it in the log. If so, the
   * addresses in the `peers` setting replace those in the log. The node has either been moved or
   * been started from a copy of a data directory, and a copy must not connect to the original
   * cluster at the old addresses. A non-member has no recorded address, so it must assume that it
   * is a copy.
   */
  #hasMoved = false;
  /** The latest hello from each accepted node, oldest first. */
  readonly #admitted = new Map<NodeId, AdmittedNode>();
  /**
   * The addresses that members advertised to other members, where they are newer than those in
   * `#admitted`.
   */
  readonly #relayed = new Map<NodeId, AdvertisedAddress>();

  constructor(self: LocalNodeInfo, configured: ReadonlyMap<NodeId, string>) {
    // This throws if the address is invalid.
    parseAddress(self.address);
    this.#self = self;
    this.#configuredAddresses = configured;
  }

  setPeers(members: readonly Peer[], configurationIndex: number | null, configurationTerm = 0): void {
    const { from: localId, address: localAddress } = this.#self;
    const addresses = new Map(members.map(({ id, address }) => [id, address]));
    this.#hasMoved = addresses.get(localId) !== localAddress;
    addresses.delete(localId);
    this.#peers = addresses;
    for (const id of this.#relayed.keys()) {
      if (!addresses.has(id)) {
        this.#relayed.delete(id);
      }
    }
    this.#configurationIndex = configurationIndex;
    this.#configurationTerm = configurationTerm;
    this.#evictUnknownNodes();
  }

  infoFor(to: NodeId): NodeInfo {
    return {
      ...this.#self,
      to,
      configurationIndex: this.#configurationIndex ?? 0,
      configurationTerm: this.#configurationTerm,
    };
  }

  /** Returns a rejection if the hello is meant for a different node or cluster. */
  checkRecipient({ clusterId, from, to }: NodeInfo): ConnectionRejection | null {
    const { clusterId: localCluster, from: localId } = this.#self;
    if (clusterId !== localCluster) {
      return { code: 'cluster-mismatch', description: `the peer belongs to another cluster, ${formatName(clusterId)}` };
    }
    if (to !== localId) {
      return { code: 'wrong-node', description: `${formatName(from)} is trying to reach ${formatName(to)}` };
    }
    return from === localId ? { code: 'wrong-node', description: `another node claims to be ${localId}` } : null;
  }

  /** Returns a rejection if the node is not accepted. */
  checkNewNode(info: NodeInfo, nowMs: number): ConnectionRejection | null {
    const { from, boot } = info;
    if (!this.#isAllowed(info)) {
      return rejectUnknownNode(from);
    }
    const admitted = this.#admitted.get(from);
    // A hello with a lower boot count than the previous one was probably delayed from before a
    // restart. Refuse it, but only for a few seconds. The higher count may have come from some
    // other process using the node's name, which must not lock the real node out forever.
    if (admitted !== undefined && admitted.info.boot > boot && nowMs - admitted.admittedMs < staleHelloWindowMs) {
      return { code: 'stale-incarnation', description: `stale incarnation of ${formatName(from)}` };
    }
    return null;
  }

  /** Remembers an accepted node. */
  admit(info: NodeInfo, nowMs: number): void {
    this.#relayed.delete(info.from);
    // Deleting first moves the node to the end of the map, so that it is evicted last.
    this.#admitted.delete(info.from);
    this.#admitted.set(info.from, { info, admittedMs: nowMs });
    this.#evictUnknownNodes();
  }

  /** Returns a rejection if a previously accepted node is no longer accepted. */
  checkAdmittedNode(from: NodeId): ConnectionRejection | null {
    const admitted = this.#admitted.get(from);
    return admitted !== undefined && this.#isAllowed(admitted.info) ? null : rejectUnknownNode(from);
  }

  hasAdmitted(id: NodeId): boolean {
    return this.#admitted.has(id);
  }

  /** Returns the address of a node's application, or null if it is unknown. */
  clientAddressOf(id: NodeId): string | null {
    if (id === this.#self.from) {
      return this.#self.clientAddress;
    }
    return this.#admitted.get(id)?.info.clientAddress ?? null;
  }

  isPeer(id: NodeId): boolean {
    return this.#peers.has(id);
  }

  peerIds(): Iterable<NodeId> {
    return this.#peers.keys();
  }

  /** Returns a node's candidate addresses, most likely first. Empty if the node is not accepted. */
  addressesOf(id: NodeId): readonly string[] {
    const admitted = this.#admitted.get(id);
    const advertised = admitted !== undefined && this.#isAllowed(admitted.info) ? admitted.info.address : undefined;
    const latest = this.#relayed.get(id)?.address ?? advertised;

    const logged = this.#peers.get(id);
    const configured = logged === undefined ? undefined : this.#configuredAddresses.get(id);
    const ignoresLog = this.#hasMoved && configured !== undefined;
    const addresses = ignoresLog ? [configured, latest] : [logged, configured, latest];
    return [...new Set(addresses.filter((address) => address !== undefined))];
  }

  /**
   * Returns the addresses to pass on to the node `to`. A member's address is included if that
   * member or `to` is no longer at its address in the log. A node that has moved cannot always
   * announce its address itself: it may have missed the change that added the other node, or both
   * may have moved.
   */
  addressesToRelay(to: NodeId): readonly AdvertisedAddress[] {
    const hasMoved = (id: NodeId): boolean => this.#admitted.get(id)?.info.address !== this.#peers.get(id);
    if (!this.isPeer(to)) {
      return [];
    }
    return [...this.#admitted]
      .filter(([id]) => id !== to && this.isPeer(id))
      .filter(([id]) => hasMoved(id) || hasMoved(to))
      .map(([, { info }]) => info);
  }

  /**
   * Records a member's address that another member has relayed, unless it is outdated. Returns
   * whether the address is a new one to try.
   */
  recordRelayed(relayed: AdvertisedAddress): boolean {
    const { from, boot, address } = relayed;
    const known = this.#relayed.get(from) ?? this.#admitted.get(from)?.info;
    if (!this.isPeer(from) || boot <= (known?.boot ?? 0)) {
      return false;
    }
    const isNew = !this.addressesOf(from).includes(address);
    this.#relayed.set(from, relayed);
    return isNew;
  }

  /** The addresses of all accepted nodes. */
  addresses(): ReadonlyMap<NodeId, readonly string[]> {
    const addresses = new Map<NodeId, readonly string[]>();
    for (const id of [...this.#peers.keys(), ...this.#admitted.keys()]) {
      const candidates = this.addressesOf(id);
      if (candidates.length > 0) {
        addresses.set(id, candidates);
      }
    }
    return addresses;
  }

  /**
   * Whether the sender is a member or knows a newer configuration. Configurations are compared by
   * term and then by index, like logs in an election. The index alone is not enough: a deposed
   * leader may have left this node an uncommitted configuration at a very high index.
   */
  #isAllowed({ from, configurationIndex, configurationTerm }: NodeInfo): boolean {
    const isNewer =
      configurationTerm === this.#configurationTerm
        ? configurationIndex > (this.#configurationIndex ?? 0)
        : configurationTerm > this.#configurationTerm;
    return this.#peers.has(from) || isNewer;
  }

  /** Forgets all non-members but the newest `maxUnknownNodes`. */
  #evictUnknownNodes(): void {
    const unknown = [...this.#admitted.keys()].filter((id) => !this.#peers.has(id));
    for (const id of unknown.slice(0, -maxUnknownNodes)) {
      this.#admitted.delete(id);
    }
  }
}

function rejectUnknownNode(id: NodeId): ConnectionRejection {
  return { code: 'unknown-node', description: `${formatName(id)} is not a cluster member` };
}

/** Quotes a name for use in a notice, unless it is short and contains only safe characters. */
export function formatName(name: string): string {
  return /^[\w.:-]{1,64}$/.test(name) ? name : quote(name);
}

/** Quotes text received from another node for use in a notice. */
export function quote(text: string, maxLength = 200): string {
  return JSON.stringify(text.slice(0, maxLength));
}
