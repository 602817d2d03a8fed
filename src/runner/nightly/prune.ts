// Removes the bulk of the valid runs of old nightly runs. Nothing is found by searching: the ledger
// names the nights, their records name the runs, and no symbolic link is followed.

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { errorCode } from '../../base/errors.ts';
import { listFilesRecursive, resolveFile } from '../../base/real/folder-files.ts';
import { readResults, runFiles, writeRunFile } from '../../controller/store/run-folder.ts';
import { inlineCommand } from '../../report/command.ts';
import { renderDocument } from '../../report/document.ts';
import { html } from '../../report/html.ts';
import { recentNightlyCount } from '../many/recent-nightlies.ts';
import type { RunRecord } from '../many/record.ts';
import type { PastNightly } from '../many/summary.ts';
import { readNightly } from './folder.ts';

const nodeOutput = /^nodes\/[^/]+\/std(out|err)\.(log|origins\.jsonl)$/;

export function pruneOldNights(nightlyDir: string, nights: readonly PastNightly[]): void {
  for (const { id } of nights.slice(0, -recentNightlyCount)) {
    try {
      for (const run of readNightly(join(nightlyDir, id)).records) {
        if (run.valid === true && run.loggedErrors === undefined && run.folder !== null) {
          pruneRun(nightlyDir, `${id}/${run.folder}`, run);
        }
      }
    } catch (error) {
      // An old folder that is missing, damaged or read-only must not stop tonight's tests.
      if (!errorCode(error)) {
        throw error;
      }
    }
  }
}

function pruneRun(nightlyDir: string, path: string, { summary, command }: RunRecord): void {
  const folder = join(nightlyDir, path);
  const history = resolveFile(nightlyDir, `${path}/${runFiles.history}`);
  if (history === null || readResults(folder)?.valid !== true) {
    return;
  }

  // The night's page links to the report, which links to the files. So a short page replaces it.
  const body = html`<section><h1>A valid run</h1><p>${summary}</p><p>To repeat it: ${inlineCommand(command)}</p></section>`;
  const footer = `Its history, logs and full report were removed after ${recentNightlyCount} more nightly runs.`;
  writeRunFile(folder, runFiles.report, renderDocument({ title: 'A valid run', body, footer }));
  for (const file of listFilesRecursive(folder).filter((file) => nodeOutput.test(file.path))) {
    rmSync(join(folder, file.path));
  }
  // The history goes last, because its absence marks the run as pruned.
  rmSync(history);
}
