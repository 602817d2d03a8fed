import type { Plugin } from 'chart.js';
import type { ChartData } from '../../page-data.ts';
import { visibleBars } from '../../timeline/zoom.ts';
import type { ChartKind } from '../charts.ts';
import { cssVariable } from '../colours.ts';
import { data } from './data.ts';
import { currentSelection } from './selection.ts';

const rowHeight = 13;
const maxRows = 4;

/**
 * Draws faults as labelled, coloured bands behind the data, along with the anomalies and the time
 * cursor.
 */
export const overlay = (bars: ChartData['bands']): Plugin<ChartKind> => ({
  id: 'overlay',
  beforeDatasetsDraw({ ctx: context, scales: { x: time }, chartArea: { left, right, top, height } }) {
    if (time === undefined) {
      return;
    }
    context.save();
    context.font = '11px system-ui, sans-serif';
    context.textBaseline = 'top';
    const shade = Number(cssVariable('shade'));
    const bands: typeof bars = visibleBars({ bars, noun: 'faults', mixedStyle: 'silent' }, [time.min, time.max]);
    for (const { from, to, style, labels, row = 0, isIdle } of bands) {
      const begin = Math.max(left, time.getPixelForValue(from));
      const width = Math.min(right, time.getPixelForValue(to)) - begin;
      context.fillStyle = cssVariable(style);
      context.globalAlpha = shade * (isIdle ? 0.4 : 1);
      context.fillRect(begin, top, Math.max(1, width), height);

      // Label the band with the longest text that fits.
      const name = labels?.find((text) => context.measureText(text).width <= width - 6);
      if (name !== undefined && row < maxRows) {
        context.fillStyle = cssVariable('text');
        context.globalAlpha = 1;
        context.fillText(name, begin + 3, top + 3 + row * rowHeight);
      }
    }
    context.restore();
  },
  /**
   * Draws the time cursor as a line across the chart, and the anomalies as short ticks above it.
   * There may be thousands of anomalies, so full lines would hide the data.
   */
  afterDatasetsDraw({ ctx: context, scales: { x: time }, chartArea: { left, right, top, height } }) {
    const line = (seconds: number, lengthPx: number): void => {
      const x = time?.getPixelForValue(seconds) ?? Number.NaN;
      if (x >= left && x <= right) {
        context.fillRect(x - 1, top - 8, 2, lengthPx);
      }
    };
    context.save();
    context.fillStyle = cssVariable('invalid-text');
    for (const tick of data.ticks) {
      line(tick.time, 8);
    }

    const { at } = currentSelection();
    context.fillStyle = cssVariable('text');
    if (at !== null) {
      line(at, height + 8);
    }
    context.restore();
  },
});
