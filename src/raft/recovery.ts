import { assert } from '../base/assert.ts';
import { type Callback, ChaosError, failure, success } from '../base/errors.ts';
import { type Clock, promised, sleep } from '../base/ports/clock.ts';
import type { Disk } from '../base/ports/disk.ts';
import { seededRandom } from '../base/random.ts';
import { checkedAddress, checkKeys, checkName } from './config-checks.ts';
import { votersAt } from './member.ts';
import type { Write } from './protocol/events.ts';
import type { Configuration, Entry, NodeId, SnapshotMeta } from './protocol/messages.ts';
import type { State } from './protocol/state.ts';
import { configurationsIn } from './protocol/step-context.ts';
import { realWorld } from './real-world.ts';
import { type BootRecord, type DirectoryOwner, nobody, readBoot, storeBoot } from './storage/boot-record.ts';
import { type Directory, directoryAt, isLockName } from './storage/directory.ts';
import { markName } from './storage/durable-mark.ts';
import { logFile } from './storage/file-format.ts';
import { FileStorage, readStored } from './storage/file-storage.ts';
import { newId, storeIdentity } from './storage/identity.ts';
import { corruptBackup, type Manifest, manifestName, storeManifest, verifyManifest } from './storage/manifest.ts';
import { SnapshotFiles } from './storage/snapshot-files.ts';
import type { Recovered } from './storage/storage.ts';

/**
 * The source and destination of a backup. A backup resembles a node's directory, but a node cannot start from it directly. Use `recoverCluster` to
 * start a new cluster from it.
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
  readonly clusterId?: string;
}

/** Describes the contents of a backup or a recovered cluster. */
export interface Recovery {
  /**
   * The term and index of the last log entry. To choose which node to recover from, pick the one with the highest term, breaking ties by index. That
   * node has the most acknowledged messages.
   */
  readonly lastTerm: number;
  readonly lastIndex: number;
  /** The members of the old cluster, from the latest configuration in the log. */
  readonly members: readonly NodeId[];
}

export function contentWords({ lastTerm, lastIndex, members }: Recovery): string {
  return `the log up to entry ${lastIndex} of term ${lastTerm}, of a cluster with ${members.join(', ')}`;
}

export interface RecoveryPorts {
  readonly clock: Clock;
  readonly disk: Disk;
}

/** The chunk size for copying snapshots, in bytes. */
const pieceBytes = 1024 * 1024;
/** The maximum number of attempts to copy a running node's files. The node may replace files while they are being read. */
const attempts = 10;
const betweenAttemptsMs = 100;

/**
 * Copies a node's state to a new directory, even while the node is running. The copy reflects the node's disk, so it may lack the newest messages or
 * include messages that were never acknowledged. For an exact backup, use `Raft.backup`.
 *
 * Rejects with `wrong-directory` if `from` is not a node's directory or `path` is not empty or is inside `from`, and with `corrupt-log` or a similar
 * code if `from` is corrupt.
 */
export async function backUp(config: BackupConfig, ports: RecoveryPorts | null = null): Promise<Recovery> {
  checkKeys('the configuration of the backup', config, ['from', 'path']);
  const { clock, disk, from, to } = placesOf(config, ports);
  checkOutside(to, from.path);
  const source = await verifiedSource(from);
  return await whileFilesChange(clock, to, async () =>
    storeBackup(clock, disk, to, await readState(from, source), source),
  );
}

/** Writes the committed state of a running node to a new directory. */
export async function backUpState(
  { clock, disk }: RecoveryPorts,
  { from, path }: BackupConfig,
  clusterId: string,
  node: { readonly state: () => State; readonly snapshotPieces: (index: number) => AsyncIterable<Uint8Array> },
): Promise<Recovery> {
  const to = directoryAt(clock, disk, path);
  checkOutside(to, from);
  return await whileFilesChange(clock, to, () => {
    const { snapshot, log, commitIndex, term, config } = node.state();
    const covered = snapshot?.index ?? 0;
    const entries = commitIndex > covered ? log.slice(covered + 1, commitIndex) : [];
    const state = { term, snapshot, entries, pieces: () => node.snapshotPieces(covered) };
    return storeBackup(clock, disk, to, state, { owner: { ...nobody, clusterId }, founders: config.initial });
  });
}

/** Calls `copy` to copy a running node's files, and retries if the node replaces a file in the meantime. */
async function whileFilesChange<T>(clock: Clock, to: Directory, copy: () => Promise<T>): Promise<T> {
  return await intoEmpty(to, async () => {
    for (let attempt = 1; ; attempt++) {
      try {
        return await copy();
      } catch (error) {
        const isReplaced =
          error instanceof ChaosError && /^(ENOENT|no-snapshot|corrupt-log|corrupt-snapshot)$/.test(error.code);
        if (!isReplaced || attempt === attempts) throw error;
        for (const name of await to.dataNames()) await to.remove(name);
        await sleep(clock, betweenAttemptsMs);
      }
    }
  });
}

