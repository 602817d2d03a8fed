// Shrinks a failing run by delta debugging (Zeller and Hildebrandt, 2002): try smaller candidates,
// keep one that still fails, and repeat until none does. Every scenario shrinks alike:
//
// 1. Fewer final phases, episodes and nodes, and fewer and simpler steps among those that name
//    roles. Such steps mean the same under any seed.
// 2. The run is pinned (pin.ts), and loses faults, operations, clients and idle time. If it does
//    not fail when pinned, it loses steps of any kind instead.
//
// Any change shifts the timing of all later events, so a candidate may miss the failure by chance.
// Each candidate is therefore tried with several seeds, beginning with the one that has last
// failed.
//
// In containers, a trial takes up to minutes and cannot be repeated exactly. So only episodes,
// faults and nodes are removed, beginning with all episodes but those that the finding names.

import { createHash } from 'node:crypto';
import type { RunSpec } from '../../controller/spec/run-spec.ts';
import type { RunSize } from '../../controller/store/shrink-record.ts';
import {
  faultStepsOfRun,
  faultsOf,
  focusedRuns,
  operationsOf,
  type PlannedRun,
  simplerSteps,
  stepsOfRun,
  truncateRun,
  withChangedStep,
  withEpisodes,
  withFaultSteps,
  withFaults,
  withFewerClients,
  withFewerNodes,
  withFewerReads,
  withHealedEndings,
  withLaterStart,
  withLessIdleTime,
  withOneEpisode,
  withOperations,
  withSampledOperations,
  withSteps,
  withSuspects,
  withSystemOptions,
} from './reductions.ts';
import type { FailingTrial, Trial } from './trial.ts';
import type { TrialRunner } from './trial-runner.ts';

interface ShrinkRequest {
  readonly run: PlannedRun;
  readonly trial: FailingTrial;
  /** The positions of the episodes that the finding names, the likeliest first. */
  readonly suspects?: readonly number[];
  readonly trials: TrialRunner;
  readonly shouldStop: () => boolean;
  readonly onProgress: (now: ShrinkProgress) => void;
}

export interface ShrinkProgress {
  readonly size: RunSize;
  readonly attempts: number;
}

export interface ShrinkOutcome {
  /** The smallest failing run found, which may be the original. */
  readonly smallest: FailingRun;
  readonly attempts: number;
  /** Whether the search ran to completion, leaving no smaller run to try. */
  readonly isMinimal: boolean;
}

interface FailingRun {
  readonly run: PlannedRun;
  readonly size: RunSize;
}

type ExactTrials = NonNullable<TrialRunner['exact']>;

/** Returns smaller variants of a run, in the order in which they are tried. */
type Reduction = (run: PlannedRun) => readonly PlannedRun[];

/** A candidate with the seed under which it failed. */
interface Reproduction {
  readonly run: PlannedRun;
  readonly trial: FailingTrial;
  readonly index: number;
}

function isFailing(trial: Trial | null): trial is FailingTrial {
  return trial !== null && trial.detectedMs !== null;
}

/**
 * How many seeds each candidate gets, as long as the fewer yield nothing. A pinned run is cheap,
 * and depends more on its timing.
 */
const seedCounts = { steps: [1, 3], pinned: [2, 8, 32], containers: [1, 2] };
/** The episode in which the failure showed is tried alone with this many seeds. */
const suspectSeeds = 12;
/** A candidate that has failed in containers gets this many more runs to fail again. */
const recurrenceTries = 2;

export class Shrinker {
  readonly #request: ShrinkRequest;
  #smallest: FailingRun;
  /** The smaller runs found by the current reduction, in order of discovery. */
  readonly #accepted: FailingRun[] = [];
  /**
   * Whether a trial may report a stuck cluster after a short timeout, without confirming that with
   * the full timeout. See `reduceAndConfirm`.
   */
  #skipConfirmation = true;
  #attempts = 0;
  /** The position of the last accepted run among its candidates. */
  #acceptedPosition = 0;
  /** With how many seeds each candidate is tried. */
  #seeds = 1;
  /** Runs that did not reproduce the failure, keyed by hash and seed. They are not retried. */
  readonly #passedRuns = new Set<string>();

