// Searches for a small run with the same failure, by delta debugging (Zeller and Hildebrandt,
// 2002). The run is given as a script: a fixed list of faults and operations, and an ending that
// says which phases follow them.
//
// 1. Find a starting run that fails and is cheap to simulate, such as the last two seconds with a
//    sixteenth of the operations.
// 2. Apply each reduction in turn: fewer operations, faults, nodes and clients, and less idle time.
//    A candidate that still fails replaces the smallest run. Repeat until none does.
//
// Any change shifts the timing of all later events, so a candidate may miss the failure by chance.
// Each candidate is therefore tried with several seeds, and cheap candidates get more seeds.

import { createHash } from 'node:crypto';
import { getOrCreate } from '../../base/multimap.ts';
import type { ScriptEnding } from '../../controller/script.ts';
import { simulationCost } from '../../controller/simulation.ts';
import type { RunSize } from '../../controller/store/shrink-record.ts';
import type { SimulationPool } from '../pool.ts';
import {
  focusedRuns,
  type ScriptedRun,
  sampleOperations,
  tailOf,
  truncateRun,
  withFewerClients,
  withFewerNodes,
  withFewerReads,
  withLessIdleTime,
  withScript,
  withSmallerTargets,
  withSystemOptions,
} from './reductions.ts';
import { runTrialIn, type TargetFailure, type Trial } from './trial.ts';

export interface ShrinkRequest {
  readonly run: ScriptedRun;
  /**
   * The same run, without the script entries where a client polled the workload for an operation
   * and got none. Polling can change the workload's state, so this run may behave differently.
   */
  readonly withoutEmptyCalls: ScriptedRun;
  /** The time at which the failure became visible, in milliseconds since the start of the run. */
  readonly detectedMs: number;
  /** The failure that smaller runs must reproduce. */
  readonly failure: TargetFailure;
  /**
   * When the suspects were invoked, in nanoseconds. The suspects are the operations that sent a
   * value that the failure's description mentions.
   */
  readonly suspectTimesNs?: readonly number[];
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
  readonly smallest: FailingRun | null;
  readonly attempts: number;
  /** Whether the search ran to completion, leaving no smaller run to try. */
  readonly isMinimal: boolean;
}

/**
 * Searches for the smallest run with the same failure. Unless `shouldStop` ends the search, the
 * result does not depend on the number or speed of the pool's processes.
 */
export function shrinkScript(request: ShrinkRequest): Promise<ShrinkOutcome> {
  return new Shrinker(request).run();
}

interface FailingRun {
  readonly run: ScriptedRun;
  readonly size: RunSize;
}

/** Returns smaller variants of a run, in the order in which they are tried. */
type Reduction = (run: ScriptedRun) => readonly ScriptedRun[];

type FailingTrial = Trial & { readonly detectedMs: number };

/** A candidate with the seed under which it failed. */
interface Reproduction {
  readonly run: ScriptedRun;
  readonly trial: FailingTrial;
}

function isFailing(trial: Trial | null): trial is FailingTrial {
  return trial !== null && trial.detectedMs !== null;
}

/**
 * CPU budgets for one attempt to make the run smaller, in `simulationCost` units. A smaller run can
 * miss the failure by chance, so it is tried with several seeds, and a larger budget pays for more
 * seeds. The search moves to the next budget when the current one yields nothing smaller.
 */
const stepBudgets = [100, 500, 2500];
/**
 * CPU budgets for the rounds of the first phase, which looks for a short run that still fails, in
 * `simulationCost` units. Each round tries candidates from smallest to largest. The first budget is
 * low, so that little time is spent on small candidates before the large ones get their turn.
 */
const initialBudgets = [40, 120, 360, 1080];
/**
 * The first phase of shrinking looks for a short run that still fails. It stops once it finds one
 * whose `simulationCost` is at most this value. Step-by-step removal then starts from that run.
 */
const targetSimulationCost = 10;
/**
 * The cost of simulating ordinary Node.js programs, relative to nodes written for the simulator.
 */
const programCostFactor = 10;
/** The bounds on the number of seeds with which a candidate is tried, whatever the budget. */
const minSeeds = 3;
const maxSeeds = 200;
/** A budget that pays for nothing, so that each candidate gets only `minSeeds`. */
const minimalBudget = 0;
/** With this many faults, shrinking begins with a quick pass over them. */
const manyFaults = 8;
/**
 * How many rounds `#trySuspects` makes, each with `minSeeds` new seeds. One round is too few,
 * because faults may be random: a fault that drops a fifth of the responses spares the suspect
 * operations under most seeds.
 */
const suspectRounds = 3;

/**
 * The parts of a run to try as the starting run: a fraction of the operations in its last seconds.
 */
