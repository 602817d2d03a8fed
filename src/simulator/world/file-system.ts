// The port `FileSystem` on a simulated disk: POSIX calls with descriptors and metadata, for
// programs that know nothing of the simulator, such as Node.js services and Redis.
//
// A call runs in two stages. When the program makes it, it only becomes a `FileOperation`. Only
// when disk-scheduler.ts runs that operation are the arguments checked and the file tree changed.
//
// An operation's *kind* tells the disk how to treat it, for example how long it takes. Similar
// calls share a kind: `link` counts as a `rename`, and cheap calls such as `status` count as a
// `list`.

import { type Callback, ChaosError } from '../../base/errors.ts';
import type { Clock } from '../../base/ports/clock.ts';
import type { DiskImage, FileStatus, FileSyscalls, FileSystem, OpenFlags } from '../../base/ports/file-system.ts';
import {
  addEntry,
  type CheckSpace,
  createFile,
  type FileOperation,
  fileOperation,
  findInode,
  link,
  parentOf,
  remove,
  removeDirectory,
  rename,
  splitPath,
} from './file-calls.ts';
import { findDirectory, type Inode, StoredDirectory, StoredFile } from './file-tree.ts';
import { wallOriginMs } from './host-time.ts';
import type { LossRecorder } from './loss-recorder.ts';

type MutableStatus = { -readonly [Name in keyof FileStatus]: FileStatus[Name] };

/**
 * The files shared by all processes on a machine, and their metadata. A power loss does not affect
 * timestamps or permissions.
 */
export class FileStore {
  readonly root: StoredDirectory;
  readonly #statuses = new WeakMap<Inode, MutableStatus>();
  readonly #preloadedPaths = new Set<string>();
  #lastInode = 1;

  constructor(root: StoredDirectory) {
    this.root = root;
  }

  /** Durably removes everything, including the initial contents from `provide`. */
  clear(): void {
    this.root.restore({ kind: 'directory', list: () => [] });
    this.#preloadedPaths.clear();
  }

  statusOf(inode: Inode): FileStatus {
    const status = this.#storedStatus(inode);
    if (inode instanceof StoredFile) {
      status.bytes = inode.size;
    }
    return { ...status };
  }

  set(inode: Inode, changes: Partial<FileStatus>): void {
    Object.assign(this.#storedStatus(inode), changes);
  }

  #storedStatus(inode: Inode): MutableStatus {
    return this.#statuses.getOrInsertComputed(inode, () => {
      this.#lastInode += 1;
      const isDirectory = inode instanceof StoredDirectory;
      return {
        isDirectory,
        isSocket: false,
        bytes: 4096,
        inode: this.#lastInode,
        mode: isDirectory ? 0o755 : 0o644,
        userId: 0,
        groupId: 0,
        // Files that are on the simulated disk from the start get fixed timestamps. Their real
        // timestamps differ between machines and would make runs irreproducible.
        atimeMs: wallOriginMs,
        mtimeMs: wallOriginMs,
        ctimeMs: wallOriginMs,
        birthtimeMs: wallOriginMs,
      };
    });
  }

  ownContent(path: string): Uint8Array | null {
    let current: Inode | undefined = this.root;
    let currentPath = '';
    for (const name of splitPath(path)) {
      current = current instanceof StoredDirectory ? current.get(name) : undefined;
      currentPath += `/${name}`;
      // Stopping at an untouched directory avoids listing all of node_modules.
      if (current === undefined || current.origin === currentPath) {
        return null;
      }
    }
    return current instanceof StoredFile ? current.content() : null;
  }

  /** Adds initial contents at a path, with any missing parents. Existing entries are kept. */
  provide(path: string, image: DiskImage): void {
    if (this.#preloadedPaths.has(path)) {
      return;
    }
    this.#preloadedPaths.add(path);
    const names = splitPath(path);
    let current: Inode = this.root;
    for (const [index, name] of names.entries()) {
      if (!(current instanceof StoredDirectory)) {
        return;
      }
      const isLast = index === names.length - 1;
      current = current.get(name) ?? current.preload(name, isLast ? image : { kind: 'directory', list: () => [] });
    }
  }
}

/** A file opened by a process. */
interface Descriptor {
  readonly inode: Inode;
  readonly flags: OpenFlags;
  readonly path: string;
  position: number;
}

/**
 * Maps each file system call to a function that builds its disk operation. The operation is then
 * performed either synchronously or asynchronously.
 */
type Operations = {
  readonly [Name in keyof FileSyscalls]: (
    ...args: Parameters<FileSyscalls[Name]>
  ) => FileOperation<ReturnType<FileSyscalls[Name]>>;
};

export interface FileSystemDeps {
  readonly store: FileStore;
  /** The process's clock. */
  readonly clock: Clock;
  readonly runSync: <T>(operation: FileOperation<T>) => T;
  readonly runAsync: <T>(operation: FileOperation<T>, done: Callback<T>) => void;
  readonly checkSpace: CheckSpace;
  /** Records which writes are lost in power cuts, for the report. */
  readonly recorder: LossRecorder | undefined;
}

