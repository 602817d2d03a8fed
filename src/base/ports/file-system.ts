import type { Callback } from '../errors.ts';

/**
 * File system calls as used by ordinary programs. Programs written for this project use the `Disk`
 * interface instead. Paths are absolute and contain no `..`. Errors carry the OS error code, such
 * as `ENOENT`.
 */
export interface FileSyscalls {
  /** Returns a file descriptor, which may be reused after `close`. */
  open(path: string, flags: OpenFlags): number;
  close(fd: number): void;
  /**
   * Reads up to `length` bytes. If `position` is null, reads from the current file offset and
   * advances it.
   */
  read(fd: number, position: number | null, length: number): Uint8Array;
  /**
   * Returns the number of bytes written. If `position` is null, writes at the current file offset
   * and advances it.
   */
  write(fd: number, position: number | null, bytes: Uint8Array): number;
  truncate(fd: number, length: number): void;
  /** Makes a file's contents or a directory's entries durable. */
  sync(fd: number): void;
  /** Returns the status of a file, given its path or descriptor. */
  status(file: string | number): FileStatus;
  setStatus(file: string | number, changes: Partial<FileAttributes>): void;
  /** The entries of a directory, sorted by name. */
  list(path: string): readonly DirectoryEntry[];
  makeDirectory(path: string, mode: number): void;
  removeDirectory(path: string): void;
  remove(path: string): void;
  rename(from: string, to: string): void;
  /** Creates a hard link. */
  link(from: string, to: string): void;
}

export interface OpenFlags {
  readonly read: boolean;
  readonly write: boolean;
  /** Whether each write goes to the end of the file (`O_APPEND`). */
  readonly append: boolean;
  readonly create: boolean;
  /** Whether opening fails if the file already exists (`O_EXCL`). */
  readonly exclusive: boolean;
  readonly truncate: boolean;
  /** Whether each write is durable when it returns. */
  readonly sync: boolean;
  /**
   * Whether the unsynced writes that survive a power loss are always a prefix of the file's writes.
   * ext4 and XFS behave like that for appends, but POSIX does not guarantee it.
   */
  readonly orderedWrites?: boolean;
  /** The permissions of a new file. */
  readonly mode: number;
}

interface FileAttributes {
  /** The permissions. They are stored, but nothing checks them. */
  readonly mode: number;
  readonly userId: number;
  readonly groupId: number;
  readonly atimeMs: number;
  readonly mtimeMs: number;
  /** Whether the file represents a Unix socket. */
  readonly isSocket: boolean;
}

/**
 * The status of a file. Times are in milliseconds since the Unix epoch, according to the machine's
 * clock.
 */
export interface FileStatus extends FileAttributes {
  readonly isDirectory: boolean;
  readonly bytes: number;
  /** The file's inode number on its disk. */
  readonly inode: number;
  readonly ctimeMs: number;
  readonly birthtimeMs: number;
}

export interface DirectoryEntry {
  readonly name: string;
  readonly isDirectory: boolean;
}

/**
 * One process's view of a simulated machine's file system. It is backed by the same simulated disk
 * as the `Disk` interface.
 */
export interface FileSystem {
  /**
   * Makes a synchronous file system call, which takes effect immediately. To simulate blocking, the
   * process's clock jumps ahead by the call's duration, and the process handles no further event
   * until that much virtual time has passed. Data that it sends later in the current event still
   * leaves without this delay.
   */
  callSync<Name extends keyof FileSyscalls>(
    name: Name,
    ...args: Parameters<FileSyscalls[Name]>
  ): ReturnType<FileSyscalls[Name]>;
  /**
   * Makes an asynchronous call. The process continues in the meantime, and `done` receives the
   * result.
   */
  callAsync<Name extends keyof FileSyscalls>(
    name: Name,
    args: Parameters<FileSyscalls[Name]>,
    done: Callback<ReturnType<FileSyscalls[Name]>>,
  ): void;
  /**
   * Adds files to the simulated disk as if they had been there from the start. Does nothing if the
   * path exists, or if it was provided earlier and has since been removed.
   */
  provide(path: string, image: DiskImage): void;
  /**
   * Returns a file's contents, without delay or faults. Returns null if there is no such file, or
   * if it is an unchanged copy of the real file at the same path.
   */
  ownContent(path: string): Uint8Array | null;
}

/**
 * A file or directory that exists on a simulated disk from the start. Its contents are loaded
 * lazily. `origin` is its path on the real disk, if it is a copy.
 */
export type DiskImage = { readonly origin?: string | undefined } & (
  | { readonly kind: 'file'; readonly size: () => number; readonly read: () => Uint8Array }
  | { readonly kind: 'directory'; readonly list: () => readonly (readonly [name: string, image: DiskImage])[] }
);
