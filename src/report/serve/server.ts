import { lstatSync } from 'node:fs';
import { asChaosError, UsageError } from '../../base/errors.ts';
import { shellQuote } from '../../base/escape.ts';
import { formatCount, truncateText } from '../../base/format.ts';
import { readBrowserAsset } from '../../base/real/browser-asset.ts';
import { resolveFile } from '../../base/real/folder-files.ts';
import {
  jsonErrorResponse,
  jsonResponse,
  type LoopbackResponse,
  type LoopbackServer,
  serveOnLoopback,
} from '../../base/real/loopback-server.ts';
import { nightlyFiles } from '../../controller/nightly/folder.ts';
import { readPastNightlies } from '../../controller/nightly/past-results.ts';
import type { PastNightly } from '../../controller/nightly/record.ts';
import { readResults, runFiles } from '../../controller/store/run-folder.ts';
import type { ListedRun } from '../../controller/store/run-list.ts';
import { formatNemesis } from '../../nemesis/spec.ts';
import { renderDocument } from '../document.ts';
import { type Content, type Html, html } from '../html.ts';
import { nightlyRunsTable } from '../nightly/trends-section.ts';
import { dataElement, type LiveRunResponse, type RunListResponse, type WatchData } from '../page-data.ts';
import { type ComparedRun, renderComparison } from './compare-page.ts';
import { addressOf, judgement, livePart, renderLive, startInWords, titleOf, underWayPart } from './live-part.ts';
import { type RunsOverview, type RunUnderWay, RunWatch } from './watch.ts';

interface Directories {
  readonly runs: string;
  readonly nightly: string;
}

/**
 * The content security policy for stored reports, which may come from untrusted sources. Their scripts may draw charts, but may not read other pages
 * or send requests.
 */
const strangersPolicy = [
  'sandbox allow-scripts allow-modals',
  "default-src 'none'",
  "script-src 'unsafe-inline'",
  "style-src 'unsafe-inline'",
].join('; ');

/** Serves a project's runs and nightly runs to browsers on this machine. Rejects with the same errors as `serveOnLoopback`. */
export function serveRuns(port: number, directories: Directories): Promise<LoopbackServer> {
  const watch = new RunWatch(directories);
  return serveOnLoopback(port, (target) => {
    try {
      return answer(new URL(target, 'http://localhost'), watch, directories);
    } catch (thrown) {
      const { code, message } = asChaosError(thrown, 'raft-chaos serve');
      return jsonErrorResponse(thrown instanceof UsageError ? 404 : 500, code, message);
    }
  });
}

function answer({ pathname, searchParams }: URL, watch: RunWatch, directories: Directories): LoopbackResponse {
  const [, first = '', rest = ''] = /^\/([^/]*)\/?(.*)$/s.exec(pathname) ?? [];
  if (first === 'runs' || first === 'nightly') return fileAnswer(directories[first], decoded(rest));
  if (first === 'compare') return page(renderComparison(comparedRuns(searchParams.getAll('run'), watch)));
  if (first === 'live') return page(renderLive(...runAt(decoded(rest), watch)));
  if (first === 'now' && rest !== '') {
    const [run, underWay] = runAt(decoded(rest), watch);
    const isOver = underWay === null && run.hasReport;
    return jsonResponse({ html: livePart(run, underWay).text, version: '', isOver } satisfies LiveRunResponse);
  }
  if (first === 'now') {
    const { underWay, version } = watch.look();
    return jsonResponse({
      html: html`${underWayPart(underWay)}`.text,
      version,
      isOver: false,
    } satisfies LiveRunResponse);
  }
  if (first === 'rows') {
    const { runs, version } = watch.look();
    return jsonResponse({ html: html`${runRows(runs)}`.text, version } satisfies RunListResponse);
  }
  if (pathname === '/') return page(renderList(watch.look(true), listNightlies(directories.nightly)));
  throw noSuch(pathname);
}

function page(text: string): LoopbackResponse {
  // This policy only prevents other pages from embedding this one. The page carries its own policy for scripts and styles.
  return { status: 200, type: 'text/html; charset=utf-8', body: text, policy: "frame-ancestors 'none'" };
}

function fileAnswer(directory: string, path: string): LoopbackResponse {
  const file = resolveFile(directory, path);
  if (file === null) throw noSuch(path);
  const type = path.endsWith('.html') ? 'text/html' : 'text/plain';
  const { size: bytes } = lstatSync(file);
  return { status: 200, type: `${type}; charset=utf-8`, body: { path: file, bytes }, policy: strangersPolicy };
}

function runAt(path: string, watch: RunWatch): [run: ListedRun, underWay: RunUnderWay | null] {
  const { underWay } = watch.look();
  const run = watch.find(path);
  if (run === null) throw noSuch(path);
  return [run, underWay.find((each) => each.run === run) ?? null];
}

function comparedRuns(paths: readonly string[], watch: RunWatch): readonly [ComparedRun, ComparedRun] {
  const [a, b] = paths;
  if (a === undefined || b === undefined)
    throw new UsageError('not-found', 'two runs must be named: /compare?run=A&run=B');
  const read = (path: string): ComparedRun => {
    const [run] = runAt(path, watch);
    return { run, results: run.valid === null ? null : readResults(run.folder) };
  };
  return [read(a), read(b)];
}

/** Returns the known nightly runs, newest first. A damaged file is reported on the page instead of throwing, so that the runs are still listed. */
function listNightlies(directory: string): NightlyList {
  try {
    const nightlies = readPastNightlies(directory);
    return {
      nightlies: nightlies.toReversed().map((nightly) => ({ nightly, page: pageOf(nightly, directory) })),
      trouble: null,
    };
  } catch (thrown) {
    return { nightlies: [], trouble: asChaosError(thrown, directory).message };
  }
}

