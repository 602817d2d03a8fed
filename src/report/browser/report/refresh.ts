import { data } from './data.ts';

/** The server reads the whole run for each reload, so a longer run is reloaded less often. */
const intervalMs = Math.max(2000, (data.end * 1000) / 20);

/**
 * Periodically reloads the report of a run that is in progress, until the final report replaces it.
 * The selection survives, because it is in the URL.
 */
export function enableRefresh(): void {
  const toggle = document.getElementById('refresh');
  if (!(toggle instanceof HTMLInputElement)) {
    return;
  }
  // A reload would interrupt scrolling, dragging or typing.
  let wasUsed = false;
  const onUse = (event: Event): void => {
    wasUsed ||= !(event instanceof PointerEvent) || event.buttons > 0;
  };
  for (const type of ['pointerdown', 'pointermove', 'keydown', 'wheel']) {
    addEventListener(type, onUse, true);
  }
  const timer = setInterval(() => {
    if (toggle.checked && !wasUsed && !document.hidden) {
      // Stop the timer, because loading a large history is slow, and the next reload would cancel
      // it.
      clearInterval(timer);
      location.reload();
    }
    wasUsed = false;
  }, intervalMs);
}
