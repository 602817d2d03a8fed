// The first step of shrinking. An ordinary run draws its faults and operations from its seed, so
// none can be removed without changing the rest. A script lists them, and can be edited. A
// run of episodes needs no script, because its episodes can be edited.

import { stringify } from '../../base/stringify.ts';
import type { Anomaly, Results } from '../../checker/verdict.ts';
import type { ScriptedCall, ScriptedOperation } from '../../controller/script.ts';
import { failuresOf } from '../../controller/signature.ts';
import { simulateUnchecked } from '../../controller/simulation.ts';
import type { Definitions } from '../../controller/spec/definitions.ts';
import { maxLoadMs, type RunSpec } from '../../controller/spec/run-spec.ts';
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
  /** The exact repetition of the failed run. */
  readonly run: ScriptedRun;
  /**
   * The same run without what rarely matters: the entries where the workload had no operation for a
   * client, and the harness's calls, except for a last wait to settle.
   */
  readonly plain: ScriptedRun;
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
 */
export default async function recordScript(
  { options, results, lines, signature }: FailedRun,
  definitions: Definitions,
): Promise<Recording | null> {
  const { history, ...scripts } = await simulateAndRecord(options, definitions);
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

  return { ...target, ...scripts, detectedMs, suspectTimesNs: findSuspects(anomaly, history) };
}

/** Simulates a run, and returns its history and its script. */
export async function simulateAndRecord(options: RunSpec, definitions: Definitions) {
  const operations: ScriptedOperation[] = [];
  const nonEmpty: ScriptedOperation[] = [];
  const calls: ScriptedCall[] = [];
  const ranks = new Map<string, number>();
  const { operations: history } = await simulateUnchecked(options, {
    ...definitions,
    onNextOperation: (operation, isEmpty) => {
      operations.push(operation);
      if (!isEmpty) {
        nonEmpty.push(operation);
      }
    },
    recorder: {
      onCall: (call) => calls.push(call),
      onFault: ({ phase, fault }, rank) => ranks.set(`${phase} ${fault}`, rank),
    },
  });
  if (options.script !== null) {
    const run = { ...options, script: options.script };
    return { history, run, plain: withScript(run, { operations: nonEmpty }) };
  }

  const faults = extractFaultPlan(history).map((fault) => ({
    ...fault,
    startRank: ranks.get(`injecting ${fault.name}`),
    stopRank: ranks.get(`healing ${fault.name}`),
  }));
  const { concurrency, readers, timeLimitMs } = options;
  // The load may have ended before or after the time limit. The call `end-load` has the exact time.
  const loadEndNs = calls.find(({ kind }) => kind === 'end-load')?.atNs ?? 0;
  const run = {
    ...toScriptedRun(options, { faults, operations, calls, recordedTimeLimitMs: timeLimitMs }),
    concurrency,
    readers,
    timeLimitMs: Math.max(1, Math.floor(loadEndNs / 1e6)),
  };
  const lastSettle = calls.filter(({ kind }) => kind === 'settle').slice(-1);
  return {
    history,
    run,
    plain: withScript(run, { operations: nonEmpty, calls: lastSettle, recordedTimeLimitMs: undefined }),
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
