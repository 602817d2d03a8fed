import type { Random } from '../../base/random.ts';
import { type Incarnation, incarnationsByNode, type SharedSettings } from '../codec/directories.ts';
import { list, optional, record, u53 } from '../codec/values.ts';
import type { NodeId } from '../protocol/messages.ts';
import type { Directory } from './directory.ts';
import { decodeFile, encodeFile, identityFile } from './file-format.ts';

/**
 * The contents of the `identity` file: random IDs that distinguish a directory from its copies, and
 * the cluster's log from other logs. It also has the settings that must match those of the peers: a
 * checksum of the initial members' names (`foundersId`), and how long a node withholds its vote for
 * the sake of the leader's read lease (`leaseGrantMs`).
 *
 * Each incarnation gets a new random ID.
 */
export interface StoredIdentity extends SharedSettings {
  /**
   * How many times the node had started when this file was written. The last ID in `incarnationIds`
   * belongs to that start.
   */
  readonly count: number;
  readonly incarnationIds: readonly number[];
  readonly logId: number | null;
  /**
   * For each member, the start count and random ID of the latest incarnation that this node has
   * seen.
   */
  readonly peerIncarnations: ReadonlyMap<NodeId, Incarnation>;
}

export const emptyIdentity: StoredIdentity = {
  count: 0,
  incarnationIds: [],
  logId: null,
  peerIncarnations: new Map(),
  foundersId: null,
  leaseGrantMs: 0,
};

/**
 * The number of recent incarnation IDs that this node keeps. A peer checks that the last
 * incarnation ID it saw is in this list, because an older copy of the directory would lack it. If
 * the node has restarted so often that the ID has dropped off the list, the peer skips the check.
 */
const maxIncarnationIds = 100;

/** Where IDs come from: `node:crypto`, or a seeded stream in a simulation. */
export type IdSource = Pick<Random, 'integer'>;

/** Returns a random 53-bit ID. */
export function newId(random: IdSource): number {
  return random.integer(0, 0x1f_ffff) * 0x1_0000_0000 + random.integer(0, 0xffff_ffff);
}

/**
 * Returns the contents of the `identity` file with a new random ID for this start, which is number
 * `count`.
 *
 * The file may lag several starts behind, because a node can crash after counting a start in the
 * file `boot` and before writing this file. Each missed start also gets a random ID. This is safe
 * because no peer has recorded an ID for those starts.
 */
export function nextIdentity(count: number, previous: StoredIdentity | null, random: IdSource): StoredIdentity {
  const known = previous ?? emptyIdentity;
  const newStarts = Math.min(maxIncarnationIds, count - known.count);
  const added = Array.from({ length: newStarts }, () => newId(random));
  return { ...known, count, incarnationIds: [...known.incarnationIds, ...added].slice(-maxIncarnationIds) };
}

export async function readIdentity(directory: Directory): Promise<StoredIdentity | null> {
  const bytes = await directory.read('identity');
  return bytes === null ? null : decodeIdentity(directory.pathOf('identity'), bytes);
}

/** Decodes the contents of the `identity` file. Throws `corrupt-boot` if it is corrupt. */
export function decodeIdentity(path: string, bytes: Uint8Array): StoredIdentity {
  return decodeFile(identityFile, identityCodec, path, bytes);
}

export async function storeIdentity(directory: Directory, identity: StoredIdentity): Promise<void> {
  await directory.replace('identity', encodeFile(identityFile, identityCodec, identity));
}

const identityCodec = record<StoredIdentity>((field) => ({
  count: field(u53),
  incarnationIds: field(list(u53)),
  logId: field(optional(u53)),
  peerIncarnations: field(incarnationsByNode),
  foundersId: field(optional(u53)),
  leaseGrantMs: field(u53),
}));
