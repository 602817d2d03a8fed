// The sequence diagram of a run's report: decides which steps to show for the selected moment, and
// lets the user move the time cursor through them. diagram-drawing.ts draws them.

import { formatSeconds } from '../../base/format.ts';
import { type DiagramData, isRoutine, type ShownExplanation } from '../../report/explanation/diagram-data.ts';
import { type Html, html } from '../../report/html.ts';
import type { ExplanationStep } from '../../system/explanation.ts';
import { byId, unpack } from '../dom.ts';
import { type Drawing, drawArrows, stepRows } from './diagram-drawing.ts';
import { describeOmitted, describeSample, describeTraces, explanationSummary } from './diagram-notes.ts';
import { currentSelection, onSelect, type Selection, select, setUrlParameters, urlParameters } from './selection.ts';

/** The number of a run's steps that are drawn at once. */
const pageSize = 160;

export async function enableDiagram(): Promise<void> {
  const data: DiagramData = JSON.parse(byId('diagram-data').textContent);
  const diagram = new Diagram(data, await unpack(data.packed));
  onSelect((selection) => diagram.show(selection));
}

/** Shows the explanation of the selected anomaly, or else the steps around the cursor. */
class Diagram {
  readonly #box = byId('diagram-steps');
  readonly #view = byId('diagram-view', HTMLSelectElement);
  readonly #routine = byId('diagram-routine', HTMLInputElement);
  readonly #data: DiagramData;
  readonly #all: readonly ExplanationStep[];
  readonly #important: readonly ExplanationStep[];
  readonly #resizes = new ResizeObserver(() => requestAnimationFrame(() => drawArrows(this.#box, this.#drawing)));
  #explanation: ShownExplanation | undefined;
  /** The steps of the current view, of which those from `#first` on are drawn. */
  #steps: readonly ExplanationStep[] = [];
  #first = 0;
  #drawing: Drawing = { nodes: [], steps: [], down: [], cause: -1, noReturn: -1 };
  /**
   * The index of the step at the cursor. The cursor alone does not determine it, because steps can
   * share a time.
   */
  #current = -1;

