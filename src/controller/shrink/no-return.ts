import { type SeekableRandom, seekableRandom } from '../../base/random.ts';
import { defaultMaxOutageMs } from '../../checker/health/progress.ts';
import type { PlannedFault } from '../../nemesis/plan.ts';
import { type ScriptedOperation, wholeEnding } from '../script.ts';
import type { Renewal } from '../simulation.ts';
import { type PoolCode, SimulationPool } from '../simulation-pool.ts';
import { type ScriptedRun, withChange, withOtherNames } from './smaller.ts';
import type { Trial, TrialTask } from './trial.ts';

/**
 * A run's point of no return: the time after which the failure is all but inevitable. It is found by trying continuations, which replay the run up to
 * a given time and then use new random delays, elections, operations and faults. Nearly all continuations from this point fail.
 */
export interface NoReturn {
  readonly after: Continuations;
  /** Results for continuations that branch off one millisecond before the point of no return. Null if that point is the start of the run. */
  readonly before: Continuations | null;
}

/**
 * The results of several continuations of a run. Each continuation matches the original run up to `fromMs` (milliseconds since the run started) and
 * then diverges.
 */
export interface Continuations {
  readonly fromMs: number;
  readonly count: number;
  readonly failed: number;
}

interface NoReturnRequest {
  readonly run: ScriptedRun;
  /** The end of the history, in milliseconds since the start of the run. */
  readonly endMs: number;
  /** The failure to look for, as returned by `failureName`. */
  readonly failure: string;
  readonly code: PoolCode;
  readonly isOver: () => boolean;
  /** The number of processes. Defaults to one per CPU. */
  readonly threads?: number;
}

/**
 * How many continuations (reruns that diverge at a given time) the search tries for each candidate time. It starts with four. Unless these already
 * show that the failure is still avoidable, it goes up to eight.
 */
const [fewContinuations, enoughContinuations] = [4, 8];
/**
 * If more than this many reruns that diverge at a given time avoid the failure, the failure counts as still avoidable at that time. The point of no
 * return must then be later.
 */
const mostEscapes = 2;
/**
 * The sample size for the final result. This many reruns diverge from the original run at the point of no return, and the same number diverge just
 * before it.
 */
const allContinuations = 20;

/** A point in the run, and whether each continuation from that point failed. The outcome is null if the continuation could not be run. */
interface Moment {
  readonly atMs: number;
  readonly outcomes: (boolean | null)[];
}

/** Finds the point of no return by binary search. Returns null if `isOver` stopped the search or too few continuations could be run. */
export async function findNoReturn(request: NoReturnRequest): Promise<NoReturn | null> {
  const { run, endMs, isOver } = request;
  const pool = new SimulationPool<TrialTask, Trial>(
    new URL('./trial.js', import.meta.url),
    request.code,
    request.threads,
  );
  const extend = async ({ atMs, outcomes }: Moment, count: number): Promise<void> => {
    const futures = Array.from({ length: count - outcomes.length }, (_, more) => outcomes.length + more);
    outcomes.push(...(await Promise.all(futures.map((future) => isFailing(pool, request, atMs, future)))));
  };
  const isOpen = ({ outcomes }: Moment): boolean =>
    outcomes.filter((hasFailed) => hasFailed === false).length > mostEscapes;
  try {
    let before: Moment | null = null;
    let after: Moment | null = null;
    let [earliestMs, latestMs] = [0, Math.ceil(Math.max(run.timeLimitMs, endMs))];
    for (let atMs = 0; earliestMs <= latestMs && !isOver(); atMs = Math.floor((earliestMs + latestMs) / 2)) {
      const moment: Moment = { atMs, outcomes: [] };
      await extend(moment, fewContinuations);
      if (!isOpen(moment)) await extend(moment, enoughContinuations);
      if (isOpen(moment)) [before, earliestMs] = [moment, atMs + 1];
      else [after, latestMs] = [moment, atMs - 1];
    }
    for (const moment of [before, after]) if (moment !== null) await extend(moment, allContinuations);
    if (after === null || isOver()) return null;
    const noReturn = { after: counted(after), before: before === null ? null : counted(before) };
    const fewest = Math.min(noReturn.after.count, noReturn.before?.count ?? enoughContinuations);
    return fewest < enoughContinuations ? null : noReturn;
  } finally {
    await pool.end();
  }
}

