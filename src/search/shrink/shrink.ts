// The machinery of delta debugging (Zeller and Hildebrandt, 2002): try smaller candidates, keep one
// that still fails, and repeat until none does. shrink-script.ts and shrink-episodes.ts say which
// candidates to try.
//
// Any change shifts the timing of all later events, so a candidate may miss the failure by chance.
// Each candidate is therefore tried with several seeds, beginning with the one that has last
// failed.

import { createHash } from 'node:crypto';
import { getOrCreate } from '../../base/multimap.ts';
import type { RunSpec } from '../../controller/spec/run-spec.ts';
import type { RunSize } from '../../controller/store/shrink-record.ts';
import type { SimulationPool } from '../pool.ts';
import { withSystemOptions } from './reductions.ts';
import { runTrialIn, type TargetFailure, type Trial } from './trial.ts';

export interface ShrinkRequest {
  /** The failure that smaller runs must reproduce. */
  readonly failure: TargetFailure;
  readonly pool: SimulationPool;
  readonly shouldStop: () => boolean;
  readonly onProgress: (now: ShrinkProgress) => void;
}

export interface ShrinkProgress {
  readonly size: RunSize;
  readonly attempts: number;
}

export interface ShrinkOutcome {
  /** The smallest failing run found, or null if the failure was never reproduced. */
  readonly smallest: FailingRun<RunSpec> | null;
  readonly attempts: number;
  /** Whether the search ran to completion, leaving no smaller run to try. */
  readonly isMinimal: boolean;
}

interface FailingRun<Run> {
  readonly run: Run;
  readonly size: RunSize;
}

/** Returns smaller variants of a run, in the order in which they are tried. */
type Reduction<Run> = (run: Run) => readonly Run[];

export type FailingTrial = Trial & { readonly detectedMs: number };

/** A candidate with the seed under which it failed. */
interface Reproduction<Run> {
  readonly run: Run;
  readonly trial: FailingTrial;
  readonly index: number;
}

function isFailing(trial: Trial | null): trial is FailingTrial {
  return trial !== null && trial.detectedMs !== null;
}

/** No candidate is tried with more seeds in one round, whatever the budget. */
const maxSeeds = 200;

export abstract class Shrinker<Run extends RunSpec, Original> {
  protected readonly request: ShrinkRequest & Original;
  protected smallest: FailingRun<Run> | null = null;
  /** The smaller runs found by the current reduction, in order of discovery. */
  readonly #accepted: FailingRun<Run>[] = [];
  /**
   * Whether a trial may report a stuck cluster after a short timeout, without confirming that with
   * the full timeout. See `reduceAndConfirm`.
   */
  protected skipConfirmation = false;
  #attempts = 0;
  /** The position of the last accepted run among its candidates. */
  #acceptedPosition = 0;
  /**
   * The budget for the next attempt to make the run smaller. It
   * determines how many seeds each candidate is tried with.
   */
  protected budget = 0;
  /** Runs that did not reproduce the failure, keyed by hash and seed. They are not retried. */
  readonly #passedRuns = new Set<string>();

  constructor(request: ShrinkRequest & Original) {
    this.request = request;
  }

  /**
   * Searches for the smallest run with the same failure. Unless `shouldStop` ends the search, the
   * result does not depend on the number or speed of the pool's processes.
   */
  async run(): Promise<ShrinkOutcome> {
    await this.search();
    return { smallest: this.smallest, attempts: this.#attempts, isMinimal: !this.shouldStop() };
  }

  protected abstract search(): Promise<void>;
  /** Says with how many seeds each of the runs can be tried within a budget. */
  protected abstract seedCount(runs: readonly Run[], budget: number): number;
  /** Removes what follows the failure. Returns `run` itself if there is nothing to remove. */
  protected abstract truncate(run: Run, trial: FailingTrial): Run;

  /** Applies the reductions in turn, and moves to the next budget when they yield nothing. */
  protected async reduceFully(reductions: readonly (() => Promise<void>)[], budgets: readonly number[]): Promise<void> {
    let level = 0;
    while (level < budgets.length && !this.shouldStop()) {
      this.budget = budgets[level]!;
      const before = this.smallest;
      for (const reduce of reductions) {
        await this.reduceAndConfirm(reduce);
      }
      // After any progress, the cheap attempts may succeed again.
      level = this.smallest === before ? level + 1 : 0;
    }
  }

  /**
   * Calls `reduce` to make the failing run smaller, then confirms that the result really fails.
   *
   * When the failure is that the cluster never recovers or converges, candidates are tried with a
   * short timeout to save time. A slow cluster can then look like a failure, so the result is rerun
   * with the full timeout. If the cluster then recovers, this function goes back to the smallest
   * candidate that fails with the full timeout, and calls `reduce` again with only that timeout.
   */
  protected async reduceAndConfirm(reduce: () => Promise<void>): Promise<void> {
    const before = this.smallest;
    this.#accepted.length = 0;
    await reduce();
    if (!this.skipConfirmation || this.#accepted.length === 0) {
      return;
    }

    this.skipConfirmation = false;
    const last = this.#accepted.at(-1);
    this.smallest = before;
    for (const { run } of this.#accepted.toReversed()) {
      const trial = await this.#runTrial(run);
      if (isFailing(trial)) {
        this.smallest = { run, size: trial.size };
        break;
      }
    }

    const isLastConfirmed = this.smallest?.run === last?.run;
    if (isLastConfirmed) {
      this.skipConfirmation = true;
    } else {
      await reduce();
    }
  }

  /** Switches to the simpler options that the system suggests, as long as the run still fails. */
  protected async simplifySettings(): Promise<void> {
    if (this.smallest === null) {
      return;
    }
    const { tuning } = this.request.pool.code.system.definition;
    for (const changes of tuning?.simplify?.(this.smallest.run.system.options) ?? []) {
      await this.reduceOnce((run) => changes.map((change) => withSystemOptions(run, change)));
    }
  }

  /**
   * Truncates a run at the point where its failure becomes visible, provided the shorter run still
   * fails.
   */
  async #truncateAtFailure(run: Run, failing: FailingTrial): Promise<FailingRun<Run>> {
    const truncated = this.truncate(run, failing);
    const trial = truncated === run ? null : await this.#runTrial(truncated);
    return isFailing(trial) ? { run: truncated, size: trial.size } : { run, size: failing.size };
  }

