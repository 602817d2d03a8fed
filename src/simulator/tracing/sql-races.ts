// Names the two SQL statements whose race explains an anomaly, from the traced traffic alone. This
// is a heuristic for reports, and never changes a verdict. The typical find is a lost update:
//
//   n1: SELECT stock FROM items WHERE id = 7        the read
//   n2: UPDATE items SET stock = 4 WHERE id = 7     the missed write, which commits in between
//   n1: UPDATE items SET stock = 4 WHERE id = 7     the write that depends on the read

import { mayHaveChangedData, type Transmission } from './traffic-cause.ts';

/** A SQL statement that the database has answered. */
interface Statement {
  readonly request: Transmission;
  readonly text: string;
  /** Undefined for statements such as `BEGIN`. */
  readonly table: string | undefined;
  readonly response: Transmission;
  /**
   * When its changes became visible. Null if it changed nothing, or is not known to have committed.
   */
  readonly committedNs: number | null;
}

/** Two statements that raced: `request` is the one that lost, and `text` names both. */
export interface SqlRace {
  readonly request: Transmission;
  readonly text: string;
}

/**
 * How soon after a response a node must send a statement on another connection for that to count as
 * its reaction.
 */
const reactionNs = 1e6;

/**
 * Finds the last race about the subject of an anomaly. `requests` are in the order in which they
 * were sent. A race is a deadlock, or a write that commits after another request has read the row
 * and before that request commits its own write. Rows are recognized by their table and a literal
 * in `WHERE`.
 */
export function findSqlRace(requests: readonly Transmission[]): SqlRace | null {
  const statements = requests.flatMap((request, index) => toStatement(request, requests.slice(index + 1)));
  const suspects = statements.filter(({ request, table }) => request.isRelevant && table !== undefined);
  for (const statement of suspects.reverse()) {
    const rivals = statements.filter((other) => other !== statement && touchSameRow(statement, other));
    const text = describeDeadlock(statement, rivals) ?? describeMissedWrite(statement, rivals, statements);
    if (text !== null) {
      return { request: statement.request, text: `Two statements race: ${text}` };
    }
  }
  return null;
}

/** Returns an empty list if the request was never answered. */
function toStatement(request: Transmission, later: readonly Transmission[]): readonly Statement[] {
  const { message, response } = request;
  if (response === null) {
    return [];
  }
  const { text } = message;
  const table = /^(?:select\b.*?\bfrom|insert into|update|delete from) ([\w."]+)/i.exec(text)?.[1];
  const isChange = !isSelect(text) && mayHaveChangedData(request);
  return [{ request, text, table, response, committedNs: isChange ? findCommitNs(request, later) : null }];
}

const transactionStart = /^(begin|start)\b/i;
const transactionEnd = /^(commit|end|rollback(?! to))\b/i;

/** When the database confirmed the commit of a statement, or null if it did not. */
function findCommitNs(request: Transmission, later: readonly Transmission[]): number | null {
  // A statement is inside a transaction if its connection ends one before it begins one.
  const boundary = later.find(
    ({ message: { from, text } }) =>
      from === request.message.from && (transactionStart.test(text) || transactionEnd.test(text)),
  );
  const isInTransaction = boundary !== undefined && transactionEnd.test(boundary.message.text);
  const { response } = isInTransaction ? boundary : request;

  // The COMMIT of a failed transaction is answered with ROLLBACK.
  return response !== null && /^OK (?!ROLLBACK)/.test(response.message.text) ? response.sentNs : null;
}

function isSelect(text: string): boolean {
  return /^select\b/i.test(text);
}

function touchSameRow(one: Statement, other: Statement): boolean {
  if (one.table !== other.table || one.request.receiver !== other.request.receiver) {
    return false;
  }
  const literal = firstWhereLiteral(one);
  const otherLiteral = firstWhereLiteral(other);
  // Without a literal, a statement may touch any row.
  if (literal === undefined) {
    return true;
  }
  // An INSERT has no WHERE, so look for the literal among its values.
  return otherLiteral === undefined ? other.text.includes(literal) : literal === otherLiteral;
}

function firstWhereLiteral({ text }: Statement): string | undefined {
  return /\bwhere\b.*?('[^']*'|\b\d+\b)/i.exec(text)?.[1];
}

const deadlockError = 'ERROR 40P01';

function describeDeadlock(victim: Statement, rivals: readonly Statement[]): string | null {
  const abortedNs = victim.response.sentNs;
  if (!victim.response.message.text.startsWith(deadlockError)) {
    return null;
  }
  // The other party was still waiting when the victim was aborted.
  const rival = rivals.findLast(({ request, response }) => request.sentNs < abortedNs && response.sentNs >= abortedNs);
  return rival === undefined ? null : `${quote(victim)} is aborted by a deadlock, and then ${quote(rival)} continues`;
}

function describeMissedWrite(read: Statement, rivals: readonly Statement[], all: readonly Statement[]): string | null {
  // A write with a subquery reads when it arrives, but may be answered much later.
  const isAlsoWrite = !isSelect(read.text);
  if (isAlsoWrite && !/\bselect\b/i.test(read.text)) {
    return null;
  }

  const readNs = isAlsoWrite ? (read.request.arrivedNs ?? 0) : read.response.sentNs;
  const dependentWrite = isAlsoWrite ? read : findWriteAfter(read, all);
  const untilNs = dependentWrite?.committedNs;
  if (dependentWrite === undefined || untilNs == null) {
    return null;
  }

  const missed = rivals.find(
    ({ request, committedNs }) =>
      request.message.from !== dependentWrite.request.message.from &&
      committedNs !== null &&
      committedNs > readNs &&
      committedNs <= untilNs,
  );
  if (missed === undefined) {
    return null;
  }

  const ending = isAlsoWrite
    ? 'while it is in progress'
    : `between that read and the commit of ${quote(dependentWrite)}`;
  return `${quote(read)} overlaps with ${quote(missed)}, which commits ${ending}`;
}

/** Follows the statements that a node sends in reaction to a read, up to the first write. */
function findWriteAfter(read: Statement, all: readonly Statement[]): Statement | undefined {
  const { sender, message } = read.request;
  const answeredNs = read.response.arrivedNs ?? Number.POSITIVE_INFINITY;
  const reactions = all
    .slice(all.indexOf(read) + 1)
    .filter(({ request: { sentNs } }) => sentNs >= answeredNs && sentNs < answeredNs + reactionNs)
    .filter(({ request, table }) => request.sender === sender && request.isRelevant && table !== undefined);
  const next = reactions.find(({ request }) => request.message.from === message.from) ?? reactions[0];
  return next !== undefined && isSelect(next.text) ? findWriteAfter(next, all) : next;
}

function quote({ request: { sender, message }, text }: Statement): string {
  const location = message.source === undefined ? '' : ` (${message.source})`;
  return `${sender}'s \`${text}\`${location}`;
}