async function isFailing(
  pool: SimulationPool<TrialTask, Trial>,
  { run, failure, isOver }: NoReturnRequest,
  atMs: number,
  future: number,
): Promise<boolean | null> {
  if (isOver()) return null;
  const renewal = { atMs, future };
  const options = continuation(run, renewal);
  const trial = pool.run({ options, failure, renewal }, options.timeLimitMs);
  // The result is null if the continuation cannot be run, for example because a fault cannot be applied to the randomly chosen nodes.
  return trial.then(
    ({ isFailing }) => isFailing,
    () => null,
  );
}

function counted({ atMs, outcomes }: Moment): Continuations {
  const made = outcomes.filter((hasFailed) => hasFailed !== null);
  return { fromMs: atMs, count: made.length, failed: made.filter((hasFailed) => hasFailed).length };
}

/** How much longer than the original run a diverging rerun lasts, in election timeouts. The extra time lets a delayed failure surface. */
const moreElectionTimeouts = 5;
/**
 * The rate of the new random client load in a rerun, after it diverges from the original run, in operations per second. This is enough to detect any
 * client-visible failure.
 */
const ratePerSecond = 50;
/** The number of clients per node in a continuation. Several are needed, because a client may block on a node that has no quorum. */
const clientsPerNode = 5;

/**
 * Creates a run that matches `run` up to `atMs` and then diverges. From then on, a new random load is sent to all nodes, and faults that have not
 * started yet get new random times and targets. Also pass `atMs` and `future` to the simulation as its `renewal`, so that message delays and
 * elections change too.
 */
export function continuation(run: ScriptedRun, { atMs, future }: Renewal): ScriptedRun {
  // At or after the time limit, the script has no operations or faults left to change, so return it as it is.
  if (atMs >= run.timeLimitMs) return run;
  const { faults, operations } = run.script;
  const random = seekableRandom(run.seed).fork(`future ${future}`);
  const [fromNs, endNs] = [Math.ceil(atMs * 1e6), run.timeLimitMs * 1e6];
  const { timing } = run.system;
  const moreMs = timing === null ? defaultMaxOutageMs : moreElectionTimeouts * timing.electionTimeoutMs[1];
  const timeLimitMs = run.timeLimitMs + moreMs;
  const laterFault = (fault: PlannedFault): PlannedFault => {
    const startNs = random.integer(fromNs, endNs);
    const names = random.shuffle(run.nodes);
    const { target } = withOtherNames(fault, new Map(run.nodes.map((node, place) => [node, names[place] ?? node])));
    return { ...fault, target, startNs, stopNs: fault.stopNs - fault.startNs + startNs };
  };
  const changed = withChange(run, {
    faults: faults
      .map((fault) => (fault.startNs < fromNs ? fault : laterFault(fault)))
      // Extend faults that lasted until the end of the original run to the new time limit.
      .map((fault) => (fault.stopNs < endNs ? fault : { ...fault, stopNs: timeLimitMs * 1e6 })),
    operations: [
      ...operations.filter(({ atNs }) => atNs < fromNs),
      ...load(run, random.fork('load'), fromNs, timeLimitMs * 1e6),
    ],
    ending: wholeEnding,
  });
  return { ...changed, timeLimitMs };
}

function load(run: ScriptedRun, random: SeekableRandom, fromNs: number, endNs: number): ScriptedOperation[] {
  const { nodes, concurrency } = run;
  const meanGapNs = 1e9 / ratePerSecond;
  const operations: ScriptedOperation[] = [];
  for (let atNs = fromNs; atNs < endNs; atNs += random.integer(1, Math.ceil(2 * meanGapNs))) {
    const client = random.integer(0, Math.max(clientsPerNode * nodes.length, concurrency) - 1);
    const node = nodes[client % nodes.length] ?? '';
    operations.push({ atNs, client, node, onlyReads: false, random: random.fork(`${atNs}`).getState() });
  }
  return operations;
}
