// Filters the rows of the Operations and Logs panels. The filters are kept in the URL's fragment,
// as in `operations.node=n2`: a control writes its value there, and the panel is drawn from there.

import { formatCount, plural } from '../../../base/format.ts';
import { fromColumns, type PackedPanel, type RowView, type UnpackedPanel } from '../../rows/columns.ts';
import type { PanelData, Row } from '../../rows/row.ts';
import { unpack } from '../dom.ts';
import { formatRowTime } from '../time-format.ts';
import { RowList } from './row-list.ts';
import { currentSelection, onSelect, type Selection, select, setUrlParameters, urlParameters } from './selection.ts';

/** Makes the Operations and Logs panels interactive. Each has its data in a `<script>` element. */
export function enableRows(): void {
  for (const script of document.querySelectorAll('.rows > script')) {
    const section = script.parentElement;
    if (section !== null) {
      void unpack<PackedPanel>(JSON.parse(script.textContent)).then(({ columns, ...data }) =>
        enablePanel(section, { ...data, rows: fromColumns(columns) }),
      );
    }
  }
}

function enablePanel(section: HTMLElement, data: UnpackedPanel): void {
  const form = find(section, 'form');
  const output = find(section, 'output');
  const showAll = find(section, 'button');
  const controls = [...form.querySelectorAll<HTMLInputElement | HTMLSelectElement>('input, select')];

  // The operations or log lines. The other rows are notes, which mark the start or end of a fault,
  // or a `gap` where the page leaves rows out.
  const entries = data.rows.filter(({ note }) => note === undefined);
  removeUnusedColumns(section, data, entries);
  for (const choice of form.querySelectorAll('select')) {
    addChoices(choice, entries);
  }
  const list = new RowList(section, data.faults, ({ time, items }) => select({ at: time, item: items[0] ?? null }));
  const parameter = ({ name }: { readonly name: string }): string => `${section.id}.${name}`;

  const clearFilters = () =>
    setUrlParameters(Object.fromEntries(controls.map((control) => [parameter(control), null])));
  let shownItem = currentSelection().item;

  const update = (): void => {
    const selection = currentSelection();
    const { range } = selection;
    const tests: ((row: RowView) => boolean)[] = [];
    for (const control of controls) {
      const value = urlParameters().get(parameter(control)) ?? '';
      control.value = value;
      if (value.trim() !== '') {
        tests.push(testFor(control.name, value.trim()));
      }
    }
    const rows = data.rows.filter((row) => isInRange(row, range) && tests.every((test) => test(row)));
    const isSelected = ({ items }: Row): boolean => items.includes(selection.item ?? '');
    const isHidden = tests.length > 0 && !rows.some(isSelected) && entries.some(isSelected);
    const isNewItem = selection.item !== shownItem;
    shownItem = selection.item;
    // A link must show its row. If the user has filtered it out since, no other stands in.
    if (isHidden && isNewItem) {
      clearFilters();
      update();
      return;
    }

    const count = rows.filter(({ note }) => note === undefined).length;
    const isRestricted = range !== null || tests.length > 0;
    const share = isRestricted ? `${formatCount(count)} of ` : '';
    const period = range === null ? '' : `, from ${formatRowTime(range[0])} to ${formatRowTime(range[1])}`;
    const scope = data.rows.some(({ note }) => note === 'gap') ? ' in this page' : '';
    output.textContent = `${share}${plural(entries.length, data.noun)}${scope}${period}`;
    showAll.hidden = !isRestricted;
    list.show(rows, isHidden ? null : cursorPosition(rows, selection));
  };

  form.addEventListener('submit', (event) => event.preventDefault());
  form.addEventListener('input', () => {
    setUrlParameters(Object.fromEntries(controls.map((control) => [parameter(control), control.value])));
    update();
  });
  showAll.addEventListener('click', () => {
    clearFilters();
    select({ range: null });
  });
  onSelect(update);
}

function find<Tag extends keyof HTMLElementTagNameMap>(section: HTMLElement, tag: Tag): HTMLElementTagNameMap[Tag] {
  const element = section.querySelector(tag);
  if (element === null) {
    throw new Error(`the panel ${section.id} has no ${tag}`);
  }
  return element;
}

/**
 * Removes the columns and filters for which this run has no values, such as the key in a workload
 * without keys.
 */
function removeUnusedColumns(section: HTMLElement, { faults }: PanelData, entries: readonly RowView[]): void {
  for (const element of section.querySelectorAll<HTMLElement>('[data-column]')) {
    const { column = '' } = element.dataset;
    if (!isColumnUsed(column, faults, entries)) {
      element.remove();
    }
  }
}

function isColumnUsed(column: string, faults: PanelData['faults'], entries: readonly RowView[]): boolean {
  switch (column) {
    case 'text':
      return true;
    case 'faults':
      return faults.length > 0;
    case 'time':
      return entries.some((row) => row.time !== null || row.cell('time') !== '');
    default:
      return entries.some((row) => row.cell(column) !== '');
  }
}

function addChoices(choice: HTMLSelectElement, entries: readonly RowView[]): void {
  const values = new Set<string>();
  for (const row of entries) {
    const cell = row.cell(choice.name);
    if (typeof cell === 'string') {
      values.add(cell);
    } else {
      for (const value of cell) {
        values.add(value);
      }
    }
  }
  values.delete('');
  const sorted = [...values].sort(new Intl.Collator('en', { numeric: true }).compare);
  for (const value of sorted) {
    choice.add(new Option(value, value));
  }
}

/**
 * Returns the predicate for a filter. A column's filter matches the exact value. The search box
 * matches rows that contain all of its words, ignoring case.
 */
function testFor(name: string, value: string): (row: RowView) => boolean {
  if (name !== 'search') {
    return (row) => {
      // A cell holds one value, or a list of them.
      const cell = row.cell(name);
      return typeof cell === 'object' ? cell.includes(value) : cell === value;
    };
  }
  const words = value.toLowerCase().split(/\s+/);
  return ({ cells, note }) => {
    const text = Object.values(cells).join(' ').toLowerCase();
    return note === undefined && words.every((word) => text.includes(word));
  };
}

/** An operation is in every range that it overlaps. A row without a time is in every range. */
function isInRange({ time, end }: Row, range: Selection['range']): boolean {
  return range === null || time === null || (time <= range[1] && (end ?? time) >= range[0]);
}

/** Times in links are rounded to milliseconds. */
const toleranceS = 0.001;

/**
 * Returns the index of the selected row, or else of the last row that began by the time of the
 * cursor. Null if there is no cursor.
 */
function cursorPosition(rows: readonly RowView[], { at, item }: Selection): number | null {
  const around = at === null ? null : ([at - toleranceS, at + toleranceS] as const);
  const isItem = (row: RowView): boolean =>
    item !== null && (row.items.includes(item) || row.cell('anomaly').includes(item));
  // Of the operations that an anomaly cites, the one that ends at the cursor has gone wrong.
  const candidates = rows.filter((row) => isInRange(row, around) && isItem(row));
  const distance = ({ time, end }: Row): number => Math.abs((end ?? time ?? 0) - (at ?? 0));
  const [selected] = at === null ? candidates : candidates.sort((a, b) => distance(a) - distance(b));
  if (selected !== undefined) {
    return rows.indexOf(selected);
  }
  if (at === null) {
    return null;
  }
  const last = rows.findLastIndex(({ time }) => time !== null && time <= at);
  return last < 0 ? null : last;
}