const tailSamples = [1 / 64, 1 / 16, 1 / 4, 1].flatMap((fraction) =>
  [2000, 6000, Number.POSITIVE_INFINITY].map((durationMs) => ({ fraction, durationMs })),
);

function countOperations(found: FailingRun | null): number {
  return found?.run.script.operations.length ?? 0;
}

function hasFaults({ script }: ScriptedRun): boolean {
  return script.faults.length > 0;
}

class Shrinker {
  readonly #request: ShrinkRequest;
  #smallest: FailingRun | null = null;
  /** The smaller runs found by the current reduction, in order of discovery. */
  readonly #accepted: FailingRun[] = [];
  /**
   * Whether a trial may report a stuck cluster after a short timeout, without confirming that with
   * the full timeout. See `#reduceAndConfirm`.
   */
  #skipConfirmation = false;
  #attempts = 0;
  /**
   * The CPU budget for the next attempt to make the run smaller, in `simulationCost` units. It
   * determines how many seeds each candidate is tried with.
   */
  #budget = 0;
  /** Runs that did not reproduce the failure, keyed by hash and seed. They are not retried. */
  readonly #passedRuns = new Set<string>();

  constructor(request: ShrinkRequest) {
    this.#request = request;
  }

  async run(): Promise<ShrinkOutcome> {
    if (!(await this.#trySuspects())) {
      await this.#findStartingRun();
    }

    this.#skipConfirmation = true;
    // If a run has many faults, most are unrelated to its failure. Remove them first, while the
    // load is still heavy enough for the failure to survive a change of timing.
    if ((this.#smallest?.run.script.faults.length ?? 0) >= manyFaults) {
      await this.#reduceAndConfirm(() => this.#reduceFaults(minimalBudget));
    }

    let level = 0;
    while (level < stepBudgets.length && !this.#shouldStop()) {
      this.#budget = stepBudgets[level]!;
      const before = this.#smallest;
      for (const reduce of this.#reductions) {
        await this.#reduceAndConfirm(reduce);
      }
      // After any progress, the cheap attempts may succeed again.
      level = this.#smallest === before ? level + 1 : 0;
    }
    return { smallest: this.#smallest, attempts: this.#attempts, isMinimal: !this.#shouldStop() };
  }

  readonly #reductions: readonly (() => Promise<void>)[] = [
    () => this.#sampleOperations(),
    // Removing a fault simplifies the run more than removing an operation does.
    () => this.#reduceFaults(4 * this.#budget),
    () => this.#simplifySettings(),
    () => this.#reduceOnce(withFewerNodes),
    () => this.#reduceOperations(),
    () => this.#reduceRepeatedly(withLessIdleTime),
    () => this.#reduceOnce(withFewerClients),
    () => this.#reduceOnce(withFewerReads),
    () => this.#reduceRepeatedly(withSmallerTargets),
  ];

  /**
   * Calls `reduce` to make the failing run smaller, then confirms that the result really fails.
   *
   * When the failure is that the cluster never recovers or converges, candidates are tried with a
   * short timeout to save time. A slow cluster can then look like a failure, so the result is rerun
   * with the full timeout. If the cluster then recovers, this function goes back to the smallest
   * candidate that fails with the full timeout, and calls `reduce` again with only that timeout.
   */
  async #reduceAndConfirm(reduce: () => Promise<void>): Promise<void> {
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

    const isLastConfirmed = this.#smallest?.run === last?.run;
    if (isLastConfirmed) {
      this.#skipConfirmation = true;
    } else {
      await reduce();
    }
  }

  /**
   * Tries runs that consist of little more than the suspect operations (see `suspectTimesNs`). This
   * is done only for ordinary Node.js programs. They can be so slow to simulate that there is time
   * for only a few dozen runs, which is too few for a blind search.
   */
  async #trySuspects(): Promise<boolean> {
    const { withoutEmptyCalls: run, suspectTimesNs = [] } = this.#request;
    if (suspectTimesNs.length === 0 || !this.#isProgram()) {
      return false;
    }
    const candidates = focusedRuns(run, suspectTimesNs);
    for (let round = 0; round < suspectRounds; round++) {
      if (await this.#tryCandidates(candidates, { budget: minimalBudget, round })) {
        return true;
      }
    }
    return false;
  }

  /**
   * Finds a cheap failing run from which to start shrinking.
   * 1. Tries the whole run, with its ending shortened if possible, for example by skipping recovery
   *    or the final reads.
   * 2. Tries only the last few seconds with a fraction of the operations, because such runs are
   *    cheap enough to repeat many times. Moves on to longer runs and larger fractions.
   * 3. If step 1 did not reproduce the failure, repeats step 2 with more seeds in each round.
   */
  async #findStartingRun(): Promise<void> {
    const { run, withoutEmptyCalls, detectedMs } = this.#request;
    const isDetectedEarly = detectedMs <= run.timeLimitMs;
    const hasEmptyCalls = withoutEmptyCalls.script.operations.length < run.script.operations.length;
    const runs = hasEmptyCalls ? [withoutEmptyCalls, run] : [run];

