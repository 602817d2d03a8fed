// Operations on a simulated disk's file tree, shared by the ports `Disk` and `FileSystem`. The
// operations take effect immediately, and throw errors with the codes that Linux gives. A path is a
// list of segments.

import { ChaosError } from '../../base/errors.ts';
import { isHarnessFile } from '../../base/harness-files.ts';
import type { DiskOperationKind } from '../../base/ports/conditions.ts';
import { splitDiskPath } from '../../base/ports/disk-path.ts';
import { find, findDirectory, type Inode, StoredDirectory, StoredFile } from './file-tree.ts';

export interface DiskOperation {
  readonly kind: DiskOperationKind;
  readonly path: string;
  /** Only for a rename: the file's new path. */
  readonly newPath?: string;
  /**
   * Whether the call really lists a directory. `kind` does not tell, because `list` also stands for
   * other cheap calls, such as `stat`.
   */
  readonly isListing?: boolean;
  /** The number of bytes to write; 0 for all other operations. */
  readonly byteCount: number;
  /** Only for a write: its data. */
  readonly bytes?: Uint8Array;
}

/**
 * A disk call made by a process. `effect` runs when the call completes. If the call fails,
 * `onError` runs instead.
 */
export interface FileOperation<T> extends DiskOperation {
  readonly effect: () => T;
  readonly onError?: () => void;
}

/** Throws ENOSPC if the file at `path` cannot be created or grow, because the disk is full. */
export type CheckSpace = (path: string) => void;

export function isSync(kind: DiskOperationKind): boolean {
  return kind === 'fdatasync' || kind === 'sync-directory';
}

export function fileOperation<T>(
  kind: DiskOperationKind,
  path: string,
  effect: () => T,
  byteCount = 0,
): FileOperation<T> {
  return { kind, path, byteCount, effect };
}

/** Returns the file at a path, and creates it if it is missing. */
export function openFile(root: StoredDirectory, segments: readonly string[], checkSpace: CheckSpace): StoredFile {
  const { directory, name } = parentOf(root, segments);
  const existing = directory.get(name);
  if (existing instanceof StoredFile) {
    return existing;
  }
  if (existing !== undefined) {
    throw new ChaosError('EISDIR', 'is a directory');
  }
  return createFile(root, segments, checkSpace);
}

/** Throws EEXIST if the path is taken. */
export function createFile(root: StoredDirectory, segments: readonly string[], checkSpace: CheckSpace): StoredFile {
  const file = new StoredFile();
  file.isSpared = isHarnessFile(joinPath(segments));
  addEntry(root, segments, file, checkSpace);
  return file;
}

export function readFile(root: StoredDirectory, segments: readonly string[]): Uint8Array | null {
  const existing = find(root, segments);
  if (existing instanceof StoredDirectory) {
    throw new ChaosError('EISDIR', 'is a directory');
  }
  return existing === undefined ? null : existing.content();
}

/** Creates a directory and its missing parents, like `mkdir -p`. */
export function makeDirectory(root: StoredDirectory, segments: readonly string[], checkSpace: CheckSpace): void {
  let current = root;
  for (const [index, name] of segments.entries()) {
    const existing = current.get(name);
    if (existing instanceof StoredFile) {
      throw new ChaosError('EEXIST', 'file already exists');
    }
    const next = existing ?? new StoredDirectory();
    if (existing === undefined) {
      addEntry(root, segments.slice(0, index + 1), next, checkSpace);
    }
    current = next;
  }
}

