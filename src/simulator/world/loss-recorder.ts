// Records which writes a simulated disk loses in power cuts, so that a report can name them. It
// only observes, so a run is the same with and without it.
//
// A write is lost if its data was not synced, or if the file's name was not: a file that was
// created or renamed without a sync of its directory can vanish with all its contents.
//
// For each lost write, it also records the times of the syncs just before (`otherSyncNs`) and just
// after it (`nextSyncNs`), if they may have saved a copy of the data, as in a write-ahead log.

import { type LostWrite, maxLostDataBytes } from '../../base/ports/conditions.ts';
import { type DiskOperation, isSync } from './file-calls.ts';
import { type FileChange, find, type Inode, type StoredDirectory, StoredFile } from './file-tree.ts';

interface CompletedSync {
  readonly path: string;
  readonly timeNs: number;
}

interface Write extends Pick<LostWrite, 'timeNs' | 'bytes' | 'data' | 'otherSyncNs'> {
  /** The position of `data` in the file. */
  readonly position: number;
  /** The number of changes made to the file so far, including this write. */
  readonly changeCount: number;
  /**
   * The first successful sync of any file after this write. All writes since the previous sync
   * share this object, so the next sync can fill it in for all of them at once.
   */
  readonly next: { sync?: CompletedSync };
  failedSyncNs?: number;
  isLost: boolean;
}

/** A file that was written since the last power cut. Another file may have replaced it since. */
interface WrittenFile {
  path: string;
  /** The time of the file's last rename, or else of its first write. */
  namedNs: number;
  isRenamed: boolean;
  isSynced: boolean;
  /** This many of the file's changes were covered by a sync, whether or not it succeeded. */
  flushedCount: number;
  writes: Write[];
}

/**
 * The memory limit for the records of writes since the last power cut. The records of lost writes
 * have a separate limit of half as much.
 */
const maxRecordedBytes = 16e6;
/**
 * A rename may still lose a durable write. So its record is kept for at least this many further
 * writes to the disk, and for good if it is the last of its file.
 */
const keptDurableWrites = 2000;
/** Estimates the memory that the record of a write takes. */
const costOf = ({ data }: Pick<LostWrite, 'data'>): number => data.length + 200;

const latin1 = new TextDecoder('latin1');

const segmentsOf = (path: string): string[] => path.split('/').filter(Boolean);
const normalize = (path: string): string => `/${segmentsOf(path).join('/')}`;
const parentOf = (path: string): string => `/${segmentsOf(path).slice(0, -1).join('/')}`;

/**
 * Returns as many of the first writes of each path as fit in half of `maxRecordedBytes`. The paths
 * get equal shares, so that a busy log does not displace the writes to a data file.
 */
function selectWithinBudget<T extends Pick<LostWrite, 'data'>>(writesByPath: readonly (readonly T[])[]): Set<T> {
  const ranked = writesByPath.flatMap((writes) => {
    let pathBytes = 0;
    return writes.map((write) => {
      pathBytes += costOf(write);
      return { write, pathBytes };
    });
  });

  const selected = new Set<T>();
  let totalBytes = 0;
  for (const { write } of ranked.sort((a, b) => a.pathBytes - b.pathBytes)) {
    totalBytes += costOf(write);
    if (totalBytes > maxRecordedBytes / 2) {
      break;
    }
    selected.add(write);
  }
  return selected;
}

export class LossRecorder {
  readonly #root: StoredDirectory;
  readonly #nowNs: () => number;
  /** The files that have had each path, oldest first. */
  readonly #files = new Map<string, WrittenFile[]>();
  #recordedBytes = 0;
  #writeCount = 0;
  #lastSweepNs = 0;
  #filesByInode = new WeakMap<Inode, WrittenFile>();
  readonly #writesByChange = new WeakMap<FileChange, Write>();
  /** The syncs in progress, each with the number of changes that it covers. */
  readonly #pendingSyncs = new Map<DiskOperation, { startNs: number; changeCount: number }>();
  /** The failed syncs of each directory since its last successful one. */
  readonly #failedSyncs = new Map<string, { startNs: number; endNs: number }[]>();
  #lastSync: CompletedSync | undefined;
  #next: Write['next'] = {};
  readonly #lost = new Map<string, Omit<LostWrite, 'isReadBack'>[]>();
  /**
   * For each path that has lost a write, whether the program has tried to read it since. Null if
   * that is uncertain, because the program only looked for the file and did not find it.
   */
  readonly #readBack = new Map<string, LostWrite['isReadBack']>();

