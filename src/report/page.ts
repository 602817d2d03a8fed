import { formatBytes, formatCount, formatDuration, plural, truncateText } from '../base/format.ts';
import { addToList } from '../base/multimap.ts';
import { quantile } from '../base/quantile.ts';
import { isRecord } from '../base/value-checks.ts';
import { optionsOfSpec } from '../controller/spec/command.ts';
import { traceObserverOf } from '../controller/spec/definitions.ts';
import { machinesOf } from '../controller/spec/run-spec.ts';
import { runFiles } from '../controller/store/run-folder.ts';
import { diagramStyle } from '../model/sequence-diagram.ts';
import { renderDocument } from './document.ts';
import { explanationSection } from './explanation/explanation-section.ts';
import { formatCounts, previewValue, verdictLabel } from './format.ts';
import { type Content, type Html, html, linkTo } from './html.ts';
import type { AnalyzedHistory, ReportInput, RunFile } from './input.ts';
import { type ClientOperation, clientOperations, type OperationOutcome } from './outcomes.ts';
import { dataElement, type ReportData } from './page-data.ts';
import { anomaliesSection } from './sections/anomalies-section.ts';
import { maxCitedOperations } from './sections/cited-operations.ts';
import { checkersSection, faultsSection, statsList } from './sections/faults-section.ts';
import { headerSection } from './sections/header-section.ts';
import { electionSummary, faultStrip, nodeLanes, traceNotes } from './timeline/lanes.ts';
import { latencyQuantiles, latencyScatter, type Scatter, sortedLatencies, throughput } from './timeline/series.ts';
import {
  anomalyId,
  anomalyZoomRange,
  buildTimeline,
  faultZoomRange,
  maxListedAnomalies,
  type Timeline,
} from './timeline/timeline.ts';

export function renderReport(input: ReportInput): string {
  const pairs = clientOperations(input.operations);
  const timeline = buildTimeline(input);
  const scatter = latencyScatter(pairs, timeline, citedOperations(input));
  const { options, runId } = input.test;
  const title = `${verdictLabel(input.results.valid)} · ${options.workload.name} on ${options.system.name} · ${runId}`;
  const explanation =
    input.explanation &&
    explanationSection(input.explanation, machinesOf(options), anomalyId(0), input.test.noReturn ?? null);
  const anomalies = anomaliesSection(input, timeline, explanation);
  const data: ReportData = {
    end: timeline.endNs / 1e9,
    bucket: timeline.bucketNs / 1e9,
    throughput: throughput(pairs, timeline),
    latency: scatter.points,
    quantiles: latencyQuantiles(pairs, timeline),
    bands: timeline.bands.map(({ id, fault: { nemesis, effective }, fromNs, toNs, colour }) => {
      return { id, nemesis, effective, from: fromNs / 1e9, to: toNs / 1e9, colour };
    }),
    marks: timeline.marks.map(({ id, atNs }) => ({ id, time: atNs / 1e9 })),
  };
  return renderDocument({
    title,
    body: html`${headerSection(input, pairs)}
${navigation(anomalies !== null)}
${anomalies}
${timelineSection(input, timeline, scatter)}
${faultsSection(input, timeline)}
${checkersSection(input)}
${operationsSection(input, pairs)}
${environmentSection(input)}
${hatchPattern}
${dataElement(data)}`,
    footer: 'Written by raft-chaos. Times are seconds since the run began.',
    script: 'report',
    style: diagramStyle,
  });
}

/** The hatch pattern for periods in which a node was silent. */
const hatchPattern = html`<svg class="definitions" aria-hidden="true"><defs><pattern id="hatch" width="6" height="6" patternUnits="userSpaceOnUse">
<rect width="6" height="6"/><path d="M-1,7 L7,-1 M-1,1 L1,-1 M5,7 L7,5"/></pattern></defs></svg>`;

function navigation(hasAnomalies: boolean): Html {
  const sections = ['timeline', 'faults', 'checkers', 'operations', 'environment'];
  const links = hasAnomalies ? ['anomalies', ...sections] : sections;
  const items = links.map((id) => html`<li><a href="#${id}">${id.slice(0, 1).toUpperCase()}${id.slice(1)}</a></li>`);
  return html`<nav aria-label="Sections"><ul>${items}</ul></nav>`;
}