  constructor(request: ShrinkRequest) {
    this.#request = request;
    this.#smallest = { run: request.run, size: request.trial.size };
  }

  /**
   * Searches for the smallest run with the same failure. Unless `shouldStop` ends the search, the
   * result does not depend on the number or speed of the pool's processes.
   */
  async run(): Promise<ShrinkOutcome> {
    const { exact } = this.#request.trials;
    await (exact === undefined ? this.#shrinkFaults() : this.#shrinkFully(exact));
    return { smallest: this.#smallest, attempts: this.#attempts, isMinimal: !this.#request.shouldStop() };
  }

  async #shrinkFaults(): Promise<void> {
    const { run, suspects = [] } = this.#request;
    this.#skipConfirmation = false;
    await this.#tryCandidates(withSuspects(run, suspects), 2);
    const reductions = [
      () => this.#reduceList((each) => each.plannedEpisodes, withEpisodes, 1),
      () => this.#reduceList(faultStepsOfRun, withFaultSteps),
      () => this.#reduceOnce((each) => withFewerNodes(each, this.#request.trials.minNodes)),
    ];
    await this.#reduceFully(reductions, seedCounts.containers);
  }

  async #shrinkFully(exact: ExactTrials): Promise<void> {
    if (this.#smallest.run.plannedOperations === undefined) {
      await this.#shrinkEpisodes();
    }
    if (await this.#pin(exact)) {
      await this.#reduceFully(this.#pinnedReductions, seedCounts.pinned);
    } else {
      const reduceSteps = () => this.#reduceList(stepsOfRun, withSteps);
      await this.#reduceFully([reduceSteps, ...this.#stepReductions], seedCounts.pinned);
    }
  }

