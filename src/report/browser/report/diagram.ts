// The sequence diagram of a run's report: decides which rows to show for the selected moment, and
// lets the user move the time cursor through them. diagram-drawing.ts draws the rows.
//
// A *view* is a list of rows: either the explanation of one anomaly, or the rows of the whole
// run, optionally with routine ones such as heartbeats. At most `pageSize` rows are drawn at a
// time. An explanation's `item` is its anomaly's id, such as `A1`, and its `cause` is the index of
// the row that caused the anomaly.

import { formatSeconds } from '../../../base/format.ts';
import type { DiagramRow } from '../../../system/explanation.ts';
import { type DiagramData, isRoutine, type ShownExplanation } from '../../explanation/diagram-data.ts';
import { collapseRepeats } from '../../explanation/repeats.ts';
import { type Html, html } from '../../html.ts';
import { byId, unpack } from '../dom.ts';
import { type Drawing, drawArrows, rowList } from './diagram-drawing.ts';
import { describeOmitted, describeSample, describeTraces, explanationSummary } from './diagram-notes.ts';
import { currentSelection, onSelect, type Selection, select, setUrlParameters, urlParameters } from './selection.ts';

/** The number of a run's rows that are drawn at once. */
const pageSize = 160;
/** Stands for the index of a row that does not exist, as with `findIndex`. */
const noRow = -1;

export async function enableDiagram(): Promise<void> {
  const data: DiagramData = JSON.parse(byId('diagram-data').textContent);
  const diagram = new Diagram(data, await unpack(data.packed));
  onSelect((selection) => diagram.show(selection));
}

/** Shows the explanation of the selected anomaly, or else the rows around the cursor. */
class Diagram {
  readonly #box = byId('diagram-steps');
  readonly #viewMenu = byId('diagram-view', HTMLSelectElement);
  readonly #routineCheckbox = byId('diagram-routine', HTMLInputElement);
  readonly #data: DiagramData;
  readonly #allRows: readonly DiagramRow[];
  readonly #importantRows: readonly DiagramRow[];
  readonly #resizes = new ResizeObserver(() => requestAnimationFrame(() => drawArrows(this.#box, this.#drawing)));
  #explanation: ShownExplanation | undefined;
  /** All rows of the current view. Drawing begins at the index `#pageStart`. */
  #rows: readonly DiagramRow[] = [];
  #pageStart = 0;
  #drawing: Drawing = { nodes: [], rows: [], down: [], cause: noRow };
  /**
   * The index of the row at the cursor. The cursor alone does not determine it, because rows can
   * share a time.
   */
  #currentIndex = noRow;

  constructor(data: DiagramData, rows: readonly DiagramRow[]) {
    this.#data = data;
    this.#allRows = rows;
    // The cluster starts up before time 0. Those rows count as routine too.
    const important = rows.filter((row) => !isRoutine(row) && row.timeNs >= 0);
    this.#importantRows = collapseRepeats(important, null);

    this.#box.addEventListener('click', (event) => this.#onClick(event));
    this.#box.addEventListener('keydown', (event) => this.#onKey(event));
    this.#viewMenu.addEventListener('change', () => this.#onViewChosen());
    this.#routineCheckbox.addEventListener('change', () => {
      setUrlParameters({ routine: Number(this.#routineCheckbox.checked) });
      this.show(currentSelection());
    });
  }

  #onClick({ target }: MouseEvent): void {
    // Opening the details of a row does not select it.
    if (!(target instanceof Element) || target.closest('details')) {
      return;
    }
    const item = target.closest('[data-row]');
    if (item !== null) {
      this.#selectRow(this.#pageStart + Number(item.getAttribute('data-row')));
    }
  }

