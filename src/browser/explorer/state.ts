import { plural } from '../../base/figures.ts';
import type { PlaceAnswer } from '../../model/explorer/api.ts';
import { isSameEntry } from '../../model/explorer/shown-state.ts';
import type { LogBox, MessageOnTheWay, NodeCard } from '../../model/state-view.ts';
import { byId } from '../dom.ts';
import { items, make, unseen } from './make.ts';

/** Draws the current state: the latest changes, a card for each node, the pending messages and the sequence diagram. */
export function drawState(place: PlaceAnswer, lifelines: readonly string[]): void {
  const view = place.state?.kind === 'view' ? place.state : null;
  const before = place.before?.kind === 'view' ? place.before : null;
  drawNow(place);
  byId('cards').className = view === null ? '' : 'cards';
  byId('cards').replaceChildren(
    ...(view === null ? [lines(place)] : view.nodes.map((node, at) => card(node, before?.nodes[at] ?? null))),
  );
  byId('messages').replaceChildren(
    ...(view === null ? [] : messageParts(view.messages, before?.messages ?? null, lifelines)),
  );
  byId('legend').hidden = view === null || view.nodes.every(({ log }) => log === null || log.length === 0);
  byId('notes').replaceChildren(...items(view?.notes ?? []));
  drawDiagram(place.diagram);
}

/** Shows the current step and what it changed, plus the number of next actions for screen readers. */
function drawNow({ path, withinBoundary, changes, actions }: PlaceAnswer): void {
  const at = path.length - 1;
  const titles = ['Choose where to begin.', 'The beginning.'];
  byId('now').replaceChildren(
    make('p', { class: 'step' }, titles[at + 1] ?? `Step ${at}: ${path[at]?.words}`),
    ...(withinBoundary
      ? []
      : [make('p', { class: 'outside' }, 'Outside the boundary: the search leaves this state out.')]),
    ...(changes.length === 0 ? [] : [make('ul', { class: 'changes' }, items(changes))]),
    unseen(plural(actions.length, 'next action')),
  );
}

/** Renders a state that the model describes only as lines of text. Lines that have just changed are highlighted. */
function lines({ state, changes }: PlaceAnswer): HTMLElement {
  const all = state?.kind === 'lines' ? state.lines : [];
  const drawn = all.map((line) => make('li', { class: changes.includes(line) ? 'changed' : null }, line));
  return make('ul', { class: 'lines' }, drawn);
}

/** Draws a node's card. `before` is the same node before the last step, or null in the initial state. */
function card(node: NodeCard, before: NodeCard | null): HTMLElement {
  const { name, tone, status, facts, log, timers, more } = node;
  const markOf = (value: string, old: string | undefined): string => {
    return before === null || value === old ? '' : 'changed';
  };
  return make(
    'article',
    { class: `card ${tone}` },
    make(
      'header',
      {},
      make('h3', {}, name),
      make('span', { class: `status ${markOf(status, before?.status)}` }, status),
    ),
    make(
      'dl',
      { class: 'facts' },
      facts.map((fact) => {
        const old = before?.facts.find((other) => other.name === fact.name)?.value;
        return make('div', { class: markOf(fact.value, old) }, make('dt', {}, fact.name), make('dd', {}, fact.value));
      }),
    ),
    log === null ? null : logBoxes(log, before?.log ?? null),
    timers.length === 0
      ? null
      : make('p', { class: 'timers' }, `${timers.length === 1 ? 'timer' : 'timers'}: ${timers.join(', ')}`),
    more.length === 0 ? null : make('ul', { class: 'more' }, items(more)),
  );
}

/** Draws a log as in the Raft paper: one box per entry, labelled and coloured by term. */
function logBoxes(entries: readonly LogBox[], before: readonly LogBox[] | null): HTMLElement {
  if (entries.length === 0) return make('p', { class: 'empty' }, 'log: empty');
  const boxes = entries.map((entry, at) => {
    const { term, label, committed, durable } = entry;
    const isNew = before !== null && !isSameEntry(entry, before[at]);
    const marks = { committed, unsynced: !durable, changed: isNew };
    const classes = Object.entries(marks).flatMap(([name, isSet]) => (isSet ? [name] : []));
    return make(
      'li',
      { class: ['box', `t${term % 6}`, ...classes].join(' ') },
      make('span', { class: 'index', 'aria-hidden': 'true' }, String(at + 1)),
      make('span', { class: 'term' }, unseen(`entry ${at + 1}: term `), String(term)),
      make('span', { class: 'label' }, unseen(', '), label),
      unseen(`, ${committed ? 'committed' : 'not committed'}${durable ? '' : ', not on the disk yet'}`),
    );
  });
  return make('ol', { class: 'log' }, boxes);
}

function messageParts(
  messages: readonly MessageOnTheWay[],
  before: readonly MessageOnTheWay[] | null,
  lifelines: readonly string[],
): readonly HTMLElement[] {
  const total = messages.reduce((sum, { count }) => sum + count, 0);
  const title = make('h3', {}, `Messages on their way: ${total === 0 ? 'none' : total}`);
  if (total === 0) return [title];
  const drawn = messages.map((message) => {
    const { from, to, label, count } = message;
    const isNew = before !== null && !before.some((old) => isSameMessage(old, message) && old.count >= count);
    return make(
      'li',
      { class: isNew ? 'changed' : null },
      make('span', { class: 'route' }, `${lifelines[from]} → ${lifelines[to]}`),
      make('span', {}, count === 1 ? label : `${label} × ${count}`),
    );
  });
  return [title, make('ul', { class: 'messages' }, drawn)];
}

function isSameMessage(a: MessageOnTheWay, b: MessageOnTheWay): boolean {
  return a.from === b.from && a.to === b.to && a.label === b.label;
}

function drawDiagram(diagram: string | null): void {
  byId('drawn').hidden = diagram === null;
  const place = byId('diagram');
  if (diagram === null) {
    place.replaceChildren();
    return;
  }
  const drawing = new DOMParser().parseFromString(diagram, 'image/svg+xml').documentElement;
  place.replaceChildren(document.importNode(drawing, true));
  place.scrollTop = place.scrollHeight;
}