/**
 * Creates a new cluster from a backup or, if a majority of the old cluster is permanently lost, from one stopped node's directory. Afterward, start a
 * node on `path` with only itself in `peers`, and add more nodes with `changeMembership`. Nodes from the old cluster are rejected even if both
 * clusters have the same name.
 *
 * Messages that the source node had not received are lost, even if they were acknowledged. All messages that it had received are delivered, even if
 * they were never acknowledged.
 *
 * Rejects with `directory-in-use` if the node is still running, with `wrong-directory` if `path` is not empty or is inside `from`, with
 * `corrupt-backup` if a file of a backup is missing, truncated, changed or stray, and with `corrupt-log` or a similar code if a node's directory is
 * corrupt. In these cases nothing is written to `path`.
 */
export async function recoverCluster(config: RecoveryConfig, ports: RecoveryPorts | null = null): Promise<Recovery> {
  checkKeys('the configuration of the recovery', config, ['from', 'path', 'self', 'address', 'clusterId']);
  const { self, address } = config;
  checkName('self', self);
  checkedAddress('address', address);
  if (config.clusterId !== undefined) checkName('clusterId', config.clusterId);
  const { clock, disk, from, to } = placesOf(config, ports);
  checkOutside(to, from.path);
  const source = await verifiedSource(from);
  const { owner, founders } = source;
  const unlock = owner.id === nobody.id ? async () => {} : await lockUnlessReadOnly(from);
  try {
    const state = await readState(from, source);
    const alone = votersAt({ [self]: address });
    const random = seededRandom(0).fork(`${clock.wallMs()} ${clock.nowNs()}`);
    const logId = newId(random);
    return await intoEmpty(to, async () => {
      const { snapshot, entries } = state;
      await storeState(clock, disk, to, {
        ...state,
        snapshot: snapshot && { ...snapshot, configuration: alone },
        entries: entries.map((entry) => renewed(entry, alone, logId)),
      });
      const { clusterId = owner.clusterId } = config;
      await storeIdentity(to, { count: 0, startIds: [], logId, metStarts: new Map() });
      await storeBoot(to, { id: self, clusterId }, { ...noBoot, founders: alone, directoryId: newId(random) });
      return contentOf(state, founders);
    });
  } finally {
    await unlock();
  }
}

const noBoot = { count: 0, directoryId: 0, metDirectories: new Map() };

/** The state of a node: a snapshot and the entries after it. */
interface CopiedState {
  readonly term: number;
  readonly snapshot: SnapshotMeta | null;
  /** Streams the snapshot's data. */
  readonly pieces: () => AsyncIterable<Uint8Array>;
  readonly entries: readonly Entry[];
}

function placesOf({ from, path }: BackupConfig, ports: RecoveryPorts | null) {
  const place = (path: string) => (ports === null ? realWorld(null, path) : { ports, directory: path });
  const { clock, disk } = place(path).ports;
  const directory = (path: string) => directoryAt(clock, disk, place(path).directory);
  return { clock, disk, from: directory(from), to: directory(path) };
}

type OwnerRecord = Pick<BootRecord, 'founders'> & { readonly owner: DirectoryOwner };
/** A backup with its manifest, or a node's directory, which has none. */
type Source = OwnerRecord & { readonly manifest: Manifest | null };

async function verifiedSource(from: Directory): Promise<Source> {
  const manifest = await verifyManifest(from);
  const boot = await readBoot(from);
  if (manifest === null && boot?.owner.id === nobody.id) {
    throw corruptBackup(
      from.pathOf(manifestName),
      'is missing: the backup or its copy was not completed, or the backup is older than manifests',
    );
  }
  if (boot !== null) return { ...boot, manifest };
  const what = `is not the directory of a node or a complete backup: it has neither boot nor ${manifestName}`;
  throw new ChaosError('wrong-directory', `${from.path} ${what}`, {
    remedy: 'Name a backup, or the directory that was the `path` of a node.',
  });
}

/** Throws if the copy would be inside its source, and so would change it and be deleted with it. */
function checkOutside(to: Directory, source: string): void {
  if (!to.path.startsWith(`${source}/`)) return;
  throw new ChaosError('wrong-directory', `${to.path} is inside ${source}, the directory that is copied`, {
    remedy: 'Name a directory outside of it.',
  });
}

/** Creates the directory and runs `write` under its lock, so that two copies cannot mix. Throws unless the directory is empty. */
async function intoEmpty<T>(to: Directory, write: () => Promise<T>): Promise<T> {
  await to.make();
  // The first check keeps lock files out of a directory that is refused. The second one catches a copy that finished in between.
  await checkEmpty(to);
  const unlock = await to.lock();
  try {
    await checkEmpty(to);
    return await write();
  } finally {
    await unlock();
    // A lock file that cannot be removed is harmless, because readers ignore it.
    for (const name of (await to.names()).filter(isLockName)) await to.remove(name).catch(() => undefined);
  }
}

