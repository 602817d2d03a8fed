import { appendFileSync, copyFileSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { asChaosError, type Outcome, UsageError, writeError } from '../../base/errors.ts';
import type { DirectoryLock } from '../../base/ports/disk.ts';
import { lockDirectory } from '../../base/real/directory-lock.ts';
import { listFilesRecursive, replaceFile, resolveFile } from '../../base/real/folder-files.ts';
import { makeDirectories } from '../store/run-folder.ts';
import type { BatchRecord } from './outcome.ts';
import type { PlannedTest, Shard } from './plan.ts';
import type { Night } from './record.ts';
import type { NightFacts } from './triage.ts';

export const nightFiles = {
  /** The file that holds the night's options. Together with the batch results, it is enough to resume the night or judge it again. */
  plan: 'plan.json',
  /** The file that holds the batch results, one per line. */
  batches: 'batches.jsonl',
  night: 'night.json',
  page: 'index.html',
  junit: 'junit.xml',
  summary: 'summary.md',
  runs: 'runs',
} as const;

export interface StoredPlan extends Omit<NightFacts, 'endedAt' | 'wasStopped'> {
  readonly seed: number;
  /** The number of runs per test. Null for as many as time allows. */
  readonly runsOfTest: number | null;
  readonly shard: Shard;
  readonly budgetMs: number;
  readonly tests: readonly PlannedTest[];
  /** The night's command-line options. `--resume` compares them with the current options to check that they describe the same night. */
  readonly options: Readonly<Record<string, unknown>>;
  /** Whether the night was completed. Absent if it was interrupted or killed. */
  readonly isFinished?: true;
}

export interface StoredNight {
  readonly folder: string;
  readonly plan: StoredPlan;
  readonly batches: readonly BatchRecord[];
}

export function createNight(nightsDirectory: string, plan: StoredPlan): StoredNight {
  const folder = join(nightsDirectory, plan.id);
  writing(folder, () => {
    makeDirectories(folder, '--nights-dir');
    writePlan(folder, plan);
  });
  const night = { folder, plan, batches: [] };
  writeBatches(night);
  return night;
}

/** Rewrites the batch file. When a night is resumed after a crash, this also removes any incomplete last line. */
export function writeBatches({ folder, batches }: StoredNight): void {
  writing(folder, () => replaceFile(join(folder, nightFiles.batches), batches.map(lineOf)));
}

/**
 * Locks a night so that two processes cannot execute the same runs. Resolves to a function that releases the lock. The lock is also released when
 * this process exits. Rejects with a `night-under-way` UsageError if another process holds the lock.
 */
export async function holdNight({ folder, plan }: Pick<StoredNight, 'folder' | 'plan'>): Promise<() => void> {
  // The lock is a socket. It lives outside the night's folder, because people copy and upload that folder, and sockets cannot be copied.
  const directory = join(tmpdir(), `raft-chaos-night-${plan.id}`);
  try {
    mkdirSync(directory, { recursive: true });
  } catch (thrown) {
    throw writeError(thrown, directory, null);
  }
  const held = await new Promise<Outcome<DirectoryLock>>((resolve) => lockDirectory(directory, resolve));
  if (held.ok) return () => rmSync(directory, { recursive: true, force: true });
  if (held.error.code !== 'directory-in-use') throw held.error;
  throw new UsageError('night-under-way', `${folder} is still under way in another process`, {
    remedy: 'Wait until it ends, or leave out --resume to begin a new night.',
  });
}

/** Marks the night as completed, so that it is not resumed. */
export function finishNight({ folder, plan }: StoredNight): void {
  writing(folder, () => writePlan(folder, { ...plan, isFinished: true }));
}

function writePlan(folder: string, plan: StoredPlan): void {
  replaceFile(join(folder, nightFiles.plan), [`${JSON.stringify(plan, null, 2)}\n`]);
}

export function appendBatch(folder: string, batch: BatchRecord): void {
  const path = join(folder, nightFiles.batches);
  writing(path, () => appendFileSync(path, lineOf(batch)));
}

function lineOf(batch: BatchRecord): string {
  return `${JSON.stringify(batch)}\n`;
}

export function readNight(folder: string): StoredNight {
  return {
    folder,
    plan: storedIn<StoredPlan>(folder, nightFiles.plan),
    batches: lastOfEach(linesOf<BatchRecord>(resolveFile(folder, nightFiles.batches))),
  };
}

/** Keeps only the latest record of each batch. A batch has several records if it was interrupted and then repeated. */
export function lastOfEach(batches: readonly BatchRecord[]): readonly BatchRecord[] {
  return [...new Map(batches.map((batch) => [JSON.stringify([batch.test, batch.place]), batch])).values()];
}

/** Reads a night's results. Throws a UsageError if there are none. */
export function readFindings(folder: string): Night {
  return storedIn<Night>(folder, nightFiles.night);
}

function storedIn<T>(folder: string, name: string): T {
  const path = resolveFile(folder, name);
  if (path !== null) return documentIn<T>(path, readFileSync(path, 'utf8'));
  throw new UsageError('no-night', `${folder} has no ${name}, so it is not the folder of a night`, {
    remedy: 'Name a folder that `raft-chaos nightly` has made, such as nights/20261218T230000Z.',
  });
}

/** Returns the latest night if it is unfinished, or null otherwise. */
export function unfinishedNight(nightsDirectory: string): StoredNight | null {
  if (!existsSync(nightsDirectory)) return null;
  const folders = readdirSync(nightsDirectory).map((name) => join(nightsDirectory, name));
  const newest = folders.sort().findLast((folder) => existsSync(join(folder, nightFiles.plan)));
  const night = newest === undefined ? null : readNight(newest);
  return night?.plan.isFinished ? null : night;
}

/** The total time during which at least one batch was running. */
export function timeUsedMs(batches: readonly BatchRecord[]): number {
  const stretches = batches
    .map(({ startedAt, seconds }) => ({ startMs: Date.parse(startedAt), lengthMs: seconds * 1000 }))
    .sort((a, b) => a.startMs - b.startMs);
  let [usedMs, endMs] = [0, 0];
  for (const { startMs, lengthMs } of stretches) {
    usedMs += Math.max(0, startMs + lengthMs - Math.max(startMs, endMs));
    endMs = Math.max(endMs, startMs + lengthMs);
  }
  return usedMs;
}

/** Merges a night's shards into one folder. Copies their runs and returns all their batches. */
export function mergeNights(parts: readonly StoredNight[], folder: string): readonly BatchRecord[] {
  return parts.flatMap(({ folder: from, plan, batches }) => {
    const place = `${nightFiles.runs}/shard-${plan.shard.number}`;
    writing(folder, () => {
      for (const { path } of listFilesRecursive(join(from, nightFiles.runs))) {
        const copy = join(folder, place, path);
        mkdirSync(dirname(copy), { recursive: true });
        copyFileSync(join(from, nightFiles.runs, path), copy);
      }
    });
    const moved = (path: string | null): string | null => path?.replace(nightFiles.runs, place) ?? null;
    return batches.map((batch) => {
      const merged = { ...batch, runs: batch.runs.map((run) => ({ ...run, folder: moved(run.folder) })) };
      appendBatch(folder, merged);
      return merged;
    });
  });
}

/** Reads a file with one JSON document per line. An incomplete last line is ignored. */
function linesOf<T>(path: string | null): readonly T[] {
  if (path === null) return [];
  const lines = readFileSync(path, 'utf8').split('\n');
  lines.pop();
  return lines.filter((line) => line !== '').map((line) => documentIn<T>(path, line));
}

function documentIn<T>(path: string, text: string): T {
  try {
    return JSON.parse(text) as T;
  } catch (thrown) {
    const { message } = asChaosError(thrown, path);
    throw new UsageError('bad-night', message, { remedy: 'The file was damaged. Start a new night.', cause: thrown });
  }
}

function writing(path: string, write: () => void): void {
  try {
    write();
  } catch (thrown) {
    throw writeError(thrown, path, '--nights-dir');
  }
}
