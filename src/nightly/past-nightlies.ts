// Keeps a few figures of every nightly run, even after its folder is deleted. They give the report
// its trends, and tell when a failure was first seen.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import * as v from 'valibot';
import { checkOutput, replaceFile, resolveFile } from '../base/real/folder-files.ts';
import { makeDirectories } from '../controller/store/run-folder.ts';
import { pastNightlySchema } from '../controller/store/schemas.ts';
import { parseUntrustedJson, wrapWriteErrors } from './folder.ts';
import type { NightlyRecord, PastNightly } from './nightly-record.ts';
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
  return lines.map(parseUntrustedJson).filter((nightly): nightly is PastNightly => v.is(pastNightlySchema, nightly));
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