async function checkEmpty(directory: Directory): Promise<void> {
  const names = await directory.dataNames();
  if (names.length === 0) return;
  throw new ChaosError('wrong-directory', `${directory.path} is not empty: it has ${names.slice(0, 3).join(', ')}`, {
    remedy: 'Name a directory that is empty or does not exist. The rest of an unfinished copy may be deleted.',
  });
}

/** Locks a directory. Skips the lock if the directory is read-only, because no node can be using it. */
async function lockUnlessReadOnly(directory: Directory): Promise<() => Promise<void>> {
  try {
    return await directory.lock();
  } catch (error) {
    if (error instanceof ChaosError && error.code === 'EROFS') return async () => {};
    throw error;
  }
}

async function readState(from: Directory, { manifest, founders }: Source): Promise<CopiedState> {
  const snapshots = new SnapshotFiles(from, pieceBytes);
  const { snapshot, replay, entries } = await readStored(from, snapshots);
  if (replay.segments.length === 0) throw logFile.damaged(from.path, 0, 'has a boot record, but no log');
  async function* pieces(): AsyncGenerator<Uint8Array> {
    for (let [offset, isLast] = [0, false]; !isLast; ) {
      const piece = await snapshots.read(snapshot?.index ?? 0, offset, pieceBytes);
      assert(piece !== null, 'the snapshot was found before');
      yield piece.data;
      isLast = piece.last;
      offset += piece.data.length;
    }
  }
  const state = { term: replay.image.term, snapshot, pieces, entries: entries === 'stale' ? [] : entries };
  const { lastIndex, lastTerm } = contentOf(state, founders);
  if (manifest === null || (manifest.lastIndex === lastIndex && manifest.lastTerm === lastTerm)) return state;
  const what = `names entry ${manifest.lastIndex} of term ${manifest.lastTerm} as the last, but the log ends with entry ${lastIndex} of term ${lastTerm}`;
  throw corruptBackup(from.pathOf(manifestName), what);
}

async function storeBackup(
  clock: Clock,
  disk: Disk,
  to: Directory,
  state: CopiedState,
  { owner, founders }: OwnerRecord,
): Promise<Recovery> {
  await storeState(clock, disk, to, state);
  await to.remove(markName);
  await storeBoot(to, { ...owner, ...nobody }, { ...noBoot, founders });
  await storeManifest(to, contentOf(state, founders));
  return contentOf(state, founders);
}

/**
 * Writes a node's copied state to a new, locked directory, except for the boot record. A node cannot start there without that record, so an incomplete copy
 * is never used.
 */
async function storeState(
  clock: Clock,
  disk: Disk,
  to: Directory,
  { term, snapshot, pieces, entries }: CopiedState,
): Promise<void> {
  const storage = new FileStorage(clock, disk, to.path, { isLocked: true });
  const lastWrite = entries.length + 1;
  let ended: Callback<void> = () => {};
  const events = {
    durable: (write: number) => {
      if (write === lastWrite) ended(success(undefined));
    },
    failed: (error: ChaosError) => ended(failure(error)),
  };
  await promised<Recovered>(clock, (done) => storage.open(events, done));
  try {
    if (snapshot !== null) {
      let offset = 0;
      const store = async (data: Uint8Array, last: boolean): Promise<void> => {
        await promised<void>(clock, (done) => storage.receiveSnapshot({ snapshot, offset, data, last }, done));
        offset += data.length;
      };
      for await (const data of pieces()) await store(data, false);
      await store(new Uint8Array(), true);
    }
    const restartAfter = snapshot === null ? null : { index: snapshot.index, term: snapshot.term };
    const write = (number: number, more: Partial<Write>): void => {
      const none = { votedFor: null, restartAfter: null, truncateFrom: null, entries: [] };
      storage.append({ write: number, term, ...none, ...more });
    };
    await promised<void>(clock, (done) => {
      ended = done;
      write(1, { restartAfter });
      for (const [at, entry] of entries.entries()) write(at + 2, { entries: [entry] });
    });
  } finally {
    await promised<void>(clock, (done) => storage.close(done));
  }
}

function contentOf({ snapshot, entries }: CopiedState, founders: Configuration): Recovery {
  const first = (snapshot?.index ?? 0) + 1;
  const { configuration = snapshot?.configuration ?? founders } = configurationsIn(first, entries).at(-1) ?? {};
  return {
    lastTerm: entries.at(-1)?.term ?? snapshot?.term ?? 0,
    lastIndex: first - 1 + entries.length,
    members: configuration.map(({ id }) => id),
  };
}

/**
 * Rewrites a log entry for the new cluster. The log's first entry gets the new log ID. A configuration entry gets the new node as its only member,
 * because that node could not win an election if it needed the old members' votes. Other entries are unchanged.
 */
function renewed(entry: Entry, alone: Configuration, logId: number): Entry {
  if (entry.kind === 'beginning') return { ...entry, logId };
  return entry.kind === 'configuration' ? { ...entry, configuration: alone } : entry;
}
