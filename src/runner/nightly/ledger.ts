// Reads and writes `ledger.json`, which tracks failures and statistics from one nightly run to the
// next. The file may come from a CI cache or a download, so it is untrusted. It is validated, and
// stores failed runs as options, never as shell commands. A *night* is one nightly run.
//
// A night is recorded many times: as its runs end, when it is resumed, and when its shards are
// merged again. Other nights may be recorded in between. Its runs count once all the same, and no
// recording drops a failure that an earlier one has added.

import { join } from 'node:path';
import * as v from 'valibot';
import { checkOutput, resolveFile } from '../../base/real/folder-files.ts';
import { makeDirectories } from '../../controller/store/run-folder.ts';
import { isSameFailure, keyOf } from '../many/failures.ts';
import type { KnownFailures } from '../many/summarize.ts';
import type { Failure, Ledger, LedgerEntry, PastNightly } from '../many/summary.ts';
import { entriesOf } from '../many/symptoms.ts';
import { parseStored, readJson, wrapWriteErrors, writeStored } from './stored-file.ts';
import { ledgerFormat, type StoredLedger } from './stored-schema.ts';

const emptyLedger: StoredLedger = { nights: [], failures: [], latest: null, previousFailures: [], unfixedCount: 0 };

const ledgerFile = 'ledger.json';
const maxNights = 100;

/**
 * Returns an empty ledger if there is no file. Throws a UsageError if the file is not understood.
 */
export function readLedger(nightlyDir: string): StoredLedger {
  const path = resolveFile(nightlyDir, ledgerFile);
  return path === null ? emptyLedger : parseStored(readJson(path, ledgerFormat), ledgerFormat, path);
}

/** Whether the night `id` is older than those that the ledger keeps. Ids are start times. */
export function hasExpired({ nights }: Ledger, id: string): boolean {
  return nights.length >= maxNights && id < nights[0]!.id;
}

/** Returns the ledger to which the results of the night `id` are added. */
export function ledgerBefore(ledger: StoredLedger, id: string): KnownFailures {
  const { failures, latest, previousFailures, sweeps = [] } = ledger;
  const nights = ledger.nights.filter((night) => night.id !== id);
  if (latest?.id !== id) {
    return { nights, failures, sweeps, recorded: ledger.nights.find((night) => night.id === id) };
  }

  const seenEarlier = failures.filter(
    (entry) =>
      entry.lastSeen.id === id ||
      (entry.state === 'regressed' && entry.since.id === id) ||
      !previousFailures.some((previous) => isSameFailure(previous, entry)),
  );
  return { nights, failures: previousFailures, sweeps, seenEarlier, recorded: latest.recorded ?? undefined };
}

/** `before` must come from `ledgerBefore`, and `failures` from the night's summary. */
export function saveNight(
  nightlyDir: string,
  before: KnownFailures,
  night: PastNightly,
  failures: readonly Failure[],
): void {
  // An old night that is merged again must not undo what later ones have found, such as a fix.
  const isOldNews = (failure: Failure): boolean =>
    failure.failedRuns > 0 &&
    (before.recorded?.failures ?? []).some(
      (each) => each.key === keyOf(failure) && each.failedRuns >= failure.failedRuns,
    );
  const entries = failures
    .flatMap(entriesOf)
    .map(
      (failure) => (isOldNews(failure) && before.failures.find((each) => keyOf(each) === keyOf(failure))) || failure,
    );
  writeLedger(nightlyDir, {
    nights: [...before.nights, night]
      .sort((a, b) => Date.parse(a.startedAt) - Date.parse(b.startedAt))
      .slice(-maxNights),
    failures: entries,
    latest: { id: night.id, recorded: before.recorded ?? null },
    previousFailures: before.failures,
    ...(before.sweeps?.length && { sweeps: before.sweeps }),
  });
}

/** Adds failures that were recovered from GitHub issues after the ledger had lost them. */
export function restoreFailures(nightlyDir: string, restored: readonly LedgerEntry[]): void {
  const ledger = readLedger(nightlyDir);
  const addTo = (list: readonly LedgerEntry[]) => [
    ...new Map([...list, ...restored].map((entry) => [keyOf(entry), entry])).values(),
  ];
  writeLedger(nightlyDir, {
    ...ledger,
    failures: addTo(ledger.failures),
    previousFailures: addTo(ledger.previousFailures),
  });
}

function writeLedger(nightlyDir: string, ledger: Omit<StoredLedger, 'unfixedCount'>): void {
  const unfixedCount = ledger.failures.filter(({ state }) => state !== 'fixed').length;
  // Parsing drops the fields that only a report needs.
  writeStored(join(nightlyDir, ledgerFile), v.parse(ledgerFormat.schema, { ...ledger, unfixedCount }), ledgerFormat);
}

/**
 * Checks that the ledger can be read and written, so that a problem does not surface after hours.
 */
export function checkLedger(nightlyDir: string): void {
  makeDirectories(nightlyDir, '--nightly-dir');
  wrapWriteErrors(join(nightlyDir, ledgerFile), checkOutput);
  readLedger(nightlyDir);
}
