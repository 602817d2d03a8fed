import { formatCount, formatDuration } from '../../base/format.ts';
import { readBrowserAsset } from '../../base/real/browser-asset.ts';
import { isRecord } from '../../base/value-checks.ts';
import { describeEffect } from '../../checker/health/faults.ts';
import { recoveredAfterMs } from '../../checker/health/recovery.ts';
import type { FaultRecord, Results } from '../../checker/verdict.ts';
import type { SuccessTally } from '../../controller/nightly/record.ts';
import { runFiles } from '../../controller/store/run-folder.ts';
import type { ListedRun } from '../../controller/store/run-list.ts';
import { formatNemesis } from '../../nemesis/spec.ts';
import { renderDocument } from '../document.ts';
import { formatTime, previewValue } from '../format.ts';
import { type Content, type Html, html } from '../html.ts';
import { successPercent } from '../nightly/trends-section.ts';
import { kinds } from '../sections/anomalies-section.ts';
import { verdictClass } from '../sections/header-section.ts';
import { addressOf, judgement, startInWords, titleOf } from './live-part.ts';

/** A run and its results. `results` is null if the run was not judged. */
export interface ComparedRun {
  readonly run: ListedRun;
  readonly results: Results | null;
}

type Two<T> = readonly [T, T];

interface Row {
  readonly name: string;
  readonly values: Two<Content>;
}

export function renderComparison(runs: Two<ComparedRun>): string {
  const results = both(runs, (run) => run.results);
  return renderDocument({
    title: 'Two runs compared · raft-chaos',
    style: readBrowserAsset('serve.css'),
    body: html`<p class="brand"><a href="/">All runs</a></p>
<h1>Two runs compared</h1>
<div class="two">${runs.map(header)}</div>
${section('Options that differ', differences(runs), 'All options are the same.')}
${section('Anomalies by kind', anomalies(results), 'Neither run has an anomaly.')}
${section('Success and recovery', successes(results), 'Neither run has such figures.')}
${section('Faults', faults(results), 'Neither run has a fault.')}`,
    footer: 'Times are in UTC.',
  });
}

function header({ run }: ComparedRun, at: number): Html {
  const { name, words } = judgement(run.valid);
  const report = html`<a href="${addressOf(`${run.path}/${runFiles.report}`)}">Report</a>`;
  return html`<section class="top ${run.valid === null ? 'unknown' : verdictClass(run.valid)}"><h2>${sideOf(at)}: ${titleOf(run)}</h2>
<p class="${name}"><b>${words}</b></p><p>${run.summary}</p>
<p class="note">${startInWords(run)} ${run.hasReport && report}</p></section>
`;
}

function sideOf(at: number): string {
  return at === 0 ? 'A' : 'B';
}

function section(title: string, rows: readonly Row[], none: string): Html {
  const table = html`<table class="compared"><thead><tr><td></td><th scope="col">A</th><th scope="col">B</th></tr></thead>
<tbody>${rows.map(
    ({ name, values }) => html`<tr><th scope="row">${name}</th>${values.map((value) => html`<td>${value}</td>`)}</tr>
`,
  )}</tbody></table>`;
  return html`<section><h2>${title}</h2>${rows.length === 0 ? html`<p class="note">${none}</p>` : table}</section>`;
}

function differences(runs: Two<ComparedRun>): readonly Row[] {
  const settings = both(runs, ({ run: { test } }) => {
    if (test === null) return new Map<string, string>();
    const options = { ...test.options, nemeses: test.options.nemeses.map(formatNemesis) };
    return new Map(leaves({ ...options, systemVersion: test.cluster['systemVersion'], versions: test.versions }));
  });
  return namesOf(both(settings, (each) => [...each.keys()]))
    .map((name) => ({ name, values: both(settings, (each) => each.get(name) ?? '–') }))
    .filter(({ values: [a, b] }) => a !== b);
}

/** Flattens nested options into a list with dotted names such as `workload.name`. */
function leaves(value: Readonly<Record<string, unknown>>, above = ''): readonly (readonly [string, string])[] {
  return Object.entries(value).flatMap(([name, part]) => {
    if (isRecord(part)) return leaves(part, `${above}${name}.`);
    if (part === undefined || part === null) return [];
    return [
      [above + name, Array.isArray(part) ? part.map((each) => previewValue(each)).join(', ') : previewValue(part)],
    ];
  });
}

function anomalies(results: Two<Results | null>): readonly Row[] {
  const counts = both(results, (each) => (each === null ? new Map<string, number>() : kinds(each)));
  return namesOf(both(counts, (each) => [...each.keys()])).map((name) => ({
    name,
    values: both(counts, (each) => formatCount(each.get(name) ?? 0)),
  }));
}

/**
 * Returns the table rows that compare two runs' availability: the overall success rate, the success rate during each kind of fault, and the time to
 * recover after the last fault.
 */
function successes(results: Two<Results | null>): readonly Row[] {
  const tallies = both(results, (each) => {
    const { operations, ok, duringFaults } = each?.stats ?? {};
    const during = Object.entries(isRecord(duringFaults) ? duringFaults : {});
    const all = [
      ['operations that succeeded', { ok, all: operations }],
      ...during.map(([kind, tally]) => [`during ${kind}`, tally]),
    ] as const;
    return new Map(all.flatMap(([name, tally]) => (isTally(tally) ? [[String(name), tally] as const] : [])));
  });
  const rows = namesOf(both(tallies, (each) => [...each.keys()])).map((name) => ({
    name,
    values: both(tallies, (each) => tallyInWords(each.get(name))),
  }));
  const recovery = both(results, (each) => (each === null ? null : recoveredAfterMs(each.checkers)));
  if (recovery.every((afterMs) => afterMs === null)) return rows;
  const words = both(recovery, (afterMs) => (afterMs === null ? '–' : formatDuration(afterMs * 1e6)));
  return [...rows, { name: 'recovery after the last fault', values: words }];
}

function isTally(value: unknown): value is SuccessTally {
  return isRecord(value) && typeof value['ok'] === 'number' && typeof value['all'] === 'number';
}

function tallyInWords(tally: SuccessTally | undefined): string {
  const share = successPercent(tally);
  if (tally === undefined || share === null) return '–';
  return `${share} % (${formatCount(tally.ok)} of ${formatCount(tally.all)})`;
}

function faults(results: Two<Results | null>): readonly Row[] {
  const lists = both(results, (each) => each?.faults ?? []);
  const most = Math.max(...lists.map((list) => list.length));
  return Array.from({ length: most }, (_, at) => ({
    name: String(at + 1),
    values: both(lists, (list) => faultInWords(list[at])),
  }));
}

function faultInWords(fault: FaultRecord | undefined): Content {
  if (fault === undefined) return '–';
  const { nemesis, description, startTime, endTime, effective } = fault;
  return html`<b>${nemesis}</b> ${description}<br><span class="note">${formatTime(startTime)} – ${formatTime(endTime)}${!effective && `, ${describeEffect(fault)}`}</span>`;
}

function both<From, To>([a, b]: Two<From>, change: (value: From) => To): Two<To> {
  return [change(a), change(b)];
}

function namesOf(names: Two<readonly string[]>): readonly string[] {
  return [...new Set(names.flat())];
}
