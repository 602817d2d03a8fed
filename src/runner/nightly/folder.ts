// Reads and writes the folder of a nightly run. The manifest, with the options and tests, is
// written first, and the record of each run is appended when it ends (many/record-log.ts).
//
// Each shard has such a folder, and the folders are merged afterwards.

import { copyFileSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import * as v from 'valibot';
import { asChaosError, type Outcome, UsageError, writeError } from '../../base/errors.ts';
import type { DirectoryLock } from '../../base/ports/disk.ts';
import { lockDirectory } from '../../base/real/directory-lock.ts';
import { listFilesRecursive, replaceFile, resolveFile } from '../../base/real/folder-files.ts';
import { makeDirectories } from '../../controller/store/run-folder.ts';
import { parseJson } from '../../history/formats/json.ts';
import type { RunRecord } from '../many/record.ts';
import { latestRecords, mapFolders } from '../many/record.ts';
import { resultFiles } from '../many/report/write-report.ts';
import type { RunPlan } from '../many/summarize.ts';
import type { Shard } from './scheduler.ts';
import { nightlySchema } from './stored-schema.ts';

export interface NightlyManifest extends RunPlan {
  readonly seed: number;
  /** The number of runs per test. Null for as many as time allows. */
  readonly runsPerTest: number | null;
  readonly shard: Shard;
  readonly budgetMs: number;
  /** The command-line options. `--resume` checks that the current options match them. */
  readonly options: Readonly<Record<string, unknown>>;
  /** Whether the nightly run was completed. False or absent if it was interrupted or killed. */
  readonly isFinished?: boolean;
}

export interface StoredNightly {
  readonly folder: string;
  readonly manifest: NightlyManifest;
  readonly records: readonly RunRecord[];
}

export function createNightly(nightlyDir: string, manifest: NightlyManifest): StoredNightly {
  const folder = join(nightlyDir, manifest.id);
  wrapWriteErrors(folder, () => {
    makeDirectories(folder, '--nightly-dir');
    writeManifest(folder, manifest);
  });
  const nightly = { folder, manifest, records: [] };
  writeRecords(nightly);
  return nightly;
}

/**
 * Rewrites the file of records. When a nightly run is resumed after a crash, this also removes any
 * incomplete last line.
 */
export function writeRecords({ folder, records }: Omit<StoredNightly, 'manifest'>): void {
  wrapWriteErrors(folder, () => replaceFile(join(folder, resultFiles.records), toJsonLines(records)));
}

/**
 * Locks a nightly run so that two processes cannot execute the same runs. Resolves to a function
 * that releases the lock. The lock is also released when this process exits. Rejects with an
 * `already-running` UsageError if another process holds the lock.
 */
export async function lockNightly({
  folder,
  manifest,
}: Pick<StoredNightly, 'folder' | 'manifest'>): Promise<() => void> {
  // The lock is a socket. It lives outside the nightly run's folder, because people copy and upload
  // that folder, and sockets cannot be copied.
  const directory = join(tmpdir(), `raft-chaos-nightly-${manifest.id}`);
  wrapWriteErrors(directory, () => mkdirSync(directory, { recursive: true }), null);

  const lock = await new Promise<Outcome<DirectoryLock>>((resolve) => lockDirectory(directory, resolve));
  if (lock.ok) {
    return () => rmSync(directory, { recursive: true, force: true });
  }
  if (lock.error.code !== 'directory-in-use') {
    throw lock.error;
  }
  throw new UsageError('already-running', `${folder} is in use by another process`, {
    remedy: 'Wait for it to finish, or omit --resume to start a new nightly run.',
  });
}

/** Marks the nightly run as completed, so that it is not resumed. */
export function markFinished({ folder, manifest }: StoredNightly): void {
  wrapWriteErrors(folder, () => writeManifest(folder, { ...manifest, isFinished: true }));
}

function writeManifest(folder: string, manifest: NightlyManifest): void {
  replaceFile(join(folder, resultFiles.manifest), [`${JSON.stringify(manifest, null, 2)}\n`]);
}

function* toJsonLines(records: readonly RunRecord[]): Iterable<string> {
  for (const record of records) {
    yield `${JSON.stringify(record)}\n`;
  }
}

export function readNightly(folder: string): StoredNightly {
  const { manifest, records } = parseStored(folder, nightlySchema, {
    manifest: readJsonFile(folder, resultFiles.manifest),
    records: readJsonLines(resolveFile(folder, resultFiles.records)),
  });
  return { folder, manifest, records: latestRecords(records) };
}

/** Validates what was read from `folder`. Throws a UsageError that names the invalid field. */
export function parseStored<Output>(folder: string, schema: v.GenericSchema<unknown, Output>, data: object): Output {
  const result = v.safeParse(schema, data);
  if (!result.success) {
    throw new UsageError('not-a-nightly-run', `${folder} has an invalid ${v.getDotPath(result.issues[0])}`, {
      remedy: 'Restore its files, or remove the folder.',
    });
  }
  return result.output;
}

/**
 * Combines two attempts at one shard, as when Kubernetes has replaced a pod. If both executed the
 * same run, an invalid record is kept, or else one with a verdict. In a tie, the finished attempt
 * wins.
 */
export function mergeAttempts(a: StoredNightly, b: StoredNightly): StoredNightly {
  const preferred = b.manifest.isFinished ? b : a;
  const other = b.manifest.isFinished ? a : b;
  // The sort is stable, and the last record of each run is the one that is kept.
  const rankOf = ({ valid }: RunRecord): number => ['unknown', true, false].indexOf(valid);
  const byFailures = [...other.records, ...preferred.records].sort((x, y) => rankOf(x) - rankOf(y));
  const records = latestRecords(byFailures);
  return { ...preferred, records: records.toSorted((x, y) => x.index - y.index) };
}

export function readJsonFile(folder: string, name: string): unknown {
  const path = resolveFile(folder, name);
  if (path !== null) {
    return parseOrThrow(path, readFileSync(path, 'utf8'));
  }
  throw new UsageError('not-a-nightly-run', `${folder} is not a nightly run: ${name} is missing`, {
    remedy: 'Pass a folder created by `raft-chaos nightly`, such as nightly-runs/20261218T230000Z.',
  });
}

/** Returns the latest nightly run if it is unfinished, or null otherwise. */
export function findUnfinished(nightlyDir: string): StoredNightly | null {
  if (!existsSync(nightlyDir)) {
    return null;
  }
  const folders = readdirSync(nightlyDir).map((name) => join(nightlyDir, name));
  const newest = folders.sort().findLast((folder) => existsSync(join(folder, resultFiles.manifest)));
  const nightly = newest === undefined ? null : readNightly(newest);
  return nightly?.manifest.isFinished ? null : nightly;
}

/** The total time during which at least one run was in progress. */
export function timeUsedMs(records: readonly RunRecord[]): number {
  const intervals = records
    .map(({ startedAt, seconds }) => ({ startMs: Date.parse(startedAt), lengthMs: seconds * 1000 }))
    .sort((a, b) => a.startMs - b.startMs);

  // Runs overlap, so each counts only from the end of those before it.
  let usedMs = 0;
  let endMs = 0;
  for (const { startMs, lengthMs } of intervals) {
    usedMs += Math.max(0, startMs + lengthMs - Math.max(startMs, endMs));
    endMs = Math.max(endMs, startMs + lengthMs);
  }
  return usedMs;
}

/**
 * Merges a nightly run's shards into one folder. Copies their runs and returns all their records.
 */
export function copyShards(shards: readonly StoredNightly[], folder: string): readonly RunRecord[] {
  const records = shards.flatMap((shard) => {
    const shardPath = `${resultFiles.runs}/shard-${shard.manifest.shard.number}`;
    wrapWriteErrors(folder, () => copyFiles(join(shard.folder, resultFiles.runs), join(folder, shardPath)));
    return shard.records.map((record) => (record.folder === null ? record : relocateRun(record, shardPath)));
  });
  writeRecords({ folder, records });
  return records;
}

function copyFiles(fromFolder: string, toFolder: string): void {
  for (const { path } of listFilesRecursive(fromFolder)) {
    const copy = join(toFolder, path);
    mkdirSync(dirname(copy), { recursive: true });
    copyFileSync(join(fromFolder, path), copy);
  }
}

/** Points a run's paths at the copies: `runs/x` becomes `runs/shard-2/x`. */
function relocateRun(run: RunRecord, shardPath: string): RunRecord {
  return mapFolders(run, (path) => path?.replace(resultFiles.runs, shardPath) ?? null);
}

/** Reads a file with one JSON document per line. An incomplete last line is ignored. */
function readJsonLines<T>(path: string | null): readonly T[] {
  if (path === null) {
    return [];
  }
  const lines = readFileSync(path, 'utf8').split('\n');
  lines.pop();
  return lines.filter((line) => line !== '').map((line) => parseOrThrow<T>(path, line));
}

function parseOrThrow<T>(path: string, text: string): T {
  try {
    return JSON.parse(text) as T;
  } catch (thrown) {
    const { message } = asChaosError(thrown, path);
    throw new UsageError('bad-nightly-run', message, {
      remedy: 'The file is corrupt. Start a new nightly run.',
      cause: thrown,
    });
  }
}

/**
 * Calls `write`, and converts any error to a user-facing one that suggests choosing another path
 * with `flag`. Pass null if no flag sets the path.
 */
export function wrapWriteErrors(
  path: string,
  write: (path: string) => void,
  flag: string | null = '--nightly-dir',
): void {
  try {
    write(path);
  } catch (thrown) {
    throw writeError(thrown, path, flag);
  }
}

/** Parses JSON from a file that anyone may have edited. Null if malformed or nested too deeply. */
export function parseUntrustedJson(text: string): unknown {
  try {
    return parseJson(text);
  } catch {
    return null;
  }
}
