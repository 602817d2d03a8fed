import type { LiveRunResponse, RunListResponse, WatchData } from '../report/page-data.ts';
import { byId, pageData } from './dom.ts';

const pollIntervalMs = 1000;

/** Refreshes the page every second while it is visible. `showRuns` receives the run list whenever it changes. */
export function watchServer(showRuns: (html: string) => void = () => {}): void {
  const { now: address, version } = pageData<WatchData>();
  let shownVersion = version;

  async function poll(): Promise<boolean> {
    const now = await fetchJson<LiveRunResponse>(address);
    show(byId('now'), now.html);
    if (now.version !== shownVersion) {
      const runs = await fetchJson<RunListResponse>('/rows');
      showRuns(runs.html);
      shownVersion = runs.version;
    }
    return now.isOver;
  }

  async function watch(): Promise<void> {
    let isOver = false;
    if (!document.hidden) {
      try {
        isOver = await poll();
        byId('problem').hidden = true;
      } catch {
        byId('problem').hidden = false;
      }
    }
    if (!isOver) setTimeout(watch, pollIntervalMs);
  }

  setTimeout(watch, pollIntervalMs);
}

async function fetchJson<Body>(address: string): Promise<Body> {
  const response = await fetch(address);
  if (!response.ok) throw new Error(response.statusText);
  return response.json();
}

/**
 * The HTML last assigned to each element, kept in order to skip updates that change nothing. `innerHTML` cannot be used for that comparison, because
 * the browser may serialize the same HTML differently.
 */
const lastHtml = new WeakMap<HTMLElement, string>();

/** Replaces an element's content while preserving focus. The server has already escaped all text in `html`. */
export function show(element: HTMLElement, html: string): void {
  if (lastHtml.get(element) === html) return;
  lastHtml.set(element, html);
  const focused = element.contains(document.activeElement) ? document.activeElement?.id : undefined;
  element.innerHTML = html;
  if (focused) document.getElementById(focused)?.focus();
}
