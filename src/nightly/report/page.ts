import { shellQuote } from '../../base/escape.ts';
import { formatCount, formatDuration, plural } from '../../base/format.ts';
import { readBrowserAsset } from '../../base/real/browser-asset.ts';
import { runFiles } from '../../controller/store/run-folder.ts';
import { describeAnomalyKind } from '../../report/anomaly-descriptions.ts';
import { copyableCommand } from '../../report/command.ts';
import { renderDocument } from '../../report/document.ts';
import { formatTimestamp, verdictLabel } from '../../report/format.ts';
import { type Content, type Html, html, linkTo } from '../../report/html.ts';
import { dataElement } from '../../report/page-data.ts';
import { fact, verdictBadge, verdictClass, verdictSymbol } from '../../report/sections/header-section.ts';
import type {
  FailureGroup,
  NightlyRecord,
  NightlyTest,
  PastNightly,
  ReportLink,
  RunCounts,
} from '../nightly-record.ts';
import { sumCounts, toPastNightly } from '../triage.ts';
import {
  commitSuffix,
  dateOf,
  formatFailedRuns,
  formatNightlyRun,
  formatRate,
  formatRunCounts,
  shortCommit,
} from './format.ts';
import { trendsData, trendsSection } from './trends-section.ts';

/**
 * The maximum number of nightly runs in the trend charts. One month still fits on a phone screen.
 */
const maxTrendRuns = 31;

/**
 * Renders a nightly report. `pastRuns` lists earlier nightly runs, oldest first. `folder` is its
 * folder, which appears in the commands on the page.
 */
export function renderNightlyReport(nightly: NightlyRecord, pastRuns: readonly PastNightly[], folder: string): string {
  const nightlyRuns = [...pastRuns, toPastNightly(nightly)];
  const recentRuns = nightlyRuns.slice(-maxTrendRuns);
  const hasTrends = recentRuns.length > 1;
  return renderDocument({
    title: `${verdictLabel(nightly.valid)} · nightly run of ${dateOf(nightly)}`,
    style: readBrowserAsset('nightly.css'),
    body: html`${header(nightly)}
${failuresSection(nightly, nightlyRuns, folder)}
${inconclusiveSection(nightly)}
${matrixSection(nightly)}
${hasTrends && trendsSection(recentRuns)}
${aboutSection(nightly)}
${hasTrends && dataElement(trendsData(recentRuns))}`,
    footer: 'Written by raft-chaos. Times are in UTC.',
    script: hasTrends ? 'nightly' : 'plain',
  });
}

function header(nightly: NightlyRecord): Html {
  const { valid, summary, startedAt, endedAt, commit, tests } = nightly;
  const durationMs = Date.parse(endedAt) - Date.parse(startedAt);
  return html`<header class="top ${verdictClass(valid)}">
<p class="brand">raft-chaos · nightly run of ${dateOf(nightly)}</p>
<h1>${verdictBadge(valid)} <span>${summary}</span></h1>
<dl class="facts">
${fact('Started', formatTimestamp(startedAt))}
${commit !== null && fact('Commit', html`<code>${shortCommit(commit)}</code>`)}
${fact('Runs', formatRunCounts(sumCounts(tests)))}
${Number.isFinite(durationMs) && fact('Duration', formatDuration(durationMs * 1e6))}
</dl>
</header>`;
}

function aboutSection({ machines, versions, command }: NightlyRecord): Html {
  const machineFacts = [...new Set(machines)].map((machine) => {
    const count = machines.filter((other) => other === machine).length;
    return [count === 1 ? 'machine' : plural(count, 'shard'), machine];
  });
  const facts = [...machineFacts, ...Object.entries(versions), ['command', command]];
  return html`<section aria-labelledby="about-title"><h2 id="about-title">About this nightly run</h2>
<dl class="environment">${facts.map(([name = '', value = '']) => html`<dt>${name}</dt><dd>${value}</dd>`)}</dl></section>`;
}

