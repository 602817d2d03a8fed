import { type Content, type Html, html } from '../../report/html.ts';
import type { PanelData, Row } from '../../report/rows/row.ts';

/**
 * The number of rows in the document. Scrolling near either end of them moves this window by a
 * third.
 */
const windowRows = 90;
/** The distance from an end of the rendered rows at which the window moves. */
const edgePx = 150;
const maxLabels = 3;

/**
 * A table of any number of rows, of which only a window is rendered. Rows differ in height, since
 * long lines wrap.
 */
export class RowList {
  readonly #box: HTMLElement;
  readonly #body: HTMLTableSectionElement;
  readonly #columns: readonly string[];
  readonly #faults: PanelData['faults'];
  #rows: readonly Row[] = [];
  /** The position in `#rows` of the first rendered row. */
  #first = 0;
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
      // Rendering again would drop text that the reader has just selected for copying.
      if (clicked !== null && getSelection()?.isCollapsed) {
        choose(this.#first + clicked.sectionRowIndex);
      }
    });

    box.addEventListener('keydown', (event) => {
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
    const target = rows[cursor ?? -1];
    const top = target === undefined ? null : this.#topOf(this.#rows.indexOf(target));
    const isInView = top !== null && top >= this.#body.offsetTop && top < this.#box.clientHeight - 20;
    this.#rows = rows;
    this.#cursor = cursor;
    this.#render((cursor ?? 0) - windowRows / 2, cursor ?? 0, isInView ? top : null);
  }

  /** Moves the window if the reader has scrolled near one of its ends, without a visible jump. */
  #slide(): void {
    const { scrollTop, scrollHeight, clientHeight } = this.#box;
    const step = windowRows / 3;
    const isNearEnd = scrollHeight - scrollTop - clientHeight < edgePx && this.#first + windowRows < this.#rows.length;
    const isNearStart = scrollTop < edgePx && this.#first > 0;
    if (!isNearEnd && !isNearStart) {
      return;
    }
    const anchor = this.#first + windowRows / 2;
    this.#render(this.#first + (isNearEnd ? step : -step), anchor, this.#topOf(anchor));
  }

  /** Returns how far a row is below the top of the box. Null if it is not rendered. */
  #topOf(position: number): number | null {
    const element = this.#body.rows[position - this.#first];
    return element === undefined ? null : element.offsetTop - this.#box.scrollTop;
  }

  /**
   * Renders the window that begins at `first`, and scrolls only the box, so that the row at
   * `anchor` is `top` pixels, or else a third, down the box.
   */
  #render(first: number, anchor: number, top: number | null): void {
    this.#first = Math.max(0, Math.min(first, this.#rows.length - windowRows));
    const rows = this.#rows.slice(this.#first, this.#first + windowRows);
    this.#body.innerHTML = html`${rows.map((row, at) => this.#row(row, this.#first + at === this.#cursor))}`.text;
    this.#box.scrollTop += (this.#topOf(anchor) ?? 0) - (top ?? this.#box.clientHeight / 3);
  }

  #row(row: Row, isCursor: boolean): Html {
    const { time, note, cells } = row;
    const cell = (column: string): Html => html`<td class="is-${column}">${this.#cell(row, column)}</td>`;
    const timePrefix = time !== null && `${formatTime(time)} · `;
    const content =
      note === undefined
        ? this.#columns.map(cell)
        : html`<td colspan="${this.#columns.length}">${timePrefix}${cells['text'] ?? ''}</td>`;
    const kind = note ?? (cells['anomaly']?.length ? 'cited' : 'plain');
    return html`<tr class="is-${kind}" aria-current="${String(isCursor)}">${content}</tr>`;
  }

  #cell({ time, end, cells }: Row, column: string): Content {
    const value = cells[column] ?? '';
    if (column === 'time') {
      return time === null ? 'unknown' : formatTime(time);
    }
    if (column === 'outcome') {
      return html`<span class="type ${value}">${value}</span>`;
    }
    if (column === 'text') {
      return html`<div>${value}${!!cells['error'] && html` <em>${cells['error']}</em>`}</div>`;
    }
    if (column !== 'faults' || time === null) {
      return typeof value === 'string' ? value : abbreviate(value);
    }
    const active = this.#faults.filter(({ from, to }) => from <= (end ?? time) && time <= (to ?? time));
    return abbreviate(active.map(({ id }) => id));
  }
}

function formatTime(seconds: number): string {
  return `${seconds.toFixed(3)} s`;
}

function abbreviate(labels: readonly string[]): string {
  const rest = labels.length - maxLabels;
  return `${labels.slice(0, maxLabels).join(' ')}${rest > 0 ? ` +${rest}` : ''}`;
}
