// Finds a failed run's point of no return: the time from which its failure is all but inevitable.
//
// A continuation repeats the run up to some time, and goes on with other random delays, operations
// and faults. The later it branches off, the more likely it is to fail, so a binary search applies.
// If 2 of 20 continuations from 840 ms fail, but all 20 from 841 ms, the cause lies in between.

import { type SeekableRandom, seekableRandom } from '../../base/random.ts';
import { defaultMaxOutageMs } from '../../checker/health/progress.ts';
import { fullEnding, type ScriptedOperation } from '../../controller/script.ts';
import type { Reseed } from '../../controller/simulation.ts';
import type { Continuations, PointOfNoReturn } from '../../controller/store/shrink-record.ts';
import type { PlannedFault } from '../../nemesis/plan.ts';
import type { SimulationPool } from '../pool.ts';
import { renameFaultNodes } from './fault-targets.ts';
import { type ScriptedRun, withScript } from './reductions.ts';
import { runTrialIn } from './trial.ts';

export interface NoReturnRequest {
  readonly run: ScriptedRun;
  /** The end of the history, in milliseconds since the start of the run. */
  readonly endMs: number;
  /** The failure to look for, as returned by `failureName`. */
  readonly failure: string;
  readonly pool: SimulationPool;
  readonly shouldStop: () => boolean;
}

/**
 * Each candidate time first gets `initialSamples` continuations. Unless those already show that the
 * failure is avoidable, it gets `minSamples` in all.
 */
const initialSamples = 4;
const minSamples = 8;
/** If more continuations than this pass, the failure is still avoidable at their time. */
const maxPasses = 2;
/** The number of continuations on each side of the point of no return, for the reported figures. */
const finalSamples = 20;

/**
 * A point in the run, and whether each continuation from that point failed. The outcome is null if
 * the continuation could not be run.
 */
interface BranchPoint {
  readonly atMs: number;
  readonly outcomes: (boolean | null)[];
}

/**
 * Finds the point of no return by binary search. Returns null if `shouldStop` stopped the search or
 * too few continuations could be run.
 */
export async function findPointOfNoReturn(request: NoReturnRequest): Promise<PointOfNoReturn | null> {
  const { run, endMs, shouldStop } = request;

  // `before` is the latest point at which the failure was avoidable, `after` the earliest at which
  // it was not. The start of the run is tried first.
  let before: BranchPoint | null = null;
  let after: BranchPoint | null = null;
  let earliestMs = 0;
  let latestMs = Math.ceil(Math.max(run.timeLimitMs, endMs));
  let atMs = 0;
  while (earliestMs <= latestMs && !shouldStop()) {
    const point: BranchPoint = { atMs, outcomes: [] };
    await sample(request, point, initialSamples);
    if (!isAvoidable(point)) {
      await sample(request, point, minSamples);
    }

    if (isAvoidable(point)) {
      before = point;
      earliestMs = atMs + 1;
    } else {
      after = point;
      latestMs = atMs - 1;
    }
    atMs = Math.floor((earliestMs + latestMs) / 2);
  }

  for (const point of [before, after]) {
    if (point !== null) {
      await sample(request, point, finalSamples);
    }
  }
  if (after === null || shouldStop()) {
    return null;
  }
  const noReturn = { after: countOutcomes(after), before: before === null ? null : countOutcomes(before) };
  const hasEnoughSamples = [noReturn.after, noReturn.before].every((side) => side === null || side.count >= minSamples);
  return hasEnoughSamples ? noReturn : null;
}

/** Runs continuations from a point until it has `count` outcomes. */
async function sample(request: NoReturnRequest, { atMs, outcomes }: BranchPoint, count: number): Promise<void> {
  // No run is queued in the pool, where it would start even after the deadline.
  const runWorker = async (): Promise<void> => {
    while (outcomes.length < count) {
      const branch = outcomes.length;
      outcomes.push(null); // Keeps other workers from taking the same branch.
      outcomes[branch] = await continuationFails(request, atMs, branch);
    }
  };
  await Promise.all(Array.from({ length: request.pool.size }, runWorker));
}

function isAvoidable({ outcomes }: BranchPoint): boolean {
  return outcomes.filter((hasFailed) => hasFailed === false).length > maxPasses;
}

