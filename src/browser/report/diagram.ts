// The sequence diagram of a run's report: decides which steps to show for the selected moment, and
// lets the user move the time cursor through them. A *step* is one row, such as a message or a
// crash. diagram-drawing.ts draws the rows. The whole page shares one *selection*: the cursor's
// time (`at`), a time `range`, and the id of an anomaly or operation (`item`).
//
// A *view* is a list of steps: either the explanation of one anomaly, or the steps of the whole
// run, optionally with routine ones such as heartbeats. At most `pageSize` steps are drawn at a
// time. An explanation's `item` is its anomaly's id, such as `A1`, and its `cause` is the index of
// the step that caused the anomaly.

import { formatSeconds } from '../../base/format.ts';
import { type DiagramData, isRoutine, type ShownExplanation } from '../../report/explanation/diagram-data.ts';
import { collapseRepeats } from '../../report/explanation/repeats.ts';
import { type Html, html } from '../../report/html.ts';
import type { ExplanationStep } from '../../system/explanation.ts';
import { byId, unpack } from '../dom.ts';
import { type Drawing, drawArrows, stepRows } from './diagram-drawing.ts';
import { describeOmitted, describeSample, describeTraces, explanationSummary } from './diagram-notes.ts';
import { currentSelection, onSelect, type Selection, select, setUrlParameters, urlParameters } from './selection.ts';

/** The number of a run's steps that are drawn at once. */
const pageSize = 160;
/** Stands for the index of a step that does not exist, as with `findIndex`. */
const noStep = -1;

export async function enableDiagram(): Promise<void> {
  const data: DiagramData = JSON.parse(byId('diagram-data').textContent);
  const diagram = new Diagram(data, await unpack(data.packed));
  onSelect((selection) => diagram.show(selection));
}

/** Shows the explanation of the selected anomaly, or else the steps around the cursor. */
class Diagram {
  readonly #box = byId('diagram-steps');
  readonly #viewMenu = byId('diagram-view', HTMLSelectElement);
  readonly #routineCheckbox = byId('diagram-routine', HTMLInputElement);
  readonly #data: DiagramData;
  readonly #allSteps: readonly ExplanationStep[];
  readonly #importantSteps: readonly ExplanationStep[];
  readonly #resizes = new ResizeObserver(() => requestAnimationFrame(() => drawArrows(this.#box, this.#drawing)));
  #explanation: ShownExplanation | undefined;
  /** All steps of the current view. Drawing begins at the index `#pageStart`. */
  #steps: readonly ExplanationStep[] = [];
  #pageStart = 0;
  #drawing: Drawing = { nodes: [], steps: [], down: [], cause: noStep };
  /**
   * The index of the step at the cursor. The cursor alone does not determine it, because steps can
   * share a time.
   */
  #currentIndex = noStep;

  constructor(data: DiagramData, steps: readonly ExplanationStep[]) {
    this.#data = data;
    this.#allSteps = steps;
    // The cluster starts up before time 0. Those steps count as routine too.
    const important = steps.filter((step) => !isRoutine(step) && step.timeNs >= 0);
    this.#importantSteps = collapseRepeats(important, null);

    this.#box.addEventListener('click', (event) => this.#onClick(event));
    this.#box.addEventListener('keydown', (event) => this.#onKey(event));
    this.#viewMenu.addEventListener('change', () => this.#onViewChosen());
    this.#routineCheckbox.addEventListener('change', () => {
      setUrlParameters({ routine: Number(this.#routineCheckbox.checked) });
      this.show(currentSelection());
    });
  }

  #onClick({ target }: MouseEvent): void {
    // Opening the details of a step does not select it.
    if (!(target instanceof Element) || target.closest('details')) {
      return;
    }
    const row = target.closest('[data-row]');
    if (row !== null) {
      this.#selectStep(this.#pageStart + Number(row.getAttribute('data-row')));
    }
  }

