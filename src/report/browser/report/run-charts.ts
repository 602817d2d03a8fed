// Draws a run's charts. The page has the time and latency of every operation, and each zoom
// computes the buckets and points of the visible range from them.

import type { TooltipItem } from 'chart.js';
import { formatBytes } from '../../../base/format.ts';
import { quantile } from '../../../base/numbers.ts';
import {
  type ChartData,
  decodePoints,
  type OperationSeries,
  outcomeWord,
  type Points,
  quantileNames,
  type Range,
  seriesColour,
} from '../../page-data.ts';
import { bucketFor, bucketsOf, positionsIn, visiblePoints } from '../../timeline/zoom.ts';
import {
  type ChartKind,
  type ChartSpec,
  charts,
  drawChart,
  logarithmicAxis,
  type PageChart,
  type Series,
} from '../charts.ts';
import { byId, unpackFrom } from '../dom.ts';
import { formatLatency, formatMoment, formatRate } from '../time-format.ts';
import { data } from './data.ts';
import { enablePointer } from './drag.ts';
import { overlay } from './overlay.ts';
import { roundTime, select } from './selection.ts';
import { onZoom } from './view.ts';

interface Dot {
  readonly x: number;
  readonly y: number | null;
  readonly bucket?: Range;
  readonly detail?: OperationSeries['details'][number] | undefined;
}

interface TimeChart extends Pick<ChartSpec, 'type' | 'y' | 'tooltip'> {
  readonly series: readonly {
    /** The legend's buttons that must all be pressed for the series to be shown. */
    readonly buttons: readonly string[];
    readonly style: Series;
  }[];
  /** Returns the dots of each series. */
  readonly dots: (range: Range, buckets: readonly Range[]) => Dot[][];
}

type Radius = number | ((context: { readonly raw: unknown }) => number);
type Operations = readonly (OperationSeries & Points)[];

/** Shorter buckets would only show whether an operation happened to fall into them. */
const minBucket = { seconds: 0.01, operations: 3 };

export async function drawRunCharts(): Promise<void> {
  const { operations: encoded, usage, bands } = await unpackFrom<ChartData>(byId('charts'));
  const operations = encoded.map((series) => ({ ...series, ...decodePoints(series.points) }));
  const specs = Object.entries({
    throughput: throughputChart(operations),
    latency: latencyChart(operations),
    quantiles: quantilesChart(operations.filter(({ outcome }) => outcome === 'ok')),
    memory: usageChart(usage, 'memoryBytes'),
    'data-size': usageChart(usage, 'dataBytes'),
  }).filter(([id]) => document.getElementById(id) !== null);
  const plugins = [overlay(bands)];
  for (const [id, spec] of specs) {
    drawOverTime(id, spec, plugins);
  }

  const count = operations.reduce((sum, { times }) => sum + times.length, 1);
  const minLength = Math.max(minBucket.seconds, (minBucket.operations * data.end) / count);
  onZoom(([from, to]) => {
    const length = bucketFor(to - from, minLength);
    for (const caption of document.querySelectorAll('#charts .bucket')) {
      caption.textContent = `, in intervals of ${formatLatency(length * 1000)}`;
    }
    // The buckets just outside the range let the lines reach its edges.
    const buckets = bucketsOf(
      [Math.max(0, from - length), Math.min(data.end, (Math.ceil(to / length) + 1) * length)],
      length,
    );
    for (const [id, spec] of specs) {
      const chart = charts[id]!;
      Object.assign(chart.options.scales?.['x'] ?? {}, { min: from, max: to });
      for (const [index, dots] of spec.dots([from, to], buckets).entries()) {
        chart.data.datasets[index]!.data = dots;
      }
      chart.update('none');
    }
  }, drawCursors);
}

function drawCursors(): void {
  for (const chart of Object.values(charts)) {
    chart.draw();
  }
}

/**
 * The shape tells the operation, as in the legend. The outcome shows in the size and the dashes.
 */
