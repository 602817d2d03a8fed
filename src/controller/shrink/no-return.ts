import { type SeekableRandom, seekableRandom } from '../../base/random.ts';
import { defaultPatienceMs } from '../../checker/progress.ts';
import type { PlannedFault } from '../../nemesis/plan.ts';
import { type ScriptedOperation, wholeEnding } from '../script.ts';
import type { Renewal } from '../simulation.ts';
import { SimulationThreads } from '../simulation-threads.ts';
import type { UserModules } from '../user-module.ts';
import { type ScriptedRun, withChange, withOtherNames } from './smaller.ts';
import type { Trial, TrialTask } from './trial.ts';

/**
 * A run's point of no return: the time after which the failure is all but inevitable. Nearly all continuations from that point fail, regardless of
 * later delays, elections, operations or faults.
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
  readonly modules: UserModules;
  readonly isOver: () => boolean;
  /** The number of threads. Defaults to one per CPU. */
  readonly threads?: number;
}

/** The number of continuations to try from each point in the run: four at first, and eight if the first four are inconclusive. */
const [fewContinuations, enoughContinuations] = [4, 8];
/**
 * The maximum number of continuations from the point of no return that may avoid the failure. If more avoid it, the point of no return must be later.
 */
const mostEscapes = 2;
/** The sample size for the final result. This many continuations are tried from the point of no return, and the same number from just before it. */
const allContinuations = 20;

/** A point in the run, and whether each continuation from that point failed. The outcome is null if the continuation could not be run. */
interface Moment {
  readonly atMs: number;
  readonly outcomes: (boolean | null)[];
}

/** Finds the point of no return by binary search. Returns null if `isOver` stopped the search or too few continuations could be run. */
export async function findNoReturn(request: NoReturnRequest): Promise<NoReturn | null> {
  const { run, endMs, isOver } = request;
  const threads = new SimulationThreads<TrialTask, Trial>(new URL('./trial.js', import.meta.url), request.threads);
  const extend = async ({ atMs, outcomes }: Moment, count: number): Promise<void> => {
    const futures = Array.from({ length: count - outcomes.length }, (_, more) => outcomes.length + more);
    outcomes.push(...(await Promise.all(futures.map((future) => isFailing(threads, request, atMs, future)))));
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
    await threads.end();
  }
}

async function isFailing(
  threads: SimulationThreads<TrialTask, Trial>,
  { run, failure, modules, isOver }: NoReturnRequest,
  atMs: number,
  future: number,
): Promise<boolean | null> {
  if (isOver()) return null;
  const renewal = { atMs, future };
  const options = continuation(run, renewal);
  const trial = threads.run({ options, failure, modules, renewal }, options.timeLimitMs);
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

/** Extra time given to a continuation so that a failure can surface, in election timeouts. */
const moreElectionTimeouts = 5;
/** The number of operations per second in a continuation. This is enough to detect any client-visible failure. */
const ratePerSecond = 50;
/** The number of clients per node in a continuation. Several are needed, because a client may block on a node that has no quorum. */
const clientsPerNode = 5;

/**
 * Creates a run that matches `run` up to `atMs` and then diverges: clients use all nodes, and the remaining faults get new random times and targets.
 * Pass the same `Renewal` to the simulation so that delays and elections change too.
 */
export function continuation(run: ScriptedRun, { atMs, future }: Renewal): ScriptedRun {
  // A continuation that starts after the time limit cannot diverge, because the load and all faults have already ended.
  if (atMs >= run.timeLimitMs) return run;
  const { faults, operations } = run.script;
  const random = seekableRandom(run.seed).fork(`future ${future}`);
  const [fromNs, endNs] = [Math.ceil(atMs * 1e6), run.timeLimitMs * 1e6];
  const moreMs = run.timing === null ? defaultPatienceMs : moreElectionTimeouts * run.timing.electionTimeoutMs[1];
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
    operations.push({ atNs, client, node, onlyReads: false, random: random.fork(`${atNs}`).place() });
  }
  return operations;
}