  #onKey(event: KeyboardEvent): void {
    if (event.key !== 'ArrowUp' && event.key !== 'ArrowDown') {
      return;
    }
    event.preventDefault();
    this.#box.focus({ preventScroll: true });
    this.#selectStep(this.#currentIndex + (event.key === 'ArrowUp' ? -1 : 1));
  }

  /**
   * Moves the cursor when the user picks a view. For an explanation, it moves to the cause, or to
   * the last step if no cause is known. For the view of the whole run, it stays at the current
   * step.
   */
  #onViewChosen(): void {
    const chosen = this.#data.explanations.find(({ item }) => item === this.#viewMenu.value);
    // An unknown cause is -1, for which `at` returns the last step.
    const step = chosen === undefined ? this.#steps[this.#currentIndex] : chosen.steps.at(chosen.cause);
    select({ at: (step?.timeNs ?? 0) / 1e9, item: chosen?.item ?? null });
  }

  show(selection: Selection): void {
    // If the traces report elections, the important steps are enough to follow the run, so routine
    // steps are hidden by default.
    const routine = urlParameters().get('routine');
    this.#routineCheckbox.checked = routine === null ? !this.#data.hasElectionTraces : routine === '1';
    const explanation = this.#explanationFor(selection);
    const steps = explanation?.steps ?? (this.#routineCheckbox.checked ? this.#allSteps : this.#importantSteps);
    const isNewView = steps !== this.#steps;
    this.#explanation = explanation;
    this.#steps = steps;

    // Without a selected time, the whole run is shown from its start, and an explanation at its
    // cause.
    const defaultSeconds = explanation ? null : 0;
    const seconds = selection.at ?? selection.range?.[0] ?? defaultSeconds;

    // Stay on the current step if it has the cursor's time, because other steps may have that time
    // too.
    const cause = explanation?.cause ?? noStep;
    const currentStep = steps[this.#currentIndex];
    if (isNewView || currentStep === undefined || currentStep.timeNs / 1e9 !== seconds) {
      this.#currentIndex = stepAt(steps, seconds, cause);
    }

    const isDrawn = this.#currentIndex >= this.#pageStart && this.#currentIndex < this.#pageStart + pageSize;
    if (isNewView || !isDrawn) {
      this.#draw();
    }
    this.#highlightCurrent();
    this.#reveal(isNewView && cause !== noStep ? cause : this.#currentIndex);
    this.#showCaptions(seconds);
  }

  /** The explanation of the selected anomaly, or the first one while nothing is selected. */
  #explanationFor({ at, range, item }: Selection): ShownExplanation | undefined {
    const { explanations } = this.#data;
    const isEmpty = at === null && range === null && item === null;
    return isEmpty ? explanations[0] : explanations.find((explanation) => explanation.item === item);
  }

  #highlightCurrent(): void {
    for (const row of this.#box.querySelectorAll('[aria-current]')) {
      row.removeAttribute('aria-current');
    }
    this.#row(this.#currentIndex)?.setAttribute('aria-current', 'true');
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

  /** Draws one page of steps around the current one. */
  #draw(): void {
    const all = this.#steps;
    const explanation = this.#explanation;
    this.#pageStart = Math.max(0, Math.min(this.#currentIndex - pageSize / 2, all.length - pageSize));
    const steps = all.slice(this.#pageStart, this.#pageStart + pageSize);
    const down = nodesDownAfter(all.slice(0, this.#pageStart));
    this.#drawing = { nodes: this.#data.nodes, steps, down, cause: explanation?.cause ?? noStep };

    const earlier = this.#pageButton(-1, 'Earlier steps');
    const later = this.#pageButton(pageSize, 'Later steps');
    this.#box.innerHTML = html`${earlier}${stepRows(this.#drawing)}${later}`.text;
    drawArrows(this.#box, this.#drawing);

    // The arrows must follow when the text of the rows wraps differently.
    this.#resizes.disconnect();
    for (const list of this.#box.querySelectorAll('ol')) {
      this.#resizes.observe(list);
    }
  }

  /**
   * Returns a button that selects a step just before or after the drawn steps, or null if there is
   * no such step.
   */
  #pageButton(row: number, label: string): Html | null {
    if (this.#steps[this.#pageStart + row] === undefined) {
      return null;
    }
    return html`<button type="button" class="more" data-row="${row}">${label}</button>`;
  }

  #row(index: number): HTMLElement | undefined {
    return this.#box.querySelectorAll('li')[index - this.#pageStart];
  }

  /**
   * Scrolls the diagram to a row that is out of sight. `scrollIntoView` would scroll the page too.
   */
  #reveal(index: number): void {
    const row = this.#row(index)?.getBoundingClientRect();
    const { top, bottom, height } = this.#box.getBoundingClientRect();
    const namesHeight = this.#box.querySelector('.names')?.clientHeight ?? 0;
    if (row === undefined || (row.top >= top + namesHeight && row.bottom <= bottom)) {
      return;
    }

    // Align the top of the box with the top of a row, so that no row is cut in half. Near the end
    // of the list, this needs padding below the last row.
    const viewHeight = height - namesHeight;
    const rows = [...this.#box.querySelectorAll('li')].map((each) => each.getBoundingClientRect());
    const listBottom = rows.at(-1)?.bottom ?? row.bottom;
    const centredTop = row.top - (viewHeight - row.height) / 2;
    const wantedTop = Math.min(centredTop, listBottom - viewHeight, row.top);
    const topRow = rows.find((each) => each.top >= wantedTop) ?? row;
    const padding = `${Math.max(0, topRow.top + viewHeight - listBottom)}px`;
    this.#box.querySelector<HTMLElement>('.steps')?.style.setProperty('padding-bottom', padding);
    this.#box.scrollTop += topRow.top - top - this.#box.clientTop - namesHeight;
  }

  #selectStep(index: number): void {
    const step = this.#steps[index];
    if (step === undefined) {
      return;
    }
    this.#currentIndex = index;
    const item = this.#explanation?.item ?? (step.operation === undefined ? null : `op${step.operation}`);
    select({ at: step.timeNs / 1e9, item });
  }

  /**
   * Warns if the steps at the cursor are incomplete, so that the user does not conclude that
   * nothing happened.
   */
  #gapNote(seconds: number | null): Html {
    if (this.#steps.length === 0) {
      return html`<p class="note">There are no steps to show.</p>`;
    }
    if (seconds === null) {
      return html``;
    }

    // To limit its size, the report embeds only the steps within `radiusNs` of a crash, an anomaly,
    // or a fault's start or end (`momentsNs`). A null radius means that no step was left out.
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
 * Returns the index of the step nearest to the cursor. A tie goes to the cause, or else to the most
 * important step. Without a cursor, returns the cause, or else the last step.
 */
function stepAt(steps: readonly ExplanationStep[], seconds: number | null, cause: number): number {
  if (seconds === null) {
    return cause === noStep ? steps.length - 1 : cause;
  }
  const distance = (step: ExplanationStep): number => Math.abs(step.timeNs / 1e9 - seconds);
  // Times in links are rounded to milliseconds.
  if (steps[cause] !== undefined && Math.abs(steps[cause].timeNs - seconds * 1e9) < 1e6) {
    return cause;
  }

  let best = 0;
  for (const [index, step] of steps.entries()) {
    const other = steps[best]!;
    const isTie = distance(step) === distance(other);
    if (isTie ? step.priority < other.priority : distance(step) < distance(other)) {
      best = index;
    }
  }
  return best;
}

function nodesDownAfter(steps: readonly ExplanationStep[]): string[] {
  const down = new Set<string>();
  for (const { kind, nodes } of steps) {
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
