// Makes backups, and creates new clusters from them. Each of the three entry points copies a
// snapshot and the entries after it into an empty directory:
//
//   backUp           a node's files            -> a backup
//   backUpState      a running node's state    -> a backup (for `Raft.backup`)
//   recoverCluster   a backup or stopped node  -> the first node of a new cluster
//
// The file that makes a copy usable is written last: the manifest of a backup, or the boot record
// of a node. So an interrupted copy is never taken for a complete one.
//
// The *boot record* names a directory's *owner*: its node and cluster, or `backupOwner` for a
// backup.

import { assert } from '../base/assert.ts';
import { type Callback, ChaosError, failure, success } from '../base/errors.ts';
import { type Clock, sleep, toPromise } from '../base/ports/clock.ts';
import type { Disk } from '../base/ports/disk.ts';
import { seededRandom } from '../base/random.ts';
import { checkKeys, checkName, parseAddressOption } from './config-validation.ts';
import type { RaftDriver } from './driver/driver.ts';
import { machineEnvironment } from './environment.ts';
import { toVoters } from './member.ts';
import type { Write } from './protocol/events.ts';
import type { Configuration, Entry, NodeId, SnapshotMeta } from './protocol/messages.ts';
import type { State } from './protocol/state.ts';
import { configurationsIn } from './protocol/step-context.ts';
import { type BootRecord, backupOwner, type DirectoryOwner, readBoot, storeBoot } from './storage/boot-record.ts';
import { Directory, isLockName } from './storage/directory.ts';
import { markFileName } from './storage/durable-mark.ts';
import { logFile } from './storage/file-format.ts';
import { FileStorage, readStored } from './storage/file-storage.ts';
import { emptyIdentity, newId, storeIdentity } from './storage/identity.ts';
import { corruptBackupError, type Manifest, manifestName, storeManifest, verifyManifest } from './storage/manifest.ts';
import { SnapshotFiles } from './storage/snapshot-files.ts';
import type { RecoveredState } from './storage/storage.ts';

/**
 * The source and destination of a backup. A backup resembles a node's directory, but a node cannot
 * start from it directly. Use `recoverCluster` to start a new cluster from it.
 */
export interface BackupConfig {
  /** The directory to back up. It is not modified, and its node may be running. */
  readonly from: string;
  /** The backup directory. It must be empty or not exist yet. */
  readonly path: string;
}

export interface RecoveryConfig {
  /** A backup, or a stopped node's directory. It is not modified. */
  readonly from: string;
  /** The directory for the new cluster's first node. It must be empty or not exist yet. */
  readonly path: string;
  /** The name of the new cluster's first node. */
  readonly self: NodeId;
  /** The `host:port` address at which other nodes will reach the new cluster's first node. */
  readonly address: string;
  /** The new cluster's name. Defaults to the old cluster's name. */
  readonly clusterId?: string | undefined;
}

/** Describes the contents of a backup or a recovered cluster. */
export interface Recovery {
  /**
   * The term and index of the last log entry. To choose which node to recover from, pick the one
   * with the highest term, breaking ties by index. That node has the most acknowledged messages.
   */
  readonly lastTerm: number;
  readonly lastIndex: number;
  /** The members of the old cluster, from the latest configuration in the log. */
  readonly members: readonly NodeId[];
}

export function describeRecovery({ lastTerm, lastIndex, members }: Recovery): string {
  return `the log up to entry ${lastIndex} of term ${lastTerm}, of a cluster with ${members.join(', ')}`;
}

export interface RecoveryDeps {
  readonly clock: Clock;
  readonly disk: Disk;
}

/** The chunk size for copying snapshots, in bytes. */
const chunkBytes = 1024 * 1024;
/**
 * The maximum number of attempts to copy a running node's files. The node may replace files while
 * they are being read.
 */
const maxAttempts = 10;
const retryDelayMs = 100;
/** The errors that a reader gets if the node changes its files at that moment. */
const replacedFileCodes = ['ENOENT', 'no-snapshot', 'corrupt-log', 'corrupt-snapshot'];

/**
 * Copies a node's state to a new directory, even while the node is running. The copy reflects the
 * node's disk, so it may lack the newest messages or include messages that were never acknowledged.
 * For an exact backup, use `Raft.backup`.
 *
 * Rejects with `wrong-directory` if `from` is not a node's directory or `path` is not empty or is
 * inside `from`, and with `corrupt-log` or a similar code if `from` is corrupt.
 */
