// A node's data directory, and its recovery after a crash. It holds these files:
//
//   boot, identity     the owning node, its boot count and random IDs (boot-record.ts, identity.ts)
//   log-N.wal          the log's segments: term, vote and entries (segmented-log.ts)
//   durable            how far the log is known to be synced (durable-mark.ts)
//   snapshot-N.snap    the two newest snapshots, and those being sent (snapshot-files.ts)
//
// A segment is deleted only after a snapshot that covers it is durable, and followers can do
// without it. Entries that are kept only for lagging followers are *retained* (retained-log.ts).
// Log writes start at once; all other operations run one at a time, in a `JobQueue`.

import { assert, present } from '../../base/assert.ts';
import { asChaosError, type Callback, ChaosError, errorCode, failure, success } from '../../base/errors.ts';
import type { Clock } from '../../base/ports/clock.ts';
import type { Disk } from '../../base/ports/disk.ts';
import type { Random } from '../../base/random.ts';
import type { KnownCluster } from '../codec/directories.ts';
import type { LogSlice, Write } from '../protocol/events.ts';
import type { Configuration, Entry, SnapshotMeta } from '../protocol/messages.ts';
import { assertNotBackup, type BootInfo, type DirectoryOwner, recordBoot, storeCluster } from './boot-record.ts';
import { Directory } from './directory.ts';
import { checkMark, type DurableMark, openMark, readMark } from './durable-mark.ts';
import { logFile } from './file-format.ts';
import { JobQueue } from './job-queue.ts';
import { type LogReplay, liveSegmentNumbers, readLog, resumeLog } from './log-replay.ts';
import { RetainedLog } from './retained-log.ts';
import { type OpenedLog, SegmentedLog } from './segmented-log.ts';
import { segmentNameOf, segmentNumbers, segmentTempName } from './segments.ts';
import { SnapshotFiles, type SnapshotOrigin, snapshotTempNames } from './snapshot-files.ts';
import type { LogRange, RecoveredState, SnapshotChunk, SnapshotChunkWrite, Storage, StorageEvents } from './storage.ts';

export interface FileStorageOptions {
  /** The approximate maximum size of a log file, in bytes. */
  readonly segmentBytes?: number;
  /**
   * The size of a snapshot chunk, in bytes. Each chunk has its own checksum and is always read in
   * full.
   */
  readonly snapshotChunkBytes?: number;
  /**
   * The log that is kept on disk for lagging followers may take this many bytes, plus twice the
   * snapshot's size.
   */
  readonly catchUpBytes?: number;
  /** Whether the caller has created and locked the directory, and will unlock it. */
  readonly isLocked?: boolean;
  /** Called by `claim` on a directory that has never been started. If it throws, that stays so. */
  readonly onFirstStart?: () => void;
}

export const defaultSizes = {
  segmentBytes: 8 * 1024 * 1024,
  snapshotChunkBytes: 64 * 1024,
  catchUpBytes: 64 * 1024 * 1024,
} satisfies FileStorageOptions;

/**
 * Stores the log and snapshots as files in a single directory, leaving any other files there
 * untouched. Failed operations are never retried. Instead, the node must stop and reread the disk's
 * actual contents on its next start.
 */
export class FileStorage implements Storage {
  readonly #clock: Clock;
  readonly #directory: Directory;
  readonly #segmentBytes: number;
  readonly #catchUpBytes: number;
  readonly #onFirstStart: (() => void) | undefined;
  readonly #snapshots: SnapshotFiles;
  readonly #jobs = new JobQueue();
  #unlock: (() => Promise<void>) | null = null;
  #claimed: { readonly owner: DirectoryOwner; readonly boot: BootInfo } | null = null;
  #log: SegmentedLog | null = null;
  #retained: RetainedLog | null = null;
  #events: StorageEvents | null = null;
  /** The open `durable` file. */
  #mark: DurableMark | null = null;
  #closed = false;

