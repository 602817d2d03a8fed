const controls = 'a[href], button, input, select, summary, [tabindex]';

/**
 * Reloads the page at this interval, if it has the checkbox `refresh`. A selection survives because
 * it is in the URL, and the keyboard's focus because it is in the window's name. A sandboxed page
 * has no storage, and loses its history's state.
 */
export function enableRefresh(intervalMs: number): void {
  restoreFocus(new URLSearchParams(window.name));
  window.name = '';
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
      window.name = currentFocus().toString();
      location.reload();
    }
    wasUsed = false;
  }, intervalMs);
}

function controlsWithin(id: string): HTMLElement[] {
  return [...(document.getElementById(id) ?? document).querySelectorAll<HTMLElement>(controls)];
}

/**
 * Describes the focused control by its `position` among those `within` an element with an id. A
 * link also has its `href`, because it may move in a list.
 */
function currentFocus(): URLSearchParams {
  const focused = document.activeElement;
  if (!(focused instanceof HTMLElement) || !focused.matches(controls)) {
    return new URLSearchParams();
  }
  const within = focused.parentElement?.closest('[id]')?.id ?? '';
  const position = String(controlsWithin(within).indexOf(focused));
  return new URLSearchParams({ within, position, href: focused.getAttribute('href') ?? '' });
}

function restoreFocus(focus: URLSearchParams): void {
  const within = focus.get('within');
  if (within !== null) {
    const all = controlsWithin(within);
    const link = all.find((control) => control.getAttribute('href') === focus.get('href'));
    (link ?? all[Number(focus.get('position'))])?.focus({ preventScroll: true });
  }
}
