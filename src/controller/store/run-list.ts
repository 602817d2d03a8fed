import { lstatSync } from 'node:fs';
import { join } from 'node:path';
import { asChaosError } from '../../base/errors.ts';
import { listSubdirectories } from '../../base/real/folder-files.ts';
import type { Validity } from '../../checker/verdict.ts';
import { readResults, readTestRecord, runFiles, type TestRecord } from './run-folder.ts';

/** The number of directory levels in `runs/<test>/<time>`. */
export const levelsOfRuns = 2;
/**
 * The maximum directory depth under `nights`. Runs are stored in `<id>/runs/<test>/<time>`, or one level deeper if results from several machines were
 * merged.
 */
const levelsOfNights = 5;

/** Finds the run folders under a directory, searching at most `levels` deep. Returns relative, slash-separated paths, newest last. */
export function findRuns(
  directory: string,
  levels: number,
  isRun = (path: string) => changedMs(join(directory, path), runFiles.test) !== null,
): readonly string[] {
  const found: string[] = [];
  const visit = (below: string, level: number): void => {
    for (const name of listSubdirectories(join(directory, below))) {
      const path = below + name;
      if (isRun(path)) found.push(path);
      else if (level < levels) visit(`${path}/`, level + 1);
    }
  };
  visit('', 1);
  const timeOf = (path: string): string => path.slice(path.lastIndexOf('/') + 1);
  return found.sort((a, b) => (timeOf(a) < timeOf(b) ? -1 : 1));
}

export interface ListedRun {
  /** A unique path, such as `runs/raft-register-kill/20261218T230102.123Z`. */
  readonly path: string;
  readonly folder: string;
  /** The contents of `test.json`, or null if the file cannot be read. */
  readonly test: TestRecord | null;
  /** The verdict. Null if the run has not been judged. */
  readonly valid: Validity | null;
  /** A summary of the results, or the reason they are missing. */
  readonly summary: string;
  readonly hasReport: boolean;
}

interface KnownRun extends ListedRun {
  /** The start time, in the format used for folder names. */
  readonly began: string;
  /** The modification times of the run's files, joined into a string. The run is reread whenever this string changes. */
  readonly stamp: string;
}

/** A project's runs. Runs are cached in memory, so refreshing the list is cheap. */
export class RunList {
  /** A version number that increases whenever the list changes. */
  revision = 0;
  readonly #places: readonly { readonly name: string; readonly directory: string; readonly levels: number }[];
  #runs: ReadonlyMap<string, KnownRun> = new Map();

  constructor(directories: { readonly runs: string; readonly nights: string }) {
    this.#places = [
      { name: 'runs', directory: directories.runs, levels: levelsOfRuns },
      { name: 'nights', directory: directories.nights, levels: levelsOfNights },
    ];
  }

  /** Refreshes the list and returns it, newest run first. Runs that already have a verdict and a report are reread only if `again` is true. */
  look(again: boolean): readonly ListedRun[] {
    const runs = this.#places.flatMap(({ name, directory, levels }) => {
      const isRun = (path: string): boolean =>
        this.#runs.has(`${name}/${path}`) || changedMs(join(directory, path), runFiles.test) !== null;
      return findRuns(directory, levels, isRun).map((path) =>
        this.#read(`${name}/${path}`, join(directory, path), again),
      );
    });
    const found = new Map(runs.map((run) => [run.path, run]));
    if (found.size !== this.#runs.size || runs.some((run) => run !== this.#runs.get(run.path))) this.revision++;
    this.#runs = found;
    return runs.sort((a, b) => (a.began < b.began ? 1 : -1));
  }

  /** Looks up a run by path. Returns null if the run was not present at the last refresh. */
  find(path: string): ListedRun | null {
    return this.#runs.get(path) ?? null;
  }

  #read(path: string, folder: string, again: boolean): KnownRun {
    const known = this.#runs.get(path);
    if (known !== undefined && known.valid !== null && known.hasReport && !again) return known;
    const times = [runFiles.test, runFiles.results, runFiles.report].map((name) => changedMs(folder, name));
    const stamp = times.join();
    if (known?.stamp === stamp) return known;
    const test = testIn(folder);
    const began = test?.startedAt.replaceAll(/[-:]/g, '') ?? path.slice(path.lastIndexOf('/') + 1);
    return { path, folder, test, began, stamp, hasReport: times[2] !== null, ...verdictIn(folder) };
  }
}

/**
 * The verdict and summary of the run in `folder`. The verdict is null if the run has not been judged or its results are corrupt. Errors are not
 * thrown, so one bad folder cannot hide the other runs.
 */
export function verdictIn(folder: string): Pick<ListedRun, 'valid' | 'summary'> {
  try {
    const { valid, summary } = readResults(folder) ?? { valid: null, summary: 'not judged' };
    return { valid, summary };
  } catch (error) {
    return { valid: null, summary: asChaosError(error, folder).message };
  }
}

function testIn(folder: string): TestRecord | null {
  try {
    return readTestRecord(folder);
  } catch {
    return null;
  }
}

/** The modification time of one of a run's files, or null if the file does not exist. */
export function changedMs(folder: string, name: string): number | null {
  try {
    return lstatSync(join(folder, name), { throwIfNoEntry: false })?.mtimeMs ?? null;
  } catch {
    return null;
  }
}
