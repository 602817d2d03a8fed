// Decides which runs a nightly run executes next. The runs of each test are divided into numbered
// batches, whose seeds follow from the nightly run's seed, the test and that number alone. So
// shards need not talk to each other, and a resumed nightly run continues with the same seeds.
//
// Shards take a test's batches in rotation, and each test begins at another shard. With two shards:
//
//   first test:   shard 1 has batches 0, 2, 4, ...   shard 2 has 1, 3, 5, ...
//   second test:  shard 1 has batches 1, 3, 5, ...   shard 2 has 0, 2, 4, ...

import { present } from '../base/assert.ts';
import { seededRandom } from '../base/random.ts';
import type { RunOptions } from '../controller/spec/run-options.ts';
import type { Situation } from '../search/swarm/situations.ts';
import { type BatchRecord, noEffectCode } from './batch-record.ts';
import type { NightlyTest } from './nightly-record.ts';
import { type Turn, type TurnOrder, turnAt } from './turns.ts';

/** One combination of workload, faults and nodes, with the options of its runs. */
export interface TestCase extends Omit<NightlyTest, 'counts' | 'turns' | 'recoveryMs' | 'duringFaults' | 'reports'> {
  readonly options: RunOptions;
  /** How long a run applies load. With `turns`, that of the shortest. */
  readonly timeLimitMs: number;
  /** The workload and scenario of each batch. Absent for swarms and known failures. */
  readonly turns?: TurnOrder;
  /** The first seed of a swarm's first batch, if it was chosen for its faults. */
  readonly openingSeed?: number | undefined;
  /** The situations that its runs should reach. */
  readonly planned?: readonly Situation[];
  /** The number of its runs in recent nightly runs. */
  readonly recentRuns?: number;
  /**
   * The seed that triggered a known failure, if this test replays one. Such a test has only one
   * run.
   */
  readonly seed?: number | undefined;
  /**
   * Set if the test is a swarm of exactly this many consecutive seeds, which begin with the nightly
   * run's.
   */
  readonly swarmSize?: number;
}

/** A group of runs of the same test, executed in one process. */
export interface Batch {
  readonly test: TestCase;
  /** The batch's zero-based index within its test. */
  readonly index: number;
  readonly firstSeed: number;
  readonly runs: number;
  readonly turn?: Turn;
}

export interface Shard {
  /** This shard's number, from 1 to `count`. */
  readonly number: number;
  readonly count: number;
}

/** The most simulated runs per batch. Each batch starts new processes, which are slow at first. */
const simBatchSize = 200;
/**
 * The size of a simulated test's first batch if only time limits its runs. It is small, so that
 * every test runs even on a short budget.
 */
export const firstSimBatchSize = 20;
/**
 * A test that has failed is repeated until it has this many checked runs. That is enough for a
 * rough failure rate, for example to tell 50% from 20%.
 */
const rateSampleSize = 20;
/**
 * A test is abandoned after this many consecutive runs that had no verdict, for example because the
 * machine was overloaded.
 */
export const maxInconclusiveStreak = 3;

interface TestProgress {
  /** The indexes of this test's batches that have been started. */
  readonly started: Set<number>;
  /** The workloads of the turns that have failed. */
  readonly failedWorkloads: Set<string>;
  checked: number;
  invalid: number;
  inconclusiveStreak: number;
}

/** Hands out one shard's batches. Known failures go first, and then the tests advance evenly. */
export class BatchScheduler {
  readonly #tests: readonly TestCase[];
  /** The same tests, in the order that decides between those that are equally far behind. */
  readonly #order: readonly TestCase[];
  readonly #progress: ReadonlyMap<string, TestProgress>;
  readonly #seed: number;
  readonly #runsPerTest: number;
  readonly #shard: Shard;
  #picksWhileFailing = 0;