function citedOperations({ results }: ReportInput): Set<number> {
  const listed = results.anomalies.slice(0, maxListedAnomalies);
  return new Set(listed.flatMap((anomaly) => anomaly.operations.slice(0, maxCitedOperations)));
}

/** Renders everything that has a time axis: faults, throughput, latency and node roles. */
function timelineSection(input: ReportInput, timeline: Timeline, scatter: Scatter): Html {
  const interval = formatDuration(timeline.bucketNs);
  const { legend, noDataMessage } = nodeLegend(input);
  return html`<section id="timeline" aria-labelledby="timeline-title"><h2 id="timeline-title">Timeline</h2>
${toolbar(timeline)}
<noscript><p class="note">The charts need JavaScript; the faults and the nodes’ lanes do not.</p></noscript>
<figure><figcaption><h3>Faults</h3></figcaption>${faultStrip(timeline)}</figure>
${scatter.total === 0 ? noChartsNote : charts(interval, scatter)}
<figure><figcaption><h3>Nodes</h3>${legend}</figcaption>
${nodeLanes(input, timeline, noDataMessage)}
${traceNotes(input).map((note) => html`<p class="note">${note}</p>`)}
${electionSummary(input)}</figure></section>`;
}

/** Returns the legend for the node lanes, along with `noDataMessage`, the explanation shown for a node with no data. */
function nodeLegend({ test, observer, traces }: ReportInput): {
  readonly legend: Html;
  readonly noDataMessage: string;
} {
  if (traceObserverOf(test.options, observer)?.summarize !== undefined)
    return { legend: traceLegend, noDataMessage: 'no trace, and the node never reported its role' };
  return traces.size === 0
    ? { legend: noStatusNote, noDataMessage: '' }
    : { legend: statusLegend, noDataMessage: 'the node never reported its role' };
}

const traceLegend = html`<p>role and term; the line below is the commit index, on one scale for all nodes</p>
<ul class="legend static"><li class="leader">leader</li><li class="candidate">candidate</li><li class="pre-candidate">pre-candidate</li><li class="follower">follower</li><li class="mixed">many changes</li><li class="silent">unresponsive</li><li class="mark snapshot">snapshot</li><li class="mark installed">snapshot installed</li><li class="mark members">membership change</li></ul>`;

/** The legend for systems whose nodes write no traces. The only data available is the nodes' responses to status requests. */
const statusLegend = html`<p>the role and term that each node reported</p>
<ul class="legend static"><li class="leader">leader</li><li class="follower">not leader</li><li class="silent">no response</li></ul>`;

/**
 * The note shown instead of a legend if no node has reported whether it is the leader. This is common: most services have no leader, so their system
 * definition has no `status` function to ask with.
 */
const noStatusNote = html`<p>no node reported its role; add a “status” function to the system definition to query them</p>`;

const noChartsNote = html`<p class="note">No client operation has both a start and an end time, so there is nothing to chart.</p>`;

function charts(interval: string, scatter: Scatter): Html {
  return html`${chart('throughput', 'Throughput', `completions per second, in intervals of ${interval}`, outcomes)}
${chart('latency', 'Latency per operation', sampleNote(scatter), outcomes)}
${chart('quantiles', 'Latency quantiles', `of successful operations, in intervals of ${interval}`, quantileNames)}`;
}

const outcomes = ['ok', 'fail', 'info'] as const;
const quantileNames = ['p50', 'p95', 'p99', 'max'] as const;

/** Renders a canvas and a legend that toggles each series. The legend uses buttons so that it is keyboard accessible. */
function chart(id: string, title: string, description: string, series: readonly string[]): Html {
  const buttons = series.map(
    (name, index) =>
      html`<li class="${name}"><button type="button" aria-pressed="true" data-chart="${id}" data-series="${index}">${name}</button></li>`,
  );
  return html`<figure><figcaption><h3>${title}</h3><p>${description}</p><ul class="legend" aria-label="Series shown">${buttons}</ul></figcaption>
<div class="canvas"><canvas id="${id}" role="img" aria-label="${title}, ${description}. The values are in the tables under Operations."></canvas></div></figure>
`;
}

function sampleNote({ plotted, total }: Scatter): string {
  if (plotted === total) return `all ${formatCount(total)} completed operations, at the time they began`;
  return `a sample of ${formatCount(plotted)} of ${formatCount(total)} operations, including the slowest ones and those that anomalies cite`;
}

