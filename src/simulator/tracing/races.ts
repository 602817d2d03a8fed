// Names the two statements whose race explains an anomaly, from the traced traffic alone. This is a
// heuristic for reports, and never changes a verdict. The typical race is a lost update:
//
//   n1: SELECT stock FROM items WHERE id = 7        the read
//   n2: UPDATE items SET stock = 4 WHERE id = 7     the missed write, which commits in between
//   n1: UPDATE items SET stock = 4 WHERE id = 7     the write that depends on the read
//
// Here n1's read is the *loser* of the race, and n2's write is its *rival*. In the code, a
// statement's `request` is the message that carried it to the database. That message's `parent` is
// the client request that the node was handling. The *subject* of an anomaly is the key or element
// that it is about, and a statement that mentions it is *relevant*.

import { abbreviate } from '../../base/format.ts';
import { effectOf } from './content.ts';
import { isWrite, mayHaveChangedData, type Transmission } from './traffic-cause.ts';

const sqlStatement = /^(select|insert|update|delete from|begin|start|commit|end|rollback)\b/i;
/**
 * A Redis command that reads or changes the value of one key. Keys that begin with a slash are
 * excluded, so that the HTTP request `GET /path` does not match.
 */
const redisCommand =
  /^(?:h?(?:m?get|getall|m?set|p?setex|del|exists|(?:in|de)cr(?:by)?)|unlink|[sz](?:add|rem|card)|s(?:ismember|members)|[lz]range|[lr]push|llen) ([^/\s]\S*)/i;

/** The maximum number of statements that the description of a race lists. */
const maxInterleaved = 14;

export function isStatement(text: string): boolean {
  return sqlStatement.test(text) || redisCommand.test(text);
}

/** A SQL statement or Redis command that the database has answered. */
interface Statement {
  readonly request: Transmission;
  readonly text: string;
  /** The table, or the key in Redis. Undefined for statements such as `BEGIN`. */
  readonly table: string | undefined;
  readonly response: Transmission;
  /**
   * When its changes became visible. Null if it changed nothing, or is not known to have committed.
   */
  readonly committedNs: number | null;
}

/** A race as it is reported: the message with the losing statement, and the full description. */
interface Race {
  readonly request: Transmission;
  readonly text: string;
}

/**
 * Two statements that raced. `text` calls the loser's client request A and the rival's client
 * request B, because node names would be ambiguous if both ran on one node.
 */
interface Conflict {
  readonly loser: Statement;
  readonly rival: Statement;
  readonly text: string;
}

/**
 * If a statement's client request is unknown, it counts as a reaction to a response that its node
 * received less than this long before.
 */
const reactionNs = 1e6;

/**
 * Finds the last race about the subject of an anomaly. `requests` are the messages to the database,
 * in the order in which they were sent. A race is a deadlock, or a write that commits after another
 * client request has read the row and before that client request commits its own write. Rows are
 * recognized by their table and a literal in `WHERE`. `cited` are the clients' requests for the
 * anomaly's operations.
 */
export function findRace(requests: readonly Transmission[], cited: readonly Transmission[]): Race | null {
  const statements = requests.flatMap((request, index) => toStatement(request, requests.slice(index + 1)));
  const accesses = statements.filter(({ table }) => table !== undefined);
  const findAmong = (suspects: readonly Statement[]): Conflict | undefined => {
    const conflicts = suspects.flatMap((statement) => {
      const rivals = accesses.filter((other) => other !== statement && touchSameRow(statement, other));
      return findDeadlock(statement, rivals) ?? findMissedWrite(statement, rivals, statements) ?? [];
    });
    return conflicts.findLast(({ rival }) => isDeletion(rival)) ?? conflicts.at(-1);
  };

  // A database may know the subject by another name, such as the ID inside a cookie. If no
  // statement of the cited requests mentions the subject, fall back to races on the rows that those
  // requests touched.
  const ofCited = accesses.filter(({ request: { parent } }) => parent !== undefined && cited.includes(parent));
  const isNamed = ofCited.some(({ request }) => request.isRelevant);
  const conflict =
    findAmong(accesses.filter(({ request }) => request.isRelevant)) ??
    findAmong(isNamed ? [] : accesses.filter((statement) => ofCited.some((own) => touchSameRow(own, statement))));
  if (conflict === undefined) {
    return null;
  }
  const lines = [`Two requests race, ${locate(conflict)}. ${conflict.text}`, ...interleave(conflict, statements)];
  return { request: conflict.loser.request, text: lines.join('\n') };
}

function locate({ loser, rival }: Conflict): string {
  const first = loser.request.sender;
  const second = rival.request.sender;
  return first === second ? `A and B, both on ${first}` : `A on ${first} and B on ${second}`;
}

/**
 * Whether a statement deletes data. Races with a deletion are reported first, because undoing a
 * deletion does more harm than overwriting a value.
 */
function isDeletion({ text }: Statement): boolean {
  return /^(delete|h?del|unlink|[sz]rem) /i.test(text);
}

/**
 * Lists the statements of both client requests in the order in which the database answered them.
 */
function interleave({ loser, rival }: Conflict, all: readonly Statement[]): string[] {
  const first = loser.request.parent;
  const second = rival.request.parent;
  if (first === undefined || second === undefined) {
    return [];
  }

  const ofBoth = all.filter(({ request: { parent } }) => parent === first || parent === second);
  const essential = ofBoth.filter(({ table }) => table === undefined || table === loser.table);
  const lines = (ofBoth.length > maxInterleaved ? essential : ofBoth)
    .sort((a, b) => a.response.sentNs - b.response.sentNs)
    .map(
      ({ request, text, response }) => `${request.parent === first ? 'A' : 'B'}: ${text} → ${response.message.text}`,
    );
  const name = ({ receiver, message }: Transmission) => `${message.text} on ${receiver}`;
  return [`A is ${name(first)}, and B is ${name(second)}:`, ...abbreviate(lines, maxInterleaved, String)];
}

