import { formatCount, formatDuration, plural } from '../../base/format.ts';
import type { Results } from '../../checker/verdict.ts';
import { type Content, type Html, html } from '../html.ts';
import type { ReportInput } from '../input.ts';
import type { ClientOperation } from '../outcomes.ts';
import { dataElement, outcomes, quantileNames, type ReportData } from '../page-data.ts';
import { nodeLanes, traceNotes } from '../timeline/lanes.ts';
import { latencyQuantiles, latencyScatter, type Scatter, throughput } from '../timeline/series.ts';
import { momentLink, type Timeline } from '../timeline/timeline.ts';
import { findTwoLeaders } from '../timeline/two-leaders.ts';
import { citedIndices } from './cited-operations.ts';

/**
 * With fewer operations than this in an average interval, rates and quantiles would only repeat the
 * single operations.
 */
const minPerInterval = { throughput: 2, quantiles: 10 };

/**
 * Renders the charts, followed by `lanes`, along with the data for them and for the time cursor.
 */
export function chartsSection(
  results: Results,
  pairs: readonly ClientOperation[],
  timeline: Timeline,
  lanes: Content = null,
): Html {
  const scatter = latencyScatter(pairs, timeline, new Set(citedIndices(results)));
  const data: ReportData = {
    end: timeline.endNs / 1e9,
    bucket: timeline.bucketNs / 1e9,
    throughput: throughput(pairs, timeline),
    latency: scatter.points,
    quantiles: latencyQuantiles(pairs, timeline),
    bands: timeline.bands.map(({ id, fault: { nemesis, effective }, fromNs, toNs, row, colour }) => {
      return { id, nemesis, effective, from: fromNs / 1e9, to: toNs / 1e9, row, colour };
    }),
    ticks: timeline.ticks.map(({ atNs, ...tick }) => ({ ...tick, time: atNs / 1e9 })),
  };

  const perInterval = scatter.total / data.throughput.ok.length;
  const intervals = `in intervals of ${formatDuration(timeline.bucketNs)}`;
  const throughputChart =
    perInterval >= minPerInterval.throughput
      ? chart('throughput', 'Throughput', `completions per second, ${intervals}`, outcomes)
      : null;
  const latencyChart =
    scatter.total === 0 ? noChartsNote : chart('latency', 'Latency per operation', sampleNote(scatter), outcomes);
  const quantilesChart =
    perInterval >= minPerInterval.quantiles
      ? chart('quantiles', 'Latency quantiles', `of successful operations, ${intervals}`, quantileNames)
      : null;

  return html`<section id="charts" aria-labelledby="charts-title"><h2 id="charts-title">Charts</h2>
<noscript><p class="note">The charts and the time cursor need JavaScript.</p></noscript>
${throughputChart}
${latencyChart}
${quantilesChart}
${lanes}</section>
${dataElement(data)}`;
}

/**
 * Renders each node's role over time. Most services have no roles, and then there is nothing to
 * show.
 */
export function rolesFigure(input: ReportInput, timeline: Timeline): Content {
  const traces = [...input.traces.values()];
  const notes = traceNotes(input).map((note) => html`<p class="note">${note}</p>`);
  if (traces.every(({ roles }) => roles.length === 0)) {
    return notes;
  }

  const overlaps = findTwoLeaders(input, timeline).map(
    ({ fromNs, sentence }) => html`<li><a href="${momentLink(fromNs)}">${sentence}</a></li>`,
  );
  const legend = traces.some(({ lines }) => lines > 0) ? traceLegend : statusLegend;
  const summary = `Two leaders at once, ${plural(overlaps.length, 'time')}`;
  const twoLeaders =
    overlaps.length > 0 ? html`<details><summary>${summary}</summary><ul>${overlaps}</ul></details>` : null;
  return html`<figure><figcaption><h3>Nodes</h3>${legend}</figcaption>
${nodeLanes(input, timeline)}${notes}
${twoLeaders}</figure>${hatchPattern}`;
}

/** The hatch pattern for periods in which a node was silent. */
const hatchPattern = html`<svg class="definitions" aria-hidden="true"><defs><pattern id="hatch" width="6" height="6" patternUnits="userSpaceOnUse">
<rect width="6" height="6"/><path d="M-1,7 L7,-1 M-1,1 L1,-1 M5,7 L7,5"/></pattern></defs></svg>`;

const traceLabels = {
  leader: 'leader',
  candidate: 'candidate',
  'pre-candidate': 'pre-candidate',
  follower: 'follower',
  mixed: 'many changes',
  silent: 'unresponsive',
  'mark snapshot': 'snapshot',
  'mark installed': 'snapshot installed',
  'mark members': 'membership change',
};

const traceLegend = html`<p>role and term; the line below is the commit index, on one scale for all nodes</p>
${staticLegend(traceLabels)}`;

const statusLabels = { leader: 'leader', follower: 'not leader', silent: 'no response' };

/**
 * The legend for systems whose nodes write no traces. The only data available is the nodes'
 * responses to status requests.
 */
const statusLegend = html`<p>the role and term that each node reported</p>
${staticLegend(statusLabels)}`;

/** The keys of `labels` are the CSS classes that draw their symbols. */
function staticLegend(labels: Readonly<Record<string, string>>): Html {
  const items = Object.entries(labels).map(([classes, label]) => html`<li class="${classes}">${label}</li>`);
  return html`<ul class="legend static">${items}</ul>`;
}

const noChartsNote = html`<p class="note">No client operation has both a start and an end time, so there is nothing to chart.</p>`;

/**
 * Renders a canvas and a legend that toggles each series. The legend uses buttons so that it is
 * keyboard accessible.
 */
function chart(id: string, title: string, description: string, series: readonly string[]): Html {
  const buttons = series.map((name, index) => {
    const target = html`data-chart="${id}" data-series="${index}"`;
    return html`<li class="${name}"><button type="button" aria-pressed="true" ${target}>${name}</button></li>`;
  });
  const legend = html`<ul class="legend" aria-label="Series shown">${buttons}</ul>`;
  const altText = html`${title}, ${description}. The values are in the tables under Statistics.`;
  return html`<figure><figcaption><h3>${title}</h3><p>${description}</p>${legend}</figcaption>
<div class="canvas"><canvas id="${id}" role="img" aria-label="${altText}"></canvas></div></figure>
`;
}

function sampleNote({ plotted, total }: Scatter): string {
  if (plotted === total) {
    return `all ${formatCount(total)} completed operations, at the time they began`;
  }
  const share = `${formatCount(plotted)} of ${formatCount(total)}`;
  return `a sample of ${share} operations, including the slowest ones and those that anomalies cite`;
}
