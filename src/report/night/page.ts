import { formatCount, formatDuration, plural } from '../../base/figures.ts';
import { pageFile } from '../../base/real/page-file.ts';
import { shellWord } from '../../base/shown-text.ts';
import type {
  FailureGroup,
  Night,
  NightTest,
  PastNight,
  ReportLink,
  RunCounts,
} from '../../controller/night/record.ts';
import { remembered, sumOfCounts } from '../../controller/night/triage.ts';
import { runFiles } from '../../controller/run-folder.ts';
import { commandToCopy } from '../command.ts';
import { renderDocument } from '../document.ts';
import { formatMoment, verdictWord } from '../format.ts';
import { type Html, html, linkTo, type Part } from '../html.ts';
import { kindInWords } from '../kind-words.ts';
import { dataElement } from '../page-data.ts';
import { fact, verdictBadge, verdictClass, verdictSign } from '../sections/header-section.ts';
import { trendsData, trendsSection } from './trends-section.ts';
import { atCommit, countsInWords, dateOf, intervalInWords, nightInWords, rateInWords, shortCommit } from './words.ts';

/** The maximum number of nights in the trend charts. One month still fits on a phone screen. */
const mostNights = 31;

/** Renders a night's page. `past` lists earlier nights, oldest first. `folder` is the night's folder, which appears in the commands on the page. */
export function renderNight(night: Night, past: readonly PastNight[], folder: string): string {
  const nights = [...past, remembered(night)];
  const shown = nights.slice(-mostNights);
  const hasTrends = shown.length > 1;
  return renderDocument({
    title: `${verdictWord(night.valid)} · night of ${dateOf(night)}`,
    style: pageFile('night.css'),
    body: html`${header(night)}
${failuresSection(night, nights, folder)}
${disturbancesSection(night)}
${matrixSection(night)}
${hasTrends && trendsSection(shown)}
${aboutSection(night)}
${hasTrends && dataElement(trendsData(shown))}`,
    footer: 'Written by raft-chaos. Times are in UTC.',
    script: hasTrends ? 'night' : 'plain',
  });
}

function header(night: Night): Html {
  const { valid, summary, startedAt, endedAt, commit, tests } = night;
  const tookMs = Date.parse(endedAt) - Date.parse(startedAt);
  return html`<header class="top ${verdictClass(valid)}">
<p class="brand">raft-chaos · night of ${dateOf(night)}</p>
<h1>${verdictBadge(valid)} <span>${summary}</span></h1>
<dl class="facts">
${fact('Began', formatMoment(startedAt))}
${commit !== null && fact('Commit', html`<code>${shortCommit(commit)}</code>`)}
${fact('Runs', countsInWords(sumOfCounts(tests)))}
${Number.isFinite(tookMs) && fact('Took', formatDuration(tookMs * 1e6))}
</dl>
</header>`;
}

function aboutSection({ machines, versions, command }: Night): Html {
  const facts = [...machines.map((machine) => ['machine', machine]), ...Object.entries(versions), ['command', command]];
  return html`<section aria-labelledby="about-title"><h2 id="about-title">About this night</h2>
<dl class="environment">${facts.map(([name = '', value = '']) => html`<dt>${name}</dt><dd>${value}</dd>`)}</dl></section>`;
}

/** The maximum number of reports linked from one table cell. The worst verdicts come first. */
const mostReports = 10;

/**
 * Renders the test matrix, with one table per backend. A row is a system, workload and cluster size, and a column is a nemesis. A table is collapsed
 * if all of its runs were valid.
 */
function matrixSection({ tests, untried }: Night): Part {
  if (tests.length + untried.length === 0) return null;
  const backends = [
    { backend: 'docker', title: 'In containers' },
    { backend: 'sim', title: 'Simulated' },
  ];
  const tables = backends
    .map(({ backend, title }) => ({ title, tests: tests.filter((test) => test.backend === backend) }))
    .filter((table) => table.tests.length > 0);
  return html`<section id="matrix" aria-labelledby="matrix-title"><h2 id="matrix-title">${titleOf(tests.length)}</h2>
${!isCalm(tests) && html`<p class="note">Each cell counts runs: ✓ 20 means that all 20 were valid, ✗ 7 of 20 that 7 failed, and ? 3 that 3 could not be judged. It links to reports.</p>`}
${tables.map((table) => matrix(table.title, table.tests))}
${untried.length > 0 && untriedTests(untried)}</section>`;
}

function titleOf(count: number): string {
  if (count === 0) return 'Tests';
  return count === 1 ? 'The test' : `All ${formatCount(count)} tests`;
}

