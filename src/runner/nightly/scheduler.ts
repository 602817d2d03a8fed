// Decides what a nightly run executes next. The runs of each test are numbered, and the test that
// has started the fewest goes next, so the tests take turns. In containers, a run's number selects
// its workload and scenario from the test's queue (queue.ts), unless it takes a detour around a
// known failure (detour.ts). A test's sweeps and its other runs share its time equally: whichever
// kind has had less goes next.
//
// A run's seed follows from the nightly run's seed, the test and the run's number alone. So shards
// (parallel jobs that divide the runs among themselves) need not talk to each other, and a resumed
// nightly run continues with the same seeds.
//
// Tests are also added for the failures of earlier nights. A *retest* repeats the seed that failed.
// Once the failure is fixed, its retest is called a *regression test*. A *further-seeds test* runs
// the failure's options with new seeds, to gather evidence of a fix.

import { present } from '../../base/assert.ts';
import { sumOf } from '../../base/numbers.ts';
import { seededRandom } from '../../base/random.ts';
import { sweepScenario } from '../../controller/scenarios/sweep.ts';
import type { RunRecord } from '../many/record.ts';
import type { PlannedRun } from '../many/run-many.ts';
import type { Shard } from '../many/summary.ts';
import type { TestCase, Variant } from '../many/test-case.ts';
import { systemOf } from '../many/test-case.ts';
import { UnknownStreak } from '../many/unknown-streak.ts';
import { type Detour, detourOf } from './detour.ts';

export interface ScheduledRun extends Pick<PlannedRun, 'test' | 'index' | 'seed'> {
  readonly variant?: Variant;
  /** The kinds of faults to inject, if the run leaves some out to avoid a known failure. */
  readonly faults?: readonly string[];
}

/** The time in which the simulator can start its processes and finish some runs. */
const minSimulationMs = 5000;
/** The time that a cluster is expected to need for starting and stopping. */
export const clusterOverheadMs = 15_000;
/** All regression tests together may use this share of the budget. */
const regressionShare = 0.1;
/**
 * The first regression test of each backend may use this larger share of the budget. Otherwise a
 * long one would never run.
 */
const firstRegressionShare = 1 / 3;

/** Returns the time that a run is expected to need. */
export function estimateDurationMs({ test, variant }: Pick<ScheduledRun, 'test' | 'variant'>): number {
  return test.backend === 'sim' ? minSimulationMs : (variant?.durationMs ?? test.timeLimitMs) + clusterOverheadMs;
}

interface TestProgress {
  readonly test: TestCase;
  /** This shard's first run that has not started. With `n` shards, it executes every `n`th. */
  nextIndex: number;
  /** The runs after `nextIndex` that have started. */
  readonly started: Set<number>;
  /** The duration of the first run, once it has started. It is an estimate until the run ends. */
  firstDurationMs: number | null;
  readonly streak: UnknownStreak;
  /** Only a test with a queue keeps its records, to find detours. */
  readonly records: RunRecord[];
  /** The time of each started run of the queue, by its number. It is an estimate until it ends. */
  readonly durationsMs: Map<number, number>;
}

