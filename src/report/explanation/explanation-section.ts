import { plural } from '../../base/format.ts';
import type { PointOfNoReturn } from '../../controller/shrink/no-return.ts';
import { layoutDiagram } from '../../model/diagram-layout.ts';
import type { DiagramStep } from '../../model/model.ts';
import { drawLines } from '../../model/sequence-diagram.ts';
import type { Explanation, ExplanationStep } from '../../system/explanation.ts';
import { formatTime } from '../format.ts';
import { type Content, type Html, html, rawHtml } from '../html.ts';
import { faultId, operationId } from '../timeline/timeline.ts';
import { decisiveStep, describeNoReturn, firstStepAfter } from './no-return.ts';

/** The x position of the first node in the diagram and the spacing between nodes, both in pixels. */
const firstX = 92;
const lifelineGap = 46;
const width = 1030;
const lineHeight = 17;
/** The approximate width of a character in pixels, including a safety margin. */
const characterWidth = 6.7;
const boldWidth = 7.6;

/**
 * Renders the steps that led to an anomaly as a sequence diagram with captions. Narrow windows show only the captions. `anomaly` is the anomaly's id
 * on the page, and `noReturn` is the point of no return, if known.
 */
export function explanationSection(
  { steps, omitted }: Explanation,
  nodes: readonly string[],
  anomaly: string,
  noReturn: PointOfNoReturn | null,
): Content {
  if (steps.length === 0) return null;
  const captionX = firstX + lifelineGap * nodes.length;
  const lines = steps.map(({ text: description, isViolation }) =>
    wrapText(description, Math.floor((width - captionX) / (isViolation === true ? boldWidth : characterWidth))),
  );
  const rowHeights = lines.map(({ length }) => length * lineHeight + 7);
  const layout = layoutDiagram(nodes, diagramSteps(steps, nodes), { firstX, lifelineGap, rowHeights });
  const rows = steps.map((step, index) => {
    const y = (layout.rows[index]?.y ?? 0) + 4;
    const text = (lines[index] ?? []).map(
      (line, lineIndex) =>
        html`<text${step.isViolation === true && html` class="wrong"`} x="${captionX}" y="${y + lineIndex * lineHeight}">${line}</text>`,
    );
    return html`${withLink(timelineLink(step), html`<text class="number" x="4" y="${y}">${formatTime(step.timeNs)}</text>`)}${withLink(detailLink(step, anomaly), html`${text}`)}
`;
  });
  const noReturnIndex = noReturn === null ? -1 : firstStepAfter(steps, noReturn);
  const lineY = (layout.rows[noReturnIndex]?.y ?? 0) - 11;
  return html`<section class="story" aria-labelledby="story-title"><h3 id="story-title">What led to it</h3>
${noReturn !== null && noReturnParagraph(steps, noReturn, anomaly, noReturnIndex > 0)}
<div class="scroll drawn" role="group" aria-label="Diagram of what led to it" tabindex="0"><svg class="sequence" width="${width}" height="${layout.height}" role="group" aria-labelledby="story-title">
${rawHtml(drawLines(layout).join('\n'))}
${noReturnIndex > 0 && html`<line class="no-return" x1="0" x2="${width}" y1="${lineY}" y2="${lineY}"><title>Point of no return</title></line>`}
${rows}</svg></div>
<ol class="told">${steps.map((step, index) => html`${index > 0 && index === noReturnIndex && html`<li class="no-return">Point of no return.</li>`}<li${step.isViolation === true && html` class="bad"`}><span class="note">${formatTime(step.timeNs)}</span> ${withLink(detailLink(step, anomaly), html`${step.text}`)}</li>`)}</ol>
<p class="note">An arrow is a message: it begins when the message was sent, and ends when it arrived. A dashed red one was lost. ${describeOmitted(omitted)}</p></section>`;
}