async function continuationFails(
  { pool, run, failure, shouldStop }: NoReturnRequest,
  atMs: number,
  branch: number,
): Promise<boolean | null> {
  if (shouldStop()) {
    return null;
  }
  const reseed = { atMs, branch };
  const options = createContinuation(run, reseed);
  const trial = runTrialIn(pool, { options, failure, reseed });
  // The result is null if the continuation cannot be run, for example because a fault cannot be
  // applied to the randomly chosen nodes.
  return trial.then(
    ({ isFailing }) => isFailing,
    () => null,
  );
}

function countOutcomes({ atMs, outcomes }: BranchPoint): Continuations {
  const completed = outcomes.filter((hasFailed) => hasFailed !== null);
  return { fromMs: atMs, count: completed.length, failed: completed.filter((hasFailed) => hasFailed).length };
}

/**
 * How much longer than the original run a diverging rerun lasts, in election timeouts. The extra
 * time lets a delayed failure surface.
 */
const extraElectionTimeouts = 5;
/**
 * The rate of the new random client load in a rerun, after it diverges from the original run, in
 * operations per second. This is enough to detect any client-visible failure.
 */
const ratePerSecond = 50;
/**
 * The number of clients per node in a continuation. Several are needed, because a client may block
 * on a node that has no quorum.
 */
const clientsPerNode = 5;

/**
 * Creates a run that matches `run` up to `atMs` and then diverges. From then on, a new random load
 * is sent to all nodes, and faults that have not started yet get new random times and targets. Also
 * pass `atMs` and `branch` to the simulation as its `reseed`, so that message delays and elections
 * change too.
 */
export function createContinuation(run: ScriptedRun, { atMs, branch }: Reseed): ScriptedRun {
  // At or after the time limit, the script has no operations or faults left to change, so return it
  // as it is.
  if (atMs >= run.timeLimitMs) {
    return run;
  }

  const { faults, operations } = run.script;
  const random = seekableRandom(run.seed).fork(`future ${branch}`);
  const fromNs = Math.ceil(atMs * 1e6);
  const endNs = run.timeLimitMs * 1e6;
  const { timing } = run.system;
  const extraMs = timing === null ? defaultMaxOutageMs : extraElectionTimeouts * timing.electionTimeoutMs[1];
  const timeLimitMs = run.timeLimitMs + extraMs;

  const reschedule = (fault: PlannedFault): PlannedFault => {
    const startNs = random.integer(fromNs, endNs);
    const durationNs = fault.stopNs - fault.startNs;
    const shuffled = random.shuffle(run.nodes);
    const newNames = new Map(run.nodes.map((node, index) => [node, shuffled[index]!]));
    return { ...renameFaultNodes(fault, newNames), startNs, stopNs: startNs + durationNs };
  };

  const changed = withScript(run, {
    faults: faults
      .map((fault) => (fault.startNs < fromNs ? fault : reschedule(fault)))
      // Extend faults that lasted until the end of the original run to the new time limit.
      .map((fault) => (fault.stopNs < endNs ? fault : { ...fault, stopNs: timeLimitMs * 1e6 })),
    operations: [
      ...operations.filter(({ atNs }) => atNs < fromNs),
      ...generateLoad(run, random.fork('load'), fromNs, timeLimitMs * 1e6),
    ],
    ending: fullEnding,
  });
  return { ...changed, timeLimitMs };
}

function generateLoad(run: ScriptedRun, random: SeekableRandom, fromNs: number, endNs: number): ScriptedOperation[] {
  const { nodes, concurrency } = run;
  const meanGapNs = 1e9 / ratePerSecond;
  const operations: ScriptedOperation[] = [];
  const clientCount = Math.max(clientsPerNode * nodes.length, concurrency);
  let atNs = fromNs;
  while (atNs < endNs) {
    const client = random.integer(0, clientCount - 1);
    const node = nodes[client % nodes.length]!;
    operations.push({ atNs, client, node, isReadOnly: false, random: random.fork(`${atNs}`).getState() });
    atNs += random.integer(1, Math.ceil(2 * meanGapNs));
  }
  return operations;
}
