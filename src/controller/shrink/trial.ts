import { firstOperations } from '../../checker/health/healthy-windows.ts';
import { convergenceOpName } from '../../checker/invariants/convergence.ts';
import { type Anomaly, lastOutputLine, type Results } from '../../checker/verdict.ts';
import { clientPairs, type Operation, pairOperations } from '../../history/operation.ts';
import { formatOperation } from '../../history/writer.ts';
import { planOf } from '../../nemesis/plan.ts';
import { convergenceTimeoutMsOf } from '../convergence.ts';
import { type ScriptedOperation, wholeEnding } from '../script.ts';
import { type Renewal, simulateRun, simulateUnjudged } from '../simulation.ts';
import type { Definitions } from '../spec/definitions.ts';
import type { RunSpec } from '../spec/run-spec.ts';
import { type ScriptedRun, scripted, withChange } from './smaller.ts';

export interface TrialTask {
  readonly options: RunSpec;
  /** The failure to look for, as returned by `failureName`. */
  readonly failure: string;
  /**
   * Whether to accept a failure without confirming it. To save CPU time, a run first gets a short convergence timeout, and a short recovery timeout if
   * it looks for `no-recovery`. If this is false and such a timeout may have caused the failure, the run is repeated with the full timeouts.
   */
  readonly isHasty?: boolean;
  readonly renewal?: Renewal;
}

export interface Trial {
  /**
   * The time at which the wanted failure became visible, in milliseconds since the start of the run. Null unless that failure is the run's first
   * reported anomaly.
   */
  readonly seenMs: number | null;
  /** Whether the failure occurred, even if alongside other failures. */
  readonly isFailing: boolean;
  readonly size: Size;
}

/** The size of a run, as counts of the things that a person debugging it has to keep track of. */
export interface Size {
  readonly faults: number;
  /** The number of client operations, including the final reads. Repetitions during recovery or convergence count as one operation. */
  readonly operations: number;
  readonly clients: number;
  readonly keys: number;
  readonly nodes: number;
  readonly seconds: number;
}

/** A shortened recovery or convergence timeout that saves CPU time, in milliseconds. Nearly all clusters that recover do so within this time. */
const soonMs = 5000;

/** Executes one run and reports whether it reproduced the failure. */
export default async function tryRun(task: TrialTask, definitions: Definitions): Promise<Trial> {
  const { options, failure, isHasty = false, renewal } = task;
  const extras = { ...definitions, ...(renewal === undefined ? {} : { renewal }) };
  const isQuick = failure === 'no-recovery' && options.recoveryTimeoutMs > soonMs;
  const convergenceTimeoutMs = Math.min(soonMs, convergenceTimeoutMsOf(options));
  let { results, operations } = await simulateRun(
    { ...options, convergenceTimeoutMs, ...(isQuick ? { recoveryTimeoutMs: soonMs } : {}) },
    extras,
  );
  const wait = operations.findLast(({ f }) => f === convergenceOpName);
  const gaveUpEarly = wait !== undefined && wait.value !== 'converged' && convergenceTimeoutMsOf(options) > soonMs;
  const isFailing = results.anomalies.some((anomaly) => failureName(anomaly) === failure);
  // A system that was still catching up has no verdict yet.
  if ((gaveUpEarly && wait.value === 'progressing') || ((isQuick || gaveUpEarly) && !isHasty && isFailing)) {
    ({ results, operations } = await simulateRun(options, extras));
  }
  return {
    seenMs: seenMs(failure, results, operations),
    isFailing: results.anomalies.some((anomaly) => failureName(anomaly) === failure),
    size: sizeOf(options, results, operations),
  };
}

/** A run's main anomaly, or null if there are no anomalies. */
export function failureOf({ anomalies }: Results): Anomaly | null {
  return anomalies[0] ?? null;
}

/** A name that identifies a failure's cause. It consists of the anomaly kind and, for a crash, the last line of output with numbers masked. */
export function failureName({ kind, details }: Anomaly): string {
  if (kind !== 'node-crash') return kind;
  return `${kind}: ${lastOutputLine(String(details?.output ?? ''))?.replaceAll(/\w*\d\w*/g, '#')}`;
}

/**
 * Returns the time at which `failure` became visible, in milliseconds since the start of the run. This is when the last of the operations that prove
 * it completed. Returns null unless `failure` is the run's first reported anomaly.
 */
