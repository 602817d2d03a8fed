import { formatCount, formatDuration, plural, truncateText } from '../../base/format.ts';
import { readBrowserAsset } from '../../base/real/browser-asset.ts';
import type { Validity } from '../../checker/verdict.ts';
import type { OperationCounts } from '../../controller/run-counters.ts';
import { recentSeconds } from '../../controller/store/live-run.ts';
import { runFiles } from '../../controller/store/run-folder.ts';
import type { ListedRun } from '../../controller/store/run-list.ts';
import { formatNemesis } from '../../nemesis/spec.ts';
import { renderDocument } from '../document.ts';
import { formatTimestamp, verdictLabel } from '../format.ts';
import { type Content, type Html, html, linkTo } from '../html.ts';
import { dataElement, type WatchData } from '../page-data.ts';
import { fact, verdictBadge, verdictClass, verdictSymbol } from '../sections/header-section.ts';
import type { RunUnderWay } from './watch.ts';

/** Renders the running tests, which appear above the run list. */
export function underWayPart(runs: readonly RunUnderWay[]): Content {
  if (runs.length === 0) return null;
  const cards = runs.map(({ run, state }, at) => {
    const { elapsedMs, counts, faults, recent } = state;
    return html`<li class="top running"><h3><a id="running-${at}" href="${addressOf(`live/${run.path}`)}">${titleOf(run)}</a></h3>
<p class="note">${optionsInWords(run)}</p>
<p>${progress(run, elapsedMs)} · ${countsInWords(counts)}</p>
<p>${faultsInForce(faults)}</p>
${throughput(recent)}</li>
`;
  });
  return html`<section aria-labelledby="now-title"><h2 id="now-title">Running now</h2><ul class="under-way">${cards}</ul></section>`;
}

/** Renders the live page for a running test. The page updates itself to show the verdict. `underWay` is null if the run has ended. */
export function renderLive(run: ListedRun, underWay: RunUnderWay | null): string {
  return renderDocument({
    title: `${titleOf(run)} · raft-chaos`,
    style: readBrowserAsset('serve.css'),
    pollsServer: true,
    body: html`<p class="brand"><a href="/">All runs</a></p>
<p id="problem" class="bad" role="alert" hidden>raft-chaos serve does not answer. This page shows the last known state.</p>
<div id="now">${livePart(run, underWay)}</div>
${dataElement<WatchData>({ now: addressOf(`now/${run.path}`), version: '' })}`,
    footer: 'Times are in UTC.',
    script: 'live',
  });
}

export function livePart(run: ListedRun, underWay: RunUnderWay | null): Html {
  return underWay === null ? ended(run) : running(run, underWay);
}

function running(run: ListedRun, { state: { elapsedMs, counts, faults, recent } }: RunUnderWay): Html {
  return html`<header class="top running"><h1><span class="badge unknown">running</span> <span>${titleOf(run)}</span></h1>
<p class="note">${optionsInWords(run)}</p>
<dl class="facts">
${fact('Began', startInWords(run))}
${fact('Time', progress(run, elapsedMs))}
${fact('Operations', countsInWords(counts))}
</dl></header>
<section><h2>Faults in force</h2>${faults.length === 0 ? html`<p>none</p>` : html`<ul>${faults.map((fault) => html`<li>${fault}</li>`)}</ul>`}</section>
<section><h2>Operations a second</h2><p class="note">The last minute. The highest bar is ${formatCount(mostOf(recent))}.</p>${throughput(recent)}
<ul class="legend static"><li class="ok">ok</li><li class="fail">fail</li><li class="info">info</li></ul></section>`;
}

function ended(run: ListedRun): Html {
  const { valid, summary, hasReport, path } = run;
  return html`<header class="top ${valid === null ? 'unknown' : verdictClass(valid)}"><h1>${valid !== null && verdictBadge(valid)} <span>${titleOf(run)}</span></h1>
<p class="sentence">${summary}</p><p class="note">${optionsInWords(run)}</p>
${hasReport ? html`<p><a id="report" href="${addressOf(`${path}/${runFiles.report}`)}">Open the report</a></p>` : html`<p class="note">The report is not written yet.</p>`}</header>`;
}

function progress({ test }: ListedRun, elapsedMs: number): string {
  if (elapsedMs === 0) return 'starting';
  const elapsed = elapsedMs < 1000 ? '0 s' : formatDuration(Math.floor(elapsedMs / 1000) * 1e9);
  if (test === null) return elapsed;
  const limit = formatDuration(test.options.timeLimitMs * 1e6);
  return elapsedMs < test.options.timeLimitMs ? `${elapsed} of ${limit}` : `${elapsed}: the load ended after ${limit}`;
}

function countsInWords({ ok, fail, info }: OperationCounts): string {
  return `${formatCount(ok)} ok, ${formatCount(fail)} fail, ${formatCount(info)} info`;
}

function faultsInForce(faults: readonly string[]): Content {
  return faults.length === 0 ? 'No fault is in force.' : html`In force: <b>${truncateText(faults.join(', '), 300)}</b>`;
}

function mostOf(recent: readonly OperationCounts[]): number {
  return Math.max(1, ...recent.map(({ ok, fail, info }) => ok + fail + info));
}

/** Charts recent operations, with one stacked bar per second. The most recent second is on the right. */
function throughput(recent: readonly OperationCounts[]): Html {
  const most = mostOf(recent);
  const first = recentSeconds - recent.length;
  const bars = recent.map(({ ok, fail, info }, at) => {
    let top = most;
    return Object.entries({ ok, fail, info }).map(([name, count]) => {
      top -= count;
      return count > 0 && html`<rect class="${name}" x="${first + at}" y="${top}" width="0.9" height="${count}"/>`;
    });
  });
  const words = `Operations a second in the last minute: ${formatCount(most)} at most`;
  return html`<svg class="throughput" viewBox="0 0 ${recentSeconds} ${most}" preserveAspectRatio="none" role="img" aria-label="${words}">${bars}</svg>`;
}

export function addressOf(path: string): string {
  return linkTo(path).slice('.'.length);
}

/** The workload and the system, such as `register on redis`. */
export function titleOf({ test, path }: ListedRun): string {
  return test === null ? path : `${test.options.workload.name} on ${test.options.system.name}`;
}

/** The main options, such as `5 nodes · docker · partition, kill · seed 7`. */
function optionsInWords({ test }: ListedRun): string {
  if (test === null) return '';
  const { nodes, backend, nemeses, seed, bug } = test.options;
  const faults = nemeses.length === 0 ? 'no faults' : nemeses.map(formatNemesis).join(', ');
  const parts = [plural(nodes.length, 'node'), backend, faults, `seed ${seed}`];
  return [...parts, ...(bug === null ? [] : [`planted bug ${bug}`])].join(' · ');
}

export function startInWords({ test }: ListedRun): string {
  return test === null ? '' : formatTimestamp(test.startedAt);
}

/** Returns the CSS class and label for a verdict. `valid` is null if the run was not judged. */
export function judgement(valid: Validity | null): { readonly name: string; readonly words: string } {
  if (valid === null) return { name: 'none', words: '– not judged' };
  return { name: verdictClass(valid), words: `${verdictSymbol(valid)} ${verdictLabel(valid)}` };
}
