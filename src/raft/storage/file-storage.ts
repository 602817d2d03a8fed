import { assert, present } from '../../base/assert.ts';
import { asChaosError, type Callback, ChaosError, failure, success } from '../../base/errors.ts';
import type { Clock } from '../../base/ports/clock.ts';
import type { Disk } from '../../base/ports/disk.ts';
import type { Random } from '../../base/random.ts';
import type { KnownCluster } from '../codec/directories.ts';
import type { Write } from '../protocol/events.ts';
import type { Configuration, Entry, SnapshotMeta } from '../protocol/messages.ts';
import { type Boot, countBoot, type DirectoryOwner, refuseBackup, storeCluster } from './boot-record.ts';
import { type Directory, directoryAt } from './directory.ts';
import { checkMark, type DurableMark, openMark, readMark } from './durable-mark.ts';
import { logFile } from './file-format.ts';
import { type LogReplay, newestRun, readLog, resumeLog } from './log-replay.ts';
import { type OpenedLog, SegmentedLog } from './segmented-log.ts';
import { segmentDraftName, segmentNameOf, segmentNumbers } from './segments.ts';
import { SnapshotFiles, type SnapshotOrigin, snapshotDraftNames } from './snapshot-files.ts';
import type { Recovered, SnapshotPiece, Storage, StorageEvents, StoredPiece } from './storage.ts';
import { Work } from './work.ts';

export interface FileStorageOptions {
  /** The approximate maximum size of a log file, in bytes. */
  readonly segmentBytes?: number;
  /** The size of a snapshot chunk, in bytes. Each chunk has its own checksum and is always read in full. */
  readonly snapshotChunkBytes?: number;
  /** Whether the caller has created and locked the directory, and will unlock it. */
  readonly isLocked?: boolean;
}

export const defaultSizes = {
  segmentBytes: 8 * 1024 * 1024,
  snapshotChunkBytes: 64 * 1024,
} satisfies FileStorageOptions;

/**
 * Stores the log and snapshots as files in a single directory, leaving any other files there untouched. Failed operations are never retried. Instead,
 * the node must stop and reread the disk's actual contents on its next start.
 */
export class FileStorage implements Storage {
  readonly #clock: Clock;
  readonly #directory: Directory;
  readonly #segmentBytes: number;
  readonly #snapshots: SnapshotFiles;
  readonly #work = new Work();
  #unlock: (() => Promise<void>) | null = null;
  #claimed: { readonly owner: DirectoryOwner; readonly boot: Boot } | null = null;
  #log: SegmentedLog | null = null;
  #mark: DurableMark | null = null;
  #closed = false;

  constructor(clock: Clock, disk: Disk, directory: string, options: FileStorageOptions = {}) {
    const { segmentBytes, snapshotChunkBytes } = { ...defaultSizes, ...options };
    this.#clock = clock;
    this.#directory = directoryAt(clock, disk, directory);
    this.#segmentBytes = segmentBytes;
    if (options.isLocked) this.#unlock = async () => {};
    this.#snapshots = new SnapshotFiles(this.#directory, snapshotChunkBytes);
  }

