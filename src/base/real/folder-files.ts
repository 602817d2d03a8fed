import { randomUUID } from 'node:crypto';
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

/*
 * Safe access to the files of a stored run. The folder is untrusted, because it may have come with a bug report. Reads must stay inside the folder
 * and must terminate, and writes must not affect anything outside it. Therefore symbolic links are not followed, and pipes and devices are not
 * opened. The folder itself may be a link, because the user named it.
 */

/**
 * Returns the path of a regular file under `folder`, or null if it does not exist. `path` is relative and uses `/`. Throws a UsageError with code
 * `unsafe-file` if the path escapes the folder, or if the file is not a regular file or is larger than `mostBytes`.
 */
export function fileIn(folder: string, path: string, mostBytes = Number.POSITIVE_INFINITY): string | null {
  const found = find(folder, path);
  if (found === null) return null;
  if (!found.stats.isFile()) throw unsafe(found.path, `is ${kindOf(found.stats)}, not a file`);
  if (found.stats.size > mostBytes) throw unsafe(found.path, `has more than ${mostBytes} bytes`);
  return found.path;
}

/** Returns the sorted names in a directory under `folder`, or an empty list if it does not exist. Throws the same errors as `fileIn`. */
export function namesIn(folder: string, path: string): string[] {
  const found = find(folder, path);
  if (found === null) return [];
  if (!found.stats.isDirectory()) throw unsafe(found.path, `is ${kindOf(found.stats)}, not a directory`);
  return readdirSync(found.path).sort();
}

/** Returns the sorted names of all subdirectories, excluding symlinks. The list is empty if the directory cannot be read. */
export function directoriesIn(directory: string): string[] {
  const directories = entriesOf(directory).filter((entry) => entry.isDirectory());
  return directories.map(({ name }) => name).sort();
}

/** Returns the sorted relative paths of all regular files under `folder`, excluding symlinks. */
export function allFilesIn(folder: string): { readonly path: string; readonly bytes: number }[] {
  const files: { path: string; bytes: number }[] = [];
  const visit = (below: string): void => {
    for (const entry of entriesOf(join(folder, below))) {
      const path = `${below}${entry.name}`;
      if (entry.isDirectory()) visit(`${path}/`);
      const stats = entry.isFile() ? lstatSync(join(folder, path), { throwIfNoEntry: false }) : undefined;
      if (stats !== undefined) files.push({ path, bytes: stats.size });
    }
  };
  visit('');
  return files.sort((a, b) => (a.path < b.path ? -1 : 1));
}

/**
 * Replaces a file atomically by writing a new file and renaming it. Throws a UsageError with code `unsafe-file` if `path` is a symlink or a device.
 * Disk failures are thrown as OS errors.
 */
export function replaceFile(path: string, pieces: Iterable<string>): void {
  const { file, temporary } = createBeside(path);
  try {
    writeAndClose(file, pieces);
    renameSync(temporary, path);
  } catch (error) {
    rmSync(temporary, { force: true });
    throw error;
  }
}

/** Writes a command's output to a user-specified path. A file is replaced atomically (see `replaceFile`); a device or pipe is written to directly. */
export function writeOutput(path: string, pieces: Iterable<string>): void {
  if (!isStream(path)) replaceFile(path, pieces);
  else writeAndClose(openSync(path, constants.O_WRONLY | noFollow), pieces);
}

/**
 * Checks that `writeOutput` can write to `path`, and throws the same error if it cannot. Long-running commands call this up front so that their
 * result is not lost.
 */
export function checkOutput(path: string): void {
  if (isStream(path)) return;
  const { file, temporary } = createBeside(path);
  closeSync(file);
  rmSync(temporary);
}

function isStream(path: string): boolean {
  const there = lstatSync(path, { throwIfNoEntry: false });
  return there?.isCharacterDevice() === true || there?.isFIFO() === true;
}

function writeAndClose(file: number, pieces: Iterable<string>): void {
  try {
    for (const piece of pieces) writeFileSync(file, piece);
  } finally {
    closeSync(file);
  }
}

/** The flag that makes `open` fail on a symlink. Not available on Windows. */
const noFollow = constants.O_NOFOLLOW ?? 0;

/**
 * Creates a new file with a random name next to `path`. It never opens an existing file, so an attacker cannot redirect the output by planting a
 * symlink.
 */
function createBeside(path: string): { readonly file: number; readonly temporary: string } {
  const there = lstatSync(path, { throwIfNoEntry: false });
  if (there !== undefined && !there.isFile()) throw unsafe(path, `is ${kindOf(there)}, and is not written to`);
  const temporary = `${path}.${randomUUID()}.part`;
  const { O_WRONLY, O_CREAT, O_EXCL } = constants;
  return { file: openSync(temporary, O_WRONLY | O_CREAT | O_EXCL | noFollow, 0o666), temporary };
}

function find(folder: string, path: string): { readonly path: string; readonly stats: Stats } | null {
  const names = path.split('/');
  if (names.some((name) => name === '' || name === '.' || name === '..' || /[\\\0]/.test(name))) {
    throw unsafe(folder, `has no place for ${JSON.stringify(path)}: such a name can lead out of it`);
  }
  let at = folder;
  let stats: Stats | undefined;
  for (const name of names) {
    if (stats !== undefined && !stats.isDirectory()) throw unsafe(at, `is ${kindOf(stats)}, not a directory`);
    at = join(at, name);
    stats = statsOf(at);
    if (stats === undefined) return null;
  }
  return stats === undefined ? null : { path: at, stats };
}

function statsOf(path: string): Stats | undefined {
  try {
    return lstatSync(path, { throwIfNoEntry: false });
  } catch (thrown) {
    throw new UsageError('unreadable-file', asChaosError(thrown, `cannot read ${path}`).message, { cause: thrown });
  }
}

function entriesOf(directory: string): Dirent[] {
  try {
    return readdirSync(directory, { withFileTypes: true });
  } catch {
    // Treat an unreadable directory as empty. All callers tolerate an incomplete list.
    return [];
  }
}

function kindOf(stats: Stats): string {
  if (stats.isSymbolicLink()) return 'a symbolic link';
  if (stats.isDirectory()) return 'a directory';
  if (stats.isFIFO()) return 'a pipe';
  if (stats.isSocket()) return 'a socket';
  return stats.isFile() ? 'a file' : 'a device';
}

function unsafe(path: string, problem: string): UsageError {
  return new UsageError('unsafe-file', `${path} ${problem}`, {
    remedy: 'Put a plain file or directory in its place, or remove it: raft-chaos reads and writes nothing else.',
  });
}
