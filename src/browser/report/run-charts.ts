import type { Plugin, TooltipItem } from 'chart.js';
import { formatDuration } from '../../base/format.ts';
import { type ChartKind, type ChartSpec, drawChart, logarithmicAxis, type Series } from '../charts.ts';
import { data, formatSeconds } from './data.ts';
import { selection } from './drag.ts';
import { overlay } from './overlay.ts';

/** Draws a run's charts, which share the same time axis. */
export function drawRunCharts(): void {
  drawThroughput();
  drawLatency();
  drawQuantiles();
}

const outcomes = ['ok', 'fail', 'info'] as const;

function drawThroughput(): void {
  const series = outcomes.map((name): Series => {
    return { label: name, colour: name, data: bucketCenters(data.throughput[name]) };
  });
  /**
   * A chart plugin that makes each bar as wide as its time bucket. The Chart.js default width depends on the axis ticks and is too narrow when zoomed
   * in.
   */
  const wideBars: Plugin<ChartKind> = {
    id: 'wideBars',
    beforeDatasetsUpdate({ chartArea, scales: { x } }) {
      if (x === undefined) return;
      const width = (chartArea.width * data.bucket) / (x.max - x.min) + 0.3;
      for (const dataset of series) dataset.barThickness = width;
    },
  };
  drawOverTime('throughput', {
    type: 'bar',
    series,
    plugins: [wideBars],
    y: { stacked: true, beginAtZero: true, ticks: { maxTicksLimit: 6 } },
    tooltip: { title: formatBucket, label: ({ dataset, parsed }) => `${dataset.label}: ${parsed.y} ops/s` },
  });
}

/** The marker shape for each outcome, so that outcomes are distinguishable without colour. */
const shapes = { ok: 'circle', fail: 'crossRot', info: 'triangle' } as const;

function drawLatency(): void {
  const series = outcomes.map((name): Series => {
    return {
      label: name,
      colour: name,
      data: data.latency[name].map(([x, y]) => ({ x, y })),
      pointStyle: shapes[name],
      pointRadius: name === 'ok' ? 1.5 : 3.5,
      borderWidth: name === 'fail' ? 1.5 : 0,
      order: name === 'ok' ? 1 : 0,
    };
  });
  drawOverTime('latency', {
    type: 'scatter',
    series,
    y: logarithmicAxis(outcomes.flatMap((name) => data.latency[name].map(([, ms]) => ms))),
    tooltip: {
      label: ({ dataset, parsed }) =>
        `${dataset.label} after ${formatLatency(parsed.y)}, invoked at ${formatSeconds(parsed.x ?? 0)}`,
    },
  });
}

const dashes = { p50: [], p95: [6, 3], p99: [], max: [2, 3] };

function drawQuantiles(): void {
  const names = ['p50', 'p95', 'p99', 'max'] as const;
  const series = names.map((name): Series => {
    return {
      label: name,
      colour: name,
      data: bucketCenters(data.quantiles[name]),
      pointRadius: 1.5,
      borderWidth: name === 'p99' ? 2 : 1.5,
      borderDash: dashes[name],
      spanGaps: false,
    };
  });
  drawOverTime('quantiles', {
    type: 'line',
    series,
    y: logarithmicAxis(names.flatMap((name) => data.quantiles[name])),
    tooltip: { title: formatBucket, label: ({ dataset, parsed }) => `${dataset.label}: ${formatLatency(parsed.y)}` },
  });
}

function drawOverTime(id: string, spec: Omit<ChartSpec, 'x' | 'options' | 'top'>): void {
  const isScatter = spec.type === 'scatter';
  drawChart(id, {
    ...spec,
    x: {
      type: 'linear',
      min: 0,
      max: data.end,
      offset: false,
      stacked: spec.type === 'bar',
      ticks: { maxRotation: 0, includeBounds: false, autoSkipPadding: 24 },
      // Removes the padding that Chart.js adds for the last label on the time axis, so that all charts on the page line up.
      afterFit: (scale) => {
        scale.paddingLeft = 0;
        scale.paddingRight = 0;
      },
    },
    options: {
      parsing: false,
      normalized: true,
      interaction: { mode: isScatter ? 'nearest' : 'x', intersect: isScatter, axis: 'x' },
    },
    top: data.marks.length > 0 ? 14 : 4,
    plugins: [overlay, selection, ...(spec.plugins ?? [])],
  });
}

/** Converts per-bucket values to points, each centred in its time bucket. */
function bucketCenters(values: readonly (number | null)[]): { x: number; y: number | null }[] {
  return values.map((y, index) => ({ x: (index + 0.5) * data.bucket, y }));
}

function formatBucket([item]: readonly TooltipItem<ChartKind>[]): string {
  const middle = item?.parsed.x ?? null;
  return middle === null
    ? ''
    : `${formatSeconds(middle - data.bucket / 2)} to ${formatSeconds(middle + data.bucket / 2)}`;
}

function formatLatency(ms: number | null): string {
  return formatDuration((ms ?? 0) * 1e6);
}
