// The start page of `raft-chaos serve`. It lists single runs, and *nightly runs*, each of which
// consists of many single runs.

import { join, posix } from 'node:path';
import { asChaosError } from '../../base/errors.ts';
import { formatCount } from '../../base/format.ts';
import { resolveFile } from '../../base/real/folder-files.ts';
import { describeOperationCounts } from '../../checker/figures.ts';
import { countFaultsAndActions } from '../../checker/health/actions.ts';
import type { Validity } from '../../checker/verdict.ts';
import { readResults, readTestRecord, runFiles } from '../../controller/store/run-folder.ts';
import { describeUnreadable, findRuns, nightlyDepth, runsDepth } from '../../controller/store/run-list.ts';
import { listChecks, summarizeChecks } from '../../report/check-lines.ts';
import { describeHeld } from '../../report/digest.ts';
import { renderDocument } from '../../report/document.ts';
import { type Content, type Html, html, linkTo } from '../../report/html.ts';
import { runningBadge, verdictBadge } from '../../report/sections/header-section.ts';
import { nightlyRunsTable } from '../../runner/many/report/trends-section.ts';
import { resultFiles } from '../../runner/many/report/write-report.ts';
import { readLedger } from '../../runner/nightly/ledger.ts';
import { headlineOf } from '../print-verdict.ts';
import { describeFound, isRunning } from './live-report.ts';

/** The directories to serve, by the first segment of their URLs. */
export type Directories = Readonly<Record<'runs' | 'nightly', string>>;

/** The maximum number of runs listed, because the results of each are read for every request. */
const maxListedRuns = 300;

/**
 * Renders links to runs and nightly runs, newest first. A run that is part of a nightly run is
 * listed only while it is running. Afterwards, the nightly run's own page links to it.
 */
export function renderIndex({ runs, nightly }: Directories): string {
  const paths = findRuns(runs, runsDepth).toReversed();
  const rows = [
    ...findRuns(nightly, nightlyDepth)
      .filter((path) => isRunning(join(nightly, path)))
      .map((path) => runRow('nightly', nightly, path)),
    ...paths.slice(0, maxListedRuns).map((path) => runRow('runs', runs, path)),
  ];

  const table = html`<table class="stack runs"><thead><tr><th>verdict</th><th>run</th><th>summary</th></tr></thead><tbody>${rows}</tbody></table>`;
  return renderDocument({
    title: 'raft-chaos runs',
    body: html`<section><h1>Runs</h1>
<p><label class="note"><input type="checkbox" id="refresh" checked> Keep this list up to date</label></p>
${rows.length === 0 ? html`<p>There are none yet. <code>raft-chaos run</code> makes one.</p>` : table}
${paths.length > maxListedRuns && html`<p class="note">And ${formatCount(paths.length - maxListedRuns)} older runs.</p>`}</section>
${nightlySection(nightly)}`,
    footer: 'Times are in UTC.',
    script: 'runs',
  });
}

function runRow(root: keyof Directories, directory: string, path: string): Html {
  const folder = join(directory, path);
  const { valid, headline, size = '' } = summarize(folder);
  const verdict = valid === null ? html`<span class="badge unchecked">no verdict</span>` : verdictBadge(valid);
  const badge = isRunning(folder) ? runningBadge(valid) : verdict;
  const { dir, base } = posix.parse(path);
  const started = base.replace(/^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d).*/, '$1-$2-$3 $4:$5:$6');
  const link = html`<a href="${linkTo(`${root}/${path}/${runFiles.report}`)}">${dir || base}</a>`;
  return html`<tr><td class="nowrap">${badge}</td><td>${link}<span class="note">${started}</span></td>
<td class="wide">${headline}<span class="note">${size}</span></td></tr>
`;
}

function summarize(folder: string): { valid: Validity | null; headline: string; size?: string } {
  try {
    const results = readResults(folder);
    if (results === null) {
      const found = describeFound(readTestRecord(folder));
      return found === '' ? { valid: null, headline: 'not checked' } : { valid: false, headline: found };
    }
    const { valid, faults, hardCases, stats } = results;
    const checks = summarizeChecks(listChecks(results));
    const size = [countFaultsAndActions(faults, hardCases), describeOperationCounts(stats), checks].join(' · ');
    return { valid, headline: valid === true ? describeHeld(results) : headlineOf(results), size };
  } catch (error) {
    return { valid: null, headline: describeUnreadable(error, folder) };
  }
}

function nightlySection(directory: string): Content {
  try {
    const { nights, failures } = readLedger(directory);
    const nightlyRuns = nights.toReversed();
    // The ledger, the file that records past nightly runs, also has those whose folder has been
    // deleted. They are listed without a link.
    const table = nightlyRunsTable(nightlyRuns, failures, ({ id }) => {
      const path = `${id}/${resultFiles.page}`;
      return resolveFile(directory, path) === null ? null : linkTo(`nightly/${path}`);
    });
    return nightlyRuns.length > 0 && html`<section><h2>Nightly runs</h2>${table}</section>`;
  } catch (thrown) {
    return html`<p>The nightly runs cannot be listed: ${asChaosError(thrown, directory).message}</p>`;
  }
}
