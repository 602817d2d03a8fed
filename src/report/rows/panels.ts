// The Operations and Logs panels of the HTML report. This file renders their frames and embeds
// their rows as data (embed.ts). The page's script filters and draws the rows
// (browser/report/rows.ts).
//
// An *index* refers to the history, and a *position* to the rows of a panel. A row is *notable* if
// a finding involves it. If not all rows fit in the page, those near cited and notable rows are
// preferred.

import { stripVTControlCharacters } from 'node:util';
import { shortenError } from '../../base/error-text.ts';
import { formatCount, formatDuration, plural, truncateText } from '../../base/format.ts';
import { quantile } from '../../base/numbers.ts';
import { markKind } from '../../checker/findings.ts';
import type { Results } from '../../checker/verdict.ts';
import { isPredicateRead } from '../../history/micro-ops.ts';
import { indicesOf, nodeOf, type Operation, sessionOf } from '../../history/operation.ts';
import { previewValue } from '../format.ts';
import { type Content, type Html, html, scriptJson } from '../html.ts';
import type { AnalyzedHistory, LogLine, ReportInput } from '../input.ts';
import { type ClientOperation, clientOperations } from '../outcomes.ts';
import { outcomeWord } from '../page-data.ts';
import { citedIndices, describeValues } from '../sections/cited-operations.ts';
import { anomalyId, listedAnomalies } from '../timeline/timeline.ts';
import type { SourceRow } from './columns.ts';
import { embedRows, positionAt, type RowSource } from './embed.ts';
import type { Row } from './row.ts';

/** The maximum number of characters shown of a value or a log line. */
const maxTextLength = 2000;
const maxNameLength = 80;
const shortRunNs = 120e9;

/** A page with this many operations opens within two seconds. */
const maxOperations = 200_000;
/** The characters that their values share, although each gets at least `minValueLength`. */
const maxValueChars = 12_000_000;
const minValueLength = 60;
/** Beyond `maxOperations`, the operations in this slowest share are kept too. */
const slowShare = 0.01;

/** These limits ensure that the report of a short run stays below 1.5 MB. */
function logLimits({ operations }: AnalyzedHistory): Pick<RowSource, 'maxRows' | 'maxBytes'> {
  const endNs = operations.at(-1)?.time;
  const scale = endNs !== undefined && endNs < shortRunNs ? 1 : 4;
  return { maxRows: 5000 * scale, maxBytes: 150_000 * scale };
}

/**
 * Renders the searchable list of client operations. `file` is the name of the history file, to
 * which the page refers the reader for the rows that do not fit.
 */
export function operationsPanel(history: AnalyzedHistory, file: string): Html {
  const pairs = clientOperations(history.operations);
  const labels = operationLabels(history.results);
  const valueLength = Math.min(maxTextLength / 2, Math.max(minValueLength, Math.floor(maxValueChars / pairs.length)));

  const source: RowSource = {
    noun: 'operation',
    times: pairs.map(({ invocation }) => seconds(invocation.time)),
    rowAt: (position) => operationRow(pairs[position]!, labels, valueLength, history.isUnitless),
    cited: operationPositions(pairs, new Set(citedIndices(history.results))),
    notable: operationPositions(pairs, new Set(labels.keys())),
    required: pairs.length > maxOperations ? troubledPositions(pairs) : [],
    results: history.results,
    maxRows: maxOperations,
  };

  const columns = ['number', 'time', 'duration', 'client', 'node', 'f', 'key', 'text', 'outcome', 'anomaly', 'faults'];
  const filters = ['node', 'client', 'key', 'f', 'outcome', 'anomaly'];
  const headings = { text: 'argument → result', number: 'request, response', f: 'type' };
  return panel({ id: 'operations', title: 'Operations', columns, headings, filters, file, notes: [] }, source);
}

/** The positions of the operations that did not succeed, or were among the slowest. */
function troubledPositions(pairs: readonly ClientOperation[]): number[] {
  const slowNs = quantile(Float64Array.from(pairs, ({ latencyNs }) => latencyNs ?? 0).sort(), 1 - slowShare) ?? 0;
  return pairs.flatMap(({ outcome, latencyNs }, position) =>
    outcome !== 'ok' || (latencyNs ?? 0) > slowNs ? position : [],
  );
}

