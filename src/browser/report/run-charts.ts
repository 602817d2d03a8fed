import type { Plugin, TooltipItem } from 'chart.js';
import { type LatencyPoint, outcomes, outcomeWord, quantileNames } from '../../report/page-data.ts';
import {
  type ChartKind,
  type ChartSpec,
  charts,
  drawChart,
  logarithmicAxis,
  type PageChart,
  type Series,
} from '../charts.ts';
import { onClick } from '../dom.ts';
import { formatLatency, formatMoment, formatRate } from '../time-format.ts';
import { data } from './data.ts';
import { enablePointer } from './drag.ts';
import { overlay } from './overlay.ts';
import { roundTime, select } from './selection.ts';

/** Draws a run's charts, which share the same time axis. */
export function drawRunCharts(): void {
  drawThroughput();
  drawLatency();
  drawQuantiles();
  for (const chart of Object.values(charts)) {
    enableSelecting(chart);
  }

  // The buttons of a legend show and hide their series.
  onClick('data-series', (series, button) => {
    const isVisible = button.getAttribute('aria-pressed') !== 'true';
    button.setAttribute('aria-pressed', String(isVisible));
    const chart = charts[button.dataset['chart'] ?? ''];
    chart?.setDatasetVisibility(Number(series), isVisible);
    chart?.update('none');
  });
}

/** A click on an operation's dot selects the operation. Other clicks only move the time cursor. */
function enableSelecting(chart: PageChart): void {
  const timeAt = (clientX: number): number => {
    const { left, right } = chart.chartArea;
    const x = Math.min(right, Math.max(left, clientX - chart.canvas.getBoundingClientRect().left));
    return chart.scales['x']?.getValueForPixel(x) ?? 0;
  };
  const click = (event: MouseEvent): void => {
    const [dot] = chart.getElementsAtEventForMode(event, 'nearest', { intersect: true, axis: 'xy' }, false);
    const point =
      chart === charts['latency'] && dot !== undefined ? latencyPoint(dot.datasetIndex, dot.index) : undefined;
    if (point === undefined) {
      select({ at: roundTime(timeAt(event.clientX)), item: null });
    } else {
      const [time, , index] = point;
      select({ at: time, item: `op${index}` });
    }
  };
  enablePointer({ element: chart.canvas, timeAt, click });
}

function latencyPoint(series: number, index: number): LatencyPoint | undefined {
  return data.latency[outcomes[series] ?? 'ok'][index];
}

function drawThroughput(): void {
  const series = outcomes.map((name): Series => {
    return { label: outcomeWord(name), colour: name, data: bucketCenters(data.throughput[name]) };
  });
  /**
   * A chart plugin that makes each bar as wide as its time bucket. The Chart.js default width
   * depends on the axis ticks and is too narrow when zoomed in.
   */
  const wideBars: Plugin<ChartKind> = {
    id: 'wideBars',
    beforeDatasetsUpdate({ chartArea, scales: { x } }) {
      if (x === undefined) {
        return;
      }
      const width = (chartArea.width * data.bucket) / (x.max - x.min) + 0.3;
      for (const dataset of series) {
        dataset.barThickness = width;
      }
    },
  };

  drawOverTime('throughput', {
    type: 'bar',
    series,
    plugins: [wideBars],
    y: { stacked: true, beginAtZero: true, ticks: { maxTicksLimit: 6 } },
    tooltip: { title: formatBucket, label: ({ dataset, parsed }) => `${dataset.label}: ${formatRate(parsed.y)}` },
  });
}

/** The marker shape for each outcome, so that outcomes are distinguishable without colour. */
const shapes = { ok: 'circle', fail: 'crossRot', info: 'triangle' } as const;

function drawLatency(): void {
  const series = outcomes.map((name): Series => {
    return {
      label: outcomeWord(name),
      colour: name,
      data: data.latency[name].map(([x, y]) => ({ x, y })),
      pointStyle: shapes[name],
      pointRadius: name === 'ok' && data.latency.ok.length > 300 ? 1.5 : 3.5,
      pointHitRadius: 3,
      borderWidth: name === 'fail' ? 1.5 : 0,
      order: name === 'ok' ? 1 : 0,
    };
  });

  drawOverTime('latency', {
    type: 'scatter',
    series,
    y: logarithmicAxis(outcomes.flatMap((name) => data.latency[name].map(([, ms]) => ms))),
    tooltip: {
      label: ({ dataset, datasetIndex, dataIndex }) => {
        const [time = 0, ms = 0, index, description] = latencyPoint(datasetIndex, dataIndex) ?? [];
        return [
          `#${index} ${description}`,
          `${dataset.label} after ${formatLatency(ms)}, invoked at ${formatMoment(time)}`,
        ];
      },
    },
  });
}

const dashes = { p50: [], p95: [6, 3], p99: [], max: [2, 3] };

function drawQuantiles(): void {
  const series = quantileNames.map((name): Series => {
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
    y: logarithmicAxis(quantileNames.flatMap((name) => data.quantiles[name])),
    tooltip: { title: formatBucket, label: ({ dataset, parsed }) => `${dataset.label}: ${formatLatency(parsed.y)}` },
  });
}

function drawOverTime(id: string, spec: Omit<ChartSpec, 'x' | 'options' | 'top'>): void {
  // A run with few operations has fewer charts.
  if (document.getElementById(id) === null) {
    return;
  }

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
      interaction: { mode: isScatter ? 'nearest' : 'x', intersect: isScatter, axis: isScatter ? 'xy' : 'x' },
    },
    top: 8,
    plugins: [overlay, ...(spec.plugins ?? [])],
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
    : `${formatMoment(middle - data.bucket / 2)} to ${formatMoment(middle + data.bucket / 2)}`;
}
