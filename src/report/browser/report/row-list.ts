import { type Content, type Html, html } from '../../html.ts';
import type { PanelData, Row } from '../../rows/row.ts';
import { formatRowTime } from '../time-format.ts';

/**
 * The number of rows that are rendered at a time. When the user scrolls near either end of that
 * range, it moves by a third of its length.
 */
const renderedRows = 90;
/** The distance from an end of the rendered rows at which their range moves. */
const edgePx = 150;
/** A row at the bottom of the box is in view if more than this much of it shows. */
const minVisiblePx = 20;
/** A cell lists at most this many faults or anomalies, followed by a count such as `+2`. */
const maxLabels = 3;

/**
 * A table of any number of rows, of which only a range is rendered. Rows differ in height, since
 * long lines wrap.
 */
export class RowList {
  /** The scrollable element that contains the table. */
  readonly #box: HTMLElement;
  readonly #body: HTMLTableSectionElement;
  readonly #columns: readonly string[];
  readonly #faults: PanelData['faults'];
  #rows: readonly Row[] = [];
  /** The position in `#rows` of the first rendered row. */
  #first = 0;
  /** The position in `#rows` of the highlighted row, if any. */
  #cursor: number | null = null;

  constructor(section: HTMLElement, faults: PanelData['faults'], onChoose: (row: Row) => void) {
    const box = section.querySelector<HTMLElement>('.list');
    const body = section.querySelector('tbody');
    if (box === null || body === null) {
      throw new Error(`the panel ${section.id} has no list`);
    }
    this.#box = box;
    this.#body = body;
    this.#columns = [...box.querySelectorAll('th')].map(({ dataset }) => dataset['column'] ?? '');
    this.#faults = faults;

    const choose = (position: number): void => {
      const row = this.#rows[position];
      if (row !== undefined) {
        onChoose(row);
      }
    };
    box.addEventListener('scroll', () => this.#slide());
    body.addEventListener('click', ({ target }) => {
      const clicked = target instanceof Element ? target.closest('tr') : null;
      // Ignore a click that selects text. Choosing a row renders the table again, which would clear
      // the selection before the user can copy it.
      if (clicked !== null && getSelection()?.isCollapsed) {
        choose(this.#first + clicked.sectionRowIndex);
      }
    });

    box.addEventListener('keydown', (event) => {
      // Without a cursor, the down arrow chooses the first rendered row.
      const cursor = this.#cursor ?? this.#first - 1;
      const position = { ArrowDown: cursor + 1, ArrowUp: cursor - 1, Home: 0, End: this.#rows.length - 1 }[event.key];
      if (position === undefined) {
        return;
      }
      event.preventDefault();
      choose(position);
    });
  }

  /**
   * Shows `rows`, with the one at `cursor` highlighted and in view. If it is in view already, it
   * stays where it is.
   */
  show(rows: readonly Row[], cursor: number | null): void {
    const cursorRow = cursor === null ? undefined : rows[cursor];
    const oldTop = cursorRow === undefined ? null : this.#topOf(this.#rows.indexOf(cursorRow));
    const isInView =
      oldTop !== null && oldTop >= this.#body.offsetTop && oldTop < this.#box.clientHeight - minVisiblePx;
    this.#rows = rows;
    this.#cursor = cursor;

    const anchor = cursor ?? 0;
    this.#renderFrom(anchor - renderedRows / 2);
    this.#scrollTo(anchor, isInView ? oldTop : null);
  }

  /**
   * Moves the rendered range if the reader has scrolled near one of its ends, without a visible
   * jump.
   */
  #slide(): void {
    const { scrollTop, scrollHeight, clientHeight } = this.#box;
    const step = renderedRows / 3;
    const isNearEnd =
      scrollHeight - scrollTop - clientHeight < edgePx && this.#first + renderedRows < this.#rows.length;
    const isNearStart = scrollTop < edgePx && this.#first > 0;
    if (!isNearEnd && !isNearStart) {
      return;
    }
    const anchor = this.#first + renderedRows / 2;
    const anchorTop = this.#topOf(anchor);
    this.#renderFrom(this.#first + (isNearEnd ? step : -step));
    this.#scrollTo(anchor, anchorTop);
  }

  /** Returns how far a row is below the top of the box. Null if it is not rendered. */
  #topOf(position: number): number | null {
    const element = this.#body.rows[position - this.#first];
    return element === undefined ? null : element.offsetTop - this.#box.scrollTop;
  }

  #renderFrom(first: number): void {
    this.#first = Math.max(0, Math.min(first, this.#rows.length - renderedRows));
    const rows = this.#rows.slice(this.#first, this.#first + renderedRows);
    const rendered = rows.map((row, offset) => this.#row(row, this.#first + offset));
    this.#body.innerHTML = html`${rendered}`.text;
  }

  /**
   * Scrolls the list, but not the page, until a row is `top` pixels below the top of the box. If
   * `top` is null, the row ends up a third of the way down.
   */
  #scrollTo(position: number, top: number | null): void {
    const currentTop = this.#topOf(position) ?? 0;
    const wantedTop = top ?? this.#box.clientHeight / 3;
    this.#box.scrollTop += currentTop - wantedTop;
  }

  /**
   * Renders a row. A row with a `note`, such as the start of a fault, is one cell across all
   * columns. A row that an anomaly refers to gets the class `is-cited`.
   */
  #row(row: Row, position: number): Html {
    const isCursor = position === this.#cursor;
    const { time, note, cells } = row;
    const cell = (column: string): Html => html`<td class="is-${column}">${this.#cell(row, column)}</td>`;
    const timePrefix = time !== null ? `${formatRowTime(time)} · ` : null;
    const content =
      note === undefined
        ? this.#columns.map(cell)
        : html`<td colspan="${this.#columns.length}">${timePrefix}${cells['text'] ?? ''}</td>`;
    const kind = note ?? (cells['anomaly']?.length ? 'cited' : 'plain');
    return html`<tr class="is-${kind}" aria-current="${String(isCursor)}">${content}</tr>`;
  }

  #cell({ time, end, cells }: Row, column: string): Content {
    const value = cells[column] ?? '';
    if (column === 'time' && value === '') {
      return time === null ? 'unknown' : formatRowTime(time);
    }
    if (column === 'outcome') {
      return html`<span class="type ${value}">${value}</span>`;
    }
    if (column === 'text') {
      const error = cells['error'] ? html` <em>${cells['error']}</em>` : null;
      return html`<div>${value}${error}</div>`;
    }
    if (column !== 'faults' || time === null) {
      return typeof value === 'string' ? value : abbreviate(value);
    }
    // List the faults that overlap the row. A row without an end is an instant, whereas a fault
    // without an end was never healed.
    const active = this.#faults.filter(({ from, to }) => from <= (end ?? time) && time <= (to ?? time));
    return abbreviate(active.map(({ id }) => id));
  }
}

function abbreviate(labels: readonly string[]): string {
  const rest = labels.length - maxLabels;
  return `${labels.slice(0, maxLabels).join(' ')}${rest > 0 ? ` +${rest}` : ''}`;
}
