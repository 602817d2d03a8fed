import { assert } from '../../base/assert.ts';
import { type Callback, ChaosError } from '../../base/errors.ts';
import type { DiskOperationKind } from '../../base/ports/conditions.ts';
import { type Disk, type DiskFile, directoryInUse, writeThenSync } from '../../base/ports/disk.ts';
import { splitDiskPath } from '../../base/ports/disk-path.ts';
import type { DiskExecutor } from './disk-scheduler.ts';
import {
  type CheckSpace,
  fileAt,
  fileOperation,
  makeDirectory,
  openFile,
  readFile,
  remove,
  rename,
  splitPath,
} from './file-calls.ts';
import { find, findDirectory, type StoredDirectory, type StoredFile } from './file-tree.ts';
import type { LossRecorder } from './loss-recorder.ts';
import type { VirtualProcess } from './process.ts';

/** Maps each locked directory to the process holding the lock. */
export type Locks = Map<StoredDirectory, { readonly process: VirtualProcess }>;

interface DiskPortDeps {
  readonly root: StoredDirectory;
  readonly process: VirtualProcess;
  readonly locks: Locks;
  /** Schedules a call on the simulated disk, which may delay it or make it fail. */
  readonly perform: DiskExecutor;
  readonly checkSpace: CheckSpace;
  /** Tracks writes, so that a report can name those that a power cut loses. */
  readonly recorder: LossRecorder | undefined;
}

/**
 * Implements `Disk` for one process. Each method passes `perform` an `effect`: a function that
 * reads or changes the in-memory file tree. It runs later, when the simulated call completes. An
 * error that the effect throws goes to the call's callback.
 */
export function diskPort(deps: DiskPortDeps): Disk {
  const { root, process, locks, perform, checkSpace } = deps;
  const call = <T>(kind: DiskOperationKind, path: string, done: Callback<T>, effect: () => T): void =>
    perform(fileOperation(kind, path, effect), done);

  return {
    open: (path, done, access) =>
      call('open', path, done, () => {
        if (access === 'read' && fileAt(root, path) === null) {
          throw new ChaosError('ENOENT', 'no such file');
        }
        return createDiskFile(openFile(root, splitPath(path), checkSpace), path, deps);
      }),
    readFile: (path, done) => call('read', path, done, () => readFile(root, splitPath(path))),
    list: (path, done) =>
      perform(
        { ...fileOperation('list', path, () => findDirectory(root, splitPath(path)).list()), isListing: true },
        done,
      ),
    makeDirectory: (path, done) =>
      call('make-directory', path, done, () => makeDirectory(root, splitPath(path), checkSpace)),
    rename: (from, to, done) =>
      perform(
        { ...fileOperation('rename', from, () => rename(root, splitPath(from), splitPath(to))), newPath: to },
        done,
      ),
    remove: (path, done) => call('remove', path, done, () => remove(root, splitPath(path))),

    syncDirectory: (path, done) => {
      // The sync covers only changes made before it was called.
      const names = splitDiskPath(path);
      const directory = names.ok ? find(root, names.value) : undefined;
      const changeCount = directory?.changeCount ?? 0;
      call('sync-directory', path, done, () => {
        const inode = findDirectory(root, splitPath(path));
        // The path may name another directory by now.
        if (inode === directory) {
          inode.markSynced(changeCount);
        }
      });
    },

    lock: (path, done) =>
      call('lock', path, done, () => {
        const directory = findDirectory(root, splitPath(path));
        if (locks.get(directory)?.process.alive) {
          throw directoryInUse(path);
        }
        const lock = { process };
        locks.set(directory, lock);
        const unlock = (): void => {
          if (locks.get(directory) === lock) {
            locks.delete(directory);
          }
        };
        return { release: (onReleased) => call('lock', path, onReleased, unlock) };
      }),
  };
}

interface FileCall {
  readonly kind: DiskOperationKind;
  /** The number of bytes to write. */
  readonly byteCount?: number;
  /** Runs instead of the effect if the disk fails the call. */
  readonly onError?: () => void;
}

function createDiskFile(file: StoredFile, path: string, { perform, checkSpace, recorder }: DiskPortDeps): DiskFile {
  let closed = false;
  const call = <T>({ kind, byteCount = 0, onError = () => {} }: FileCall, done: Callback<T>, effect: () => T): void => {
    // A call that began before `close` still succeeds.
    const wasClosed = closed;
    const unlessClosed = (): T => {
      if (wasClosed) {
        throw new ChaosError('EBADF', 'the file is closed');
      }
      return effect();
    };
    perform({ kind, path, byteCount, effect: unlessClosed, onError }, done);
  };

  const diskFile: DiskFile = {
    read: (position, length, done) => {
      assert(Number.isSafeInteger(position) && position >= 0, () => `invalid file position: ${position}`);
      call({ kind: 'read' }, done, () => file.content(position, position + length));
    },
    write: (position, bytes, done) => {
      assert(Number.isSafeInteger(position) && position >= 0, () => `invalid file position: ${position}`);
      const written = bytes.slice();
      call({ kind: 'write', byteCount: written.length }, done, () => {
        if (written.length === 0) {
          return;
        }
        if (position + written.length > file.size) {
          checkSpace(path);
        }
        const change = { kind: 'write', position, bytes: written } as const;
        file.applyChange(change);
        recorder?.addWrite(file, path, change);
      });
    },
    writeDurably: (position, bytes, done) => writeThenSync(diskFile, position, bytes, done),
    truncate: (length, done) => {
      assert(Number.isSafeInteger(length) && length >= 0, () => `invalid file length: ${length}`);
      call({ kind: 'truncate' }, done, () => file.applyChange({ kind: 'truncate', length }));
    },
    fdatasync: (done) => {
      // The sync covers only bytes written before it was called.
      const changeCount = file.changeCount;
      const onError = (): void => file.markSyncFailed(changeCount);
      call({ kind: 'fdatasync', onError }, done, () => file.markSynced(changeCount));
    },
    close: (done) => {
      call({ kind: 'close' }, done, () => {});
      closed = true;
    },
  };
  return diskFile;
}