  constructor(clock: Clock, disk: Disk, directory: string, options: FileStorageOptions = {}) {
    const { segmentBytes, snapshotChunkBytes, catchUpBytes } = { ...defaultSizes, ...options };
    this.#clock = clock;
    this.#directory = new Directory(clock, disk, directory);
    this.#segmentBytes = segmentBytes;
    this.#catchUpBytes = catchUpBytes;
    this.#onFirstStart = options.onFirstStart;
    if (options.isLocked) {
      this.#unlock = async () => {};
    }
    this.#snapshots = new SnapshotFiles(this.#directory, snapshotChunkBytes);
  }

  /**
   * Locks the directory, verifies its owner and increments the boot count. Call this before `open`.
   * The first start also stores the cluster's initial members and a random directory ID. If the
   * directory has a different owner, this fails with `wrong-directory` and leaves it unchanged.
   */
  claim(
    owner: DirectoryOwner,
    initialMembers: Configuration,
    random: Pick<Random, 'integer'>,
    done: Callback<BootInfo>,
  ): void {
    const record = () => recordBoot(this.#directory, owner, initialMembers, random, this.#onFirstStart);
    const lockAndRecordBoot = async (): Promise<BootInfo> => {
      await assertNotBackup(this.#directory);
      await this.#lock();
      const boot = await record().catch(async (error: unknown) => {
        if (errorCode(error) !== 'ENOSPC' && errorCode(error) !== 'EDQUOT') {
          throw error;
        }
        // Files that recovery deletes may fill the disk: unfinished ones, and those that were kept
        // for followers. The owner has been checked, because that comes before the first write.
        await this.#recover({ onDurable: () => {}, onFailure: () => {} });
        await this.#closeFiles();
        await this.#lock();
        return await record();
      });
      this.#claimed = { owner, boot };
      return boot;
    };
    this.#enqueue(`opening ${this.#directory.path}`, () => this.#closeOnError(lockAndRecordBoot), done);
  }

  /**
   * Persists what this node knows about the other members. The directory must already be claimed.
   */
  saveCluster(cluster: KnownCluster, done: Callback<void>): void {
    const { owner, boot } = present(this.#claimed, 'the data directory must be claimed before it is written');
    const store = async () => {
      await storeCluster(this.#directory, owner, boot, cluster);
      this.#claimed = { owner, boot: { ...boot, cluster } };
    };
    this.#enqueue(`writing the boot record of ${this.#directory.path}`, store, done);
  }

  open(events: StorageEvents, done: Callback<RecoveredState>): void {
    this.#enqueue(`opening ${this.#directory.path}`, () => this.#closeOnError(() => this.#recover(events)), done);
  }

  append(write: Write): void {
    if (!this.#closed) {
      present(this.#log, 'storage is open').append(write);
    }
  }

  saveSnapshot(chunk: SnapshotChunkWrite, done: Callback<void>): void {
    this.#enqueue('saving a snapshot', () => this.#store('taken', chunk), done);
  }

  receiveSnapshot(chunk: SnapshotChunkWrite, done: Callback<void>): void {
    this.#enqueue('receiving a snapshot', () => this.#store('received', chunk), done);
  }

  readSnapshot(index: number, offset: number, maxBytes: number, done: Callback<SnapshotChunk | null>): void {
    this.#enqueue('reading a snapshot', () => this.#snapshots.read(index, offset, maxBytes), done);
  }

  /** The entries after this index are still on disk, even if a snapshot covers them. */
  get retainedIndex(): number {
    return this.#retained?.index ?? 0;
  }

  readLog(range: LogRange, done: Callback<LogSlice | null>): void {
    this.#enqueue('reading the log', () => this.#readRetained(range), done);
  }

  /**
   * Unlocks the directory once all pending operations have finished. Otherwise a late write could
   * corrupt the files of the next process to lock it.
   */
  close(done: Callback<void>): void {
    assert(!this.#closed, 'the storage must be closed only once');
    this.#closed = true;
    this.#log?.stop();
    this.#jobs.whenIdle(() => {
      this.#closeFiles().then(
        () => done(success(undefined)),
        (error: unknown) => done(failure(asChaosError(error, `closing ${this.#directory.path}`))),
      );
    });
  }

  #enqueue<T>(context: string, job: () => Promise<T>, done: Callback<T>): void {
    // Start the job from a promise created by the clock. The simulator tracks such promises, and
    // lets the callbacks chained to them run before it advances virtual time. With a plain promise,
    // time could jump ahead while the job was ready to continue.
    const begin = (): Promise<T> => this.#clock.promise<void>((resolve) => resolve()).then(job);
    if (!this.#closed) {
      this.#jobs.enqueue(context, begin, done);
    } else {
      this.#clock.setTimer(0, () => done(failure(new ChaosError('closed', `${context}: the storage is closed`))));
    }
  }

  /**
   * Reads compacted entries for a lagging follower. If they are damaged, this deletes them and
   * returns null. The node need not stop, because the snapshot covers these entries.
   */
  async #readRetained(range: LogRange): Promise<LogSlice | null> {
    const retained = present(this.#retained, 'storage is open');
    try {
      return await retained.read(range);
    } catch (error) {
      if (errorCode(error) !== 'corrupt-log') {
        throw error;
      }
      this.#events?.onCatchUpAbandoned?.(asChaosError(error, 'reading the log').message);
      const { newestIndex } = this.#snapshots;
      retained.advance(newestIndex, [], 0);
      await this.#log?.dropCovered(newestIndex);
      return null;
    }
  }

  async #store(origin: SnapshotOrigin, chunk: SnapshotChunkWrite): Promise<void> {
    await this.#snapshots.store(origin, chunk);
    if (chunk.last) {
      await this.#deleteObsoleteFiles(2 * (chunk.offset + chunk.data.length) + this.#catchUpBytes);
    }
  }

  async #closeOnError<T>(open: () => Promise<T>): Promise<T> {
    try {
      return await open();
    } catch (error) {
      // If `open` fails, unlock the directory for other processes. Ignore any error from closing
      // the files, because the original error is the one that matters.
      await this.#closeFiles().catch(() => undefined);
      throw error;
    }
  }

