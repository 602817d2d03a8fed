import { plural } from '../../../base/format.ts';
import { headerHeight } from '../../../model/diagram-layout.ts';
import type { StateResponse } from '../../../model/explorer/api.ts';
import { hasEntry, numberedLog } from '../../../model/explorer/display-state.ts';
import type { InFlightMessage, NodeCard } from '../../../model/state-view.ts';
import { byId } from '../dom.ts';
import { h, listItems, srOnly } from './element.ts';

/**
 * Draws the state that is selected in the model explorer: the latest changes, a card for each node,
 * the pending messages and the sequence diagram. `lifelines` has the names of the diagram's
 * participants, to which a message's `from` and `to` refer by index.
 */
export function drawState(current: StateResponse, lifelines: readonly string[]): void {
  // A model describes a state either as a structured `view` of nodes and messages, or as plain
  // text.
  const view = current.state?.kind === 'view' ? current.state : null;
  const before = current.before?.kind === 'view' ? current.before : null;
  drawCurrentStep(current);
  if (view === null) {
    byId('cards').replaceChildren(drawLines(current));
    byId('messages').replaceChildren();
  } else {
    const cards = view.nodes.map((node, index) => drawCard(node, before?.nodes[index] ?? null));
    byId('cards').replaceChildren(...cards);
    byId('messages').replaceChildren(...messageParts(view.messages, before?.messages ?? null, lifelines));
  }

  byId('cards').className = view === null ? '' : 'cards';
  byId('legend').hidden = view === null || view.nodes.every(({ log }) => log === null || log.length === 0);
  byId('notes').replaceChildren(...listItems(view?.notes ?? []));
  drawDiagram(current.diagram);
}

/**
 * Shows the current step and what it changed, plus the number of next actions for screen readers.
 */
function drawCurrentStep({ path, withinBoundary, changes, actions }: StateResponse): void {
  const parts: HTMLElement[] = [h('p', { class: 'step' }, stepTitle(path))];
  if (!withinBoundary) {
    parts.push(h('p', { class: 'outside' }, 'State out of bounds, so it is not explored.'));
  }
  if (changes.length > 0) {
    parts.push(h('ul', { class: 'changes' }, listItems(changes)));
  }
  byId('now').replaceChildren(...parts, srOnly(plural(actions.length, 'next action')));
}

function stepTitle(path: StateResponse['path']): string {
  const last = path.at(-1);
  if (last === undefined) {
    return 'Choose an initial state.';
  }
  return path.length === 1 ? 'Initial state.' : `Step ${path.length - 1}: ${last.description}`;
}

/**
 * Renders a state that the model describes only as lines of text. Lines that have just changed are
 * highlighted.
 */
function drawLines({ state, changes }: StateResponse): HTMLElement {
  const all = state?.kind === 'lines' ? state.lines : [];
  const elements = all.map((line) => h('li', { class: changes.includes(line) ? 'changed' : null }, line));
  return h('ul', { class: 'lines' }, elements);
}

/**
 * Draws a node's card. `before` is the same node before the last step, or null in the initial
 * state.
 */
function drawCard(node: NodeCard, before: NodeCard | null): HTMLElement {
  const { name, tone, status, fields, log, timers, details } = node;
  const changeClass = (value: string, old: string | undefined): string => {
    return before === null || value === old ? '' : 'changed';
  };
  const facts = fields.map((field) => {
    const old = before?.fields.find((other) => other.name === field.name)?.value;
    return h('div', { class: changeClass(field.value, old) }, h('dt', {}, field.name), h('dd', {}, field.value));
  });
  const timerList = `${timers.length === 1 ? 'timer' : 'timers'}: ${timers.join(', ')}`;

  return h(
    'article',
    { class: `card ${tone}` },
    h('header', {}, h('h3', {}, name), h('span', { class: `status ${changeClass(status, before?.status)}` }, status)),
    h('dl', { class: 'facts' }, facts),
    log === null ? null : logBoxes(node, before),
    timers.length === 0 ? null : h('p', { class: 'timers' }, timerList),
    details.length === 0 ? null : h('ul', { class: 'more' }, listItems(details)),
  );
}

/** The style sheet has this many colours for terms: `t0`, `t1` and so on. */
const termColours = 6;

/** Draws a log as in the Raft paper: one box per entry, labelled and coloured by term. */
function logBoxes(node: NodeCard, before: NodeCard | null): HTMLElement {
  const entries = numberedLog(node);
  if (entries.length === 0) {
    return h('p', { class: 'empty' }, 'log: empty');
  }
  const boxes = entries.map(([index, entry]) => {
    const { term, label, committed, durable } = entry;
    const isNew = before?.log != null && !hasEntry(before, index, entry);
    const flags = { committed, unsynced: !durable, changed: isNew };
    const classes = Object.entries(flags).flatMap(([name, isSet]) => (isSet ? [name] : []));
    const commitNote = committed ? 'committed' : 'not committed';
    const syncNote = durable ? '' : ', not yet synced to disk';
    return h(
      'li',
      { class: ['box', `t${term % termColours}`, ...classes].join(' ') },
      h('span', { class: 'index', 'aria-hidden': 'true' }, String(index)),
      h('span', { class: 'term' }, srOnly(`entry ${index}: term `), String(term)),
      h('span', { class: 'label' }, srOnly(', '), label),
      srOnly(`, ${commitNote}${syncNote}`),
    );
  });
  return h('ol', { class: 'log' }, boxes);
}

function messageParts(
  messages: readonly InFlightMessage[],
  before: readonly InFlightMessage[] | null,
  lifelines: readonly string[],
): readonly HTMLElement[] {
  const total = messages.reduce((sum, { count }) => sum + count, 0);
  const title = h('h3', {}, `Messages in flight: ${total === 0 ? 'none' : total}`);
  if (total === 0) {
    return [title];
  }
  const elements = messages.map((message) => {
    const { from, to, label, count } = message;
    const isNew = before !== null && !before.some((old) => isSameMessage(old, message) && old.count >= count);
    return h(
      'li',
      { class: isNew ? 'changed' : null },
      h('span', { class: 'route' }, `${lifelines[from]} → ${lifelines[to]}`),
      h('span', {}, count === 1 ? label : `${label} × ${count}`),
    );
  });
  return [title, h('ul', { class: 'messages' }, elements)];
}

function isSameMessage(a: InFlightMessage, b: InFlightMessage): boolean {
  return a.from === b.from && a.to === b.to && a.label === b.label;
}

function drawDiagram(diagram: string | null): void {
  byId('diagram-panel').hidden = diagram === null;
  const container = byId('diagram');
  if (diagram === null) {
    container.replaceChildren();
    return;
  }
  const drawing = new DOMParser().parseFromString(diagram, 'image/svg+xml').documentElement;
  container.replaceChildren(namesAbove(drawing), document.importNode(drawing, true));
  container.scrollTop = container.scrollHeight;
}

/** Copies the top of a diagram, with the names of its lifelines, so that it can stay in view. */
function namesAbove(drawing: Element): HTMLElement {
  const copy = document.importNode(drawing, false);
  copy.setAttribute('height', String(headerHeight));
  copy.setAttribute('viewBox', `0 0 ${drawing.getAttribute('width')} ${headerHeight}`);
  copy.append(...[...drawing.querySelectorAll('.page, .head')].map((part) => document.importNode(part, true)));
  const names = h('div', { class: 'lifeline-names', 'aria-hidden': 'true' });
  names.append(copy);
  return names;
}