function untriedTests(names: readonly string[]): Html {
  return html`<details><summary><b>Without a run</b>: ${plural(names.length, 'planned test')}</summary>
<p class="note">The night ended before they began, or another part of the night runs them.</p>
<ul class="tests">${names.map((name) => html`<li>${name}</li>`)}</ul></details>`;
}

function isCalm(tests: readonly NightTest[]): boolean {
  return tests.every(({ counts }) => counts.invalid + counts.disturbed === 0);
}

function matrix(title: string, tests: readonly NightTest[]): Html {
  const nemeses = [...new Set(tests.map(({ nemesis }) => nemesis))];
  const keyOf = ({ system, bug, workload, nodes }: NightTest): string => JSON.stringify([system, bug, workload, nodes]);
  const rows = [...new Set(tests.map(keyOf))].map((key) => tests.filter((test) => keyOf(test) === key));
  return html`<details class="backend"${!isCalm(tests) && html` open`}><summary><b>${title}</b>: ${plural(tests.length, 'test')}, ${countsInWords(sumOfCounts(tests))}</summary>
<div class="scroll" role="group" aria-label="${title}" tabindex="0"><table class="matrix">
<thead><tr><th scope="col">test</th>${nemeses.map((nemesis) => html`<th scope="col">${nemesis ?? 'any fault'}</th>`)}</tr></thead>
<tbody>${rows.map((ofRow) => row(ofRow, nemeses))}</tbody></table></div></details>
`;
}

function row(tests: readonly NightTest[], nemeses: readonly (string | null)[]): Part {
  const [first] = tests;
  if (first === undefined) return null;
  const { system, bug, workload, nodes } = first;
  const cells = nemeses.map((nemesis) => {
    const ofCell = tests.filter((test) => test.nemesis === nemesis);
    return cell(
      nemesis ?? 'any fault',
      sumOfCounts(ofCell),
      ofCell.flatMap(({ reports }) => reports),
    );
  });
  return html`<tr><th scope="row"><b>${system}</b> ${workload ?? 'any workload'} <span class="note">${nodes === null ? 'any number of nodes' : plural(nodes, 'node')}${bug !== null && `, planted bug ${bug}`}</span></th>${cells}</tr>
`;
}

function cell(nemesis: string, counts: RunCounts, reports: readonly ReportLink[]): Html {
  const { valid, invalid, disturbed } = counts;
  const judged = valid + invalid;
  if (judged + disturbed === 0) return html`<td></td>`;
  const [kind, text] =
    invalid > 0
      ? ['invalid', `✗ ${formatCount(invalid)} of ${formatCount(judged)}`]
      : judged > 0
        ? ['valid', `✓ ${formatCount(judged)}`]
        : ['unknown', `? ${formatCount(disturbed)}`];
  const [worst, ...others] = reports.toSorted((a, b) => rank(a) - rank(b)).slice(0, mostReports);
  return html`<td class="${kind}" data-label="${nemesis}">${worst === undefined ? html`<span>${text}</span>` : html`<a href="${linkTo(worst.path)}">${text}</a>`}${judged > 0 && disturbed > 0 && html` <span class="note">? ${disturbed}</span>`}
${others.length > 0 && html`<details class="more"><summary aria-label="${plural(others.length, 'more report')}">+${others.length}</summary>${others.map(reportLink)}</details>`}</td>`;
}

function rank({ valid }: ReportLink): number {
  return [false, 'unknown', true].indexOf(valid);
}

function reportLink({ seed, valid, path }: ReportLink): Html {
  return html`<a href="${linkTo(path)}">${verdictSign(valid)} seed ${seed}</a>`;
}

/** The number of failures shown expanded on the page. The rest are collapsed. */
const mostOpen = 5;
const mostTests = 10;

/**
 * Renders the failures section: how often each failure occurs, when it first appeared and how to reproduce it. `nights` contains all known nights,
 * including this one.
 */
function failuresSection(night: Night, nights: readonly PastNight[], folder: string): Part {
  const { groups } = night;
  if (groups.length === 0) return null;
  return html`<section id="failures" aria-labelledby="failures-title"><h2 id="failures-title">${groups.length === 1 ? 'What broke' : `What broke: ${formatCount(groups.length)} failures`}</h2>
${groups.map((group, at) => failure(group, at, night, nights, folder))}</section>`;
}

