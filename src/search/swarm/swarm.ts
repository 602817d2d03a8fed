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
const runsPerBatch = 50;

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
  const { runRequest, firstSeed, count, keepGoing, interrupt, pool } = request;
  const worker = request.worker ?? new URL('./worker.js', import.meta.url);
  const execute = async (options: RunSpec, withHistory = false): Promise<SwarmRun> => {
    try {
      const limits = { timeLimitMs: options.timeLimitMs, timeoutMs: request.runTimeoutMs };
      return await pool.run<SwarmRun>(worker, { options, withHistory } satisfies SwarmTask, limits);
    } catch (thrown) {
      const { message, remedy } = asChaosError(thrown, 'its process');
      const summary = remedy === undefined ? message : `${message}. ${remedy}`;
      if (thrown instanceof UsageError) {
        return { ...failedRun(options, summary), isUsageError: true };
      }
      return { ...failedRun(options, summary), ...(thrown instanceof AbortedError && { abortCode: thrown.code }) };
    }
  };
  const coverageGuide = new CoverageGuide();
  // The race runs and one run of each connection fault go first, whatever they cost.
  const isAimed = runRequest.nemeses === undefined && dependenciesOf(runRequest.system.definition).size > 0;
  const unsortedCount = isAimed ? firstAimedRuns : 0;
  let stopped = false;
  const runOne = async ({ index, options }: PendingRun): Promise<SwarmRun | null> => {
    const run =
      index % verifyInterval === 0
        ? await runTwice((withHistory) => execute(options, withHistory), request)
        : await execute(options);
    if (interrupt.forced) {
      return null;
    }
    if (isFailure(run) && !keepGoing) {
      stopped = true;
    }
    request.onRun(run);
    return run;
  };
  /**
   * Executes the next wave of up to 50 runs. All their options are chosen up front, from the
   * results of earlier waves. This keeps the options independent of the number of threads and of
   * the order in which runs finish.
   */
  const runBatch = async (from: number): Promise<void> => {
    const pending = Array.from({ length: Math.min(runsPerBatch, count - from) }, (_, offset): PendingRun => {
      const seed = (firstSeed + from + offset) % 2 ** 32;
      const optionSeeds = coverageGuide.chooseSeeds(seed);
      const index = from + offset;
      const options = drawSpec(withRaceSearch(runRequest, index, optionSeeds.faults), seed, optionSeeds);
      return { index, optionSeeds, options };
    });
    const rank = ({ index, options }: PendingRun): number => (index < unsortedCount ? 0 : rankOf(options));
    const queue = pending.toSorted((a, b) => rank(a) - rank(b));
    const results = new Map<PendingRun, SwarmRun>();
    const runWorker = async (): Promise<void> => {
      while (!stopped && !interrupt.requested) {
        const next = queue.shift();
        if (next === undefined) {
          return;
        }
        const run = await runOne(next);
        if (run !== null) {
          results.set(next, run);
        }
      }
    };
    await Promise.all(Array.from({ length: pool.size }, runWorker));
    for (const item of pending) {
      coverageGuide.recordCoverage(item.optionSeeds, results.get(item)?.reachedStates ?? []);
    }
  };
  const subscriptions = [interrupt.onRequest(() => pool.abortBlocked()), interrupt.onForce(() => void pool.close())];
  try {
    for (let from = 0; from < count && !stopped && !interrupt.requested; from += runsPerBatch) {
      await runBatch(from);
    }
  } finally {
    for (const item of subscriptions) {
      item();
    }
  }
}

/**
 * The sort key that orders the runs in a wave, lowest first. Cheap runs go first, because they find
 * nearly as many bugs as expensive ones in less CPU time. Single-node runs go last, because a
 * single node has few ways to fail.
 */
function rankOf(options: RunSpec): number {
  return options.nodes.length === 1 ? Number.POSITIVE_INFINITY : simulationCost(options);
}

export function isFailure({ valid }: SwarmRun): boolean {
  return valid === false || valid === null;
}

/**
 * Executes a run twice. If the histories differ, the simulation is nondeterministic and the run
 * counts as failed.
 */
async function runTwice(
  execute: (withHistory: boolean) => Promise<SwarmRun>,
  { onVerified, interrupt }: SwarmRequest,
): Promise<SwarmRun> {
  const run = await execute(false);
  if (run.valid === null || interrupt.requested) {
    return run;
  }
  const rerun = await execute(false);
  if (interrupt.forced) {
    return run;
  }
  // The second run has no verdict if its process died or timed out. Report that failure rather than
  // a difference between the histories.
  if (rerun.valid === null) {
    return rerun;
  }
  if (rerun.historySha256 !== run.historySha256) {
    const difference = firstDifference(await execute(true), await execute(true));
    return failedRun(run.options, `nondeterministic run: a rerun had a different history${difference}`);
  }
  onVerified?.();
  return run;
}

/**
 * Describes the first difference between the histories from two executions of the same run. The
 * executions that revealed the nondeterminism kept only their hashes, so the arguments come from
 * two further executions, which may happen to agree.
 */
function firstDifference({ operations: a = [] }: SwarmRun, { operations: b = [] }: SwarmRun): string {
  const linesAt = (index: number) => [a, b].map((operations) => JSON.stringify(operations[index]) ?? 'none');
  const index = (a.length < b.length ? b : a).findIndex((_, i) => new Set(linesAt(i)).size > 1);
  if (index === -1) {
    return ', but two more reruns were identical';
  }
  return `. Two more reruns first differ at operation ${index}: ${linesAt(index).join(' and ')}`;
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
