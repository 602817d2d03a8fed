// Migrates the results of a nightly run of bb935655, as far as `nightly issues` reads them.

import type { Fields } from '../../../base/value-checks.ts';
import { migrateEntry } from './ledger.ts';
import { mapField } from './map-field.ts';
import { migrateCommand } from './options.ts';

/** The name that `summary.json` had. */
export const formerSummaryFile = 'nightly.json';

/** Both files say `format: 1`, so only the name tells them apart. */
export function migrateSummary(document: Fields): Fields {
  return mapField(document, 'failures', (failure) => mapField(migrateEntry(failure), 'example', migrateExample));
}

function migrateExample(run: Fields): Fields {
  return typeof run['command'] === 'string' ? { ...run, command: migrateCommand(run['command']) } : run;
}