export async function backUp(config: BackupConfig, ports: RecoveryDeps | null = null): Promise<Recovery> {
  checkKeys('the backup configuration', config, ['from', 'path']);
  const { clock, disk, from, to } = resolveDirectories(config, ports);
  checkOutside(to, from.path);
  const source = await verifySource(from);

  // A running node may replace a file while it is being copied. The copy then starts again.
  return await writeToEmptyDirectory(to, async () => {
    for (let attempt = 1; ; attempt++) {
      try {
        return await storeBackup({ clock, disk }, to, await readState(from, source), source);
      } catch (error) {
        const isReplaced = error instanceof ChaosError && replacedFileCodes.includes(error.code);
        if (!isReplaced || attempt === maxAttempts) {
          throw error;
        }
        for (const name of await to.listDataFiles()) {
          await to.remove(name);
        }
        await sleep(clock, retryDelayMs);
      }
    }
  });
}

/** Writes the committed state of a running node to a new directory. */
export async function backUpState(
  { clock, disk }: RecoveryDeps,
  { from, path }: BackupConfig,
  clusterId: string,
  node: { readonly state: () => State; readonly withSnapshot: RaftDriver['withSnapshot'] },
): Promise<Recovery> {
  const to = new Directory(clock, disk, path);
  checkOutside(to, from);
  return await writeToEmptyDirectory(to, () => {
    const { snapshot, log, commitIndex, term, config } = node.state();
    const snapshotIndex = snapshot?.index ?? 0;
    const entries = commitIndex > snapshotIndex ? log.slice(snapshotIndex + 1, commitIndex) : [];
    const source = { owner: { ...backupOwner, clusterId }, initialMembers: config.initial };
    return node.withSnapshot(snapshotIndex, (chunks) =>
      storeBackup({ clock, disk }, to, { term, snapshot, entries, chunks }, source),
    );
  });
}

/**
 * Creates a new cluster from a backup or, if a majority of the old cluster is permanently lost,
 * from one stopped node's directory. Afterward, start a node on `path` with only itself in `peers`,
 * and add more nodes with `addMember`. Nodes from the old cluster are rejected even if both
 * clusters have the same name.
 *
 * Messages that the source node had not received are lost, even if they were acknowledged. All
 * messages that it had received are delivered, even if they were never acknowledged.
 *
 * The new cluster's terms and session IDs are above those of the old one. They are also above those
 * of earlier recoveries, provided that the wall clock has not gone back since then, because they
 * are derived from the time.
 *
 * Rejects with `directory-in-use` if the node is still running, with `wrong-directory` if `path` is
 * not empty or is inside `from`, with `corrupt-backup` if a file of a backup is missing, truncated,
 * changed or not in the manifest, and with `corrupt-log` or a similar code if a node's directory is
 * corrupt. In these cases nothing is written to `path`.
 */
export async function recoverCluster(config: RecoveryConfig, ports: RecoveryDeps | null = null): Promise<Recovery> {
  checkKeys('the recovery configuration', config, ['from', 'path', 'self', 'address', 'clusterId']);

  const { self, address } = config;
  checkName('self', self);
  parseAddressOption('address', address);
  if (config.clusterId !== undefined) {
    checkName('clusterId', config.clusterId);
  }

  const { clock, disk, from, to } = resolveDirectories(config, ports);
  checkOutside(to, from.path);
  const source = await verifySource(from);
  const { owner, initialMembers } = source;

  // The lock proves that the source's node has stopped. A backup has no node.
  const unlock = owner.id === backupOwner.id ? async () => {} : await lockUnlessReadOnly(from);
  try {
    const state = await readState(from, source);
    const singleVoter = toVoters({ [self]: address });
    const random =
      ports === null ? machineEnvironment().ports.ids : seededRandom(0).fork(`${clock.wallMs()} ${clock.nowNs()}`);
    const logId = newId(random);

    return await writeToEmptyDirectory(to, async () => {
      const { snapshot, entries } = state;
      await storeState({ clock, disk }, to, {
        ...state,
        term: recoveryTerm(state.term, clock),
        snapshot: snapshot && { ...snapshot, configuration: singleVoter },
        entries: entries.map((entry) => rewriteEntry(entry, singleVoter, logId)),
      });

      const { clusterId = owner.clusterId } = config;
      await storeIdentity(to, { ...emptyIdentity, logId });
      await storeBoot(
        to,
        { id: self, clusterId },
        { ...emptyBootRecord, initialMembers: singleVoter, directoryId: newId(random) },
      );
      return summarizeState(state, initialMembers);
    });
  } finally {
    await unlock();
  }
}

/**
 * Returns the first term of a recovered cluster, which must exceed every term reached since the
 * backup. Adding a fixed number would repeat terms if a backup is restored twice. So the term is
 * the wall-clock time in milliseconds, which grows faster than elections can raise a term. If the
 * clock is not ahead of the stored term, the fallback is to add a large number.
 */
function recoveryTerm(storedTerm: number, clock: Clock): number {
  const wallMs = Math.floor(clock.wallMs());
  return wallMs > storedTerm ? wallMs : storedTerm + 1_000_000;
}