  async #lock(): Promise<void> {
    if (this.#unlock !== null) {
      return;
    }
    await this.#directory.mkdir();
    this.#unlock = await this.#directory.lock();
  }

  async #recover(events: StorageEvents): Promise<RecoveredState> {
    const directory = this.#directory;
    await this.#lock();
    // `readStored` modifies no files, so if it throws on corruption, the directory is left
    // untouched.
    const { names, snapshot, replay, entries } = await readStored(directory, this.#snapshots);

    // The previous process may have renamed files without syncing. Make what was just read durable
    // before anything is deleted.
    await directory.sync();
    for (const name of leftoverFiles(names)) {
      await directory.remove(name);
    }

    this.#mark = await openMark(this.#clock, directory);
    const resumed = await resumeLog(directory, replay);
    await this.#startLog(events, { replay, resumed, mark: this.#mark }, entries === 'stale' ? snapshot : null);
    await this.#deleteObsoleteFiles(0);

    const { term, votedFor } = replay.image;
    const tornBytes = replay.segments.reduce((sum, segment) => sum + segment.tornBytes, 0);
    return { durable: { term, votedFor, snapshot, entries: entries === 'stale' ? [] : entries }, tornBytes };
  }

  /**
   * Opens the log for writing. If `restart` is given, durably resets the log to start after that
   * snapshot.
   */
  async #startLog(events: StorageEvents, opened: OpenedLog, restart: SnapshotMeta | null): Promise<void> {
    // While the log is being reset, its events go to `resetEvents` instead of the protocol.
    let resetEvents: StorageEvents | null = null;
    const log = new SegmentedLog(this.#directory, this.#segmentBytes, opened, this.#jobs, {
      onDurable: (write) => (resetEvents ?? events).onDurable(write),
      onFailure: (error) => (resetEvents ?? events).onFailure(error),
    });
    this.#log = log;
    this.#events = events;
    this.#retained = new RetainedLog(this.#clock, this.#directory, log, opened.replay.coverage);
    if (restart === null) {
      return;
    }

    // The protocol did not request this write, so it must not be told when the write completes.
    const { term, votedFor } = opened.replay.image;
    const { index } = restart;
    const restartAfter = { index, term: restart.term };
    await this.#clock.promise<void>((resolve, reject) => {
      resetEvents = { onDurable: () => resolve(), onFailure: reject };
      log.append({ write: 0, term, votedFor, restartAfter, truncateFrom: null, entries: [] });
    });
    resetEvents = null;
  }

  /**
   * Deletes old snapshots, and the segments that the newest snapshot covers. Keeps about
   * `maxRetainedBytes` of those segments at most, if lagging followers need them. Reports each
   * follower whose entries do not fit.
   */
  async #deleteObsoleteFiles(maxRetainedBytes: number): Promise<void> {
    const retained = present(this.#retained, 'storage is open');
    const needed = (this.#events?.catchUpIndexes?.() ?? []).filter((index) => index >= retained.index);
    const kept = retained.advance(this.#snapshots.newestIndex, needed, maxRetainedBytes / this.#segmentBytes);
    for (const index of needed.filter((index) => index < retained.index)) {
      this.#events?.onCatchUpAbandoned?.(`the log after entry ${index} exceeds ${maxRetainedBytes} bytes`);
    }
    await this.#snapshots.prune([...kept, ...(this.#events?.pinnedSnapshots?.() ?? [])]);
    await this.#log?.dropCovered(retained.index);
  }

  async #closeFiles(): Promise<void> {
    const log = this.#log;
    const mark = this.#mark;
    const unlock = this.#unlock;
    this.#log = null;
    this.#mark = null;
    this.#unlock = null;
    await mark?.close();
    await log?.close();
    await this.#snapshots.close();
    await unlock?.();
  }
}