const shapes = ['circle', 'triangle', 'rect', 'rectRot', 'crossRot'] as const;
const dashes = { ok: [], fail: [6, 3], info: [2, 3], p50: [], p95: [7, 3], p99: [4, 6], max: [1.5, 3.5] };

function seriesOf({ name, rank, outcome }: OperationSeries, part: keyof typeof dashes, pointRadius: Radius) {
  const style: Series = {
    label: `${name} ${outcomeWord(part)}`,
    colour: outcome === 'ok' ? seriesColour(rank) : outcome,
    data: [],
    pointStyle: shapes[rank]!,
    pointRadius,
    pointHitRadius: 3,
    borderWidth: 1.3,
    borderDash: dashes[part],
    // Rare series are drawn on top.
    order: outcome === 'ok' ? shapes.length - rank : 0,
  };
  return { buttons: [String(rank), part], style };
}

function throughputChart(operations: Operations): TimeChart {
  // A mark at a rate of zero would look like an operation.
  const radius: Radius = ({ raw }) => ((raw as Dot | undefined)?.y ? 2 : 0);
  const completions = operations.map(({ times, values }) => times.map((time, at) => time + values[at]! / 1000).sort());
  return {
    type: 'line',
    series: operations.map((series) => seriesOf(series, series.outcome, radius)),
    dots: (_, buckets) =>
      completions.map((times, index) => {
        const counts = buckets.map((bucket) => times.subarray(...positionsIn(times, bucket)).length);
        // Only the first line stays at zero. The others pause there, or they would cover it.
        const isIdle = (at: number): boolean => index > 0 && !(counts[at - 1] || counts[at] || counts[at + 1]);
        return buckets.map((bucket, at) =>
          bucketDot(bucket, isIdle(at) ? null : counts[at]! / (bucket[1] - bucket[0])),
        );
      }),
    y: { beginAtZero: true, ticks: { maxTicksLimit: 6 } },
    tooltip: lineTooltip((rate) => formatRate(Number(rate.toPrecision(4)))),
  };
}

function latencyChart(operations: Operations): TimeChart {
  const radius = ({ outcome, times }: Operations[number]): number =>
    ({ ok: times.length > 300 ? 1.2 : 2, fail: 2.6, info: 3.6 })[outcome];
  return {
    type: 'scatter',
    series: operations.map((series) => seriesOf(series, series.outcome, radius(series))),
    dots: (range) =>
      operations.map((series) =>
        [...new Set([...visiblePoints(series, range), ...series.cited])]
          .sort((a, b) => a - b)
          .map((at) => ({ x: series.times[at]!, y: series.values[at]!, detail: series.details[at] })),
      ),
    y: latencyAxis(operations),
    tooltip: {
      label: ({ dataset, raw }) => {
        const { x, y, detail } = raw as Dot;
        const timing = `${dataset.label} after ${formatLatency(y)}, invoked at ${formatMoment(x)}`;
        return detail === undefined ? timing : [`#${detail.join(' ')}`, timing];
      },
    },
  };
}

function quantilesChart(operations: Operations): TimeChart {
  const levels = { p50: 0.5, p95: 0.95, p99: 0.99, max: 1 };
  return {
    type: 'line',
    series: operations.flatMap((series) => quantileNames.map((name) => seriesOf(series, name, 1))),
    dots: (_, buckets) =>
      operations.flatMap(({ times, values }) => {
        const sorted = buckets.map((bucket) => values.slice(...positionsIn(times, bucket)).sort());
        return quantileNames.map((name) =>
          buckets.map((bucket, at) => bucketDot(bucket, quantile(sorted[at]!, levels[name]))),
        );
      }),
    y: latencyAxis(operations),
    tooltip: lineTooltip(formatLatency),
  };
}

