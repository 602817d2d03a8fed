// Shrinking proposes smaller variants of a failing run. A *trial* simulates one variant, and tells
// whether it still has the failure.
//
// To save CPU time, a trial may shorten the wait for replicas to catch up (*convergence*). If it
// looks for the anomaly `no-recovery`, it also shortens the wait for nodes to serve clients again
// (*recovery*). A short timeout can cause a failure, so the search later *confirms* its result by a
// trial with the full timeouts.

import { ownModule } from '../../base/real/own-module.ts';
import type { Anomaly, Results } from '../../checker/verdict.ts';
import type { AnalyzedRun } from '../../controller/recurrence.ts';
import { convergenceTimeoutMsOf } from '../../controller/settle/timeouts.ts';
import { failuresOf } from '../../controller/signature.ts';
import { simulateRun } from '../../controller/simulation.ts';
import type { Definitions } from '../../controller/spec/definitions.ts';
import { maxLoadMs, type RunSpec } from '../../controller/spec/run-spec.ts';
import { validateSpec } from '../../controller/spec/validate-spec.ts';
import type { RunSize } from '../../controller/store/shrink-record.ts';
import { episodesOf, eventsOf, isEventStart, waitsFor } from '../../history/events.ts';
import { clientPairs, type Operation, pairOperations } from '../../history/operation.ts';
import type { SimulationPool } from '../simulation-pool.ts';

/**
 * The failure that a smaller run must reproduce. `signature` identifies the failure across runs, as
 * in `invariant: one-vote`, and `kind` is the kind of its anomaly.
 */
export interface TargetFailure {
  readonly signature: string;
  readonly kind: string;
}

export interface TrialTask {
  readonly options: RunSpec;
  readonly failure: TargetFailure;
  /** Whether to accept a failure without confirming it with the full timeouts. */
  readonly skipConfirmation?: boolean;
}

export interface Trial {
  /**
   * The time at which the target failure became visible, in milliseconds since the start of the
   * run. Null if the run does not have that failure.
   */
  readonly detectedMs: number | null;
  /** For each episode that had begun by then, how many of its steps had been reached. */
  readonly stepsUntilFailure: readonly number[];
  readonly size: RunSize;
}

export type FailingTrial = Trial & { readonly detectedMs: number };

/**
 * A shortened recovery or convergence timeout that saves CPU time, in milliseconds. Nearly all
 * clusters that recover do so within this time.
 */
const shortTimeoutMs = 5000;

/** Executes `runTrial` in a process of the pool. */
export function runTrialIn(pool: SimulationPool, task: TrialTask): Promise<Trial> {
  return pool.run(ownModule('./trial.ts', import.meta.url), task, { timeLimitMs: maxLoadMs(task.options) });
}

/** Executes one run and reports whether it reproduced the failure. */
export default async function runTrial(task: TrialTask, definitions: Definitions): Promise<Trial> {
  const { options } = task;
  validateSpec(options, definitions);
  const simulate = (spec: RunSpec) => simulateRun(spec, definitions);

  const quick = task.skipConfirmation ? await simulate(withShortTimeouts(task)) : null;
  const isInDoubt = quick === null || needsFullTimeouts(task, quick.results, quick.operations);
  const { results, operations } = isInDoubt ? await simulate(options) : quick;
  const anomaly = findTarget(task, results, operations);
  return trialOf({ options, results, operations }, anomaly === undefined ? null : detectionTimeMs(anomaly, operations));
}

export function trialOf<Time extends number | null>({ options, results, operations }: AnalyzedRun, detectedMs: Time) {
  const detectedNs = Math.round((detectedMs ?? 0) * 1e6);
  const played = eventsOf(operations, 'episode');
  const stepsUntilFailure = episodesOf(operations)
    .filter(({ time = 0 }) => time <= detectedNs)
    .map(({ time = 0, episode }, index) => {
      const taken = played[index]?.value.taken ?? [];
      // The failure may have shown during the wait before the next step, so that one counts too.
      const next = taken.findIndex(({ elapsedNs }) => time + elapsedNs > detectedNs);
      return next < 0
        ? episode.steps.length
        : 1 + taken.slice(0, next + 1).reduce((max, step) => Math.max(max, step.index), 0);
    });
  return { detectedMs, stepsUntilFailure, size: sizeOf(options, results, operations) };
}