function noReturnParagraph(
  steps: readonly ExplanationStep[],
  noReturn: PointOfNoReturn,
  anomaly: string,
  isDrawn: boolean,
): Html {
  const decisive = decisiveStep(steps, noReturn);
  const mark = isDrawn && ' The dashed red line across the diagram is this point.';
  const decisiveNote =
    decisive && html` At that moment: ${withLink(detailLink(decisive, anomaly), html`${decisive.text}`)}.`;
  return html`<p><b>${describeNoReturn(noReturn)}</b>${decisiveNote}</p>
<p class="note">A continuation replays the run up to a given time, then uses different random delays, elections, client requests and faults.${mark}</p>`;
}

function describeOmitted({ messages, others }: Explanation['omitted']): string {
  const parts = [
    ...(messages > 0 ? [plural(messages, 'message')] : []),
    ...(others > 0 ? [plural(others, 'other step')] : []),
  ];
  if (parts.length === 0) return 'All steps are shown.';
  return `Not shown: ${parts.join(' and ')}, such as heartbeats, pre-votes, repetitions, and entries unrelated to the anomaly.`;
}

function diagramSteps(steps: readonly ExplanationStep[], nodes: readonly string[]): DiagramStep[] {
  return steps.map((step, index) => {
    // Find the nodes on whose lifelines the step is drawn. Some fault steps, such as a leadership transfer, list no nodes, so fall back to the node
    // names in the step's description.
    const involvedNodes = step.nodes.length > 0 ? step.nodes : step.text.split(/[\s,;]+/);
    const [first = 0, ...others] = involvedNodes.map((name) => nodes.indexOf(name)).filter((lifeline) => lifeline >= 0);
    const from = step.from === undefined ? -1 : nodes.indexOf(step.from);
    return {
      lifeline: first,
      others,
      kind: diagramKinds[step.kind],
      label: step.text,
      message: from < 0 ? null : { id: index, from, sentIn: sendRow(steps, step, index) },
      sent: [],
      notes: [],
    };
  });
}

const diagramKinds = { event: 'choice', message: 'deliver', lost: 'drop', crash: 'crash', start: 'recover' } as const;

/**
 * Returns the diagram row at which a message's arrow starts, based on when the message was sent. Each step has one row. A message sent between two
 * steps gets a fractional row, such as 2.5.
 */
function sendRow(steps: readonly ExplanationStep[], { sentNs, timeNs }: ExplanationStep, index: number): number {
  if (sentNs === undefined || sentNs === timeNs) return index;
  const last = steps.findLastIndex((step) => step.timeNs <= sentNs);
  return steps[last]?.timeNs === sentNs ? last : last + 0.5;
}

interface LinkTarget {
  readonly href: string;
  /** The range to show on the timeline, in seconds. */
  readonly range?: string;
}

function withLink(target: LinkTarget | null, inner: Html): Html {
  if (target === null) return inner;
  const { href, range } = target;
  return html`<a href="${href}"${range !== undefined && html` data-range="${range}"`}>${inner}</a>`;
}

function timelineLink({ timeNs }: ExplanationStep): LinkTarget {
  const seconds = timeNs / 1e9;
  return { href: '#timeline', range: `${Math.max(0, seconds - 0.5)},${seconds + 0.5}` };
}

function detailLink({ operation, fault }: ExplanationStep, anomaly: string): LinkTarget | null {
  if (fault !== undefined) return { href: `#${faultId(fault)}` };
  return operation === undefined ? null : { href: `#${operationId(anomaly, operation)}` };
}

/** Wraps text to a maximum line length, breaking only at spaces. */
function wrapText(text: string, maxLength: number): string[] {
  const lines: string[] = [];
  let line = '';
  for (const word of text.split(' ')) {
    if (line !== '' && line.length + 1 + word.length > maxLength) {
      lines.push(line);
      line = '';
    }
    line = line === '' ? word : `${line} ${word}`;
  }
  return [...lines, line];
}
