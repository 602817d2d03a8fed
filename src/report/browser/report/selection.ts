/**
 * The moment that the page shows. Every view subscribes to it, and every control changes it. It is
 * kept in the URL's fragment, so a link restores it. Times are in seconds since the start of the
 * run.
 */
export interface Selection {
  /** The time cursor. */
  readonly at: number | null;
  /** The visible range. Null for the whole run. */
  readonly range: readonly [from: number, to: number] | null;
  /**
   * The selected item: an anomaly such as `A1`, a fault such as `F2`, or an operation such as
   * `op417`.
   */
  readonly item: string | null;
}

const listeners: ((selection: Selection) => void)[] = [];

/** Calls `listener` now, and whenever the selection changes. */
export function onSelect(listener: (selection: Selection) => void): void {
  listeners.push(listener);
  listener(currentSelection());
}

/**
 * The selection to show if the URL has none, written as a URL fragment. It points to the report's
 * first anomaly or fault.
 */
const initialMoment = document.querySelector('[data-moment]')?.getAttribute('data-moment') ?? '';

export function currentSelection(): Selection {
  const parameters = urlParameters();
  const isSelected = ['at', 'from', 'item'].some((name) => parameters.has(name));
  return parseSelection(isSelected ? parameters : new URLSearchParams(initialMoment.slice(1)));
}

export function parseSelection(parameters: URLSearchParams): Selection {
  const seconds = (name: string): number => Number.parseFloat(parameters.get(name) ?? '');
  const at = seconds('at');
  const from = seconds('from');
  const to = seconds('to');
  const hasRange = from < to && Number.isFinite(to - from);
  return { at: Number.isFinite(at) ? at : null, range: hasRange ? [from, to] : null, item: parameters.get('item') };
}

/**
 * Changes the given parts of the selection. If the cursor leaves the range, the range follows it.
 * The browser's back button undoes a step, and by default every zoom is one.
 */
export function select(change: Partial<Selection>, isStep = change.range !== undefined): void {
  if (isStep) {
    history.pushState(null, '');
  }
  const { at, range: requested, item } = { ...currentSelection(), ...change };
  const range = change.range === undefined ? rangeAround(at, requested) : requested;
  setUrlParameters({ at, from: range?.[0] ?? null, to: range?.[1] ?? null, item });
  notify();
}

function rangeAround(at: number | null, range: Selection['range']): Selection['range'] {
  if (at === null || range === null || (at >= range[0] && at <= range[1])) {
    return range;
  }
  const width = range[1] - range[0];
  const from = Math.max(0, at - width / 2);
  return [roundTime(from), roundTime(from + width)];
}

/** Rounds seconds to microseconds, which keeps the URL short. */
export function roundTime(seconds: number): number {
  return Math.round(seconds * 1e6) / 1e6;
}

/** The parameters in the URL's fragment. Filters are kept there too. */
export function urlParameters(): URLSearchParams {
  return new URLSearchParams(location.hash.slice(1));
}

/** Sets parameters in the URL's fragment. A null or empty value removes its parameter. */
export function setUrlParameters(values: Readonly<Record<string, string | number | null>>): void {
  const parameters = urlParameters();
  for (const [name, value] of Object.entries(values)) {
    if (value === null || value === '') {
      parameters.delete(name);
    } else {
      parameters.set(name, String(value));
    }
  }
  history.replaceState(null, '', `#${parameters}`);
}

function notify(): void {
  const selection = currentSelection();
  for (const listener of listeners) {
    listener(selection);
  }
}

addEventListener('hashchange', notify);