    // The endings, from shortest to longest: `cut-off` stops at the time limit without healing,
    // `recovery` stops once the cluster has recovered, `reads` stops after the final reads, and
    // `without-closing` omits only the closing phase.
    const endingWith = (ending: ScriptEnding): readonly ScriptedRun[] =>
      runs.map((candidate) => withScript(candidate, { ending }));
    const cutOffRuns = isDetectedEarly ? endingWith({ kind: 'cut-off' }) : [];
    const truncated = cutOffRuns.map((candidate) => truncateRun(candidate, detectedMs));
    const healed = [...endingWith({ kind: 'recovery' }), ...endingWith({ kind: 'reads', readIndexes: null })];
    for (const longer of [endingWith({ kind: 'without-closing' }), runs]) {
      if (run.finalRestart === 'all') {
        healed.push(...longer.map((each) => ({ ...each, finalRestart: 'none' as const })));
      }
      healed.push(...longer);
    }

    // Try the shortest ending first, then those that include recovery or the final reads. Some
    // anomalies appear only with a longer ending. For example, a write counts as lost only if no
    // later read returns it.
    const isReproduced =
      (await this.#tryCandidates(truncated, { budget: minimalBudget })) ||
      (await this.#tryCandidates(cutOffRuns, { budget: minimalBudget })) ||
      (await this.#tryCandidates(healed, { budget: minimalBudget }));

    if (isReproduced) {
      await this.#tryTails([this.#smallest!.run], initialBudgets.slice(0, 1));
    } else {
      await this.#tryTails(isDetectedEarly ? truncated : healed, initialBudgets);
    }
  }

  /** Tries ever larger parts of `runs`, in one round for each budget, until a cheap one fails. */
  async #tryTails(runs: readonly ScriptedRun[], budgets: readonly number[]): Promise<void> {
    for (const [round, budget] of budgets.entries()) {
      for (const { fraction, durationMs } of tailSamples) {
        const candidates = runs
          .map((run) => sampleOperations(tailOf(run, durationMs), fraction))
          .filter((candidate) => this.#isPromisingStart(candidate));
        if (candidates.length > 0) {
          await this.#tryCandidates(candidates, { budget, round });
        }
        if (this.#shouldStop() || this.#smallestCost() <= targetSimulationCost) {
          return;
        }
      }
    }
  }

  /**
   * A starting run must be much cheaper than the best so far. It must also keep a fault, because
   * almost every failure requires one. Removing faults is tried later.
   */
  #isPromisingStart(candidate: ScriptedRun): boolean {
    const hasLostFaults = hasFaults(this.#request.run) && !hasFaults(candidate);
    return !hasLostFaults && simulationCost(candidate) <= this.#smallestCost() / 4;
  }

  #smallestCost(): number {
    return this.#smallest === null ? Number.POSITIVE_INFINITY : simulationCost(this.#smallest.run);
  }

  async #reduceFaults(budget: number): Promise<void> {
    await this.#reduceList(
      (run) => run.script.faults,
      (run, faults) => withScript(run, { faults }),
      budget,
    );
  }

  async #reduceOperations(): Promise<void> {
    await this.#reduceList(
      (run) => run.script.operations,
      (run, operations) => withScript(run, { operations }),
    );
  }

  /**
   * Removes a large fraction of the operations, evenly across the run. Most failures need some load
   * but do not depend on specific operations.
   */
  async #sampleOperations(): Promise<void> {
    for (;;) {
      const candidates = this.#candidates((run) =>
        [0, 1 / 16, 1 / 8, 1 / 4, 1 / 2].map((fraction) => sampleOperations(run, fraction)),
      );
      if (countOperations(this.#smallest) === 0 || !(await this.#tryCandidates(candidates))) {
        return;
      }
    }
  }

  /** Switches to the simpler options that the system suggests, as long as the run still fails. */
  async #simplifySettings(): Promise<void> {
    if (this.#smallest === null) {
      return;
    }
    const { tuning } = this.#request.pool.code.system.definition;
    for (const changes of tuning?.simplify?.(this.#smallest.run.system.options) ?? []) {
      await this.#reduceOnce((run) => changes.map((change) => withSystemOptions(run, change)));
    }
  }

  /**
   * Truncates a run at the point where its failure becomes visible, provided the shorter run still
   * fails.
   */
  async #truncateAtFailure(run: ScriptedRun, { detectedMs, size }: FailingTrial): Promise<FailingRun> {
    const truncated = truncateRun(run, detectedMs);
    const trial = truncated === run ? null : await this.#runTrial(truncated);
    return isFailing(trial) ? { run: truncated, size: trial.size } : { run, size };
  }

  /** Removes chunks of a list, starting with large chunks and moving on to smaller ones. */
  async #reduceList<T>(
    listOf: (run: ScriptedRun) => readonly T[],
    withList: (run: ScriptedRun, list: readonly T[]) => ScriptedRun,
    budget = this.#budget,
  ): Promise<void> {
    const length = (): number => (this.#smallest === null ? 0 : listOf(this.#smallest.run).length);
    let chunkSize = length();
    while (chunkSize >= 1) {
      const withoutOneChunk: Reduction = (run) => {
        const list = listOf(run);
        const offsets = Array.from({ length: Math.ceil(list.length / chunkSize) }, (_, index) => index * chunkSize);
        return offsets.map((offset) => withList(run, list.toSpliced(offset, chunkSize)));
      };
      await this.#reduceRepeatedly(withoutOneChunk, budget);
      // The list may by now be shorter than half a chunk.
      chunkSize = Math.min(Math.floor(chunkSize / 2), length());
    }
  }

  async #reduceOnce(reduction: Reduction): Promise<void> {
    await this.#tryCandidates(this.#candidates(reduction));
  }

  /** Applies a reduction for as long as one of its candidates fails. */
  async #reduceRepeatedly(reduction: Reduction, budget = this.#budget): Promise<void> {
    let hasShrunk = true;
    while (hasShrunk && !this.#shouldStop()) {
      hasShrunk = await this.#tryCandidates(this.#candidates(reduction), { budget });
    }
  }

  #candidates(reduction: Reduction): readonly ScriptedRun[] {
    return this.#smallest === null ? [] : reduction(this.#smallest.run);
  }

  /**
   * Tries each of `runs` with as many seeds as the CPU `budget` allows. The first that reproduces
   * the failure becomes the smallest run found so far. Resolves to false if none does.
   */
  async #tryCandidates(runs: readonly ScriptedRun[], { budget = this.#budget, round = 0 } = {}): Promise<boolean> {
    const costFactor = this.#isProgram() ? programCostFactor : 1;
    const cost = costFactor * runs.reduce((sum, run) => sum + simulationCost(run), 0);
    const seeds = Math.max(minSeeds, Math.min(maxSeeds, Math.floor(budget / cost)));

    // Every run gets its first seed before any gets its second. Each round has seeds of its own.
    const attemptsBySeed = Array.from({ length: seeds }, (_, offset) =>
      runs.map((run) => ({ run, seed: (run.seed + round * maxSeeds + offset) % 2 ** 32 })),
    );
    const found = await this.#firstFailing(attemptsBySeed.flat());
    if (found === null) {
      return false;
    }

    this.#smallest = await this.#truncateAtFailure(found.run, found.trial);
    this.#accepted.push(this.#smallest);
    this.#request.onProgress({ size: this.#smallest.size, attempts: this.#attempts });
    return true;
  }

  /**
   * Tries the runs in order and returns the first that reproduces the failure. The result does not
   * depend on the number of processes.
   */
  async #firstFailing(
    candidates: readonly { readonly run: ScriptedRun; readonly seed: number }[],
  ): Promise<Reproduction | null> {
    const hashes = new Map<ScriptedRun, string>();
    let next = 0;
    // Sparse: a reproduction is stored at the index of its candidate.
    const failing: Reproduction[] = [];

    const runWorker = async (): Promise<void> => {
      while (failing.length === 0 && next < candidates.length && !this.#shouldStop()) {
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
          failing[index] = { run, trial };
        } else {
          this.#passedRuns.add(key);
        }
      }
    };

    // Candidates start in order and all finish, so the lowest failing index is always the same.
    await Promise.all(Array.from({ length: this.#request.pool.size }, runWorker));
    return failing.find((found) => found !== undefined) ?? null;
  }

  /**
   * Executes one run. Returns null if the run cannot be executed, for example because a fault needs
   * more nodes.
   */
  async #runTrial(run: ScriptedRun): Promise<Trial | null> {
    const { failure, pool } = this.#request;
    this.#attempts++;
    return runTrialIn(pool, { options: run, failure, skipConfirmation: this.#skipConfirmation }).catch(() => null);
  }

  /** Whether the system is an ordinary Node.js program, which is expensive to simulate. */
  #isProgram(): boolean {
    return this.#request.pool.code.system.definition.program !== undefined;
  }

  #shouldStop(): boolean {
    return this.#request.shouldStop();
  }
}

/** Hashes a run's options and script, ignoring the seed. */
function hashOf(run: ScriptedRun): string {
  return createHash('sha256')
    .update(JSON.stringify({ ...run, seed: 0 }))
    .digest('base64');
}
