// Decides what a nightly run executes next. A test is a set of options that is run with many seeds.
// Its runs are divided into numbered batches, and the waiting batch with the lowest number goes
// next, so the tests take turns.
//
// A batch's seeds follow from the nightly run's seed, the test and the batch's number alone. So
// shards (parallel jobs that divide the batches among themselves) need not talk to each other, and
// a resumed nightly run continues with the same seeds.
//
// Tests are also added for the failures of earlier nights. A *retest* repeats the seed that failed.
// Once the failure is fixed, its retest is called a *regression test*. A *further-seeds test* runs
// the failure's options with new seeds, to gather evidence of a fix.

import { present } from '../base/assert.ts';
import { seededRandom } from '../base/random.ts';
import type { RunOptions } from '../controller/spec/run-options.ts';
import type { Situation } from '../search/swarm/situations.ts';
import { type BatchRecord, noEffectCode } from './batch-record.ts';
import type { NightlyTest } from './nightly-record.ts';
import type { Variant } from './queue.ts';

/** One combination of workload, faults and nodes, with the options of its runs. */
export interface TestCase extends Omit<NightlyTest, 'counts' | 'variants' | 'recoveryMs' | 'duringFaults' | 'reports'> {
  readonly options: RunOptions;
  /** How long a run applies load. With a `queue`, this is the duration of the shortest variant. */
  readonly timeLimitMs: number;
  /**
   * The variants (a workload with a scenario) that the batches cycle through. Swarms and retests
   * have none.
   */
  readonly queue?: readonly Variant[];
  /** The first seed of a swarm, if one was chosen so that the first batch covers many faults. */
  readonly firstSeed?: number | undefined;
  /** The workloads, faults and other coverage targets that the test's runs should reach. */
  readonly planned?: readonly Situation[];
  /** Whether its nodes are Compose services or pods, which only one run can use at a time. */
  readonly hasExistingNodes?: boolean;
  /** How often the test was run in recent nights. */
  readonly recentRuns?: number;
  /** Set if the test is a retest, whose only run repeats this seed of a known failure. */
  readonly seed?: number | undefined;
  /** Whether it retests a fixed failure. `regressionShare` limits the time for such tests. */
  readonly isRegressionTest?: boolean;
  /**
   * The earlier failure for which this test was added, if any, as `SYSTEM: SIGNATURE-ID`. A
   * signature identifies the same failure in different runs. Other failures may share a retest.
   */
  readonly failure?: string;
  /**
   * If `failure` is set, the names of the system options that the user had set. The test uses their
   * current values, instead of their values in the failed run.
   */
  readonly configured?: readonly string[];
  /**
   * The number of seeds in a further-seeds test. It is absent for other tests. The test ends early
   * if the failure recurs.
   */
  readonly furtherSeeds?: number;
  /**
   * Set if the test is a swarm of exactly this many consecutive seeds, starting at the nightly
   * run's seed.
   */
  readonly swarmSize?: number;
}

/**
 * Returns the system's name in the ledger. A system with a planted bug (`--bug`) gets a name of its
 * own, so that its failures cannot hide real ones.
 */
export function systemOf({ system, bug }: Pick<TestCase, 'system' | 'bug'>): string {
  return bug === null ? system : `${system} with bug ${bug}`;
}

/** A group of runs of the same test, executed in one process. */
export interface Batch {
  readonly test: TestCase;
  /** The batch's zero-based index within its test. */
  readonly index: number;
  readonly firstSeed: number;
  readonly runs: number;
  readonly variant?: Variant;
}

/** The part of a nightly run that one machine executes. The shards are merged afterwards. */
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
/** The time in which a batch of simulations can start its processes and finish some runs. */
const minSimBatchMs = 5000;
/** The time that a cluster is expected to need for starting and stopping. */
export const clusterOverheadMs = 15_000;
/** All regression tests together may use this share of the budget. */
const regressionShare = 0.1;
/**
 * The first regression test of each backend may use this larger share of the budget. Otherwise a
 * long one would never run.
 */
