import { plural } from '../../base/format.ts';
import { isRecord } from '../../base/value-checks.ts';
import type { Anomaly, FaultRecord, Results } from '../../checker/verdict.ts';
import type { Pair } from '../../history/operation.ts';
import { describeAnomalyKind, describeEdgeKind } from '../anomaly-descriptions.ts';
import { formatCounts, previewValue } from '../format.ts';
import { type Content, type Html, html } from '../html.ts';
import type { AnalyzedHistory } from '../input.ts';
import { formatTransaction } from '../micro-operations.ts';
import { clientLanes } from '../timeline/client-lanes.ts';
import { TimeBars } from '../timeline/time-bars.ts';
import {
  type AnomalyMark,
  anomalyId,
  anomalyZoomRange,
  maxListedAnomalies,
  type Timeline,
} from '../timeline/timeline.ts';
import {
  citedOperations,
  describeClient,
  indexPairs,
  type PairLookup,
  surroundingOperations,
} from './cited-operations.ts';

/** The data needed to describe an anomaly, apart from the anomaly itself. */
interface AnomalyContext {
  readonly pairOf: PairLookup;
  readonly faults: readonly FaultRecord[];
  readonly marks: ReadonlyMap<string, AnomalyMark>;
  readonly endNs: number;
  /** The events that led to the first anomaly. */
  readonly explanation: Content;
}

/**
 * Lists the anomalies, each with a one-sentence description, a diagram of the contradiction and the operations that prove it. Renders nothing if
 * there are no anomalies. `timeline` is the page's timeline, if any. `explanation` shows the events that led to the first anomaly.
 */
export function anomaliesSection(
  { results, operations }: AnalyzedHistory,
  timeline: Timeline | null,
  explanation: Content = null,
): Content {
  const { anomalies } = results;
  if (anomalies.length === 0) return null;
  const marks = new Map(timeline?.marks.map((mark) => [mark.id, mark]));
  const context = {
    pairOf: indexPairs(operations),
    faults: results.faults,
    marks,
    endNs: timeline?.endNs ?? 0,
    explanation,
  };
  const listed = anomalies.slice(0, maxListedAnomalies).map((anomaly, index) => ({ anomaly, id: anomalyId(index) }));
  return html`<section id="anomalies" aria-labelledby="anomalies-title"><h2 id="anomalies-title">Anomalies</h2>
${anomalies.length > 1 && html`<p>${formatCounts(kinds(results))}</p>`}
${[...new Set(listed.map(({ anomaly }) => anomaly.kind))].map((kind) => anomaliesOfKind(kind, listed, context))}
${omittedNote(anomalies.slice(maxListedAnomalies))}</section>`;
}

interface ListedAnomaly {
  readonly anomaly: Anomaly;
  /** The anomaly's id as shown on the timeline: `A1`, `A2` and so on. */
  readonly id: string;
}

/** Shows the first anomaly of a given kind in full. The others are collapsed, because they usually have the same cause. */
function anomaliesOfKind(kind: string, listed: readonly ListedAnomaly[], context: AnomalyContext): Content {
  const entries = listed
    .filter(({ anomaly }) => anomaly.kind === kind)
    .map(({ anomaly, id }, index) => anomalyEntry(anomaly, id, index === 0, context));
  const [first = null, ...others] = entries;
  if (others.length === 0) return first;
  return html`${first}<details class="others"><summary>${others.length} more of the kind <b>${kind}</b></summary>${others}</details>`;
}

/** Counts the anomalies of each kind, including those that a checker counted but did not list. */
export function kinds(results: Results): Map<string, number> {
  const counts = new Map<string, number>();
  const count = (kind: string, amount: number): void => void counts.set(kind, (counts.get(kind) ?? 0) + amount);
  for (const anomaly of results.anomalies) count(anomaly.kind, 1);
  for (const checker of Object.values(results.checkers)) {
    for (const [kind, amount] of Object.entries(checker.unlisted ?? {})) count(kind, amount);
  }
  return counts;
}

function omittedNote(rest: readonly Anomaly[]): Content {
  if (rest.length === 0) return null;
  return html`<p class="note">And ${plural(rest.length, 'further anomaly', 'further anomalies')}: see results.json.</p>`;
}

function anomalyEntry(anomaly: Anomaly, id: string, open: boolean, context: AnomalyContext): Html {
  const mark = context.marks.get(id);
  const diagram = clientLanes(anomaly, context.pairOf, context.faults) ?? cycleDiagram(anomaly, context.pairOf);
  const related = diagram === null ? null : surroundingOperations(anomaly, context.pairOf);
  const cited = citedOperations({ ...anomaly, operations: related ?? anomaly.operations }, id, context.pairOf);
  const summary = related === null ? 'Cited operations' : 'All operations in this interval';
  const description = describeAnomalyKind(anomaly.kind);
  const links = html`${mark !== undefined && showLink(mark, context.endNs)}${nodesNote(anomaly)}`;
  return html`<details class="anomaly" id="${id}"${open && html` open`}>
<summary><span class="id">${id}</span> <b class="kind">${anomaly.kind}</b> <span>${anomaly.sentence}</span></summary>
${description !== null && html`<p class="note"><b>${anomaly.kind}</b>: ${description}.</p>`}
${links.text !== '' && html`<p class="links">${links}</p>`}
${diagram}${id === anomalyId(0) && context.explanation}${diagram === null ? cited : html`<details class="cited"><summary>${summary}</summary>${cited}</details>`}
${details(anomaly, diagram !== null)}</details>
`;
}

