// The script of a nightly run's page. It draws the trends, with one point or bar per nightly run.

import type { ChartDataset, Plugin } from 'chart.js';
import { formatDuration } from '../../base/format.ts';
import type { TrendsData } from '../../report/page-data.ts';
import {
  type ChartKind,
  type ChartSpec,
  charts,
  drawChart,
  enableRedraw,
  logarithmicAxis,
  type Series,
} from '../charts.ts';
import { enableCopying } from '../clipboard.ts';
import { cssVariable } from '../colours.ts';
import { pageData } from '../dom.ts';

const { nightlies, kinds } = pageData<TrendsData>();

type Trend = Pick<ChartSpec, 'type' | 'series' | 'y'> &
  Partial<Pick<ChartSpec, 'x' | 'plugins' | 'top'>> & {
    readonly label: NonNullable<ChartSpec['tooltip']['label']>;
  };

function drawTrend(id: string, { type, series, y, label, x = {}, plugins = [], top = 4 }: Trend): void {
  const stacked = type === 'bar';
  drawChart(id, {
    type,
    series,
    labels: nightlies.map(({ date }) => date.slice(5)),
    x: { offset: true, stacked, ticks: { maxRotation: 0, autoSkipPadding: 16 }, ...x },
    y: { stacked, ...y },
    tooltip: { title: ([item]) => nightlies[item?.dataIndex ?? 0]?.date, label },
    options: { interaction: { mode: 'index', intersect: false } },
    top,
    plugins,
  });
}

/** A chart plugin that draws each nightly run's verdict symbol above its bar. */
const verdictSymbols: Plugin<ChartKind> = {
  id: 'signs',
  afterDatasetsDraw({ ctx, chartArea, scales: { x } }) {
    if (x === undefined) {
      return;
    }
    ctx.save();
    ctx.font = 'bold 13px system-ui, sans-serif';
    ctx.textAlign = 'center';
    for (const [index, { sign, verdict }] of nightlies.entries()) {
      ctx.fillStyle = cssVariable(verdict === 'unknown' ? 'info' : `${verdict}-text`);
      ctx.fillText(sign, x.getPixelForValue(index), chartArea.top - 8);
    }
    ctx.restore();
  },
};

function drawVerdicts(): void {
  /**
   * Returns the bars for one kind of run. Bars have a minimum height so that small counts stay
   * visible next to large ones. A count of zero gets no bar.
   */
  const bars = (name: 'failed' | 'inconclusive', colour: string): Series => {
    const data = nightlies.map((nightly) => (nightly[name] === 0 ? null : nightly[name]));
    return { label: name, colour, data, maxBarThickness: 28, minBarLength: 3 };
  };
  drawTrend('verdicts', {
    type: 'bar',
    series: [bars('failed', 'invalid-text'), bars('inconclusive', 'silent')],
    y: {
      min: 0,
      suggestedMax: Math.max(4, ...nightlies.map(({ failed, inconclusive }) => failed + inconclusive)),
      ticks: { precision: 0, maxTicksLimit: 5 },
    },
    label: ({ dataset, parsed }) => `${dataset.label}: ${parsed.y}`,
    plugins: [verdictSymbols],
    top: 24,
  });
}

function line(
  colour: string,
  data: (number | null)[],
  overrides: Pick<ChartDataset<'line'>, 'label' | 'borderDash' | 'pointRadius'>,
): Series {
  return { colour, data, borderWidth: 2, pointRadius: 2, spanGaps: false, ...overrides };
}

function drawRecovery(): void {
  const median = nightlies.map((nightly) => nightly.median);
  const longest = nightlies.map((nightly) => nightly.max);
  drawTrend('recovery', {
    type: 'line',
    series: [line('p99', median, { label: 'median' }), line('p50', longest, { label: 'longest', borderDash: [6, 3] })],
    y: logarithmicAxis([...median, ...longest]),
    label: ({ dataset, parsed }) => `${dataset.label}: ${formatDuration((parsed.y ?? 0) * 1e6)}`,
  });
}

/** Draws a small chart for each kind of fault, all with the same scale. */
function drawSuccesses(): void {
  const lowest = Math.min(100, ...kinds.flat().filter((share) => share !== null));
  const min = Math.floor(lowest / 10) * 10;
  for (const [index, shares] of kinds.entries()) {
    drawTrend(`kind-${index}`, {
      type: 'line',
      series: [line('ok', [...shares], { pointRadius: 1 })],
      x: { display: false },
      y: {
        min,
        max: 100,
        ticks: { callback: (share) => `${share} %` },
        afterBuildTicks: (scale) => {
          scale.ticks = [{ value: min }, { value: 100 }];
        },
      },
      label: ({ parsed }) => `${parsed.y} %`,
    });
  }
}

enableCopying();
drawVerdicts();
if (document.getElementById('recovery') !== null) {
  drawRecovery();
}
drawSuccesses();
enableRedraw();

/**
 * The page's charts, exposed as `raftChaos.charts` for tests and for ad hoc analysis in the browser
 * console.
 */
export { charts };