  constructor(data: DiagramData, steps: readonly ExplanationStep[]) {
    this.#data = data;
    this.#all = steps;
    this.#important = steps.filter((step) => !isRoutine(step));

    this.#box.addEventListener('click', ({ target }) => {
      const row = target instanceof Element && !target.closest('details') ? target.closest('[data-row]') : null;
      if (row !== null) {
        this.#selectStep(this.#first + Number(row.getAttribute('data-row')));
      }
    });
    this.#box.addEventListener('keydown', (event) => {
      if (event.key !== 'ArrowUp' && event.key !== 'ArrowDown') {
        return;
      }
      event.preventDefault();
      this.#box.focus({ preventScroll: true });
      this.#selectStep(this.#current + (event.key === 'ArrowUp' ? -1 : 1));
    });

    this.#view.addEventListener('change', () => {
      const chosen = data.explanations.find(({ item }) => item === this.#view.value);
      const step = chosen === undefined ? this.#steps[this.#current] : chosen.steps.at(chosen.cause);
      select({ at: (step?.timeNs ?? 0) / 1e9, item: chosen?.item ?? null });
    });
    this.#routine.addEventListener('change', () => {
      setUrlParameters({ routine: Number(this.#routine.checked) });
      this.show(currentSelection());
    });
  }

  show(selection: Selection): void {
    const routine = urlParameters().get('routine');
    this.#routine.checked = routine === null ? !this.#data.tracesRoles : routine === '1';
    const explanation = this.#explanationFor(selection);
    const steps = explanation?.steps ?? (this.#routine.checked ? this.#all : this.#important);
    const isNewView = steps !== this.#steps;
    this.#explanation = explanation;
    this.#steps = steps;

    // Stay on the current step if it has the cursor's time, because others may have that time too.
    const seconds = selection.at ?? selection.range?.[0] ?? (explanation ? null : 0);
    const cause = explanation?.cause ?? -1;
    const currentStep = steps[this.#current];
    if (isNewView || currentStep === undefined || currentStep.timeNs / 1e9 !== seconds) {
      this.#current = stepAt(steps, seconds, cause);
    }

    const isDrawn = this.#current >= this.#first && this.#current < this.#first + pageSize;
    if (isNewView || !isDrawn) {
      this.#draw();
    }
    this.#highlightCurrent();
    this.#reveal(isNewView && cause >= 0 ? cause : this.#current);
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
    this.#row(this.#current)?.setAttribute('aria-current', 'true');
  }

  #showCaptions(seconds: number | null): void {
    const explanation = this.#explanation;
    this.#view.value = explanation?.item ?? '';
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
    this.#first = Math.max(0, Math.min(this.#current - pageSize / 2, all.length - pageSize));
    const steps = all.slice(this.#first, this.#first + pageSize);
    const noReturnNs = explanation?.noReturn?.timeNs ?? Number.POSITIVE_INFINITY;
    const noReturn = steps.findIndex(({ timeNs }) => timeNs >= noReturnNs);
    const down = nodesDownAfter(all.slice(0, this.#first));
    this.#drawing = { nodes: this.#data.nodes, steps, down, cause: explanation?.cause ?? -1, noReturn };

    const more = (row: number, label: string) =>
      this.#first + row in all && html`<button type="button" class="more" data-row="${row}">${label}</button>`;
    this.#box.innerHTML =
      html`${more(-1, 'Earlier steps')}${stepRows(this.#drawing)}${more(pageSize, 'Later steps')}`.text;
    drawArrows(this.#box, this.#drawing);

    // The arrows must follow when the text of the rows wraps differently.
    this.#resizes.disconnect();
    for (const list of this.#box.querySelectorAll('ol')) {
      this.#resizes.observe(list);
    }
  }

  #row(index: number): HTMLElement | undefined {
    return this.#box.querySelectorAll('li')[index - this.#first];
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

    // Scroll to the top of a row, so that none is cut in half. Near the end, that takes some
    // padding.
    const viewHeight = height - namesHeight;
    const rows = [...this.#box.querySelectorAll('li')].map((each) => each.getBoundingClientRect());
    const end = rows.at(-1)?.bottom ?? row.bottom;
    const wanted = Math.min(row.top - (viewHeight - row.height) / 2, end - viewHeight, row.top);
    const first = rows.find((each) => each.top >= wanted) ?? row;
    const padding = `${Math.max(0, first.top + viewHeight - end)}px`;
    this.#box.querySelector<HTMLElement>('.steps')?.style.setProperty('padding-bottom', padding);
    this.#box.scrollTop += first.top - top - this.#box.clientTop - namesHeight;
  }

  #selectStep(index: number): void {
    const step = this.#steps[index];
    if (step === undefined) {
      return;
    }
    this.#current = index;
    const item = this.#explanation?.item ?? (step.operation === undefined ? null : `op${step.operation}`);
    select({ at: step.timeNs / 1e9, item });
  }

  /** Warns if the steps at the cursor are incomplete, so that a gap is not mistaken for silence. */
  #gapNote(seconds: number | null): Html {
    if (this.#steps.length === 0) {
      return html`<p class="note">There are no steps to show.</p>`;
    }
    const { momentsNs, radiusNs } = this.#data;
    const isCovered = (radius: number | null): boolean =>
      seconds === null || radius === null || momentsNs.some((timeNs) => Math.abs(timeNs - seconds * 1e9) < radius);
    if (isCovered(radiusNs.important) && (!this.#routine.checked || isCovered(radiusNs.routine))) {
      return html``;
    }
    const missing = isCovered(radiusNs.important) ? 'Routine steps' : 'Steps';
    return html`<p class="note">${missing} at ${formatSeconds(seconds ?? 0)} are not in this page. The nearest ones are shown.</p>`;
  }
}

/**
 * Returns the index of the step nearest to the cursor. Of equally near ones, it prefers the cause,
 * or else the most important. Without a cursor, it is the cause or the end.
 */
function stepAt(steps: readonly ExplanationStep[], seconds: number | null, cause: number): number {
  if (seconds === null) {
    return cause < 0 ? steps.length - 1 : cause;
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
