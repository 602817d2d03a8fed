// The versions of the files of nightly runs. Each list has one migration for each earlier version,
// so its length is the current version. Version 0 is that of bb935655 and 88866a64e, which wrote
// none. The other files of this folder turn the shapes of the first into those of the second.
// Version 2, and 3 of summaries, makes room for sweeps. Version 4 of summaries counts accepted
// runs.

import type { Migration } from '../../../base/stored-format.ts';
import { type Fields, isRecord } from '../../../base/value-checks.ts';
import { unnamedRelease } from '../../many/former-signatures.ts';
import { migrateEntry, migrateLedger } from './ledger.ts';
import { migrateManifest } from './manifest.ts';
import { mapField } from './map-field.ts';
import { migrateSummary } from './summary.ts';

const addRelease = (document: Fields): Fields => ({ release: unnamedRelease, ...document });
const unchanged: Migration = (document) => document;

export const manifestMigrations: readonly Migration[] = [(manifest) => addRelease(migrateManifest(manifest))];

export const recordMigrations: readonly Migration[] = [unchanged, unchanged];

export const ledgerMigrations: readonly Migration[] = [
  (stored) => {
    const ledger = mapField(mapField(migrateLedger(stored), 'failures', addRelease), 'previousFailures', addRelease);
    const latest = objectsIn(ledger['nights']).at(-1);
    const countUnfixed = (failures: unknown) => objectsIn(failures).filter(({ state }) => state !== 'fixed').length;
    return {
      latest: latest === undefined ? null : { id: latest['id'], recorded: null },
      unfixedCount: Math.max(countUnfixed(ledger['failures']), countUnfixed(latest?.['failures'])),
      // Those nights have counted towards fixes even if they were cut short.
      ...mapField(ledger, 'nights', (night) => ({ isComplete: true, ...night })),
    };
  },
  unchanged,
];

/** The comment that a GitHub issue hides. */
export const markerMigrations: readonly Migration[] = [
  (marker) => mapField(marker, 'entries', (entry) => addRelease(migrateEntry(entry))),
  unchanged,
];

/** Summaries have had a version from the start, but both releases called theirs 1. */
export const summaryMigrations: readonly Migration[] = [
  unchanged,
  (summary) => mapField(migrateSummary(summary), 'failures', addRelease),
  (summary) => ({ sweeps: [], ...summary }),
  unchanged,
];

function objectsIn(list: unknown): readonly Fields[] {
  return Array.isArray(list) ? list.filter(isRecord) : [];
}