/** The maximum number of reports linked from one table cell. The worst verdicts come first. */
const maxReportLinks = 10;

/**
 * Renders the test matrix, with one table per backend. A row is a system, workload and cluster
 * size, and a column is a nemesis. A table is collapsed if all of its runs were valid.
 */
function matrixSection({ tests, skippedTests: notRun }: NightlyRecord): Content {
  if (tests.length + notRun.length === 0) {
    return null;
  }
  const backends = [
    { backend: 'docker', title: 'In containers' },
    { backend: 'sim', title: 'Simulated' },
  ];
  const tables = backends
    .map(({ backend, title }) => ({ title, tests: tests.filter((test) => test.backend === backend) }))
    .filter((table) => table.tests.length > 0);
  return html`<section id="matrix" aria-labelledby="matrix-title"><h2 id="matrix-title">${matrixTitle(tests.length)}</h2>
${!allValid(tests) && html`<p class="note">Each cell counts runs: ✓ 20 means that all 20 were valid, ✗ 7 of 20 that 7 failed, and ? 3 that 3 were inconclusive. It links to reports.</p>`}
${tables.map((table) => matrix(table.title, table.tests))}
${notRun.length > 0 && skippedTests(notRun)}</section>`;
}

function matrixTitle(count: number): string {
  if (count === 0) {
    return 'Tests';
  }
  return count === 1 ? 'The test' : `All ${formatCount(count)} tests`;
}

function skippedTests(names: readonly string[]): Html {
  return html`<details><summary><b>Not run</b>: ${plural(names.length, 'planned test')}</summary>
<p class="note">The time budget ended before they started, or they belong to another shard.</p>
<ul class="tests">${names.map((name) => html`<li>${name}</li>`)}</ul></details>`;
}

function allValid(tests: readonly NightlyTest[]): boolean {
  return tests.every(({ counts }) => counts.invalid + counts.inconclusive === 0);
}

function matrix(title: string, tests: readonly NightlyTest[]): Html {
  const nemeses = [...new Set(tests.map(({ nemesis }) => nemesis))];
  const rowKey = ({ system, bug, workload, nodes }: NightlyTest): string =>
    JSON.stringify([system, bug, workload, nodes]);
  const rows = [...new Set(tests.map(rowKey))].map((key) => tests.filter((test) => rowKey(test) === key));
  return html`<details class="backend"${!allValid(tests) && html` open`}><summary><b>${title}</b>: ${plural(tests.length, 'test')}, ${formatRunCounts(sumCounts(tests))}</summary>
<div class="scroll" role="group" aria-label="${title}" tabindex="0"><table class="matrix">
<thead><tr><th scope="col">test</th>${nemeses.map((nemesis) => html`<th scope="col">${nemesis ?? 'any fault'}</th>`)}</tr></thead>
<tbody>${rows.map((rowTests) => row(rowTests, nemeses))}</tbody></table></div></details>
`;
}

function row(tests: readonly NightlyTest[], nemeses: readonly (string | null)[]): Content {
  const [first] = tests;
  if (first === undefined) {
    return null;
  }
  const { system, bug, workload, nodes } = first;
  const cells = nemeses.map((nemesis) => {
    const cellTests = tests.filter((test) => test.nemesis === nemesis);
    return cell(
      nemesis ?? 'any fault',
      sumCounts(cellTests),
      cellTests.flatMap(({ reports }) => reports),
    );
  });
  return html`<tr><th scope="row"><b>${system}</b> ${workload ?? 'any workload'} <span class="note">${nodes === null ? 'any number of nodes' : plural(nodes, 'node')}${bug !== null && `, planted bug ${bug}`}</span></th>${cells}</tr>
`;
}

