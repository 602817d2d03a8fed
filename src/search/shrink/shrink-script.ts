// Shrinks a run that is given as a script: a fixed list of faults and operations.
//
// 1. Find a starting run that fails and is cheap to simulate, such as the last two seconds with a
//    sixteenth of the operations.
// 2. Apply each reduction in turn: fewer operations, faults, nodes and clients, and less idle time.
//    A candidate that still fails replaces the smallest run. Repeat until none does.

import { simulationCost } from '../../controller/simulation.ts';
import type { FailedScript } from './record-script.ts';
import {
  focusedRuns,
  type ScriptedRun,
  sampleOperations,
  tailOf,
  truncateRun,
  withFewerCalls,
  withFewerClients,
  withFewerNodes,
  withFewerReads,
  withHealedEndings,
  withLessIdleTime,
  withScript,
  withSmallerTargets,
} from './reductions.ts';
import { type FailingTrial, Shrinker } from './shrink.ts';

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
/** The fewest seeds with which a candidate is tried, whatever the budget. */
const minSeeds = 3;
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

function hasFaults({ script }: ScriptedRun): boolean {
  return script.faults.length > 0;
}

export class ScriptShrinker extends Shrinker<ScriptedRun, FailedScript> {
  protected async search(): Promise<void> {
    if (!(await this.#trySuspects())) {
      await this.#findStartingRun();
    }

    this.skipConfirmation = true;
    // If a run has many faults, most are unrelated to its failure. Remove them first, while the
    // load is still heavy enough for the failure to survive a change of timing.
    if ((this.smallest?.run.script.faults.length ?? 0) >= manyFaults) {
      await this.reduceAndConfirm(() => this.#reduceFaults(minimalBudget));
    }

    await this.reduceFully(this.#reductions, stepBudgets);
  }

  readonly #reductions: readonly (() => Promise<void>)[] = [
    () => this.#sampleOperations(),
    // Removing a fault simplifies the run more than removing an operation does.
    () => this.#reduceFaults(4 * this.budget),
    () => this.reduceRepeatedly(withFewerCalls),
    () => this.simplifySettings(),
    () => this.reduceOnce(withFewerNodes),
    () => this.#reduceOperations(),
    () => this.reduceRepeatedly(withLessIdleTime),
    () => this.reduceOnce(withFewerClients),
    () => this.reduceOnce(withFewerReads),
    () => this.reduceRepeatedly(withSmallerTargets),
  ];

  /**
   * Tries runs that consist of little more than the suspect operations (see `suspectTimesNs`). This
   * is done only for ordinary Node.js programs. They can be so slow to simulate that there is time
   * for only a few dozen runs, which is too few for a blind search.
   */
  async #trySuspects(): Promise<boolean> {
    const { plain: run, suspectTimesNs } = this.request;
    if (suspectTimesNs.length === 0 || !this.#isProgram()) {
      return false;
    }
    const candidates = focusedRuns(run, suspectTimesNs);
    for (let round = 0; round < suspectRounds; round++) {
      if (await this.tryCandidates(candidates, { budget: minimalBudget, round })) {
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
    const { run, plain, detectedMs } = this.request;
    const isDetectedEarly = detectedMs <= run.timeLimitMs;
    const runs = [plain, run];

    const cutOffRuns = isDetectedEarly
      ? runs.map((each): ScriptedRun => ({ ...each, ending: { kind: 'cut-off' } }))
      : [];
    const truncated = cutOffRuns.map((candidate) => truncateRun(candidate, detectedMs));
    const healed = withHealedEndings(plain).flatMap((each, index) => [each, withHealedEndings(run)[index]!]);

    // The last candidate is the exact repetition, so other seeds are rarely needed.
    const isReproduced = await this.tryCandidates([...truncated, ...cutOffRuns, ...healed], { budget: minimalBudget });

    if (isReproduced) {
      await this.#tryTails([this.smallest!.run], initialBudgets.slice(0, 1));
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
          await this.tryCandidates(candidates, { budget, round });
        }
        if (this.shouldStop() || this.#smallestCost() <= targetSimulationCost) {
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
    const hasLostFaults = hasFaults(this.request.run) && !hasFaults(candidate);
    return !hasLostFaults && simulationCost(candidate) <= this.#smallestCost() / 4;
  }

  #smallestCost(): number {
    return this.smallest === null ? Number.POSITIVE_INFINITY : simulationCost(this.smallest.run);
  }

  async #reduceFaults(budget: number): Promise<void> {
    await this.reduceList(
      (run) => run.script.faults,
      (run, faults) => withScript(run, { faults }),
      budget,
    );
  }

  async #reduceOperations(): Promise<void> {
    await this.reduceList(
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
      const candidates = this.candidates((run) =>
        [0, 1 / 16, 1 / 8, 1 / 4, 1 / 2].map((fraction) => sampleOperations(run, fraction)),
      );
      if (!this.smallest?.run.script.operations.length || !(await this.tryCandidates(candidates))) {
        return;
      }
    }
  }

  protected seedCount(runs: readonly ScriptedRun[], budget: number): number {
    const costFactor = this.#isProgram() ? programCostFactor : 1;
    const cost = costFactor * runs.reduce((sum, run) => sum + simulationCost(run), 0);
    return Math.max(minSeeds, Math.floor(budget / cost));
  }

  protected truncate(run: ScriptedRun, { detectedMs }: FailingTrial): ScriptedRun {
    return truncateRun(run, detectedMs);
  }

  /** Whether the system is an ordinary Node.js program, which is expensive to simulate. */
  #isProgram(): boolean {
    return this.request.pool.code.system.definition.program !== undefined;
  }
}
