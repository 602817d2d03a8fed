// Reads what a replay needs from the original run's folder or report, and compares the replay with
// the original. A simulation needs only its options. A Docker run also needs its episodes, which
// come from its history.

import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { UsageError } from '../../base/errors.ts';
import { resolveFile } from '../../base/real/folder-files.ts';
import type { Results } from '../../checker/verdict.ts';
import { capabilitiesOf } from '../../cluster/capabilities.ts';
import { checkRun } from '../check/check-run.ts';
import { type AnalyzedRun, recurrenceIn, type TargetFailure, targetFailureOf } from '../recurrence.ts';
import type { Definitions } from '../spec/definitions.ts';
import { withPlayedEpisodes } from '../spec/run-spec.ts';
import { withRecordedFaults } from './migrations/faults.ts';
import { type EmbeddedRun, isReportPath, readEmbeddedRun } from './report-data.ts';
import { readResults, readRunHistory, readTestRecord, runFiles, type TestRecord } from './run-folder.ts';
import type { StoredRun } from './stored-run.ts';

export interface OriginalRun {
  readonly test: TestRecord;
  readonly results: Results;
  /** The failure that a replay should reproduce. Null unless the verdict was invalid. */
  readonly failure: TargetFailure | null;
  readonly historySha256: string;
}

/**
 * Reads a stored run for replay. Throws a UsageError if the folder does not contain a run, or if
 * the run's history is missing or has been modified.
 */
export function readOriginal(folder: string, { workload }: Definitions = {}): OriginalRun {
  const test = readTestRecord(folder);
  const path = join(folder, runFiles.history);
  if (resolveFile(folder, runFiles.history) === null) {
    const reason = test.ending === undefined ? 'the run recorded no operations' : 'it was deleted after the run';
    throw new UsageError('no-replay', `${path} not found: ${reason}`, { remedy: remedyWithoutHistory(test) });
  }

  const historySha256 = createHash('sha256').update(readFileSync(path)).digest('hex');
  if (test.ending !== undefined && test.ending.historySha256 !== historySha256) {
    throw new UsageError('history-changed', `${path} does not match its recorded hash`, {
      remedy: `The file was modified or corrupted after the run. ${remedyWithoutHistory(test)}`,
    });
  }

  const { operations } = readRunHistory(folder);
  const results = readResults(folder) ?? checkRun(test.options, operations, { workload });
  const failure = storedFailureOf({ test, results, operations });
  return { test, results, failure, historySha256 };
}

/** Returns the failure to reproduce. For a shrunk run, it is the one that shrinking preserved. */
export function storedFailureOf(run: Pick<StoredRun, 'test' | 'results' | 'operations'>): TargetFailure | null {
  const { options, shrunkFrom } = run.test;
  return targetFailureOf({ ...run, options }, shrunkFrom?.failure.signature);
}

/**
 * In Docker, the episodes that a seed draws depend on measured times, so a replay needs them. So
 * does a run from before all faults were in episodes, since its seed now gives other faults.
 */
export function testToReplay({ test, operations }: Pick<StoredRun, 'test' | 'operations'>): TestRecord {
  if (test.historyFormat === 0) {
    return { ...test, options: withRecordedFaults(test.options, operations) };
  }
  return capabilitiesOf(test.options).isDeterministic
    ? test
    : { ...test, options: withPlayedEpisodes(test.options, operations) };
}

function remedyWithoutHistory({ command, options }: TestRecord): string {
  // A Docker run that was itself a replay has no command line that can repeat it. Its faults were
  // recorded only in its history file, which is now missing or damaged.
  const isUnrepeatable = !capabilitiesOf(options).isDeterministic && command.startsWith('raft-chaos replay ');
  return isUnrepeatable
    ? 'The run cannot be replayed, because its faults were recorded only in this file. Restore the file.'
    : `If you trust its command, run the test again: ${command}`;
}

type OriginalResults = EmbeddedRun['results'];

/** A Docker run to replay, with the same episodes. */
export interface DockerOriginal extends Pick<OriginalRun, 'test' | 'failure'> {
  readonly results: OriginalResults;
}

/**
 * A simulated run to replay. The options fully determine the run, so the history is not required.
 */
