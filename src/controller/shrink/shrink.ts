import { createHash } from 'node:crypto';
import { present } from '../../base/assert.ts';
import { getOrCreate } from '../../base/multimap.ts';
import type { Ending } from '../script.ts';
import { simulationCost } from '../simulation.ts';
import { type PoolCode, SimulationPool } from '../simulation-pool.ts';
import {
  gapsOf,
  lastOf,
  runUpTo,
  type ScriptedRun,
  thinned,
  withChange,
  withClients,
  withNodes,
  without,
  withoutTime,
  withSmallerTargets,
  withSystemOptions,
} from './smaller.ts';
import type { Size, Trial, TrialTask } from './trial.ts';

export interface ShrinkRequest {
  readonly run: ScriptedRun;
  /**
   * The same run, without the script entries where a client asked the workload for an operation and got none. Asking can change the workload's state,
   * so this run may behave differently.
   */
  readonly withoutEmptyCalls: ScriptedRun;
  /** The time at which the failure became visible, in milliseconds since the start of the run. */
  readonly seenMs: number;
  /** The failure that smaller runs must reproduce, as returned by `failureName`. */
  readonly failure: string;
  readonly code: PoolCode;
  readonly isOver: () => boolean;
  readonly progress: (now: ShrinkProgress) => void;
  /** The number of processes. Defaults to one per CPU. */
  readonly threads?: number;
}

export interface ShrinkProgress {
  readonly size: Size;
  readonly tried: number;
}

export interface Shrunk {
  /** The smallest failing run found, or null if the failure was never reproduced. */
  readonly smallest: Found | null;
  readonly tried: number;
  /** Whether the search ran to completion, leaving no smaller run to try. */
  readonly isMinimal: boolean;
}

/**
 * Searches for a small run with the same failure, using delta debugging (Zeller and Hildebrandt, 2002). Removes faults, operations, nodes, clients
 * and time for as long as the failure still reproduces. Unless `isOver` stops the search, the result does not depend on the number or speed of the
 * threads.
 */
export async function shrinkScript(request: ShrinkRequest): Promise<Shrunk> {
  const search = new Search(request);
  try {
    return await search.run();
  } finally {
    await search.end();
  }
}

interface Found {
  readonly run: ScriptedRun;
  readonly size: Size;
}

type Failing = Trial & { readonly seenMs: number };

function isFailing(trial: Trial | null): trial is Failing {
  return trial !== null && trial.seenMs !== null;
}

/**
 * CPU budgets for one attempt to make the run smaller, in `simulationCost` units. A smaller run can miss the failure by chance, so it is tried with
 * several seeds, and a larger budget pays for more seeds. The search moves to the next budget when the current one yields nothing smaller.
 */
const effortsPerStep = [100, 500, 2500];
/**
 * CPU budgets for the rounds of the first phase, which looks for a short run that still fails, in `simulationCost` units. Each round tries candidates
 * from smallest to largest. The first budget is low, so that little time is spent on small candidates before the large ones get their turn.
 */
const effortsAtFirst = [40, 120, 360, 1080];
/**
 * The first phase of shrinking looks for a short run that still fails. It stops once it finds one whose `simulationCost` is at most this value.
 * Step-by-step removal then starts from that run.
 */
const smallCost = 10;
/** The cost of simulating ordinary Node.js programs, relative to nodes written for the simulator. */
const costOfPrograms = 10;
const fewestSeeds = 3;
const mostSeeds = 200;
const mostClientsTried = 4;
const shortestGapMs = 50;

function operationsOf(found: Found | null): number {
  return found?.run.script.operations.length ?? 0;
}

function hasFaults({ script }: ScriptedRun): boolean {
  return script.faults.length > 0;
}

class Search {
  readonly #request: ShrinkRequest;
  readonly #pool: SimulationPool<TrialTask, Trial>;
  #found: Found | null = null;
  /** The smaller runs found by the current reduction, in order of discovery. */
  readonly #adopted: Found[] = [];
  #isHasty = false;
  #tried = 0;
  /**
   * The CPU budget for the next attempt to make the run smaller, in `simulationCost` units. It determines how many seeds each candidate is tried
   * with.
   */
  #effort = 0;
  /** Runs that did not reproduce the failure, keyed by hash and seed. They are not retried. */
  readonly #notFailing = new Set<string>();