/** The controls that select the visible part of the run. */
function toolbar(timeline: Timeline): Html {
  const { endNs, marks, bands } = timeline;
  const wholeRun = option(`Whole run`, [0, endNs]);
  const anomalyOptions = marks.map((mark) => option(`${mark.id} ${mark.anomaly.kind}`, anomalyZoomRange(mark, endNs)));
  const faultOptions = bands.map((band) =>
    option(`${band.id} ${band.fault.nemesis} ${band.fault.description}`, faultZoomRange(band, endNs)),
  );
  return html`<div class="toolbar" role="group" aria-label="Visible time range">
<label for="view">Show</label> <select id="view">${wholeRun}${group('Anomalies', anomalyOptions)}${group('Faults', faultOptions)}<option value="" hidden>Custom range</option></select>
<button type="button" data-move="-1" aria-label="Earlier">←</button><button type="button" data-move="1" aria-label="Later">→</button>
<button type="button" data-zoom="0.5" aria-label="Zoom in">+</button><button type="button" data-zoom="2" aria-label="Zoom out">−</button>
<span class="note mouse">or drag across a chart</span><output id="shown"></output></div>`;
}

function group(name: string, options: readonly Html[]): Content {
  return options.length > 0 && html`<optgroup label="${name}">${options}</optgroup>`;
}

function option(name: string, [from, to]: readonly [number, number]): Html {
  return html`<option value="${from / 1e9},${to / 1e9}">${truncateText(name, 60)}</option>`;
}

/** The maximum number of files listed. A typical run has fewer. */
const maxListedFiles = 200;
const maxFactDepth = 4;

/** Renders the run's environment: options, versions, cluster, traces and files. */
function environmentSection(input: ReportInput): Html {
  const { test } = input;
  return html`<section id="environment" aria-labelledby="environment-title"><h2 id="environment-title">Environment</h2>
<h3>Options</h3>${factList(readableOptions(input))}
<h3>Versions</h3>${factList(test.versions)}
<h3>Cluster</h3>${factList(test.cluster)}
${traceTable(input)}
${input.files !== null && html`<h3>Files</h3>${fileList(input.files)}`}</section>`;
}

function readableOptions({ test }: ReportInput): Readonly<Record<string, unknown>> {
  const { system, script } = test.options;
  return {
    ...optionsOfSpec(test.options),
    ...(Object.keys(system.options).length > 0 && { option: system.options }),
    ...(script == null
      ? {}
      : { script: `${plural(script.faults.length, 'fault')}, ${plural(script.operations.length, 'operation')}` }),
  };
}

function factList(facts: Readonly<Record<string, unknown>>, depth = 0): Html {
  const entries = Object.entries(facts);
  if (entries.length === 0) return html`<p class="note">Nothing was recorded.</p>`;
  return html`<dl class="environment">${entries.map(([name, value]) => html`<dt>${name}</dt><dd>${factValue(value, depth)}</dd>`)}</dl>`;
}

function factValue(value: unknown, depth: number): Html {
  if (isRecord(value) && Object.keys(value).length > 0 && depth < maxFactDepth) return factList(value, depth + 1);
  if (Array.isArray(value) && value.every((item) => typeof item === 'string' || typeof item === 'number')) {
    return html`${truncateText(value.join(' '), 1000)}`;
  }
  return html`${previewValue(value ?? String(value), 1000)}`;
}

function traceTable({ test, traces }: ReportInput): Html {
  const rows = test.options.nodes.map((node) => {
    const trace = traces.get(node);
    if (trace === undefined || trace.lines === 0) return html`<tr><td>${node}</td><td colspan="6">no trace</td></tr>`;
    const counts = [trace.boots.length, trace.lines, trace.sent, trace.received, trace.dropped, trace.malformedLines];
    return html`<tr><td>${node}</td>${counts.map((count) => html`<td class="num">${formatCount(count)}</td>`)}</tr>`;
  });
  return html`<h3>Traces</h3><div class="scroll" role="group" aria-label="Traces" tabindex="0"><table class="compact">
<thead><tr><th>node</th><th class="num">starts</th><th class="num">lines</th><th class="num">sent</th><th class="num">received</th><th class="num">dropped</th><th class="num">unreadable</th></tr></thead>
<tbody>${rows}</tbody></table></div>`;
}

