// The `boot` file says whose directory this is, and counts the node's starts. Its layout is:
//
//   preamble | checksum of the rest (u32) | node id | cluster id | count (u53)
//   | initial members (configuration) | directoryId (u53)
//   | number of peer directories (u32) | node id and directoryId (u53) of each
//
// A second file, `identity` (identity.ts), holds the random IDs of the cluster's log and of the
// node's incarnations (process starts). `BootInfo` combines the contents of both files.

import { ChaosError } from '../../base/errors.ts';
import { directoryIds, type KnownCluster, type KnownPeer } from '../codec/directories.ts';
import { configuration } from '../codec/entries.ts';
import { record, text, u53 } from '../codec/values.ts';
import type { Configuration, NodeId } from '../protocol/messages.ts';
import type { Directory } from './directory.ts';
import { bootFile, decodeFile, encodeFile, logFile } from './file-format.ts';
import { type IdSource, newId, nextIdentity, readIdentity, storeIdentity } from './identity.ts';
import { readLog } from './log-replay.ts';
import { manifestName } from './manifest.ts';
import { createSegment, segmentNumbers } from './segments.ts';
import { snapshotIndices } from './snapshot-files.ts';

/** The node and the cluster that a directory belongs to. The owner never changes. */
export interface DirectoryOwner {
  readonly id: NodeId;
  readonly clusterId: string;
}

/** The placeholder owner of a backup. A backup belongs to a cluster but not to any of its nodes. */
export const backupOwner = { id: '' };

export interface BootInfo {
  /** The number of times the node has started, including this time. */
  readonly count: number;
  /**
   * The cluster's initial members, as of the node's first start. Empty if the node joined an
   * existing cluster.
   */
  readonly initialMembers: Configuration;
  /**
   * A random ID assigned when the directory was created. Peers use it to detect a node that has
   * lost its directory.
   */
  readonly directoryId: number;
  /**
   * The random IDs of the node's most recent incarnations, ending with the current one. Each start
   * generates a new ID. An older copy of the directory lacks the latest ID, which is how peers
   * recognize it as a copy.
   */
  readonly incarnationIds: readonly number[];
  /**
   * What the node remembers about its cluster: the log's ID, its peers' directories and
   * incarnations, a checksum of the initial members' names (`foundersId`), and how long it must not
   * vote after hearing from a leader, for the sake of lease reads (`leaseGrantMs`).
   */
  readonly cluster: KnownCluster;
}

/** The contents of the `boot` file. */
export interface BootRecord extends Pick<BootInfo, 'count' | 'initialMembers' | 'directoryId'> {
  /** The directory ID of every member that this node has ever been connected to. */
  readonly peerDirectoryIds: ReadonlyMap<NodeId, number>;
}

/**
 * Increments the node's boot count in the `boot` file.
 *
 * No two starts get the same count, because the caller holds the directory lock and the file is
 * durable before this function resolves. The initial members from the first start are preserved,
 * because a majority of a different set of initial members could form a second cluster. The file is
 * replaced with an atomic rename, so a crash leaves either the old or the new version.
 *
 * The log is created before this file, so a directory that has a boot record but no log has lost
 * its log.
 */
export async function recordBoot(
  directory: Directory,
  owner: DirectoryOwner,
  initialMembers: Configuration,
  random: IdSource,
  onFirstStart?: () => void,
): Promise<BootInfo> {
  const previous = await readBoot(directory);
  if (previous !== null) {
    checkOwner(directory.path, previous.owner, owner);
  }

  const names = await directory.names();
  if (previous === null) {
    await createEmptyLog(directory, names);
  } else if (segmentNumbers(names).length === 0) {
    throw logFile.corruptionError(
      directory.path,
      0,
      `has no log, although its node was started ${previous.count} times`,
    );
  }

  const previousIdentity = await readIdentity(directory);
  if (previous !== null && previousIdentity === null) {
    await requireNoData(directory, names, 'identity');
  }

  const boot = {
    count: (previous?.count ?? 0) + 1,
    initialMembers: previous?.initialMembers ?? initialMembers,
    directoryId: previous?.directoryId ?? newId(random),
    peerDirectoryIds: previous?.peerDirectoryIds ?? new Map<NodeId, number>(),
  };
  if (boot.count === 1) {
    onFirstStart?.();
  }
  await storeBoot(directory, owner, boot);
  const identity = nextIdentity(boot.count, previousIdentity, random);
  await storeIdentity(directory, identity);

  const { incarnationIds, logId, foundersId, leaseGrantMs, peerIncarnations } = identity;
  const peers = new Map<NodeId, KnownPeer>();
  for (const [id, directoryId] of boot.peerDirectoryIds) {
    peers.set(id, { directoryId, start: peerIncarnations.get(id) ?? null });
  }
  return { ...boot, incarnationIds, cluster: { logId, foundersId, leaseGrantMs, peers } };
}

/**
 * Persists the cluster's log ID, and the directory ID and latest incarnation of each member that
 * this node has seen. `previous` is the state currently on disk. It is used to avoid rewriting the
 * `boot` file if nothing in it has changed.
 */
