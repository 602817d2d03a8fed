// Records which writes a simulated disk loses in power cuts, so that a report can name them. It
// only observes, so a run is the same with and without it.
//
// A write is lost if its data was not synced, or if the file's name was not: a file that was
// created or renamed without a sync of its directory can vanish with all its contents.

import { type LostWrite, maxLostDataBytes } from '../../base/ports/conditions.ts';
import { type DiskOperation, isSync } from './file-calls.ts';
import { type FileChange, find, type Inode, type StoredDirectory, StoredFile } from './file-tree.ts';

interface Write extends Pick<LostWrite, 'timeNs' | 'bytes' | 'data' | 'otherSyncNs'> {
  isLost: boolean;
}

/** A file that was written since the last power cut. Another file may have replaced it since. */
interface WrittenFile {
  path: string;
  /** The time of the file's last rename, or else of its first write. */
  namedNs: number;
  isRenamed: boolean;
  isSynced: boolean;
  readonly writes: Write[];
}

/** At most this many of a file's latest writes are remembered. */
const maxWritesPerFile = 10_000;

const latin1 = new TextDecoder('latin1');

const segmentsOf = (path: string): string[] => path.split('/').filter(Boolean);
const normalize = (path: string): string => `/${segmentsOf(path).join('/')}`;
const parentOf = (path: string): string => `/${segmentsOf(path).slice(0, -1).join('/')}`;

export class LossRecorder {
  readonly #root: StoredDirectory;
  readonly #nowNs: () => number;
  #files: WrittenFile[] = [];
  #filesByInode = new WeakMap<Inode, WrittenFile>();
  readonly #writesByChange = new WeakMap<FileChange, Write>();
  /** The start time of each sync that is in progress. */
  readonly #pendingSyncs = new Map<DiskOperation, number>();
  #lastSync: { readonly path: string; readonly timeNs: number } | undefined;
  readonly #lost: Omit<LostWrite, 'isReadBack'>[] = [];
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
    return this.#lost.map((write) => ({ ...write, isReadBack: this.#readBack.get(write.path) ?? null }));
  }

  addWrite(inode: StoredFile, path: string, change: FileChange & { kind: 'write' }): void {
    const timeNs = this.#nowNs();
    let file = this.#filesByInode.get(inode);
    if (file === undefined) {
      file = { path: normalize(path), namedNs: timeNs, isRenamed: false, isSynced: false, writes: [] };
      this.#filesByInode.set(inode, file);
      this.#files.push(file);
    }

    const data = latin1.decode(change.bytes.subarray(-maxLostDataBytes));
    const otherSyncNs = this.#lastSync?.path === file.path ? undefined : this.#lastSync?.timeNs;
    const write = { timeNs, bytes: change.bytes.length, data, otherSyncNs, isLost: false };
    this.#writesByChange.set(change, write);
    file.isSynced = false;
    if (file.writes.push(write) > maxWritesPerFile) {
      file.writes.shift();
    }
  }

  beginCall(operation: DiskOperation): void {
    if (isSync(operation.kind)) {
      this.#pendingSyncs.set(operation, this.#nowNs());
    }
  }

  /** Notes the effect of a call, which may have failed. */
  endCall(operation: DiskOperation): void {
    const { kind, newPath } = operation;
    const path = normalize(operation.path);
    const inode = this.#inodeAt(path);
    this.#pendingSyncs.delete(operation);

    if (kind === 'fdatasync') {
      const file = inode && this.#filesByInode.get(inode);
      if (file !== undefined) {
        this.#lastSync = { path, timeNs: this.#nowNs() };
        file.isSynced = inode?.isClean === true;
      }
    } else if (kind === 'remove' && inode === undefined) {
      this.#files = this.#files.filter((file) => file.path !== path);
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
    this.#files = this.#files.filter(({ path }) => this.#inodeAt(path) !== undefined);
  }

  endCut(lostChanges: readonly FileChange[]): void {
    for (const write of lostChanges.flatMap((change) => this.#writesByChange.get(change) ?? [])) {
      write.isLost = true;
    }
    for (const file of this.#files) {
      this.#recordLoss(file);
    }
    this.#files = [];
    this.#filesByInode = new WeakMap();
    this.abortCalls();
  }

  #recordLoss(file: WrittenFile): void {
    const { path } = file;
    const inode = this.#inodeAt(path);
    const survivor = inode && this.#filesByInode.get(inode);
    const isNameLost = survivor === undefined || survivor.namedNs < file.namedNs;
    const isReplaced = !isNameLost && survivor !== file;
    // A file that a newer file has replaced, as by a rename, counts as lost only if it was unsynced
    // and the newer file has lost data too.
    if (isReplaced && (file.isSynced || !survivor.writes.some(({ isLost }) => isLost))) {
      return;
    }

    for (const { isLost, ...write } of file.writes.filter((each) => each.isLost || survivor !== file)) {
      const entry = isNameLost && !isLost ? this.#lostEntry(file) : undefined;
      const isSyncing = [...this.#pendingSyncs].some(
        ([sync, startNs]) => normalize(sync.path) === (entry?.directory ?? path) && startNs >= write.timeNs,
      );
      this.#lost.push({ ...write, path, cutNs: this.#nowNs(), isSyncing, entry });
      if (!this.#readBack.has(path)) {
        this.#readBack.set(path, false);
      }
    }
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
    const prefix = `${from}/`;
    for (const file of this.#files.filter(({ path }) => path === from || path.startsWith(prefix))) {
      file.path = to + file.path.slice(from.length);
      file.namedNs = this.#nowNs();
      file.isRenamed = true;
    }
  }

  #noteRead({ kind, isListing }: DiskOperation, path: string, inode: Inode | undefined): void {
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