/** Hands out one shard's runs. */
export class Scheduler {
  /**
   * Sorted by `rankOf`, and then by fewest recent runs. Among tests that have started as many
   * runs, the earlier one goes first.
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
      // Assign each test's first run to the shards in turn. Otherwise shard 1 would get all tests
      // that have only one run.
      const nextIndex = (shard.number - 1 - (position % shard.count) + shard.count) % shard.count;
      const streak = new UnknownStreak(test);
      return {
        test,
        nextIndex,
        started: new Set<number>(),
        firstDurationMs: null,
        streak,
        records: [],
        durationsMs: new Map<number, number>(),
      };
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
   * Returns the next run and marks it as started, or returns null if there is nothing to do.
   * `fits` reports whether a run can finish in the remaining time.
   */
  next(backend: TestCase['backend'], fits: (run: ScheduledRun) => boolean): ScheduledRun | null {
    const regressionMsLeft = this.#tests.reduce(
      (leftMs, { test, firstDurationMs }) => leftMs - (test.isRegressionTest ? (firstDurationMs ?? 0) : 0),
      regressionShare * this.#budgetMs,
    );
    const isFirstRegressionTest = !this.#tests.some(
      ({ test, firstDurationMs }) => test.isRegressionTest && test.backend === backend && firstDurationMs !== null,
    );
    const allowedMs = isFirstRegressionTest ? firstRegressionShare * this.#budgetMs : regressionMsLeft;
    const [run] = this.#tests
      .filter(({ test, streak }) => test.backend === backend && streak.reasonToAbandon === null)
      .filter(({ test }) => !test.isRegressionTest || estimateDurationMs({ test }) <= allowedMs)
      .filter(({ test }) => test.furtherSeeds === undefined || !this.#unfixed.has(test.failure))
      .flatMap((progress) => {
        const waiting = this.#waitingRuns(progress);
        const sweeps = isSweepDue(progress);
        const due = waiting.find((each) => isSweep(each.variant) === sweeps && fits(each)) ?? waiting.find(fits);
        return due === undefined ? [] : { due, turn: progress.nextIndex + progress.started.size * this.#shardCount };
      })
      .sort((a, b) => a.turn - b.turn)
      .map(({ due }) => due);
    if (run === undefined) {
      return null;
    }
    const progress = this.#progressOf(run.test.name);
    this.#markStarted(progress, run.index, estimateDurationMs(run));
    const detour = this.#detourOf(run, progress.records);
    if (detour?.kind === 'pass') {
      progress.durationsMs.delete(run.index);
      return this.next(backend, fits);
    }
    return detour === null ? run : { ...run, faults: detour.faults };
  }

  /**
   * Runs whose number the user has fixed, and those that must show a fix, take no detour. Nor does
   * a sweep, which remembers the strikes and causes that fail.
   */
  #detourOf({ test, variant, seed }: ScheduledRun, records: readonly RunRecord[]): Detour | null {
    const isFree = variant !== undefined && test.failure === undefined && !Number.isFinite(this.#runsPerTest);
    return isFree && !isSweep(variant) && seededRandom(seed).fork('detour').fraction() < 0.5
      ? detourOf(variant, records)
      : null;
  }

  /** Records a run that has ended, possibly before the nightly run was resumed. */
  recordResult(record: RunRecord): void {
    const { test, index, seconds } = record;
    const progress = this.#progressOf(test);
    this.#markStarted(progress, index, seconds * 1000);
    // `subsumed` lists the other failures that a failure has probably caused. They count too.
    const signatures = record.signatures.flatMap((each) => [each, ...(each.subsumed ?? [])]);
    for (const { id } of [...signatures, ...(record.loggedErrors ?? [])]) {
      this.#unfixed.add(`${systemOf(progress.test)}: ${id}`);
    }
    progress.streak.add(record);
    if (progress.test.queue !== undefined) {
      progress.records.push(record);
    }
  }

  #markStarted(progress: TestProgress, index: number, durationMs: number): void {
    if (index === 0) {
      progress.firstDurationMs = durationMs;
    }
    if (progress.test.queue !== undefined) {
      progress.durationsMs.set(index, durationMs);
    }
    if (index >= progress.nextIndex) {
      progress.started.add(index);
    }
    while (progress.started.delete(progress.nextIndex)) {
      progress.nextIndex += this.#shardCount;
    }
  }

  #progressOf(name: string): TestProgress {
    const progress = this.#tests.find(({ test }) => test.name === name);
    return present(progress, 'the run belongs to an unknown test');
  }

  /**
   * Returns a test's next unstarted runs, as many as it has variants. If the first is too long
   * for the remaining time, a later one may still fit.
   */
  #waitingRuns({ test, nextIndex, started }: TestProgress): readonly ScheduledRun[] {
    const runs: ScheduledRun[] = [];
    for (let index = nextIndex; runs.length < (test.queue?.length ?? 1); index += this.#shardCount) {
      if (!started.has(index)) {
        runs.push(this.#runAt(test, index));
      }
    }
    const total = test.seed === undefined ? (test.furtherSeeds ?? this.#runsPerTest) : 1;
    return runs.filter(({ index }) => index < total);
  }

  #runAt(test: TestCase, index: number): ScheduledRun {
    const defaultSeed = seededRandom(this.#seed).fork(test.name).integer(0, 0x7fffffff);
    const baseSeed = test.seed ?? test.firstSeed ?? defaultSeed;

    const variant = test.queue?.[index % test.queue.length];
    if (variant === undefined) {
      return { test, index, seed: (baseSeed + index) % 2 ** 32 };
    }
    // Only the seeds `first + k * step` select the variant's scenario. Use one near `baseSeed`.
    const { first, step } = variant.seeds;
    return { test, index, variant, seed: first + step * (Math.floor(baseSeed / step) + index) };
  }
}

function isSweep(variant: Variant | undefined): boolean {
  return variant?.scenario === sweepScenario.name;
}

/**
 * Whether a test's sweeps have had less time than its other runs. The queue allows for their
 * expected durations, but a failure ends a run early, and a slow recovery prolongs it.
 */
function isSweepDue({ test: { queue = [] }, durationsMs, records }: TestProgress): boolean {
  const wasSweep = (index: number) => isSweep(queue[index % queue.length]);
  // A few runs in a row without a verdict abandon the test, although the other kind might get one.
  const last = records.at(-1);
  if (last?.noVerdict !== undefined) {
    return !wasSweep(last.index);
  }
  return sumOf(durationsMs, ([index, ms]) => (wasSweep(index) ? ms : -ms)) < 0;
}

/** Ranks retests first, then regression tests, then ordinary tests, and further-seeds tests. */
function rankOf({ seed, furtherSeeds, isRegressionTest = false }: TestCase): number {
  return seed === undefined ? 2 + Number(furtherSeeds !== undefined) : Number(isRegressionTest);
}