function failure(group: FailureGroup, at: number, night: Night, nights: readonly PastNight[], folder: string): Html {
  const { fingerprint, kind, kinds, sentence, rate, runs, tests, bug } = group;
  const id = `failure-${at + 1}`;
  const words = kindInWords(kind);
  const others = kinds.filter((other) => other !== kind);
  const isNew = group.first.id === night.id;
  const [example] = runs;
  const stored = runs.find(({ folder }) => folder !== null)?.folder ?? null;
  const good = group.lastWithout?.commit ?? null;
  return html`<details class="anomaly failure" id="${id}"${at < mostOpen && html` open`}>
<summary><b>${fingerprint}</b> <span class="rate">${rateInWords(rate)}</span>${isNew && html` <span class="new">new</span>`}</summary>
<p class="sentence">${sentence}</p>
${words !== null && html`<p class="note"><b>${kind}</b>: ${words}.</p>`}
${bug !== null && html`<p class="note">The bug ${bug} was planted.</p>`}
<dl class="facts">
${fact('How often', html`<b>${rateInWords(rate)}</b>, ${intervalInWords(rate)}${tests.length > 1 && html`<br>in the worst test`}`)}
${fact('First seen', html`<b>${isNew ? `this night${atCommit(group.first)}` : nightInWords(group.first)}</b>${recurrence(group, nights)}`)}
${fact('Last night without it', group.lastWithout === null ? 'none is known' : nightInWords(group.lastWithout))}
${fact('A fix is 99 % certain after', `${plural(rate.cleanRunsNeeded, 'clean run')} in a row`)}
</dl>
${example !== undefined && command(`${id}-again`, 'Run it again', example.command)}
${stored !== null && command(`${id}-shrink`, 'Look for a smaller run that shows the same', `raft-chaos shrink ${shellWord(`${folder}/${stored}`)}`)}
${stored !== null && good !== null && bug === null && command(`${id}-bisect`, 'Find the commit that broke it', bisectCommand(`${folder}/${stored}`, good))}
${testsWithReports(group)}
${others.length > 0 && html`<p class="note">Other anomalies in these runs: ${others.join(', ')}</p>`}</details>
`;
}

/** Reports how many nights have had this failure since it was first seen. */
function recurrence({ first, fingerprint }: FailureGroup, nights: readonly PastNight[]): Part {
  const since = nights.filter(({ startedAt }) => startedAt >= first.startedAt);
  const showing = since.filter(({ groups }) => groups.some((group) => group.fingerprint === fingerprint));
  return since.length > 1 && html`<br>on ${showing.length} of ${plural(since.length, 'night')} since then`;
}

function command(id: string, title: string, text: string): Html {
  return html`<h3 class="small" id="${id}">${title}</h3>
${commandToCopy(`${id}-command`, id, text)}
`;
}

function bisectCommand(run: string, good: string): string {
  return `raft-chaos nightly bisect ${shellWord(run)} --good ${shellWord(good.slice(0, 10))}`;
}

/** Lists the tests that hit this failure, with links to their run reports. */
function testsWithReports({ tests, runs }: FailureGroup): Html {
  const items = tests.slice(0, mostTests).map((test) => {
    const links = runs
      .filter((run) => run.test === test && run.folder !== null)
      .map(
        ({ folder, seed }) =>
          html` <a class="nowrap" href="${linkTo(`${folder}/${runFiles.report}`)}">seed ${seed}</a>`,
      );
    return html`<li>${test}${links.length > 0 && html`: reports of${links}`}</li>`;
  });
  const rest = tests.length - items.length;
  return html`<h3 class="small">Seen in</h3>
<ul class="tests">${items}${rest > 0 && html`<li>and ${plural(rest, 'more test')}</li>`}</ul>`;
}

const mostTestsOfGroup = 5;

/** Renders the section that lists the runs that could not be judged, and why. These are not failures of the systems under test. */
function disturbancesSection({ disturbances }: Night): Part {
  if (disturbances.length === 0) return null;
  const runs = disturbances.reduce((sum, disturbance) => sum + disturbance.runs, 0);
  const rows = disturbances.map(
    ({
      code,
      sentence,
      remedy,
      runs: count,
      tests,
    }) => html`<tr><td class="num" data-label="runs">${formatCount(count)}</td>
<td class="wide">${sentence} <span class="code note">${code}</span>${remedy !== null && html`<br><b>${remedy}</b>`}</td>
<td class="wide note">${tests.slice(0, mostTestsOfGroup).join('; ')}${tests.length > mostTestsOfGroup && `; and ${plural(tests.length - mostTestsOfGroup, 'more test')}`}</td></tr>
`,
  );
  return html`<section id="disturbances" aria-labelledby="disturbances-title"><h2 id="disturbances-title">Runs without a verdict</h2>
<p>${plural(runs, 'run')} could not be checked. ${runs === 1 ? 'It counts' : 'They count'} neither as valid nor as failed.</p>
<table class="stack disturbances"><thead><tr><th class="num">runs</th><th>reason</th><th>tests</th></tr></thead><tbody>${rows}</tbody></table></section>`;
}