function cell(nemesis: string, counts: RunCounts, reports: readonly ReportLink[]): Html {
  const { valid, invalid, inconclusive } = counts;
  const checked = valid + invalid;
  if (checked + inconclusive === 0) {
    return html`<td></td>`;
  }
  const [kind, text] =
    invalid > 0
      ? ['invalid', `✗ ${formatCount(invalid)} of ${formatCount(checked)}`]
      : checked > 0
        ? ['valid', `✓ ${formatCount(checked)}`]
        : ['unknown', `? ${formatCount(inconclusive)}`];
  const [worst, ...others] = reports.toSorted((a, b) => verdictRank(a) - verdictRank(b)).slice(0, maxReportLinks);
  return html`<td class="${kind}" data-label="${nemesis}">${worst === undefined ? html`<span>${text}</span>` : html`<a href="${linkTo(worst.path)}">${text}</a>`}${checked > 0 && inconclusive > 0 && html` <span class="note">? ${inconclusive}</span>`}
${others.length > 0 && html`<details class="more"><summary aria-label="${plural(others.length, 'more report')}">+${others.length}</summary>${others.map(reportLink)}</details>`}</td>`;
}

function verdictRank({ valid }: ReportLink): number {
  return [false, 'unknown', true].indexOf(valid);
}

function reportLink({ seed, valid, path }: ReportLink): Html {
  return html`<a href="${linkTo(path)}">${verdictSymbol(valid)} seed ${seed}</a>`;
}

const maxListedTests = 10;

/**
 * Renders the failures section: how often each failure occurs, when it first appeared and how to
 * reproduce it. `nightlyRuns` contains all known nightly runs, including this one.
 */
function failuresSection(nightly: NightlyRecord, nightlyRuns: readonly PastNightly[], folder: string): Content {
  const { groups } = nightly;
  if (groups.length === 0) {
    return null;
  }
  return html`<section id="failures" aria-labelledby="failures-title"><h2 id="failures-title" class="small">${groups.length === 1 ? 'Failure' : `${formatCount(groups.length)} failures`}</h2>
${groups.map((group, index) => failureEntry(group, index, nightly, nightlyRuns, folder))}</section>`;
}

function failureEntry(
  group: FailureGroup,
  index: number,
  nightly: NightlyRecord,
  nightlyRuns: readonly PastNightly[],
  folder: string,
): Html {
  const { title, cause, kind, kinds, sentence, rate, runs, bug } = group;
  const id = `failure-${index + 1}`;
  const kindDescription = describeAnomalyKind(kind);
  const others = kinds.filter((other) => other !== kind);
  const isNew = group.firstSeen.id === nightly.id;
  const [example] = runs;
  const { folder: runFolder = null, shrunk = null } = example ?? {};
  const goodCommit = group.lastGood?.commit ?? null;
  return html`<article class="failure" id="${id}">
<h3>${title} <span class="rate">${formatFailedRuns(group)}</span>${isNew && html` <span class="new">new</span>`}</h3>
${!cause?.includes(sentence.slice(0, -1)) && html`<p>${sentence}</p>`}
${cause !== null && html`<p class="failure-cause"><b>Cause:</b> ${cause}</p>`}
<p class="report-links">${shrunk !== null && reportButton(shrunk, 'Open the shrunk report')}
${runFolder !== null && reportButton(runFolder, shrunk === null ? 'Open the report' : 'Original report')}</p>
<details><summary>Commands, history and all reports</summary>
${kindDescription !== null && html`<p class="note"><b>${kind}</b>: ${kindDescription}.</p>`}
<dl class="facts">
${fact('Highest failure rate', formatRate(rate))}
${fact('First seen', html`<b>${isNew ? `this nightly run${commitSuffix(group.firstSeen)}` : formatNightlyRun(group.firstSeen)}</b>${recurrence(group, nightlyRuns)}`)}
${fact('Last nightly run without it', group.lastGood === null ? 'none is known' : formatNightlyRun(group.lastGood))}
${fact('A fix is 99 % certain after', `${plural(rate.cleanRunsNeeded, 'clean run')} in a row`)}
</dl>
${example !== undefined && command(`${id}-again`, 'Run it again', example.command)}
${runFolder !== null && shrunk === null && command(`${id}-shrink`, 'Shrink it to a minimal reproduction', `raft-chaos shrink ${shellQuote(`${folder}/${runFolder}`)}`)}
${runFolder !== null && goodCommit !== null && bug === null && command(`${id}-bisect`, 'Find the commit that broke it', bisectCommand(`${folder}/${runFolder}`, goodCommit))}
${testsWithReports(group)}
${others.length > 0 && html`<p class="note">Other anomalies in these runs: ${others.join(', ')}</p>`}</details></article>
`;
}

