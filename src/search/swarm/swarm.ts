// A swarm simulates many runs with consecutive seeds, each with random options (draw.ts).
//
// The runs execute in waves. The options of a whole wave are drawn before it starts, guided by the
// states that earlier waves have reached (coverage-guide.ts). So they depend neither on the number
// of processes nor on the order in which runs finish.

import { AbortedError, asChaosError, UsageError } from '../../base/errors.ts';
import type { Interrupt } from '../../base/interrupt.ts';
import { simulationCost } from '../../controller/simulation.ts';
import type { RunRequest } from '../../controller/spec/resolve.ts';
import type { RunSpec } from '../../controller/spec/run-spec.ts';
import { dependenciesOf } from '../../system/definition.ts';
import type { SimulationPool } from '../pool.ts';
import { CoverageGuide, type OptionSeeds } from './coverage-guide.ts';
import { drawSpec } from './draw.ts';
import { firstAimedRuns, withRaceSearch } from './race-runs.ts';
import type { SwarmRun, SwarmTask } from './worker.ts';

export interface SwarmRequest {
  readonly runRequest: RunRequest;
  readonly pool: SimulationPool;
  readonly firstSeed: number;
  readonly count: number;
  /** Whether to continue after an invalid run or a harness failure. */
  readonly keepGoing: boolean;
  readonly interrupt: Interrupt;
  readonly onRun: (run: SwarmRun) => void;
  /** Called when a repeated run produces the same result as the first time. */
  readonly onVerified?: () => void;
  /**
   * The module that worker processes load to execute runs. Defaults to `worker.js` in this folder.
   */
  readonly worker?: URL;
  /**
   * The wall-clock timeout for a run on an idle machine, in milliseconds. The default depends on
   * the simulated duration.
   */
  readonly runTimeoutMs?: number;
}

/**
 * The share of a swarm's runs that may be unknown without making the swarm unknown. Random faults
 * leave too little to check in a few runs.
 */
export const maxUnknownRatio = 0.1;

/** One run in 50 is repeated to check that it is reproducible. */
const verifyInterval = 50;
const runsPerWave = 50;

interface PendingRun {
  readonly index: number;
  readonly optionSeeds: OptionSeeds;
  readonly options: RunSpec;
}

/**
 * Simulates runs with consecutive seeds, using all cores. A run that hangs or exhausts its memory
 * counts as failed and does not affect the others.
 */
export async function swarm(request: SwarmRequest): Promise<void> {
  const { interrupt, pool } = request;
  const subscriptions = [interrupt.onRequest(() => pool.abortBlocked()), interrupt.onForce(() => void pool.close())];
  try {
    await new Swarm(request).run();
  } finally {
    for (const unsubscribe of subscriptions) {
      unsubscribe();
    }
  }
}

class Swarm {
  readonly #request: SwarmRequest;
  readonly #coverageGuide = new CoverageGuide();
  #hasFailure = false;

  constructor(request: SwarmRequest) {
    this.#request = request;
  }

  async run(): Promise<void> {
    const { count } = this.#request;
    for (let from = 0; from < count && !this.#shouldStop(); from += runsPerWave) {
      const length = Math.min(runsPerWave, count - from);
      await this.#runWave(Array.from({ length }, (_, offset) => this.#drawRun(from + offset)));
    }
  }

  #shouldStop(): boolean {
    const { interrupt, keepGoing } = this.#request;
    return interrupt.requested || (this.#hasFailure && !keepGoing);
  }