export function rename(root: StoredDirectory, from: readonly string[], to: readonly string[]): void {
  const source = parentOf(root, from);
  const target = parentOf(root, to);
  const moved = findInode(source.directory, [source.name]);
  const replaced = target.directory.get(target.name);
  if (replaced === moved) {
    return;
  }

  if (moved instanceof StoredDirectory) {
    if (isWithin(from, to)) {
      throw new ChaosError('EINVAL', 'cannot move a directory into itself');
    }
    if (replaced instanceof StoredFile) {
      throw new ChaosError('ENOTDIR', 'cannot overwrite a file with a directory');
    }
    if (replaced !== undefined) {
      assertEmpty(replaced);
    }
  } else if (replaced instanceof StoredDirectory) {
    // Linux reports ENOTEMPTY rather than EISDIR when a file is renamed onto a directory that
    // contains it.
    if (isWithin(to, from)) {
      throw new ChaosError('ENOTEMPTY', 'directory not empty');
    }
    throw new ChaosError('EISDIR', 'cannot overwrite a directory with a file');
  }

  const renaming = { operation: 'rename', path: joinPath(from), newPath: joinPath(to) } as const;
  if (source.directory === target.directory) {
    // A rename within one directory is a single atomic change, so a power loss leaves either the
    // old name or the new one.
    source.directory.applyChange(renaming, (entries) => {
      entries.delete(source.name);
      entries.set(target.name, moved);
    });
    return;
  }

  // When a directory is moved, adding its new name must not become durable without the removal of
  // the old one. Otherwise a power loss could leave the directory with two names. `beforeSync` runs
  // just before the new name becomes durable, and `markSynced(n)` makes a directory's first n
  // changes durable. The removal will be the source directory's next change.
  const unlinkChangeCount = source.directory.changeCount + 1;
  const beforeSync =
    moved instanceof StoredDirectory ? () => source.directory.markSynced(unlinkChangeCount) : undefined;
  target.directory.applyChange(renaming, (entries) => entries.set(target.name, moved), beforeSync);
  const linkChangeCount = target.directory.changeCount;

  // Before the removal of the old name becomes durable, make the new name durable. Otherwise a
  // power loss could leave the file with no name at all.
  source.directory.applyChange(
    { operation: 'remove', path: renaming.path },
    (entries) => entries.delete(source.name),
    () => target.directory.markSynced(linkChangeCount),
  );
}

function isWithin(directory: readonly string[], path: readonly string[]): boolean {
  return directory.every((name, index) => path[index] === name);
}

function assertEmpty(directory: StoredDirectory): void {
  if (directory.list().length > 0) {
    throw new ChaosError('ENOTEMPTY', 'the directory is not empty');
  }
}

/** Creates the directory entry for a new file or directory. */
export function addEntry(
  root: StoredDirectory,
  segments: readonly string[],
  inode: Inode,
  checkSpace: CheckSpace,
): void {
  const { directory, name } = parentOf(root, segments);
  if (directory.get(name) !== undefined) {
    throw new ChaosError('EEXIST', 'file already exists');
  }
  const path = joinPath(segments);
  checkSpace(path);
  directory.applyChange({ operation: 'create', path }, (entries) => entries.set(name, inode));
}

/** Creates a hard link. */
export function link(root: StoredDirectory, file: Inode, to: readonly string[], checkSpace: CheckSpace): void {
  const { directory, name } = parentOf(root, to);
  if (file instanceof StoredDirectory && directory.get(name) === undefined) {
    throw new ChaosError('EPERM', 'cannot hard-link a directory');
  }
  addEntry(root, to, file, checkSpace);
}

export function removeDirectory(root: StoredDirectory, segments: readonly string[]): void {
  const { directory, name } = parentOf(root, segments);
  assertEmpty(findDirectory(directory, [name]));
  directory.applyChange({ operation: 'remove', path: joinPath(segments) }, (entries) => entries.delete(name));
}

export function remove(root: StoredDirectory, segments: readonly string[]): void {
  const { directory, name } = parentOf(root, segments);
  if (findInode(directory, [name]) instanceof StoredDirectory) {
    throw new ChaosError('EISDIR', 'is a directory');
  }
  directory.applyChange({ operation: 'remove', path: joinPath(segments) }, (entries) => entries.delete(name));
}

/** The file or directory at a path. Throws ENOENT or ENOTDIR. */
export function findInode(root: StoredDirectory, segments: readonly string[]): Inode {
  if (segments.length === 0) {
    return root;
  }
  const { directory, name } = parentOf(root, segments);
  const existing = directory.get(name);
  if (existing === undefined) {
    throw new ChaosError('ENOENT', 'no such file');
  }
  return existing;
}

export function parentOf(
  root: StoredDirectory,
  segments: readonly string[],
): { directory: StoredDirectory; name: string } {
  const name = segments.at(-1);
  if (name === undefined) {
    throw new ChaosError('EISDIR', 'is the root directory');
  }
  return { directory: findDirectory(root, segments.slice(0, -1)), name };
}

export function splitPath(path: string): readonly string[] {
  const segments = splitDiskPath(path);
  if (!segments.ok) {
    throw segments.error;
  }
  return segments.value;
}

function joinPath(segments: readonly string[]): string {
  return `/${segments.join('/')}`;
}

export function fileAt(root: StoredDirectory, path: string): StoredFile | null {
  const existing = find(root, splitPath(path));
  return existing instanceof StoredFile ? existing : null;
}