function showLink(mark: AnomalyMark, endNs: number): Html {
  const [from, to] = anomalyZoomRange(mark, endNs);
  return html`<a href="#timeline" data-range="${from / 1e9},${to / 1e9}">Show ${mark.id} on the timeline</a>`;
}

function nodesNote({ nodes }: Anomaly): Content {
  return nodes !== undefined && nodes.length > 0 && html` <span class="note">Seen on ${nodes.join(', ')}</span>`;
}

/** Renders an anomaly's remaining facts in a collapsed section, omitting those already shown in its diagram. */
function details({ details: facts = {} }: Anomaly, hasDiagram: boolean): Content {
  const extra = Object.entries(facts).filter(([name]) => !hasDiagram || !detailsInDiagram.includes(name));
  if (extra.length === 0) return null;
  const entries = extra.map(([name, value]) => html`<div><dt>${name}</dt><dd>${previewValue(value, 2000)}</dd></div>`);
  return html`<details class="cited"><summary>Raw details</summary><dl class="facts code">${entries}</dl></details>`;
}

const detailsInDiagram: readonly string[] = ['transactions', 'edges', 'order'];

/** The maximum number of transactions drawn per cycle. The complete cycle is in results.json. */
const maxCycleTransactions = 12;

/** Draws a cycle of transactions, showing what each one did and why it precedes the next. Returns null if there is no cycle. */
export function cycleDiagram(anomaly: Anomaly, pairOf: PairLookup): Html | null {
  const members = cycleMembers(anomaly, pairOf);
  if (members.length === 0) return null;
  const listed = members.slice(0, maxCycleTransactions);
  const omitted = members.length - listed.length;
  const last = members.at(-1);
  const bars = new TimeBars(listed.flatMap(({ pair }) => pair ?? []));
  const rest: Content =
    omitted > 0 && html`<li class="edge">and ${plural(omitted, 'transaction')} more: see results.json</li>`;
  return html`<ol class="cycle" aria-label="The cycle">
${listed.map((member, index) => html`${transaction(member, bars)}${index < members.length - 1 && edge(member, '↓')}`)}${rest}${last !== undefined && edge(last, `↩ back to ${members[0]?.name ?? ''}:`)}</ol>
${legend(members)}`;
}

function legend(members: readonly CycleMember[]): Html {
  const edgeKinds = [...new Set(members.map(({ kind }) => kind))];
  const entries = edgeKinds.flatMap((kind) => {
    const description = describeEdgeKind(kind);
    return description === null ? [] : [html`<li><b>${kind}</b>: ${description}</li>`];
  });
  return html`<ul class="kinds note">${entries}</ul>`;
}

/** A transaction in a cycle, with the reason it must precede the next one. */
interface CycleMember {
  readonly name: string;
  readonly pair: Pair | undefined;
  readonly kind: string;
  readonly reason: string;
}

function cycleMembers({ details }: Anomaly, pairOf: PairLookup): CycleMember[] {
  const { transactions, edges } = details ?? {};
  if (!Array.isArray(transactions) || !Array.isArray(edges) || transactions.length !== edges.length) return [];
  return transactions.flatMap((entry: unknown, position): CycleMember[] => {
    const next: unknown = edges[position];
    if (!isRecord(entry) || !isRecord(next)) return [];
    const index = entry['completion'] ?? entry['invocation'];
    const pair = typeof index === 'number' ? pairOf(index) : undefined;
    return [{ name: `T${entry['transaction']}`, pair, kind: String(next['kind']), reason: String(next['reason']) }];
  });
}

function transaction({ name, pair }: CycleMember, bars: TimeBars): Html {
  if (pair === undefined) {
    return html`<li class="transaction"><b>${name}</b> missing in the stored history</li>
`;
  }
  const { invocation, completion } = pair;
  const microOperations = formatTransaction(completion?.type === 'ok' ? completion.value : invocation.value);
  const client = html`<span class="note">${describeClient(pair)}, ${completion?.type ?? 'open'}</span>`;
  return html`<li class="transaction"><b>${name}</b> <span class="code">${microOperations}</span> ${client}${bars.draw(pair)}</li>
`;
}

function edge({ kind, reason }: CycleMember, arrow: string): Html {
  return html`<li class="edge">${arrow} <b>${kind}</b> ${reason}</li>
`;
}
