import { present } from '../base/assert.ts';
import { escapeXml } from '../base/escape.ts';
import {
  type Arrow,
  type DiagramLayout,
  type DiagramMark,
  headerHeight,
  type Label,
  layoutDiagram,
  textWidth,
} from './diagram-layout.ts';
import type { DiagramStep, Model } from './model.ts';
import { type Path, statesAlong } from './path.ts';

/**
 * Renders a path through an actor model as a sequence diagram in a self-contained SVG document.
 * Time runs downward, one row per step. Each arrow runs from where its message was sent to where it
 * was delivered, so crossing arrows indicate that one message overtook another.
 */
export function sequenceDiagram<State, Action>(
  model: Model<State, Action>,
  path: Path<State, Action>,
  title?: string,
): string {
  const layout = layoutDiagram(
    present(model.lifelines, 'a model must have lifelines to draw a sequence diagram'),
    diagramSteps(model, path),
  );

  const titleOffset = title === undefined ? 0 : titleHeight;
  const width = Math.max(layout.width, textWidth(title ?? '', titleSize) + 16);
  const height = layout.height + titleOffset;

  return [
    `<svg xmlns="http://www.w3.org/2000/svg" class="sequence" viewBox="0 0 ${width} ${height}" width="${width}" height="${height}" role="img">`,
    `<title>${escapeXml(accessibleName(layout, title))}</title>`,
    `<style>${diagramStyle}</style>`,
    `<rect class="page" width="${width}" height="${height}"/>`,
    title === undefined ? '' : `<text class="title" x="8" y="22">${escapeXml(title)}</text>`,
    `<g transform="translate(0 ${titleOffset})">`,
    ...drawLines(layout),
    ...layout.rows.map(({ y }, index) => `<text class="number" x="8" y="${y + 4}">${index + 1}</text>`),
    ...layout.labels.map(drawLabel),
    '</g>',
    '</svg>\n',
  ].join('\n');
}

/** Converts a path to the steps of a sequence diagram. The model must have lifelines. */
export function diagramSteps<State, Action>(model: Model<State, Action>, path: Path<State, Action>): DiagramStep[] {
  const before = statesAlong(path);
  return path.steps.map(({ action }, index) =>
    present(model.diagramStep?.(before[index] as State, action), 'a model with lifelines must implement diagramStep'),
  );
}

const titleHeight = 30;
const titleSize = 16;

/**
 * The style sheet for sequence diagrams. It is constant so that a content security policy can allow
 * it by hash.
 */
export const diagramStyle = `
.sequence { --d-page: #ffffff; --d-text: #1b1f24; --d-muted: #5b6570; --d-line: #9aa5b1; --d-arrow: #0b5cad; --d-bad: #c4202b; --d-event: #8a6100; --d-note: #fff4d6; }
@media (prefers-color-scheme: dark) { .sequence { --d-page: #14171b; --d-text: #e4e7eb; --d-muted: #9aa5b1; --d-line: #5b6570; --d-arrow: #7cb7ff; --d-bad: #ff7b80; --d-event: #e0b155; --d-note: #3a3116; } }
.sequence text { font: 12px system-ui, -apple-system, "Segoe UI", Roboto, sans-serif; fill: var(--d-text); paint-order: stroke; stroke: var(--d-page); stroke-width: 4px; stroke-linejoin: round; }
.sequence .page { fill: var(--d-page); }
.sequence .head { font-weight: 700; font-size: 14px; }
.sequence .title { font-weight: 700; font-size: 16px; }
.sequence .number { fill: var(--d-muted); font-size: 11px; }
.sequence .life { stroke: var(--d-line); stroke-width: 1.5px; }
.sequence .down { stroke: var(--d-page); stroke-width: 4px; stroke-dasharray: 5 5; }
.sequence .arrow { stroke: var(--d-arrow); stroke-width: 1.5px; fill: none; }
.sequence .tip { fill: var(--d-arrow); }
.sequence .in-flight { stroke: var(--d-muted); stroke-dasharray: 4 3; }
.sequence .lost { stroke: var(--d-bad); stroke-dasharray: 4 3; }
.sequence .mark { fill: var(--d-event); }
.sequence .cross { stroke: var(--d-bad); stroke-width: 2.5px; fill: none; }
.sequence .note-box { fill: var(--d-note); stroke: var(--d-event); stroke-width: 1px; }
.sequence .note { stroke: none; }
`.trim();

