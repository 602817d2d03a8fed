import { join } from 'node:path';
import { asChaosError } from '../../base/errors.ts';
import { formatCount, truncateText } from '../../base/format.ts';
import { resolveFile } from '../../base/real/folder-files.ts';
import { runFiles } from '../../controller/store/run-folder.ts';
import { findRuns, nightlyDepth, readVerdict, runsDepth } from '../../controller/store/run-list.ts';
import { nightlyFiles } from '../../nightly/folder.ts';
import { readPastNightlies } from '../../nightly/past-nightlies.ts';
import { nightlyRunsTable } from '../../nightly/report/trends-section.ts';
import { renderDocument } from '../../report/document.ts';
import { verdictLabel } from '../../report/format.ts';
import { type Content, type Html, html, linkTo } from '../../report/html.ts';
import { isRunning } from './live-report.ts';

/** The directories to serve, by the first segment of their URLs. */
export type Directories = Readonly<Record<'runs' | 'nightly', string>>;

/** The maximum number of runs listed, because the results of each are read for every request. */
const maxListedRuns = 300;

/**
 * Renders links to runs and nightly runs, newest first. The finished runs of a nightly run are
 * linked from its own page.
 */
export function renderIndex({ runs, nightly }: Directories): string {
  const paths = findRuns(runs, runsDepth).toReversed();
  const rows = [
    ...findRuns(nightly, nightlyDepth)
      .filter((path) => isRunning(join(nightly, path)))
      .map((path) => runRow('nightly', nightly, path)),
    ...paths.slice(0, maxListedRuns).map((path) => runRow('runs', runs, path)),
  ];

  const table = html`<table class="stack"><thead><tr><th>verdict</th><th>run</th><th>summary</th></tr></thead><tbody>${rows}</tbody></table>`;
  return renderDocument({
    title: 'raft-chaos runs',
    body: html`<section><h1>Runs</h1>
${rows.length === 0 ? html`<p>There are none yet. <code>raft-chaos run</code> makes one.</p>` : table}
${paths.length > maxListedRuns && html`<p class="note">And ${formatCount(paths.length - maxListedRuns)} older runs.</p>`}</section>
${nightlySection(nightly)}`,
    footer: 'Times are in UTC.',
  });
}

function runRow(root: keyof Directories, directory: string, path: string): Html {
  const folder = join(directory, path);
  const { valid, summary } = readVerdict(folder);
  const verdict = valid === null ? 'no verdict' : verdictLabel(valid);
  return html`<tr><td class="nowrap"><b>${isRunning(folder) ? 'running' : verdict}</b></td>
<td class="wide"><a href="${linkTo(`${root}/${path}/${runFiles.report}`)}">${path}</a></td><td class="wide">${truncateText(summary, 200)}</td></tr>
`;
}

function nightlySection(directory: string): Content {
  try {
    const nightlyRuns = readPastNightlies(directory).toReversed();
    // A nightly run is still listed after its folder has been deleted.
    const table = nightlyRunsTable(nightlyRuns, ({ id }) => {
      const path = `${id}/${nightlyFiles.page}`;
      return resolveFile(directory, path) === null ? null : linkTo(`nightly/${path}`);
    });
    return nightlyRuns.length > 0 && html`<section><h2>Nightly runs</h2>${table}</section>`;
  } catch (thrown) {
    return html`<p>The nightly runs cannot be listed: ${asChaosError(thrown, directory).message}</p>`;
  }
}
