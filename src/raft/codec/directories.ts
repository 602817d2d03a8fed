// The IDs by which nodes recognize each other's data directories, and their codecs. A changed ID
// shows that a peer has lost its data. The IDs are stored on disk and exchanged in handshakes;
// transport/peer-identities.ts explains how they are checked.

import type { NodeId } from '../protocol/messages.ts';
import { type Codec, list, record, text, u53 } from './values.ts';

/**
 * One life of a node's process, from a start to the next stop or crash. `count` is its boot count,
 * starting at 1, and `id` is random.
 */
export interface Incarnation {
  readonly count: number;
  readonly id: number;
}

/** The record that a node stores about a peer once they have connected. */
export interface KnownPeer {
  /** The random ID of the peer's directory. */
  readonly directoryId: number;
  /**
   * The boot count and random ID of the peer's latest incarnation that connected to this node. Null
   * if unknown.
   */
  readonly start: Incarnation | null;
}

/** Nodes store these settings, and connect only if they agree on them. */
export interface SharedSettings {
  /**
   * The checksum of the initial members' names. On a joining node it is null, until that node
   * adopts the value of the first peer whose connection it accepts.
   */
  readonly foundersId: number | null;
  /**
   * How long a node refuses to vote after it has heard from a leader, even if it restarts. Lease
   * reads rely on this promise. The value is the minimum election timeout, or 0 without lease
   * reads.
   */
  readonly leaseGrantMs: number;
}

/** The data that a node stores on disk about its cluster. */
export interface KnownCluster extends SharedSettings {
  /** The random ID of the cluster's log. Null until this node has committed an entry. */
  readonly logId: number | null;
  /** Every member that this node has ever been connected to. */
  readonly peers: ReadonlyMap<NodeId, KnownPeer>;
}

export const incarnation = record<Incarnation>((field) => ({ count: field(u53), id: field(u53) }));
export const directoryIds = mapByNode(u53);
export const incarnationsByNode = mapByNode(incarnation);

/** Encodes a map as a list of its entries. */
function mapByNode<T>(codec: Codec<T>): Codec<ReadonlyMap<NodeId, T>> {
  const values = list(
    record<{ readonly node: NodeId; readonly value: T }>((field) => ({ node: field(text), value: field(codec) })),
  );
  return {
    minBytes: values.minBytes,
    write: (writer, map) =>
      values.write(
        writer,
        Array.from(map, ([node, value]) => ({ node, value })),
      ),
    read: (reader) => new Map(values.read(reader).map(({ node, value }) => [node, value])),
  };
}

/**
 * Creates peer records from directory IDs alone. Each record's `start` is null, meaning that it is
 * unknown which run of the peer's process last connected.
 */
export function toKnownPeers(directories: Iterable<readonly [NodeId, number]>): ReadonlyMap<NodeId, KnownPeer> {
  return new Map(Array.from(directories, ([id, directoryId]) => [id, { directoryId, start: null }]));
}