/** The positions of the operations whose invocation or completion is among `indices`. */
function operationPositions(pairs: readonly ClientOperation[], indices: ReadonlySet<number>): number[] {
  return pairs.flatMap((pair, position) => {
    const isIncluded = indicesOf(pair).some((index) => indices.has(index));
    return isIncluded ? [position] : [];
  });
}

/**
 * The contents of the `anomaly` column, by history index: kinds of findings, and ids of anomalies,
 * such as `A1`.
 */
function operationLabels({ findings, anomalies }: Results): ReadonlyMap<number, readonly string[]> {
  const labels = new Map<number, string[]>();
  for (const finding of findings) {
    for (const index of finding.operations) {
      labels.getOrInsert(index, []).push(markKind(finding));
    }
  }
  for (const [anomalyIndex, { operations }] of anomalies.entries()) {
    for (const index of operations) {
      labels.getOrInsert(index, []).push(anomalyId(anomalyIndex));
    }
  }
  return labels;
}

/**
 * `isUnitless` means that the times in the history's file have no known unit. Each unit is then
 * stored as one second, and durations are shown as bare numbers.
 */
function operationRow(
  pair: ClientOperation,
  labels: ReadonlyMap<number, readonly string[]>,
  valueLength: number,
  isUnitless = false,
): SourceRow {
  const { invocation, completion, outcome, latencyNs } = pair;
  const indices = indicesOf(pair);
  const shortName = (value: string | number = ''): string => truncateText(String(value), maxNameLength);
  const error = completion?.error;
  const anomaly = [...new Set(indices.flatMap((index) => labels.get(index) ?? []))];
  const formatLatency = isUnitless ? (ns: number) => String(Math.round(ns / 1e9)) : formatDuration;
  return {
    indices,
    time: seconds(invocation.time),
    end: seconds(completion?.time) ?? undefined,
    cells: {
      ...(invocation.fileTime !== undefined && { time: shortName(invocation.fileTime) }),
      duration: latencyNs === null ? '' : formatLatency(latencyNs),
      client: shortName(sessionOf(invocation)),
      node: shortName(nodeOf(pair)),
      f: shortName(invocation.f),
      key: [...new Set(keysOf(invocation).map(shortName))],
      text: describeValues(pair, anomaly.length > 0 ? maxTextLength / 2 : valueLength),
      outcome: outcomeWord(outcome),
      error: error === undefined ? '' : shortenError(`${error.code}: ${error.message}`, maxTextLength),
      anomaly,
    },
  };
}

export function keysOf({ f, key, value }: Operation): string[] {
  if (f !== 'txn' || !Array.isArray(value)) {
    return key === undefined ? [] : [String(key)];
  }
  // A transaction is a list of `[function, key, value]`, or `[function, predicate, result]`.
  return value
    .filter((microOp) => Array.isArray(microOp) && microOp.length > 1 && !isPredicateRead(microOp))
    .map(([, microKey]: unknown[]) => previewValue(microKey));
}

/** Renders the searchable list of what the nodes printed. */
export function logsPanel(input: ReportInput): Html {
  const { lines, problems } = input.output;
  const { findings } = input.results;
  const times = lines.map(({ time }) => time);
  // Finds the lines that were printed at the times of these operations.
  const positionsOf = (indices: readonly number[]): number[] =>
    indices.map((index) => positionAt(times, seconds(input.operations[index]?.time) ?? 0));
  const labels = logLabels(input.results, lines);
  const source: RowSource = {
    noun: 'line',
    times,
    rowAt: (position) => logRow(lines[position]!, labels.get(position) ?? []),
    cited: [...labels.keys(), ...positionsOf(citedIndices(input.results))],
    notable: positionsOf(findings.flatMap(({ operations }) => operations)),
    results: input.results,
    ...logLimits(input),
  };

  const untimed = times.filter((time) => time === null).length;
  const notes = [...problems];
  if (untimed > 0) {
    notes.push(`No time was recorded for ${plural(untimed, 'line')}, listed last and in every range.`);
  }

  // The simulator writes both streams to one file, so its lines must not be labelled `stdout`.
  const filters = input.test.options.backend === 'sim' ? ['node'] : ['node', 'stream'];
  const columns = ['time', ...filters, 'text', 'source', 'anomaly', 'faults'];
  const file = 'nodes/*/stdout.log and stderr.log in the run’s folder';
  return panel({ id: 'logs', title: 'Logs', columns, headings: {}, filters, file, notes }, source);
}

