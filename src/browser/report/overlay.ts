import type { Chart, Plugin, Scale } from 'chart.js';
import type { ChartKind } from '../charts.ts';
import { cssVariable } from '../colours.ts';
import { data } from './data.ts';

/** Draws faults as labelled, coloured bands behind the data, and anomalies as dashed lines. */
export const overlay: Plugin<ChartKind> = {
  id: 'overlay',
  beforeDatasetsDraw(chart) {
    drawOnTimeAxis(chart, shadeFaults);
  },
  afterDatasetsDraw(chart) {
    drawOnTimeAxis(chart, (context, time, area) => {
      labelFaults(context, time, area);
      markAnomalies(context, time, area);
    });
  },
};

type Draw = (context: CanvasRenderingContext2D, time: Scale, area: Chart['chartArea']) => void;

function drawOnTimeAxis(
  { ctx, scales: { x: time }, chartArea }: Pick<Chart, 'ctx' | 'scales' | 'chartArea'>,
  draw: Draw,
): void {
  if (time === undefined) return;
  ctx.save();
  draw(ctx, time, chartArea);
  ctx.restore();
}

const shadeFaults: Draw = (context, time, { left, top, width, height }) => {
  context.beginPath();
  context.rect(left, top, width, height);
  context.clip();
  for (const { from, to, colour, effective } of data.bands) {
    const begin = time.getPixelForValue(from);
    context.fillStyle = cssVariable(`fault-${colour}`);
    context.globalAlpha = Number(cssVariable('shade')) * (effective ? 1 : 0.4);
    context.fillRect(begin, top, Math.max(1, time.getPixelForValue(to) - begin), height);
  }
};

const rowHeight = 13;
const maxRows = 4;

/** Draws the fault labels. A label that would overlap another moves to the next row. */
const labelFaults: Draw = (context, time, { left, right, top }) => {
  context.font = '11px system-ui, sans-serif';
  context.textBaseline = 'top';
  context.fillStyle = cssVariable('text');
  /** The row and horizontal pixel range of each label drawn so far. */
  const placedLabels: { readonly row: number; readonly from: number; readonly to: number }[] = [];
  for (const band of data.bands) {
    const from = Math.max(left, time.getPixelForValue(band.from));
    const availableWidth = Math.min(right, time.getPixelForValue(band.to)) - from - 6;
    const name = [`${band.id} ${band.nemesis}`, band.id].find(
      (text) => context.measureText(text).width <= availableWidth,
    );
    if (name === undefined) continue;
    const to = from + context.measureText(name).width + 6;
    let row = 0;
    while (placedLabels.some((other) => other.row === row && from < other.to && to > other.from)) row++;
    if (row >= maxRows) continue;
    placedLabels.push({ row, from, to });
    context.fillText(name, from + 3, top + 3 + row * rowHeight);
  }
};

const markAnomalies: Draw = (context, time, { left, right, top, bottom }) => {
  context.strokeStyle = cssVariable('invalid-text');
  context.fillStyle = cssVariable('invalid-text');
  context.lineWidth = 1.5;
  context.setLineDash([4, 3]);
  context.textAlign = 'center';
  let last = Number.NEGATIVE_INFINITY;
  for (const { id, time: timeSeconds } of data.marks) {
    const x = time.getPixelForValue(timeSeconds);
    if (x < left || x > right) continue;
    context.beginPath();
    context.moveTo(x, top);
    context.lineTo(x, bottom);
    context.stroke();
    // Skip an anomaly's label if it would overlap the previous one.
    if (x - last < 22) continue;
    last = x;
    context.fillText(id, x, top - 13);
  }
};
