import { present } from '../../base/assert.ts';
import { seededRandom } from '../../base/random.ts';
import type { RunOptions } from '../spec/run-options.ts';
import type { BatchRecord } from './outcome.ts';
import type { NightTest } from './record.ts';

/** One combination of workload, faults and nodes, with the options of its runs. */
export interface PlannedTest extends Omit<NightTest, 'counts' | 'recoveryMs' | 'duringFaults' | 'reports'> {
  readonly options: RunOptions;
  /** How long each run applies load. */
  readonly timeLimitMs: number;
  /** The seed that triggered a known failure, if this test replays one. Such a test has only one run. */
  readonly seed?: number;
}

/** A group of runs of the same test, executed in one process. */
export interface Batch {
  readonly test: PlannedTest;
  /** The batch's zero-based index within its test. */
  readonly place: number;
  readonly firstSeed: number;
  readonly runs: number;
}

export interface Shard {
  /** This shard's number, from 1 to `count`. */
  readonly number: number;
  readonly count: number;
}

/** The number of simulated runs per batch. They share one process, because starting a process and compiling its code takes several seconds. */
const simulatedRunsOfBatch = 20;
/**
 * A test that has failed is repeated until it has this many judged runs. That is enough for a rough failure rate, for example to tell 50% from 20%.
 */
const runsForRate = 20;
/** A test is abandoned after this many consecutive runs that could not be judged, for example because the machine was overloaded. */
const mostDisturbedInRow = 3;

interface Progress {
  /** The indexes of this test's batches that have been started. */
  readonly begun: Set<number>;
  judged: number;
  invalid: number;
  disturbedInRow: number;
}

/**
 * Decides which runs a night executes next. The order is determined by the night's seed and the results so far, so a night can be resumed or split
 * across several machines.
 */
export class NightPlan {
  readonly #tests: readonly PlannedTest[];
  readonly #order: readonly PlannedTest[];
  readonly #progress: ReadonlyMap<string, Progress>;
  readonly #seed: number;
  readonly #runsOfTest: number;
  readonly #shard: Shard;
  #picks = 0;

  /** `runsOfTest` is the number of runs for each test. Infinity means as many as time allows. */
  constructor(tests: readonly PlannedTest[], seed: number, runsOfTest: number, shard: Shard) {
    this.#tests = tests;
    const isKnownFailure = ({ seed: own }: PlannedTest): boolean => own !== undefined;
    const others = tests.filter((test) => !isKnownFailure(test));
    this.#order = [...tests.filter(isKnownFailure), ...seededRandom(seed).fork('order of tests').shuffle(others)];
    this.#progress = new Map(
      tests.map(({ name }) => [name, { begun: new Set(), judged: 0, invalid: 0, disturbedInRow: 0 }]),
    );
    this.#seed = seed;
    this.#runsOfTest = runsOfTest;
    this.#shard = shard;
  }

  /**
   * Picks the next batch and marks it as started. Returns null if there is nothing to do. `fits` reports whether a test can finish in the remaining
   * time.
   */
  next(backend: PlannedTest['backend'], fits: (test: PlannedTest) => boolean): Batch | null {
    const open = this.#order.filter(
      (test) => test.backend === backend && fits(test) && this.#placeOfNext(test) !== null,
    );
    // If some tests have failed but have too few runs to estimate their failure rate, give every second batch to one of them.
    const failing = open.filter((test) => this.#needsRate(test));
    const candidates = failing.length > 0 && this.#picks++ % 2 === 1 ? failing : open;
    const [test] = candidates.toSorted((a, b) => this.#of(a).begun.size - this.#of(b).begun.size);
    if (test === undefined) return null;
    const batch = this.#batchAt(test, present(this.#placeOfNext(test), 'an open test has a next batch'));
    this.#of(test).begun.add(batch.place);
    return batch;
  }

  /** Records a batch's results. The batch may have been executed by this process or by an earlier one. */
  ended({ test, place, valid, invalid }: BatchRecord): void {
    const progress = present(this.#progress.get(test), 'a night makes the runs of its own tests');
    progress.begun.add(place);
    progress.judged += valid + invalid;
    progress.invalid += invalid;
    progress.disturbedInRow = valid + invalid === 0 ? progress.disturbedInRow + 1 : 0;
  }

  #of({ name }: PlannedTest): Progress {
    return present(this.#progress.get(name), 'each test has its progress');
  }

  #needsRate(test: PlannedTest): boolean {
    const { judged, invalid } = this.#of(test);
    return test.seed === undefined && invalid > 0 && judged < runsForRate;
  }

  /**
   * Returns the index of the test's next batch on this machine. Returns null if the test has had all its runs, or was abandoned because several
   * batches in a row could not be judged.
   */
  #placeOfNext(test: PlannedTest): number | null {
    const { begun, disturbedInRow } = this.#of(test);
    if (disturbedInRow >= mostDisturbedInRow) return null;
    const { number, count } = this.#shard;
    // A test's batches are assigned to machines round-robin, starting with a different machine for each test.
    let place = (number - 1 - (this.#tests.indexOf(test) % count) + count) % count;
    while (begun.has(place)) place += count;
    const limit = test.seed === undefined ? this.#runsOfTest : 1;
    return place * runsOfBatch(test, limit) < limit || this.#needsRate(test) ? place : null;
  }

  #batchAt(test: PlannedTest, place: number): Batch {
    const runs = runsOfBatch(test, this.#runsOfTest);
    const firstOfTest = seededRandom(this.#seed).fork(test.name).integer(0, 0x7fffffff);
    return { test, place, runs, firstSeed: test.seed ?? (firstOfTest + place * runs) % 2 ** 32 };
  }
}

function runsOfBatch({ backend, seed }: PlannedTest, runsOfTest: number): number {
  return backend === 'docker' || seed !== undefined ? 1 : Math.min(simulatedRunsOfBatch, runsOfTest);
}
