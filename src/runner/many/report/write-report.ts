import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { writeRunFile } from '../../../controller/store/run-folder.ts';
import { exitStatusOf } from '../../status.ts';
import type { NightlyRef, PastNightly, Summary } from '../summary.ts';
import { renderSummaryJunit } from './junit.ts';
import { renderMarkdown } from './markdown.ts';
import { renderSummaryPage } from './page.ts';

/** The files in the folder of many runs. Only a nightly run has a `manifest`. */
export const resultFiles = {
  /** The options and tests. With the records, they suffice to resume or summarize the runs. */
  manifest: 'manifest.json',
  /** One `RunRecord` on each line. */
  records: 'records.jsonl',
  summary: 'summary.json',
  page: 'index.html',
  junit: 'junit.xml',
  markdown: 'summary.md',
  runs: 'runs',
} as const;

/** The result of `nightly` and of `run --seeds`. */
export interface ManyResult {
  /** The command's exit status. */
  readonly status: number;
  /** The path of the HTML page. */
  readonly report: string;
  /** The contents of `summary.json`. */
  readonly summary: Summary;
}

/** Writes each format of a summary atomically. `pastRuns` are earlier nights, oldest first. */
export function writeSummary(folder: string, summary: Summary, pastRuns: readonly PastNightly[] = []): ManyResult {
  // Write the small files for CI first and the large page last.
  writeRunFile(folder, resultFiles.summary, `${JSON.stringify(summary, null, 2)}\n`);
  writeRunFile(folder, resultFiles.junit, renderSummaryJunit(summary));
  writeRunFile(folder, resultFiles.markdown, renderMarkdown(summary));
  const pageOf = ({ id }: NightlyRef) => {
    const path = `../${id}/${resultFiles.page}`;
    return existsSync(join(folder, path)) ? path : null;
  };
  writeRunFile(folder, resultFiles.page, renderSummaryPage(summary, pastRuns, pageOf));
  return { status: exitStatusOf(summary.valid), report: join(folder, resultFiles.page), summary };
}
