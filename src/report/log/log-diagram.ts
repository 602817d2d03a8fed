// Draws an anomaly in an ordered log that clients use, such as a Kafka partition, as a table.
// Columns are positions in the log, and rows are responses to clients. A *mark* (✗) shows what is
// wrong:
//
//   offset                 3     4           6
//   acknowledged           "a"   "b"         "c"
//   consumer 1, poll #7    "a"
//   consumer 1, poll #9          ✗ skipped   "c"
//
// A cell shows the facts about its position, usually which entry is there. Rows that are not cited
// give context. `unit` is the system's word for a position, such as `offset` or `revision`.

import { abbreviate, truncateText } from '../../base/format.ts';
import { ownValue, recordOf } from '../../base/value-checks.ts';
import { isIntegerFrom } from '../../checker/log/calls.ts';
import { quote } from '../../checker/log/log.ts';
import type { Anomaly } from '../../checker/verdict.ts';
import { logPositionOf } from '../anomaly-descriptions.ts';
import { type Html, html } from '../html.ts';
import { describeClient } from '../sections/cited-operations.ts';
import { type Fact, formatEntry, logKey } from './log-calls.ts';
import { type Mark, markCells } from './log-marks.ts';
import type { LogIndex, Row } from './log-rows.ts';

const maxFactsPerCell = 4;
const maxNameLength = 60;

/**
 * The text for each kind of fact that is not a log entry, such as a watch's progress notification.
 */
const signs: Readonly<Record<string, string>> = {
  end: 'log ends here',
  start: 'starts here',
  progress: 'progress',
  compacted: 'compacted',
  compact: 'compacts to here',
};

interface Column {
  readonly position: number;
  /**
   * Narrow screens leave out the columns that are `far` from the anomaly, so that the marks need no
   * scrolling.
   */
  readonly className: 'near' | 'far';
  /** Whether known positions are left out between the previous column and this one. */
  readonly followsBreak: boolean;
}

/** Returns null if the anomaly is not about a log, or the history lacks its operations. */
export function logDiagram(anomaly: Anomaly, logs: LogIndex): Html | null {
  const position = logPositionOf(anomaly);
  const rows = position === null ? [] : logs.rowsOf(anomaly, position);
  if (position === null || rows.length === 0) {
    return null;
  }

  const key = logKey(anomaly.details?.['key']);
  const cited = rows.filter(({ isCited }) => isCited);
  const marks = markCells(anomaly, position, cited);
  const anchors = anchorsOf(anomaly, position);
  const acks = logs.acksAround(key, anchors);
  const columns = chooseColumns(anchors, [...acks, ...rows.flatMap(({ facts }) => facts)]);

  const { unit } = rows[0]!;
  const keyNote = key === undefined ? null : html`<small>of key ${quote(key)}</small>`;
  const headers = columns.map(
    (column) => html`<th scope="col" class="${column.className}">${column.followsBreak && '… '}${column.position}</th>`,
  );
  // If a whole range of entries is missing, it runs from `position` to `details.last`.
  const marksRange = marks.some((mark) => mark.position !== position && mark.position === anomaly.details?.['last']);
  const rangeNote = marksRange && ` Only the first and the last missing ${unit} are marked.`;
  const shown = rows.filter((row) => row.isCited || isInformative(row, columns));
  return html`<div class="scroll" role="group" aria-label="The log around ${unit} ${position}" tabindex="0"><table class="log-diagram">
<thead><tr><th scope="col">${unit} ${keyNote}</th>${headers}</tr></thead><tbody>
<tr class="acks"><th scope="row">acknowledged</th>${columns.map((column) => cell(column, acks))}</tr>
${shown.map((row) => responseRow(row, columns, marks))}</tbody></table></div>
<p class="note">The first row has what writers were told. Below are single responses, earliest first; those in bold are the proof.${rangeNote}</p>
`;
}

/**
 * Returns the *anchors*: the log positions that the anomaly names, around which the table is drawn.
 */
