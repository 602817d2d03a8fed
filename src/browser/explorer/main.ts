import type { ModelAnswer, PlaceAnswer, SearchAnswer } from '../../model/explorer/api.ts';
import { byId, placeOfFocus } from '../dom.ts';
import { actionButtons, drawActions, focusAction } from './actions.ts';
import { make } from './make.ts';
import { type Fingerprints, fingerprintsIn, linkToPath, pathIn } from './paths.ts';
import { drawProperties, drawSearch } from './properties.ts';
import { drawState } from './state.ts';

let lifelines: readonly string[] = [];
/** The currently displayed state and the path to it. Null while the first state is loading. */
let place: PlaceAnswer | null = null;
let search: SearchAnswer | null = null;
/** The sequence number of the latest request for a state. A response to an earlier request is ignored. */
let requests = 0;

async function ask<Answer>(path: string): Promise<Answer> {
  const response = await fetch(path);
  const body = await response.json();
  if (response.ok) return body;
  throw new Error(body.error.message);
}

function complain(thrown: unknown): void {
  const problem = byId('problem');
  problem.hidden = false;
  // A TypeError comes from `fetch` and means that the server is not responding.
  problem.textContent =
    thrown instanceof Error && !(thrown instanceof TypeError)
      ? `This path cannot be shown: ${thrown.message}. Start over, or choose a step of another path.`
      : 'The program behind this page does not answer: is “raft-chaos model explore” still running?';
}

/** Shows the state identified by the page URL. */
async function show(): Promise<void> {
  const request = ++requests;
  let found: PlaceAnswer;
  try {
    found = await ask(`/api/state/${pathIn(location.hash).map(encodeURIComponent).join('/')}`);
  } catch (thrown) {
    if (request === requests) complain(thrown);
    return;
  }
  if (request !== requests) return;
  byId('problem').hidden = true;
  const wasAtActions = byId('actions').contains(document.activeElement);
  place = found;
  drawState(found, lifelines);
  drawActions(found, lifelines, ({ fingerprint }) => go([...fingerprintsIn(found.path), fingerprint]));
  drawPath(fingerprintsIn(found.path), found);
  drawProperties(found, search);
  if (wasAtActions) focusAction(0);
}

function drawPath(fingerprints: Fingerprints, { path }: PlaceAnswer): void {
  const last = path.length - 1;
  document.title = `${last < 1 ? '' : `Step ${last} · `}${byId('name').textContent}`;
  for (const id of ['undo', 'restart']) byId(id, HTMLButtonElement).disabled = last < 1;
  const steps = path.map(({ words }, at) => {
    const href = linkToPath(fingerprints.slice(0, at + 1));
    return make('li', {}, make('a', { href, 'aria-current': at === last ? 'step' : null }, words));
  });
  byId('path').replaceChildren(...steps);
  byId('path').scrollTop = byId('path').scrollHeight;
}

function go(path: Fingerprints): void {
  const link = linkToPath(path);
  if ((location.hash || '#') === link) void show();
  else location.hash = link;
}

function undo(): void {
  if (place !== null && place.path.length > 1) go(fingerprintsIn(place.path).slice(0, -1));
}

function restart(): void {
  go([]);
}

async function copyLink(): Promise<void> {
  if (place === null) return;
  const said = byId('copied');
  try {
    await navigator.clipboard.writeText(`${location.origin}/${linkToPath(fingerprintsIn(place.path))}`);
    said.textContent = 'Copied';
  } catch {
    said.textContent = 'Copy it from the address line';
  }
  setTimeout(() => said.replaceChildren(), 4000);
}

const shortcuts = new Map<string, () => unknown>([
  ['u', undo],
  ['s', restart],
  ['c', copyLink],
  ['n', () => focusAction(0)],
  ['?', () => byId('help', HTMLDialogElement).showModal()],
]);

function onKey(event: KeyboardEvent): void {
  const { key } = event;
  if (event.ctrlKey || event.metaKey || event.altKey || byId('help', HTMLDialogElement).open) return;
  const action = actionFor(key);
  if (action === undefined) return;
  action();
  event.preventDefault();
}

/**
 * Returns the handler for a key press, or undefined if there is none. The up and down arrows move through the list of actions. All other keys work
 * only if the user has shortcuts enabled.
 */
function actionFor(key: string): (() => unknown) | undefined {
  const buttons = actionButtons();
  const at = placeOfFocus(buttons);
  if (at !== -1 && key === 'ArrowDown') return () => focusAction(at + 1);
  if (at !== -1 && key === 'ArrowUp') return () => focusAction(at - 1);
  if (!byId('shortcuts', HTMLInputElement).checked) return undefined;
  const button = /^[1-9]$/.test(key) ? buttons[Number(key) - 1] : undefined;
  return button === undefined ? shortcuts.get(key) : () => button.click();
}

/** Polls the search progress every 500 ms until the search finishes. */
async function follow(): Promise<void> {
  try {
    search = await ask<SearchAnswer>('/api/search');
    drawSearch(search);
    if (place !== null) drawProperties(place, search);
    if (search.status === 'searching') setTimeout(follow, 500);
  } catch (thrown) {
    complain(thrown);
  }
}

async function begin(): Promise<void> {
  const buttons = { undo: 'u', restart: 's', copy: 'c', ask: '?' };
  for (const [id, key] of Object.entries(buttons)) byId(id).addEventListener('click', () => shortcuts.get(key)?.());
  byId('skip').addEventListener('click', (event) => {
    event.preventDefault();
    focusAction(0);
  });
  addEventListener('keydown', onKey);
  addEventListener('hashchange', () => void show());
  try {
    const model = await ask<ModelAnswer>('/api/model');
    lifelines = model.lifelines;
    byId('name').textContent = model.name;
    byId('command').textContent = model.command;
  } catch (thrown) {
    complain(thrown);
    return;
  }
  await show();
  await follow();
}

void begin();
