// Draws a sequence diagram in two layers. The rows (the events that explain an anomaly) are an
// HTML list, whose text wraps and can be selected. Beside it lies an SVG with the lifelines and
// arrows, which reuses the layout code of the model checker's diagrams. Lifeline 0 stands for all
// clients, and each node has one after it.

import { layoutDiagram } from '../../../model/diagram-layout.ts';
import type { DiagramStep } from '../../../model/model.ts';
import { drawLines } from '../../../model/sequence-diagram.ts';
import type { DiagramRow } from '../../../system/explanation.ts';
import { type Content, type Html, html, rawHtml } from '../../html.ts';

/** The rows that a diagram shows. */
export interface Drawing {
  readonly nodes: readonly string[];
  readonly rows: readonly DiagramRow[];
  /** The nodes that are down before the first row. */
  readonly down: readonly string[];
  /** The index of the row that caused the anomaly, or -1. */
  readonly cause: number;
}

/** The distance from the top of a row to the middle of its first line of text, in pixels. */
const rowMiddle = 13;

const clientLifeline = 0;
/** Stands in for the lifeline of an unknown node. Anything drawn on it is out of view. */
const noLifeline = -1;

/**
 * A column is as wide as the longest node name, but all columns together take at most `maxShare` of
 * the diagram's width.
 */
const columnSize = { minPx: 54, charPx: 8, paddingPx: 12, maxShare: 0.45 };

/**
 * Renders the column names and a list with an item for each row. That is the whole diagram on a
 * narrow screen.
 */
export function rowList({ nodes, rows, cause }: Drawing): Html {
  const items = rows.map((row, index) => {
    const { timeNs, text, isViolation, fault } = row;
    const classes = [isViolation && 'wrong', fault !== undefined && 'of-fault', index === cause && 'is-cause'];
    const className = classes.filter(Boolean).join(' ');
    const causeLabel = index === cause ? html`<strong>Cause</strong> ` : null;
    const time = html`<button type="button" tabindex="-1">${(timeNs / 1e9).toFixed(3)} s</button>`;
    return html`<li class="${className}" data-row="${index}">${time}
<div>${causeLabel}${text}${rowDetails(row)}</div></li>`;
  });
  const names = nodes.map((node) => html`<span>${node}</span>`);
  return html`<div class="names" aria-hidden="true"><span>clients</span>${names}</div>
<div class="steps"><div class="lines" aria-hidden="true"></div><ol>${items}</ol></div>`;
}

function rowDetails({ operation, source, headers = [] }: DiagramRow): Content {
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
export function drawArrows(box: HTMLElement, { nodes, rows, down }: Drawing): void {
  const columns = ['clients', ...nodes];
  const longest = Math.max(...nodes.map(({ length }) => length));
  // A name that does not fit wraps within its column.
  const wantedPx = Math.max(columnSize.minPx, columnSize.charPx * longest + columnSize.paddingPx);
  const availablePx = (columnSize.maxShare * box.clientWidth) / columns.length;
  const gap = Math.floor(Math.min(wantedPx, availablePx));
  box.style.setProperty('--column', `${gap}px`);
  box.style.setProperty('--columns', `${gap * columns.length}px`);

  const heights = [...box.querySelectorAll('li')].map((row) => row.getBoundingClientRect().height);
  const lifelineOf = (node: string): number => (nodes.includes(node) ? nodes.indexOf(node) + 1 : noLifeline);
  // The first row lies above the visible area. It stands for the past: earlier crashes, and the
  // origin of messages that were sent earlier.
  const past = markStep('crash', down.map(lifelineOf), '');
  const drawn = rows.map((_, index) => diagramStep(rows, index, lifelineOf));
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
  const viewBox = `0 ${top} ${width} ${height}`;
  const shapes = rawHtml(drawLines(layout).join(''));
  const svg = html`<svg class="sequence" width="${width}" height="${height}" viewBox="${viewBox}">${shapes}</svg>`;
  lines.innerHTML = svg.text;
}

/**
 * These kinds of rows have a special symbol on the lifeline. All others get the generic symbol,
 * which the layout code calls `choice`.
 */
const markKinds: Partial<Record<DiagramRow['kind'], DiagramStep['kind']>> = { crash: 'crash', start: 'recover' };

/** Converts the row at `index` to an arrow, or else to a mark on its nodes' lifelines. */
function diagramStep(rows: readonly DiagramRow[], index: number, lifelineOf: (node: string) => number): DiagramStep {
  const { kind, nodes, touched = [], text, from, client, sentNs, timeNs } = rows[index]!;
  // Some faults, such as a leadership transfer, stop or cut off no node.
  const names = nodes.length > 0 ? nodes : touched;
  const lifelines = names.map(lifelineOf).filter((lifeline) => lifeline !== noLifeline);
  const [node] = lifelines;

  // Row 0 stands for the past.
  const rowNumber = index + 1;
  // The arrow starts in the row `sentIn`, and ends in this row.
  const arrow = (sender: number, receiver: number, sentIn: number): DiagramStep => ({
    ...markStep(kind === 'lost' ? 'drop' : 'deliver', [receiver], text),
    message: { id: -1, from: sender, sentIn },
  });

  if (node !== undefined && client !== undefined) {
    return client === 'request' ? arrow(clientLifeline, node, rowNumber) : arrow(node, clientLifeline, rowNumber);
  }

  const sender = from === undefined ? noLifeline : lifelineOf(from);
  if (node === undefined || sender === noLifeline) {
    return markStep(markKinds[kind] ?? 'choice', lifelines, text);
  }
  // A `late` message arrived only after the anomaly, so it is drawn as sent but not delivered.
  if (kind === 'late') {
    return { ...markStep('choice', [sender], text), sent: [{ id: index, to: node, label: text }] };
  }
  if (sentNs === undefined || sentNs >= timeNs) {
    return arrow(sender, node, rowNumber);
  }
  // A message that was sent between two rows starts between them.
  const before = rows.findLastIndex((row) => row.timeNs <= sentNs);
  const rowBefore = before + 1;
  const wasSentInThatRow = rows[before]?.timeNs === sentNs;
  return arrow(sender, node, wasSentInThatRow ? rowBefore : rowBefore + 0.5);
}

/** A row without an arrow. If it has no lifeline, its mark lies outside the visible area. */
function markStep(
  kind: DiagramStep['kind'],
  [lifeline = noLifeline, ...others]: readonly number[],
  label: string,
): DiagramStep {
  return { lifeline, others, kind, label, message: null, sent: [], notes: [] };
}
