import { roundTime, select } from './selection.ts';

/** An element with a time axis. */
export interface TimeSurface {
  readonly element: HTMLElement;
  /** Converts a horizontal position in the window to seconds. */
  timeAt(clientX: number): number;
  click(event: MouseEvent): void;
}

/** A shorter movement, in pixels, is a click. */
const minDragPx = 5;

/**
 * Lets the user click on a time axis, or drag across it with the mouse to select a range. A finger
 * does not drag, because it scrolls the page.
 */
export function enablePointer({ element, timeAt, click }: TimeSurface): void {
  const band = document.createElement('div');
  band.className = 'dragged';
  let startX: number | null = null;
  element.addEventListener('pointerdown', (event) => {
    startX = event.pointerType === 'mouse' && event.button === 0 ? event.clientX : null;
  });

  // During a drag, a band shows the range.
  element.addEventListener('pointermove', ({ clientX, pointerId, buttons }) => {
    if (startX === null || buttons === 0 || Math.abs(clientX - startX) < minDragPx) {
      return;
    }
    element.setPointerCapture(pointerId);
    band.style.left = `${Math.min(startX, clientX) - element.getBoundingClientRect().left}px`;
    band.style.width = `${Math.abs(clientX - startX)}px`;
    // A canvas does not display its children.
    const container = element instanceof HTMLCanvasElement ? element.parentElement : element;
    container?.append(band);
  });
  element.addEventListener('lostpointercapture', () => band.remove());

  // A drag also ends with a click event.
  element.addEventListener('click', (event) => {
    const ends = [startX ?? event.clientX, event.clientX];
    startX = null;
    if (Math.max(...ends) - Math.min(...ends) < minDragPx) {
      return click(event);
    }
    const from = roundTime(timeAt(Math.min(...ends)));
    const to = roundTime(timeAt(Math.max(...ends)));
    if (from < to) {
      select({ at: from, range: [from, to], item: null });
    }
  });
}