  constructor(request: ShrinkRequest) {
    this.#request = request;
    this.#pool = new SimulationPool(new URL('./trial.js', import.meta.url), request.code, request.threads);
  }

  async run(): Promise<Shrunk> {
    await this.#begin();
    this.#isHasty = true;
    for (let place = 0; place < effortsPerStep.length && !this.#isOver(); ) {
      this.#effort = present(effortsPerStep[place], 'there are so many efforts');
      const before = this.#found;
      for (const reduce of this.#reductions) await this.#reduceAndConfirm(reduce);
      place = this.#found === before ? place + 1 : 0;
    }
    return { smallest: this.#found, tried: this.#tried, isMinimal: !this.#isOver() };
  }

  end(): Promise<void> {
    return this.#pool.end();
  }

  readonly #reductions: readonly (() => Promise<void>)[] = [
    () => this.#thinOperations(),
    () => this.#reduceFaults(),
    () => this.#simplifySettings(),
    () => this.#reduceNodes(),
    () => this.#reduceOperations(),
    () => this.#reduceTime(),
    () => this.#reduceClients(),
    () => this.#reduceReads(),
    () => this.#reduceTargets(),
  ];

  /**
   * Calls `reduce` to make the failing run smaller, then confirms that the result really fails.
   *
   * When the failure is that the cluster never recovers or converges, candidates are tried with a short timeout to save time. A slow cluster can then
   * look like a failure, so the result is rerun with the full timeout. If the cluster then recovers, this function goes back to the smallest
   * candidate that fails with the full timeout, and calls `reduce` again with only that timeout.
   */
  async #reduceAndConfirm(reduce: () => Promise<void>): Promise<void> {
    const before = this.#found;
    this.#adopted.length = 0;
    await reduce();
    if (!this.#isHasty || this.#adopted.length === 0) return;
    this.#isHasty = false;
    const last = this.#adopted.at(-1);
    this.#found = before;
    for (const { run } of this.#adopted.toReversed()) {
      const trial = await this.#try(run);
      if (!isFailing(trial)) continue;
      this.#found = { run, size: trial.size };
      break;
    }
    if (this.#found?.run === last?.run) this.#isHasty = true;
    else await reduce();
  }

  /**
   * Finds a cheap failing run from which to start shrinking.
   * 1. Tries the whole run, with its ending shortened if possible, for example by skipping recovery or the final reads.
   * 2. Tries only the last few seconds with a fraction of the operations, because such runs are cheap enough to repeat many times. Moves on to longer
   *    runs and larger fractions.
   * 3. If step 1 did not reproduce the failure, repeats step 2 with more seeds in each round.
   */
  async #begin(): Promise<void> {
    const { run, withoutEmptyCalls, seenMs } = this.#request;
    const isSeenEarly = seenMs <= run.timeLimitMs;
    const hasEmptyCalls = withoutEmptyCalls.script.operations.length < run.script.operations.length;
    const runs = hasEmptyCalls ? [withoutEmptyCalls, run] : [run];
    const endingWith = (ending: Ending): readonly ScriptedRun[] => runs.map((each) => withChange(each, { ending }));
    const cutOff = isSeenEarly ? endingWith({ kind: 'cut-off' }) : [];
    const ended = cutOff.map((each) => runUpTo(each, seenMs));
    const healed = [...endingWith({ kind: 'recovery' }), ...endingWith({ kind: 'reads', only: null }), ...runs];
    // Try the shortest ending first, then those that include recovery or the final reads. Some anomalies appear only with a longer ending. For
    // example, a write counts as lost only if no later read returns it.
    const isSame = (await this.#adopt(ended, 0)) || (await this.#adopt(cutOff, 0)) || (await this.#adopt(healed, 0));
    const whole = isSame ? this.#smaller((found) => [found]) : isSeenEarly ? ended : healed;
    const mostCost = (): number =>
      this.#found === null ? Number.POSITIVE_INFINITY : simulationCost(this.#found.run) / 4;
    for (const [round, effort] of (isSame ? effortsAtFirst.slice(0, 1) : effortsAtFirst).entries()) {
      for (const share of [1 / 64, 1 / 16, 1 / 4, 1]) {
        for (const durationMs of [2000, 6000, Number.POSITIVE_INFINITY]) {
          const tries = whole.map((each) => thinned(lastOf(each, durationMs), share));
          // Skip candidates that cost more than a quarter of the best run so far. Also skip those that have lost all their faults, because almost
          // every failure requires a fault. Removing faults is tried later.
          const affordable = tries.filter(
            (each) => simulationCost(each) <= mostCost() && (hasFaults(each) || !hasFaults(run)),
          );
          if (affordable.length > 0) await this.#adopt(affordable, effort, round);
          if (this.#isOver() || (this.#found !== null && simulationCost(this.#found.run) <= smallCost)) return;
        }
      }
    }
  }

  async #reduceFaults(): Promise<void> {
    await this.#reduceList(
      (run) => run.script.faults,
      (run, faults) => withChange(run, { faults }),
      // Spend four times the effort on faults, because removing a fault simplifies the run more than removing an operation does.
      4 * this.#effort,
    );
  }

  async #reduceTargets(): Promise<void> {
    while (!this.#isOver() && (await this.#adopt(this.#smaller(withSmallerTargets))));
  }

  async #reduceOperations(): Promise<void> {
    await this.#reduceList(
      (run) => run.script.operations,
      (run, operations) => withChange(run, { operations }),
    );
  }

  /** Removes a large fraction of the operations, evenly across the run. Most failures need some load but do not depend on specific operations. */
  async #thinOperations(): Promise<void> {
    for (;;) {
      const tries = this.#smaller((run) => [0, 1 / 16, 1 / 8, 1 / 4, 1 / 2].map((share) => thinned(run, share)));
      if (operationsOf(this.#found) === 0 || !(await this.#adopt(tries))) return;
    }
  }

  /** Switches to the simpler options that the system suggests, as long as the run still fails. */
  async #simplifySettings(): Promise<void> {
    if (this.#found === null) return;
    const { tuning } = this.#request.code.system.definition;
    for (const changes of tuning?.simplify?.(this.#found.run.system.options) ?? []) {
      await this.#adopt(this.#smaller((run) => changes.map((change) => withSystemOptions(run, change))));
    }
  }

  async #reduceNodes(): Promise<void> {
    await this.#adopt(
      this.#smaller((run) => {
        const { nodes } = run;
        const counts = nodes.slice(1).map((_, place) => place + 1);
        const around = [...nodes, ...nodes];
        return counts.flatMap((count) => nodes.map((_, from) => withNodes(run, around.slice(from, from + count))));
      }),
    );
  }

  async #reduceClients(): Promise<void> {
    await this.#adopt(
      this.#smaller((run) => {
        const used = Math.max(1, new Set(run.script.operations.map(({ client }) => client)).size);
        const counts = Array.from({ length: Math.min(used, mostClientsTried) }, (_, place) => place + 1);
        return [...counts, used].filter((count) => count < run.concurrency).map((count) => withClients(run, count));
      }),
    );
  }

  /** Removes or shortens idle periods. Some idle time must remain, for example to allow for an election. */
  async #reduceTime(): Promise<void> {
    const tries = (): readonly ScriptedRun[] =>
      this.#smaller((run) => {
        const gaps = gapsOf(run).filter(({ fromMs, toMs }) => toMs - fromMs > shortestGapMs);
        return [1, 1 / 2, 1 / 4].flatMap((share) =>
          gaps.map(({ fromMs, toMs }) => withoutTime(run, fromMs, fromMs + share * (toMs - fromMs))),
        );
      });
    while (!this.#isOver() && (await this.#adopt(tries())));
  }

  async #reduceReads(): Promise<void> {
    await this.#adopt(
      this.#smaller((run) => {
        const { ending } = run.script;
        if (ending.kind === 'cut-off') return [];
        const choices = [[], ...Array.from({ length: 20 }, (_, place) => [place])];
        const fewer = ending.kind === 'reads' && (ending.only?.length ?? 2) > 1 ? choices : [];
        return fewer.map((only) => withChange(run, { ending: { kind: 'reads', only } }));
      }),
    );
  }

  /** Truncates a run at the point where its failure becomes visible, provided the shorter run still fails. */
  async #upToFailure(run: ScriptedRun, { seenMs, size }: Failing): Promise<Found> {
    const ended = runUpTo(run, seenMs);
    const trial = ended === run ? null : await this.#try(ended);
    return isFailing(trial) ? { run: ended, size: trial.size } : { run, size };
  }

  /** Removes chunks of a list, starting with large chunks and moving on to smaller ones. */
  async #reduceList<T>(
    listOf: (run: ScriptedRun) => readonly T[],
    withList: (run: ScriptedRun, list: readonly T[]) => ScriptedRun,
    effort = this.#effort,
  ): Promise<void> {
    const length = (): number => (this.#found === null ? 0 : listOf(this.#found.run).length);
    for (let part = length(); part >= 1; part = Math.min(Math.floor(part / 2), length())) {
      for (let isFound = true; isFound && !this.#isOver(); ) {
        isFound = await this.#adopt(
          this.#smaller((run) => {
            const list = listOf(run);
            const places = Array.from({ length: Math.ceil(list.length / part) }, (_, place) => place * part);
            return places.map((at) => withList(run, without(list, at, part)));
          }),
          effort,
        );
      }
    }
  }

  #smaller(of: (run: ScriptedRun) => readonly ScriptedRun[]): readonly ScriptedRun[] {
    return this.#found === null ? [] : of(this.#found.run);
  }

  /**
   * Tries each of `runs` with as many seeds as the `effort` budget allows. The first that reproduces the failure becomes the smallest run found so
   * far. Resolves to false if none does.
   */
  async #adopt(runs: readonly ScriptedRun[], effort = this.#effort, round = 0): Promise<boolean> {
    const unit = this.#request.code.system.definition.program === undefined ? 1 : costOfPrograms;
    const cost = unit * runs.reduce((sum, run) => sum + simulationCost(run), 0);
    const seeds = Math.max(fewestSeeds, Math.min(mostSeeds, Math.floor(effort / cost)));
    const found = await this.#firstFailing(
      Array.from({ length: seeds }, (_, more) =>
        runs.map((run) => ({ run, seed: (run.seed + round * mostSeeds + more) % 2 ** 32 })),
      ).flat(),
    );
    if (found === null) return false;
    this.#found = await this.#upToFailure(found.run, found.trial);
    this.#adopted.push(this.#found);
    this.#request.progress({ size: this.#found.size, tried: this.#tried });
    return true;
  }

  /** Tries the runs in order and returns the first that reproduces the failure. The result does not depend on the number of processes. */
  async #firstFailing(
    tries: readonly { readonly run: ScriptedRun; readonly seed: number }[],
  ): Promise<{ readonly run: ScriptedRun; readonly trial: Failing } | null> {
    const hashes = new Map<ScriptedRun, string>();
    let next = 0;
    const failing: { readonly run: ScriptedRun; readonly trial: Failing }[] = [];
    const one = async (): Promise<void> => {
      while (failing.length === 0 && next < tries.length && !this.#isOver()) {
        const place = next++;
        const { run: unseeded, seed } = present(tries[place], 'there are so many runs');
        const name = `${getOrCreate(hashes, unseeded, () => hashOf(unseeded))} ${seed}`;
        if (this.#notFailing.has(name)) continue;
        const run = { ...unseeded, seed };
        const trial = await this.#try(run);
        if (isFailing(trial)) failing[place] = { run, trial };
        else this.#notFailing.add(name);
      }
    };
    await Promise.all(Array.from({ length: this.#pool.count }, one));
    return failing.find((found) => found !== undefined) ?? null;
  }

  /** Executes one run. Returns null if the run cannot be executed, for example because a fault needs more nodes. */
  async #try(run: ScriptedRun): Promise<Trial | null> {
    const { failure } = this.#request;
    this.#tried++;
    return this.#pool.run({ options: run, failure, isHasty: this.#isHasty }, run.timeLimitMs).catch(() => null);
  }

  #isOver(): boolean {
    return this.#request.isOver();
  }
}

/** Hashes a run's options and script, ignoring the seed. */
function hashOf(run: ScriptedRun): string {
  return createHash('sha256')
    .update(JSON.stringify({ ...run, seed: 0 }))
    .digest('base64');
}