function reportButton(folder: string, label: string): Html {
  return html`<a href="${linkTo(`${folder}/${runFiles.report}`)}">${label}</a>`;
}

/** Reports how many nightly runs have had this failure since it was first seen. */
function recurrence({ firstSeen: first, fingerprint }: FailureGroup, nightlyRuns: readonly PastNightly[]): Content {
  const runs = nightlyRuns.filter(({ startedAt }) => startedAt >= first.startedAt);
  const failed = runs.filter(({ groups }) => groups.some((group) => group.fingerprint === fingerprint));
  return runs.length > 1 && html`<br>in ${failed.length} of ${plural(runs.length, 'nightly run')} since then`;
}

function command(id: string, title: string, text: string): Html {
  return html`<h4 id="${id}">${title}</h4>
${copyableCommand(`${id}-command`, id, text)}
`;
}

function bisectCommand(run: string, goodCommit: string): string {
  return `raft-chaos nightly bisect ${shellQuote(run)} --good ${shellQuote(goodCommit.slice(0, 10))}`;
}

/** Lists the tests that hit this failure, with links to their run reports. */
function testsWithReports({ tests, runs }: FailureGroup): Html {
  const items = tests.slice(0, maxListedTests).map((test) => {
    const links = runs
      .filter((run) => run.test === test && run.folder !== null)
      .map(
        ({ folder, seed }) =>
          html` <a class="nowrap" href="${linkTo(`${folder}/${runFiles.report}`)}">seed ${seed}</a>`,
      );
    return html`<li>${test}${links.length > 0 && html`: reports of${links}`}</li>`;
  });
  const rest = tests.length - items.length;
  return html`<h4>Seen in</h4>
<ul class="tests">${items}${rest > 0 && html`<li>and ${plural(rest, 'more test')}</li>`}</ul>`;
}

const maxTestsPerReason = 5;

/**
 * Renders the section that lists the runs that were inconclusive, and why. These are not failures
 * of the systems under test.
 */
function inconclusiveSection({ inconclusive }: NightlyRecord): Content {
  if (inconclusive.length === 0) {
    return null;
  }
  const runs = inconclusive.reduce((sum, reason) => sum + reason.runs, 0);
  const rows = inconclusive.map(
    ({
      code,
      sentence,
      remedy,
      runs: count,
      tests,
    }) => html`<tr><td class="num" data-label="runs">${formatCount(count)}</td>
<td class="wide">${sentence} <span class="code note">${code}</span>${remedy !== null && html`<br><b>${remedy}</b>`}</td>
<td class="wide note">${tests.slice(0, maxTestsPerReason).join('; ')}${tests.length > maxTestsPerReason && `; and ${plural(tests.length - maxTestsPerReason, 'more test')}`}</td></tr>
`,
  );
  return html`<section id="inconclusive" aria-labelledby="inconclusive-title"><h2 id="inconclusive-title">Runs without a verdict</h2>
<p>${plural(runs, 'run')} could not be checked. ${runs === 1 ? 'It counts' : 'They count'} neither as valid nor as failed.</p>
<table class="stack inconclusive"><thead><tr><th class="num">runs</th><th>reason</th><th>tests</th></tr></thead><tbody>${rows}</tbody></table></section>`;
}