const emptyBootRecord = { count: 0, directoryId: 0, peerDirectoryIds: new Map() };

/** The state of a node: a snapshot and the entries after it. */
interface CopiedState {
  readonly term: number;
  readonly snapshot: SnapshotMeta | null;
  /** Streams the snapshot's data. */
  readonly chunks: () => AsyncIterable<Uint8Array>;
  readonly entries: readonly Entry[];
}

function resolveDirectories({ from, path }: BackupConfig, ports: RecoveryDeps | null) {
  const environment = ports === null ? machineEnvironment() : { ports, resolvePath: (name: string) => name };
  const { clock, disk } = environment.ports;
  const directory = (name: string) => new Directory(clock, disk, environment.resolvePath(name));
  return { clock, disk, from: directory(from), to: directory(path) };
}

type OwnerRecord = Pick<BootRecord, 'initialMembers'> & { readonly owner: DirectoryOwner };
/**
 * The metadata of the directory being copied: its owner, and its manifest if it is a backup rather
 * than a node's directory.
 */
type Source = OwnerRecord & { readonly manifest: Manifest | null };

async function verifySource(from: Directory): Promise<Source> {
  const manifest = await verifyManifest(from);
  const boot = await readBoot(from);
  if (manifest === null && boot?.owner.id === backupOwner.id) {
    throw corruptBackupError(
      from.pathOf(manifestName),
      'is missing: the backup was interrupted, or only some of its files were moved here',
    );
  }
  if (boot !== null) {
    return { ...boot, manifest };
  }
  const problem = `is not a node's data directory or a complete backup: it has no file named "boot" or "${manifestName}"`;
  throw new ChaosError('wrong-directory', `${from.path} ${problem}`, {
    remedy: 'Pass a backup, or the data directory (`path`) of a node.',
  });
}

/**
 * Throws if the destination is inside the source directory. The copy would modify the source and be
 * deleted along with it.
 */
function checkOutside(to: Directory, source: string): void {
  if (!to.path.startsWith(`${source}/`)) {
    return;
  }
  throw new ChaosError('wrong-directory', `${to.path} is inside ${source}, the source directory`, {
    remedy: 'Choose a destination outside the source directory.',
  });
}

/**
 * Creates the directory and runs `write` under its lock, so that two copies cannot mix. Throws
 * unless the directory is empty.
 */
async function writeToEmptyDirectory<T>(to: Directory, write: () => Promise<T>): Promise<T> {
  await to.mkdir();
  // Check for emptiness twice: before locking, to leave no lock file in a rejected directory, and
  // after, in case another copy finished meanwhile.
  await checkEmpty(to);
  const unlock = await to.lock();
  try {
    await checkEmpty(to);
    return await write();
  } finally {
    await unlock();
    // A lock file that cannot be removed is harmless, because readers ignore it.
    for (const name of (await to.names()).filter(isLockName)) {
      await to.remove(name).catch(() => undefined);
    }
  }
}

async function checkEmpty(directory: Directory): Promise<void> {
  const names = await directory.listDataFiles();
  if (names.length === 0) {
    return;
  }
  throw new ChaosError(
    'wrong-directory',
    `${directory.path} is not empty: it contains ${names.slice(0, 3).join(', ')}`,
    {
      remedy: 'Choose a destination that does not exist yet.',
    },
  );
}

/**
 * Locks a directory. Skips the lock if the directory is read-only, because no node can be using it.
 */
async function lockUnlessReadOnly(directory: Directory): Promise<() => Promise<void>> {
  try {
    return await directory.lock();
  } catch (error) {
    if (error instanceof ChaosError && error.code === 'EROFS') {
      return async () => {};
    }
    throw error;
  }
}

/**
 * Reads a directory's snapshot and the entries after it. A `stale` log, one that does not contain
 * the snapshot's last entry, is left out.
 */
async function readState(from: Directory, { manifest, initialMembers }: Source): Promise<CopiedState> {
  const snapshots = new SnapshotFiles(from, chunkBytes);
  const { snapshot, replay, entries } = await readStored(from, snapshots);
  if (replay.segments.length === 0) {
    throw logFile.corruptionError(from.path, 0, 'has a boot record, but no log');
  }

  const chunks = () => readChunks(snapshots, snapshot);
  const state = { term: replay.image.term, snapshot, chunks, entries: entries === 'stale' ? [] : entries };

  const { lastIndex, lastTerm } = summarizeState(state, initialMembers);
  if (manifest === null || (manifest.lastIndex === lastIndex && manifest.lastTerm === lastTerm)) {
    return state;
  }
  const listed = `entry ${manifest.lastIndex} of term ${manifest.lastTerm}`;
  const actual = `entry ${lastIndex} of term ${lastTerm}`;
  throw corruptBackupError(from.pathOf(manifestName), `lists ${listed} as the last, but the log ends with ${actual}`);
}

