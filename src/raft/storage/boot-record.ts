import { ByteWriter } from '../../base/bytes.ts';
import { ChaosError } from '../../base/errors.ts';
import type { Random } from '../../base/random.ts';
import { directoryIds, type KnownCluster } from '../codec/directories.ts';
import { configuration } from '../codec/entries.ts';
import type { Configuration, NodeId } from '../protocol/messages.ts';
import type { Directory } from './directory.ts';
import { bootFile, logFile, openedFile, sealedFile } from './file-format.ts';
import { identityOfStart, newId, readIdentity, storeIdentity } from './identity.ts';
import { readLog } from './log-replay.ts';
import { manifestName } from './manifest.ts';
import { makeSegment, segmentNumbers } from './segments.ts';
import { snapshotIndices } from './snapshot-files.ts';

/** The node and the cluster that a directory belongs to. The owner never changes. */
export interface DirectoryOwner {
  readonly id: NodeId;
  readonly clusterId: string;
}

/** The placeholder owner of a backup. A backup belongs to a cluster but not to any of its nodes. */
export const nobody = { id: '' };

export interface Boot {
  /** The number of times the node has started, including this time. */
  readonly count: number;
  /** The cluster's initial members, as of the node's first start. Empty if the node joined an existing cluster. */
  readonly founders: Configuration;
  /** A random ID assigned when the directory was created. Peers use it to detect a node that has lost its directory. */
  readonly directoryId: number;
  /**
   * The random IDs of the node's most recent starts, ending with the current one. Each start generates a new ID. An older copy of the directory lacks
   * the latest ID, which is how peers recognize it as a copy.
   */
  readonly startIds: readonly number[];
  readonly cluster: KnownCluster;
}

/** The contents of the `boot` file. */
export interface BootRecord extends Pick<Boot, 'count' | 'founders' | 'directoryId'> {
  /** The directory ID of every member that this node has ever been connected to. */
  readonly metDirectories: ReadonlyMap<NodeId, number>;
}

/**
 * Increments the node's boot count in the `boot` file, which has this layout:
 *
 *   preamble | checksum of the rest (u32) | node id | cluster id | count (u53) | founders (configuration)
 *   | directoryId (u53) | number of met directories (u32) | node id and directoryId (u53) of each
 *
 * No two starts get the same count, because the caller holds the directory lock and the file is durable before this function resolves. The founders
 * from the first start are preserved, because a majority of a different set of founders could form a second cluster. The file is replaced with an
 * atomic rename, so a crash leaves either the old or the new version.
 *
 * The log is created before this file, so a directory that has a boot record but no log has lost its log.
 */
export async function countBoot(
  directory: Directory,
  owner: DirectoryOwner,
  founders: Configuration,
  random: Random,
): Promise<Boot> {
  const before = await readBoot(directory);
  if (before !== null) checkOwner(directory.path, before.owner, owner);
  const names = await directory.names();
  if (before === null) await beginLog(directory, names);
  else if (segmentNumbers(names).length === 0) {
    throw logFile.damaged(directory.path, 0, `has no log, although its node was started ${before.count} times`);
  }
  const record = {
    count: (before?.count ?? 0) + 1,
    founders: before?.founders ?? founders,
    directoryId: before?.directoryId ?? newId(random),
    metDirectories: before?.metDirectories ?? new Map<NodeId, number>(),
  };
  await storeBoot(directory, owner, record);
  const identity = identityOfStart(record.count, await readIdentity(directory), random);
  await storeIdentity(directory, identity);
  const { startIds, logId, metStarts } = identity;
  const met = Array.from(
    record.metDirectories,
    ([id, theirs]) => [id, { directoryId: theirs, start: metStarts.get(id) ?? null }] as const,
  );
  return { ...record, startIds, cluster: { logId, met: new Map(met) } };
}

/**
 * Persists the cluster's log ID, and the directory ID and latest start of each member that this node has met. `before` is the state currently on
 * disk. It is used to avoid rewriting the `boot` file if nothing in it has changed.
 */
