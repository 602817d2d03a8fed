import { plural } from '../../base/figures.ts';
import { isRecord } from '../../base/value-checks.ts';
import type { Anomaly, FaultRecord, Results } from '../../checker/verdict.ts';
import type { Pair } from '../../history/operation.ts';
import { formatTally, previewValue } from '../format.ts';
import { type Html, html, type Part } from '../html.ts';
import type { Judged } from '../input.ts';
import { edgeInWords, kindInWords } from '../kind-words.ts';
import { transactionWords } from '../micro-operations.ts';
import { clientLanes } from '../timeline/client-lanes.ts';
import { TimeBars } from '../timeline/time-bars.ts';
import { type AnomalyMark, anomalyId, mostAnomalies, neighbourhood, type Timeline } from '../timeline/timeline.ts';
import { citedOperations, clientOf, type PairOf, pairsOf, surroundingOperations } from './cited-operations.ts';

/** The data needed to describe an anomaly, apart from the anomaly itself. */
interface Context {
  readonly pairOf: PairOf;
  readonly faults: readonly FaultRecord[];
  readonly marks: ReadonlyMap<string, AnomalyMark>;
  readonly endNs: number;
  /** The events that led to the first anomaly. */
  readonly story: Part;
}

/**
 * Lists the anomalies, each with a one-sentence description, a diagram of the contradiction and the operations that prove it. Renders nothing if
 * there are no anomalies. `timeline` is the page's timeline, if any. `story` shows the events that led to the first anomaly.
 */
export function anomaliesSection({ results, operations }: Judged, timeline: Timeline | null, story: Part = null): Part {
  const { anomalies } = results;
  if (anomalies.length === 0) return null;
  const marks = new Map(timeline?.marks.map((mark) => [mark.id, mark]));
  const context = { pairOf: pairsOf(operations), faults: results.faults, marks, endNs: timeline?.endNs ?? 0, story };
  const shown = anomalies.slice(0, mostAnomalies).map((anomaly, at) => ({ anomaly, id: anomalyId(at) }));
  return html`<section id="anomalies" aria-labelledby="anomalies-title"><h2 id="anomalies-title">Anomalies</h2>
${anomalies.length > 1 && html`<p>${formatTally(kinds(results))}</p>`}
${[...new Set(shown.map(({ anomaly }) => anomaly.kind))].map((kind) => ofKind(kind, shown, context))}
${remainder(anomalies.slice(mostAnomalies))}</section>`;
}

interface Shown {
  readonly anomaly: Anomaly;
  /** The anomaly's id as shown on the timeline: `A1`, `A2` and so on. */
  readonly id: string;
}

/** Shows the first anomaly of a given kind in full. The others are collapsed, because they usually have the same cause. */
function ofKind(kind: string, shown: readonly Shown[], context: Context): Part {
  const entries = shown
    .filter(({ anomaly }) => anomaly.kind === kind)
    .map(({ anomaly, id }, at) => anomalyEntry(anomaly, id, at === 0, context));
  const [first = null, ...others] = entries;
  if (others.length === 0) return first;
  return html`${first}<details class="others"><summary>${others.length} more of the kind <b>${kind}</b></summary>${others}</details>`;
}

/** Counts the anomalies of each kind, including those that a checker counted but did not list. */
export function kinds(results: Results): Map<string, number> {
  const tally = new Map<string, number>();
  const count = (kind: string, more: number): void => void tally.set(kind, (tally.get(kind) ?? 0) + more);
  for (const anomaly of results.anomalies) count(anomaly.kind, 1);
  for (const checker of Object.values(results.checkers)) {
    for (const [kind, more] of Object.entries(checker.unlisted ?? {})) count(kind, more);
  }
  return tally;
}

function remainder(rest: readonly Anomaly[]): Part {
  if (rest.length === 0) return null;
  return html`<p class="note">And ${plural(rest.length, 'further anomaly', 'further anomalies')}: see results.json.</p>`;
}

function anomalyEntry(anomaly: Anomaly, id: string, open: boolean, context: Context): Html {
  const mark = context.marks.get(id);
  const picture = clientLanes(anomaly, context.pairOf, context.faults) ?? cyclePicture(anomaly, context.pairOf);
  const surroundings = picture === null ? null : surroundingOperations(anomaly, context.pairOf);
  const cited = citedOperations({ ...anomaly, operations: surroundings ?? anomaly.operations }, id, context.pairOf);
  const summary = surroundings === null ? 'The operations as recorded' : 'Everything recorded at that time';
  const words = kindInWords(anomaly.kind);
  const links = html`${mark !== undefined && showLink(mark, context.endNs)}${nodesOf(anomaly)}`;
  return html`<details class="anomaly" id="${id}"${open && html` open`}>
<summary><span class="id">${id}</span> <b class="kind">${anomaly.kind}</b> <span>${anomaly.sentence}</span></summary>
${words !== null && html`<p class="note"><b>${anomaly.kind}</b>: ${words}.</p>`}
${links.text !== '' && html`<p class="links">${links}</p>`}
${picture}${id === anomalyId(0) && context.story}${picture === null ? cited : html`<details class="cited"><summary>${summary}</summary>${cited}</details>`}
${details(anomaly, picture !== null)}</details>
`;
}

