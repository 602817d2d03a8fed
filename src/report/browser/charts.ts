// The Chart.js setup that all pages share. A canvas cannot use CSS, so colours and sizes are read
// from the style sheet's variables, and read again when the theme changes.

import {
  CategoryScale,
  Chart,
  type ChartDataset,
  type ChartOptions,
  LinearScale,
  LineController,
  LineElement,
  LogarithmicScale,
  type Plugin,
  PointElement,
  type Scale,
  type ScaleOptions,
  ScatterController,
  Tooltip,
  type TooltipCallbacks,
} from 'chart.js';
import { cssPixels, cssVariable, translucent } from './colours.ts';
import { byId } from './dom.ts';
import { enablePrintMode } from './print.ts';
import { logarithmicRange, logarithmicTicks } from './ticks.ts';
import { formatLatency } from './time-format.ts';

Chart.register(LineController, LineElement, PointElement, ScatterController);
Chart.register(CategoryScale, LinearScale, LogarithmicScale, Tooltip);
Chart.defaults.font.family = 'system-ui, sans-serif';
Chart.defaults.font.size = 11;

export type ChartKind = 'line' | 'scatter';
type Value = number | null | { readonly x: number; readonly y: number | null };
export type PageChart = Chart<ChartKind, Value[]>;
type Axis = ScaleOptions<'linear' | 'logarithmic' | 'category'>;

/** A Chart.js dataset, plus the name of its colour in the style sheet. */
export type Series = ChartDataset<ChartKind, Value[]> & { readonly colour: string };

export interface ChartSpec {
  readonly type: ChartKind;
  readonly series: readonly Series[];
  readonly labels?: readonly string[];
  readonly x: Axis;
  readonly y: Axis;
  readonly tooltip: Partial<TooltipCallbacks<ChartKind>>;
  readonly options: ChartOptions<ChartKind>;
  /** The space above the plot, in pixels. */
  readonly top: number;
  readonly plugins?: readonly Plugin<ChartKind>[];
}

/** The charts that have been drawn, by the id of their canvas. */
export const charts: { [id: string]: PageChart } = {};

export function drawChart(id: string, spec: ChartSpec): void {
  const { type, series, labels = [], x, y, tooltip, options, top, plugins = [] } = spec;
  const axis = (overrides: Axis): Axis => ({
    border: { display: false },
    grid: { color: () => cssVariable('grid'), tickLength: 4, offset: false },
    ...overrides,
    ticks: { color: () => cssVariable('muted'), ...overrides.ticks },
  });
  for (const dataset of series) {
    applyColours(dataset);
  }

  charts[id] = new Chart<ChartKind, Value[]>(byId(id, HTMLCanvasElement), {
    type,
    data: { labels: [...labels], datasets: [...series] },
    plugins: [...plugins],
    options: {
      animation: false,
      responsive: true,
      maintainAspectRatio: false,
      layout: { padding: () => ({ top, right: cssPixels('edge') }), autoPadding: false },
      plugins: { tooltip: { callbacks: tooltip } },
      scales: { x: axis(x), y: axis({ afterFit: fillGutter, ...y }) },
      ...options,
    },
  });
}

/**
 * Redraws the charts when the page switches between light and dark mode, crosses the width
 * breakpoint or is printed.
 */
export function enableRedraw(): void {
  for (const query of ['(prefers-color-scheme: dark)', '(max-width: 640px)']) {
    matchMedia(query).addEventListener('change', redraw);
  }
  enablePrintMode(redraw);
}

/** Redraws all charts using the style sheet's current colours and sizes. */
function redraw(): void {
  for (const chart of Object.values(charts)) {
    for (const dataset of chart.data.datasets) {
      applyColours(dataset as Series);
    }
    chart.update('none');
  }
}

function applyColours(series: Series): void {
  const { colour } = series;
  series.borderColor = cssVariable(colour);
  series.backgroundColor = translucent(colour);
}

/**
 * Gives a chart's vertical axis a fixed width, so that its time axis lines up with the per-node
 * timelines on the same page.
 */
function fillGutter(scale: Scale): void {
  scale.width = cssPixels('gutter');
}

/**
 * Returns a logarithmic axis for durations in milliseconds. Its range fits all of `values` and
 * stays fixed when the user zooms in on part of the run.
 */
export function logarithmicAxis(values: readonly (number | null)[]): Axis {
  const [min, max] = logarithmicRange(values);
  return {
    type: 'logarithmic',
    min,
    max,
    ticks: { callback: (ms) => formatLatency(Number(ms)) },
    afterBuildTicks: (scale) => {
      scale.ticks = logarithmicTicks(min, max).map((value) => ({ value }));
    },
  };
}
