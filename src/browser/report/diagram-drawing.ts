// Draws a sequence diagram in two layers. The steps are an HTML list, whose text wraps and can be
// selected. Beside it lies an SVG with the lifelines and arrows, laid out by the model checker's
// code. Lifeline 0 stands for all clients, and each node has one after it.

import { layoutDiagram } from '../../model/diagram-layout.ts';
import type { DiagramStep } from '../../model/model.ts';
import { drawLines } from '../../model/sequence-diagram.ts';
import { type Content, type Html, html, rawHtml } from '../../report/html.ts';
import type { ExplanationStep } from '../../system/explanation.ts';

/** The steps that a diagram shows. */
export interface Drawing {
  readonly nodes: readonly string[];
  readonly steps: readonly ExplanationStep[];
  /** The nodes that are down before the first step. */
  readonly down: readonly string[];
  /** The index of the step that caused the anomaly, or -1. */
  readonly cause: number;
  /** The index of the first step after the point of no return, or -1. */
  readonly noReturn: number;
}

/** The distance from the top of a row to the middle of its first line of text, in pixels. */
const rowMiddle = 13;

/**
 * Renders the column names and a list with a row for each step. That is the whole diagram on a
 * narrow screen.
 */
export function stepRows({ nodes, steps, cause, noReturn }: Drawing): Html {
  const rows = steps.map((step, index) => {
    const { timeNs, text, isViolation, fault } = step;
    const classes = [
      isViolation && 'wrong',
      fault !== undefined && 'of-fault',
      index === cause && 'is-cause',
      index === noReturn && 'no-return',
    ];
    return html`<li class="${classes.filter(Boolean).join(' ')}" data-row="${index}"><button type="button" tabindex="-1">${(timeNs / 1e9).toFixed(3)} s</button>
<div>${index === cause && html`<strong>Cause</strong> `}${text}${stepDetails(step)}</div></li>`;
  });
  return html`<div class="names" aria-hidden="true"><span>clients</span>${nodes.map((node) => html`<span>${node}</span>`)}</div>
<div class="steps"><div class="lines" aria-hidden="true"></div><ol>${rows}</ol></div>`;
}

function stepDetails({ operation, source, headers = [] }: ExplanationStep): Content {
  const lines = headers.map(([name, value]) => html`<code>${name}: ${value}</code>`);
  return [
    operation !== undefined && html` <span class="note">#${operation}</span>`,
    source !== undefined && html` <code class="source">${source}</code>`,
    lines.length > 0 && html` <details><summary>headers</summary>${lines}</details>`,
  ];
}

/**
 * Draws the lifelines and arrows beside the rows in `box`, whose heights depend on how their text
 * wraps.
 */
export function drawArrows(box: HTMLElement, { nodes, steps, down }: Drawing): void {
  const columns = ['clients', ...nodes];
  const longest = Math.max(...nodes.map(({ length }) => length));
  // A name that does not fit wraps within its column.
  const gap = Math.floor(Math.min(Math.max(54, 8 * longest + 12), (0.45 * box.clientWidth) / columns.length));
  box.style.setProperty('--column', `${gap}px`);
  box.style.setProperty('--columns', `${gap * columns.length}px`);

  const heights = [...box.querySelectorAll('li')].map((row) => row.getBoundingClientRect().height);
  const lifelineOf = (node: string): number => (nodes.includes(node) ? nodes.indexOf(node) + 1 : -1);
  // The first row lies above the visible area. It stands for the past: earlier crashes, and the
  // origin of messages that were sent earlier.
  const past = markStep('crash', down.map(lifelineOf), '');
  const drawn = steps.map((_, index) => diagramStep(steps, index, lifelineOf));
  const size = { firstX: gap / 2, lifelineGap: gap, rowHeights: [2 * rowMiddle, ...heights] };
  const layout = layoutDiagram(
    columns.map(() => ''),
    [past, ...drawn],
    size,
  );

  const top = (layout.rows[1]?.y ?? 0) - rowMiddle;
  const width = gap * columns.length;
  const height = heights.reduce((sum, each) => sum + each, 0);
  const lines = box.querySelector('.lines');
  if (lines === null) {
    return;
  }
  lines.innerHTML =
    html`<svg class="sequence" width="${width}" height="${height}" viewBox="0 ${top} ${width} ${height}">${rawHtml(drawLines(layout).join(''))}</svg>`.text;
}

/** The kinds of steps that have a mark of their own. */
const markKinds: Partial<Record<ExplanationStep['kind'], DiagramStep['kind']>> = { crash: 'crash', start: 'recover' };

/** Converts the step at `index` to an arrow, or else to a mark on its nodes' lifelines. */
function diagramStep(
  steps: readonly ExplanationStep[],
  index: number,
  lifelineOf: (node: string) => number,
): DiagramStep {
  const { kind, nodes, text, from, client, sentNs, timeNs } = steps[index]!;
  // Some faults, such as a leadership transfer, list no nodes, so fall back to the names in their
  // description.
  const lifelines = (nodes.length > 0 ? nodes : text.split(/[\s,;]+/))
    .map(lifelineOf)
    .filter((lifeline) => lifeline >= 0);
  const [node] = lifelines;
  const row = index + 1;
  const arrow = (sender: number, receiver: number, sentIn: number): DiagramStep => ({
    ...markStep(kind === 'lost' ? 'drop' : 'deliver', [receiver], text),
    message: { id: -1, from: sender, sentIn },
  });

  if (node !== undefined && client !== undefined) {
    return client === 'request' ? arrow(0, node, row) : arrow(node, 0, row);
  }

  const sender = from === undefined ? -1 : lifelineOf(from);
  if (node === undefined || sender < 0) {
    return markStep(markKinds[kind] ?? 'choice', lifelines, text);
  }
  if (kind === 'late') {
    return { ...markStep('choice', [sender], text), sent: [{ id: index, to: node, label: text }] };
  }
  if (sentNs === undefined || sentNs >= timeNs) {
    return arrow(sender, node, row);
  }
  // A message that was sent between two steps starts between their rows.
  const before = steps.findLastIndex((step) => step.timeNs <= sentNs);
  return arrow(sender, node, before + (steps[before]?.timeNs === sentNs ? 1 : 1.5));
}

/** A step without an arrow. If it has no lifeline, its mark lies outside the visible area. */
function markStep(
  kind: DiagramStep['kind'],
  [lifeline = -1, ...others]: readonly number[],
  label: string,
): DiagramStep {
  return { lifeline, others, kind, label, message: null, sent: [], notes: [] };
}