/** Returns the names of files that a crashed process was in the middle of creating or deleting. */
function leftoverFiles(names: readonly string[]): string[] {
  const tempFiles = [segmentTempName, ...snapshotTempNames].filter((name) => names.includes(name));
  const needed = liveSegmentNumbers(names);
  const obsolete = segmentNumbers(names).filter((number) => !needed.includes(number));
  return [...tempFiles, ...obsolete.map(segmentNameOf)];
}

interface StoredState {
  readonly names: readonly string[];
  readonly snapshot: SnapshotMeta | null;
  /** The result of reading the segments. Its `image` has the recovered term, vote and entries. */
  readonly replay: LogReplay;
  /**
   * The log entries after the snapshot, or `stale` if the log does not contain the snapshot's last
   * entry and must be replaced.
   */
  readonly entries: readonly Entry[] | 'stale';
}

/**
 * Reads the stored state from a directory. Modifies nothing, and throws if anything is corrupt or
 * missing.
 */
export async function readStored(directory: Directory, snapshots: SnapshotFiles): Promise<StoredState> {
  // Read the `durable` file (the synced position) before the log, because a running node may
  // advance it while the log is being read.
  const mark = await readMark(directory);
  const names = await directory.names();
  const snapshot = await snapshots.open(names);
  const replay = await readLog(directory, names, snapshot?.index);
  const entries = entriesAfter(snapshot, replay, directory.path);
  if (mark !== null) {
    checkMark(directory, mark, replay);
  }
  return { names, snapshot, replay, entries };
}

function entriesAfter(snapshot: SnapshotMeta | null, replay: LogReplay, directory: string): readonly Entry[] | 'stale' {
  const first = replay.segments[0];
  if (first === undefined && snapshot !== null) {
    throw logFile.corruptionError(directory, 0, `has a snapshot up to entry ${snapshot.index}, but no log`);
  }
  const entries = replay.image.entriesAfter(snapshot);
  if (entries !== 'gap') {
    return entries;
  }
  const firstIndex = replay.image.start.index + 1;
  const snapshotIndex = snapshot?.index ?? 0;
  const problem = `begins with entry ${firstIndex}, but the newest snapshot ends with entry ${snapshotIndex}`;
  throw logFile.corruptionError(first?.path ?? directory, 0, `${problem}: a file is missing`);
}