function anchorsOf({ details = {} }: Anomaly, position: number): number[] {
  // Each kind of anomaly has its own names for the positions in its details.
  const { last, end, reached, expected, compacted, positions } = details;
  const copies: unknown[] = Array.isArray(positions) ? positions.slice(0, 2) : [];
  const named = [position, last, end, reached, expected, compacted, ...copies];
  return [...new Set(named.filter((value) => isIntegerFrom(0, value)))];
}

/**
 * Chooses a column for each anchor and its neighbours. Positions may be sparse, so the neighbours
 * are the nearest positions that some response mentions.
 */
function chooseColumns(anchors: readonly number[], facts: readonly Fact[]): Column[] {
  const known = [...new Set([...anchors, ...facts.map(({ position }) => position)])].sort((a, b) => a - b);
  const ranks = anchors.map((anchor) => known.indexOf(anchor));
  const isSingle = anchors.length === 1;
  const isWithin = (radius: number, rank: number) => ranks.some((anchor) => Math.abs(anchor - rank) <= radius);
  const isShown = (rank: number) => isWithin(isSingle ? 3 : 1, rank);
  // Narrow screens always keep the column before the first anchor, as context.
  const isNear = (rank: number) => isWithin(isSingle ? 1 : 0, rank) || rank === Math.min(...ranks) - 1;

  return [...known.keys()].filter(isShown).map((rank, column) => ({
    position: known[rank]!,
    className: isNear(rank) ? 'near' : 'far',
    followsBreak: column > 0 && !isShown(rank - 1),
  }));
}

/** Whether a row has anything to show, in a cell or in its heading. */
function isInformative({ facts }: Row, columns: readonly Column[]): boolean {
  return facts.some((fact) => isRequested(fact) || columns.some(({ position }) => position === fact.position));
}

/**
 * Whether the client chose the fact's position, by asking to read from it or to compact up to it.
 * Such a position appears in the row's heading.
 */
function isRequested({ kind }: Fact): boolean {
  return kind === 'start' || kind === 'compact';
}

function responseRow(row: Row, columns: readonly Column[], marks: readonly Mark[]): Html {
  const { reader, pair, facts, isFinal, isCited } = row;
  const endPosition = isFinal ? facts.at(-1)?.position : undefined;
  const cells = columns.map((column) => {
    const mark = marks.find((candidate) => candidate.row === row && candidate.position === column.position);
    return cell(column, facts, mark?.label, column.position === endPosition);
  });
  const name = truncateText(reader ?? describeClient(pair), maxNameLength);
  return html`<tr class="${isCited ? 'proof' : 'context'}"><th scope="row">${name} <small>${describeCall(row)}</small></th>${cells}</tr>
`;
}

/** For example, `#9 final poll: empty` or `#3 watch "a" at 5`. */
function describeCall({ pair, index, isFinal, facts: [first] }: Row): string {
  const { f, value } = pair.invocation;
  const { prefix } = recordOf(value);
  const call = `#${index} ${isFinal ? 'final ' : ''}${f}${prefix ? ` ${quote(prefix)}` : ''}`;
  if (first === undefined) {
    return `${call}: empty`;
  }
  return isRequested(first) ? `${call} at ${first.position}` : call;
}

function cell({ position, className }: Column, facts: readonly Fact[], label?: string, isEnd = false): Html {
  const here = facts.filter((fact) => fact.position === position);
  if (here.length === 0 && label === undefined) {
    return html`<td class="${className}"></td>`;
  }

  const texts = abbreviate(here, maxFactsPerCell, (fact) => ownValue(signs, fact.kind) ?? formatEntry(fact));
  const lines = texts.map((text) => html`<div class="code">${text} </div>`);
  const endNote = isEnd && html`<small>ends here </small>`;
  if (label !== undefined) {
    return html`<td class="${className}"><div class="call impossible">${lines}${endNote}<small>✗ ${label}</small></div></td>`;
  }
  const isSign = here.every(({ kind }) => Object.hasOwn(signs, kind));
  return html`<td class="${className}"><div class="call${isSign && ' sign'}">${lines}${endNote}</div></td>`;
}
