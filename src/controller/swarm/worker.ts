import { AbortedError, asChaosError } from '../../base/errors.ts';
import { firstOfEachKind, type Validity } from '../../checker/verdict.ts';
import type { Operation } from '../../history/operation.ts';
import type { SystemDefinition } from '../../system/definition.ts';
import type { RunOptions } from '../options.ts';
import { simulateRun } from '../simulation.ts';
import { loadModules, type UserModules } from '../user-module.ts';

export interface SwarmTask {
  readonly options: RunOptions;
  readonly modules: UserModules;
  /** Whether to include the history in the result. */
  readonly withHistory?: boolean;
}

/** The subset of a run's results that the swarm keeps. */
export interface SwarmRun {
  readonly options: RunOptions;
  /** The verdict on the run's history. Null if the harness itself failed. */
  readonly valid: Validity | null;
  /** The code of the AbortedError that ended the run, if any. Such a run must not be repeated outside of the pool. */
  readonly abortCode?: string;
  readonly summary: string;
  /** The first anomaly of each kind. */
  readonly anomalies: readonly { readonly kind: string; readonly sentence: string }[];
  /** The hash of the run's history. Empty if the harness failed. */
  readonly historySha256: string;
  /** The number of faults that left a healthy majority for long enough that the checker required the system to make progress. */
  readonly fairWindows: number;
  readonly virtualNs: number;
  readonly eventCount: number;
  readonly reachedStates: readonly string[];
  readonly operations?: readonly Operation[];
}

let loading: Promise<SystemDefinition | undefined> | null = null;

/** The worker process's entry point. Executes one swarm run. */
export default async function runOfSwarm({ options, modules, withHistory = false }: SwarmTask): Promise<SwarmRun> {
  loading ??= loadModules(modules);
  const system = await loading;
  try {
    const { operations, results, ...run } = await simulateRun(options, { system });
    const { valid, summary } = results;
    const fairWindows = Number(results.checkers['progress']?.stats?.['healthyWindowsUnderFault'] ?? 0);
    return {
      options,
      valid,
      summary,
      ...run,
      ...(withHistory ? { operations } : {}),
      fairWindows,
      anomalies: firstOfEachKind(results.anomalies),
    };
  } catch (thrown) {
    if (thrown instanceof AbortedError) throw thrown;
    const { code, message } = asChaosError(thrown, 'the simulation failed');
    const nothing = {
      anomalies: [],
      historySha256: '',
      fairWindows: 0,
      virtualNs: 0,
      eventCount: 0,
      reachedStates: [],
    };
    return { options, valid: null, summary: `${code}: ${message}`, ...nothing };
  }
}
