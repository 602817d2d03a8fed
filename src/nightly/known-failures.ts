import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import * as v from 'valibot';
import { asChaosError, UsageError } from '../base/errors.ts';
import { checkOutput, replaceFile, resolveFile } from '../base/real/folder-files.ts';
import { makeDirectories } from '../controller/store/run-folder.ts';
import { knownFailureSchema, pastNightlySchema } from '../controller/store/schemas.ts';
import { parseJson } from '../history/formats/json.ts';
import { wrapWriteErrors } from './folder.ts';
import type { KnownFailure, NightlyRecord, NightlyRef, PastNightly } from './nightly-record.ts';
import { toPastNightly } from './triage.ts';

/**
 * The file that stores earlier nightly runs' results for trend reporting. It sits next to the
 * nightly run folders. Known failures are kept in a separate file, so that they can be checked into
 * version control.
 */
const historyFile = 'history.jsonl';

/**
 * Checks that the results file and the known-failures file are writable. Called before the nightly
 * run starts, so that a problem does not surface only after hours of runs.
 */
export function checkWritable(nightlyDir: string, knownFailuresPath: string): void {
  makeDirectories(nightlyDir, '--nightly-dir');
  wrapWriteErrors(join(nightlyDir, historyFile), checkOutput);
  wrapWriteErrors(knownFailuresPath, checkOutput, '--known-failures');
}

/** Reads the results of earlier nightly runs, oldest first. Corrupt lines are ignored. */
export function readPastNightlies(nightlyDir: string): readonly PastNightly[] {
  const path = resolveFile(nightlyDir, historyFile);
  const lines = path === null ? [] : readFileSync(path, 'utf8').split('\n');
  return lines.map(tryParseJson).filter((nightly): nightly is PastNightly => v.is(pastNightlySchema, nightly));
}

/**
 * Adds a nightly run to the stored results, replacing any existing entry if the nightly run has
 * been summarized again.
 */
export function saveToHistory(nightlyDir: string, nightly: NightlyRecord): void {
  const entries = [...readPastNightlies(nightlyDir).filter(({ id }) => id !== nightly.id), toPastNightly(nightly)];
  const lines = entries
    .toSorted((a, b) => (a.startedAt < b.startedAt ? -1 : 1))
    .map((past) => `${JSON.stringify(past)}\n`);
  wrapWriteErrors(join(nightlyDir, historyFile), (path) => replaceFile(path, lines));
}

export function regressionTestName({ fingerprint, command }: KnownFailure): string {
  const [, seed = ''] = /--seed (\d+)/.exec(command) ?? [];
  return `known failure ${fingerprint}, seed ${seed}`;
}

/**
 * Updates the list of known failures after a nightly run. A failure that did not recur is credited
 * with its test's valid runs, and counts as fixed once it has `cleanRunsNeeded` of them. Returns
 * the remaining failures and the fixed ones.
 *
 * An unfinished nightly run (`isComplete` is false) earns no credit, because its runs would be
 * counted again when it is resumed.
 */
export function updateKnownFailures(
  known: readonly KnownFailure[],
  { groups, tests, ...current }: NightlyRecord,
  isComplete: boolean,
): { readonly failures: readonly KnownFailure[]; readonly fixed: readonly KnownFailure[] } {
  const ref: NightlyRef = { id: current.id, startedAt: current.startedAt, commit: current.commit };
  const seen = groups.flatMap(({ fingerprint, runs, firstSeen, rate }): KnownFailure[] => {
    const previous = known.find((failure) => failure.fingerprint === fingerprint);
    // If the failure recurred only in the test that reruns its known seed, keep the earlier
    // estimate of the failure rate. Repeating a single seed says nothing about the rate.
    const { test, cleanRunsNeeded } =
      previous !== undefined && rate.test === regressionTestName(previous) ? previous : rate;
    return runs.slice(0, 1).map(({ command }) => ({
      fingerprint,
      command,
      firstSeen,
      lastSeen: ref,
      cleanRuns: 0,
      cleanRunsNeeded,
      test,
    }));
  });
  const absent = known
    .filter(({ fingerprint }) => !seen.some((failure) => failure.fingerprint === fingerprint))
    .map((failure) => {
      const valid = tests.find(({ name }) => name === failure.test)?.counts.valid ?? 0;
      return { ...failure, cleanRuns: failure.cleanRuns + (isComplete ? valid : 0) };
    });
  const isFixed = ({ cleanRuns, cleanRunsNeeded }: KnownFailure): boolean => cleanRuns >= cleanRunsNeeded;
  return {
    failures: [...seen, ...absent.filter((failure) => !isFixed(failure))],
    fixed: absent.filter(isFixed),
  };
}

interface KnownFailuresFile {
  readonly format: 1;
  readonly failures: readonly KnownFailure[];
}

/**
 * Reads the known failures. Returns an empty list if the file does not exist. Throws a UsageError
 * if it is malformed.
 */
export function readKnownFailures(path: string): readonly KnownFailure[] {
  if (!existsSync(path)) {
    return [];
  }
  const { failures } = (tryParseJson(readText(path)) ?? {}) as Partial<KnownFailuresFile>;
  if (failures !== undefined && v.is(v.array(knownFailureSchema), failures)) {
    return failures;
  }
  throw badFileError(`${path} is not a valid known-failures file`);
}

function readText(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch (thrown) {
    throw badFileError(asChaosError(thrown, `cannot read ${path}`).message);
  }
}

function badFileError(message: string): UsageError {
  return new UsageError('bad-known-failures', message, { remedy: 'Restore the file, or delete it to start over.' });
}

export function writeKnownFailures(path: string, failures: readonly KnownFailure[]): void {
  if (failures.length === 0 && !existsSync(path)) {
    return;
  }
  const file: KnownFailuresFile = { format: 1, failures };
  wrapWriteErrors(path, () => replaceFile(path, [`${JSON.stringify(file, null, 2)}\n`]), '--known-failures');
}

function tryParseJson(text: string): unknown {
  try {
    return parseJson(text);
  } catch {
    return null;
  }
}
