import { nightFiles } from '../../controller/nightly/folder.ts';
import type { Night, PastNight } from '../../controller/nightly/record.ts';
import { writeRunFile } from '../../controller/store/run-folder.ts';
import { renderNightlyJunit } from './junit.ts';
import { renderNightlyReport } from './page.ts';
import { renderNightlySummary } from './summary.ts';

/** Writes index.html, junit.xml, summary.md and night.json into the nightly run's folder. `past` lists earlier nightly runs, oldest first. */
export function writeNightlyReport(folder: string, nightly: Night, past: readonly PastNight[]): void {
  // Write the small files for CI first and the large page last.
  writeRunFile(folder, nightFiles.night, `${JSON.stringify(nightly, null, 2)}\n`);
  writeRunFile(folder, nightFiles.junit, renderNightlyJunit(nightly));
  writeRunFile(folder, nightFiles.summary, renderNightlySummary(nightly));
  writeRunFile(folder, nightFiles.page, renderNightlyReport(nightly, past, folder));
}
