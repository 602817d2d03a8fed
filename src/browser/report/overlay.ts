import type { Plugin } from 'chart.js';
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
export const overlay: Plugin<ChartKind> = {
  id: 'overlay',
  beforeDatasetsDraw({ ctx: context, scales: { x: time }, chartArea: { left, right, top, height } }) {
    if (time === undefined) {
      return;
    }
    context.save();
    context.font = '11px system-ui, sans-serif';
    context.textBaseline = 'top';
    for (const { id, nemesis, from, to, row, colour, effective } of data.bands) {
      const begin = Math.max(left, time.getPixelForValue(from));
      const width = Math.min(right, time.getPixelForValue(to)) - begin;
      if (width < 0) {
        continue;
      }
      context.fillStyle = cssVariable(`fault-${colour}`);
      context.globalAlpha = Number(cssVariable('shade')) * (effective ? 1 : 0.4);
      context.fillRect(begin, top, Math.max(1, width), height);

      // Label the band with the longest text that fits.
      const name = [`${id} ${nemesis}`, id].find((text) => context.measureText(text).width <= width - 6);
      context.fillStyle = cssVariable('text');
      context.globalAlpha = 1;
      if (name !== undefined && row < maxRows) {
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
};
