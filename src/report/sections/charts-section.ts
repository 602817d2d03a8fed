import { formatCount, formatDuration } from '../../base/format.ts';
import type { Results } from '../../checker/verdict.ts';
import { type Html, html } from '../html.ts';
import type { ClientOperation } from '../outcomes.ts';
import { dataElement, outcomes, outcomeWord, quantileNames, type ReportData } from '../page-data.ts';
import { latencyQuantiles, latencyScatter, type Scatter, throughput } from '../timeline/series.ts';
import type { Timeline } from '../timeline/timeline.ts';
import { citedIndices } from './cited-operations.ts';

/**
 * The throughput and quantile charts group operations into time intervals. Each is drawn only if an
 * average interval has at least this many operations. With fewer, it would add nothing to the chart
 * "Latency per operation".
 */
const minPerInterval = { throughput: 2, quantiles: 10 };

/**
 * Renders empty canvases for the charts, and embeds the data from which the page's script draws
 * them and the time cursor, which marks the selected moment. `bands` are the periods of faults, and
 * `ticks` mark the anomalies.
 */
export function chartsSection(results: Results, pairs: readonly ClientOperation[], timeline: Timeline): Html {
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
  // The times in another tool's history file may have no known unit.
  const { isUnitless, bucketNs } = timeline;
  const unit = isUnitless ? 'time unit of the file' : 'second';
  const intervals = `in intervals of ${isUnitless ? bucketNs / 1e9 : formatDuration(bucketNs)}`;
  const throughputChart =
    perInterval >= minPerInterval.throughput
      ? chart('throughput', 'Throughput', `completions per ${unit}, ${intervals}`, outcomes)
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
${quantilesChart}</section>
${dataElement(data)}`;
}

const noChartsNote = html`<p class="note">No client operation has both a start and an end time, so there is nothing to chart.</p>`;

/**
 * Renders a canvas and a legend that toggles each series. The legend uses buttons so that it is
 * keyboard accessible.
 */
function chart(id: string, title: string, description: string, series: readonly string[]): Html {
  const buttons = series.map((name, index) => {
    const target = html`data-chart="${id}" data-series="${index}"`;
    return html`<li class="${name}"><button type="button" aria-pressed="true" ${target}>${outcomeWord(name)}</button></li>`;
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