/**
 * Returns the request's statement as a one-element list, or an empty list if it was never answered.
 */
function toStatement(request: Transmission, later: readonly Transmission[]): readonly Statement[] {
  const { message, response } = request;
  if (response === null) {
    return [];
  }
  const { text } = message;
  const sqlTable = /^(?:select\b.*?\bfrom|insert into|update|delete from) ([\w."]+)/i.exec(text)?.[1];
  const table = sqlTable ?? redisCommand.exec(text)?.[1];
  // A command that Redis has only queued, inside MULTI, may yet be discarded.
  const isChange = isWrite(request) && mayHaveChangedData(request) && effectOf(response.message.content) !== 'queued';
  return [{ request, text, table, response, committedNs: isChange ? findCommitNs(request, later) : null }];
}

const transactionStart = /^(begin|start)\b/i;
const transactionEnd = /^(commit|end|rollback(?! to))\b/i;

/** When the database confirmed the commit of a statement, or null if it did not. */
function findCommitNs(request: Transmission, later: readonly Transmission[]): number | null {
  // The statement is inside a transaction if the next transaction command on its connection is a
  // COMMIT or ROLLBACK rather than a BEGIN.
  const boundary = later.find(
    ({ message: { from, text } }) =>
      from === request.message.from && (transactionStart.test(text) || transactionEnd.test(text)),
  );
  const isInTransaction = boundary !== undefined && transactionEnd.test(boundary.message.text);
  const { response } = isInTransaction ? boundary : request;

  // The COMMIT of a failed transaction is answered with ROLLBACK.
  const content = response?.message.content;
  return response !== null && content?.kind === 'database-result' && content.effect !== 'rolled-back'
    ? response.sentNs
    : null;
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

const deadlockSqlState = '40P01';

function findDeadlock(victim: Statement, rivals: readonly Statement[]): Conflict | null {
  const abortedNs = victim.response.sentNs;
  const { content } = victim.response.message;
  if (content.kind !== 'database-error' || content.sqlState !== deadlockSqlState) {
    return null;
  }
  // The other party was still waiting when the victim was aborted.
  const rival = rivals.findLast(({ request, response }) => request.sentNs < abortedNs && response.sentNs >= abortedNs);
  if (rival === undefined) {
    return null;
  }
  return {
    loser: victim,
    rival,
    text: `A's ${quote(victim)} is aborted by a deadlock, and then B's ${quote(rival)} continues`,
  };
}

function findMissedWrite(read: Statement, rivals: readonly Statement[], all: readonly Statement[]): Conflict | null {
  // A write with a subquery is both the read and the dependent write. It reads when it arrives at
  // the database, which may be long before it is answered.
  const isAlsoWrite = isWrite(read.request);
  if (isAlsoWrite && !/\bselect\b/i.test(read.text)) {
    return null;
  }

  const readNs = isAlsoWrite ? (read.request.arrivedNs ?? 0) : read.response.sentNs;
  const dependentWrite = isAlsoWrite ? read : findWriteAfter(read, all);
  const untilNs = dependentWrite?.committedNs;
  if (dependentWrite === undefined || untilNs == null) {
    return null;
  }

  const between = rivals.filter(
    ({ request, committedNs }) =>
      !isSameRequest(request, dependentWrite.request) &&
      committedNs !== null &&
      committedNs > readNs &&
      committedNs <= untilNs,
  );
  const missed = between.find(isDeletion) ?? between[0];
  if (missed === undefined) {
    return null;
  }

  const text = isAlsoWrite
    ? `A begins ${quote(read)}. Before A commits it, B commits ${quote(missed)}`
    : `A reads with ${quote(read)}. Then B commits ${quote(missed)}. Then A commits ${quote(dependentWrite)}`;
  return { loser: read, rival: missed, text };
}

/**
 * Whether two statements were sent for the same client request. If their requests are unknown,
 * compares their connections instead.
 */
function isSameRequest(one: Transmission, other: Transmission): boolean {
  return one.parent && other.parent ? one.parent === other.parent : one.message.from === other.message.from;
}

/** Follows the statements that a node sends in reaction to a read, up to the first write. */
function findWriteAfter(read: Statement, all: readonly Statement[]): Statement | undefined {
  const { sender, message, parent } = read.request;
  if (parent !== undefined) {
    const writes = all
      .slice(all.indexOf(read) + 1)
      .filter(({ request, table }) => request.parent === parent && table !== undefined && isWrite(request));
    return writes.find(({ table }) => table === read.table) ?? writes.find(({ request }) => request.isRelevant);
  }

  const answeredNs = read.response.arrivedNs ?? Number.POSITIVE_INFINITY;
  const reactions = all
    .slice(all.indexOf(read) + 1)
    .filter(({ request: { sentNs } }) => sentNs >= answeredNs && sentNs < answeredNs + reactionNs)
    .filter(({ request, table }) => request.sender === sender && request.isRelevant && table !== undefined);
  const next = reactions.find(({ request }) => request.message.from === message.from) ?? reactions[0];
  return next !== undefined && !isWrite(next.request) ? findWriteAfter(next, all) : next;
}

function quote({ request: { message }, text }: Statement): string {
  const location = message.source === undefined ? '' : ` (${message.source})`;
  return `\`${text}\`${location}`;
}