export async function storeCluster(
  directory: Directory,
  owner: DirectoryOwner,
  previous: BootInfo,
  cluster: KnownCluster,
): Promise<void> {
  const { count, incarnationIds } = previous;
  const peerIncarnations = Array.from(cluster.peers).flatMap(([id, { start: incarnation }]) =>
    incarnation === null ? [] : [[id, incarnation] as const],
  );
  await storeIdentity(directory, {
    ...cluster,
    count,
    incarnationIds,
    peerIncarnations: new Map(peerIncarnations),
  });

  const old = directoryIdsOf(previous.cluster);
  const peerDirectoryIds = directoryIdsOf(cluster);
  const isSame =
    old.size === peerDirectoryIds.size &&
    [...old].every(([id, peerDirectoryId]) => peerDirectoryIds.get(id) === peerDirectoryId);
  if (!isSame) {
    await storeBoot(directory, owner, { ...previous, peerDirectoryIds });
  }
}

function directoryIdsOf({ peers }: KnownCluster): ReadonlyMap<NodeId, number> {
  return new Map([...peers].map(([id, { directoryId }]) => [id, directoryId]));
}

/** Replaces the boot record without incrementing the boot count. */
export async function storeBoot(directory: Directory, owner: DirectoryOwner, boot: BootRecord): Promise<void> {
  await directory.replace('boot', encodeFile(bootFile, bootCodec, { ...boot, owner }));
}

/** Reads the `boot` file. Returns null if it does not exist. */
export async function readBoot(directory: Directory): Promise<(BootRecord & { owner: DirectoryOwner }) | null> {
  const bytes = await directory.read('boot');
  return bytes === null ? null : decodeBoot(directory.pathOf('boot'), bytes);
}

const ownerCodec = record<DirectoryOwner>((field) => ({ id: field(text), clusterId: field(text) }));
const bootCodec = record<BootRecord & { owner: DirectoryOwner }>((field) => ({
  owner: field(ownerCodec),
  count: field(u53),
  initialMembers: field(configuration),
  directoryId: field(u53),
  peerDirectoryIds: field(directoryIds),
}));

/** Decodes the contents of the `boot` file. Throws `corrupt-boot` if it is corrupt. */
export function decodeBoot(path: string, bytes: Uint8Array): BootRecord & { owner: DirectoryOwner } {
  return decodeFile(bootFile, bootCodec, path, bytes);
}

/**
 * Throws if the directory is a backup, complete or not. A backup is recognized by its placeholder
 * owner or by its manifest file. Call this before locking the directory, because locking would
 * leave a lock file in the backup.
 */
export async function assertNotBackup(directory: Directory): Promise<void> {
  const owner = (await readBoot(directory))?.owner;
  if (owner?.id !== backupOwner.id && (await directory.read(manifestName)) === null) {
    return;
  }
  const description = owner === undefined ? 'an incomplete backup' : `a backup of the cluster ${owner.clusterId}`;
  throw new ChaosError('wrong-directory', `${directory.path} is ${description}`, {
    remedy:
      'Use `raft-admin recover` or `recoverCluster` to restore it for the first node of a new cluster. The others then `join`.',
  });
}

/**
 * Throws if the directory belongs to another node or cluster. Using it could make this node vote
 * twice in a term or deliver another cluster's messages.
 */
function checkOwner(directory: string, actual: DirectoryOwner, { id, clusterId }: DirectoryOwner): void {
  if (actual.id === id && actual.clusterId === clusterId) {
    return;
  }
  const ownership = `is the directory of node ${actual.id} of the cluster ${actual.clusterId}`;
  throw new ChaosError('wrong-directory', `${directory} ${ownership}, not of ${id} of ${clusterId}`, {
    remedy:
      'Correct `path`, `self` or `clusterId`. Each node has its own directory, and neither a node nor a cluster can be renamed.',
  });
}

/** Creates an empty log, unless an interrupted first start already did. */
async function createEmptyLog(directory: Directory, names: readonly string[]): Promise<void> {
  await requireNoData(directory, names, 'boot');
  if (segmentNumbers(names).length > 0) {
    return;
  }
  const { file } = await createSegment(directory, 1);
  await file.close();
}

/**
 * Throws if the directory has log records or a snapshot although the file `missing` is absent. A
 * node writes that file before any data, so either the file was lost, or a backup or recovery was
 * interrupted. Log records are written in numbered groups, so `lastGroup` is 0 for an empty log.
 */
async function requireNoData(directory: Directory, names: readonly string[], missing: string): Promise<void> {
  const missingFileError = (description: string) =>
    bootFile.corruptionError(directory.pathOf(missing), 0, `is missing, but the directory contains ${description}`);
  if (snapshotIndices(names).length > 0) {
    throw missingFileError('a snapshot');
  }
  if (segmentNumbers(names).length > 0 && (await readLog(directory, names)).lastGroup !== 0) {
    throw missingFileError('a log');
  }
}