function usageChart(usage: ChartData['usage'], field: 'memoryBytes' | 'dataBytes'): TimeChart {
  // Chart.js would fit the axis to the samples in the range, and a narrow range has none.
  const suggestedMax = usage
    .flatMap(({ samples }) => samples)
    .reduce((max, sample) => Math.max(max, sample[field] ?? 0), 0);
  return {
    type: 'line',
    series: usage.map(({ node }, rank) => ({
      buttons: [String(rank)],
      style: { label: node, colour: seriesColour(rank), data: [], pointRadius: 0.5, borderWidth: 1.5 },
    })),
    dots: () => usage.map(({ samples }) => samples.map((sample) => ({ x: sample.time, y: sample[field] }))),
    y: {
      beginAtZero: true,
      suggestedMax,
      ticks: { maxTicksLimit: 6, callback: (bytes) => formatBytes(Number(bytes)) },
    },
    tooltip: lineTooltip(formatBytes),
  };
}

function latencyAxis(operations: Operations): ChartSpec['y'] {
  return logarithmicAxis(
    operations.flatMap(({ values }) => [
      values.reduce((a, b) => Math.min(a, b)),
      values.reduce((a, b) => Math.max(a, b)),
    ]),
  );
}

function bucketDot(bucket: Range, y: number | null): Dot {
  return { x: (bucket[0] + bucket[1]) / 2, y, bucket };
}

function lineTooltip(format: (value: number) => string): ChartSpec['tooltip'] {
  const timesOf = ({ raw }: TooltipItem<ChartKind>) => (raw as Dot).bucket ?? [(raw as Dot).x];
  return {
    title: (items) => items.slice(0, 1).flatMap(timesOf).map(formatMoment).join(' to '),
    label: ({ dataset, parsed }) => `${dataset.label}: ${format(parsed.y ?? 0)}`,
  };
}

function drawOverTime(id: string, spec: TimeChart, plugins: NonNullable<ChartSpec['plugins']>): void {
  const isScatter = spec.type === 'scatter';
  drawChart(id, {
    ...spec,
    series: spec.series.map(({ style }) => style),
    x: {
      type: 'linear',
      offset: false,
      ticks: { maxRotation: 0, includeBounds: false, autoSkipPadding: 24 },
      // Removes the padding that Chart.js adds for the last label on the time axis, so that all
      // charts on the page line up.
      afterFit: (scale) => {
        scale.paddingLeft = 0;
        scale.paddingRight = 0;
      },
    },
    options: {
      parsing: false,
      normalized: true,
      interaction: { mode: 'nearest', intersect: isScatter, axis: isScatter ? 'xy' : 'x' },
    },
    top: 8,
    plugins,
  });
  const chart = charts[id]!;
  enableSelecting(chart);
  enableLegend(chart, spec);
}

function enableLegend(chart: PageChart, { series }: TimeChart): void {
  const hidden = new Set<string | undefined>();
  for (const button of document.querySelectorAll<HTMLElement>(`[data-chart="${chart.canvas.id}"]`)) {
    button.addEventListener('click', () => {
      const isPressed = hidden.delete(button.dataset['series']);
      if (!isPressed) {
        hidden.add(button.dataset['series']);
      }
      button.setAttribute('aria-pressed', String(isPressed));
      for (const [index, { buttons }] of series.entries()) {
        chart.setDatasetVisibility(index, !buttons.some((name) => hidden.has(name)));
      }
      chart.update('none');
    });
  }
}

/** A click on an operation's dot selects the operation. Other clicks only move the time cursor. */
function enableSelecting(chart: PageChart): void {
  const timeAt = (clientX: number): number => {
    const { left, right } = chart.chartArea;
    const x = Math.min(right, Math.max(left, clientX - chart.canvas.getBoundingClientRect().left));
    return chart.scales['x']?.getValueForPixel(x) ?? 0;
  };
  const click = (event: MouseEvent): void => {
    const [hit] = chart.getElementsAtEventForMode(event, 'nearest', { intersect: true, axis: 'xy' }, false);
    const dot = hit && (chart.data.datasets[hit.datasetIndex]?.data[hit.index] as Dot);
    select({ at: roundTime(dot?.x ?? timeAt(event.clientX)), item: dot?.detail ? `op${dot.detail[0]}` : null });
  };
  enablePointer({ element: chart.canvas, timeAt, click });
}
