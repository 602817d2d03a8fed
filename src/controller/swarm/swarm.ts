import { AbortedError, asChaosError, UsageError } from '../../base/errors.ts';
import type { Interrupt } from '../../base/interrupt.ts';
import { simulationCost } from '../simulation.ts';
import { SimulationPool } from '../simulation-pool.ts';
import type { RunRequest } from '../spec/resolve.ts';
import type { RunSpec } from '../spec/run-spec.ts';
import { drawSpec } from './draw.ts';
import { type Mix, Steering } from './steering.ts';
import type { SwarmRun, SwarmTask } from './worker.ts';

export interface SwarmRequest {
  readonly given: RunRequest;
  readonly firstSeed: number;
  readonly count: number;
  /** Whether to continue after an invalid run or a harness failure. */
  readonly keepGoing: boolean;
  readonly interrupt: Interrupt;
  readonly ended: (run: SwarmRun) => void;
  /** Called when a repeated run produces the same result as the first time. */
  readonly verified?: () => void;
  /** The module that worker processes load to execute runs. Defaults to `worker.js` in this folder. */
  readonly worker?: URL;
  /** The wall-clock timeout for a run on an idle machine, in milliseconds. The default depends on the simulated duration. */
  readonly runLimitMs?: number;
}

/** One run in 50 is repeated to check that it is reproducible. */
const verifyOneIn = 50;
const waveLength = 50;

interface Drawn {
  readonly place: number;
  readonly mix: Mix;
  readonly options: RunSpec;
}

/**
 * Simulates runs with consecutive seeds, using all cores. A run that hangs or exhausts its memory counts as failed and does not affect the others.
 */
export async function swarm(request: SwarmRequest): Promise<void> {
  const { given, firstSeed, count, keepGoing, interrupt } = request;
  const pool = new SimulationPool<SwarmTask, SwarmRun>(
    request.worker ?? new URL('./worker.js', import.meta.url),
    given,
    count,
  );
  const make = async (options: RunSpec, withHistory = false): Promise<SwarmRun> => {
    try {
      return await pool.run({ options, withHistory }, options.timeLimitMs, request.runLimitMs);
    } catch (thrown) {
      const { message, remedy } = asChaosError(thrown, 'its process');
      const summary = remedy === undefined ? message : `${message}. ${remedy}`;
      if (thrown instanceof UsageError) return { ...failedRun(options, summary), isRefused: true };
      return { ...failedRun(options, summary), ...(thrown instanceof AbortedError && { abortCode: thrown.code }) };
    }
  };
  const steering = new Steering();
  let stopped = false;
  const one = async ({ place, options }: Drawn): Promise<SwarmRun | null> => {
    const run =
      place % verifyOneIn === 0
        ? await makeTwice((withHistory) => make(options, withHistory), request)
        : await make(options);
    if (interrupt.forced) return null;
    if (isFailure(run) && !keepGoing) stopped = true;
    request.ended(run);
    return run;
  };
  /**
   * Executes the next wave of up to 50 runs. All their options are chosen up front, from the results of earlier waves. This keeps the options
   * independent of the number of threads and of the order in which runs finish.
   */
  const wave = async (from: number): Promise<void> => {
    const drawn = Array.from({ length: Math.min(waveLength, count - from) }, (_, more): Drawn => {
      const seed = (firstSeed + from + more) % 2 ** 32;
      const mix = steering.mixOf(seed);
      return { place: from + more, mix, options: drawSpec(given, seed, mix) };
    });
    const waiting = drawn.toSorted((a, b) => rankOf(a.options) - rankOf(b.options));
    const ended = new Map<Drawn, SwarmRun>();
    const thread = async (): Promise<void> => {
      while (!stopped && !interrupt.requested) {
        const next = waiting.shift();
        if (next === undefined) return;
        const run = await one(next);
        if (run !== null) ended.set(next, run);
      }
    };
    await Promise.all(Array.from({ length: pool.count }, thread));
    for (const each of drawn) steering.reached(each.mix, ended.get(each)?.reachedStates ?? []);
  };
  const forget = [interrupt.onRequest(() => pool.abortBlocked()), interrupt.onForce(() => void pool.end())];
  try {
    for (let from = 0; from < count && !stopped && !interrupt.requested; from += waveLength) await wave(from);
  } finally {
    for (const each of forget) each();
    await pool.end();
  }
}

/**
 * The sort key that orders the runs in a wave, lowest first. Cheap runs go first, because they find nearly as many bugs as expensive ones in less CPU
 * time. Single-node runs go last, because a single node has few ways to fail.
 */
function rankOf(options: RunSpec): number {
  return options.nodes.length === 1 ? Number.POSITIVE_INFINITY : simulationCost(options);
}

export function isFailure({ valid }: SwarmRun): boolean {
  return valid === false || valid === null;
}

/** Executes a run twice. If the histories differ, the simulation is nondeterministic and the run counts as failed. */
async function makeTwice(
  make: (withHistory: boolean) => Promise<SwarmRun>,
  { verified, interrupt }: SwarmRequest,
): Promise<SwarmRun> {
  const run = await make(false);
  if (run.valid === null || interrupt.requested) return run;
  const again = await make(false);
  if (interrupt.forced) return run;
  // The second run has no verdict if its process died or timed out. Report that failure rather than a difference between the histories.
  if (again.valid === null) return again;
  if (again.historySha256 !== run.historySha256) {
    const difference = firstDifference(await make(true), await make(true));
    return failedRun(run.options, `its repetition had a different history${difference}`);
  }
  verified?.();
  return run;
}

/**
 * Describes the first difference between the histories from two executions of the same run. The executions that revealed the nondeterminism kept only
 * their hashes, so the arguments come from two further executions, which may happen to agree.
 */
function firstDifference({ operations: some = [] }: SwarmRun, { operations: others = [] }: SwarmRun): string {
  const [one, other] = [some, others].map((operations) => operations.map((operation) => JSON.stringify(operation)));
  const longer = (one?.length ?? 0) < (other?.length ?? 0) ? other : one;
  const place = longer?.findIndex((_, at) => one?.[at] !== other?.[at]) ?? -1;
  if (place === -1) return ', but two more repetitions had the same';
  const found = [one, other].map((lines) => lines?.[place] ?? 'none');
  return `. Two more repetitions first differ in operation ${place}: ${found.join(' and ')}`;
}

function failedRun(options: RunSpec, summary: string): SwarmRun {
  const nothing = { anomalies: [], historySha256: '', virtualNs: 0, eventCount: 0, fairWindows: 0, reachedStates: [] };
  return { options, valid: null, summary, ...nothing };
}
