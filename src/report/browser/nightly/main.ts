// The script of a nightly run's page. It draws the trends, with one point per nightly run.

import type { ChartDataset } from 'chart.js';
import { formatDuration } from '../../../base/format.ts';
import type { TrendsData } from '../../page-data.ts';
import { type ChartSpec, charts, drawChart, enableRedraw, logarithmicAxis, type Series } from '../charts.ts';
import { enableCopying } from '../clipboard.ts';
import { pageData } from '../dom.ts';

const { nightlies, kinds } = pageData<TrendsData>();

type Trend = Pick<ChartSpec, 'series' | 'y'> &
  Partial<Pick<ChartSpec, 'x'>> & {
    readonly label: NonNullable<ChartSpec['tooltip']['label']>;
  };

function drawTrend(id: string, { series, y, label, x = {} }: Trend): void {
  drawChart(id, {
    type: 'line',
    series,
    // Drop the year from YYYY-MM-DD.
    labels: nightlies.map(({ date }) => date.slice(5)),
    x: { offset: true, ticks: { maxRotation: 0, autoSkipPadding: 16 }, ...x },
    y,
    tooltip: { title: ([item]) => nightlies[item?.dataIndex ?? 0]?.date, label },
    options: { interaction: { mode: 'index', intersect: false } },
    top: 4,
    plugins: [],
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
    // `p99` and `p50` only name colours in the stylesheet.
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
