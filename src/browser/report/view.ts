import { charts } from '../charts.ts';
import { byId, onClick } from '../dom.ts';
import { linearTicks } from '../ticks.ts';
import { data, formatSeconds } from './data.ts';
import { dragToZoom } from './drag.ts';

/** The visible part of the run, in seconds. */
let range: readonly [from: number, to: number] = [0, data.end];

const rangeSelect = byId('view', HTMLSelectElement);

/** Enables the controls for zooming and for hiding series. */
export function enableZoom(): void {
  rangeSelect.addEventListener('change', () => showRange(rangeSelect.value));
  onClick('data-range', showRange);
  onClick('data-move', (quarters) => {
    const [from, to] = range;
    const step = ((to - from) * Number(quarters)) / 4;
    zoomTo(from + step, to + step);
  });
  onClick('data-zoom', (factor) => {
    const [from, to] = range;
    const middle = (from + to) / 2;
    const half = ((to - from) / 2) * Number(factor);
    zoomTo(middle - half, middle + half);
  });
  onClick('data-series', (series, button) => {
    const isVisible = button.getAttribute('aria-pressed') !== 'true';
    button.setAttribute('aria-pressed', String(isVisible));
    const chart = charts[button.dataset['chart'] ?? ''];
    chart?.setDatasetVisibility(Number(series), isVisible);
    chart?.update('none');
  });
  addEventListener('resize', drawLabels);
  for (const chart of Object.values(charts)) dragToZoom(chart, zoomTo);
  zoomTo(0, data.end);
}

/** Shows a range given as a `start,end` string, in seconds. */
function showRange(text: string): void {
  const [from = 0, to = data.end] = text.split(',').map(Number);
  zoomTo(from, to);
}

/**
 * Zooms the page to the time range from `from` to `to`, in seconds. This covers the charts and the timeline rows of nodes and clients. The rows are
 * zoomed by scaling and shifting their inner SVG element.
 */
function zoomTo(from: number, to: number): void {
  const width = Math.min(data.end, Math.max(data.end / 2000, to - from));
  const start = Math.min(Math.max(0, from), data.end - width);
  range = [start, start + width];
  for (const chart of Object.values(charts)) {
    Object.assign(chart.options.scales?.['x'] ?? {}, { min: start, max: start + width });
    chart.update('none');
  }
  for (const inner of document.querySelectorAll('svg.zoom')) {
    inner.setAttribute('width', `${(data.end / width) * 100}%`);
    inner.setAttribute('x', `${-(start / width) * 100}%`);
  }
  byId('shown').textContent = `${formatSeconds(start)} – ${formatSeconds(start + width)}`;
  const value = `${from},${to}`;
  rangeSelect.value = [...rangeSelect.options].some((option) => option.value === value) ? value : '';
  drawLabels();
}

/**
 * Keeps the label of each timeline bar within the part of the bar that is visible at the current zoom. Labels that do not fit are shortened or
 * hidden. Also draws the time axis.
 */
function drawLabels(): void {
  const axis = document.querySelector('svg.axis');
  if (axis === null) return;
  const [from, to] = range;
  const runWidthPx = (axis.clientWidth * data.end) / (to - from);
  for (const label of document.querySelectorAll<SVGTextElement>('svg text[data-share]')) {
    const { at, share, long = '', short = '' } = label.dataset;
    const begin = Math.max(Number(at), from / data.end);
    const end = Math.min(Number(at) + Number(share), to / data.end);
    const availableWidth = (end - begin) * runWidthPx - 8;
    const text = [long, short].find(({ length }) => length * 6.4 <= availableWidth);
    label.setAttribute('x', `${begin * 100}%`);
    label.classList.toggle('hidden', text === undefined);
    if (text !== undefined) label.textContent = text;
  }
  const ticks = linearTicks(from, to, axis.clientWidth / 60);
  axis.replaceChildren(...ticks.map((tick) => axisLabel(tick, (tick - from) / (to - from))));
}

function axisLabel(tick: number, share: number): SVGTextElement {
  const label = document.createElementNS('http://www.w3.org/2000/svg', 'text');
  const attributes = { x: `${share * 100}%`, y: '14', class: 'axis-label', 'text-anchor': 'middle' };
  for (const [name, value] of Object.entries(attributes)) label.setAttribute(name, value);
  label.textContent = String(tick);
  return label;
}