export interface SimulatedOriginal {
  readonly test: TestRecord;
  /** The run's results. Null if the history was lost before the run was checked. */
  readonly results: OriginalResults | null;
  /** The failure to reproduce. Null if the run found none, or if its history is lost. */
  readonly failure: TargetFailure | null;
  /** The hash of the original history. Null if unknown. */
  readonly historySha256: string | null;
  /**
   * The state of the original history file. If it is `readable`, the replay can be compared with it
   * line by line. It is `absent` if the run was read from a report. An error says why the file in
   * the run's folder is unusable.
   */
  readonly history: 'readable' | 'absent' | UsageError;
}

/** Reads the options of the run whose folder or report is at `path`. */
export function readTestToReplay(path: string): TestRecord {
  return isReportPath(path) ? readEmbeddedRun(path).test : readTestRecord(path);
}

/**
 * Reads the run whose folder or report is at `path`. Throws a UsageError if it cannot be replayed.
 */
export function readRunToReplay(path: string, definitions: Definitions): DockerOriginal | SimulatedOriginal {
  if (isReportPath(path)) {
    return readReportToReplay(path);
  }
  const test = readTestRecord(path);
  if (!capabilitiesOf(test.options).isDeterministic) {
    const original = readOriginal(path, definitions);
    return { ...original, test: testToReplay({ test, ...readRunHistory(path) }) };
  }

  // A simulation can be replayed even if its history is lost or damaged.
  try {
    const original = readOriginal(path, definitions);
    return { ...original, test: testToReplay({ test, ...readRunHistory(path) }), history: 'readable' };
  } catch (error) {
    if (!(error instanceof UsageError)) {
      throw error;
    }
    const historySha256 = test.ending?.historySha256 ?? null;
    return { test, results: readResults(path), failure: null, historySha256, history: error };
  }
}

function readReportToReplay(path: string): DockerOriginal | SimulatedOriginal {
  const { test, results, failure } = readEmbeddedRun(path);
  return capabilitiesOf(test.options).isDeterministic
    ? { test, results, failure, historySha256: test.ending?.historySha256 ?? null, history: 'absent' }
    : { test, results, failure };
}

type Original = Pick<DockerOriginal, 'results' | 'failure'>;

/** Whether a replay has the original's failure or, if there was none, its verdict. */
export function isReproduced({ results, failure }: Original, replayed: AnalyzedRun): boolean {
  return failure === null ? replayed.results.valid === results.valid : recurrenceIn(replayed, failure) === 'recurred';
}

export interface ReplaySummary {
  readonly times: number;
  readonly reproduced: number;
  /** The fraction of replays that reproduced the original result. Null if there were no replays. */
  readonly rate: number | null;
  /** The 95% confidence interval of `rate`. */
  readonly interval: readonly [low: number, high: number] | null;
}

/** Counts how many replays had the same result as the original. */
export function summarizeReplays(original: Original, replayed: readonly AnalyzedRun[]): ReplaySummary {
  const times = replayed.length;
  const reproduced = replayed.filter((run) => isReproduced(original, run)).length;
  if (times === 0) {
    return { times, reproduced, rate: null, interval: null };
  }
  return { times, reproduced, rate: reproduced / times, interval: wilsonInterval(reproduced, times) };
}

/** The one-based number of the first line at which two histories differ. */
export function firstDifferingLine(originalFolder: string, { folder }: StoredRun): number {
  const historyLines = (run: string) => readFileSync(join(run, runFiles.history), 'utf8').split('\n');
  const original = historyLines(originalFolder);
  const replayed = historyLines(folder);
  const index = original.findIndex((line, index) => line !== replayed[index]);
  return index < 0 ? original.length : index + 1;
}

/**
 * The 95% Wilson score interval for a success rate. It remains accurate for small samples and for
 * rates near 0 or 1.
 */
export function wilsonInterval(successes: number, trials: number): readonly [low: number, high: number] {
  const z = 1.96;
  const rate = successes / trials;
  const center = rate + (z * z) / (2 * trials);
  const spread = z * Math.sqrt((rate * (1 - rate)) / trials + (z * z) / (4 * trials * trials));
  const scale = 1 + (z * z) / trials;
  return [Math.max(0, (center - spread) / scale), Math.min(1, (center + spread) / scale)];
}
