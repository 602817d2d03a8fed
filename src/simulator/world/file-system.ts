import { type Callback, ChaosError } from '../../base/errors.ts';
import { getOrCreate } from '../../base/multimap.ts';
import type { Clock } from '../../base/ports/clock.ts';
import type { DiskImage, FileStatus, FileSyscalls, FileSystem, OpenFlags } from '../../base/ports/file-system.ts';
import {
  addEntry,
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

  statusOf(inode: Inode): FileStatus {
    const status = this.#statusOf(inode);
    if (inode instanceof StoredFile) {
      status.bytes = inode.size;
    }
    return { ...status };
  }

  set(inode: Inode, changes: Partial<FileStatus>): void {
    Object.assign(this.#statusOf(inode), changes);
  }

  #statusOf(inode: Inode): MutableStatus {
    return getOrCreate(this.#statuses, inode, () => {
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
  /** Throws if the disk is full. */
  readonly checkSpace: () => void;
}

/** Creates one process's view of the file system. File descriptors do not outlive the process. */
export function memoryFileSystem({ store, clock, runSync, runAsync, checkSpace }: FileSystemDeps): FileSystem {
  const operations = createOperations(store, clock, checkSpace);
  return {
    callSync: (name, ...args) => runSync(operations[name](...args)),
    callAsync: (name, args, done) => runAsync(operations[name](...args), done),
    provide: (path, image) => store.provide(path, image),
  };
}

function createOperations(store: FileStore, clock: Clock, checkSpace: () => void): Operations {
  const { root } = store;
  const descriptors = new Map<number, Descriptor>();
  const getDescriptor = (fd: number): Descriptor => {
    const descriptor = descriptors.get(fd);
    if (descriptor === undefined) {
      throw new ChaosError('EBADF', 'bad file descriptor');
    }
    return descriptor;
  };
  const locate = (file: string | number): Inode =>
    typeof file === 'number' ? getDescriptor(file).inode : findInode(root, splitPath(file));
  const pathOf = (file: string | number): string =>
    typeof file === 'number' ? (descriptors.get(file)?.path ?? '') : file;
  const markModified = (inode: Inode): void => {
    const writtenMs = clock.wallMs();
    store.set(inode, { mtimeMs: writtenMs, ctimeMs: writtenMs });
  };
  const markCreated = (inode: Inode, mode: number): void => {
    const ms = clock.wallMs();
    store.set(inode, { mode, atimeMs: ms, mtimeMs: ms, ctimeMs: ms, birthtimeMs: ms });
  };
  /**
   * Calls `change`, which adds or removes a directory entry, and then updates the timestamps of the
   * directory containing `path`.
   */
  const updateParent = (path: string, change: () => void): void => {
    const { directory } = parentOf(root, splitPath(path));
    change();
    markModified(directory);
  };
  const create = (path: string, mode: number): StoredFile => {
    const file = new StoredFile();
    updateParent(path, () => addEntry(root, splitPath(path), file, checkSpace));
    markCreated(file, mode);
    return file;
  };

  return {
    open: (path, flags) =>
      fileOperation('open', path, (): number => {
        const names = splitPath(path);
        const existing = names.length === 0 ? root : parentOf(root, names).directory.get(names.at(-1) ?? '');
        if (existing === undefined && !flags.create) {
          throw new ChaosError('ENOENT', 'no such file');
        }
        if (existing !== undefined && flags.create && flags.exclusive) {
          throw new ChaosError('EEXIST', 'file already exists');
        }
        if (existing instanceof StoredDirectory && (flags.write || flags.create)) {
          throw new ChaosError('EISDIR', 'is a directory');
        }
        const inode = existing ?? create(path, flags.mode);
        if (flags.orderedWrites === true && inode instanceof StoredFile) {
          inode.preservesOrder = true;
        }
        if (flags.truncate && inode instanceof StoredFile && inode.size > 0) {
          inode.applyChange({ kind: 'truncate', length: 0 });
          markModified(inode);
        }
        let fd = 3;
        while (descriptors.has(fd)) {
          fd += 1;
        }
        descriptors.set(fd, { inode, flags, path, position: 0 });
        return fd;
      }),
    close: (fd) =>
      fileOperation('close', pathOf(fd), (): void => {
        getDescriptor(fd);
        descriptors.delete(fd);
      }),
    read: (fd, position, length) =>
      fileOperation('read', pathOf(fd), (): Uint8Array => {
        const file = getDescriptor(fd);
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
      }),
    write: (fd, position, bytes) => {
      const copy = bytes.slice();
      const effect = (): number => {
        const file = getDescriptor(fd);
        const { inode, flags } = file;
        if (!flags.write || inode instanceof StoredDirectory) {
          throw new ChaosError('EBADF', 'the file is not open for writing');
        }
        const start = flags.append ? inode.size : (position ?? file.position);
        if (copy.length > 0) {
          if (start + copy.length > inode.size) {
            checkSpace();
          }
          inode.applyChange({ kind: 'write', position: start, bytes: copy });
          if (flags.sync) {
            inode.markSynced(inode.changeCount);
          }
          markModified(inode);
        }
        if (position === null) {
          file.position = start + copy.length;
        }
        return copy.length;
      };
      const kind = descriptors.get(fd)?.flags.sync === true ? 'fdatasync' : 'write';
      return fileOperation(kind, pathOf(fd), effect, copy.length);
    },
    truncate: (fd, length) =>
      fileOperation('truncate', pathOf(fd), (): void => {
        const { inode, flags } = getDescriptor(fd);
        if (!flags.write || inode instanceof StoredDirectory) {
          throw new ChaosError('EINVAL', 'the file is not open for writing');
        }
        if (length > inode.size) {
          checkSpace();
        }
        inode.applyChange({ kind: 'truncate', length });
        markModified(inode);
      }),
    sync: (fd) => {
      // The sync covers only changes made before it was called.
      const inode = descriptors.get(fd)?.inode;
      const changeCount = inode?.changeCount ?? 0;
      return {
        // A sync with nothing to flush is fast, so simulate it as a cheap `list` operation.
        kind: inode?.isClean ? 'list' : inode instanceof StoredDirectory ? 'sync-directory' : 'fdatasync',
        path: pathOf(fd),
        byteCount: 0,
        effect: () => {
          getDescriptor(fd);
          inode?.markSynced(changeCount);
        },
        onError: () => {
          if (inode instanceof StoredFile) {
            inode.markSyncFailed(changeCount);
          }
        },
      };
    },
    status: (file) => fileOperation('list', pathOf(file), () => store.statusOf(locate(file))),
    setStatus: (file, changes) =>
      fileOperation('list', pathOf(file), () => store.set(locate(file), { ...changes, ctimeMs: clock.wallMs() })),
    list: (path) =>
      fileOperation('list', path, () => {
        const directory = findDirectory(root, splitPath(path));
        return directory.list().map((name) => ({ name, isDirectory: directory.get(name) instanceof StoredDirectory }));
      }),
    makeDirectory: (path, mode) =>
      fileOperation('make-directory', path, (): void => {
        if (splitPath(path).length === 0) {
          throw new ChaosError('EEXIST', 'the root directory already exists');
        }
        const directory = new StoredDirectory();
        updateParent(path, () => addEntry(root, splitPath(path), directory, checkSpace));
        markCreated(directory, mode);
      }),
    removeDirectory: (path) =>
      fileOperation('remove', path, () => updateParent(path, () => removeDirectory(root, splitPath(path)))),
    remove: (path) => fileOperation('remove', path, () => updateParent(path, () => remove(root, splitPath(path)))),
    rename: (from, to) =>
      fileOperation('rename', from, () =>
        updateParent(from, () => updateParent(to, () => rename(root, splitPath(from), splitPath(to)))),
      ),
    link: (from, to) =>
      fileOperation('rename', from, (): void => {
        const file = findInode(root, splitPath(from));
        updateParent(to, () => link(root, file, splitPath(to), checkSpace));
      }),
  };
}
