import { LiveRun, type LiveState } from '../../controller/store/live-run.ts';
import { runFiles } from '../../controller/store/run-folder.ts';
import { type ListedRun, modifiedAtMs, RunList } from '../../controller/store/run-list.ts';

/** A running test and its current state. */
export interface RunUnderWay {
  readonly run: ListedRun;
  readonly state: LiveState;
}

export interface RunsOverview {
  readonly underWay: readonly RunUnderWay[];
  /** All runs that have ended, newest first. */
  readonly runs: readonly ListedRun[];
  /** An opaque string that changes whenever `runs` changes. */
  readonly version: string;
}

/**
 * A running test is presumed dead if its history has not grown for this many milliseconds. The limit is generous because recovery and judging can
 * take a while.
 */
const mostSilentMs = 20_000;
/**
 * A test is presumed dead if it has not started its history within this many milliseconds. The limit is generous because the test may have to build
 * an image first.
 */
const mostStartingMs = 300_000;

/** Tracks the current state of all runs in a project. */
export class RunWatch {
  readonly #list: RunList;
  #underWay: ReadonlyMap<string, LiveRun> = new Map();

  constructor(directories: ConstructorParameters<typeof RunList>[0]) {
    this.#list = new RunList(directories);
  }

  /** Reads the current state of all runs from their folders. If `again` is true, runs already known to be complete are reread as well. */
  look(again = false): RunsOverview {
    const all = this.#list.refresh(again);
    const underWay = all.filter(isUnderWay).map((run) => {
      return { run, live: this.#underWay.get(run.path) ?? new LiveRun(run.folder) };
    });
    this.#underWay = new Map(underWay.map(({ run, live }) => [run.path, live]));
    return {
      underWay: underWay.map(({ run, live }) => ({ run, state: live.poll() })),
      runs: all.filter(({ path }) => !this.#underWay.has(path)),
      version: [this.#list.revision, ...this.#underWay.keys()].join(),
    };
  }

  /** Looks up a run by its path. Returns null if the last call to `look` did not find it. */
  find(path: string): ListedRun | null {
    return this.#list.find(path);
  }
}

function isUnderWay({ folder, valid }: ListedRun): boolean {
  if (valid !== null || modifiedAtMs(folder, runFiles.results) !== null) return false;
  const grownMs = modifiedAtMs(folder, runFiles.history);
  if (grownMs !== null) return Date.now() - grownMs < mostSilentMs;
  return Date.now() - (modifiedAtMs(folder, runFiles.test) ?? 0) < mostStartingMs;
}
