import { formatDuration, plural } from '../../base/format.ts';
import { familyOf } from '../../checker/findings.ts';
import { convergenceOpName } from '../../checker/invariants/convergence.ts';
import { type Anomaly, lastOutputLine, type Results } from '../../checker/verdict.ts';
import { convergenceTimeoutMsOf } from '../../controller/convergence.ts';
import { type Reseed, simulateRun } from '../../controller/simulation.ts';
import type { Definitions } from '../../controller/spec/definitions.ts';
import type { RunSpec } from '../../controller/spec/run-spec.ts';
import { clientPairs, type Operation, pairOperations } from '../../history/operation.ts';
import type { FindingSummary } from '../../nightly/nightly-record.ts';
import type { SimulationPool } from '../pool.ts';

export interface TrialTask {
  readonly options: RunSpec;
  /** The failure to look for, as returned by `failureName`. */
  readonly failure: string;
  /**
   * Whether to accept a failure without confirming it. To save CPU time, a run first gets a short
   * convergence timeout, and a short recovery timeout if it looks for `no-recovery`. If this is
   * false and such a timeout may have caused the failure, the run is repeated with the full
   * timeouts.
   */
  readonly skipConfirmation?: boolean;
  readonly reseed?: Reseed;
}

export interface Trial {
  /**
   * The time at which the target failure became visible, in milliseconds since the start of the
   * run. Null unless that failure is the run's first reported anomaly.
   */
  readonly detectedMs: number | null;
  /** Whether the failure occurred, even if alongside other failures. */
  readonly isFailing: boolean;
  readonly size: RunSize;
}

/** The size of a run, as counts of the things that a person debugging it has to keep track of. */
export interface RunSize {
  readonly faults: number;
  /**
   * The number of client operations, including the final reads. Repetitions during recovery or
   * convergence count as one operation.
   */
  readonly operations: number;
  readonly clients: number;
  readonly keys: number;
  readonly nodes: number;
  readonly seconds: number;
}

/**
 * A shortened recovery or convergence timeout that saves CPU time, in milliseconds. Nearly all
 * clusters that recover do so within this time.
 */
const shortTimeoutMs = 5000;

export function runTrialIn(pool: SimulationPool, task: TrialTask): Promise<Trial> {
  return pool.run(new URL('./trial.js', import.meta.url), task, { timeLimitMs: task.options.timeLimitMs });
}

/** Executes one run and reports whether it reproduced the failure. */
export default async function runTrial(task: TrialTask, definitions: Definitions): Promise<Trial> {
  const { options, failure, skipConfirmation = false, reseed } = task;
  const simulationOptions = { ...definitions, reseed };
  const hasShortRecovery = failure === 'no-recovery' && options.recoveryTimeoutMs > shortTimeoutMs;
  const system = { ...options.system, convergenceMs: Math.min(shortTimeoutMs, convergenceTimeoutMsOf(options)) };
  let { results, operations } = await simulateRun(
    { ...options, system, ...(hasShortRecovery ? { recoveryTimeoutMs: shortTimeoutMs } : {}) },
    simulationOptions,
  );
  const wait = operations.findLast(({ f }) => f === convergenceOpName);
  const timedOutEarly =
    wait !== undefined && wait.value !== 'converged' && convergenceTimeoutMsOf(options) > shortTimeoutMs;
  const hasShortFinalChecks = failure === 'final-check' && convergenceTimeoutMsOf(options) > shortTimeoutMs;
  const isFailing = results.anomalies.some((anomaly) => failureName(anomaly) === failure);
  // Rerun with the full timeouts if the shortened ones may have decided the result, for example
  // because replicas were still catching up.
  if (
    (timedOutEarly && wait.value === 'progressing') ||
    ((hasShortRecovery || hasShortFinalChecks || timedOutEarly) && !skipConfirmation && isFailing)
  ) {
    ({ results, operations } = await simulateRun(options, simulationOptions));
  }
  return {
    detectedMs: detectionTimeMs(failure, results, operations),
    isFailing: results.anomalies.some((anomaly) => failureName(anomaly) === failure),
    size: sizeOf(options, results, operations),
  };
}

/** A run's main anomaly, or null if there are no anomalies. */
export function failureOf({ anomalies }: Pick<Results, 'anomalies'>): Anomaly | null {
  return anomalies[0] ?? null;
}

/**
 * A name that identifies a failure's cause. It consists of the anomaly kind and, for a crash, the
 * last line of output with numbers masked.
 */
export function failureName({ kind, details }: Anomaly): string {
  if (kind !== 'node-crash') {
    return kind;
  }
  return `${kind}: ${lastOutputLine(String(details?.output ?? ''))?.replaceAll(/\w*\d\w*/g, '#')}`;
}

/** Names a run's findings so that they can be compared with those of other runs. */
export function summarizeFindings({ findings, anomalies }: Pick<Results, 'findings' | 'anomalies'>): FindingSummary[] {
  return findings.map(({ kind, title, anomalies: [index = -1] }) => {
    const example = anomalies[index];
    if (example?.kind !== 'node-crash') {
      return { name: familyOf(kind) ?? kind, title };
    }
    // The data that an error quotes differs from run to run.
    return { name: failureName(example).replace(/(: .*?): [[{].*/, '$1'), title };
  });
}

/**
 * Returns the time at which `failure` became visible, in milliseconds since the start of the run.
 * This is when the last of the operations that prove it completed. Returns null unless `failure` is
 * the run's first reported anomaly.
 */
export function detectionTimeMs(failure: string, results: Results, history: readonly Operation[]): number | null {
  const anomaly = failureOf(results);
  if (anomaly === null || failureName(anomaly) !== failure) {
    return null;
  }
  const witnesses = new Set(anomaly.operations);
  const times = pairOperations(history)
    .filter(({ invocation, completion }) => witnesses.has(invocation.index) || witnesses.has(completion?.index ?? -1))
    .map(({ invocation, completion }) => (completion ?? invocation).time ?? 0);
  return Math.max(0, ...times) / 1e6;
}

export function describeSize({ faults, operations, nodes, seconds }: RunSize): string {
  const parts = [plural(faults, 'fault'), plural(operations, 'operation'), plural(nodes, 'node')];
  return `${parts.join(', ')} and ${formatDuration(seconds * 1e9)}`;
}

export function sizeOf(
  { nodes, concurrency, readers }: RunSpec,
  { faults }: Results,
  history: readonly Operation[],
): RunSize {
  const [recoveryStart, recoveryEnd] = ['invoke', 'info'].map(
    (type) => history.find((operation) => operation.f === 'recovery' && operation.type === type)?.index,
  );
  const isDuringRecovery = ({ index }: Operation): boolean =>
    index > (recoveryStart ?? history.length) && index < (recoveryEnd ?? history.length);
  const all = clientPairs(history).map(({ invocation }) => invocation);
  const operations = all.filter((operation) => !isDuringRecovery(operation));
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
