import { nightFiles } from '../../controller/night/night-folder.ts';
import type { Night, PastNight } from '../../controller/night/record.ts';
import { writeRunFile } from '../../controller/run-folder.ts';
import { renderNightJunit } from './junit.ts';
import { renderNight } from './page.ts';
import { renderNightSummary } from './summary.ts';

/** Writes index.html, junit.xml, summary.md and night.json into the night's folder. `past` lists earlier nights, oldest first. */
export function writeNight(folder: string, night: Night, past: readonly PastNight[]): void {
  // Write the small files for CI first and the large page last.
  writeRunFile(folder, nightFiles.night, `${JSON.stringify(night, null, 2)}\n`);
  writeRunFile(folder, nightFiles.junit, renderNightJunit(night));
  writeRunFile(folder, nightFiles.summary, renderNightSummary(night));
  writeRunFile(folder, nightFiles.page, renderNight(night, past, folder));
}