  constructor(root: StoredDirectory, nowNs: () => number) {
    this.#root = root;
    this.#nowNs = nowNs;
  }

  lostWrites(): LostWrite[] {
    return [...this.#lost.values()]
      .flat()
      .map((write) => ({ ...write, isReadBack: this.#readBack.get(write.path) ?? null }));
  }

  addWrite(inode: StoredFile, path: string, change: FileChange & { kind: 'write' }): void {
    if (inode.isSpared) {
      return;
    }
    const timeNs = this.#nowNs();
    let file = this.#filesByInode.get(inode);
    if (file === undefined) {
      file = { path: normalize(path), namedNs: timeNs, isRenamed: false, isSynced: false, flushedCount: 0, writes: [] };
      this.#filesByInode.set(inode, file);
      this.#files.getOrInsert(file.path, []).push(file);
    }

    const data = latin1.decode(change.bytes.subarray(-maxLostDataBytes));
    const otherSyncNs = this.#lastSync?.path === file.path ? undefined : this.#lastSync?.timeNs;
    const bytes = change.bytes.length;
    const position = change.position + bytes - data.length;
    const { changeCount } = inode;
    const write = { timeNs, bytes, data, otherSyncNs, position, changeCount, next: this.#next, isLost: false };
    this.#writesByChange.set(change, write);
    file.isSynced = false;
    file.writes.push(write);
    this.#recordedBytes += costOf(write);
    if (++this.#writeCount % keptDurableWrites === 0) {
      this.#forgetDurableWrites(this.#lastSweepNs);
      this.#lastSweepNs = timeNs;
    }
    if (this.#recordedBytes > maxRecordedBytes) {
      this.#forgetOldWrites();
    }
  }

  beginCall(operation: DiskOperation): void {
    if (isSync(operation.kind)) {
      const changeCount = this.#inodeAt(operation.path)?.changeCount ?? 0;
      this.#pendingSyncs.set(operation, { startNs: this.#nowNs(), changeCount });
    }
  }

  /** Notes the effect of a call, which may have failed. */
  endCall(operation: DiskOperation, isOk: boolean): void {
    const { kind, newPath } = operation;
    const path = normalize(operation.path);
    const inode = this.#inodeAt(path);

    if (isSync(kind)) {
      this.#endSync(operation, path, inode, isOk);
    } else if (kind === 'remove' && inode === undefined) {
      this.#files.delete(path);
    } else if (newPath !== undefined && inode === undefined) {
      this.#rename(path, normalize(newPath));
    } else {
      this.#noteRead(operation, path, inode);
    }
  }

  /** Forgets the syncs of a process that has exited. */
  abortCalls(): void {
    this.#pendingSyncs.clear();
  }

  /**
   * Call this just before a power cut. It forgets files that no longer exist, so that the cut is
   * not blamed for them. Wiping a disk removes files without any call that `endCall` would see.
   */
  beginCut(): void {
    for (const [path, files] of this.#files) {
      if (this.#inodeAt(path) === undefined) {
        this.#files.delete(path);
      }
      // A write whose sync failed is only in the page cache. Mark it as lost for now, unless the
      // program has overwritten it anyway. `endCut` checks whether its data really is gone.
      for (const write of files.at(-1)!.writes) {
        write.isLost = write.failedSyncNs !== undefined && this.#isReadable(path, write);
      }
    }
  }

  /** Call this just after a power cut, with the unsynced changes that the cut has dropped. */
  endCut(lostChanges: readonly FileChange[]): void {
    const files = [...this.#files.values()].flat();
    // After a failed sync, the program may have written and synced the same data again.
    for (const { path, writes } of files) {
      for (const write of writes) {
        write.isLost &&= !this.#isReadable(path, write);
      }
    }
    for (const write of lostChanges.flatMap((change) => this.#writesByChange.get(change) ?? [])) {
      write.isLost = true;
    }
    for (const file of files) {
      this.#recordLoss(file);
    }

    // The earliest losses are kept, because a report explains the first anomaly.
    const kept = selectWithinBudget([...this.#lost.values()]);
    for (const [path, writes] of this.#lost) {
      this.#lost.set(
        path,
        writes.filter((write) => kept.has(write)),
      );
    }
    this.#files.clear();
    this.#failedSyncs.clear();
    this.#recordedBytes = 0;
    this.#filesByInode = new WeakMap();
    this.abortCalls();
  }

  #endSync(operation: DiskOperation, path: string, inode: Inode | undefined, isOk: boolean): void {
    const { startNs, changeCount } = this.#pendingSyncs.get(operation) ?? { startNs: 0, changeCount: 0 };
    this.#pendingSyncs.delete(operation);
    const timeNs = this.#nowNs();
    if (!(inode instanceof StoredFile)) {
      if (isOk) {
        this.#failedSyncs.delete(path);
      } else {
        this.#failedSyncs.getOrInsert(path, []).push({ startNs, endNs: timeNs });
      }
      return;
    }

    const file = this.#filesByInode.get(inode);
    // A write with O_SYNC counts as a sync, but has no effect if it fails.
    const isWrite = operation.byteCount > 0;
    if (file === undefined || (isWrite && !isOk)) {
      return;
    }
    if (isOk) {
      this.#lastSync = { path, timeNs };
      this.#next.sync = this.#lastSync;
      this.#next = {};
      file.isSynced = inode.isClean;
    } else {
      const firstUnsynced = file.writes.findLastIndex((write) => write.changeCount <= file.flushedCount) + 1;
      for (const write of file.writes.slice(firstUnsynced).filter((each) => each.changeCount <= changeCount)) {
        write.failedSyncNs = timeNs;
      }
    }
    file.flushedCount = Math.max(file.flushedCount, isWrite ? inode.changeCount : changeCount);
  }

  #forgetOldWrites(): void {
    const latestFirst = [...this.#files.values()].map((files) => files.flatMap(({ writes }) => writes).reverse());
    const kept = selectWithinBudget(latestFirst);
    for (const [path, files] of this.#files) {
      for (const file of files) {
        file.writes = file.writes.filter((write) => kept.has(write));
      }
      this.#files.set(
        path,
        files.filter((file) => file.writes.length > 0 || file === files.at(-1)),
      );
    }
    this.#recordedBytes = maxRecordedBytes / 2;
  }

  #forgetDurableWrites(beforeNs: number): void {
    for (const path of this.#files.keys()) {
      const inode = this.#root.findDurable(segmentsOf(path));
      const file = inode && this.#filesByInode.get(inode);
      if (!(inode instanceof StoredFile) || file?.path !== path) {
        continue;
      }
      const isDurable = ({ timeNs, changeCount, failedSyncNs }: Write): boolean =>
        timeNs < beforeNs && changeCount < inode.flushedCount && failedSyncNs === undefined;
      this.#recordedBytes -= file.writes.filter(isDurable).reduce((sum, write) => sum + costOf(write), 0);
      file.writes = file.writes.filter((write) => !isDurable(write));
    }
  }

  /** Whether the file at `path` currently contains the data of this write. */
  #isReadable(path: string, { position, data }: Write): boolean {
    const inode = this.#inodeAt(path);
    return inode instanceof StoredFile && latin1.decode(inode.content(position, position + data.length)) === data;
  }

  #recordLoss(file: WrittenFile): void {
    const { path } = file;
    const inode = this.#inodeAt(path);
    // `survivor` is the recorded file that has this path after the cut. If there is none, or it got
    // the path before `file` did, the cut has undone the creation or rename of `file`.
    const survivor = inode && this.#filesByInode.get(inode);
    const isNameLost = survivor === undefined || survivor.namedNs < file.namedNs;
    const isReplaced = !isNameLost && survivor !== file;
    // A file that a newer file has replaced, as by a rename, counts as lost only if it was unsynced
    // and the newer file has lost data too.
    if (isReplaced && (file.isSynced || !survivor.writes.some(({ isLost }) => isLost))) {
      return;
    }

    for (const write of file.writes.filter((each) => each.isLost || survivor !== file)) {
      const entry = isNameLost && !write.isLost ? this.#lostEntry(file) : undefined;
      this.#lost.getOrInsert(path, []).push(this.#toLostWrite(write, path, entry));
      this.#readBack.getOrInsert(path, false);
    }
  }

  #toLostWrite(write: Write, path: string, entry: LostWrite['entry']): Omit<LostWrite, 'isReadBack'> {
    const { timeNs, bytes, data, otherSyncNs, next } = write;
    const isSyncing = [...this.#pendingSyncs].some(
      ([sync, { startNs }]) => normalize(sync.path) === (entry?.directory ?? path) && startNs >= timeNs,
    );
    const failedSyncNs =
      entry === undefined
        ? write.failedSyncNs
        : this.#failedSyncs.get(entry.directory)?.find(({ startNs }) => startNs >= timeNs)?.endNs;
    // Report the next sync only if it may have saved a copy of the data. A sync of another file may
    // have. A sync of the same file may have only if an earlier sync failed, after which the
    // program may have written the data again.
    const nextSyncNs = next.sync?.path === path && failedSyncNs === undefined ? undefined : next.sync?.timeNs;
    return { path, timeNs, cutNs: this.#nowNs(), bytes, data, entry, isSyncing, failedSyncNs, otherSyncNs, nextSyncNs };
  }

  /**
   * Says which directory was not synced, and which change it lost. That directory is the deepest
   * one on the file's path that still exists.
   */
  #lostEntry({ path, isRenamed }: WrittenFile): LostWrite['entry'] {
    let directory = parentOf(path);
    while (this.#inodeAt(directory) === undefined) {
      directory = parentOf(directory);
    }
    return { directory, change: isRenamed && directory === parentOf(path) ? 'rename' : 'creation' };
  }

  #rename(from: string, to: string): void {
    const isFile = this.#inodeAt(to) instanceof StoredFile;
    const paths = isFile ? [from] : [...this.#files.keys()].filter((path) => path.startsWith(`${from}/`));
    for (const file of paths.flatMap((path) => this.#files.get(path) ?? [])) {
      this.#files.delete(file.path);
      file.path = to + file.path.slice(from.length);
      file.namedNs = this.#nowNs();
      file.isRenamed = true;
      this.#files.getOrInsert(file.path, []).push(file);
    }
  }

  #noteRead({ kind, isListing }: DiskOperation, path: string, inode: Inode | undefined): void {
    // An attempt to open a file that has vanished counts as an attempt to read it.
    const isRead = kind === 'read' || (kind === 'open' && inode === undefined);
    if (isRead && this.#readBack.has(path)) {
      this.#readBack.set(path, true);
    }
    if (kind !== 'list' || inode instanceof StoredFile) {
      return;
    }

    // If a program looks for a vanished file with `stat` or `readdir`, it is unknown whether it
    // would have read the file.
    const sought = isListing ? [...this.#readBack.keys()].filter((each) => parentOf(each) === path) : [path];
    for (const each of sought) {
      if (this.#readBack.get(each) === false && this.#inodeAt(each) === undefined) {
        this.#readBack.set(each, null);
      }
    }
  }

  #inodeAt(path: string): Inode | undefined {
    return find(this.#root, segmentsOf(path));
  }
}
