// Draws the list of next actions in the explorer, the page on which a user steps through a model's
// states. An action's `lifeline` is the index of the node at which it happens.

import { plural } from '../../../base/format.ts';
import type { ActionSummary, StateResponse } from '../../../model/explorer/api.ts';
import type { DiagramStep } from '../../../model/model.ts';
import { byId } from '../dom.ts';
import { h } from './element.ts';

/**
 * The SVG path of a 16x16 icon for each kind of action. The order of the keys is also the order in
 * which the page lists a node's actions.
 */
const iconPaths: Readonly<Record<DiagramStep['kind'], string>> = {
  deliver: 'M2,4h12v8h-12z M2,4l6,5l6,-5',
  timeout: 'M8,2a6,6 0 1 0 0.01,0z M8,5v3l2,2',
  choice: 'M8,2l6,6l-6,6l-6,-6z',
  input: 'M3,13l1,-4l7,-7l3,3l-7,7z',
  crash: 'M9,1l-5,8h4l-1,6l5,-8h-4z',
  recover: 'M13,8a5,5 0 1 1 -2,-4 M12,1v3h-3',
  drop: 'M4,4l8,8 M12,4l-8,8',
};
const kinds = Object.keys(iconPaths);

function createIcon(kind: DiagramStep['kind']): SVGElement {
  const namespace = 'http://www.w3.org/2000/svg';
  const svg = document.createElementNS(namespace, 'svg');
  const attributes = { class: `sign ${kind}`, viewBox: '0 0 16 16', 'aria-hidden': 'true' };
  for (const [name, value] of Object.entries(attributes)) {
    svg.setAttribute(name, value);
  }
  const path = document.createElementNS(namespace, 'path');
  path.setAttribute('d', iconPaths[kind]);
  svg.append(path);
  return svg;
}

/**
 * Lists the possible next actions, grouped by node. The first nine are numbered for keyboard
 * shortcuts.
 */
export function drawActions(
  { actions, noopCount, path }: StateResponse,
  lifelines: readonly string[],
  onSelect: (action: ActionSummary) => void,
): void {
  // Actions that belong to no node come first. Within a node, actions without a kind come first.
  const nodeRank = ({ lifeline }: ActionSummary): number => lifeline ?? -1;
  const kindRank = ({ kind }: ActionSummary): number => (kind === null ? -1 : kinds.indexOf(kind));
  const sorted = actions.toSorted((a, b) => nodeRank(a) - nodeRank(b) || kindRank(a) - kindRank(b));
  const listItem = (action: ActionSummary): HTMLElement => {
    const button = actionButton(action, sorted.indexOf(action) + 1, () => onSelect(action));
    return h('li', {}, button);
  };

  const groups = Map.groupBy(sorted, ({ lifeline }) => lifeline);
  const elements = [...groups].map(([lifeline, group]) => {
    const node = lifeline === null ? null : (lifelines[lifeline] ?? '');
    const title = node === null ? null : h('h3', {}, node);
    const label = node === null ? 'actions' : `at ${node}`;
    return h('div', { role: 'group', 'aria-label': label }, title, h('ul', {}, group.map(listItem)));
  });
  byId('actions').replaceChildren(...elements);

  const isEnd = actions.length === 0 && path.length > 0;
  const sentences = [
    isEnd ? 'No actions are enabled.' : [],
    noopCount === 0 ? [] : `${plural(noopCount, 'more action')} would change nothing.`,
  ];
  byId('idle').textContent = sentences.flat().join(' ');
}

function actionButton(action: ActionSummary, number: number, click: () => void): HTMLButtonElement {
  const { shortDescription, kind, withinBoundary, cycleIndex, equivalents } = action;
  // Note if the action leads to a state beyond the model checker's search limits, to a state that
  // the user has already passed through, or to the same state as other actions.
  const notes = [
    withinBoundary ? [] : 'out of bounds',
    cycleIndex === null ? [] : `back to step ${cycleIndex}`,
    equivalents.length === 0 ? [] : `same result as: ${equivalents.join('; ')}`,
  ].flat();
  const key = number <= 9 ? String(number) : null;
  return h(
    'button',
    { type: 'button', class: withinBoundary ? null : 'outside', 'aria-keyshortcuts': key, click },
    h('kbd', { 'aria-hidden': 'true' }, key),
    kind === null ? null : createIcon(kind),
    h(
      'span',
      { class: 'words' },
      shortDescription,
      notes.map((note) => h('span', { class: 'mark' }, note)),
    ),
  );
}

export function actionButtons(): HTMLButtonElement[] {
  return [...byId('actions').querySelectorAll('button')];
}

/** Focuses the action with this index, or the nearest one. */
export function focusAction(index: number): void {
  const buttons = actionButtons();
  const nearestIndex = Math.min(Math.max(index, 0), buttons.length - 1);
  const target = buttons[nearestIndex] ?? byId('actions');
  target.focus();
}