function withShortTimeouts(task: TrialTask): RunSpec {
  const { options } = task;
  return {
    ...options,
    system: { ...options.system, convergenceMs: Math.min(shortTimeoutMs, convergenceTimeoutMsOf(options)) },
    recoveryTimeoutMs: shortensRecovery(task) ? shortTimeoutMs : options.recoveryTimeoutMs,
  };
}

function shortensRecovery({ options, failure }: TrialTask): boolean {
  return failure.kind === 'no-recovery' && options.recoveryTimeoutMs > shortTimeoutMs;
}

/** Whether a run must be repeated, because its short timeouts may have hidden the failure. */
function needsFullTimeouts(task: TrialTask, results: Results, history: readonly Operation[]): boolean {
  const { options, failure } = task;
  const shortensConvergence = convergenceTimeoutMsOf(options) > shortTimeoutMs;
  // How the wait for the replicas ended. Commit indexes are recorded only if they did not catch up.
  const wait = (waitsFor(history, 'commit-indexes').at(-1) ?? waitsFor(history, 'convergence').at(-1))?.value;
  const timedOutEarly = shortensConvergence && wait !== undefined && wait.outcome !== 'settled';
  // Replicas that were still catching up prove nothing either way.
  if (timedOutEarly && wait.excuse === 'progressing') {
    return true;
  }

  // A short wait may end at an earlier condition or error, and so have another signature.
  const hasSameKind = results.anomalies.some(({ kind }) => kind === failure.kind);
  return shortensRecovery(task) && hasSameKind && findTarget(task, results, history) === undefined;
}

export function findTarget(
  { options, failure }: TrialTask,
  results: Results,
  history: readonly Operation[],
): Anomaly | undefined {
  return failuresOf(options, results, history).find(
    ({ signature, anomaly }) => signature.id === failure.signature && anomaly.kind === failure.kind,
  )?.anomaly;
}

/**
 * Returns the time at which an anomaly became visible, in milliseconds since the start of the run.
 * This is when the last of the operations that prove it completed.
 */
export function detectionTimeMs(anomaly: Anomaly, history: readonly Operation[]): number {
  const witnesses = new Set(anomaly.operations);
  const isWitness = (operation: Operation | null) => operation !== null && witnesses.has(operation.index);
  const timesNs = pairOperations(history)
    .filter(({ invocation, completion }) => isWitness(invocation) || isWitness(completion))
    .map(({ invocation, completion }) => completion ?? invocation)
    // Traces are checked after the run, so a violation in them states its own time.
    .map((last) => eventsOf([last], 'broken-rule')[0]?.value.timeNs ?? last.time ?? 0);
  return Math.max(0, ...timesNs) / 1e6;
}

/** Measures a run, so that shrinking can tell which of two runs is smaller. */
export function sizeOf(
  { nodes, concurrency, readers }: RunSpec,
  { faults }: Results,
  history: readonly Operation[],
): RunSize {
  // These three phases test whether the system has recovered, so all count as recovery below. If a
  // phase never started or never ended, that index lies beyond the history.
  const phases = (['recovery', 'closing', 'closing-actions'] as const).map((name) => ({
    startIndex: history.find((operation) => isEventStart(operation, name))?.index ?? history.length,
    endIndex: eventsOf(history, name)[0]?.index ?? history.length,
  }));
  const isDuringRecovery = ({ index }: Operation): boolean =>
    phases.some(({ startIndex, endIndex }) => index > startIndex && index < endIndex);
  const all = clientPairs(history).map(({ invocation }) => invocation);
  const operations = all.filter((operation) => !isDuringRecovery(operation));

  // The harness repeats operations while it waits, which should not make a run larger. So final
  // reads count once for each node and key, and operations during recovery once for each node.
  const distinct = new Set(operations.map(({ final, node, key, index }) => (final ? `${node} ${key}` : index)));
  const recovering = new Set(all.filter(isDuringRecovery).map(({ node }) => node));
  return {
    faults: faults.length,
    operations: distinct.size + recovering.size,
    clients: concurrency + readers,
    keys: new Set(operations.flatMap(({ key }) => (key === undefined ? [] : [key]))).size,
    nodes: nodes.length,
    seconds: (history.at(-1)?.time ?? 0) / 1e9,
  };
}
