// `runs/latest` is a symlink to the newest run. On Windows, and on file systems without symlinks, a
// text file names the run instead, and commands resolve `runs/latest` through that file.

import { existsSync, lstatSync, readFileSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { ChaosError, writeError } from '../errors.ts';
import { listDirectory, replaceFile, resolveFile } from './folder-files.ts';

const pointerFile = 'latest-run.txt';
const maxPointerBytes = 1024;

/** Points `latest` at this run. Throws `latest-taken` if it exists and is not a symlink. */
export function updateLatest(folder: string): void {
  // `folder` is an absolute path, two levels below the runs directory. Derive all paths from it,
  // and not from the working directory, which a simulated program may have changed.
  const runsDirectory = dirname(dirname(folder));
  const target = `${basename(dirname(folder))}/${basename(folder)}`;
  const latest = join(runsDirectory, 'latest');
  try {
    if (lstatSync(latest, { throwIfNoEntry: false })?.isSymbolicLink() === false) {
      const remedy = `Move ${latest}, or choose another directory with --runs-dir.`;
      throw new ChaosError('latest-taken', `${latest} exists, but is not a symbolic link`, { remedy });
    }
    // Write either the symlink or the text file, and remove the other. Windows and WSL may share a
    // folder, so the other may be left from an earlier run.
    if (process.platform !== 'win32' && tryReplaceLink(latest, target)) {
      rmSync(join(runsDirectory, pointerFile), { force: true });
    } else {
      replaceFile(join(runsDirectory, pointerFile), [`${target}\n`]);
      rmSync(latest, { force: true });
    }
  } catch (error) {
    throw writeError(error, latest);
  }
}

/** Replaces a symlink atomically. Returns false if that fails. */
function tryReplaceLink(link: string, target: string): boolean {
  const temporary = `${link}.${crypto.randomUUID()}`;
  try {
    symlinkSync(target, temporary);
    renameSync(temporary, link);
    return true;
  } catch {
    rmSync(temporary, { force: true });
    return false;
  }
}

/**
 * Resolves a path such as `runs/latest` or `runs/latest/report.html` where there is no symlink.
 * Returns any other path unchanged. Throws `unsafe-file` if the pointer leads out of its folder.
 */
export function resolveLatest(path: string): string {
  const match = /^(.*[\\/])?latest([\\/].*)?$/.exec(path);
  if (match === null || existsSync(path)) {
    return path;
  }
  const [, runsDirectory = '.', rest = ''] = match;
  const pointer = resolveFile(runsDirectory, pointerFile, maxPointerBytes);
  if (pointer === null) {
    return path;
  }
  const target = readFileSync(pointer, 'utf8').trim();
  return listDirectory(runsDirectory, target).length === 0 ? path : join(runsDirectory, target, rest);
}