/**
 * Returns the URL of a nightly run's page, or null if the nightly run's folder was deleted. Such a nightly run is still listed, because the record of past nightly runs is
 * stored separately.
 */
function pageOf({ id }: PastNightly, directory: string): string | null {
  const path = `${id}/${nightlyFiles.page}`;
  return resolveFile(directory, path) === null ? null : addressOf(`nightly/${path}`);
}

function decoded(path: string): string {
  try {
    return decodeURIComponent(path);
  } catch {
    throw noSuch(path);
  }
}

function noSuch(what: string): UsageError {
  return new UsageError('not-found', `there is no ${what} here`);
}

/** The number of nightly runs that the list shows initially. The rest are collapsed. */
const maxVisibleNightlies = 7;
/** The maximum length of a run's summary in the list, in characters. Only two lines are visible, but the filter also searches the hidden text. */
const mostSentence = 400;

interface NightlyList {
  /** The nightly runs, newest first, each with the URL of its page if it has one. */
  readonly nightlies: readonly NightlyListItem[];
  /** Why the nightly runs could not be listed; null if there was no error. */
  readonly trouble: string | null;
}

interface NightlyListItem {
  readonly nightly: PastNightly;
  readonly page: string | null;
}

/** Renders the home page: running tests, nightly runs and all other runs, newest first. */
function renderList(overview: RunsOverview, nightlies: NightlyList): string {
  return renderDocument({
    title: 'raft-chaos runs',
    style: readBrowserAsset('serve.css'),
    pollsServer: true,
    body: html`<header><p class="brand">raft-chaos serve</p><h1>Runs</h1></header>
<p id="problem" class="bad" role="alert" hidden>raft-chaos serve does not answer. This page shows the last known state.</p>
<div id="now">${underWayPart(overview.underWay)}</div>
${nightliesSection(nightlies)}
<section aria-labelledby="runs-title"><h2 id="runs-title">All runs</h2>
${overview.runs.length + overview.underWay.length === 0 && html`<p>There are none yet. <code>raft-chaos run</code> makes one.</p>`}
<noscript><p class="note">Filters, comparison and runs under way need JavaScript.</p></noscript>
<div class="toolbar" role="search" aria-label="Runs">
<select id="verdict" aria-label="Verdict"><option value="">all verdicts</option><option value="invalid">✗ INVALID</option><option value="unknown">? unknown</option><option value="valid">✓ valid</option><option value="none">– not judged</option></select>
<input type="search" id="text" aria-label="Words" placeholder="words, such as: redis kill">
<output id="count">${formatCount(overview.runs.length)}</output></div>
<table class="stack runs"><thead><tr><th><span class="unseen">compare</span></th><th>verdict</th><th>run</th><th>faults</th><th class="num">nodes</th><th>backend</th><th>began</th></tr></thead>
<tbody id="runs">${runRows(overview.runs)}</tbody></table></section>
<p id="marked" role="status" hidden><span id="marked-words"></span> <a id="compare" href="/compare">Compare</a> <button id="unmark" type="button">Unmark</button></p>
${dataElement<WatchData>({ now: '/now', version: overview.version })}`,
    footer: 'Times are in UTC.',
    script: 'runs',
  });
}

function nightliesSection({ nightlies, trouble }: NightlyList): Content {
  if (trouble !== null) return html`<p class="bad">The nightly runs cannot be listed: ${trouble}</p>`;
  if (nightlies.length === 0) return null;
  const table = (some: readonly NightlyListItem[]): Html =>
    nightlyRunsTable(
      some.map(({ nightly }) => nightly),
      (nightly) => some.find((each) => each.nightly === nightly)?.page ?? null,
    );
  const older = nightlies.slice(maxVisibleNightlies);
  return html`<section aria-labelledby="nightly-title"><h2 id="nightly-title">Nightly runs</h2>
${table(nightlies.slice(0, maxVisibleNightlies))}
${older.length > 0 && html`<details class="others"><summary>${formatCount(older.length)} earlier</summary>${table(older)}</details>`}</section>`;
}

function runRows(runs: readonly ListedRun[]): readonly Html[] {
  return runs.map((run) => {
    const { path, valid, test } = run;
    const { name, words } = judgement(valid);
    const { nemeses = [], nodes = [], backend = '', seed = '', bug = null } = test?.options ?? {};
    return html`<tr data-verdict="${name}"><td><input type="checkbox" value="${path}" aria-label="Compare ${titleOf(run)}, ${startInWords(run)}"></td>
<td class="nowrap ${name}">${words}</td><td class="wide">${titleWithLink(run)}${bug !== null && html` <span class="note">planted bug ${bug}</span>`}<span class="sentence">${truncateText(run.summary, mostSentence)}</span>${remedy(run)}</td>
<td class="faults">${nemeses.length === 0 ? 'none' : nemeses.map(formatNemesis).join(', ')}</td><td class="num" data-label="nodes">${nodes.length}</td><td>${backend}</td><td class="when">${startInWords(run)} <span class="note">seed ${seed}</span></td></tr>
`;
  });
}

function titleWithLink(run: ListedRun): Html {
  if (!run.hasReport) return html`<b>${titleOf(run)}</b>`;
  return html`<a href="${addressOf(`${run.path}/${runFiles.report}`)}"><b>${titleOf(run)}</b></a>`;
}

function remedy({ folder, valid, hasReport }: ListedRun): Content {
  if (valid !== null && hasReport) return null;
  return html`<code>raft-chaos ${valid === null ? 'check' : 'report'} ${shellQuote(folder)}</code>`;
}
