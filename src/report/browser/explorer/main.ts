// The script of `raft-chaos model explore`, in which the user walks through a model step by step.
//
// The URL's fragment holds the path to the current state, as a list of fingerprints. Every control
// only changes that fragment; the page then fetches the state from the server, and draws it. So
// links and the back button work.

import type { ModelResponse, SearchResponse, StateResponse } from '../../../model/explorer/api.ts';
import { byId, focusedIndex } from '../dom.ts';
import { actionButtons, drawActions, focusAction } from './actions.ts';
import { h } from './element.ts';
import { type Fingerprints, fingerprintsIn, linkToPath, pathIn } from './paths.ts';
import { drawProperties, drawSearch } from './properties.ts';
import { drawState } from './state.ts';

/** The names of the model's actors, such as its nodes, as shown in a sequence diagram. */
let lifelines: readonly string[] = [];
/** The currently displayed state and the path to it. Null while the first state is loading. */
let current: StateResponse | null = null;
/** The latest progress of the model checker, which runs on the server in the background. */
let search: SearchResponse | null = null;
/**
 * The sequence number of the latest request for a state. A response to an earlier request is
 * ignored.
 */
let lastRequestId = 0;
/** The longest path shown that begins with the current one. The user can step along it. */
let longestPath: StateResponse['path'] = [];

async function fetchJson<Body>(path: string): Promise<Body> {
  const response = await fetch(path);
  const body = await response.json();
  if (response.ok) {
    return body;
  }
  throw new Error(body.error.message);
}

function showError(error: unknown): void {
  const problem = byId('problem');
  problem.hidden = false;
  // A TypeError comes from `fetch` and means that the server is not responding.
  problem.textContent =
    error instanceof Error && !(error instanceof TypeError)
      ? `This path cannot be shown: ${error.message}. Restart, or choose another path.`
      : 'The server is not responding. Is “raft-chaos model explore” still running?';
}

/** Shows the state identified by the page URL. */
async function showState(): Promise<void> {
  const requestId = ++lastRequestId;
  let state: StateResponse;
  try {
    state = await fetchJson(`/api/state/${pathIn(location.hash).map(encodeURIComponent).join('/')}`);
  } catch (error) {
    if (requestId === lastRequestId) {
      showError(error);
    }
    return;
  }
  if (requestId !== lastRequestId) {
    return;
  }

  byId('problem').hidden = true;
  const hadFocus = byId('actions').contains(document.activeElement);
  current = state;
  drawState(state, lifelines);
  drawActions(state, lifelines, ({ fingerprint }) => navigate([...fingerprintsIn(state.path), fingerprint]));
  drawPath(state);
  drawProperties(state, search);
  if (hadFocus) {
    focusAction(0);
  }
}

function drawPath({ path }: StateResponse): void {
  const last = path.length - 1;
  const isOnPath = path.every(({ fingerprint }, index) => fingerprint === longestPath[index]?.fingerprint);
  longestPath = isOnPath ? longestPath : path;
  document.title = `${last < 1 ? '' : `Step ${last} · `}${byId('name').textContent}`;
  for (const id of ['undo', 'restart']) {
    byId(id, HTMLButtonElement).disabled = last < 1;
  }
  byId('forward', HTMLButtonElement).disabled = path.length === longestPath.length;
  const steps = longestPath.map(({ description }, index) => {
    const href = linkToPath(fingerprintsIn(longestPath.slice(0, index + 1)));
    const link = h('a', { href, 'aria-current': index === last ? 'step' : null }, description);
    return h('li', { class: index > last ? 'ahead' : null }, link);
  });
  const list = byId('path');
  list.replaceChildren(...steps);
  list.scrollTop += (steps[last]?.getBoundingClientRect().bottom ?? 0) - list.getBoundingClientRect().bottom;
}

function navigate(path: Fingerprints): void {
  const link = linkToPath(path);
  if ((location.hash || '#') === link) {
    void showState();
  } else {
    location.hash = link;
  }
}

function undo(): void {
  if (current !== null && current.path.length > 1) {
    navigate(fingerprintsIn(current.path).slice(0, -1));
  }
}

function forward(): void {
  if (current !== null && current.path.length < longestPath.length) {
    navigate(fingerprintsIn(longestPath.slice(0, current.path.length + 1)));
  }
}

function restart(): void {
  navigate([]);
}

async function copyLink(): Promise<void> {
  if (current === null) {
    return;
  }
  const status = byId('copied');
  try {
    await navigator.clipboard.writeText(`${location.origin}/${linkToPath(fingerprintsIn(current.path))}`);
    status.textContent = 'Copied';
  } catch {
    status.textContent = 'Copy it from the address bar';
  }
  setTimeout(() => status.replaceChildren(), 4000);
}

const shortcuts = new Map<string, () => unknown>([
  ['u', undo],
  ['f', forward],
  ['s', restart],
  ['c', copyLink],
  ['n', () => focusAction(0)],
  ['?', () => byId('help', HTMLDialogElement).showModal()],
]);

function onKey(event: KeyboardEvent): void {
  const { key } = event;
  if (event.ctrlKey || event.metaKey || event.altKey || byId('help', HTMLDialogElement).open) {
    return;
  }
  const action = keyHandlerFor(key);
  if (action === undefined) {
    return;
  }
  action();
  event.preventDefault();
}

/**
 * Returns the handler for a key press, or undefined if there is none. The up and down arrows move
 * through the list of actions. All other keys work only if the user has shortcuts enabled.
 */
function keyHandlerFor(key: string): (() => unknown) | undefined {
  const buttons = actionButtons();
  const index = focusedIndex(buttons);
  if (index !== -1 && key === 'ArrowDown') {
    return () => focusAction(index + 1);
  }
  if (index !== -1 && key === 'ArrowUp') {
    return () => focusAction(index - 1);
  }
  if (!byId('shortcuts', HTMLInputElement).checked) {
    return undefined;
  }
  const button = /^[1-9]$/.test(key) ? buttons[Number(key) - 1] : undefined;
  return button === undefined ? shortcuts.get(key) : () => button.click();
}

/** Polls the search progress every 500 ms until the search finishes. */
async function pollSearch(): Promise<void> {
  try {
    search = await fetchJson<SearchResponse>('/api/search');
    drawSearch(search);
    if (current !== null) {
      drawProperties(current, search);
    }
    if (search.status === 'searching') {
      setTimeout(pollSearch, 500);
    }
  } catch (error) {
    showError(error);
  }
}

async function main(): Promise<void> {
  const buttons = { undo: 'u', forward: 'f', restart: 's', copy: 'c', ask: '?' };
  for (const [id, key] of Object.entries(buttons)) {
    byId(id).addEventListener('click', () => shortcuts.get(key)?.());
  }
  byId('skip').addEventListener('click', (event) => {
    event.preventDefault();
    focusAction(0);
  });
  addEventListener('keydown', onKey);
  addEventListener('hashchange', () => void showState());

  try {
    const model = await fetchJson<ModelResponse>('/api/model');
    lifelines = model.lifelines;
    byId('name').textContent = model.name;
    byId('command').textContent = model.command;
  } catch (error) {
    showError(error);
    return;
  }
  await showState();
  await pollSearch();
}

void main();
