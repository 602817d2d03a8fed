import { parseAddress } from '../../base/ports/network.ts';
import type { NodeStart } from '../codec/directories.ts';
import type { Refusal } from '../notices.ts';
import type { NodeId } from '../protocol/messages.ts';
import { earlierLifeMs, maxUnknownNodes } from './limits.ts';
import type { Peer } from './transport.ts';

export interface Introduction {
  readonly clusterId: string;
  readonly from: NodeId;
  readonly to: NodeId;
  /** The number of times the sender has started. */
  readonly boot: number;
  /** The sender's own address, `host:port`. */
  readonly address: string;
  /** The log index of the latest configuration known to the sender. */
  readonly configurationIndex: number;
  /** The address at which the sender's application can be reached; null if the sender advertises none. */
  readonly clientAddress: string | null;
}

/** The first frame on a connection. */
export interface Greeting extends Introduction {
  readonly directoryId: number;
  /** The receiver's directory id, if the sender knows it. */
  readonly toDirectoryId: number | null;
  /** The random ids of the sender's most recent starts. The last id belongs to the current start, which is number `boot`. */
  readonly startIds: readonly number[];
  /**
   * The boot count and random id of the receiver's latest start, as the sender remembers it. The receiver uses it to detect that it is running on an
   * old copy of its directory. Null if the sender has not met the receiver.
   */
  readonly toStart: NodeStart | null;
  /** The cluster's log id; null until the sender has committed an entry. */
  readonly logId: number | null;
}

/** The fields of an introduction that are the same for all receivers. */
export type Self = Omit<Introduction, 'to' | 'configurationIndex'>;

interface Known {
  readonly introduction: Introduction;
  /**
   * Whether the sender has proven that it is a member, either by knowing this node's directory id or by having the directory id that this node
   * remembers for it. See `MetDirectories`.
   */
  readonly isProved: boolean;
  /** When the introduction was received. */
  readonly atMs: number;
}

/**
 * Decides which nodes may connect to this node:
 * - Members of the latest configuration that this node knows.
 * - Nodes that report a newer configuration and can prove that they are members (see `MetDirectories`). This node may have been down while they were
 *   added.
 * - While this node is waiting to join a cluster, the nodes listed in its `peers` setting. If that setting lists no other node, any node may connect.
 */
export class Roster {
  readonly #self: Self;
  /** Other nodes' addresses from this node's settings. */
  readonly #told: ReadonlyMap<NodeId, string>;
  /** The log index of the latest configuration; null while this node is waiting to join a cluster. */
  #configurationIndex: number | null = null;
  #peers: ReadonlyMap<NodeId, string> = new Map();
  /**
   * Whether this node's address differs from the one recorded for it in the log. If so, the addresses in the `peers` setting replace those in the
   * log. The node has either been moved or been started from a copy, and a copy must not connect to the original cluster at the old addresses.
   * A node that is no member has no recorded address, so it must assume that it is a copy.
   */
  #hasMoved = false;
  /** The latest introduction from each accepted node, oldest first. */
  readonly #introduced = new Map<NodeId, Known>();

  constructor(self: Self, told: ReadonlyMap<NodeId, string>) {
    parseAddress(self.address);
    this.#self = self;
    this.#told = told;
  }

  setPeers(members: readonly Peer[], configurationIndex: number | null): void {
    const { from: ownId, address: ownAddress } = this.#self;
    const addresses = new Map(members.map(({ id, address }) => [id, address]));
    this.#hasMoved = addresses.get(ownId) !== ownAddress;
    addresses.delete(ownId);
    this.#peers = addresses;
    this.#configurationIndex = configurationIndex;
    this.#forgetUnknownNodes();
  }

