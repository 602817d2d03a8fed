import { type Callback, ChaosError } from '../../base/errors.ts';
import { entryOf } from '../../base/multimap.ts';
import type { Clock } from '../../base/ports/clock.ts';
import type { DiskImage, FileCalls, FileStatus, FileSystem, OpenHow } from '../../base/ports/file-system.ts';
import {
  type FileOperation,
  findAny,
  link,
  makeName,
  namesOf,
  parentOf,
  remove,
  removeDirectory,
  rename,
} from './file-calls.ts';
import { findDirectory, type Stored, StoredDirectory, StoredFile } from './file-tree.ts';
import { wallOriginMs } from './host-time.ts';

type KeptStatus = { -readonly [Name in keyof FileStatus]: FileStatus[Name] };

/** The files shared by all processes on a machine, and their metadata. A power loss does not affect timestamps or permissions. */
export class FileStore {
  readonly root: StoredDirectory;
  readonly #statuses = new WeakMap<Stored, KeptStatus>();
  readonly #provided = new Set<string>();
  #lastInode = 1;

  constructor(root: StoredDirectory) {
    this.root = root;
  }

  statusOf(stored: Stored): FileStatus {
    const status = this.#statusOf(stored);
    if (stored instanceof StoredFile) status.bytes = stored.size;
    return { ...status };
  }

  set(stored: Stored, changes: Partial<FileStatus>): void {
    Object.assign(this.#statusOf(stored), changes);
  }

  #statusOf(stored: Stored): KeptStatus {
    return entryOf(this.#statuses, stored, () => {
      this.#lastInode += 1;
      const isDirectory = stored instanceof StoredDirectory;
      return {
        isDirectory,
        isSocket: false,
        bytes: 4096,
        inode: this.#lastInode,
        mode: isDirectory ? 0o755 : 0o644,
        userId: 0,
        groupId: 0,
        // Files that are on the simulated disk from the start get fixed timestamps. Their real timestamps differ between machines and would make
        // runs irreproducible.
        readMs: wallOriginMs,
        writtenMs: wallOriginMs,
        changedMs: wallOriginMs,
        createdMs: wallOriginMs,
      };
    });
  }

  provide(path: string, image: DiskImage): void {
    if (this.#provided.has(path)) return;
    this.#provided.add(path);
    const names = namesOf(path);
    let at: Stored = this.root;
    for (const [place, name] of names.entries()) {
      if (!(at instanceof StoredDirectory)) return;
      const isLast = place === names.length - 1;
      at = at.get(name) ?? at.provide(name, isLast ? image : { kind: 'directory', list: () => [] });
    }
  }
}

/** A file opened by a process. */
interface Descriptor {
  readonly stored: Stored;
  readonly how: OpenHow;
  readonly path: string;
  position: number;
}

/**
 * Maps each file system call to a function that builds its disk operation. The operation is then performed either synchronously or asynchronously.
 */
type Operations = {
  readonly [Name in keyof FileCalls]: (
    ...given: Parameters<FileCalls[Name]>
  ) => FileOperation<ReturnType<FileCalls[Name]>>;
};

export interface FileSystemParts {
  readonly store: FileStore;
  /** The process's clock. */
  readonly clock: Clock;
  readonly now: <T>(operation: FileOperation<T>) => T;
  readonly later: <T>(operation: FileOperation<T>, done: Callback<T>) => void;
  /** Throws if the disk is full. */
  readonly claimRoom: () => void;
}

/** Creates one process's view of the file system. File descriptors do not outlive the process. */
export function memoryFileSystem({ store, clock, now, later, claimRoom }: FileSystemParts): FileSystem {
  const operations = operationsOn(store, clock, claimRoom);
  return {
    now: (name, ...given) => now(operations[name](...given)),
    later: (name, given, done) => later(operations[name](...given), done),
    provide: (path, image) => store.provide(path, image),
  };
}

