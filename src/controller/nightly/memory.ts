import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import * as v from 'valibot';
import { asChaosError, UsageError, writeError } from '../../base/errors.ts';
import { checkOutput, replaceFile, resolveFile } from '../../base/real/folder-files.ts';
import { parseJson } from '../../history/formats/json.ts';
import { knownFailureSchema, pastNightSchema } from '../store/record-shapes.ts';
import { makeDirectories } from '../store/run-folder.ts';
import type { KnownFailure, Night, NightMark, PastNight } from './record.ts';
import { remembered } from './triage.ts';

/**
 * The file that stores earlier nights' results for trend reporting. It sits next to the night folders. Known failures are kept in a separate file, so
 * that they can be checked into version control.
 */
const historyFile = 'history.jsonl';

/**
 * Checks that the results file and the known-failures file are writable. Called before the night starts, so that a problem does not surface only
 * after hours of runs.
 */
export function checkMemory(nightsDirectory: string, ledger: string): void {
  makeDirectories(nightsDirectory, '--nights-dir');
  writing(join(nightsDirectory, historyFile), '--nights-dir', checkOutput);
  writing(ledger, '--ledger', checkOutput);
}

/** Reads the results of earlier nights, oldest first. Corrupt lines are ignored. */
export function readPast(nightsDirectory: string): readonly PastNight[] {
  const path = resolveFile(nightsDirectory, historyFile);
  const lines = path === null ? [] : readFileSync(path, 'utf8').split('\n');
  return lines.map(parsed).filter((night): night is PastNight => v.is(pastNightSchema, night));
}

/** Adds a night to the stored results, replacing any existing entry if the night has been judged again. */
export function remember(nightsDirectory: string, night: Night): void {
  const nights = [...readPast(nightsDirectory).filter(({ id }) => id !== night.id), remembered(night)];
  const lines = nights
    .toSorted((a, b) => (a.startedAt < b.startedAt ? -1 : 1))
    .map((past) => `${JSON.stringify(past)}\n`);
  writing(join(nightsDirectory, historyFile), '--nights-dir', (path) => replaceFile(path, lines));
}

export function nameOfTest({ fingerprint, command }: KnownFailure): string {
  const [, seed = ''] = /--seed (\d+)/.exec(command) ?? [];
  return `known failure ${fingerprint}, seed ${seed}`;
}

/**
 * Updates the list of known failures after a night. A failure that did not recur is credited with its test's valid runs, and counts as fixed once it
 * has `cleanRunsNeeded` of them. Returns the remaining failures and the fixed ones.
 *
 * An unfinished night (`isWhole` is false) earns no credit, because its runs would be counted again when it is resumed.
 */
export function afterNight(
  known: readonly KnownFailure[],
  { groups, tests, ...tonight }: Night,
  isWhole: boolean,
): { readonly failures: readonly KnownFailure[]; readonly mended: readonly KnownFailure[] } {
  const mark: NightMark = { id: tonight.id, startedAt: tonight.startedAt, commit: tonight.commit };
  const fresh = groups.flatMap(({ fingerprint, runs, first, rate }): KnownFailure[] => {
    const before = known.find((failure) => failure.fingerprint === fingerprint);
    // If the failure recurred only in the test that reruns its known seed, keep the earlier estimate of the failure rate. Repeating a single seed
    // says nothing about the rate.
    const { test, cleanRunsNeeded } = before !== undefined && rate.test === nameOfTest(before) ? before : rate;
    return runs.slice(0, 1).map(({ command }) => ({
      ...{ fingerprint, command, first, last: mark, cleanRuns: 0, cleanRunsNeeded, test },
    }));
  });
  const absent = known
    .filter(({ fingerprint }) => !fresh.some((failure) => failure.fingerprint === fingerprint))
    .map((failure) => {
      const valid = tests.find(({ name }) => name === failure.test)?.counts.valid ?? 0;
      return { ...failure, cleanRuns: failure.cleanRuns + (isWhole ? valid : 0) };
    });
  const isMended = ({ cleanRuns, cleanRunsNeeded }: KnownFailure): boolean => cleanRuns >= cleanRunsNeeded;
  return {
    failures: [...fresh, ...absent.filter((failure) => !isMended(failure))],
    mended: absent.filter(isMended),
  };
}

interface Ledger {
  readonly format: 1;
  readonly failures: readonly KnownFailure[];
}

/** Reads the known failures. Returns an empty list if the file does not exist. Throws a UsageError if it is malformed. */
export function readLedger(path: string): readonly KnownFailure[] {
  if (!existsSync(path)) return [];
  const { failures } = (parsed(contentOf(path)) ?? {}) as Partial<Ledger>;
  if (failures !== undefined && v.is(v.array(knownFailureSchema), failures)) return failures;
  throw badLedger(`${path} is not a list of failures that \`raft-chaos nightly\` has written`);
}

function contentOf(ledger: string): string {
  try {
    return readFileSync(ledger, 'utf8');
  } catch (thrown) {
    throw badLedger(asChaosError(thrown, `cannot read ${ledger}`).message);
  }
}

function badLedger(message: string): UsageError {
  return new UsageError('bad-ledger', message, { remedy: 'Restore the file, or remove it to begin anew.' });
}

export function writeLedger(path: string, failures: readonly KnownFailure[]): void {
  if (failures.length === 0 && !existsSync(path)) return;
  const ledger: Ledger = { format: 1, failures };
  writing(path, '--ledger', () => replaceFile(path, [`${JSON.stringify(ledger, null, 2)}\n`]));
}

function parsed(text: string): unknown {
  try {
    return parseJson(text);
  } catch {
    return null;
  }
}

/** Calls `write`, and converts any error to a user-facing one that suggests using `flag` to choose a different path. */
function writing(path: string, flag: string, write: (path: string) => void): void {
  try {
    write(path);
  } catch (thrown) {
    throw writeError(thrown, path, flag);
  }
}