/** Describes a sequence diagram for screen readers. */
function accessibleName({ lifelines, rows }: DiagramLayout, title = 'Sequence diagram'): string {
  const steps = rows.map(({ label }, index) => `${index + 1}: ${label}`).join('; ');
  return `${title}, of ${lifelines.map(({ name }) => name).join(', ')}. ${steps}`;
}

/**
 * Renders a sequence diagram's lifelines, arrows and marks as SVG elements, without labels. Place
 * the elements inside an `svg` element with the class `sequence`.
 */
export function drawLines({ height, lifelines, gaps, arrows, marks }: DiagramLayout): string[] {
  return [
    ...lifelines.map(
      ({ x, name }) =>
        `<line class="life" x1="${x}" y1="${headerHeight}" x2="${x}" y2="${height}"/>` +
        `<text class="head" x="${x}" y="${headerHeight - 12}" text-anchor="middle">${escapeXml(name)}</text>`,
    ),
    ...gaps.map(({ x, from, to }) => `<line class="down" x1="${x}" y1="${from}" x2="${x}" y2="${to}"/>`),
    ...arrows.map(drawArrow),
    ...marks.map(drawMark),
  ];
}

function drawArrow(arrow: Arrow): string {
  const { kind, fromX, fromY, toX, toY, label } = arrow;
  const classes = kind === 'delivered' ? 'arrow' : `arrow ${kind}`;
  const line = `<line class="${classes}" x1="${fromX}" y1="${fromY}" x2="${toX}" y2="${toY}"/>`;
  return `<g><title>${escapeXml(label)}</title>${line}${drawTip(arrow)}</g>`;
}

function drawTip(arrow: Arrow): string {
  switch (arrow.kind) {
    case 'delivered':
      return drawArrowhead(arrow);
    case 'lost':
      return drawCross(arrow.toX, arrow.toY);
    case 'in-flight':
      return '';
  }
}

/** The size of an arrowhead, in pixels. */
const arrowhead = { length: 9, halfWidth: 4 };

/** Draws an arrowhead: a triangle pointing in the arrow's direction. */
function drawArrowhead({ fromX, fromY, toX, toY }: Arrow): string {
  const length = Math.sqrt((toX - fromX) ** 2 + (toY - fromY) ** 2) || 1;
  const unitX = (toX - fromX) / length;
  const unitY = (toY - fromY) / length;

  const baseX = toX - arrowhead.length * unitX;
  const baseY = toY - arrowhead.length * unitY;
  const corners = [
    [toX, toY],
    [baseX - arrowhead.halfWidth * unitY, baseY + arrowhead.halfWidth * unitX],
    [baseX + arrowhead.halfWidth * unitY, baseY - arrowhead.halfWidth * unitX],
  ];
  const points = corners.map((corner) => corner.map((value) => Math.round(value * 10) / 10).join(','));
  return `<polygon class="tip" points="${points.join(' ')}"/>`;
}

function drawMark({ kind, x, y }: DiagramMark): string {
  return kind === 'cross' ? drawCross(x, y) : `<circle class="mark" cx="${x}" cy="${y}" r="5"/>`;
}

function drawCross(x: number, y: number): string {
  return `<path class="cross" d="M${x - 5},${y - 5} l10,10 m0,-10 l-10,10"/>`;
}

function drawLabel({ kind, x, y, anchor, text, width }: Label): string {
  const element = `<text class="${kind}" x="${x}" y="${y}" text-anchor="${anchor}">${escapeXml(text)}</text>`;
  if (kind === 'label') {
    return element;
  }
  return `<rect class="note-box" x="${x - 5}" y="${y - 13}" width="${width + 10}" height="18" rx="3"/>${element}`;
}