  /** `runsPerTest` is the number of runs for each test. Infinity means as many as time allows. */
  constructor(tests: readonly TestCase[], seed: number, runsPerTest: number, shard: Shard) {
    this.#tests = tests;
    const isKnownFailure = ({ seed }: TestCase): boolean => seed !== undefined;
    const others = tests.filter((test) => !isKnownFailure(test));
    const shuffled = seededRandom(seed).fork('order of tests').shuffle(others);
    const leastRunFirst = shuffled.toSorted((a, b) => (a.recentRuns ?? 0) - (b.recentRuns ?? 0));
    this.#order = [...tests.filter(isKnownFailure), ...leastRunFirst];
    this.#progress = new Map(
      tests.map(({ name }) => [
        name,
        { started: new Set(), failedWorkloads: new Set(), checked: 0, invalid: 0, inconclusiveStreak: 0 },
      ]),
    );
    this.#seed = seed;
    this.#runsPerTest = runsPerTest;
    this.#shard = shard;
  }

  /**
   * Picks the next batch and marks it as started. Returns null if there is nothing to do. `fits`
   * reports whether a batch can finish in the remaining time.
   */
  next(backend: TestCase['backend'], fits: (batch: Batch) => boolean): Batch | null {
    const eligible = this.#order
      .filter((test) => test.backend === backend)
      .flatMap((test) => this.#suspectsFirst(test, this.#nextBatches(test)).find(fits) ?? []);

    // If some tests have failed but have too few runs to estimate their failure rate, give every
    // second batch to one of them.
    const failing = eligible.filter(({ test }) => this.#needsMoreSamples(test));
    const isTurnOfFailing = failing.length > 0 && this.#picksWhileFailing % 2 === 1;
    if (failing.length > 0) {
      this.#picksWhileFailing++;
    }
    const candidates = isTurnOfFailing ? failing : eligible;

    // The test that is furthest behind goes next.
    const [batch] = candidates.toSorted((a, b) => a.index - b.index);
    if (batch === undefined) {
      return null;
    }
    this.#progressOf(batch.test).started.add(batch.index);
    return batch;
  }

  /**
   * Records a batch's results. The batch may have been executed by this process or by an earlier
   * one.
   */
  recordResult({
    test,
    index,
    valid,
    invalid,
    inconclusive,
  }: Pick<BatchRecord, 'test' | 'index' | 'valid' | 'invalid' | 'inconclusive'>): void {
    const progress = present(this.#progress.get(test), 'the batch belongs to an unknown test');
    progress.started.add(index);
    progress.checked += valid + invalid;
    progress.invalid += invalid;
    const turns = this.#tests.find(({ name }) => name === test)?.turns;
    if (invalid > 0 && turns !== undefined) {
      progress.failedWorkloads.add(turnAt(turns, index).workload);
    }
    // The next scenario has other faults, which may well have an effect.
    const hasWorked = valid + invalid > 0 || inconclusive.some(({ code }) => code === noEffectCode);
    progress.inconclusiveStreak = hasWorked ? 0 : progress.inconclusiveStreak + 1;
  }

  #progressOf({ name }: TestCase): TestProgress {
    return present(this.#progress.get(name), 'a nightly test has no progress record');
  }

  /**
   * Bugs cluster, and a budget may not last for a whole cycle. So during the first cycle, every
   * second turn goes to the workload that failed first, until it has had all scenarios.
   */
  #suspectsFirst(test: TestCase, batches: readonly Batch[]): readonly Batch[] {
    const { started, failedWorkloads } = this.#progressOf(test);
    const { opening = [], cycle = [] } = test.turns ?? {};
    if (started.size % 2 === 1 || batches.some(({ index }) => index < opening.length)) {
      return batches;
    }
    const firstCycle = batches.filter(({ index }) => index < opening.length + cycle.length);
    const suspects = [...failedWorkloads].flatMap((name) => firstCycle.filter(({ turn }) => turn?.workload === name));
    return [...suspects, ...batches];
  }

  #needsMoreSamples(test: TestCase): boolean {
    const { checked, invalid } = this.#progressOf(test);
    return test.seed === undefined && invalid > 0 && checked < rateSampleSize;
  }

  /**
   * Returns the test's next batch on this machine, and those of its later turns, which may be
   * shorter. There are none if the test has had all its runs, or was abandoned because several
   * batches in a row had no verdict.
   */
  #nextBatches(test: TestCase): readonly Batch[] {
    const { started, inconclusiveStreak } = this.#progressOf(test);
    if (inconclusiveStreak >= maxInconclusiveStreak) {
      return [];
    }

    // This shard has every `count`th batch, as in the example at the top of this file.
    const { number, count } = this.#shard;
    const rotation = this.#tests.indexOf(test) % count;
    const maxBatches = test.turns?.cycle.length ?? 1;
    const batches: Batch[] = [];
    let index = (number - 1 - rotation + count) % count;
    while (batches.length < maxBatches && this.#hasBatch(test, index)) {
      if (!started.has(index)) {
        batches.push(this.#batchAt(test, index));
      }
      index += count;
    }
    return batches;
  }

  #hasBatch(test: TestCase, index: number): boolean {
    if (test.swarmSize !== undefined) {
      return index < batchCountFor(test.swarmSize);
    }
    const maxRuns = test.seed === undefined ? this.#runsPerTest : 1;
    const earlierRuns = index * batchSizeOf(test, index, maxRuns);
    return earlierRuns < maxRuns || this.#needsMoreSamples(test);
  }

  #batchAt(test: TestCase, index: number): Batch {
    const { swarmSize, turns } = test;
    if (swarmSize !== undefined) {
      // A swarm's consecutive seeds are cut into nearly equal parts. Seeds wrap around at 2^32.
      const offsetOf = (batch: number): number => Math.floor((batch * swarmSize) / batchCountFor(swarmSize));
      const offset = offsetOf(index);
      return { test, index, runs: offsetOf(index + 1) - offset, firstSeed: (this.#seed + offset) % 2 ** 32 };
    }

    const runs = batchSizeOf(test, index, this.#runsPerTest);
    const baseSeed = seededRandom(this.#seed).fork(test.name).integer(0, 0x7fffffff);
    if (turns !== undefined) {
      const turn = turnAt(turns, index);
      const round = Math.floor(baseSeed / turns.slotCount) + index;
      return { test, index, runs, turn, firstSeed: round * turns.slotCount + turn.slot };
    }
    const openingSeed = index === 0 ? test.openingSeed : undefined;
    return { test, index, runs, firstSeed: test.seed ?? openingSeed ?? (baseSeed + index * runs) % 2 ** 32 };
  }
}

function batchSizeOf({ backend, seed }: TestCase, index: number, runsPerTest: number): number {
  if (backend === 'docker' || seed !== undefined) {
    return 1;
  }
  if (runsPerTest === Number.POSITIVE_INFINITY) {
    return index === 0 ? firstSimBatchSize : simBatchSize;
  }
  return Math.ceil(runsPerTest / batchCountFor(runsPerTest));
}

/** The number of batches over which this many simulated runs are spread evenly. */
function batchCountFor(runs: number): number {
  return Math.ceil(runs / simBatchSize);
}