  #onKey(event: KeyboardEvent): void {
    if (event.key !== 'ArrowUp' && event.key !== 'ArrowDown') {
      return;
    }
    event.preventDefault();
    this.#box.focus({ preventScroll: true });
    this.#selectRow(this.#currentIndex + (event.key === 'ArrowUp' ? -1 : 1));
  }

  /**
   * Moves the cursor when the user picks a view. For an explanation, it moves to the cause, or to
   * the last row if no cause is known. For the view of the whole run, it stays at the current
   * row.
   */
  #onViewChosen(): void {
    const chosen = this.#data.explanations.find(({ item }) => item === this.#viewMenu.value);
    // An unknown cause is -1, for which `at` returns the last row.
    const row = chosen === undefined ? this.#rows[this.#currentIndex] : chosen.rows.at(chosen.cause);
    select({ at: (row?.timeNs ?? 0) / 1e9, item: chosen?.item ?? null });
  }

  show(selection: Selection): void {
    // If the traces report elections, the important rows are enough to follow the run, so routine
    // rows are hidden by default.
    const routine = urlParameters().get('routine');
    this.#routineCheckbox.checked = routine === null ? !this.#data.hasElectionTraces : routine === '1';
    const explanation = this.#explanationFor(selection);
    const rows = explanation?.rows ?? (this.#routineCheckbox.checked ? this.#allRows : this.#importantRows);
    const isNewView = rows !== this.#rows;
    this.#explanation = explanation;
    this.#rows = rows;

    // Without a selected time, the whole run is shown from its start, and an explanation at its
    // cause.
    const defaultSeconds = explanation ? null : 0;
    const seconds = selection.at ?? selection.range?.[0] ?? defaultSeconds;

    // Stay on the current row if it has the cursor's time, because other rows may have that time
    // too.
    const cause = explanation?.cause ?? noRow;
    const currentRow = rows[this.#currentIndex];
    if (isNewView || currentRow === undefined || currentRow.timeNs / 1e9 !== seconds) {
      this.#currentIndex = rowAt(rows, seconds, cause);
    }

    const isDrawn = this.#currentIndex >= this.#pageStart && this.#currentIndex < this.#pageStart + pageSize;
    if (isNewView || !isDrawn) {
      this.#draw();
    }
    this.#highlightCurrent();
    this.#reveal(isNewView && cause !== noRow ? cause : this.#currentIndex);
    this.#showCaptions(seconds);
  }

  /** The explanation of the selected anomaly, or the first one while nothing is selected. */
  #explanationFor({ at, range, item }: Selection): ShownExplanation | undefined {
    const { explanations } = this.#data;
    const isEmpty = at === null && range === null && item === null;
    return isEmpty ? explanations[0] : explanations.find((explanation) => explanation.item === item);
  }

  #highlightCurrent(): void {
    for (const item of this.#box.querySelectorAll('[aria-current]')) {
      item.removeAttribute('aria-current');
    }
    this.#item(this.#currentIndex)?.setAttribute('aria-current', 'true');
  }

  #showCaptions(seconds: number | null): void {
    const explanation = this.#explanation;
    this.#viewMenu.value = explanation?.item ?? '';
    byId('diagram-detail').hidden = explanation !== undefined;
    byId('diagram-summary').innerHTML = (explanation ? explanationSummary(explanation) : this.#gapNote(seconds)).text;
    byId('diagram-note').textContent = [
      explanation ? describeOmitted(explanation) : describeSample(this.#data),
      describeTraces(this.#data),
      'Click a step, or use ↑ and ↓, to move the cursor.',
    ].join(' ');
  }

  /** Draws one page of rows around the current one. */
  #draw(): void {
    const all = this.#rows;
    const explanation = this.#explanation;
    this.#pageStart = Math.max(0, Math.min(this.#currentIndex - pageSize / 2, all.length - pageSize));
    const rows = all.slice(this.#pageStart, this.#pageStart + pageSize);
    const down = nodesDownAfter(all.slice(0, this.#pageStart));
    this.#drawing = { nodes: this.#data.nodes, rows, down, cause: explanation?.cause ?? noRow };

    const earlier = this.#pageButton(-1, 'Earlier steps');
    const later = this.#pageButton(pageSize, 'Later steps');
    this.#box.innerHTML = html`${earlier}${rowList(this.#drawing)}${later}`.text;
    drawArrows(this.#box, this.#drawing);

    // The arrows must follow when the text of the rows wraps differently.
    this.#resizes.disconnect();
    for (const list of this.#box.querySelectorAll('ol')) {
      this.#resizes.observe(list);
    }
  }

  /**
   * Returns a button that selects a row just before or after the drawn rows, or null if there is
   * no such row.
   */
  #pageButton(offset: number, label: string): Html | null {
    if (this.#rows[this.#pageStart + offset] === undefined) {
      return null;
    }
    return html`<button type="button" class="more" data-row="${offset}">${label}</button>`;
  }

  #item(index: number): HTMLElement | undefined {
    return this.#box.querySelectorAll('li')[index - this.#pageStart];
  }

  /**
   * Scrolls the diagram to a row that is out of sight. `scrollIntoView` would scroll the page too.
   */
  #reveal(index: number): void {
    const item = this.#item(index)?.getBoundingClientRect();
    const { top, bottom, height } = this.#box.getBoundingClientRect();
    const namesHeight = this.#box.querySelector('.names')?.clientHeight ?? 0;
    if (item === undefined || (item.top >= top + namesHeight && item.bottom <= bottom)) {
      return;
    }

    // Align the top of the box with the top of a row, so that no row is cut in half. Near the end
    // of the list, this needs padding below the last row.
    const viewHeight = height - namesHeight;
    const items = [...this.#box.querySelectorAll('li')].map((each) => each.getBoundingClientRect());
    const listBottom = items.at(-1)?.bottom ?? item.bottom;
    const centredTop = item.top - (viewHeight - item.height) / 2;
    const wantedTop = Math.min(centredTop, listBottom - viewHeight, item.top);
    const topItem = items.find((each) => each.top >= wantedTop) ?? item;
    const padding = `${Math.max(0, topItem.top + viewHeight - listBottom)}px`;
    this.#box.querySelector<HTMLElement>('.steps')?.style.setProperty('padding-bottom', padding);
    this.#box.scrollTop += topItem.top - top - this.#box.clientTop - namesHeight;
  }

  #selectRow(index: number): void {
    const row = this.#rows[index];
    if (row === undefined) {
      return;
    }
    this.#currentIndex = index;
    const item = this.#explanation?.item ?? (row.operation === undefined ? null : `op${row.operation}`);
    select({ at: row.timeNs / 1e9, item });
  }

  /**
   * Warns if the rows at the cursor are incomplete, so that the user does not conclude that
   * nothing happened.
   */
  #gapNote(seconds: number | null): Html {
    if (this.#rows.length === 0) {
      return html`<p class="note">There are no steps to show.</p>`;
    }
    if (seconds === null) {
      return html``;
    }

    // To limit its size, the report embeds only the rows within `radiusNs` of a crash, an anomaly,
    // or a fault's start or end (`momentsNs`). A null radius means that no row was left out.
    const { momentsNs, radiusNs } = this.#data;
    const isCovered = (radius: number | null): boolean =>
      radius === null || momentsNs.some((timeNs) => Math.abs(timeNs - seconds * 1e9) < radius);
    if (isCovered(radiusNs.important) && (!this.#routineCheckbox.checked || isCovered(radiusNs.routine))) {
      return html``;
    }
    const missing = isCovered(radiusNs.important) ? 'Routine steps' : 'Steps';
    return html`<p class="note">${missing} at ${formatSeconds(seconds)} are not in this page. The nearest ones are shown.</p>`;
  }
}

/**
 * Returns the index of the row nearest to the cursor. A tie goes to the cause, or else to the most
 * important row. Without a cursor, returns the cause, or else the last row.
 */
function rowAt(rows: readonly DiagramRow[], seconds: number | null, cause: number): number {
  if (seconds === null) {
    return cause === noRow ? rows.length - 1 : cause;
  }
  const distance = (row: DiagramRow): number => Math.abs(row.timeNs / 1e9 - seconds);
  // Times in links are rounded to milliseconds.
  if (rows[cause] !== undefined && Math.abs(rows[cause].timeNs - seconds * 1e9) < 1e6) {
    return cause;
  }

  let best = 0;
  for (const [index, row] of rows.entries()) {
    const other = rows[best]!;
    const isTie = distance(row) === distance(other);
    if (isTie ? row.priority < other.priority : distance(row) < distance(other)) {
      best = index;
    }
  }
  return best;
}

function nodesDownAfter(rows: readonly DiagramRow[]): string[] {
  const down = new Set<string>();
  for (const { kind, nodes } of rows) {
    if (kind === 'crash') {
      for (const node of nodes) {
        down.add(node);
      }
    }
    if (kind === 'start') {
      for (const node of nodes) {
        down.delete(node);
      }
    }
  }
  return [...down];
}