  introductionTo(to: NodeId): Introduction {
    return { ...this.#self, to, configurationIndex: this.#configurationIndex ?? 0 };
  }

  /** Returns a refusal if the introduction is meant for a different node or cluster. */
  misdirected({ clusterId, from, to }: Introduction): Refusal | null {
    const { clusterId: ownCluster, from: ownId } = this.#self;
    if (clusterId !== ownCluster) {
      return { code: 'other-cluster', who: `a node of another cluster, ${shownName(clusterId)}` };
    }
    if (to !== ownId) return { code: 'wrong-node', who: `${shownName(from)}, which looks for ${shownName(to)}` };
    return from === ownId ? { code: 'wrong-node', who: `another node that says it is ${ownId}` } : null;
  }

  /** Returns a refusal if the node is not accepted. `isProved` is true if the introduction is proven to come from a member. */
  refusalOfNew(introduction: Introduction, isProved: boolean, nowMs: number): Refusal | null {
    const { from, boot } = introduction;
    if (!this.#mayBeHeard({ introduction, isProved })) return unknownNode(from);
    const known = this.#introduced.get(from);
    // A greeting with a lower boot count than the previous one was probably delayed from before a restart. Refuse it, but only for a few seconds. The
    // higher count may have come from some other process using the node's name, which must not lock the real node out forever.
    if (known !== undefined && known.introduction.boot > boot && nowMs - known.atMs < earlierLifeMs) {
      return { code: 'earlier-life', who: `an earlier life of ${shownName(from)}` };
    }
    return null;
  }

  /** Remembers an accepted node. */
  admit(introduction: Introduction, isProved: boolean, nowMs: number): void {
    this.#introduced.delete(introduction.from);
    this.#introduced.set(introduction.from, { introduction, isProved, atMs: nowMs });
    this.#forgetUnknownNodes();
  }

  /** Returns a refusal if a previously accepted node is no longer accepted. */
  refusalOf(from: NodeId): Refusal | null {
    const known = this.#introduced.get(from);
    return known !== undefined && this.#mayBeHeard(known) ? null : unknownNode(from);
  }

  remembers(id: NodeId): boolean {
    return this.#introduced.has(id);
  }

  /** Returns the address of a node's application, or null if it is unknown. */
  clientAddressOf(id: NodeId): string | null {
    if (id === this.#self.from) return this.#self.clientAddress;
    return this.#introduced.get(id)?.introduction.clientAddress ?? null;
  }

  isPeer(id: NodeId): boolean {
    return this.#peers.has(id);
  }

  peerIds(): Iterable<NodeId> {
    return this.#peers.keys();
  }

  /** Returns a node's candidate addresses, most likely first. Empty if the node is not accepted. */
  addressesOf(id: NodeId): readonly string[] {
    const known = this.#introduced.get(id);
    const own = known !== undefined && this.#mayBeHeard(known) ? known.introduction.address : undefined;
    const peer = this.#peers.get(id);
    const told = peer === undefined ? undefined : this.#told.get(id);
    const addresses = [this.#hasMoved && told !== undefined ? undefined : peer, told, own];
    return [...new Set(addresses.filter((address) => address !== undefined))];
  }

  /** The addresses of all accepted nodes. */
  addresses(): ReadonlyMap<NodeId, readonly string[]> {
    const addresses = new Map<NodeId, readonly string[]>();
    for (const id of [...this.#peers.keys(), ...this.#introduced.keys()]) {
      const ofNode = this.addressesOf(id);
      if (ofNode.length > 0) addresses.set(id, ofNode);
    }
    return addresses;
  }

  #mayBeHeard({ introduction: { from, configurationIndex }, isProved }: Omit<Known, 'atMs'>): boolean {
    if (this.#peers.has(from)) return true;
    if (configurationIndex <= (this.#configurationIndex ?? 0)) return false;
    return isProved || (this.#configurationIndex === null && (this.#told.size === 0 || this.#told.has(from)));
  }

  #forgetUnknownNodes(): void {
    const unknown = [...this.#introduced.keys()].filter((id) => !this.#peers.has(id));
    for (const id of unknown.slice(0, -maxUnknownNodes)) this.#introduced.delete(id);
  }
}

function unknownNode(id: NodeId): Refusal {
  return { code: 'unknown-node', who: `${shownName(id)}, which is no member` };
}

/** Quotes a name for use in a notice, unless it is short and contains only safe characters. */
export function shownName(name: string): string {
  return /^[\w.:-]{1,64}$/.test(name) ? name : quoted(name);
}

/** Quotes text received from another node for use in a notice. */
export function quoted(text: string): string {
  return JSON.stringify(text.slice(0, 200));
}