function showLink(mark: AnomalyMark, endNs: number): Html {
  const [from, to] = neighbourhood(mark, endNs);
  return html`<a href="#timeline" data-range="${from / 1e9},${to / 1e9}">Show ${mark.id} on the timeline</a>`;
}

function nodesOf({ nodes }: Anomaly): Part {
  return nodes !== undefined && nodes.length > 0 && html` <span class="note">Seen on ${nodes.join(', ')}</span>`;
}

/** Renders an anomaly's remaining facts in a collapsed section, omitting those already shown in its diagram. */
function details({ details: facts = {} }: Anomaly, isPictured: boolean): Part {
  const told = Object.entries(facts).filter(([name]) => !isPictured || !pictured.includes(name));
  if (told.length === 0) return null;
  const entries = told.map(([name, value]) => html`<div><dt>${name}</dt><dd>${previewValue(value, 2000)}</dd></div>`);
  return html`<details class="cited"><summary>Details as data</summary><dl class="facts code">${entries}</dl></details>`;
}

const pictured: readonly string[] = ['transactions', 'edges', 'order'];

/** The maximum number of transactions drawn per cycle. The complete cycle is in results.json. */
const mostShown = 12;

/** Draws a cycle of transactions, showing what each one did and why it precedes the next. Returns null if there is no cycle. */
export function cyclePicture(anomaly: Anomaly, pairOf: PairOf): Html | null {
  const members = membersOf(anomaly, pairOf);
  if (members.length === 0) return null;
  const shown = members.slice(0, mostShown);
  const left = members.length - shown.length;
  const last = members.at(-1);
  const bars = new TimeBars(shown.flatMap(({ pair }) => pair ?? []));
  const rest: Part = left > 0 && html`<li class="edge">and ${plural(left, 'transaction')} more: see results.json</li>`;
  return html`<ol class="cycle" aria-label="The cycle">
${shown.map((member, at) => html`${transaction(member, bars)}${at < members.length - 1 && edge(member, '↓')}`)}${rest}${last !== undefined && edge(last, `↩ back to ${members[0]?.name ?? ''}:`)}</ol>
${legend(members)}`;
}

function legend(members: readonly Member[]): Html {
  const kinds = [...new Set(members.map(({ kind }) => kind))];
  const entries = kinds.flatMap((kind) => {
    const words = edgeInWords(kind);
    return words === null ? [] : [html`<li><b>${kind}</b>: ${words}</li>`];
  });
  return html`<ul class="kinds note">${entries}</ul>`;
}

/** A transaction in a cycle, with the reason it must precede the next one. */
interface Member {
  readonly name: string;
  readonly pair: Pair | undefined;
  readonly kind: string;
  readonly reason: string;
}

function membersOf({ details }: Anomaly, pairOf: PairOf): Member[] {
  const { transactions, edges } = details ?? {};
  if (!Array.isArray(transactions) || !Array.isArray(edges) || transactions.length !== edges.length) return [];
  return transactions.flatMap((one: unknown, at): Member[] => {
    const to: unknown = edges[at];
    if (!isRecord(one) || !isRecord(to)) return [];
    const index = one['completion'] ?? one['invocation'];
    const pair = typeof index === 'number' ? pairOf(index) : undefined;
    return [{ name: `T${one['transaction']}`, pair, kind: String(to['kind']), reason: String(to['reason']) }];
  });
}

function transaction({ name, pair }: Member, bars: TimeBars): Html {
  if (pair === undefined) {
    return html`<li class="transaction"><b>${name}</b> missing in the stored history</li>
`;
  }
  const { invocation, completion } = pair;
  const did = transactionWords(completion?.type === 'ok' ? completion.value : invocation.value);
  const by = html`<span class="note">${clientOf(pair)}, ${completion?.type ?? 'open'}</span>`;
  return html`<li class="transaction"><b>${name}</b> <span class="code">${did}</span> ${by}${bars.draw(pair)}</li>
`;
}

function edge({ kind, reason }: Member, way: string): Html {
  return html`<li class="edge">${way} <b>${kind}</b> ${reason}</li>
`;
}