  /**
   * Locks the directory, verifies its owner and increments the boot count. Call this before `open`. The first start also stores the cluster's
   * founders and a random directory ID. If the directory has a different owner, this fails with `wrong-directory` and leaves it unchanged.
   */
  claim(owner: DirectoryOwner, founders: Configuration, random: Random, done: Callback<Boot>): void {
    const count = async (): Promise<Boot> => {
      await refuseBackup(this.#directory);
      await this.#enter();
      const boot = await countBoot(this.#directory, owner, founders, random);
      this.#claimed = { owner, boot };
      return boot;
    };
    this.#inTurn(`opening ${this.#directory.path}`, () => this.#orShut(count), done);
  }

  /** Persists what this node knows about the other members. The directory must already be claimed. */
  remember(cluster: KnownCluster, done: Callback<void>): void {
    const { owner, boot } = present(this.#claimed, 'the directory is claimed first');
    const store = async () => {
      await storeCluster(this.#directory, owner, boot, cluster);
      this.#claimed = { owner, boot: { ...boot, cluster } };
    };
    this.#inTurn(`writing the boot record of ${this.#directory.path}`, store, done);
  }

  open(events: StorageEvents, done: Callback<Recovered>): void {
    this.#inTurn(`opening ${this.#directory.path}`, () => this.#orShut(() => this.#recover(events)), done);
  }

  append(write: Write): void {
    if (!this.#closed) present(this.#log, 'storage is open').append(write);
  }

  saveSnapshot(piece: StoredPiece, done: Callback<void>): void {
    this.#inTurn('saving a snapshot', () => this.#store('taken', piece), done);
  }

  receiveSnapshot(piece: StoredPiece, done: Callback<void>): void {
    this.#inTurn('receiving a snapshot', () => this.#store('received', piece), done);
  }

  readSnapshot(index: number, offset: number, maxBytes: number, done: Callback<SnapshotPiece | null>): void {
    this.#inTurn('reading a snapshot', () => this.#snapshots.read(index, offset, maxBytes), done);
  }

  /**
   * Unlocks the directory once all pending operations have finished. Otherwise a late write could corrupt the files of the next process to lock it.
   */
  close(done: Callback<void>): void {
    assert(!this.#closed, 'storage is closed once');
    this.#closed = true;
    this.#log?.stop();
    this.#work.whenIdle(() => {
      this.#shut().then(
        () => done(success(undefined)),
        (error: unknown) => done(failure(asChaosError(error, `closing ${this.#directory.path}`))),
      );
    });
  }

  #inTurn<T>(context: string, job: () => Promise<T>, done: Callback<T>): void {
    // Start the job from a promise created by the clock. The simulator tracks such promises, and lets the callbacks chained to them run before it
    // advances virtual time. With a plain promise, time could jump ahead while the job was ready to continue.
    const begin = (): Promise<T> => this.#clock.promise<void>((resolve) => resolve()).then(job);
    if (!this.#closed) this.#work.inTurn(context, begin, done);
    else this.#clock.setTimer(0, () => done(failure(new ChaosError('closed', `${context}: the storage is closed`))));
  }

  async #store(origin: SnapshotOrigin, piece: StoredPiece): Promise<void> {
    await this.#snapshots.store(origin, piece);
    if (piece.last) await this.#deleteReplaced();
  }

  async #orShut<T>(open: () => Promise<T>): Promise<T> {
    try {
      return await open();
    } catch (error) {
      // If `open` fails, unlock the directory for other processes. Ignore any error from closing the files, because the original error is the one
      // that matters.
      await this.#shut().catch(() => undefined);
      throw error;
    }
  }

  async #enter(): Promise<void> {
    if (this.#unlock !== null) return;
    await this.#directory.make();
    this.#unlock = await this.#directory.lock();
  }

  async #recover(events: StorageEvents): Promise<Recovered> {
    const directory = this.#directory;
    await this.#enter();
    // `readStored` modifies no files, so if it throws on corruption, the directory is left untouched.
    const { names, snapshot, replay, entries } = await readStored(directory, this.#snapshots);
    await directory.sync();
    for (const name of leftovers(names)) await directory.remove(name);
    this.#mark = await openMark(this.#clock, directory);
    const resumed = await resumeLog(directory, replay);
    await this.#startLog(events, { replay, resumed, mark: this.#mark }, entries === 'stale' ? snapshot : null);
    await this.#deleteReplaced();
    const { term, votedFor } = replay.image;
    const tornBytes = replay.segments.reduce((sum, segment) => sum + segment.tornBytes, 0);
    return { durable: { term, votedFor, snapshot, entries: entries === 'stale' ? [] : entries }, tornBytes };
  }

  /** Opens the log for writing. If `restart` is given, durably resets the log to start after that snapshot. */
  async #startLog(events: StorageEvents, found: OpenedLog, restart: SnapshotMeta | null): Promise<void> {
    let reported = events;
    const log = new SegmentedLog(this.#directory, this.#segmentBytes, found, this.#work, {
      durable: (write) => reported.durable(write),
      failed: (error) => reported.failed(error),
    });
    this.#log = log;
    if (restart === null) return;
    const { term, votedFor } = found.replay.image;
    const { index } = restart;
    const restartAfter = { index, term: restart.term };
    await this.#clock.promise<void>((resolve, reject) => {
      reported = { durable: () => resolve(), failed: reject };
      log.append({ write: 0, term, votedFor, restartAfter, truncateFrom: null, entries: [] });
    });
    reported = events;
  }

  async #deleteReplaced(): Promise<void> {
    await this.#snapshots.prune();
    await this.#log?.dropCovered(this.#snapshots.newestIndex);
  }

  async #shut(): Promise<void> {
    const [log, mark, unlock] = [this.#log, this.#mark, this.#unlock];
    this.#log = null;
    this.#mark = null;
    this.#unlock = null;
    await mark?.close();
    await log?.close();
    await this.#snapshots.close();
    await unlock?.();
  }
}

/** Returns the names of files that an interrupted run was in the middle of creating or deleting. */
function leftovers(names: readonly string[]): string[] {
  const drafts = [segmentDraftName, ...snapshotDraftNames].filter((name) => names.includes(name));
  const needed = newestRun(names);
  const needless = segmentNumbers(names).filter((number) => !needed.includes(number));
  return [...drafts, ...needless.map(segmentNameOf)];
}

interface StoredState {
  readonly names: readonly string[];
  readonly snapshot: SnapshotMeta | null;
  readonly replay: LogReplay;
  /** The log entries after the snapshot, or `stale` if the log does not contain the snapshot's last entry and must be replaced. */
  readonly entries: readonly Entry[] | 'stale';
}

/** Reads the stored state from a directory. Modifies nothing, and throws if anything is corrupt or missing. */
export async function readStored(directory: Directory, snapshots: SnapshotFiles): Promise<StoredState> {
  // The mark is read first, because a running node advances it while its log is read.
  const mark = await readMark(directory);
  const names = await directory.names();
  const snapshot = await snapshots.open(names);
  const replay = await readLog(directory, names);
  const entries = entriesAfter(snapshot, replay, directory.path);
  if (mark !== null) checkMark(directory, mark, replay);
  return { names, snapshot, replay, entries };
}

function entriesAfter(snapshot: SnapshotMeta | null, replay: LogReplay, directory: string): readonly Entry[] | 'stale' {
  const first = replay.segments[0];
  if (first === undefined && snapshot !== null) {
    throw logFile.damaged(directory, 0, `has a snapshot up to entry ${snapshot.index}, but no log`);
  }
  const entries = replay.image.entriesAfter(snapshot);
  if (entries !== 'gap') return entries;
  const { index } = replay.image.start;
  throw logFile.damaged(
    first?.path ?? directory,
    0,
    `begins with entry ${index + 1}, but the newest snapshot ends with entry ${snapshot?.index ?? 0}: a file is missing`,
  );
}