const firstRegressionShare = 1 / 3;
/**
 * A test is abandoned after this many consecutive runs that had no verdict, for example because the
 * machine was overloaded.
 */
const maxInconclusiveStreak = 3;

/**
 * Whether to give up on a test, given its batches in the order in which they ended. Batches that
 * overlap count once, because one stall hits them all. A run whose faults had no effect has worked,
 * because the next scenario has other faults.
 */
export function isAbandoned(batches: readonly BatchRecord[]): boolean {
  const lastWorking = batches.findLastIndex(
    ({ valid, invalid, inconclusive }) => valid + invalid > 0 || inconclusive.some(({ code }) => code === noEffectCode),
  );
  let streak = 0;
  let endMs = 0;
  for (const { startedAt, seconds } of batches.slice(lastWorking + 1)) {
    if (Date.parse(startedAt) >= endMs) {
      streak++;
      endMs = Date.parse(startedAt) + Math.round(seconds * 1000);
    }
  }
  return streak >= maxInconclusiveStreak;
}

/** Returns the time that a batch needs. Simulations may take longer, but can stop at any time. */
export function estimateDurationMs({ test, variant }: Pick<Batch, 'test' | 'variant'>): number {
  return test.backend === 'sim' ? minSimBatchMs : (variant?.durationMs ?? test.timeLimitMs) + clusterOverheadMs;
}

interface TestProgress {
  readonly test: TestCase;
  /** With `n` shards, this shard executes every `n`th batch, starting at this index. */
  readonly firstIndex: number;
  /** The duration of each started batch, by index. It is an estimate until the batch ends. */
  readonly durationsMs: Map<number, number>;
  readonly records: BatchRecord[];
}

/** Hands out one shard's batches. */
export class BatchScheduler {
  /**
   * Sorted by `rankOf`, and then by fewest recent runs. Among batches with the same index, that of
   * the earlier test starts first.
   */
  readonly #tests: readonly TestProgress[];
  readonly #seed: number;
  readonly #runsPerTest: number;
  readonly #shardCount: number;
  readonly #budgetMs: number;
  /** The failures (see `TestCase.failure`) that have occurred tonight, in any test. */
  readonly #unfixed = new Set<string | undefined>();

