import { lstatSync } from 'node:fs';
import { join } from 'node:path';
import { asChaosError } from '../../base/errors.ts';
import { listSubdirectories } from '../../base/real/folder-files.ts';
import type { Validity } from '../../checker/verdict.ts';
import { readResults, readTestRecord, runFiles, type TestRecord } from './run-folder.ts';

/** The number of directory levels in `runs/<test>/<time>`. */
export const runsDepth = 2;
/**
 * The maximum directory depth under `nightly`. Runs are stored in `<id>/runs/<test>/<time>`, or one level deeper if results from several machines were
 * merged.
 */
const nightlyDepth = 5;

/** Finds the run folders under a directory, searching at most `maxDepth` deep. Returns relative, slash-separated paths, newest last. */
export function findRuns(
  directory: string,
  maxDepth: number,
  isRun = (path: string) => modifiedAtMs(join(directory, path), runFiles.test) !== null,
): readonly string[] {
  const paths: string[] = [];
  const visit = (prefix: string, depth: number): void => {
    for (const name of listSubdirectories(join(directory, prefix))) {
      const path = prefix + name;
      if (isRun(path)) paths.push(path);
      else if (depth < maxDepth) visit(`${path}/`, depth + 1);
    }
  };
  visit('', 1);
  const timeOf = (path: string): string => path.slice(path.lastIndexOf('/') + 1);
  return paths.sort((a, b) => (timeOf(a) < timeOf(b) ? -1 : 1));
}

export interface ListedRun {
  /** A unique path, such as `runs/raft-register-kill/20261218T230102.123Z`. */
  readonly path: string;
  readonly folder: string;
  /** The contents of `test.json`, or null if the file cannot be read. */
  readonly test: TestRecord | null;
  /** The verdict. Null if the run has not been checked. */
  readonly valid: Validity | null;
  /** A summary of the results, or the reason they are missing. */
  readonly summary: string;
  readonly hasReport: boolean;
}

interface CachedRun extends ListedRun {
  /** The start time, in the format used for folder names. */
  readonly sortKey: string;
  /** The modification times of the run's files, joined into a string. The run is reread whenever this string changes. */
  readonly mtimes: string;
}

/** A project's runs. Runs are cached in memory, so refreshing the list is cheap. */
export class RunList {
  /** A version number that increases whenever the list changes. */
  revision = 0;
  readonly #roots: readonly { readonly name: string; readonly directory: string; readonly maxDepth: number }[];
  #runs: ReadonlyMap<string, CachedRun> = new Map();

  constructor(directories: { readonly runs: string; readonly nightly: string }) {
    this.#roots = [
      { name: 'runs', directory: directories.runs, maxDepth: runsDepth },
      { name: 'nightly', directory: directories.nightly, maxDepth: nightlyDepth },
    ];
  }

  /** Refreshes the list and returns it, newest run first. Runs that already have a verdict and a report are reread only if `force` is true. */
  refresh(force: boolean): readonly ListedRun[] {
    const runs = this.#roots.flatMap(({ name, directory, maxDepth }) => {
      const isRun = (path: string): boolean =>
        this.#runs.has(`${name}/${path}`) || modifiedAtMs(join(directory, path), runFiles.test) !== null;
      return findRuns(directory, maxDepth, isRun).map((path) =>
        this.#read(`${name}/${path}`, join(directory, path), force),
      );
    });
    const runsByPath = new Map(runs.map((run) => [run.path, run]));
    if (runsByPath.size !== this.#runs.size || runs.some((run) => run !== this.#runs.get(run.path))) this.revision++;
    this.#runs = runsByPath;
    return runs.sort((a, b) => (a.sortKey < b.sortKey ? 1 : -1));
  }

  /** Looks up a run by path. Returns null if the run was not present at the last refresh. */
  find(path: string): ListedRun | null {
    return this.#runs.get(path) ?? null;
  }

  #read(path: string, folder: string, force: boolean): CachedRun {
    const cached = this.#runs.get(path);
    if (cached !== undefined && cached.valid !== null && cached.hasReport && !force) return cached;
    const times = [runFiles.test, runFiles.results, runFiles.report].map((name) => modifiedAtMs(folder, name));
    const mtimes = times.join();
    if (cached?.mtimes === mtimes) return cached;
    const test = tryReadTestRecord(folder);
    const sortKey = test?.startedAt.replaceAll(/[-:]/g, '') ?? path.slice(path.lastIndexOf('/') + 1);
    return { path, folder, test, sortKey, mtimes, hasReport: times[2] !== null, ...readVerdict(folder) };
  }
}

/**
 * The verdict and summary of the run in `folder`. The verdict is null if the run has not been checked or its results are corrupt. Errors are not
 * thrown, so one bad folder cannot hide the other runs.
 */
export function readVerdict(folder: string): Pick<ListedRun, 'valid' | 'summary'> {
  try {
    const { valid, summary } = readResults(folder) ?? { valid: null, summary: 'not checked' };
    return { valid, summary };
  } catch (error) {
    return { valid: null, summary: asChaosError(error, folder).message };
  }
}

function tryReadTestRecord(folder: string): TestRecord | null {
  try {
    return readTestRecord(folder);
  } catch {
    return null;
  }
}

/** The modification time of one of a run's files, or null if the file does not exist. */
export function modifiedAtMs(folder: string, name: string): number | null {
  try {
    return lstatSync(join(folder, name), { throwIfNoEntry: false })?.mtimeMs ?? null;
  } catch {
    return null;
  }
}