/** The ids of the anomalies that cite a line of a log, by that line's position. */
function logLabels(results: Results, lines: readonly LogLine[]): ReadonlyMap<number, readonly string[]> {
  const labels = new Map<number, string[]>();
  for (const anomalyIndex of listedAnomalies(results).flat()) {
    const { nodes, details } = results.anomalies[anomalyIndex] ?? {};
    if (typeof details?.['line'] !== 'number') {
      continue;
    }
    const isCited = ({ node, stream, line }: LogLine): boolean =>
      line === details['line'] && node === nodes?.[0] && `${stream}.log` === details['source'];
    const position = lines.findIndex(isCited);
    if (position >= 0) {
      labels.getOrInsert(position, []).push(anomalyId(anomalyIndex));
    }
  }
  return labels;
}

function logRow({ node, stream, line, time, source, text }: LogLine, anomaly: readonly string[]): Row {
  const plainText = stripVTControlCharacters(truncateText(text, maxTextLength)).trimEnd();
  const cells = { node, stream, text: plainText, source: truncateText(source, 2 * maxNameLength), anomaly };
  return { items: [`${node}/${stream}.log:${line}`], time, cells };
}

function seconds(ns: number | undefined): number | null {
  return ns === undefined ? null : ns / 1e9;
}

interface PanelLayout {
  readonly id: string;
  readonly title: string;
  readonly columns: readonly string[];
  /** The headings of the columns that are not headed by their names. */
  readonly headings: Readonly<Record<string, string>>;
  /** The columns that have a filter of their own. */
  readonly filters: readonly string[];
  /** The file that has the rows that the page leaves out. */
  readonly file: string;
  readonly notes: readonly string[];
}

function panel(layout: PanelLayout, source: RowSource): Html {
  const { id, title, notes } = layout;
  const content =
    source.times.length === 0 ? html`<p class="note">No ${source.noun}s were recorded.</p>` : list(layout, source);
  return html`<section id="${id}" class="rows" aria-labelledby="${id}-title"><h2 id="${id}-title">${title}</h2>
${content}${notes.map((note) => html`<p class="note">${note}</p>`)}</section>`;
}

function list({ id, title, columns, headings, filters, file }: PanelLayout, source: RowSource): Html {
  const { packed, count } = embedRows(source);
  const omitted = count < source.times.length ? omissionNote(source, count, file) : null;
  const searchBox = html`<input type="search" name="search" aria-label="Search ${id}" placeholder="Search">`;
  const headerCells = columns.map((column) => html`<th data-column="${column}">${headings[column] ?? column}</th>`);

  return html`<noscript><p class="note">This list needs JavaScript. Its data is in ${file}.</p></noscript>
<form aria-label="Filter ${id}">${searchBox}${filters.map((name) => filterControl(name, headings[name] ?? name))}</form>
<p class="note count"><output></output> <button type="button" hidden>Show all</button></p>
<div class="list" role="group" aria-label="${title}; the arrow keys move the time cursor" tabindex="0"><table>
<thead><tr>${headerCells}</tr></thead><tbody></tbody></table></div>
${omitted}<script type="application/json" id="${id}-data">${scriptJson(packed)}</script>`;
}

function omissionNote({ times, noun, required }: RowSource, embeddedCount: number, file: string): Html {
  const share = `${formatCount(embeddedCount)} of ${plural(times.length, noun)}`;
  const nearest = 'those nearest to anomalies, faults, and the start and end of the run';
  const selection =
    required === undefined ? nearest : `all that failed, had an unknown outcome or were slow, and ${nearest}`;
  const omitted = formatCount(times.length - embeddedCount);
  return html`<p class="note omitted">This page has ${share}: ${selection}.
The other ${omitted} are not searched here. The list marks each gap; all are in ${file}.</p>`;
}

/**
 * Renders a column's filter. Clients and keys get a text field, because there can be thousands.
 * Other columns get a menu, which the page's script fills.
 */
function filterControl(name: string, label: string): Content {
  const isTyped = name === 'client' || name === 'key';
  const control = isTyped
    ? html`<input name="${name}" placeholder="any">`
    : html`<select name="${name}"><option value="">any</option></select>`;
  return html`<label data-column="${name}">${label} ${control}</label>`;
}