export async function storeCluster(
  directory: Directory,
  owner: DirectoryOwner,
  before: Boot,
  cluster: KnownCluster,
): Promise<void> {
  const { count, startIds } = before;
  const metStarts = Array.from(cluster.met).flatMap(([id, { start }]) =>
    start === null ? [] : [[id, start] as const],
  );
  await storeIdentity(directory, { count, startIds, logId: cluster.logId, metStarts: new Map(metStarts) });
  const [old, metDirectories] = [directoriesOf(before.cluster), directoriesOf(cluster)];
  const isSame =
    old.size === metDirectories.size && [...old].every(([id, theirs]) => metDirectories.get(id) === theirs);
  if (!isSame) await storeBoot(directory, owner, { ...before, metDirectories });
}

function directoriesOf({ met }: KnownCluster): ReadonlyMap<NodeId, number> {
  return new Map([...met].map(([id, { directoryId }]) => [id, directoryId]));
}

/** Replaces the boot record without incrementing the boot count. */
export async function storeBoot(directory: Directory, owner: DirectoryOwner, boot: BootRecord): Promise<void> {
  await directory.replace('boot', encode(owner, boot));
}

/** Reads the `boot` file. Returns null if it does not exist. */
export async function readBoot(directory: Directory): Promise<(BootRecord & { owner: DirectoryOwner }) | null> {
  const found = await directory.read('boot');
  return found === null ? null : bootIn(directory.pathOf('boot'), found);
}

function encode(
  { id, clusterId }: DirectoryOwner,
  { count, founders, directoryId, metDirectories }: BootRecord,
): Uint8Array {
  const content = new ByteWriter().string(id).string(clusterId).u53(count);
  configuration.write(content, founders);
  directoryIds.write(content.u53(directoryId), metDirectories);
  return sealedFile(bootFile, content);
}

/** Decodes the contents of the `boot` file. Throws `corrupt-boot` if it is corrupt. */
export function bootIn(path: string, bytes: Uint8Array): BootRecord & { owner: DirectoryOwner } {
  return openedFile(bootFile, path, bytes, (reader) => {
    const owner = { id: reader.string(), clusterId: reader.string() };
    const count = reader.u53();
    const founders = configuration.read(reader);
    const directoryId = reader.u53();
    return { owner, count, founders, directoryId, metDirectories: directoryIds.read(reader) };
  });
}

/** Throws if the directory is a backup, complete or not. It needs no lock, which would leave a file in the backup. */
export async function refuseBackup(directory: Directory): Promise<void> {
  const owner = (await readBoot(directory))?.owner;
  if (owner?.id !== nobody.id && (await directory.read(manifestName)) === null) return;
  const what = owner === undefined ? 'an incomplete backup' : `a backup of the cluster ${owner.clusterId}`;
  throw new ChaosError('wrong-directory', `${directory.path} is ${what}`, {
    remedy: 'Begin a new cluster with it by `recoverCluster`, which copies it to the directory of a node.',
  });
}

/**
 * Throws if the directory belongs to another node or cluster. Using it could make this node vote twice in a term or deliver another cluster's
 * messages.
 */
function checkOwner(directory: string, found: DirectoryOwner, { id, clusterId }: DirectoryOwner): void {
  if (found.id === id && found.clusterId === clusterId) return;
  const whose = `is the directory of node ${found.id} of the cluster ${found.clusterId}`;
  throw new ChaosError('wrong-directory', `${directory} ${whose}, not of ${id} of ${clusterId}`, {
    remedy:
      'Give every node a directory of its own, and start this one under its own name. A node cannot change its name: let one with the new name join on an empty directory, and remove the old one from the members.',
  });
}

/**
 * Creates an empty log, unless an interrupted first start already did. Throws if there are entries or a snapshot, because then the boot record
 * was lost, or a backup or recovery was interrupted.
 */
async function beginLog(directory: Directory, names: readonly string[]): Promise<void> {
  const missingBeside = (what: string) => bootFile.damaged(directory.pathOf('boot'), 0, `is missing beside ${what}`);
  if (snapshotIndices(names).length > 0) throw missingBeside('a snapshot');
  if (segmentNumbers(names).length > 0) {
    const { lastGroup } = await readLog(directory, names);
    if (lastGroup !== 0) throw missingBeside('a log');
    return;
  }
  const { file } = await makeSegment(directory, 1);
  await file.close();
}
