import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { UsageError } from '../../base/errors.ts';
import { resolveFile } from '../../base/real/folder-files.ts';
import type { Results } from '../../checker/verdict.ts';
import { type PlannedFault, planOf } from '../../nemesis/plan.ts';
import { judgeRun } from '../check/check-run.ts';
import { failureName, failureOf } from '../shrink/trial.ts';
import type { Definitions } from '../spec/definitions.ts';
import { readResults, readRunHistory, readTestRecord, runFiles, type TestRecord } from './run-folder.ts';
import type { StoredRun } from './stored-run.ts';

export interface Original {
  readonly test: TestRecord;
  readonly results: Results;
  readonly historySha256: string;
  /** The run's faults, with their targets and times. */
  readonly plan: readonly PlannedFault[];
}

/**
 * Reads a stored run for replay. Throws a UsageError if the folder does not contain a run, or if the run's history is missing or has been modified.
 */
export function readOriginal(folder: string, { workload }: Definitions = {}): Original {
  const test = readTestRecord(folder);
  const path = join(folder, runFiles.history);
  if (resolveFile(folder, runFiles.history) === null) {
    const why = test.ending === undefined ? 'the run ended before anything was done' : 'it was removed since';
    throw new UsageError('no-replay', `there is no ${path}: ${why}`, { remedy: remedyWithoutHistory(test) });
  }
  const historySha256 = sha256Of(path);
  if (test.ending !== undefined && test.ending.historySha256 !== historySha256) {
    throw new UsageError('history-changed', `${path} is not the history that the run wrote`, {
      remedy: `The file was changed or damaged since. ${remedyWithoutHistory(test)}`,
    });
  }
  const { operations } = readRunHistory(folder);
  const results = readResults(folder) ?? judgeRun(test.options, operations, { workload });
  return { test, results, historySha256, plan: planOf(operations) };
}

function remedyWithoutHistory({ command, options }: TestRecord): string {
  // A Docker run that was itself a replay has no command line that can repeat it. Its faults were recorded only in its history file, which is now
  // missing or damaged.
  const isLost = options.backend !== 'sim' && command.startsWith('raft-chaos replay ');
  return isLost
    ? 'The run cannot be repeated, because only this file had its faults. Restore it.'
    : `Make the run again by its command: ${command}`;
}

/** A simulated run to replay. The options fully determine the run, so the history is not required. */
export interface SimulatedOriginal {
  readonly test: TestRecord;
  /** The run's results. Null if the history was lost before the run was judged. */
  readonly results: Results | null;
  /** The hash of the original history. Null if unknown. */
  readonly historySha256: string | null;
  /** The error from reading the history, or null if the history is readable. */
  readonly damage: UsageError | null;
}

/** Reads a simulated run for replay. Returns null for a Docker run. Throws a UsageError if `test.json` is missing or malformed. */
export function readSimulated(folder: string, definitions: Definitions = {}): SimulatedOriginal | null {
  const test = readTestRecord(folder);
  if (test.options.backend !== 'sim') return null;
  try {
    return { ...readOriginal(folder, definitions), damage: null };
  } catch (damage) {
    if (!(damage instanceof UsageError)) throw damage;
    return { test, results: readResults(folder), historySha256: test.ending?.historySha256 ?? null, damage };
  }
}

/**
 * Whether a replay reproduced the original run. If the original was invalid, the replay must show the same failure as the original's first anomaly.
 * Otherwise, the verdicts must match.
 */
export function isReproduced(original: Results, replayed: Results): boolean {
  const failure = failureOf(original);
  if (original.valid !== false || failure === null) return replayed.valid === original.valid;
  return replayed.anomalies.some((anomaly) => failureName(anomaly) === failureName(failure));
}

export interface Reproduction {
  readonly times: number;
  readonly reproduced: number;
  /** The fraction of replays that reproduced the original result. Null if there were no replays. */
  readonly rate: number | null;
  readonly interval: readonly [low: number, high: number] | null;
}

/** Counts how many replays had the same result as the original. */
export function reproductionOf(original: Results, replayed: readonly Results[]): Reproduction {
  const times = replayed.length;
  const reproduced = replayed.filter((results) => isReproduced(original, results)).length;
  if (times === 0) return { times, reproduced, rate: null, interval: null };
  return { times, reproduced, rate: reproduced / times, interval: rateInterval(reproduced, times) };
}

/** The one-based number of the first line at which two histories differ. */
export function firstDifference(originalFolder: string, { folder }: StoredRun): number {
  const [original, replayed] = [originalFolder, folder].map((each) =>
    readFileSync(join(each, runFiles.history), 'utf8').split('\n'),
  );
  const at = (original ?? []).findIndex((line, place) => line !== replayed?.[place]);
  return at < 0 ? (original?.length ?? 0) : at + 1;
}

/** The 95% Wilson score interval for a success rate. It remains accurate for small samples and for rates near 0 or 1. */
export function rateInterval(successes: number, trials: number): readonly [low: number, high: number] {
  const z = 1.96;
  const rate = successes / trials;
  const centre = rate + (z * z) / (2 * trials);
  const spread = z * Math.sqrt((rate * (1 - rate)) / trials + (z * z) / (4 * trials * trials));
  const scale = 1 + (z * z) / trials;
  return [Math.max(0, (centre - spread) / scale), Math.min(1, (centre + spread) / scale)];
}

function sha256Of(path: string): string {
  return createHash('sha256').update(readFileSync(path)).digest('hex');
}