/** Creates one process's view of the file system. File descriptors do not outlive the process. */
export function memoryFileSystem({
  store,
  clock,
  runSync,
  runAsync,
  checkSpace,
  recorder,
}: FileSystemDeps): FileSystem {
  const operations: Operations = new ProcessFiles(store, clock, checkSpace, recorder);
  return {
    callSync: (name, ...args) => runSync(operations[name](...args)),
    callAsync: (name, args, done) => runAsync(operations[name](...args), done),
    provide: (path, image) => store.provide(path, image),
    ownContent: (path) => store.ownContent(path),
  };
}

/** The lowest descriptor after those of standard input, output and error. */
const firstFd = 3;

/** The open files of one process, and the operation for each of its calls. */
class ProcessFiles implements Operations {
  readonly #store: FileStore;
  readonly #root: StoredDirectory;
  readonly #clock: Clock;
  readonly #checkSpace: CheckSpace;
  readonly #recorder: LossRecorder | undefined;
  readonly #descriptors = new Map<number, Descriptor>();

  constructor(store: FileStore, clock: Clock, checkSpace: CheckSpace, recorder: LossRecorder | undefined) {
    this.#store = store;
    this.#root = store.root;
    this.#clock = clock;
    this.#checkSpace = checkSpace;
    this.#recorder = recorder;
  }

  open(path: string, flags: OpenFlags): FileOperation<number> {
    return fileOperation('open', path, () => {
      const existing = this.#findEntry(path);
      if (existing === undefined && !flags.create) {
        throw new ChaosError('ENOENT', 'no such file');
      }
      if (existing !== undefined && flags.create && flags.exclusive) {
        throw new ChaosError('EEXIST', 'file already exists');
      }
      if (existing instanceof StoredDirectory && (flags.write || flags.create)) {
        throw new ChaosError('EISDIR', 'is a directory');
      }

      const inode = existing ?? this.#createFile(path, flags.mode);
      // With this flag, a power loss never keeps a write to the file while losing an earlier one.
      if (flags.orderedWrites === true && inode instanceof StoredFile) {
        inode.preservesOrder = true;
      }
      if (flags.truncate && inode instanceof StoredFile && inode.size > 0) {
        inode.applyChange({ kind: 'truncate', length: 0 });
        this.#markModified(inode);
      }

      let fd = firstFd;
      while (this.#descriptors.has(fd)) {
        fd += 1;
      }
      this.#descriptors.set(fd, { inode, flags, path, position: 0 });
      return fd;
    });
  }

