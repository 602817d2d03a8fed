// Reads and writes `ledger.json`, which tracks failures and statistics from one nightly run to the
// next. The file may come from a CI cache or a download, so it is untrusted. It is validated, and
// stores failed runs as options, never as shell commands.
//
// A *night* is one nightly run. The schemas below mirror `LedgerEntry` and `PastNightly` in
// many/summary.ts.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import * as v from 'valibot';
import { optionNames } from '../../base/options.ts';
import { checkOutput, replaceFile, resolveFile } from '../../base/real/folder-files.ts';
import { runOptions } from '../../controller/spec/run-options.ts';
import { makeDirectories } from '../../controller/store/run-folder.ts';
import { keyOf } from '../many/failures.ts';
import type { Ledger } from '../many/summary.ts';
import { failureStates, type LedgerEntry, type PastNightly } from '../many/summary.ts';
import { parseUntrustedJson, wrapWriteErrors } from './folder.ts';
import { count, plainSignature, ref } from './stored-schema.ts';

interface StoredLedger extends Ledger {
  /** The failures as they were before the last nightly run. See `ledgerBefore`. */
  readonly previousFailures: readonly LedgerEntry[];
}

const emptyLedger: StoredLedger = { nights: [], failures: [], previousFailures: [] };

const ledgerFile = 'ledger.json';
const maxNights = 100;

const string = v.string();
const strings = v.array(string);
const optionName = v.pipe(string, v.values(optionNames(runOptions)));

export const entrySchema = v.object({
  system: string,
  signature: plainSignature,
  state: v.picklist(failureStates),
  // The night on which the failure got its current state.
  since: ref,
  firstSeen: ref,
  lastSeen: ref,
  lastGood: v.nullable(ref),
  commits: strings,
  // The options of the failed runs, which later nights repeat.
  retests: v.pipe(v.array(v.record(optionName, v.union([string, strings, v.literal(true)]))), v.minLength(1)),
  // The names of the system options that the user had set.
  configured: strings,
  // The failure counts as fixed once `needed` such runs have passed.
  proof: v.object({ test: string, workload: string, faults: strings, passed: count, needed: count }),
});

const nightSchema = v.object({
  ...ref.entries,
  valid: v.union([v.boolean(), v.literal('unknown')]),
  counts: v.object({ valid: count, invalid: count, inconclusive: count }),
  failures: v.array(v.object({ key: string, state: v.picklist(failureStates), failedRuns: count })),
  passedWorkloads: v.record(string, strings),
  failedWorkloads: v.optional(v.record(string, strings), {}),
  runs: v.record(string, count),
  // What the runs have tested, such as `fault: kill`.
  reached: strings,
  duringFaults: v.record(string, v.object({ ok: count, all: count })),
  recoveryMs: v.nullable(v.object({ median: v.number(), max: v.number() })),
});

const entries = v.array(entrySchema);
const ledgerSchema = v.object({ nights: v.array(nightSchema), failures: entries, previousFailures: entries });

/**
 * Reads the ledger. Returns an empty one if the file is missing or corrupt, and calls `onCorrupt`
 * in the second case.
 */
export function readLedger(nightlyDir: string, onCorrupt?: (sentence: string) => void): StoredLedger {
  const path = resolveFile(nightlyDir, ledgerFile);
  const result = v.safeParse(ledgerSchema, path ? parseUntrustedJson(readFileSync(path, 'utf8')) : emptyLedger);
  if (!result.success) {
    onCorrupt?.(`${join(nightlyDir, ledgerFile)} is corrupt, so its failures were not retested. It starts over.`);
  }
  return result.success ? result.output : emptyLedger;
}

/**
 * Returns the ledger as it was before the nightly run `id`, if that is the latest. A nightly run
 * is saved repeatedly, and may be resumed, or have its shards merged again, but its results must
 * count only once.
 */
export function ledgerBefore({ nights, failures, previousFailures }: StoredLedger, id: string): Ledger {
  return nights.at(-1)?.id === id ? { nights: nights.slice(0, -1), failures: previousFailures } : { nights, failures };
}

export function saveNight(nightlyDir: string, before: Ledger, night: PastNightly, failures: Ledger['failures']): void {
  const nights = [...before.nights, night].slice(-maxNights);
  writeLedger(nightlyDir, { nights, failures, previousFailures: before.failures });
}

/** Adds failures that were recovered from GitHub issues after the ledger had lost them. */
export function restoreFailures(nightlyDir: string, restored: readonly LedgerEntry[]): void {
  const { nights, failures, previousFailures } = readLedger(nightlyDir);
  const addTo = (list: readonly LedgerEntry[]) => [
    ...new Map([...list, ...restored].map((entry) => [keyOf(entry), entry])).values(),
  ];
  writeLedger(nightlyDir, { nights, failures: addTo(failures), previousFailures: addTo(previousFailures) });
}

function writeLedger(nightlyDir: string, ledger: StoredLedger): void {
  // Parsing drops the fields that only a report needs.
  const text = `${JSON.stringify(v.parse(ledgerSchema, ledger), null, 2)}\n`;
  wrapWriteErrors(join(nightlyDir, ledgerFile), (path) => replaceFile(path, [text]));
}

/** Checks that the ledger is writable, so that a problem does not surface after hours of runs. */
export function checkWritable(nightlyDir: string): void {
  makeDirectories(nightlyDir, '--nightly-dir');
  wrapWriteErrors(join(nightlyDir, ledgerFile), checkOutput);
}