export function seenMs(failure: string, results: Results, history: readonly Operation[]): number | null {
  const found = failureOf(results);
  if (found === null || failureName(found) !== failure) return null;
  const proving = new Set(found.operations);
  const times = pairOperations(history)
    .filter(({ invocation, completion }) => proving.has(invocation.index) || proving.has(completion?.index ?? -1))
    .map(({ invocation, completion }) => (completion ?? invocation).time ?? 0);
  return Math.max(0, ...times) / 1e6;
}

export function sizeOf(
  { nodes, concurrency, readers }: RunSpec,
  { faults }: Results,
  history: readonly Operation[],
): Size {
  const [begun, ended] = ['invoke', 'info'].map(
    (type) => history.find((each) => each.f === 'recovery' && each.type === type)?.index,
  );
  const isOfRecovery = ({ index }: Operation): boolean =>
    index > (begun ?? history.length) && index < (ended ?? history.length);
  const all = clientPairs(history).map(({ invocation }) => invocation);
  const operations = all.filter((operation) => !isOfRecovery(operation));
  const distinct = new Set(operations.map(({ final, node, key, index }) => (final ? `${node} ${key}` : index)));
  const recovering = new Set(all.filter(isOfRecovery).map(({ node }) => node));
  return {
    faults: faults.length,
    operations: distinct.size + recovering.size,
    clients: concurrency + readers,
    keys: new Set(operations.flatMap(({ key }) => (key === undefined ? [] : [key]))).size,
    nodes: nodes.length,
    seconds: (history.at(-1)?.time ?? 0) / 1e9,
  };
}

interface FailedScript {
  /** The run with all its faults and operations. */
  readonly run: ScriptedRun;
  /**
   * The same run, without the script entries where a client asked the workload for an operation and got none. Asking can change the workload's state,
   * so this run may behave differently.
   */
  readonly withoutEmptyCalls: ScriptedRun;
  /** The failure's name, as returned by `failureName`. */
  readonly failure: string;
  /** A one-sentence description of the failure. */
  readonly sentence: string;
  /** The time at which the failure became visible, in milliseconds since the start of the run. */
  readonly seenMs: number;
}

/**
 * Converts a failed run into a script by repeating it and recording all of its faults and operations. Returns null if the repeated run differs from
 * the original.
 *
 * The script omits the initial operations that only check that the clients work, so the load starts immediately. All other events keep their original
 * times.
 */
export async function asScript(
  options: RunSpec,
  results: Results,
  history: readonly Operation[],
  definitions: Definitions = {},
): Promise<FailedScript | null> {
  const anomaly = failureOf(results);
  const atMs = anomaly === null ? null : seenMs(failureName(anomaly), results, history);
  if (anomaly === null || atMs === null) return null;
  const noted: ScriptedOperation[] = [];
  const emptyCalls = new Set<ScriptedOperation>();
  const { operations } = await simulateUnjudged(options, {
    ...definitions,
    operationAsked: (operation, isEmptyCall) => {
      noted.push(operation);
      if (isEmptyCall) emptyCalls.add(operation);
    },
  });
  if (operations.length !== history.length || operations.some((operation, place) => !isSame(operation, history[place])))
    return null;
  const ending = options.script?.ending ?? wholeEnding;
  const loadBeganNs = history.find(({ f, type }) => f === firstOperations && type === 'info')?.time ?? 0;
  const inScript = (asked: readonly ScriptedOperation[]): readonly ScriptedOperation[] =>
    asked.map((operation) => ({ ...operation, atNs: operation.atNs + loadBeganNs }));
  const run = {
    ...scripted(options, { faults: planOf(history), operations: inScript(noted), ending }),
    timeLimitMs: options.timeLimitMs + Math.ceil(loadBeganNs / 1e6),
  };
  return {
    run,
    withoutEmptyCalls: withChange(run, {
      operations: inScript(noted.filter((operation) => !emptyCalls.has(operation))),
    }),
    failure: failureName(anomaly),
    sentence: anomaly.sentence,
    seenMs: atMs,
  };
}

function isSame(operation: Operation, other: Operation | undefined): boolean {
  return other !== undefined && formatOperation(operation) === formatOperation(other);
}