  close(fd: number): FileOperation<void> {
    return fileOperation('close', this.#pathOf(fd), () => {
      this.#getDescriptor(fd);
      this.#descriptors.delete(fd);
    });
  }

  read(fd: number, position: number | null, length: number): FileOperation<Uint8Array> {
    return fileOperation('read', this.#pathOf(fd), () => {
      const file = this.#getDescriptor(fd);
      if (!file.flags.read) {
        throw new ChaosError('EBADF', 'the file is not open for reading');
      }
      if (file.inode instanceof StoredDirectory) {
        throw new ChaosError('EISDIR', 'is a directory');
      }

      const start = position ?? file.position;
      const bytes = file.inode.content(start, start + length);
      if (position === null) {
        file.position += bytes.length;
      }
      return bytes;
    });
  }

  write(fd: number, position: number | null, bytes: Uint8Array): FileOperation<number> {
    const copy = bytes.slice();
    const effect = (): number => {
      const file = this.#getDescriptor(fd);
      const { inode, flags } = file;
      if (!flags.write || inode instanceof StoredDirectory) {
        throw new ChaosError('EBADF', 'the file is not open for writing');
      }

      const start = flags.append ? inode.size : (position ?? file.position);
      if (copy.length > 0) {
        if (start + copy.length > inode.size) {
          this.#checkSpace(file.path);
        }
        const change = { kind: 'write', position: start, bytes: copy } as const;
        inode.applyChange(change);
        this.#recorder?.addWrite(inode, file.path, change);
        if (flags.sync) {
          inode.markSynced(inode.changeCount);
        }
        this.#markModified(inode);
      }
      if (position === null) {
        file.position = start + copy.length;
      }
      return copy.length;
    };

    // A write to a file that was opened with O_SYNC counts as a sync.
    const kind = this.#descriptors.get(fd)?.flags.sync === true ? 'fdatasync' : 'write';
    return { kind, path: this.#pathOf(fd), byteCount: copy.length, effect, bytes: copy };
  }

  truncate(fd: number, length: number): FileOperation<void> {
    return fileOperation('truncate', this.#pathOf(fd), () => {
      const { inode, flags, path } = this.#getDescriptor(fd);
      if (!flags.write || inode instanceof StoredDirectory) {
        throw new ChaosError('EINVAL', 'the file is not open for writing');
      }
      if (length > inode.size) {
        this.#checkSpace(path);
      }
      inode.applyChange({ kind: 'truncate', length });
      this.#markModified(inode);
    });
  }

  sync(fd: number): FileOperation<void> {
    // The sync covers only changes made before it was called.
    const inode = this.#descriptors.get(fd)?.inode;
    const changeCount = inode?.changeCount ?? 0;
    const syncKind = inode instanceof StoredDirectory ? 'sync-directory' : 'fdatasync';
    return {
      // A sync with nothing to flush is fast, so simulate it as a cheap `list` operation.
      kind: inode?.isClean ? 'list' : syncKind,
      path: this.#pathOf(fd),
      byteCount: 0,
      effect: () => {
        this.#getDescriptor(fd);
        inode?.markSynced(changeCount);
      },
      onError: () => {
        if (inode instanceof StoredFile) {
          inode.markSyncFailed(changeCount);
        }
      },
    };
  }

  status(file: string | number): FileOperation<FileStatus> {
    return fileOperation('list', this.#pathOf(file), () => this.#store.statusOf(this.#locate(file)));
  }

  setStatus(file: string | number, changes: Partial<FileStatus>): FileOperation<void> {
    return fileOperation('list', this.#pathOf(file), () =>
      this.#store.set(this.#locate(file), { ...changes, ctimeMs: this.#clock.wallMs() }),
    );
  }

  list(path: string): FileOperation<ReturnType<FileSyscalls['list']>> {
    const operation = fileOperation('list', path, () => {
      const directory = findDirectory(this.#root, splitPath(path));
      return directory.list().map((name) => ({ name, isDirectory: directory.get(name) instanceof StoredDirectory }));
    });
    return { ...operation, isListing: true };
  }

  makeDirectory(path: string, mode: number): FileOperation<void> {
    return fileOperation('make-directory', path, () => {
      if (splitPath(path).length === 0) {
        throw new ChaosError('EEXIST', 'the root directory already exists');
      }
      const directory = new StoredDirectory();
      this.#updateParent(path, () => addEntry(this.#root, splitPath(path), directory, this.#checkSpace));
      this.#markCreated(directory, mode);
    });
  }

  removeDirectory(path: string): FileOperation<void> {
    return fileOperation('remove', path, () =>
      this.#updateParent(path, () => removeDirectory(this.#root, splitPath(path))),
    );
  }

  remove(path: string): FileOperation<void> {
    return fileOperation('remove', path, () => this.#updateParent(path, () => remove(this.#root, splitPath(path))));
  }

  rename(from: string, to: string): FileOperation<void> {
    const operation = fileOperation('rename', from, () =>
      this.#updateParent(from, () => this.#updateParent(to, () => rename(this.#root, splitPath(from), splitPath(to)))),
    );
    return { ...operation, newPath: to };
  }

  link(from: string, to: string): FileOperation<void> {
    return fileOperation('rename', from, () => {
      const file = findInode(this.#root, splitPath(from));
      this.#updateParent(to, () => link(this.#root, file, splitPath(to), this.#checkSpace));
    });
  }

  /** Throws EBADF unless the descriptor is open. */
  #getDescriptor(fd: number): Descriptor {
    const descriptor = this.#descriptors.get(fd);
    if (descriptor === undefined) {
      throw new ChaosError('EBADF', 'bad file descriptor');
    }
    return descriptor;
  }

  /** Returns undefined if the last part of the path is missing. Throws if an earlier one is. */
  #findEntry(path: string): Inode | undefined {
    const names = splitPath(path);
    if (names.length === 0) {
      return this.#root;
    }
    const { directory, name } = parentOf(this.#root, names);
    return directory.get(name);
  }

  #locate(file: string | number): Inode {
    return typeof file === 'number' ? this.#getDescriptor(file).inode : findInode(this.#root, splitPath(file));
  }

  /** The path that labels an operation. It is empty for a descriptor that is not open. */
  #pathOf(file: string | number): string {
    return typeof file === 'number' ? (this.#descriptors.get(file)?.path ?? '') : file;
  }

  #markModified(inode: Inode): void {
    const writtenMs = this.#clock.wallMs();
    this.#store.set(inode, { mtimeMs: writtenMs, ctimeMs: writtenMs });
  }

  #markCreated(inode: Inode, mode: number): void {
    const ms = this.#clock.wallMs();
    this.#store.set(inode, { mode, atimeMs: ms, mtimeMs: ms, ctimeMs: ms, birthtimeMs: ms });
  }

  /**
   * Calls `change`, which adds or removes a directory entry, and then updates the timestamps of the
   * directory containing `path`.
   */
  #updateParent<T>(path: string, change: () => T): T {
    const { directory } = parentOf(this.#root, splitPath(path));
    const result = change();
    this.#markModified(directory);
    return result;
  }

  #createFile(path: string, mode: number): StoredFile {
    const file = this.#updateParent(path, () => createFile(this.#root, splitPath(path), this.#checkSpace));
    this.#markCreated(file, mode);
    return file;
  }
}
