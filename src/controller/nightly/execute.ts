import { availableParallelism, freemem, loadavg, totalmem } from 'node:os';
import type { Interrupt } from '../../base/interrupt.ts';
import { type BatchOptions, type BatchRecord, type BatchResult, testOutcome } from './outcome.ts';
import type { Batch, NightPlan, PlannedTest } from './plan.ts';

export interface NightRuns {
  readonly plan: NightPlan;
  readonly nightFolder: string;
  /** The time by which the last run must finish, on the `Date.now()` clock. */
  readonly deadlineMs: number;
  /** The number of Docker clusters to run concurrently. Null to adapt to the machine's load. */
  readonly parallel: number | null;
  readonly interrupt: Interrupt;
  /** Executes runs in another process, so that a crash does not affect this one. Stops them after `limitMs`. */
  readonly execute: (options: BatchOptions, limitMs: number) => Promise<BatchResult>;
  readonly ended: (record: BatchRecord) => void;
}

type Backend = PlannedTest['backend'];

/**
 * A night alternates between periods of Docker runs and periods of simulated runs. Each period lasts for the remaining time divided by this number.
 * Shorter periods would waste time, because each switch leaves part of the machine idle for a few seconds.
 */
const stretchesOfRest = 4;

/**
 * Executes runs until time is up, no work remains, or the night is interrupted. Docker runs and simulations take turns, and each get half of the
 * time. Several Docker clusters run in parallel. Simulated batches run one at a time, because each already uses every core.
 */
export async function makeRuns(night: NightRuns): Promise<void> {
  const usedMs = { docker: 0, sim: 0 };
  const lanes = { docker: new Capacity(night.parallel), sim: { limit: 1, learn: () => undefined } };
  const longestMs = { docker: 0, sim: 0 };
  const finished = new Set<Backend>();
  while (finished.size < 2) {
    const isTurnOfSim = finished.has('docker') || (!finished.has('sim') && usedMs.sim < usedMs.docker);
    const backend = isTurnOfSim ? 'sim' : 'docker';
    const startMs = Date.now();
    const endMs = startMs + (night.deadlineMs - startMs) / stretchesOfRest;
    const made = await sideBySide(lanes[backend], () => {
      if (night.interrupt.requested || (Date.now() > endMs && longestMs[backend] > 0)) return null;
      const batch = night.plan.next(backend, (test) => {
        return Date.now() + Math.max(longestMs[backend], expectedMs(test)) <= night.deadlineMs;
      });
      return batch === null
        ? null
        : makeBatch(night, batch).then((record) => {
            // Do not record an interrupted batch that has no results. It is repeated when the night is resumed.
            if (night.interrupt.requested && record.valid + record.invalid === 0) return;
            night.plan.ended(record);
            longestMs[backend] = Math.max(longestMs[backend], record.seconds * 1000);
            lanes[backend].learn(record);
            night.ended(record);
          });
    });
    usedMs[backend] += Date.now() - startMs;
    if (made === 0) finished.add(backend);
  }
}

/**
 * A batch's expected duration in milliseconds: one run's time limit, plus time for a Docker cluster to start and stop. The estimate also covers a
 * batch of simulated runs, which takes no longer than one Docker run.
 */
export function expectedMs({ timeLimitMs }: PlannedTest): number {
  return timeLimitMs + 15_000;
}

/**
 * Runs up to `limit` tasks concurrently. `next` starts a task and returns its promise, or returns null if there are no more. Resolves to the number
 * of tasks started.
 */
async function sideBySide(lane: { readonly limit: number }, next: () => Promise<void> | null): Promise<number> {
  const underWay = new Set<Promise<void>>();
  let begun = 0;
  for (let started = next(); started !== null; started = next()) {
    const one = started.finally(() => underWay.delete(one));
    underWay.add(one);
    begun++;
    while (underWay.size >= lane.limit) await Promise.race(underWay);
  }
  await Promise.all(underWay);
  return begun;
}

/**
 * Adapts the number of parallel clusters to the machine's load. The limit drops by one when overload disturbs a run, and rises by one when there is
 * spare capacity.
 */
class Capacity {
  limit: number;
  readonly #isFixed: boolean;

  constructor(parallel: number | null) {
    this.#isFixed = parallel !== null;
    this.limit = parallel ?? Math.max(1, Math.floor(availableParallelism() / 2));
  }

  learn({ wasTooBusy }: BatchRecord): void {
    if (this.#isFixed) return;
    const hasRoom = (loadavg()[0] ?? 0) < 0.75 * availableParallelism() && freemem() > totalmem() / 4;
    if (wasTooBusy) this.limit = Math.max(1, this.limit - 1);
    else if (hasRoom) this.limit++;
  }
}

async function makeBatch(night: NightRuns, batch: Batch): Promise<BatchRecord> {
  const { test, place, firstSeed, runs } = batch;
  const startedAt = new Date();
  const options = { ...test.options, seed: firstSeed, seeds: runs, runsDir: `${night.nightFolder}/runs` };
  const document = await night.execute(options, night.deadlineMs - startedAt.getTime());
  const outcome = testOutcome(document, test, night.nightFolder);
  const seconds = (Date.now() - startedAt.getTime()) / 1000;
  return { test: test.name, place, startedAt: startedAt.toISOString(), seconds, ...outcome };
}
