// The search behind the explorer, a web page on which the user steps through a model's states.
// Meanwhile, this search looks for an example or counterexample of each of the model's properties.

import { asChaosError } from '../../base/errors.ts';
import { plural } from '../../base/format.ts';
import type { Clock, Timer } from '../../base/ports/clock.ts';
import { LevelSearch } from '../breadth-first.ts';
import type { Model, Property } from '../model.ts';
import { fingerprintsOf, pathTo } from '../path.ts';
import type { SearchProgress } from '../search.ts';
import { VisitedSet } from '../visited-set.ts';
import type { SearchStatus } from './api.ts';

export interface SearchBounds {
  /** The maximum length of a path, in states. */
  readonly depth: number;
  readonly timeMs: number;
  /** The memory limit for the visited set and the frontier. */
  readonly memoryBytes: number;
}

export interface SearchReport extends SearchProgress {
  readonly status: SearchStatus;
  /** The message of the error thrown by the model, or null if there was none. */
  readonly failure: string | null;
  readonly elapsedMs: number;
  /** The path length, in states, up to which the search has visited every path. */
  readonly completeDepth: number;
  /**
   * The shortest example or counterexample for each property, as a list of state fingerprints.
   * Indexed by property. An entry is null if none has been found yet.
   */
  readonly paths: readonly (readonly string[] | null)[];
}

/**
 * The length of one time slice of the search, in milliseconds. Requests from the page wait at most
 * this long.
 */
const sliceMs = 12;
/** The number of states to expand between clock checks. */
const statesPerClockCheck = 16;

/**
 * A breadth-first search that runs in short time slices, so that the same thread can serve the
 * page's requests. It does not stop at the first counterexample, because the page shows a result
 * for every property.
 */
export class BackgroundSearch<State, Action> {
  readonly #model: Model<State, Action>;
  readonly #bounds: SearchBounds;
  readonly #clock: Clock;
  readonly #visited = VisitedSet.empty();
  readonly #levels: LevelSearch<State, Action>;
  /**
   * The path to each property's best example or counterexample. It is cached because the page
   * polls, and rebuilding a path means replaying it.
   */
  readonly #pathCache = new Map<number, { key: string; path: readonly string[] }>();
  #status: SearchStatus = 'searching';
  #failure: string | null = null;
  #elapsedMs = 0;
  #timer: Timer | null = null;

  constructor(model: Model<State, Action>, bounds: SearchBounds, clock: Clock) {
    this.#model = model;
    this.#bounds = bounds;
    this.#clock = clock;
    this.#levels = new LevelSearch(model, this.#visited, bounds.depth);
  }

  /**
   * Starts the search. It runs in the background until it completes, reaches a limit or is stopped.
   */
  start(): void {
    this.#runGuarded(() => this.#levels.expander.seed());
    if (this.#status === 'searching') {
      this.#beginLevel();
    }
    this.#scheduleSlice();
  }

  stop(): void {
    this.#timer?.cancel();
  }

  report(): SearchReport {
    return {
      ...this.#levels.progress,
      status: this.#status,
      failure: this.#failure,
      elapsedMs: this.#elapsedMs,
      completeDepth: this.#levels.completeDepth,
      paths: this.#model.properties.map((_, index) => this.#pathFor(index)),
    };
  }

  #scheduleSlice(): void {
    if (this.#status !== 'searching') {
      return;
    }
    this.#timer = this.#clock.setTimer(0, () => {
      this.#runSlice();
      this.#scheduleSlice();
    });
  }

  #runSlice(): void {
    const startNs = this.#clock.nowNs();
    const elapsedMs = (): number => (this.#clock.nowNs() - startNs) / 1e6;
    this.#runGuarded(() => {
      while (this.#status === 'searching' && elapsedMs() < sliceMs) {
        this.#expandBatch();
      }
    });
    this.#elapsedMs += elapsedMs();

    if (this.#status !== 'searching') {
      return;
    }
    if (this.#elapsedMs >= this.#bounds.timeMs) {
      this.#status = 'time';
    } else if (this.#levels.progress.bytes >= this.#bounds.memoryBytes) {
      this.#status = 'memory';
    }
  }

  /**
   * Runs part of the search by calling `work`. If the model throws, the search stops, but the user
   * can still step through the model.
   */
  #runGuarded(work: () => void): void {
    try {
      work();
    } catch (thrown) {
      this.#failure = asChaosError(thrown, 'the model failed').message;
      this.#status = 'failed';
    }
  }

  #expandBatch(): void {
    for (let remaining = statesPerClockCheck; remaining > 0 && this.#status === 'searching'; remaining--) {
      if (!this.#levels.expandOne()) {
        this.#beginLevel();
      }
    }
  }

  #beginLevel(): void {
    if (!this.#levels.advance()) {
      this.#status = 'done';
    } else if (this.#levels.completeDepth >= this.#bounds.depth) {
      this.#status = 'depth';
    }
  }

  #pathFor(index: number): readonly string[] | null {
    const discovery = this.#levels.expander.discoveries.get(index);
    if (discovery === undefined) {
      return null;
    }

    // `high` and `low` are the two halves of the key that identifies the path's last state.
    const key = `${discovery.high}/${discovery.low}`;
    const cached = this.#pathCache.get(index);
    if (cached?.key === key) {
      return cached.path;
    }

    const path = fingerprintsOf(this.#model, pathTo(this.#model, this.#visited, discovery.high, discovery.low));
    this.#pathCache.set(index, { key, path });
    return path;
  }
}

/** Describes the search's findings for a property. Path lengths are given in steps. */
export function describeProperty<State>(
  { expectation }: Property<State>,
  report: SearchReport,
  path: readonly string[] | null,
): string {
  const steps = path === null ? '' : plural(path.length - 1, 'step');
  const isComplete = report.status === 'done';
  switch (expectation) {
    case 'always':
      if (path !== null) {
        return `violated after ${steps}`;
      }
      return isComplete ? 'holds in every state' : 'no violation so far';
    case 'sometimes':
      if (path !== null) {
        return `holds after ${steps}`;
      }
      return isComplete ? 'holds in no state' : 'no example so far';
    case 'eventually':
      if (path !== null) {
        return `violated: never holds on a path of ${steps}`;
      }
      return isComplete ? 'holds on every terminating path' : 'no violation so far';
  }
}

/** Returns a sentence explaining why the search stopped. */
export function describeStatus(report: SearchReport, bounds: SearchBounds): string {
  const coverage = `every path of up to ${plural(report.completeDepth, 'state')} has been searched`;
  switch (report.status) {
    case 'searching':
      return 'Searching.';
    case 'failed':
      return `Failed: ${report.failure}; ${coverage}, longer paths only partially.`;
    case 'done':
      return 'Done: all states within the boundary were visited.';
    case 'depth':
      return `Stopped at depth ${bounds.depth}: longer paths have not been searched.`;
    case 'time':
      return `Stopped after ${bounds.timeMs / 1000} s: ${coverage}, longer paths only partially.`;
    case 'memory':
      return `Stopped at ${Math.round(bounds.memoryBytes / 2 ** 20)} MiB: ${coverage}, longer paths only partially.`;
  }
}
