import { ChaosError } from '../../base/errors.ts';
import type { DiskOperationKind } from '../../base/ports/conditions.ts';
import { diskPathNames } from '../../base/ports/disk-path.ts';
import { find, findDirectory, type Stored, StoredDirectory, StoredFile } from './file-tree.ts';

export interface DiskOperation {
  readonly kind: DiskOperationKind;
  readonly path: string;
  /** The number of bytes to write; 0 for all other operations. */
  readonly byteCount: number;
}

/** A disk call made by a process. `effect` runs when the call completes. If the call fails, `onError` runs instead. */
export interface FileOperation<T> extends DiskOperation {
  readonly effect: () => T;
  readonly onError?: () => void;
}

// The functions below implement the `Disk` calls on the file tree. They take effect immediately and throw errors with OS error codes.

export function openFile(root: StoredDirectory, names: readonly string[], claimRoom: () => void): StoredFile {
  const { directory, name } = parentOf(root, names);
  const found = directory.get(name);
  if (found instanceof StoredFile) return found;
  if (found !== undefined) throw new ChaosError('EISDIR', 'a directory');
  claimRoom();
  const file = new StoredFile();
  directory.change((entries) => entries.set(name, file));
  return file;
}

export function readFile(root: StoredDirectory, names: readonly string[]): Uint8Array | null {
  const found = find(root, names);
  if (found instanceof StoredDirectory) throw new ChaosError('EISDIR', 'a directory');
  return found === undefined ? null : found.content();
}

export function makeDirectory(root: StoredDirectory, names: readonly string[], claimRoom: () => void): void {
  let at = root;
  for (const name of names) {
    const found = at.get(name);
    if (found instanceof StoredFile) throw new ChaosError('EEXIST', 'a file of that name is there');
    if (found === undefined) claimRoom();
    const next = found ?? new StoredDirectory();
    if (found === undefined) at.change((entries) => entries.set(name, next));
    at = next;
  }
}

export function rename(root: StoredDirectory, from: readonly string[], to: readonly string[]): void {
  const source = parentOf(root, from);
  const target = parentOf(root, to);
  const moved = source.directory.get(source.name);
  if (moved === undefined) throw new ChaosError('ENOENT', 'no such file');
  const replaced = target.directory.get(target.name);
  if (replaced === moved) return;
  if (moved instanceof StoredDirectory) {
    if (isWithin(from, to)) throw new ChaosError('EINVAL', 'into itself');
    if (replaced instanceof StoredFile) throw new ChaosError('ENOTDIR', 'a directory onto a file');
    if (replaced !== undefined) mustBeEmpty(replaced);
  } else if (replaced instanceof StoredDirectory) {
    // Linux reports ENOTEMPTY rather than EISDIR when a file is renamed onto a directory that contains it.
    if (isWithin(to, from)) throw new ChaosError('ENOTEMPTY', 'onto its own directory');
    throw new ChaosError('EISDIR', 'onto a directory');
  }
  if (source.directory === target.directory) {
    // A rename within one directory is a single atomic change, so a power loss leaves either the old name or the new one.
    source.directory.change((entries) => {
      entries.delete(source.name);
      entries.set(target.name, moved);
    });
    return;
  }
  // When a directory is moved, adding its new name must not become durable without the removal of the old one. Otherwise a power loss could leave the
  // directory with two names.
  const unnamed = source.directory.changeCount + 1;
  const first = moved instanceof StoredDirectory ? () => source.directory.synced(unnamed) : undefined;
  target.directory.change((entries) => entries.set(target.name, moved), first);
  const named = target.directory.changeCount;
  // Before the removal of the old name becomes durable, make the new name durable. Otherwise a power loss could leave the file with no name at all.
  source.directory.change(
    (entries) => entries.delete(source.name),
    () => target.directory.synced(named),
  );
}

function isWithin(directory: readonly string[], path: readonly string[]): boolean {
  return directory.every((name, place) => path[place] === name);
}

function mustBeEmpty(directory: StoredDirectory): void {
  if (directory.list().length > 0) throw new ChaosError('ENOTEMPTY', 'the directory is not empty');
}

/** Creates the directory entry for a new file or directory. */
export function makeName(root: StoredDirectory, names: readonly string[], stored: Stored, claimRoom: () => void): void {
  const { directory, name } = parentOf(root, names);
  if (directory.get(name) !== undefined) throw new ChaosError('EEXIST', 'the name is taken');
  claimRoom();
  directory.change((entries) => entries.set(name, stored));
}

/** Creates a hard link. */
export function link(root: StoredDirectory, file: Stored, to: readonly string[], claimRoom: () => void): void {
  const { directory, name } = parentOf(root, to);
  if (file instanceof StoredDirectory && directory.get(name) === undefined)
    throw new ChaosError('EPERM', 'a directory has one name');
  makeName(root, to, file, claimRoom);
}

export function removeDirectory(root: StoredDirectory, names: readonly string[]): void {
  const { directory, name } = parentOf(root, names);
  mustBeEmpty(findDirectory(directory, [name]));
  directory.change((entries) => entries.delete(name));
}

export function remove(root: StoredDirectory, names: readonly string[]): void {
  const { directory, name } = parentOf(root, names);
  const found = directory.get(name);
  if (found === undefined) throw new ChaosError('ENOENT', 'no such file');
  if (found instanceof StoredDirectory) throw new ChaosError('EISDIR', 'a directory');
  directory.change((entries) => entries.delete(name));
}

/** The file or directory at a path. Throws ENOENT or ENOTDIR. */
export function findAny(root: StoredDirectory, names: readonly string[]): Stored {
  if (names.length === 0) return root;
  const { directory, name } = parentOf(root, names);
  const found = directory.get(name);
  if (found === undefined) throw new ChaosError('ENOENT', 'no such file');
  return found;
}

export function parentOf(
  root: StoredDirectory,
  names: readonly string[],
): { directory: StoredDirectory; name: string } {
  const name = names.at(-1);
  if (name === undefined) throw new ChaosError('EISDIR', 'the root');
  return { directory: findDirectory(root, names.slice(0, -1)), name };
}

export function namesOf(path: string): readonly string[] {
  const names = diskPathNames(path);
  if (!names.ok) throw names.error;
  return names.value;
}

export function fileAt(root: StoredDirectory, path: string): StoredFile | null {
  const found = find(root, namesOf(path));
  return found instanceof StoredFile ? found : null;
}