function operationsOn(store: FileStore, clock: Clock, claimRoom: () => void): Operations {
  const { root } = store;
  const descriptors = new Map<number, Descriptor>();
  const opened = (fd: number): Descriptor => {
    const found = descriptors.get(fd);
    if (found === undefined) throw new ChaosError('EBADF', 'no open file has this descriptor');
    return found;
  };
  const locate = (file: string | number): Stored =>
    typeof file === 'number' ? opened(file).stored : findAny(root, namesOf(file));
  const pathOf = (file: string | number): string =>
    typeof file === 'number' ? (descriptors.get(file)?.path ?? '') : file;
  const written = (stored: Stored): void => {
    const writtenMs = clock.wallMs();
    store.set(stored, { writtenMs, changedMs: writtenMs });
  };
  const made = (stored: Stored, mode: number): void => {
    const ms = clock.wallMs();
    store.set(stored, { mode, readMs: ms, writtenMs: ms, changedMs: ms, createdMs: ms });
  };
  /** Calls `change`, which adds or removes a directory entry, and then updates the timestamps of the directory containing `path`. */
  const renaming = (path: string, change: () => void): void => {
    const { directory } = parentOf(root, namesOf(path));
    change();
    written(directory);
  };
  const create = (path: string, mode: number): StoredFile => {
    const file = new StoredFile();
    renaming(path, () => makeName(root, namesOf(path), file, claimRoom));
    made(file, mode);
    return file;
  };

  return {
    open: (path, how) => {
      const effect = (): number => {
        const names = namesOf(path);
        const found = names.length === 0 ? root : parentOf(root, names).directory.get(names.at(-1) ?? '');
        if (found === undefined && !how.creates) throw new ChaosError('ENOENT', 'no such file');
        if (found !== undefined && how.creates && how.mustBeNew) throw new ChaosError('EEXIST', 'the file is there');
        if (found instanceof StoredDirectory && (how.writes || how.creates))
          throw new ChaosError('EISDIR', 'a directory');
        const stored = found ?? create(path, how.mode);
        if (how.keepsOrder === true && stored instanceof StoredFile) stored.keepsOrder = true;
        if (how.empties && stored instanceof StoredFile && stored.size > 0) {
          stored.change({ kind: 'truncate', length: 0 });
          written(stored);
        }
        let fd = 3;
        while (descriptors.has(fd)) fd += 1;
        descriptors.set(fd, { stored, how, path, position: 0 });
        return fd;
      };
      return { kind: 'open', path, byteCount: 0, effect };
    },
    close: (fd) => {
      const effect = (): void => {
        opened(fd);
        descriptors.delete(fd);
      };
      return { kind: 'close', path: pathOf(fd), byteCount: 0, effect };
    },
    read: (fd, position, length) => {
      const effect = (): Uint8Array => {
        const file = opened(fd);
        if (!file.how.reads) throw new ChaosError('EBADF', 'the file is not open for reading');
        if (file.stored instanceof StoredDirectory) throw new ChaosError('EISDIR', 'a directory');
        const start = position ?? file.position;
        const bytes = file.stored.content(start, start + length);
        if (position === null) file.position += bytes.length;
        return bytes;
      };
      return { kind: 'read', path: pathOf(fd), byteCount: 0, effect };
    },
    write: (fd, position, bytes) => {
      const copy = bytes.slice();
      const effect = (): number => {
        const file = opened(fd);
        const { stored, how } = file;
        if (!how.writes || stored instanceof StoredDirectory)
          throw new ChaosError('EBADF', 'the file is not open for writing');
        const start = how.appends ? stored.size : (position ?? file.position);
        if (copy.length > 0) {
          if (start + copy.length > stored.size) claimRoom();
          stored.change({ kind: 'write', position: start, bytes: copy });
          if (how.syncs) stored.synced(stored.changeCount);
          written(stored);
        }
        if (position === null) file.position = start + copy.length;
        return copy.length;
      };
      const kind = descriptors.get(fd)?.how.syncs === true ? 'fdatasync' : 'write';
      return { kind, path: pathOf(fd), byteCount: copy.length, effect };
    },
    truncate: (fd, length) => {
      const effect = (): void => {
        const { stored, how } = opened(fd);
        if (!how.writes || stored instanceof StoredDirectory)
          throw new ChaosError('EINVAL', 'the file is not open for writing');
        if (length > stored.size) claimRoom();
        stored.change({ kind: 'truncate', length });
        written(stored);
      };
      return { kind: 'truncate', path: pathOf(fd), byteCount: 0, effect };
    },
    sync: (fd) => {
      // The sync covers only changes made before it was called.
      const stored = descriptors.get(fd)?.stored;
      const covered = stored?.changeCount ?? 0;
      return {
        // A sync with nothing to flush is fast, so simulate it as a cheap `list` operation.
        kind: stored?.isClean ? 'list' : stored instanceof StoredDirectory ? 'sync-directory' : 'fdatasync',
        path: pathOf(fd),
        byteCount: 0,
        effect: () => {
          opened(fd);
          stored?.synced(covered);
        },
        onError: () => {
          if (stored instanceof StoredFile) stored.syncFailed(covered);
        },
      };
    },
    status: (file) => ({
      kind: 'list',
      path: pathOf(file),
      byteCount: 0,
      effect: () => store.statusOf(locate(file)),
    }),
    setStatus: (file, changes) => {
      const effect = (): void => {
        store.set(locate(file), { ...changes, changedMs: clock.wallMs() });
      };
      return { kind: 'list', path: pathOf(file), byteCount: 0, effect };
    },
    list: (path) => {
      const effect = () => {
        const directory = findDirectory(root, namesOf(path));
        return directory.list().map((name) => ({ name, isDirectory: directory.get(name) instanceof StoredDirectory }));
      };
      return { kind: 'list', path, byteCount: 0, effect };
    },
    makeDirectory: (path, mode) => {
      const effect = (): void => {
        if (namesOf(path).length === 0) throw new ChaosError('EEXIST', 'the root');
        const directory = new StoredDirectory();
        renaming(path, () => makeName(root, namesOf(path), directory, claimRoom));
        made(directory, mode);
      };
      return { kind: 'make-directory', path, byteCount: 0, effect };
    },
    removeDirectory: (path) => {
      const effect = () => renaming(path, () => removeDirectory(root, namesOf(path)));
      return { kind: 'remove', path, byteCount: 0, effect };
    },
    remove: (path) => {
      const effect = () => renaming(path, () => remove(root, namesOf(path)));
      return { kind: 'remove', path, byteCount: 0, effect };
    },
    rename: (from, to) => {
      const effect = () => renaming(from, () => renaming(to, () => rename(root, namesOf(from), namesOf(to))));
      return { kind: 'rename', path: from, byteCount: 0, effect };
    },
    link: (from, to) => {
      const effect = (): void => {
        const file = findAny(root, namesOf(from));
        renaming(to, () => link(root, file, namesOf(to), claimRoom));
      };
      return { kind: 'rename', path: from, byteCount: 0, effect };
    },
  };
}
