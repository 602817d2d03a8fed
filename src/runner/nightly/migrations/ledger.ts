// Migrates a ledger of bb935655. Only the options of its retests differ from those of 88866a64e.

import { type Fields, isRecord } from '../../../base/value-checks.ts';
import { mapField } from './map-field.ts';
import { migrateOptions } from './options.ts';

export function migrateLedger(document: Fields): Fields {
  return mapField(mapField(document, 'failures', migrateEntry), 'previousFailures', migrateEntry);
}

/** Migrates one failure, as the ledger, a summary and the comment in a GitHub issue store it. */
export function migrateEntry(entry: Fields): Fields {
  const workload = isRecord(entry['proof']) ? entry['proof']['workload'] : undefined;
  return mapField(entry, 'retests', (stored) => {
    const options = migrateOptions(stored);
    // The stored options leave out the default workload, but a scenario may draw another.
    return options['scenario'] !== stored['scenario'] && workload ? { workload, ...options } : options;
  });
}