  /** Removes chunks of a list, starting with large chunks and moving on to smaller ones. */
  protected async reduceList<T>(
    listOf: (run: Run) => readonly T[],
    withList: (run: Run, list: readonly T[]) => Run,
    budget = this.budget,
  ): Promise<void> {
    const length = (): number => (this.smallest === null ? 0 : listOf(this.smallest.run).length);
    let chunkSize = length();
    while (chunkSize >= 1) {
      const withoutOneChunk: Reduction<Run> = (run) => {
        const list = listOf(run);
        const offsets = Array.from({ length: Math.ceil(list.length / chunkSize) }, (_, index) => index * chunkSize);
        return offsets.map((offset) => withList(run, list.toSpliced(offset, chunkSize)));
      };
      await this.reduceRepeatedly(withoutOneChunk, budget);
      // The list may by now be shorter than half a chunk.
      chunkSize = Math.min(Math.floor(chunkSize / 2), length());
    }
  }

  protected async reduceOnce(reduction: Reduction<Run>): Promise<void> {
    await this.tryCandidates(this.candidates(reduction));
  }

  /** Applies a reduction for as long as one of its candidates fails. */
  protected async reduceRepeatedly(reduction: Reduction<Run>, budget = this.budget): Promise<void> {
    let hasShrunk = true;
    while (hasShrunk && !this.shouldStop()) {
      hasShrunk = await this.tryCandidates(this.candidates(reduction), { budget });
    }
  }

  /**
   * Like `reduceRepeatedly`, but goes on after the candidate that has failed, instead of trying the
   * earlier ones again. That takes a linear number of runs.
   */
  protected async reduceInOnePass(reduction: Reduction<Run>): Promise<void> {
    let position = 0;
    while (await this.tryCandidates(this.candidates(reduction).slice(position))) {
      position += this.#acceptedPosition;
    }
  }

  protected candidates(reduction: Reduction<Run>): readonly Run[] {
    return this.smallest === null ? [] : reduction(this.smallest.run);
  }

  /**
   * Tries each of `runs` with as many seeds as the CPU `budget` allows. The first that reproduces
   * the failure becomes the smallest run found so far. Resolves to false if none does.
   */
  protected async tryCandidates(runs: readonly Run[], { budget = this.budget, round = 0 } = {}): Promise<boolean> {
    const seeds = Math.min(maxSeeds, this.seedCount(runs, budget));

    // Every run gets its first seed before any gets its second. Each round has seeds of its own.
    const attemptsBySeed = Array.from({ length: seeds }, (_, offset) =>
      runs.map((run) => ({ run, seed: (run.seed + round * maxSeeds + offset) % 2 ** 32 })),
    );
    const found = await this.#firstFailing(attemptsBySeed.flat());
    if (found === null) {
      return false;
    }

    this.smallest = await this.#truncateAtFailure(found.run, found.trial);
    this.#acceptedPosition = found.index % runs.length;
    this.#accepted.push(this.smallest);
    this.request.onProgress({ size: this.smallest.size, attempts: this.#attempts });
    return true;
  }

  /**
   * Tries the runs in order and returns the first that reproduces the failure. The result does not
   * depend on the number of processes.
   */
  async #firstFailing(
    candidates: readonly { readonly run: Run; readonly seed: number }[],
  ): Promise<Reproduction<Run> | null> {
    const hashes = new Map<Run, string>();
    let next = 0;
    // Sparse: a reproduction is stored at the index of its candidate.
    const failing: Reproduction<Run>[] = [];

    const runWorker = async (): Promise<void> => {
      while (failing.length === 0 && next < candidates.length && !this.shouldStop()) {
        const index = next++;
        const { run: unseeded, seed } = candidates[index]!;
        const hash = getOrCreate(hashes, unseeded, () => hashOf(unseeded));
        const key = `${hash} ${seed}`;
        if (this.#passedRuns.has(key)) {
          continue;
        }
        const run = { ...unseeded, seed };
        const trial = await this.#runTrial(run);
        if (isFailing(trial)) {
          failing[index] = { run, trial, index };
        } else {
          this.#passedRuns.add(key);
        }
      }
    };

    // Candidates start in order and all finish, so the lowest failing index is always the same.
    await Promise.all(Array.from({ length: this.request.pool.size }, runWorker));
    return failing.find((found) => found !== undefined) ?? null;
  }

  /**
   * Executes one run. Returns null if the run cannot be executed, for example because a fault needs
   * more nodes.
   */
  async #runTrial(run: Run): Promise<Trial | null> {
    const { failure, pool } = this.request;
    this.#attempts++;
    return runTrialIn(pool, { options: run, failure, skipConfirmation: this.skipConfirmation }).catch(() => null);
  }

  protected shouldStop(): boolean {
    return this.request.shouldStop();
  }
}

/** Hashes a run's options and script, ignoring the seed. */
function hashOf(run: RunSpec): string {
  return createHash('sha256')
    .update(JSON.stringify({ ...run, seed: 0 }))
    .digest('base64');
}