  /** `runsPerTest` is the number of runs for each test. Infinity means as many as time allows. */
  constructor(
    tests: readonly TestCase[],
    seed: number,
    runsPerTest: number,
    shard: Shard,
    budgetMs = Number.POSITIVE_INFINITY,
  ) {
    const progress = tests.map((test, position) => {
      // Assign each test's first batch to the shards in turn. Otherwise shard 1 would get all tests
      // that have only one batch.
      const firstIndex = (shard.number - 1 - (position % shard.count) + shard.count) % shard.count;
      return { test, firstIndex, durationsMs: new Map(), records: [] };
    });
    const shuffled = seededRandom(seed).fork('order of tests').shuffle(progress);
    this.#tests = shuffled.toSorted(
      ({ test: a }, { test: b }) => rankOf(a) - rankOf(b) || (a.recentRuns ?? 0) - (b.recentRuns ?? 0),
    );
    this.#seed = seed;
    this.#runsPerTest = runsPerTest;
    this.#shardCount = shard.count;
    this.#budgetMs = budgetMs;
  }

  /**
   * Returns the next batch and marks it as started, or returns null if there is nothing to do.
   * `fits` reports whether a batch can finish in the remaining time.
   */
  next(backend: TestCase['backend'], fits: (batch: Batch) => boolean): Batch | null {
    const regressionMsLeft = this.#tests.reduce(
      (leftMs, { test, durationsMs }) => leftMs - (test.isRegressionTest ? (durationsMs.get(0) ?? 0) : 0),
      regressionShare * this.#budgetMs,
    );
    const isFirstRegressionTest = !this.#tests.some(
      ({ test, durationsMs }) => test.isRegressionTest && test.backend === backend && durationsMs.size > 0,
    );
    const allowedMs = isFirstRegressionTest ? firstRegressionShare * this.#budgetMs : regressionMsLeft;
    const [batch] = this.#tests
      .filter(({ test, records }) => test.backend === backend && !isAbandoned(records))
      .filter(({ test }) => !test.isRegressionTest || estimateDurationMs({ test }) <= allowedMs)
      .filter(({ test }) => test.furtherSeeds === undefined || !this.#unfixed.has(test.failure))
      .flatMap((progress) => this.#waitingBatches(progress).find(fits) ?? [])
      .sort((a, b) => a.index - b.index);
    if (batch === undefined) {
      return null;
    }
    this.#progressOf(batch.test.name).durationsMs.set(batch.index, estimateDurationMs(batch));
    return batch;
  }

  /** Records the results of a batch that has ended, possibly before the nightly run was resumed. */
  recordResult(record: BatchRecord): void {
    const { test, index, seconds, runs } = record;
    const progress = this.#progressOf(test);
    progress.durationsMs.set(index, seconds * 1000);
    // `subsumed` lists the other failures that a failure has probably caused. They count too.
    const signatures = runs.flatMap((run) => run.signatures).flatMap((each) => [each, ...(each.subsumed ?? [])]);
    for (const { id } of signatures) {
      this.#unfixed.add(`${systemOf(progress.test)}: ${id}`);
    }
    progress.records.push(record);
  }

  #progressOf(name: string): TestProgress {
    const progress = this.#tests.find(({ test }) => test.name === name);
    return present(progress, 'the batch belongs to an unknown test');
  }

  /**
   * Returns a test's next unstarted batches, as many as it has variants. If the first is too long
   * for the remaining time, a later one may still fit.
   */
  #waitingBatches({ test, firstIndex, durationsMs }: TestProgress): readonly Batch[] {
    const batches: Batch[] = [];
    for (let index = firstIndex; batches.length < (test.queue?.length ?? 1); index += this.#shardCount) {
      if (!durationsMs.has(index)) {
        batches.push(this.#batchAt(test, index));
      }
    }
    return batches.filter(({ runs }) => runs > 0);
  }

  /** Returns a batch of a test. `runs` is not positive if `index` is past the test's last batch. */
  #batchAt(test: TestCase, index: number): Batch {
    const total = test.seed === undefined ? (test.swarmSize ?? test.furtherSeeds ?? this.#runsPerTest) : 1;
    const offset = runsBefore(test, index, total);
    const runs = Math.min(total, runsBefore(test, index + 1, total)) - offset;
    const defaultSeed =
      test.swarmSize === undefined ? seededRandom(this.#seed).fork(test.name).integer(0, 0x7fffffff) : this.#seed;
    const baseSeed = test.seed ?? test.firstSeed ?? defaultSeed;

    const variant = test.queue?.[index % test.queue.length];
    if (variant === undefined) {
      return { test, index, runs, firstSeed: (baseSeed + offset) % 2 ** 32 };
    }
    // Only the seeds `first + k * step` select the variant's scenario. Use one near `baseSeed`.
    const { first, step } = variant.seeds;
    return { test, index, runs, variant, firstSeed: first + step * (Math.floor(baseSeed / step) + index) };
  }
}

/** Ranks retests first, then regression tests, then ordinary tests, and further-seeds tests. */
function rankOf({ seed, furtherSeeds, isRegressionTest = false }: TestCase): number {
  return seed === undefined ? 2 + Number(furtherSeeds !== undefined) : Number(isRegressionTest);
}

/**
 * Returns the number of runs in the batches before `index`, for a test with `total` runs. A Docker
 * batch is a single run. A finite number of simulations is divided evenly among batches.
 */
function runsBefore({ backend }: TestCase, index: number, total: number): number {
  if (backend === 'docker' || index === 0) {
    return index;
  }
  return total === Number.POSITIVE_INFINITY
    ? firstSimBatchSize + (index - 1) * simBatchSize
    : Math.floor((index * total) / Math.ceil(total / simBatchSize));
}
