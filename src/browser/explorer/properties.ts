import { formatCount } from '../../base/figures.ts';
import type { PlaceAnswer, PropertyFound, PropertyHere, SearchAnswer } from '../../model/explorer/api.ts';
import { byId, placeOfFocus } from '../dom.ts';
import { make, unseen } from './make.ts';
import { linkToPath } from './paths.ts';
import { wordsHere } from './words.ts';

export function drawSearch({ words, states, unique, depth, seconds }: SearchAnswer): void {
  // Write the text only if it has changed, because screen readers announce every write.
  if (byId('search-words').textContent !== words) byId('search-words').textContent = words;
  const facts = Object.entries({ states, unique, depth, seconds: Math.round(seconds) });
  byId('search').replaceChildren(
    ...facts.map(([name, value]) => make('div', {}, make('dt', {}, name), make('dd', {}, formatCount(value)))),
  );
}

const titles = { always: 'Always', sometimes: 'Sometimes', eventually: 'Eventually, on every path' } as const;

/** Shows whether each property holds in the current state, and what the search has found. `search` is null until the first search result arrives. */
export function drawProperties({ properties, path }: PlaceAnswer, search: SearchAnswer | null): void {
  const drawn = Object.entries(titles).flatMap(([expectation, title]) => {
    const items = properties.flatMap((property, at) => {
      if (property.expectation !== expectation) return [];
      return [propertyItem(property, path.length - 1, search?.properties[at] ?? null, search?.status === 'done')];
    });
    return items.length === 0 ? [] : [make('h3', {}, title), make('ul', {}, items)];
  });
  const place = byId('properties');
  // Leave the page alone if the content is unchanged, so that readers do not lose their place or focus.
  const now = make('div', {}, drawn);
  if (place.innerHTML === now.innerHTML) return;
  const focused = placeOfFocus(place.querySelectorAll('a'));
  place.replaceChildren(...drawn);
  place.querySelectorAll('a')[focused]?.focus();
}

function propertyItem(
  property: PropertyHere,
  step: number,
  found: PropertyFound | null,
  isSearched: boolean,
): HTMLElement {
  const { name, expectation } = property;
  const path = found?.path ?? null;
  const isExample = expectation === 'sometimes';
  const isGood = (path !== null) === isExample;
  const here = wordsHere(property, step);
  const link = path && [
    ' ',
    make(
      'a',
      { href: linkToPath(path) },
      'show',
      unseen(` this ${isExample ? 'example of' : 'counterexample to'} ${name}`),
    ),
  ];
  return make(
    'li',
    { class: path === null && !isSearched ? 'open' : isGood ? 'good' : 'bad' },
    make('strong', {}, name),
    ' ',
    make('span', { class: 'verdict' }, found?.words ?? 'not searched yet'),
    link,
    here && make('p', { class: `here ${here.tone}` }, here.words),
  );
}
