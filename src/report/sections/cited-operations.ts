import { plural, truncateText } from '../../base/format.ts';
import { isRecord } from '../../base/value-checks.ts';
import type { Anomaly } from '../../checker/verdict.ts';
import { indicesOf, nodeOf, type Operation, type Pair, pairOperations, sessionOf } from '../../history/operation.ts';
import { formatTime, isDeliveries, previewValue } from '../format.ts';
import { type Content, type Html, html } from '../html.ts';
import { formatTransaction } from '../micro-operations.ts';
import { TimeBars } from '../timeline/time-bars.ts';
import { operationId } from '../timeline/timeline.ts';

/** The maximum number of operations shown for one anomaly. */
export const maxCitedOperations = 24;

/** Looks up an operation by its invocation index or completion index. */
export type PairLookup = (index: number) => Pair | undefined;

export function indexPairs(operations: readonly Operation[]): PairLookup {
  const pairs = new Map<number, Pair>();
  for (const pair of pairOperations(operations)) {
    for (const index of indicesOf(pair)) pairs.set(index, pair);
  }
  return (index) => {
    const unpaired = operations[index];
    return pairs.get(index) ?? (unpaired && { invocation: unpaired, completion: null });
  };
}

/** Describes the client that issued an operation, such as `process 3 on n1`. */
export function describeClient(pair: Pair): string {
  const node = nodeOf(pair);
  const process = sessionOf(pair.invocation);
  const client = process === 'nemesis' ? 'nemesis' : `process ${process}`;
  return `${client}${node === undefined ? '' : ` on ${node}`}`;
}

/**
 * Returns the operations to draw for an anomaly: the cited operations, plus any faults and same-key operations that fall between them. Returns null
 * if there are too many.
 */
export function surroundingOperations({ operations, details }: Anomaly, pairOf: PairLookup): readonly number[] | null {
  const [first = 0, last = 0] = [operations[0], operations.at(-1)];
  if (last - first > 8 * maxCitedOperations) return null;
  const indexes = new Set<number>(operations);
  for (let index = first; index <= last; index++) {
    const invocation = pairOf(index)?.invocation;
    if (invocation === undefined) continue;
    const isRelated = invocation.process === 'nemesis' || invocation.key === details?.['key'];
    if (isRelated) indexes.add(invocation.index);
    if (indexes.size > maxCitedOperations) return null;
  }
  return [...indexes];
}

/** Renders a table of the operations that an anomaly cites, showing each one's client, request and outcome, and how they overlapped. */
export function citedOperations(anomaly: Anomaly, id: string, pairOf: PairLookup): Html {
  if (anomaly.operations.length === 0) return html`<p class="note">This anomaly cites no operations.</p>`;
  const cited = anomaly.operations.slice(0, maxCitedOperations);
  const pairs = new Set(cited.flatMap((index) => pairOf(index) ?? []));
  const missing = cited.filter((index) => pairOf(index) === undefined);
  const rest = anomaly.operations.length - cited.length;
  const bars = new TimeBars([...pairs]);
  const rows = [...pairs]
    .sort((a, b) => a.invocation.index - b.invocation.index)
    .map((pair) => row(pair, bars, anomaly, operationId(id, pair.invocation.index)));
  return html`<div class="scroll" role="group" aria-label="Operations of ${id}" tabindex="0"><table class="stack operations">
<thead><tr><th class="num">operation</th><th>client</th><th>request and result</th><th>outcome</th><th class="num">time</th><th class="when">when (not to scale)</th></tr></thead>
<tbody>${rows}${missing.map((index) => html`<tr><td class="num">${index}</td><td colspan="5">missing in the stored history</td></tr>`)}</tbody></table></div>
${rest > 0 && html`<p class="note">And ${plural(rest, 'more operation')}: see results.json.</p>`}`;
}

function row(pair: Pair, bars: TimeBars, anomaly: Anomaly, id: string): Html {
  const { invocation, completion } = pair;
  const outcome = completion?.type ?? 'open';
  const error = completion?.error;
  const numbers = completion === null ? `${invocation.index}` : `${invocation.index}–${completion.index}`;
  const times =
    invocation.time !== undefined &&
    html`${formatTime(invocation.time)}${completion !== null && html` – <br>${formatTime(completion.time)}`}`;
  return html`<tr id="${id}"><td class="num" data-label="operation">${numbers}</td><td>${describeClient(pair)}</td>
<td class="code value">${describeOperation(pair)}${resultHighlights(completion?.value, anomaly).map((sentence) => html`<br><em>${sentence}</em>`)}</td>
<td><span class="type ${outcome}">${outcome}</span>${error !== undefined && html` <span class="code">${error.code}: ${truncateText(error.message, 160)}</span>`}</td>
<td class="num">${times}</td><td class="when">${bars.draw(pair)}</td></tr>
`;
}

/** Describes an operation, for example as `write x 1` or `read x → 2`. For a transaction, lists its parts. */
function describeOperation({ invocation, completion }: Pair): Content {
  const { f, key, value: input } = invocation;
  const returned = completion?.type === 'ok' ? completion.value : undefined;
  if (f === 'txn') return formatTransaction(returned ?? input);
  const name = key === undefined ? f : `${f} ${key}`;
  const argument = input === null || input === undefined ? '' : ` ${previewValue(input)}`;
  const hasResult = returned !== undefined && JSON.stringify(returned) !== JSON.stringify(input);
  return `${name}${argument}${hasResult ? ` → ${previewValue(returned)}` : ''}`;
}

/**
 * Returns short statements that highlight the relevant part of a long result, such as whether a list contains the element that the anomaly is about.
 */
export function resultHighlights(value: unknown, { details: facts }: Anomaly): string[] {
  if (!isRecord(facts)) return [];
  const { element } = facts;
  if (Array.isArray(value) && (typeof element === 'number' || typeof element === 'string')) {
    const description = value.includes(element) ? 'is among them' : 'is not among them';
    return [`${quoted(element)} ${description}`];
  }
  if (!isDeliveries(value)) return [];
  const { message, position } = facts;
  const notes: string[] = [];
  if (typeof position === 'number') {
    const delivered = value.messages[position - value.from];
    if (delivered !== undefined) notes.push(`at position ${position}: ${quoted(delivered)}`);
  }
  if (typeof message === 'string') {
    const index = value.messages.indexOf(message);
    notes.push(
      index < 0 ? `${quoted(message)} is not among them` : `${quoted(message)} is at position ${value.from + index}`,
    );
  }
  return notes;
}

function quoted(message: string | number): string {
  return truncateText(JSON.stringify(message), 60);
}
