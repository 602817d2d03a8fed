import { plural } from '../../base/format.ts';
import { byId } from '../dom.ts';
import { show, watchServer } from '../watch.ts';
import { matchesWords } from './words.ts';

const table = byId('runs', HTMLTableSectionElement);
const verdict = byId('verdict', HTMLSelectElement);
const text = byId('text', HTMLInputElement);
const marked = byId('marked');
/** The runs that the user has selected in the table, at most two. */
let chosen: readonly string[] = [];

function filter(): void {
  const rows = [...table.rows];
  for (const row of rows) {
    const isWanted = verdict.value === '' || verdict.value === row.dataset['verdict'];
    row.hidden = !isWanted || !matchesWords(row.textContent, text.value);
  }
  const count = rows.filter((row) => !row.hidden).length;
  byId('count').textContent = count === rows.length ? plural(count, 'run') : `${count} of ${plural(rows.length, 'run')}`;
}

/** Stores the filters in the page URL so that links and the back button preserve them. */
function keepFilters(): void {
  const filters = Object.entries({ verdict: verdict.value, text: text.value }).filter(([, value]) => value !== '');
  history.replaceState(null, '', `#${new URLSearchParams(filters)}`);
}

function restoreFilters(): void {
  const filters = new URLSearchParams(location.hash.slice(1));
  verdict.value = filters.get('verdict') ?? '';
  text.value = filters.get('text') ?? '';
}

function showMarked(): void {
  for (const box of table.querySelectorAll('input')) box.checked = chosen.includes(box.value);
  marked.hidden = chosen.length === 0;
  const isPair = chosen.length === 2;
  byId('marked-words').textContent = isPair
    ? 'Two runs are marked for comparison.'
    : 'One run is marked. Mark another to compare them.';
  const link = byId('compare', HTMLAnchorElement);
  link.hidden = !isPair;
  link.href = `/compare?${new URLSearchParams(chosen.map((run) => ['run', run]))}`;
}

for (const field of [verdict, text]) {
  field.addEventListener('input', () => {
    filter();
    keepFilters();
  });
}
table.addEventListener('change', ({ target }) => {
  if (!(target instanceof HTMLInputElement)) return;
  const { value, checked } = target;
  chosen = checked ? [...chosen.slice(-1), value] : chosen.filter((run) => run !== value);
  showMarked();
});
byId('unmark').addEventListener('click', () => {
  chosen = [];
  showMarked();
});
restoreFilters();
filter();
showMarked();
watchServer((html) => {
  show(table, html);
  filter();
  showMarked();
});
