// The first step of shrinking. An ordinary run draws its faults and operations from its seed, so
// none can be removed without changing the rest. A script lists them, and can be edited. A
// run of episodes needs no script, because its episodes can be edited.

import { stringify } from '../../base/stringify.ts';
import type { Anomaly, Results } from '../../checker/verdict.ts';
import type { ScriptedOperation } from '../../controller/script.ts';
import { failuresOf } from '../../controller/signature.ts';
import { simulateUnchecked } from '../../controller/simulation.ts';
import type { Definitions } from '../../controller/spec/definitions.ts';
import { maxLoadMs, type RunSpec } from '../../controller/spec/run-spec.ts';
import { isEvent, lastEvent } from '../../history/events.ts';
import { clientPairs, type Operation } from '../../history/operation.ts';
import { formatOperation } from '../../history/writer.ts';
import { extractFaultPlan } from '../../nemesis/plan.ts';
import type { SimulationPool } from '../pool.ts';
import { type ScriptedRun, toScriptedRun, withScript } from './reductions.ts';
import type { FailedEpisodes } from './shrink-episodes.ts';
import { detectionTimeMs, type TargetFailure, trialOf } from './trial.ts';

interface FailedRun {
  readonly options: RunSpec;
  readonly results: Results;
  /**
   * The failure that shrinking must preserve, as the ID of its signature, which identifies the same
   * failure in different runs. The default is the run's most severe failure.
   */
  readonly signature?: string | undefined;
  /** The history, formatted by `formatOperation`. */
  readonly lines: readonly string[];
}

type Recording = (FailedScript | FailedEpisodes) & {
  readonly failure: TargetFailure;
  /** A one-sentence description of the failure. */
  readonly sentence: string;
};

export interface FailedScript {
  /** The failed run as a script that lists all of its faults and operations. */
  readonly run: ScriptedRun;
  /**
   * The same run, without the script entries where a client polled the workload for an operation
   * and got none. Polling can change the workload's state, so this run may behave differently.
   */
  readonly withoutEmptyCalls: ScriptedRun;
  /** The time at which the failure became visible, in milliseconds since the start of the run. */
  readonly detectedMs: number;
  /** The invocation times of the operations that probably caused the failure, in nanoseconds. */
  readonly suspectTimesNs: readonly number[];
}

/** Executes `recordScript` in a process of the pool. */
export function recordScriptIn(pool: SimulationPool, run: FailedRun): Promise<Recording | null> {
  return pool.run(new URL('./record-script.js', import.meta.url), run, { timeLimitMs: maxLoadMs(run.options) });
}

/**
 * Converts a failed run into a script by repeating it and recording all of its faults and
 * operations. Returns null if the repeated run differs from the original.
 *
 * The original run began with a few operations that only checked that the clients work. The script
 * omits those. Its faults and other operations keep their original times.
 */
export default async function recordScript(
  { options, results, lines, signature }: FailedRun,
  definitions: Definitions,
): Promise<Recording | null> {
  const recorded: ScriptedOperation[] = [];
  const emptyCalls = new Set<ScriptedOperation>();
  const { operations: history } = await simulateUnchecked(options, {
    ...definitions,
    onNextOperation: (operation, isEmptyCall) => {
      recorded.push(operation);
      if (isEmptyCall) {
        emptyCalls.add(operation);
      }
    },
  });
  if (history.map(formatOperation).join('') !== lines.join('')) {
    return null;
  }

  const failures = failuresOf(options, results, history);
  const failure = signature === undefined ? failures[0] : failures.find((each) => each.signature.id === signature);
  if (failure === undefined) {
    return null;
  }
  const { anomaly } = failure;
  const detectedMs = detectionTimeMs(anomaly, history);
  const target = { failure: { signature: failure.signature.id, kind: anomaly.kind }, sentence: anomaly.sentence };
  const { plannedEpisodes } = options;
  if (plannedEpisodes !== undefined) {
    const trial = trialOf({ options, results, operations: history }, detectedMs);
    return { ...target, run: { ...options, plannedEpisodes }, trial };
  }

  // The load began after the check of the clients (`first-operations`). The times in `recorded`
  // count from then, whereas those in the script count from the start of the run.
  const loadStartNs = lastEvent(history, 'first-operations')?.time ?? 0;
  // The load may have continued past the time limit, if too few operations had succeeded by then.
  const loadEndNs = history.find((operation) => isEvent(operation, 'recovery'))?.time ?? 0;
  const offsetByLoadStart = (requests: readonly ScriptedOperation[]): readonly ScriptedOperation[] =>
    requests.map((operation) => ({ ...operation, atNs: operation.atNs + loadStartNs }));
  const run = {
    ...toScriptedRun(options, { faults: extractFaultPlan(history), operations: offsetByLoadStart(recorded) }),
    timeLimitMs: Math.max(options.timeLimitMs + Math.ceil(loadStartNs / 1e6), Math.floor(loadEndNs / 1e6)),
  };
  return {
    run,
    withoutEmptyCalls: withScript(run, {
      operations: offsetByLoadStart(recorded.filter((operation) => !emptyCalls.has(operation))),
    }),
    ...target,
    detectedMs,
    suspectTimesNs: findSuspects(anomaly, history),
  };
}

/**
 * Guesses which operations caused a failure, and returns their invocation times. Finds the first
 * word in the anomaly's details that is also an operation's value, such as `order-7`, and selects
 * all operations with that value.
 *
 * Words are searched because a user's check of the final state does not point to operations. But
 * it usually quotes database rows, which contain the values that clients sent.
 */
function findSuspects({ details = {} }: Anomaly, history: readonly Operation[]): readonly number[] {
  const invocations = clientPairs(history).map(({ invocation }) => invocation);
  const named = stringify(Object.values(details))
    .match(/[\w-]+/g)
    ?.find((word) => invocations.some(({ value }) => value === word));
  return named === undefined ? [] : invocations.filter(({ value }) => value === named).map(({ time = 0 }) => time);
}