async function* readChunks(snapshots: SnapshotFiles, snapshot: SnapshotMeta | null): AsyncGenerator<Uint8Array> {
  assert(snapshot !== null, 'there must be a snapshot to copy');
  let offset = 0;
  let isLast = false;
  while (!isLast) {
    const chunk = await snapshots.read(snapshot.index, offset, chunkBytes);
    assert(chunk !== null, 'the snapshot disappeared while it was being copied');
    yield chunk.data;
    isLast = chunk.last;
    offset += chunk.data.length;
  }
}

/**
 * Writes a backup. It leaves out the file in which a node's storage records how far its log is
 * synced (`markFileName`).
 */
async function storeBackup(
  { clock, disk }: RecoveryDeps,
  to: Directory,
  state: CopiedState,
  { owner, initialMembers }: OwnerRecord,
): Promise<Recovery> {
  await storeState({ clock, disk }, to, state);
  await to.remove(markFileName);
  await storeBoot(to, { ...owner, ...backupOwner }, { ...emptyBootRecord, initialMembers });
  await storeManifest(to, summarizeState(state, initialMembers));
  return summarizeState(state, initialMembers);
}

/**
 * Writes a node's copied state to a new, locked directory, except for the boot record. A node
 * cannot start there without that record, so an incomplete copy is never used.
 */
async function storeState(
  { clock, disk }: RecoveryDeps,
  to: Directory,
  { term, snapshot, chunks, entries }: CopiedState,
): Promise<void> {
  const storage = new FileStorage(clock, disk, to.path, { isLocked: true });
  const writes = toLogWrites(term, snapshot, entries);

  // The storage reports on writes through these events. They call `onLogStored` once the last write
  // is durable, or a write fails. That callback is set below, when the log is written.
  let onLogStored: Callback<void> = () => {};
  const events = {
    onDurable: (write: number) => {
      if (write === writes.length) {
        onLogStored(success(undefined));
      }
    },
    onFailure: (error: ChaosError) => onLogStored(failure(error)),
  };

  await toPromise<RecoveredState>(clock, (done) => storage.open(events, done));
  try {
    if (snapshot !== null) {
      let offset = 0;
      const store = async ({ data, last }: { data: Uint8Array; last: boolean }): Promise<void> => {
        await toPromise<void>(clock, (done) => storage.receiveSnapshot({ snapshot, offset, data, last }, done));
        offset += data.length;
      };
      // The end of the stream is known only afterwards, so an empty chunk marks it.
      for await (const data of chunks()) {
        await store({ data, last: false });
      }
      await store({ data: new Uint8Array(), last: true });
    }

    await toPromise<void>(clock, (done) => {
      onLogStored = done;
      for (const write of writes) {
        storage.append(write);
      }
    });
  } finally {
    await toPromise<void>(clock, (done) => storage.close(done));
  }
}

/**
 * Returns the storage writes that build the log, numbered from 1. The first starts an empty log
 * after the snapshot, and each of the others appends one entry.
 */
function toLogWrites(term: number, snapshot: SnapshotMeta | null, entries: readonly Entry[]): Write[] {
  const restartAfter = snapshot === null ? null : { index: snapshot.index, term: snapshot.term };
  const writes: Write[] = [{ write: 1, term, votedFor: null, restartAfter, truncateFrom: null, entries: [] }];
  for (const entry of entries) {
    const write = writes.length + 1;
    writes.push({ write, term, votedFor: null, restartAfter: null, truncateFrom: null, entries: [entry] });
  }
  return writes;
}

function summarizeState({ snapshot, entries }: CopiedState, initialMembers: Configuration): Recovery {
  const first = (snapshot?.index ?? 0) + 1;
  const lastInLog = configurationsIn(first, entries).at(-1);
  const configuration = lastInLog?.configuration ?? snapshot?.configuration ?? initialMembers;
  return {
    lastTerm: entries.at(-1)?.term ?? snapshot?.term ?? 0,
    lastIndex: first - 1 + entries.length,
    members: configuration.map(({ id }) => id),
  };
}

/**
 * Rewrites a log entry for the new cluster. The log's first entry gets the new log ID, a random
 * number that distinguishes this cluster's log from the old cluster's. A configuration entry gets
 * the new node as its only member, because that node could not win an election if it needed the old
 * members' votes. Other entries are unchanged.
 */
function rewriteEntry(entry: Entry, singleVoter: Configuration, logId: number): Entry {
  if (entry.kind === 'log-id') {
    return { ...entry, logId };
  }
  return entry.kind === 'configuration' ? { ...entry, configuration: singleVoter } : entry;
}