  async #shrinkEpisodes(): Promise<void> {
    const { run, trial } = this.#request;
    // Up to the failure, these runs are exact repetitions too, so they need no other seed.
    const endings = [...new Set([truncateRun(run, trial), run])].flatMap((each): PlannedRun[] => [
      { ...each, ending: { kind: 'cut-off' } },
      ...withHealedEndings(each),
    ]);
    await this.#reduceAndConfirm(() => this.#tryCandidates(endings, 1));
    await this.#reduceAndConfirm(() =>
      this.#tryCandidates(withOneEpisode(this.#smallest.run).slice(0, 1), suspectSeeds),
    );
    await this.#reduceFully(this.#stepReductions, seedCounts.steps);
  }

  readonly #stepReductions: readonly (() => Promise<unknown>)[] = [
    () => this.#reduceList((run) => run.plannedEpisodes, withEpisodes),
    () => this.#reduceOnce((run) => withFewerNodes(run, this.#request.trials.minNodes)),
    () => this.#reduceInOnePass((run) => withChangedStep(run, () => [[]])),
    () => this.#reduceInOnePass((run) => withChangedStep(run, simplerSteps)),
  ];

  readonly #pinnedReductions: readonly (() => Promise<unknown>)[] = [
    () => this.#reduceOnce(withLaterStart),
    // Removing a fault simplifies the run more than removing an operation does.
    () => this.#reduceList(faultsOf, withFaults),
    () => this.#reduceRepeatedly(withSampledOperations),
    () => this.#simplifySettings(),
    () => this.#reduceList(operationsOf, withOperations),
    () => this.#reduceRepeatedly(withLessIdleTime),
    () => this.#reduceOnce(withFewerClients),
    () => this.#reduceOnce(withFewerReads),
  ];

  /** Resolves to whether the smallest run is pinned now. */
  async #pin(exact: ExactTrials): Promise<boolean> {
    const { shouldStop } = this.#request;
    const { run: options } = this.#smallest;
    if (options.plannedOperations === undefined && !shouldStop()) {
      const { run, suspectTimesNs } = await exact.pin(options);
      // A program may be so slow to simulate that there is no time for a blind search.
      const candidates = [...focusedRuns(run, suspectTimesNs), run];
      await this.#reduceAndConfirm(() => this.#tryCandidates(candidates, suspectSeeds));
    }
    return this.#smallest.run.plannedOperations !== undefined;
  }

  /** Applies the reductions in turn, and gives them more seeds when they yield nothing. */
  async #reduceFully(reductions: readonly (() => Promise<unknown>)[], seedCounts: readonly number[]): Promise<void> {
    let level = 0;
    while (level < seedCounts.length && !this.#request.shouldStop()) {
      this.#seeds = seedCounts[level]!;
      const before = this.#smallest;
      for (const reduce of reductions) {
        await this.#reduceAndConfirm(reduce);
      }
      // After any progress, the cheap attempts may succeed again.
      level = this.#smallest === before ? level + 1 : 0;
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
  async #reduceAndConfirm(reduce: () => Promise<unknown>): Promise<void> {
    const before = this.#smallest;
    this.#accepted.length = 0;
    await reduce();
    if (!this.#skipConfirmation || this.#accepted.length === 0) {
      return;
    }

    this.#skipConfirmation = false;
    const last = this.#accepted.at(-1);
    this.#smallest = before;
    for (const { run } of this.#accepted.toReversed()) {
      const trial = await this.#runTrial(run);
      if (isFailing(trial)) {
        this.#smallest = { run, size: trial.size };
        break;
      }
    }

    const isLastConfirmed = this.#smallest.run === last?.run;
    if (isLastConfirmed) {
      this.#skipConfirmation = true;
    } else {
      await reduce();
    }
  }

  /** Switches to the simpler options that the system suggests, as long as the run still fails. */
  async #simplifySettings(): Promise<void> {
    const tuning = this.#request.trials.exact?.tuning;
    for (const changes of tuning?.simplify?.(this.#smallest.run.system.options) ?? []) {
      await this.#reduceOnce((run) => changes.map((change) => withSystemOptions(run, change)));
    }
  }

  /**
   * Truncates a run at the point where its failure becomes visible, provided the shorter run still
   * fails.
   */
  async #truncateAtFailure(run: PlannedRun, failing: FailingTrial): Promise<FailingRun> {
    const truncated = this.#request.trials.exact ? truncateRun(run, failing) : run;
    const trial = truncated === run ? null : await this.#runTrial(truncated);
    return isFailing(trial) ? { run: truncated, size: trial.size } : { run, size: failing.size };
  }

  /** Removes chunks of a list, starting with large chunks and moving on to smaller ones. */
  async #reduceList<T>(
    listOf: (run: PlannedRun) => readonly T[],
    withList: (run: PlannedRun, list: readonly T[]) => PlannedRun,
    minLength = 0,
  ): Promise<void> {
    const length = (): number => listOf(this.#smallest.run).length;
    let chunkSize = length();
    while (chunkSize >= 1) {
      const withoutOneChunk: Reduction = (run) => {
        const list = listOf(run);
        const offsets = Array.from({ length: Math.ceil(list.length / chunkSize) }, (_, index) => index * chunkSize);
        const lists = offsets.map((offset) => list.toSpliced(offset, chunkSize));
        return lists.filter((rest) => rest.length >= minLength).map((rest) => withList(run, rest));
      };
      await this.#reduceRepeatedly(withoutOneChunk);
      // The list may by now be shorter than half a chunk.
      chunkSize = Math.min(Math.floor(chunkSize / 2), length());
    }
  }

  async #reduceOnce(reduction: Reduction): Promise<void> {
    await this.#tryCandidates(reduction(this.#smallest.run));
  }

  /** Applies a reduction for as long as one of its candidates fails. */
  async #reduceRepeatedly(reduction: Reduction): Promise<void> {
    let hasShrunk = true;
    while (hasShrunk && !this.#request.shouldStop()) {
      hasShrunk = await this.#tryCandidates(reduction(this.#smallest.run));
    }
  }

  /**
   * Like `reduceRepeatedly`, but goes on after the candidate that has failed, instead of trying the
   * earlier ones again. That takes a linear number of runs.
   */
  async #reduceInOnePass(reduction: Reduction): Promise<void> {
    let position = 0;
    while (await this.#tryCandidates(reduction(this.#smallest.run).slice(position))) {
      position += this.#acceptedPosition;
    }
  }

  /**
   * The first of `runs` that reproduces the failure becomes the smallest run. Resolves to false if
   * none does. Every run gets its first seed before any gets its second.
   */
  async #tryCandidates(runs: readonly PlannedRun[], seeds = this.#seeds): Promise<boolean> {
    const attemptsBySeed = Array.from({ length: seeds }, (_, offset) =>
      runs.map((run) => ({ run, seed: (run.seed + offset) % 2 ** 32 })),
    );
    const found = await this.#firstFailing(attemptsBySeed.flat());
    if (found === null) {
      return false;
    }

    this.#smallest = await this.#truncateAtFailure(found.run, found.trial);
    this.#acceptedPosition = found.index % runs.length;
    this.#accepted.push(this.#smallest);
    this.#request.onProgress({ size: this.#smallest.size, attempts: this.#attempts });
    return true;
  }

  /**
   * Tries the runs in order and returns the first that reproduces the failure. The result does not
   * depend on the number of processes.
   */
  async #firstFailing(
    candidates: readonly { readonly run: PlannedRun; readonly seed: number }[],
  ): Promise<Reproduction | null> {
    const hashes = new Map<PlannedRun, string>();
    let next = 0;
    // Sparse: a reproduction is stored at the index of its candidate.
    const failing: Reproduction[] = [];

    const runWorker = async (): Promise<void> => {
      while (failing.length === 0 && next < candidates.length && !this.#request.shouldStop()) {
        const index = next++;
        const { run: unseeded, seed } = candidates[index]!;
        const hash = hashes.getOrInsertComputed(unseeded, () => hashOf(unseeded));
        const key = `${hash} ${seed}`;
        if (this.#passedRuns.has(key)) {
          continue;
        }
        const run = { ...unseeded, seed };
        const trial = await this.#runTrial(run);
        if (isFailing(trial) && (await this.#failsAgain(run))) {
          failing[index] = { run, trial, index };
        } else {
          this.#passedRuns.add(key);
        }
      }
    };

    // Candidates start in order and all finish, so the lowest failing index is always the same.
    await Promise.all(Array.from({ length: this.#request.trials.size }, runWorker));
    return failing.find((found) => found !== undefined) ?? null;
  }

  /**
   * Executes one run. Returns null if the run cannot be executed, for example because a fault needs
   * more nodes.
   */
  async #runTrial(run: PlannedRun): Promise<Trial | null> {
    this.#attempts++;
    return this.#request.trials.run(run, this.#skipConfirmation).catch(() => null);
  }

  /** A candidate that seldom fails would be a poor result, and hard to reduce further. */
  async #failsAgain(run: PlannedRun): Promise<boolean> {
    let hasFailed = this.#request.trials.exact !== undefined;
    for (let tries = 0; tries < recurrenceTries && !hasFailed; tries++) {
      hasFailed = isFailing(await this.#runTrial(run));
    }
    return hasFailed;
  }
}

/** Hashes a run's options and steps, ignoring the seed. */
function hashOf(run: RunSpec): string {
  return createHash('sha256')
    .update(JSON.stringify({ ...run, seed: 0 }))
    .digest('base64');
}
