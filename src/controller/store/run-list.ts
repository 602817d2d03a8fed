import { lstatSync } from 'node:fs';
import { join } from 'node:path';
import { asChaosError } from '../../base/errors.ts';
import { listSubdirectories } from '../../base/real/folder-files.ts';
import type { Validity } from '../../checker/verdict.ts';
import { readResults, runFiles } from './run-folder.ts';

/** The number of directory levels in `runs/<test>/<time>`. */
export const runsDepth = 2;
/**
 * The maximum directory depth under `nightly`. Runs are stored in `<id>/runs/<test>/<time>`, or one
 * level deeper if results from several machines were merged.
 */
export const nightlyDepth = 5;

/**
 * Finds the run folders under a directory, searching at most `maxDepth` deep. Returns relative,
 * slash-separated paths, newest last.
 */
export function findRuns(directory: string, maxDepth: number): readonly string[] {
  const paths: string[] = [];
  const visit = (prefix: string, depth: number): void => {
    for (const name of listSubdirectories(join(directory, prefix))) {
      const path = prefix + name;
      if (modifiedAtMs(join(directory, path), runFiles.test) !== null) {
        paths.push(path);
      } else if (depth < maxDepth) {
        visit(`${path}/`, depth + 1);
      }
    }
  };
  visit('', 1);
  const timeOf = (path: string): string => path.slice(path.lastIndexOf('/') + 1);
  return paths.sort((a, b) => (timeOf(a) < timeOf(b) ? -1 : 1));
}

/**
 * The verdict and summary of the run in `folder`. The verdict is null if the run has not been
 * checked or its results are corrupt. Errors are not thrown, so one bad folder cannot hide the
 * other runs.
 */
export function readVerdict(folder: string): { readonly valid: Validity | null; readonly summary: string } {
  try {
    const { valid, summary } = readResults(folder) ?? { valid: null, summary: 'not checked' };
    return { valid, summary };
  } catch (error) {
    return { valid: null, summary: describeUnreadable(error, folder) };
  }
}

/**
 * Says why a run cannot be read. A run of a newer release is not damaged, so it gets the remedy.
 */
export function describeUnreadable(error: unknown, folder: string): string {
  const { code, message, remedy } = asChaosError(error, folder);
  return code === 'newer-format' ? `${message}. ${remedy}` : message;
}

/** The modification time of one of a run's files, or null if the file does not exist. */
export function modifiedAtMs(folder: string, name: string): number | null {
  try {
    return lstatSync(join(folder, name), { throwIfNoEntry: false })?.mtimeMs ?? null;
  } catch {
    return null;
  }
}
