// Reduces the thousands of rows before an anomaly to an explanation that a person can read, and
// names the row that caused the anomaly.
//
// Priority 1 is the most important. A *wrong row* (`isViolation`) shows something that a correct
// system would not do.

import { isDeepStrictEqual } from 'node:util';
import { concurrencyNs } from '../../checker/findings.ts';
import type { AnomalyFocus, DiagramRow, Explanation } from '../../system/explanation.ts';
import { distanceFrom } from '../rows/embed.ts';
import { maxImportantPriority } from './diagram-data.ts';
import type { MissingSync } from './missing-sync.ts';
import { collapseRepeats } from './repeats.ts';
import { countRows } from './routine-rows.ts';

export const maxRows = 60;

/** A pre-vote this close to the start of an election belongs to that election. */
const preVoteWindowNs = 100e6;

/**
 * Chooses the rows that the explanation shows. The explanation starts at the last leader election
 * before the anomaly. Earlier rows are included only if the anomaly is about them or they start a
 * fault that is still active. If there are too many rows, the most important ones are kept, with
 * ties going to the most recent.
 *
 * `violation` is the finding's first violation of a Raft invariant. It becomes the cause, unless a
 * node has a wrong row at the same time or earlier.
 */
export function chooseRows(allRows: readonly DiagramRow[], focus: AnomalyFocus, violation?: DiagramRow): Explanation {
  const explanation = selectRows(allRows, focus);
  const { cause } = explanation;
  // A wrong response to a client (a row with an `operation`) is only a symptom, so it never takes
  // precedence over `violation`.
  if (
    violation === undefined ||
    (cause !== null && cause.operation === undefined && cause.timeNs <= violation.timeNs)
  ) {
    return explanation;
  }
  const rows = [...allRows.filter(({ text }) => text !== violation.text), violation];
  return selectRows(
    rows.sort((a, b) => a.timeNs - b.timeNs),
    focus,
    violation,
  );
}

/**
 * Chooses the rows again, with a missing fsync as the cause. `write` is the row of the disk write
 * that a power cut has undone.
 *
 * If the missing fsync is only suspected, an existing cause in `explanation` is kept. But a data
 * loss or a wrong response to a read is replaced even then, since it may be a mere symptom.
 */
export function withMissingSync(
  explanation: Explanation,
  allRows: readonly DiagramRow[],
  focus: AnomalyFocus,
  { write, cause, isCertain }: MissingSync,
): Explanation {
  const rival = explanation.cause;
  const isRead = focus.operations.some(
    ({ invocation, completion }) =>
      focus.traits.isRead(invocation) && completion !== null && completion.index === rival?.operation,
  );
  if (!isCertain && rival !== null && !rival.isDataLoss && !isRead) {
    return explanation;
  }

  const isOnNode = ({ nodes }: DiagramRow): boolean => nodes.includes(cause.nodes[0]!);
  const cut = allRows.findLast((row) => row.kind === 'crash' && isOnNode(row) && row.timeNs <= cause.timeNs);
  const restart = allRows.find((row) => row.kind === 'start' && isOnNode(row) && row.timeNs >= cause.timeNs);
  // If a node's trace already has a row for the write, use that row, which also shows the data.
  const traced = allRows.find(
    (row) => row.timeNs === write.timeNs && isOnNode(row) && isDeepStrictEqual(row.write, write.write),
  );
  const rows = allRows.map(
    (row): DiagramRow => ([cut, restart, traced].includes(row) ? { ...row, priority: 1, isCited: true } : row),
  );
  // Insert the cause directly after the power cut. A simulated restart can have the same timestamp,
  // and must come after the cause.
  rows.splice(cut === undefined ? 0 : allRows.indexOf(cut) + 1, 0, ...(traced ? [cause] : [write, cause]));
  rows.sort((a, b) => a.timeNs - b.timeNs);
  return { ...selectRows(rows, focus, cause), fault: cut?.fault };
}

function selectRows(allRows: readonly DiagramRow[], focus: AnomalyFocus, knownCause?: DiagramRow): Explanation {
  const startNs = findStartNs(allRows, focus);
  const activeFaults = activeFaultRows(allRows, startNs);
  const inRange = allRows.filter((row) => row.timeNs >= startNs || row.isCited === true || activeFaults.includes(row));

  const relevant = withoutPrevotes(inRange);
  const important = relevant.filter(({ priority }) => priority <= maxImportantPriority);
  const eligible = relevant.length <= maxRows ? relevant : important;

  // The cause is always kept.
  const cause = knownCause ?? findCause(eligible, focus) ?? null;
  const candidates = collapseRepeats(eligible, cause);
  const rank = (row: DiagramRow): number => (row === cause ? 0 : row.priority);
  const bestFirst = candidates.toSorted((a, b) => rank(a) - rank(b) || b.timeNs - a.timeNs);
  const chosen = new Set(bestFirst.slice(0, maxRows));
  const rows = candidates.filter((row) => chosen.has(row));

  const messages = countMessages(inRange) - countMessages(rows);
  return { rows, cause, omitted: { messages, others: countRows(inRange) - rows.length - messages } };
}

