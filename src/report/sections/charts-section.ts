import { type Html, html } from '../html.ts';
import type { AnalyzedHistory } from '../input.ts';
import type { ClientOperation } from '../outcomes.ts';
import { pack } from '../pack.ts';
import { type ChartData, dataElement, outcomes, outcomeWord, quantileNames, seriesColour } from '../page-data.ts';
import { bar } from '../timeline/axis.ts';
import { phaseKinds } from '../timeline/phases.ts';
import { operationSeries, usageSeries } from '../timeline/series.ts';
import type { Timeline } from '../timeline/timeline.ts';
import { citedIndices } from './cited-operations.ts';

/** With fewer operations, these charts would add nothing to the chart "Latency per operation". */
const minOperations = { throughput: 120, quantiles: 600 };

/** A button that shows and hides all series of one operation, outcome, quantile or node. */
type LegendEntry = readonly [series: string | number, label: string, style: string];

/**
 * Renders empty canvases for the charts, and embeds the data from which the page's script draws
 * them and the time cursor, which marks the selected moment. `bands` are the periods of faults, and
 * `ticks` mark the anomalies.
 */
export function chartsSection(run: AnalyzedHistory, pairs: readonly ClientOperation[], timeline: Timeline): Html {
  const operations = operationSeries(pairs, new Set(citedIndices(run.results)));
  const usage = usageSeries(run.operations);
  const bands = timeline.drawnBands.map((band) => {
    const { id, fault, colour, row } = band;
    return {
      ...bar(band, `fault-${colour}`, ''),
      labels: [`${id} ${fault.nemesis}`, id],
      row,
      isIdle: !fault.effective,
    };
  });
  // Shade the periods in which the harness waits. Their labels go below those of faults.
  const idle = [
    ...timeline.phases.filter(({ kind }) => !['load', 'closing'].includes(phaseKinds[kind][0])),
    ...timeline.loadPauses.map((pause) => ({ ...pause, kind: 'load paused' })),
  ].map((period) => ({
    ...bar(period, 'silent', ''),
    labels: [period.kind],
    row: period.kind === 'load paused' ? 3 : 2,
  }));
  const packed = pack<ChartData>({ operations, usage, bands: [...bands, ...idle].sort((a, b) => a.from - b.from) });
  const ticks = timeline.ticks.map(({ atNs, ...tick }) => ({ ...tick, time: atNs / 1e9 }));

  return html`<section id="charts" aria-labelledby="charts-title" data-packed="${packed}"><h2 id="charts-title">Charts</h2>
<noscript><p class="note">The charts, the lanes and the time cursor need JavaScript.</p></noscript>
${operations.length === 0 ? noChartsNote : operationCharts(operations, timeline)}
${usageCharts(usage)}</section>
${dataElement({ end: timeline.endNs / 1e9, ticks })}`;
}

const noChartsNote = html`<p class="note">No client operation has both a start and an end time, so there is nothing to chart.</p>`;

function operationCharts(operations: ChartData['operations'], { isUnitless }: Timeline): Html {
  const count = operations.reduce((sum, { points }) => sum + points.values.length, 0);
  const names = [...new Map(operations.map(({ rank, name }) => [rank, name]))].map(
    ([rank, name]): LegendEntry => [rank, name, `shape ${seriesColour(rank)}`],
  );
  const legend = (parts: readonly string[]) => [
    ...names,
    ...parts.map((part): LegendEntry => [part, outcomeWord(part), `line ${part}`]),
  ];
  // The times in another tool's history file may have no known unit.
  const rate = html`completions per ${isUnitless ? 'time unit of the file' : 'second'}<span class="bucket"></span>`;
  const successes = html`of successful operations<span class="bucket"></span>`;
  const dots = html`at its start; overlapping dots are left out`;
  return html`${[
    count >= minOperations.throughput && chart('throughput', 'Throughput', rate, legend(outcomes)),
    chart('latency', 'Latency per operation', dots, legend(outcomes)),
    count >= minOperations.quantiles && chart('quantiles', 'Latency quantiles', successes, legend(quantileNames)),
  ]}`;
}

function usageCharts(usage: ChartData['usage']): Html {
  const nodes = usage.map(({ node }, rank): LegendEntry => [rank, node, seriesColour(rank)]);
  const samples = usage.flatMap((series) => series.samples);
  return html`${[
    samples.some(({ memoryBytes }) => memoryBytes) &&
      chart('memory', 'Memory', html`resident, without mapped files; not part of the verdict`, nodes),
    samples.some(({ dataBytes }) => dataBytes) &&
      chart('data-size', 'Data size', html`allocated in /data, without the trace; not part of the verdict`, nodes),
  ]}`;
}

/**
 * Renders a canvas and a legend that toggles each series. The legend uses buttons so that it is
 * keyboard accessible.
 */
function chart(id: string, title: string, description: Html, entries: readonly LegendEntry[]): Html {
  const buttons = entries.map(([series, label, style]) => {
    const target = html`data-chart="${id}" data-series="${series}"`;
    return html`<li class="${style}"><button type="button" aria-pressed="true" ${target}>${label}</button></li>`;
  });
  const legend = html`<ul class="legend" aria-label="Series shown">${buttons}</ul>`;
  return html`<figure><figcaption><h3>${title}</h3><p>${description}</p>${legend}</figcaption>
<div class="canvas"><canvas id="${id}" role="img" aria-label="${title} over time"></canvas></div></figure>
`;
}
