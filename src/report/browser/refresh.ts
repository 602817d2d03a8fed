/** The control that had the keyboard's focus: its position among those in an element with an id. */
interface Focus {
  readonly within: string;
  readonly position: number;
  /** The address of a link, which may have moved in a list. */
  readonly href: string | null;
}

const controls = 'a[href], button, input, select, summary, [tabindex]';

/**
 * Reloads the page at this interval, if it has the checkbox `refresh`. A selection survives because
 * it is in the URL, and the keyboard's focus because it is in the state of the browser's history.
 */
export function enableRefresh(intervalMs: number): void {
  restoreFocus(history.state?.focus);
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
      history.replaceState({ focus: currentFocus() }, '');
      location.reload();
    }
    wasUsed = false;
  }, intervalMs);
}

function controlsWithin(id: string): HTMLElement[] {
  return [...(document.getElementById(id) ?? document).querySelectorAll<HTMLElement>(controls)];
}

function currentFocus(): Focus | undefined {
  const focused = document.activeElement;
  if (!(focused instanceof HTMLElement) || !focused.matches(controls)) {
    return undefined;
  }
  const within = focused.parentElement?.closest('[id]')?.id ?? '';
  return { within, position: controlsWithin(within).indexOf(focused), href: focused.getAttribute('href') };
}

function restoreFocus(focus: Focus | undefined): void {
  if (focus !== undefined) {
    const { within, position, href } = focus;
    const all = controlsWithin(within);
    const link = all.find((control) => href !== null && control.getAttribute('href') === href);
    (link ?? all[position])?.focus({ preventScroll: true });
  }
}