  #drawRun(index: number): PendingRun {
    const { runRequest, firstSeed } = this.#request;
    const seed = (firstSeed + index) % 2 ** 32;
    const optionSeeds = this.#coverageGuide.chooseSeeds(seed);
    const options = drawSpec(withRaceSearch(runRequest, index, optionSeeds.faults), seed, optionSeeds);
    return { index, optionSeeds, options };
  }

  async #runWave(wave: readonly PendingRun[]): Promise<void> {
    const { runRequest, pool, interrupt, onRun } = this.#request;
    const queue = wave.toSorted((a, b) => rankOf(a, runRequest) - rankOf(b, runRequest));
    const reachedStates = new Map<number, readonly string[]>();

    const runWorker = async (): Promise<void> => {
      while (queue.length > 0 && !this.#shouldStop()) {
        const { index, options } = queue.shift()!;
        const run = index % verifyInterval === 0 ? await this.#executeTwice(options) : await this.#execute({ options });
        // A forced stop closes the pool, which makes the runs in progress fail.
        if (interrupt.forced) {
          return;
        }
        this.#hasFailure ||= isFailure(run);
        reachedStates.set(index, run.reachedStates);
        onRun(run);
      }
    };
    await Promise.all(Array.from({ length: pool.size }, runWorker));

    for (const { index, optionSeeds } of wave) {
      this.#coverageGuide.recordCoverage(optionSeeds, reachedStates.get(index) ?? []);
    }
  }

  /** Executes a run in the pool. Never rejects: an error becomes a run without a verdict. */
  async #execute(task: SwarmTask): Promise<SwarmRun> {
    const { pool, runTimeoutMs, worker = new URL('./worker.js', import.meta.url) } = this.#request;
    try {
      return await pool.run<SwarmRun>(worker, task, { timeLimitMs: task.options.timeLimitMs, timeoutMs: runTimeoutMs });
    } catch (thrown) {
      const { message, remedy } = asChaosError(thrown, 'its process');
      const run = failedRun(task.options, remedy === undefined ? message : `${message}. ${remedy}`);
      if (thrown instanceof UsageError) {
        return { ...run, isUsageError: true };
      }
      return thrown instanceof AbortedError ? { ...run, abortCode: thrown.code } : run;
    }
  }

  /** If the two histories differ, the simulation is nondeterministic, and the run has failed. */
  async #executeTwice(options: RunSpec): Promise<SwarmRun> {
    const { onVerified, interrupt } = this.#request;
    const run = await this.#execute({ options });
    if (run.valid === null || interrupt.requested) {
      return run;
    }

    // If the second process dies or times out, report that rather than a difference.
    const rerun = await this.#execute({ options });
    if (rerun.valid === null || interrupt.forced) {
      return rerun;
    }

    if (rerun.historySha256 !== run.historySha256) {
      const task = { options, withHistory: true };
      const difference = firstDifference(await this.#execute(task), await this.#execute(task));
      return failedRun(options, `nondeterministic run: a rerun had a different history${difference}`);
    }
    onVerified?.();
    return run;
  }
}

/**
 * The sort key that orders the runs in a wave, lowest first. Cheap runs go first, because they find
 * nearly as many bugs as expensive ones in less CPU time. Single-node runs go last, because a
 * single node has few ways to fail.
 */
function rankOf({ index, options }: PendingRun, { nemeses, system }: RunRequest): number {
  // The race runs and one run of each connection fault go first, whatever they cost.
  const targetsDependencies = nemeses === undefined && dependenciesOf(system.definition).size > 0;
  if (targetsDependencies && index < firstAimedRuns) {
    return 0;
  }
  return options.nodes.length === 1 ? Number.POSITIVE_INFINITY : simulationCost(options);
}

/** Whether a run was invalid, or the harness failed. An unknown verdict is no failure. */
export function isFailure({ valid }: SwarmRun): boolean {
  return valid === false || valid === null;
}

/**
 * Describes the first difference between the histories from two executions of the same run. The
 * executions that revealed the nondeterminism kept only their hashes, so the arguments come from
 * two further executions, which may happen to agree.
 */
function firstDifference({ operations: a = [] }: SwarmRun, { operations: b = [] }: SwarmRun): string {
  for (let index = 0; index < Math.max(a.length, b.length); index++) {
    const lineA = JSON.stringify(a[index]) ?? 'none';
    const lineB = JSON.stringify(b[index]) ?? 'none';
    if (lineA !== lineB) {
      return `. Two more reruns first differ at operation ${index}: ${lineA} and ${lineB}`;
    }
  }
  return ', but two more reruns were identical';
}

function failedRun(options: RunSpec, summary: string): SwarmRun {
  const empty = {
    anomalies: [],
    historySha256: '',
    virtualNs: 0,
    eventCount: 0,
    livenessWindows: 0,
    reachedStates: [],
  };
  return { options, valid: null, summary, ...empty };
}
