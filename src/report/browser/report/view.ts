// The time cursor and the zoom of a run's report. The charts and the lanes all show the selected
// range at the same scale. Times are in seconds since the start of the run.
//
// The page's selection consists of that `range`, the cursor's time `at`, and an `item`: an anomaly
// such as `A1`, a fault such as `F2`, or an operation such as `op417`. `data.ticks` are the marks
// that show anomalies on the timeline, and have nothing to do with the ticks of the time axis.

import { html } from '../../html.ts';
import type { Range } from '../../page-data.ts';
import { byId, onClick } from '../dom.ts';
import { linearTicks } from '../ticks.ts';
import { formatMoment } from '../time-format.ts';
import { data } from './data.ts';
import { enablePointer } from './drag.ts';
import { selectLink } from './navigation.ts';
import { currentSelection, onSelect, roundTime, type Selection, select } from './selection.ts';

const wholeRun: Range = [0, data.end];
/** The narrowest range, in seconds. */
const minWidth = 0.001;
const menu = byId('view', HTMLSelectElement);
const axis = byId('axis', SVGSVGElement);

/** Enables the controls of the time cursor, and makes the cursor's lines and the axis follow. */
export function enableTimeline(): void {
  menu.addEventListener('change', () => selectLink(menu.value));
  onClick('data-step', (direction) => stepToAnomaly(Number(direction)));
  onClick('data-zoom', (factor) => zoom(Number(factor)));
  byId('overview').addEventListener('keydown', moveByKey);
  for (const element of document.querySelectorAll<HTMLElement>('.lanes')) {
    enableLanes(element);
  }
  onSelect(show);
  onZoom(drawAxis);
}

/**
 * Calls `listener` now, and whenever the visible range or the window's width changes. Other changes
 * of the selection call `otherwise`.
 */
export function onZoom(listener: (range: Range) => void, otherwise?: () => void): void {
  let drawn = '';
  const update = (): void => {
    const view = `${visibleRange()} ${innerWidth}`;
    if (view === drawn) {
      otherwise?.();
    } else {
      drawn = view;
      listener(visibleRange());
    }
  };
  addEventListener('resize', update);
  onSelect(update);
}

/** The selected range, kept within the run, because a URL may contain anything. */
function visibleRange(): Range {
  const [from, to] = currentSelection().range ?? wholeRun;
  return fitRange(from, to - from);
}

function fitRange(from: number, requestedWidth: number): Range {
  const width = Math.min(data.end, Math.max(minWidth, requestedWidth));
  const start = Math.min(Math.max(0, from), data.end - width);
  return [roundTime(start), roundTime(start + width)];
}

function zoom(factor: number): void {
  const [from, to] = visibleRange();
  const width = (to - from) * factor;
  const middle = currentSelection().at ?? (from + to) / 2;
  select({ range: width >= data.end ? null : fitRange(middle - width / 2, width) });
}

/**
 * Selects the next anomaly (`direction` 1) or the previous one (-1), wrapping around at the ends.
 */
function stepToAnomaly(direction: number): void {
  // Without a cursor, begin before the run.
  const at = currentSelection().at ?? -1;
  const { ticks } = data;
  const next = ticks.find(({ time }) => time > at) ?? ticks[0];
  const previous = ticks.findLast(({ time }) => time < at) ?? ticks.at(-1);
  const tick = direction > 0 ? next : previous;
  if (tick !== undefined) {
    select({ at: tick.time, item: tick.item });
  }
}

/**
 * How far each key moves the time cursor, as a fraction of the visible range. Zooming in therefore
 * makes the steps finer.
 */
const keySteps = new Map([
  ['ArrowLeft', -0.01],
  ['ArrowRight', 0.01],
  ['PageDown', -0.1],
  ['PageUp', 0.1],
  ['Home', -Infinity],
  ['End', Infinity],
]);

function moveByKey(event: KeyboardEvent): void {
  const step = keySteps.get(event.key);
  if (step === undefined || event.altKey) {
    return;
  }
  event.preventDefault();
  const [from, to] = visibleRange();
  const at = (currentSelection().at ?? from) + step * (to - from);
  select({ at: roundTime(Math.min(data.end, Math.max(0, at))), item: null });
}

/** A click this close to an anomaly's tick, in pixels, selects it. */
const snapPx = 12;

function enableLanes(element: HTMLElement): void {
  const timeAt = (clientX: number): number => {
    const { left, width } = axis.getBoundingClientRect();
    const [from, to] = visibleRange();
    return from + Math.min(1, Math.max(0, (clientX - left) / width)) * (to - from);
  };

  const click = ({ target, clientX }: MouseEvent): void => {
    const link = target instanceof Element ? target.getAttribute('data-link') : null;
    if (link !== null) {
      selectLink(link);
      return;
    }
    const at = timeAt(clientX);
    const isOnTicks = target instanceof Element && target.closest('[data-lane="anomalies"]') !== null;
    const [nearest] = data.ticks
      .filter(({ time }) => isOnTicks && time >= timeAt(clientX - snapPx) && time <= timeAt(clientX + snapPx))
      .sort((a, b) => Math.abs(a.time - at) - Math.abs(b.time - at));
    select({ at: nearest?.time ?? roundTime(at), item: nearest?.item ?? null });
  };
  enablePointer({ element, timeAt, click });
}

function show({ at, item }: Selection): void {
  const [from, to] = visibleRange();
  // Without a selected time, the cursor is moved out of sight.
  const cursorX = `${at === null ? -100 : (100 * (at - from)) / (to - from)}%`;
  setAll('line.cursor', { x1: cursorX, x2: cursorX });

  const description = describeCursor(at, item);
  setAll('#overview', { 'aria-valuenow': String(at ?? 0), 'aria-valuetext': description });
  byId('shown').textContent = description;
  const itemOption = [...menu.options].find(({ value }) => value.endsWith(`&item=${item}`));
  menu.value = itemOption?.value ?? '';
}

function describeCursor(at: number | null, item: string | null): string {
  if (at === null) {
    return 'click or drag below';
  }
  const tick = data.ticks.find((candidate) => candidate.item === item && candidate.time === at);
  const isOperation = item !== null && /^op\d+$/.test(item);
  const operation = isOperation ? ` #${item.slice('op'.length)}` : '';
  // An anomaly that the report lists has an id such as `A1`, and the menu shows its kind. Any other
  // anomaly is selected through its operation, so its kind must be shown here.
  const kind = tick !== undefined && isOperation ? ` ${tick.kind}` : '';
  // One mark stands for several anomalies if they are too close together to tell apart.
  const count = tick === undefined || tick.count === 1 ? '' : `, first of ${tick.count}`;
  return `${formatMoment(at)}${operation}${kind}${count}`;
}

function setAll(selector: string, attributes: Readonly<Record<string, string>>): void {
  for (const element of document.querySelectorAll(selector)) {
    for (const [name, value] of Object.entries(attributes)) {
      element.setAttribute(name, value);
    }
  }
}

const tickSpacingPx = 56;

function drawAxis([from, to]: Range): void {
  const ticks = linearTicks(from, to, axis.clientWidth / tickSpacingPx);
  const x = (tick: number): number => (100 * (tick - from)) / (to - from);
  // A long label at the left edge would run into the name of the unit.
  const fits = (tick: number): boolean => (x(tick) / 100) * axis.clientWidth >= (String(tick).length - 2) * 3.5;
  const labels = ticks
    .filter(fits)
    .map((tick) => html`<text x="${x(tick)}%" y="12" class="axis-label" text-anchor="middle">${tick}</text>`);
  axis.innerHTML = html`${labels}`.text;
}
