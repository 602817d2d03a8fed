import type { Plugin } from 'chart.js';
import type { ChartKind, PageChart } from '../charts.ts';
import { cssVariable } from '../colours.ts';
import { data } from './data.ts';

/** The range being selected with the mouse, in chart pixels. */
let dragged: { readonly chart: PageChart; readonly from: number; to: number } | null = null;

/** Highlights the range that is being selected. */
export const selection: Plugin<ChartKind> = {
  id: 'selection',
  afterDatasetsDraw({ canvas, ctx, chartArea: { top, height } }) {
    if (dragged?.chart.canvas !== canvas) return;
    ctx.save();
    ctx.globalAlpha = 0.2;
    ctx.fillStyle = cssVariable('link');
    ctx.fillRect(dragged.from, top, dragged.to - dragged.from, height);
    ctx.restore();
  },
};

/**
 * Lets the user drag across a chart with the mouse to select a range, which is passed to `onSelect` in seconds. Touch input is ignored because it
 * scrolls the page.
 */
export function dragToZoom(chart: PageChart, onSelect: (from: number, to: number) => void): void {
  const { canvas } = chart;
  const pointerX = ({ clientX }: PointerEvent): number => {
    const { left, right } = chart.chartArea;
    return Math.min(right, Math.max(left, clientX - canvas.getBoundingClientRect().left));
  };
  canvas.addEventListener('pointerdown', (event) => {
    if (event.pointerType !== 'mouse' || event.button !== 0) return;
    canvas.setPointerCapture(event.pointerId);
    dragged = { chart, from: pointerX(event), to: pointerX(event) };
  });
  canvas.addEventListener('pointermove', (event) => {
    if (dragged === null) return;
    dragged.to = pointerX(event);
    chart.draw();
  });
  canvas.addEventListener('pointercancel', () => {
    dragged = null;
    chart.draw();
  });
  canvas.addEventListener('pointerup', () => {
    if (dragged === null) return;
    const [from, to] = [Math.min(dragged.from, dragged.to), Math.max(dragged.from, dragged.to)];
    dragged = null;
    const time = chart.scales['x'];
    if (time === undefined || to - from < 5) chart.draw();
    else onSelect(time.getValueForPixel(from) ?? 0, time.getValueForPixel(to) ?? data.end);
  });
}
