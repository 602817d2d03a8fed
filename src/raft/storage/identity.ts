import { ByteWriter } from '../../base/bytes.ts';
import type { Random } from '../../base/random.ts';
import { type NodeStart, startsByNode } from '../codec/directories.ts';
import { list, optional, u53 } from '../codec/values.ts';
import type { NodeId } from '../protocol/messages.ts';
import type { Directory } from './directory.ts';
import { identityFile, openedFile, sealedFile } from './file-format.ts';

/** The contents of the `identity` file: random IDs that distinguish a directory from its copies, and the cluster's log from other logs. */
export interface StoredIdentity {
  /** How many times the node had started when this file was written. The last ID in `startIds` belongs to that start. */
  readonly count: number;
  readonly startIds: readonly number[];
  readonly logId: number | null;
  /** For each member, the boot count and random ID of the latest start that this node has seen. */
  readonly metStarts: ReadonlyMap<NodeId, NodeStart>;
}

/**
 * The number of recent start IDs that this node keeps. A peer checks that the last start ID it saw is in this list, because an older copy of the
 * directory would lack it. If the node has restarted so often that the ID has dropped off the list, the peer skips the check.
 */
const keptStarts = 100;

/** Returns a random 53-bit ID. */
export function newId(random: Random): number {
  return random.integer(0, 0x1f_ffff) * 0x1_0000_0000 + random.integer(0, 0xffff_ffff);
}

/**
 * Returns the contents of the `identity` file with a new random ID for this start, which is number `count`.
 *
 * The file may lag several starts behind, because a node can crash after writing `boot` and before writing this file. Each missed start also gets a
 * random ID. This is safe because no peer has recorded an ID for those starts.
 */
export function identityOfStart(count: number, before: StoredIdentity | null, random: Random): StoredIdentity {
  const { startIds, ...known } = before ?? { count: 0, startIds: [], logId: null, metStarts: new Map() };
  const added = Array.from({ length: Math.min(keptStarts, count - known.count) }, () => newId(random));
  return { ...known, count, startIds: [...startIds, ...added].slice(-keptStarts) };
}

export async function readIdentity(directory: Directory): Promise<StoredIdentity | null> {
  const found = await directory.read('identity');
  return found === null ? null : identityIn(directory.pathOf('identity'), found);
}

/** Decodes the contents of the `identity` file. Throws `corrupt-boot` if it is corrupt. */
export function identityIn(path: string, bytes: Uint8Array): StoredIdentity {
  return openedFile(identityFile, path, bytes, (reader) => ({
    count: reader.u53(),
    startIds: ids.read(reader),
    logId: idOrNull.read(reader),
    metStarts: startsByNode.read(reader),
  }));
}

export async function storeIdentity(directory: Directory, identity: StoredIdentity): Promise<void> {
  const content = new ByteWriter().u53(identity.count);
  ids.write(content, identity.startIds);
  idOrNull.write(content, identity.logId);
  startsByNode.write(content, identity.metStarts);
  await directory.replace('identity', sealedFile(identityFile, content));
}

const ids = list(u53);
const idOrNull = optional(u53);
