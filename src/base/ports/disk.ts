import { type Callback, ChaosError } from '../errors.ts';

/**
 * The interface to a disk. Paths are relative to the disk's root and use `/` as the separator.
 *
 * Durability: a write is guaranteed to survive a power loss once the file has been synced with
 * `fdatasync`. Creating, renaming or removing an entry is durable once its directory has been
 * synced with `syncDirectory`.
 *
 * Errors carry the OS error code, such as `ENOSPC`.
 */
export interface Disk {
  /**
   * Opens a file for reading and writing, creating an empty one if it does not exist. If `access`
   * is `read`, the file is opened read-only and must exist.
   */
  open(path: string, done: Callback<DiskFile>, access?: 'read'): void;
  /** Reads the whole file. The result is null if the file does not exist. */
  readFile(path: string, done: Callback<Uint8Array | null>): void;
  /** The names in a directory, sorted. */
  list(directory: string, done: Callback<readonly string[]>): void;
  makeDirectory(path: string, done: Callback<void>): void;
  rename(from: string, to: string, done: Callback<void>): void;
  remove(path: string, done: Callback<void>): void;
  syncDirectory(path: string, done: Callback<void>): void;
  /**
   * Locks an existing directory against all other processes on the machine, including those in
   * containers. Fails with `directory-in-use` if another process holds the lock. The lock is
   * released when its holder dies.
   */
  lock(directory: string, done: Callback<DirectoryLock>): void;
}

export interface DirectoryLock {
  release(done: Callback<void>): void;
}

/** An open file. Calls may overlap. A successful write is never partial. */
export interface DiskFile {
  /** Reads `length` bytes starting at `position`, or fewer if it reaches the end of the file. */
  read(position: number, length: number, done: Callback<Uint8Array>): void;
  write(position: number, bytes: Uint8Array, done: Callback<void>): void;
  /** Writes the bytes and makes them durable, in one system call if possible. */
  writeDurably(position: number, bytes: Uint8Array, done: Callback<void>): void;
  truncate(length: number, done: Callback<void>): void;
  fdatasync(done: Callback<void>): void;
  close(done: Callback<void>): void;
}

/** Implements `writeDurably` as a write followed by a sync. */
export function writeThenSync(
  file: Pick<DiskFile, 'write' | 'fdatasync'>,
  position: number,
  bytes: Uint8Array,
  done: Callback<void>,
): void {
  file.write(position, bytes, (written) => {
    if (written.ok) {
      file.fdatasync(done);
    } else {
      done(written);
    }
  });
}

export function directoryInUse(directory: string): ChaosError {
  return new ChaosError('directory-in-use', `${directory} is in use by another process`, {
    remedy: 'Use a separate directory for each node, or stop the process that holds the lock.',
  });
}
