// Draws two panels of the model checker's explorer page: the progress of the search through all
// states, and the model's properties. The *current state* is the one that the user is viewing.

import { formatCount } from '../../../base/format.ts';
import type { PropertyDiscovery, PropertyStatus, SearchResponse, StateResponse } from '../../../model/explorer/api.ts';
import { byId, focusedIndex } from '../dom.ts';
import { h, srOnly } from './element.ts';
import { linkToPath } from './paths.ts';
import { propertyNote } from './property-note.ts';

export function drawSearch({ description, states, unique, depth, seconds }: SearchResponse): void {
  // Write the text only if it has changed, because screen readers announce every write.
  if (byId('search-status').textContent !== description) {
    byId('search-status').textContent = description;
  }
  const facts = Object.entries({ states, unique, depth, seconds: Math.round(seconds) });
  byId('search').replaceChildren(
    ...facts.map(([name, value]) => h('div', {}, h('dt', {}, name), h('dd', {}, formatCount(value)))),
  );
}

const titles = { always: 'Always', sometimes: 'Sometimes', eventually: 'Eventually, on every path' } as const;

/**
 * Shows whether each property holds in the current state, and what the search has found. `search`
 * is null until the first search result arrives.
 */
export function drawProperties({ properties, path }: StateResponse, search: SearchResponse | null): void {
  const elements = Object.entries(titles).flatMap(([expectation, title]) => {
    const items = properties.flatMap((property, index) => {
      if (property.expectation !== expectation) {
        return [];
      }
      return [propertyItem(property, path.length - 1, search?.properties[index] ?? null, search)];
    });
    return items.length === 0 ? [] : [h('h3', {}, title), h('ul', {}, items)];
  });

  const container = byId('properties');
  // Leave the page alone if the content is unchanged, so that readers do not lose their place or
  // focus.
  const updated = h('div', {}, elements);
  if (container.innerHTML === updated.innerHTML) {
    return;
  }
  const focused = focusedIndex(container.querySelectorAll('a'));
  container.replaceChildren(...elements);
  container.querySelectorAll('a')[focused]?.focus();
}

function propertyItem(
  property: PropertyStatus,
  step: number,
  result: PropertyDiscovery | null,
  search: SearchResponse | null,
): HTMLElement {
  const { name, expectation } = property;
  const path = result?.path ?? null;
  const isExample = expectation === 'sometimes';

  // A path that the search finds is good news for a `sometimes` property, and bad for the others.
  const isDecided = path !== null || search?.status === 'done';
  const isGood = isExample ? path !== null : path === null;
  const tone = isGood ? 'good' : 'bad';

  const note = propertyNote(property, step);
  const linkTarget = srOnly(` this ${isExample ? 'example of' : 'counterexample to'} ${name}`);
  const link = path && [' ', h('a', { href: linkToPath(path) }, 'show', linkTarget)];
  return h(
    'li',
    { class: isDecided ? tone : 'open' },
    h('strong', {}, name),
    ' ',
    h('span', { class: 'verdict' }, result?.description ?? 'not searched yet'),
    link,
    note && h('p', { class: `here ${note.tone}` }, note.text),
  );
}
