// Describes operations for the report, and renders the table of those that an anomaly cites as its
// proof. An anomaly cites them by their indexes in the history.

import { isDeepStrictEqual } from 'node:util';
import { shortenError } from '../../base/error-text.ts';
import { plural, truncateText } from '../../base/format.ts';
import type { Anomaly, Results } from '../../checker/verdict.ts';
import { indicesOf, nodeOf, type Operation, type Pair, pairOperations, sessionOf } from '../../history/operation.ts';
import { formatTimeOf, previewValue } from '../format.ts';
import { type Html, html } from '../html.ts';
import { describeLogRequest, describeLogResult, logHighlights } from '../log/log-text.ts';
import { formatTransaction } from '../micro-operations.ts';
import { outcomeWord } from '../page-data.ts';
import { TimeBars } from '../timeline/time-bars.ts';
import { listedAnomalies, momentLink } from '../timeline/timeline.ts';

/** The maximum number of operations shown for one anomaly. */
const maxCitedOperations = 24;

/** The history indices of the operations that the page shows as proof of its anomalies. */
export function citedIndices(results: Results): number[] {
  const listed = listedAnomalies(results).flat();
  return listed.flatMap((index) => results.anomalies[index]?.operations.slice(0, maxCitedOperations) ?? []);
}

/** Looks up an operation by its invocation index or completion index. */
export type PairLookup = (index: number) => Pair | undefined;

export function indexPairs(operations: readonly Operation[]): PairLookup {
  const pairs = new Map<number, Pair>();
  for (const pair of pairOperations(operations)) {
    for (const index of indicesOf(pair)) {
      pairs.set(index, pair);
    }
  }
  return (index) => {
    const unpaired = operations[index];
    return pairs.get(index) ?? (unpaired && { invocation: unpaired, completion: null });
  };
}

/** Describes the client that issued an operation, such as `client 3 on n1`. */
export function describeClient(pair: Pair): string {
  const node = nodeOf(pair);
  const process = sessionOf(pair.invocation);
  const client = process === 'nemesis' ? 'nemesis' : `client ${process}`;
  return `${client}${node === undefined ? '' : ` on ${node}`}`;
}

const headerCells = [
  html`<th class="num">operation</th>`,
  html`<th>client</th>`,
  html`<th>request and result</th>`,
  html`<th>outcome</th>`,
  html`<th class="num">time</th>`,
  html`<th class="when">when (not to scale)</th>`,
];

/**
 * Renders a table of the operations that an anomaly cites, showing each one's client, request and
 * outcome, and how they overlapped.
 */
export function citedOperations(anomaly: Anomaly, id: string, pairOf: PairLookup): Html | null {
  if (anomaly.operations.length === 0) {
    return null;
  }
  const cited = anomaly.operations.slice(0, maxCitedOperations);
  const pairs = new Set(cited.flatMap((index) => pairOf(index) ?? []));
  const missing = cited.filter((index) => pairOf(index) === undefined);
  const rest = anomaly.operations.length - cited.length;

  const bars = new TimeBars([...pairs]);
  const rows = [...pairs]
    .sort((a, b) => a.invocation.index - b.invocation.index)
    .map((pair) => row(pair, bars, anomaly));
  const missingRows = missing.map(
    (index) => html`<tr><td class="num">${index}</td><td colspan="5">missing in the stored history</td></tr>`,
  );
  const restNote = rest > 0 ? html`<p class="note">And ${plural(rest, 'more operation')}: see results.json.</p>` : null;
  return html`<div class="scroll" role="group" aria-label="Operations of ${id}" tabindex="0"><table class="stack operations">
<thead><tr>${headerCells}</tr></thead>
<tbody>${rows}${missingRows}</tbody></table></div>
${restNote}`;
}

function row(pair: Pair, bars: TimeBars, anomaly: Anomaly): Html {
  const highlights = resultHighlights(pair, anomaly).map((text) => html`<br><em>${text}</em>`);
  return html`<tr><td class="num" data-label="operation">${operationLink(pair)}</td><td>${describeClient(pair)}</td>
<td class="code value">${describeOperation(pair)}${highlights}</td>
<td>${outcomeLabel(pair)}</td>
<td class="num">${timeRange(pair)}</td><td class="when">${bars.draw(pair)}</td></tr>
`;
}

/** Renders an operation's indices. If it has a time, they link to that moment of the timeline. */
export function operationLink({ invocation, completion }: Pair): Html | string {
  const indices = completion === null ? `#${invocation.index}` : `#${invocation.index}, #${completion.index}`;
  if (invocation.time === undefined) {
    return indices;
  }
  const href = momentLink(invocation.time, `op${invocation.index}`);
  return html`<a href="${href}">${indices}</a>`;
}

function outcomeLabel({ completion }: Pair): Html {
  const outcome = outcomeWord(completion?.type ?? 'open');
  const label = html`<span class="type ${outcome}">${outcome}</span>`;
  const error = completion?.error;
  if (error === undefined) {
    return label;
  }
  return html`${label} <span class="code">${error.code}: ${shortenError(error.message)}</span>`;
}

function timeRange({ invocation, completion }: Pair): Html | null {
  if ((invocation.fileTime ?? invocation.time) === undefined) {
    return null;
  }
  const start = formatTimeOf(invocation);
  return completion === null ? html`${start}` : html`${start} – <br>${formatTimeOf(completion)}`;
}

/**
 * Describes an operation, for example as `write x 1` or `read x → 2`. For a transaction, lists its
 * parts.
 */
export function describeOperation(pair: Pair): string {
  const { f, key } = pair.invocation;
  if (f === 'txn') {
    return describeValues(pair);
  }
  return `${key === undefined ? f : `${f} ${key}`} ${describeValues(pair)}`.trimEnd();
}

/**
 * Describes an operation's request and result, such as `[1,2]` or `→ 2`. A result that only repeats
 * the request is left out.
 */
export function describeValues({ invocation, completion }: Pair, maxLength?: number): string {
  const { f, value: input } = invocation;
  const returned = completion?.type === 'ok' ? completion.value : undefined;
  // Operations on a workload's log, such as a Kafka topic, have their own format. For all others,
  // this is null.
  const logRequest = describeLogRequest(invocation);
  if (f === 'txn' && logRequest === null) {
    return formatTransaction(returned ?? input);
  }
  // A null input, as in a read, means that there is no argument.
  const request = input ?? undefined;
  const argument = previewValue(logRequest ?? request, maxLength);
  if (returned === undefined || isDeepStrictEqual(returned, request)) {
    return argument;
  }
  const result = describeLogResult({ invocation, completion }) ?? returned;
  return `${argument} → ${previewValue(result, maxLength)}`.trimStart();
}

/**
 * Returns short statements that highlight the relevant part of a long result, such as whether a
 * list contains the element that the anomaly is about.
 */
export function resultHighlights(pair: Pair, anomaly: Anomaly): string[] {
  // If a read returned a set or a list, say whether it contains the anomaly's element.
  const value = pair.completion?.value;
  const element = anomaly.details?.['element'];
  if (Array.isArray(value) && (typeof element === 'number' || typeof element === 'string')) {
    const count = value.filter((each) => each === element).length;
    const negation = count === 0 ? 'not ' : '';
    const repetition = count > 1 ? ` ${count} times` : '';
    return [`${quoted(element)} is ${negation}among them${repetition}`];
  }
  return logHighlights(pair, anomaly);
}

function quoted(message: string | number): string {
  return truncateText(JSON.stringify(message), 60);
}
