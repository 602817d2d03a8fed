// Safe access to the files of a stored run. The folder is untrusted, because it may have come with
// a bug report. Reads must stay inside the folder and must terminate, and writes must not affect
// anything outside it. Therefore symbolic links are not followed, and pipes and devices are not
// opened. The folder itself may be a link, because the user named it.

import {
  closeSync,
  constants,
  type Dirent,
  lstatSync,
  openSync,
  readdirSync,
  renameSync,
  rmSync,
  type Stats,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { asChaosError, UsageError } from '../errors.ts';

/**
 * Returns the path of a regular file under `folder`, or null if it does not exist. `path` is
 * relative and uses `/`. Throws a UsageError with code `unsafe-file` if the path escapes the
 * folder, or if the file is not a regular file or is larger than `maxBytes`.
 */
export function resolveFile(folder: string, path: string, maxBytes = Number.POSITIVE_INFINITY): string | null {
  const found = find(folder, path);
  if (found === null) {
    return null;
  }
  if (!found.stats.isFile()) {
    throw unsafeFileError(found.path, `is ${describeFileType(found.stats)}, not a file`);
  }
  if (found.stats.size > maxBytes) {
    throw unsafeFileError(found.path, `is larger than ${maxBytes} bytes`);
  }
  return found.path;
}

/**
 * Returns the sorted names in a directory under `folder`, or an empty list if it does not exist.
 * Throws the same errors as `resolveFile`.
 */
export function listDirectory(folder: string, path: string): string[] {
  const found = find(folder, path);
  if (found === null) {
    return [];
  }
  if (!found.stats.isDirectory()) {
    throw unsafeFileError(found.path, `is ${describeFileType(found.stats)}, not a directory`);
  }
  return readdirSync(found.path).sort();
}

/**
 * Returns the sorted names of all subdirectories, excluding symlinks. The list is empty if the
 * directory cannot be read.
 */
export function listSubdirectories(directory: string): string[] {
  const directories = readEntries(directory).filter((entry) => entry.isDirectory());
  return directories.map(({ name }) => name).sort();
}

/** Returns the sorted relative paths of all regular files under `folder`, excluding symlinks. */
export function listFilesRecursive(folder: string): { readonly path: string; readonly bytes: number }[] {
  const files: { path: string; bytes: number }[] = [];
  const visit = (prefix: string): void => {
    for (const entry of readEntries(join(folder, prefix))) {
      const path = `${prefix}${entry.name}`;
      if (entry.isDirectory()) {
        visit(`${path}/`);
      }
      const stats = entry.isFile() ? lstatSync(join(folder, path), { throwIfNoEntry: false }) : undefined;
      if (stats !== undefined) {
        files.push({ path, bytes: stats.size });
      }
    }
  };
  visit('');
  return files.sort((a, b) => (a.path < b.path ? -1 : 1));
}

/**
 * Replaces a file atomically by writing a new file and renaming it. Throws a UsageError with code
 * `unsafe-file` if `path` is a symlink or a device. Disk failures are thrown as OS errors.
 */
export function replaceFile(path: string, chunks: Iterable<string>): void {
  const { file, temporary } = createTempFile(path);
  try {
    writeAndClose(file, chunks);
    renameSync(temporary, path);
  } catch (error) {
    rmSync(temporary, { force: true });
    throw error;
  }
}

/**
 * Writes a command's output to a user-specified path. A file is replaced atomically (see
 * `replaceFile`); a device or pipe is written to directly.
 */
export function writeOutput(path: string, chunks: Iterable<string>): void {
  if (!isStream(path)) {
    replaceFile(path, chunks);
  } else {
    writeAndClose(openSync(path, constants.O_WRONLY | noFollow), chunks);
  }
}

/**
 * Checks that `writeOutput` can write to `path`, and throws the same error if it cannot.
 * Long-running commands call this up front so that their result is not lost.
 */
export function checkOutput(path: string): void {
  if (isStream(path)) {
    return;
  }
  const { file, temporary } = createTempFile(path);
  closeSync(file);
  rmSync(temporary);
}

function isStream(path: string): boolean {
  const stats = lstatSync(path, { throwIfNoEntry: false });
  return stats?.isCharacterDevice() === true || stats?.isFIFO() === true;
}

function writeAndClose(file: number, chunks: Iterable<string>): void {
  try {
    for (const chunk of chunks) {
      writeFileSync(file, chunk);
    }
  } finally {
    closeSync(file);
  }
}

/** The flag that makes `open` fail on a symlink. Not available on Windows. */
const noFollow = constants.O_NOFOLLOW ?? 0;

/**
 * Creates a new file with a random name next to `path`. It never opens an existing file, so an
 * attacker cannot redirect the output by planting a symlink.
 */
function createTempFile(path: string): { readonly file: number; readonly temporary: string } {
  const stats = lstatSync(path, { throwIfNoEntry: false });
  if (stats !== undefined && !stats.isFile()) {
    throw unsafeFileError(path, `is ${describeFileType(stats)}; refusing to overwrite it`);
  }
  const temporary = `${path}.${crypto.randomUUID()}.part`;
  const { O_WRONLY, O_CREAT, O_EXCL } = constants;
  return { file: openSync(temporary, O_WRONLY | O_CREAT | O_EXCL | noFollow, 0o666), temporary };
}

/** Walks down `path` one name at a time, so that no symbolic link on the way is followed. */
function find(folder: string, path: string): { readonly path: string; readonly stats: Stats } | null {
  const names = path.split('/');
  if (names.some((name) => name === '' || name === '.' || name === '..' || /[\\\0]/.test(name))) {
    throw unsafeFileError(folder, `cannot contain ${JSON.stringify(path)}: the path could escape the folder`);
  }

  let current = folder;
  let stats: Stats | undefined;
  for (const name of names) {
    if (stats !== undefined && !stats.isDirectory()) {
      throw unsafeFileError(current, `is ${describeFileType(stats)}, not a directory`);
    }
    current = join(current, name);
    stats = tryLstat(current);
    if (stats === undefined) {
      return null;
    }
  }
  return stats === undefined ? null : { path: current, stats };
}

function tryLstat(path: string): Stats | undefined {
  try {
    return lstatSync(path, { throwIfNoEntry: false });
  } catch (thrown) {
    throw new UsageError('unreadable-file', asChaosError(thrown, `cannot read ${path}`).message, { cause: thrown });
  }
}

function readEntries(directory: string): Dirent[] {
  try {
    return readdirSync(directory, { withFileTypes: true });
  } catch {
    // Treat an unreadable directory as empty. All callers tolerate an incomplete list.
    return [];
  }
}

function describeFileType(stats: Stats): string {
  if (stats.isSymbolicLink()) {
    return 'a symbolic link';
  }
  if (stats.isDirectory()) {
    return 'a directory';
  }
  if (stats.isFIFO()) {
    return 'a pipe';
  }
  if (stats.isSocket()) {
    return 'a socket';
  }
  return stats.isFile() ? 'a file' : 'a device';
}

function unsafeFileError(path: string, problem: string): UsageError {
  return new UsageError('unsafe-file', `${path} ${problem}`, {
    remedy: 'Remove it, or replace it with a regular file or directory.',
  });
}