/**
 * Makes `stall`, the row that explains a lack of progress, the cause. If the previous cause was a
 * wrong row, its text is appended to that of `stall`.
 */
export function withStallCause(explanation: Explanation, stall: DiagramRow): Explanation {
  const { cause } = explanation;
  const row = cause?.isViolation
    ? { ...stall, text: `${stall.text}. Earlier, ${cause.text}`, source: cause.source }
    : stall;
  return withCause(explanation, row);
}

/** Adds a row that sums up evidence from the whole run, and makes it the cause. */
export function withCause({ rows, omitted }: Explanation, cause: DiagramRow): Explanation {
  return { rows: [...rows, cause].sort((a, b) => a.timeNs - b.timeNs), cause, omitted };
}

/**
 * Returns the row that caused the anomaly. That is usually the first wrong row, since later ones
 * tend to follow from it.
 */
function findCause(rows: readonly DiagramRow[], focus: AnomalyFocus): DiagramRow | undefined {
  const { anomaly, cited } = focus;
  if (anomaly.kind === 'node-crash') {
    const crashedNode = anomaly.nodes?.[0];
    return crashedNode === undefined ? undefined : findCrashCause(rows, crashedNode);
  }

  // Ignore crashes, and wrong responses to operations that the anomaly does not cite, because they
  // do not explain this anomaly.
  const violations = rows.filter(({ isViolation, kind }) => isViolation && kind !== 'crash');
  // A mistake that clients saw must be about their operations, or have happened around them.
  const sinceNs = cited.size > 0 && focus.stall === undefined ? focus.fromNs - concurrencyNs : Number.NEGATIVE_INFINITY;
  return violations.find(({ operation, isCited, timeNs }) =>
    operation === undefined ? isCited || timeNs >= sinceNs : cited.has(operation),
  );
}

/** Returns the data loss that the crashed process ran into, or else the crash itself. */
function findCrashCause(rows: readonly DiagramRow[], node: string): DiagramRow | undefined {
  const nodeRows = rows.filter(({ nodes }) => nodes.includes(node));
  const crashIndex = nodeRows.findLastIndex(({ kind, isViolation }) => kind === 'crash' && isViolation);
  // The process has run since the node's previous crash, or since the beginning if there was none.
  const startIndex = nodeRows.findLastIndex(({ kind }, index) => kind === 'crash' && index < crashIndex) + 1;
  const processRows = nodeRows.slice(startIndex, crashIndex + 1);
  return processRows.find(({ isDataLoss }) => isDataLoss) ?? nodeRows[crashIndex];
}

/** Drops the rows that no explanation would show, whichever rows follow. */
export function withoutOldRows(rows: readonly DiagramRow[], focus: AnomalyFocus): DiagramRow[] {
  const startNs = findStartNs(rows, focus);
  return rows.filter(
    (row) =>
      row.timeNs >= startNs ||
      row.isCited ||
      row.election ||
      row.write ||
      row.fault !== undefined ||
      row.kind === 'crash' ||
      row.kind === 'start',
  );
}

function countMessages(rows: readonly DiagramRow[]): number {
  return countRows(rows.filter(({ kind }) => ['message', 'late', 'lost'].includes(kind)));
}

/**
 * Returns the time at which the explanation starts: the beginning of the last successful election
 * before the anomaly. If the anomaly is a protocol rule violation, the explanation goes back one
 * more successful election.
 */
function findStartNs(allRows: readonly DiagramRow[], { fromNs, rule }: AnomalyFocus): number {
  const elected = allRows.filter(({ election, timeNs }) => election === 'won' && timeNs <= fromNs);
  const winningRow = elected.at(rule === null ? -1 : -2) ?? elected[0];
  if (winningRow === undefined) {
    return 0;
  }
  const campaignStart = allRows.findLast(
    ({ election, timeNs, nodes }) =>
      election === 'started' && timeNs <= winningRow.timeNs && nodes[0] === winningRow.nodes[0],
  );
  return campaignStart?.timeNs ?? winningRow.timeNs;
}

/** Returns the starting row of each fault that was still active at `atNs`. */
function activeFaultRows(allRows: readonly DiagramRow[], atNs: number): DiagramRow[] {
  const before = allRows.filter(({ fault, timeNs }) => fault !== undefined && timeNs < atNs);
  // A healed fault has two rows, its start and its end, so an active fault has only one.
  return [...Map.groupBy(before, ({ fault }) => fault).values()].filter((rows) => rows.length === 1).flat();
}

/** Removes pre-vote rows that were closely followed by an election. */
function withoutPrevotes(allRows: readonly DiagramRow[]): readonly DiagramRow[] {
  const electionStartsNs = allRows.filter(({ election }) => election === 'started').map(({ timeNs }) => timeNs);
  const distanceNs = distanceFrom(electionStartsNs);
  return allRows.filter(({ election, timeNs }) => election !== 'pre-vote' || distanceNs(timeNs) >= preVoteWindowNs);
}
