// Summarizes the runs of a nightly run, and records them in the ledger.
//
// The ledger follows the folders beside it. A process may be killed before it has recorded its last
// run, two may write the ledger at the same moment, or the ledger may be lost. `catchUp` then
// records what is missing, before a nightly run begins and after it has ended.

import { statSync } from 'node:fs';
import { join } from 'node:path';
import { UsageError } from '../../base/errors.ts';
import type { WithDefaults } from '../../base/options.ts';
import { listSubdirectories, resolveFile } from '../../base/real/folder-files.ts';
import { listCommits } from '../many/git.ts';
import type { ManyResult } from '../many/report/write-report.ts';
import { resultFiles, writeSummary } from '../many/report/write-report.ts';
import type { Ending } from '../many/summarize.ts';
import { summarize, toPastNightly } from '../many/summarize.ts';
import type { Failure, PastNightly } from '../many/summary.ts';
import { nextSweeps } from '../many/sweeps.ts';
import { Tally } from '../many/tally.ts';
import { readManifest, readNightly, type StoredNightly } from './folder.ts';
import { hasExpired, ledgerBefore, readLedger, saveNight } from './ledger.ts';
import type { nightlyOutputOptions } from './options.ts';
import { pruneOldNights } from './prune.ts';
import type { NightlyManifest } from './stored-schema.ts';

export type NightlyOutput = WithDefaults<typeof nightlyOutputOptions>;

interface TalliedNightly {
  readonly folder: string;
  readonly manifest: NightlyManifest;
  readonly tally: Tally;
  /** The size of the file of records that `tally` has read. */
  readonly recordBytes: number;
}

/** Reads all records. Throws a UsageError if they are damaged. */
export function tallyNightly({ folder, manifest, records, doubt }: StoredNightly): TalliedNightly {
  const obstacles = [manifest.obstacles ?? [], doubt ?? []].flat();
  // The size comes first, because a process may be adding runs.
  const recordBytes = recordBytesOf(folder);
  return { folder, manifest: { ...manifest, obstacles }, recordBytes, tally: new Tally(manifest.tests, records) };
}

export function endingOf({ isFinished, hasUnfinishedShards }: NightlyManifest): Ending {
  return { wasInterrupted: !isFinished || hasUnfinishedShards === true };
}

/**
 * Summarizes a nightly run, records it in the ledger, and writes its report. It may be called
 * repeatedly for the same nightly run, whose runs still count once. Throws a UsageError if the
 * ledger cannot be read.
 */
export function finalizeNightly(nightly: TalliedNightly, ending: Ending, output: NightlyOutput): ManyResult {
  const { summary, pastRuns } = recordNightly(nightly, ending, output);
  return writeSummary(nightly.folder, summary, pastRuns);
}

function recordNightly(nightly: TalliedNightly, ending: Ending, { nightlyDir, accept }: NightlyOutput) {
  const { manifest, tally, recordBytes } = nightly;
  const { id, shard, missingShards, merged } = manifest;
  const ledger = readLedger(nightlyDir);
  const before = ledgerBefore(ledger, id);
  const pastRuns = before.nights.filter(({ startedAt }) => startedAt <= manifest.startedAt);
  const plain = summarize(tally, { ...manifest, ...ending }, { ...before, nights: pastRuns, accept });
  const summary = { ...plain, failures: plain.failures.map(withCommits) };

  // One shard of several is recorded only when it is merged.
  if (shard.count === 1) {
    const isComplete = before.recorded?.isComplete || (!ending.wasInterrupted && missingShards.length === 0);
    const night = { ...toPastNightly(summary), isComplete, recordBytes, ...(merged && { merged }) };
    saveNight(nightlyDir, { ...before, sweeps: nextSweeps(tally, manifest.tests, before) }, night, summary.failures);
    // Once is enough, and the first time frees the disk for tonight's runs.
    if (!ledger.nights.some((each) => each.id === id)) {
      pruneOldNights(nightlyDir, [...pastRuns, night]);
    }
  }
  return { summary, pastRuns };
}

/** Adds the commits that may have introduced a failure, unless it already lists some. */
function withCommits(failure: Failure): Failure {
  const [good, bad] = [failure.lastGood?.commit, failure.lastSeen.commit];
  const commits = good && bad && failure.commits.length === 0 ? listCommits(good, bad) : failure.commits;
  return { ...failure, commits, ...(failure.entries && { entries: failure.entries.map(withCommits) }) };
}

/**
 * Records the nightly runs in `nightlyDir` that have runs which the ledger lacks, except the folder
 * `ownName`. Throws a UsageError if the ledger or such a run cannot be read.
 */
export function catchUp(output: NightlyOutput, ownName: string | null): void {
  const { nightlyDir } = output;
  let ledger = readLedger(nightlyDir);
  for (const name of listSubdirectories(nightlyDir)) {
    const folder = join(nightlyDir, name);
    const recordBytes = recordBytesOf(folder);
    const isRecorded = (id: string): boolean =>
      hasExpired(ledger, id) || ledger.nights.some((night) => night.id === id && hasRead(night, recordBytes));
    const isNightly = recordBytes > 0 || resolveFile(folder, resultFiles.manifest) !== null;
    if (name === ownName || !isNightly || isRecorded(name)) {
      continue;
    }

    try {
      // The user may have renamed the folder.
      const { id, shard } = readManifest(folder);
      if (shard.count === 1 && !isRecorded(id)) {
        const nightly = readNightly(folder);
        recordNightly(tallyNightly(nightly), endingOf(nightly.manifest), output);
        ledger = readLedger(nightlyDir);
      }
    } catch (error) {
      if (!(error instanceof UsageError) || error.code === 'newer-format') {
        throw error;
      }
      throw new UsageError(error.code, `${folder} may have failures that the ledger lacks, but ${error.message}`, {
        remedy: `Restore its files. To give up its results, move the folder out of ${nightlyDir}.`,
        cause: error,
      });
    }
  }
}

function recordBytesOf(folder: string): number {
  const path = resolveFile(folder, resultFiles.records);
  return path === null ? 0 : statSync(path).size;
}

/** A ledger of version 0 does not say how much it has read. */
function hasRead(night: PastNightly, recordBytes: number): boolean {
  return recordBytes <= (night.recordBytes ?? recordBytes);
}
