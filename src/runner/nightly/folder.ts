// Reads and writes the folder of a nightly run. The manifest, with the options and tests, is
// written first, and the record of each run is appended when it ends (many/record-log.ts).
//
// Each shard has such a folder, and the folders are merged afterwards.

import { existsSync, mkdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { type Outcome, UsageError } from '../../base/errors.ts';
import type { DirectoryLock } from '../../base/ports/disk.ts';
import { lockDirectory } from '../../base/real/directory-lock.ts';
import { listSubdirectories, resolveFile } from '../../base/real/folder-files.ts';
import { recordOf } from '../../base/value-checks.ts';
import { makeDirectories } from '../../controller/store/run-folder.ts';
import type { RunRecord } from '../many/record.ts';
import { RecordFile } from '../many/record-file.ts';
import { resultFiles } from '../many/report/write-report.ts';
import { formerSummaryFile } from './migrations/summary.ts';
import { damagedError, parseStored, readJson, wrapWriteErrors, writeStored } from './stored-file.ts';
import { readRecords } from './stored-records.ts';
import { manifestFormat, type NightlyManifest, type StoredSummary, summaryFormat } from './stored-schema.ts';

export interface StoredNightly {
  readonly folder: string;
  readonly manifest: NightlyManifest;
  /**
   * One record for each run. Each iteration may read them from the folder, and then throws a
   * UsageError, at its end at the latest, if they are damaged or incomplete.
   */
  readonly records: Iterable<RunRecord>;
  /** Says why nothing can show that the records are complete, if that is so. */
  readonly doubt?: string | undefined;
}

/** Creates a folder without records. */
export function createNightly(nightlyDir: string, manifest: NightlyManifest): StoredNightly {
  const folder = join(nightlyDir, manifest.id);
  makeDirectories(nightlyDir, '--nightly-dir');
  // This fails if another nightly run has begun in the same millisecond, and so keeps its files.
  wrapWriteErrors(folder, mkdirSync);
  new RecordFile(folder, '--nightly-dir').rewrite([]);
  writeManifest(folder, manifest);
  return { folder, manifest, records: [] };
}

/**
 * Locks a nightly run so that two processes cannot execute the same runs. The lock is released when
 * it is disposed, or when this process exits. Rejects with an `already-running` UsageError if
 * another process holds the lock.
 */
export async function lockNightly({
  folder,
  manifest,
}: Pick<StoredNightly, 'folder' | 'manifest'>): Promise<Disposable> {
  // The lock is a socket. It lives outside the nightly run's folder, because people copy and upload
  // that folder, and sockets cannot be copied.
  const directory = join(tmpdir(), `raft-chaos-nightly-${manifest.id}`);
  wrapWriteErrors(directory, () => mkdirSync(directory, { recursive: true }), null);

  const lock = await new Promise<Outcome<DirectoryLock>>((resolve) => lockDirectory(directory, resolve));
  if (lock.ok) {
    return { [Symbol.dispose]: () => rmSync(directory, { recursive: true, force: true }) };
  }
  if (lock.error.code !== 'directory-in-use') {
    throw lock.error;
  }
  throw new UsageError('already-running', `${folder} is in use by another process`, {
    remedy: 'Wait for it to finish, or omit --resume to start a new nightly run.',
  });
}

export function writeManifest(folder: string, manifest: NightlyManifest): void {
  writeStored(join(folder, resultFiles.manifest), manifest, manifestFormat);
}

/** Throws a UsageError if the manifest is missing, damaged or of a newer version. */
export function readManifest(folder: string): NightlyManifest {
  return readVersionedManifest(folder).manifest;
}

function readVersionedManifest(folder: string) {
  const path = resolveFile(folder, resultFiles.manifest) ?? refuseFolder(folder, resultFiles.manifest);
  const document = readJson(path, manifestFormat);
  return { manifest: parseStored(document, manifestFormat, path), hasVersion: 'format' in recordOf(document) };
}

/** Throws a UsageError if the manifest or the summary is not understood, or if they disagree. */
export function readNightly(folder: string): StoredNightly {
  return readAgainst(folder, findSummary);
}

/** Like `readNightly`, as if the folder had no summary. */
export function readWithoutSummary(folder: string): StoredNightly {
  return readAgainst(folder, () => null);
}

function readAgainst(folder: string, summaryOf: typeof findSummary): StoredNightly {
  const { manifest, hasVersion } = readVersionedManifest(folder);
  const summary = summaryOf(folder);
  if (summary !== null && summary.id !== manifest.id) {
    const problem = `has the summary of ${summary.id}, but the manifest of ${manifest.id}`;
    throw damagedError(manifestFormat, folder, problem);
  }

  // A merge replaces the records of its folder, so the summary may still be that of an earlier one.
  const summarized = manifest.merged === undefined ? (summary?.tests ?? []) : [];
  const source = { folder, manifest, mayRepeatRuns: !hasVersion, summarized };
  const isUnchecked = manifest.isFinished && manifest.digest === undefined && summary === null;
  const doubt = `${basename(folder)} has no ${resultFiles.summary}, so its records may be incomplete.`;
  return { folder, manifest, records: { [Symbol.iterator]: () => readRecords(source) }, ...(isUnchecked && { doubt }) };
}

/** Reads a nightly run's results. Throws a UsageError if they are missing or not understood. */
export function readSummary(folder: string): StoredSummary {
  return findSummary(folder) ?? refuseFolder(folder, resultFiles.summary);
}

function findSummary(folder: string): StoredSummary | null {
  const path = resolveFile(folder, resultFiles.summary) ?? resolveFile(folder, formerSummaryFile);
  return path === null ? null : parseStored(readJson(path, summaryFormat), summaryFormat, path);
}

function refuseFolder(folder: string, missingFile: string): never {
  throw new UsageError('not-a-nightly-run', `${folder} is not a nightly run: ${missingFile} is missing`, {
    remedy: 'Pass a folder created by `raft-chaos nightly`, such as nightly-runs/20261218T230000Z.',
  });
}

/** Returns the latest nightly run if it is unfinished, or null otherwise. */
export function findUnfinished(nightlyDir: string): StoredNightly | null {
  const folders = listSubdirectories(nightlyDir).map((name) => join(nightlyDir, name));
  const newest = folders.findLast((folder) => existsSync(join(folder, resultFiles.manifest)));
  return newest === undefined || readManifest(newest).isFinished ? null : readNightly(newest);
}