function fileList(files: readonly RunFile[]): Html {
  const generated = [runFiles.junit, runFiles.summary].map((path) => html`<li><a href="${path}">${path}</a></li>`);
  const stored = files.slice(0, maxListedFiles).map(({ path, bytes }) => {
    return html`<li><a href="${linkTo(path)}">${path}</a> <span class="note">${formatBytes(bytes)}</span></li>`;
  });
  const rest = files.length - stored.length;
  return html`<ul class="files">${stored}${generated}</ul>${rest > 0 && html`<p class="note">And ${formatCount(rest)} more.</p>`}`;
}

const outcomeNames: readonly { readonly outcome: OperationOutcome; readonly meaning: string }[] = [
  { outcome: 'ok', meaning: 'happened' },
  { outcome: 'fail', meaning: 'certainly did not happen' },
  { outcome: 'info', meaning: 'may have happened' },
  { outcome: 'open', meaning: 'no completion in the history; may have happened' },
];

/** Renders tables of client operations, by function and by outcome. */
export function operationsSection({ results }: AnalyzedHistory, pairs: readonly ClientOperation[]): Html {
  const empty = html`<p class="note">The history contains no client operations.</p>`;
  const facts = statsList(results.stats);
  return html`<section id="operations" aria-labelledby="operations-title"><h2 id="operations-title">Operations</h2>
${pairs.length === 0 ? empty : html`${functionTable(pairs)}${outcomeTable(pairs)}`}
${facts !== null && html`<details><summary>Statistics as in results.json</summary>${facts}</details>`}</section>`;
}

function functionTable(pairs: readonly ClientOperation[]): Html {
  const groups = new Map<string, ClientOperation[]>();
  for (const pair of pairs) addToList(groups, pair.invocation.f, pair);
  const rows = [...groups].map(([f, group]) => functionRow(f, group));
  const total = groups.size > 1 && functionRow('all', pairs);
  return html`<div class="scroll" role="group" aria-label="Operations by function" tabindex="0"><table class="compact">
<thead><tr><th>f</th><th class="num">invoked</th><th class="num">ok</th><th class="num">fail</th><th class="num">info</th><th class="num">open</th><th>errors</th></tr></thead>
<tbody>${rows}</tbody>${total !== false && html`<tfoot>${total}</tfoot>`}</table></div>`;
}

function functionRow(f: string, pairs: readonly ClientOperation[]): Html {
  const counts: Record<OperationOutcome, number> = { ok: 0, fail: 0, info: 0, open: 0 };
  const errors = new Map<string, number>();
  for (const { outcome, completion } of pairs) {
    counts[outcome]++;
    const code = completion?.error?.code;
    if (code !== undefined) errors.set(code, (errors.get(code) ?? 0) + 1);
  }
  const cells = outcomeNames.map(({ outcome }) => html`<td class="num">${formatCount(counts[outcome])}</td>`);
  return html`<tr><td class="code">${f}</td><td class="num">${formatCount(pairs.length)}</td>${cells}<td class="code wide">${formatCounts(errors)}</td></tr>
`;
}

function outcomeTable(pairs: readonly ClientOperation[]): Html {
  return html`<h3>Latency by outcome</h3>
<div class="scroll" role="group" aria-label="Latency by outcome" tabindex="0"><table class="compact">
<thead><tr><th>outcome</th><th>meaning</th><th class="num">operations</th><th class="num">p50</th><th class="num">p95</th><th class="num">p99</th><th class="num">max</th></tr></thead>
<tbody>${outcomeNames.map(({ outcome, meaning }) => outcomeRow(outcome, meaning, pairs))}</tbody></table></div>`;
}

function outcomeRow(outcome: OperationOutcome, meaning: string, pairs: readonly ClientOperation[]): Content {
  const count = pairs.filter((pair) => pair.outcome === outcome).length;
  if (count === 0) return null;
  const sorted = sortedLatencies(pairs, outcome);
  const cells = [0.5, 0.95, 0.99, 1].map((q) => {
    const ns = quantile(sorted, q);
    return html`<td class="num">${ns === null ? '–' : formatDuration(ns)}</td>`;
  });
  return html`<tr><td><span class="type ${outcome}">${outcome}</span></td><td>${meaning}</td><td class="num">${formatCount(count)}</td>${cells}</tr>
`;
}
