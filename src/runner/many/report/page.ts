// Renders `index.html`, the page of many runs: its verdict and failures first, then the runs
// without a verdict, the warnings, the coverage (which workloads, faults and so on were exercised),
// all tests, and the trends.

import { formatCount, formatDuration, plural } from '../../../base/format.ts';
import { readBrowserAsset } from '../../../base/real/browser-asset.ts';
import { renderDocument } from '../../../report/document.ts';
import { formatTimestamp, verdictLabel } from '../../../report/format.ts';
import { type Content, type Html, html, linkTo } from '../../../report/html.ts';
import { dataElement } from '../../../report/page-data.ts';
import { verdictBadge, verdictClass, verdictSymbol } from '../../../report/sections/header-section.ts';
import { toPastNightly } from '../summarize.ts';
import type { InconclusiveReason, PastNightly, Summary } from '../summary.ts';
import { entriesOf } from '../symptoms.ts';
import { coverageSection } from './coverage-section.ts';
import { failuresSection, type PageFinder } from './failures-section.ts';
import { commitSuffix, formatRunCounts, isPassedShard, nameAmong } from './format.ts';
import { sweepSection } from './sweep-section.ts';
import { trendsData, trendsSection } from './trends-section.ts';

/**
 * The maximum number of nightly runs in the trend charts. One month still fits on a phone screen.
 */
const maxTrendRuns = 31;

/** The number of recent nightly runs that the section on failures shows. */
const maxTableNights = 7;
const maxReportLinks = 10;

/** Renders a nightly report. `pastRuns` lists earlier nightly runs, oldest first. */
export function renderSummaryPage(
  nightly: Summary,
  pastRuns: readonly PastNightly[],
  pageOf: PageFinder = () => null,
): string {
  const nightlyRuns = [...pastRuns, toPastNightly(nightly)];
  const recentRuns = nightlyRuns.slice(-maxTrendRuns);
  const hasTrends = recentRuns.length > 1 && nightly.shard === null;
  return renderDocument({
    title: `${isPassedShard(nightly) ? 'partial' : verdictLabel(nightly.valid)} · ${subjectOf(nightly).toLowerCase()} of ${nameAmong(nightlyRuns, nightly)}`,
    style: readBrowserAsset('nightly.css'),
    body: html`${header(nightly)}
${failuresSection(nightly, nightlyRuns.slice(-maxTableNights), pageOf)}
${inconclusiveSection(nightly)}
${warningsSection(nightly)}
${coverageSection(nightly, pastRuns)}
${sweepSection(nightly)}
${testsSection(nightly)}
${hasTrends && trendsSection(recentRuns, nightly.failures.flatMap(entriesOf))}
${aboutSection(nightly)}
${hasTrends && dataElement(trendsData(recentRuns))}`,
    footer: 'Written by raft-chaos. Times are in UTC.',
    script: hasTrends ? 'nightly' : 'plain',
  });
}

function subjectOf({ hasLedger, shard }: Summary): string {
  if (shard !== null) {
    return `Shard ${shard} of the nightly run`;
  }
  return hasLedger ? 'Nightly run' : 'Runs';
}

function header(nightly: Summary): Html {
  const { valid, summary, startedAt, endedAt, tests } = nightly;
  const durationMs = Date.parse(endedAt) - Date.parse(startedAt);
  const duration = Number.isFinite(durationMs) ? `; took ${formatDuration(durationMs * 1e6)}` : null;
  const isPartial = isPassedShard(nightly);
  const badge = isPartial ? html`<span class="badge unchecked">partial</span>` : verdictBadge(valid);
  return html`<header class="top ${verdictClass(isPartial ? 'unknown' : valid)}">
<p class="brand">${subjectOf(nightly)} of ${formatTimestamp(startedAt)}</p>
<h1>${badge} <span>${summary}</span></h1>
<p class="note">Runs: ${formatRunCounts(tests)}${duration}${commitSuffix(nightly)}</p>
</header>`;
}

function warningsSection({ warnings }: Summary): Content {
  if (warnings.length === 0) {
    return null;
  }
  return html`<section id="warnings" aria-labelledby="warnings-title"><h2 id="warnings-title">Warnings</h2>
<ul class="tests">${warnings.map((warning) => html`<li>${warning}</li>`)}</ul></section>`;
}

function testsSection({ tests, skippedTests }: Summary): Html {
  const items = tests.map((test) => {
    const { name, reports } = test;
    const links = reports
      .slice(0, maxReportLinks)
      .map(
        ({ seed, valid, isAccepted, path }) =>
          html` <a class="nowrap" href="${linkTo(path)}">${isAccepted ? 'accepted:' : verdictSymbol(valid)} seed ${seed}</a>`,
      );
    return html`<li>${name}: <b>${formatRunCounts([test])}</b>${links}</li>`;
  });
  const skipped = skippedTests.map((name) => html`<li>${name}: <b>not run</b></li>`);
  return html`<details class="others"><summary>${plural(tests.length, 'test')}, with reports</summary>
<ul class="tests">${items}${skipped}</ul></details>`;
}

function aboutSection({ machines, versions, command }: Summary): Html {
  // A nightly run may be split into parallel jobs (shards). `machines` describes each one's
  // machine.
  const machineFacts = [...new Set(machines)].map((machine): [string, string] => {
    const count = machines.filter((other) => other === machine).length;
    return [count === 1 ? 'machine' : plural(count, 'shard'), machine];
  });
  const versionFacts = Object.entries(versions).map(([name, value]): [string, string] => [
    name === 'program' ? 'build hash' : name,
    value,
  ]);
  const facts: [string, string][] = [...machineFacts, ...versionFacts, ['command', command]];
  const entries = facts.map(([name, value]) => html`<dt>${name}</dt><dd>${value}</dd>`);
  return html`<section aria-labelledby="about-title"><h2 id="about-title">About these runs</h2>
<dl class="environment">${entries}</dl></section>`;
}

const maxTestsPerReason = 5;

/**
 * Renders the section that lists the runs that were inconclusive, and why. These are not failures
 * of the systems under test.
 */
function inconclusiveSection({ inconclusive }: Summary): Content {
  if (inconclusive.length === 0) {
    return null;
  }
  const runs = inconclusive.reduce((sum, reason) => sum + reason.runs, 0);
  const rows = inconclusive.map(inconclusiveRow);
  const theyCount = runs === 1 ? 'It counts' : 'They count';
  const heading = html`<h2 id="inconclusive-title">Runs without a verdict</h2>`;
  const tableHead = html`<thead><tr><th class="num">runs</th><th>reason</th><th>tests</th></tr></thead>`;
  return html`<section id="inconclusive" aria-labelledby="inconclusive-title">${heading}
<p>${plural(runs, 'run')} could not be checked. ${theyCount} neither as valid nor as failed.</p>
<table class="stack inconclusive">${tableHead}<tbody>${rows}</tbody></table></section>`;
}

function inconclusiveRow({ code, sentence, remedy, runs, tests }: InconclusiveReason): Html {
  const advice = remedy !== null ? html`<br><b>${remedy}</b>` : null;
  const listed = tests.slice(0, maxTestsPerReason);
  if (tests.length > listed.length) {
    listed.push(`and ${plural(tests.length - listed.length, 'more test')}`);
  }
  return html`<tr><td class="num" data-label="runs">${formatCount(runs)}</td>
<td class="wide">${sentence} <span class="code note">${code}</span>${advice}</td>
<td class="wide note">${listed.join('; ')}</td></tr>
`;
}
