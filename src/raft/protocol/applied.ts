// Applies committed entries: numbers the messages, and drops the duplicates within a session. The
// result depends only on the log, so it is the same on all nodes. For example:
//
//   index  entry                              result
//   1      no-op
//   2      session                            opens session 2
//   3      message, session 2, sequence 1     delivered at position 1
//   4      message, session 2, sequence 1     a retry: not delivered, answered with position 1
//   5      message                            delivered at position 2
//
// A message in a session carries a stamp with the session's ID and a sequence number. The stamp's
// `acknowledged` says up to which sequence number the client has received responses. The client
// will not retry those messages, so the session can forget them.

import type { Delivery } from './events.ts';
import type { Entry, RequestReply, SessionRecord, SessionStamp } from './messages.ts';
import type { AppliedState } from './state.ts';

/**
 * The effect of a committed entry. It is the same on all nodes. `delivery` is null if the entry
 * delivers no message.
 */
export interface AppliedEntry {
  readonly applied: AppliedState;
  readonly delivery: Delivery | null;
  readonly reply: RequestReply;
}

export function applyEntry(applied: AppliedState, index: number, entry: Entry): AppliedEntry {
  switch (entry.kind) {
    case 'message':
      return entry.stamp === null
        ? deliver(applied, index, entry.payload, false)
        : applySessionMessage(applied, index, entry.payload, entry.stamp);
    case 'session':
      return openSession(applied, index, entry);
    case 'log-id':
    case 'noop':
    case 'configuration':
      return successResult(applied, index, applied.position);
  }
}

/** Delivers a message unless its session has delivered it before (dissertation, section 6.3). */
function applySessionMessage(
  applied: AppliedState,
  index: number,
  payload: Uint8Array,
  stamp: SessionStamp,
): AppliedEntry {
  const sessionIndex = applied.sessions.findIndex(({ id }) => id === stamp.session);
  const session = applied.sessions[sessionIndex];
  if (session === undefined) {
    return failureResult(applied, 'session-expired');
  }

  const duplicate = session.delivered.find(({ sequence }) => sequence === stamp.sequence);
  const isNew = duplicate === undefined && stamp.sequence > session.acknowledged;
  const code = isNew ? orderViolation(session, stamp) : null;
  if (code !== null) {
    return { applied, delivery: null, reply: { ok: false, code, definite: true } };
  }
  const next = touchSession(session, index, stamp, isNew ? applied.position + 1 : null);
  const sessions = applied.sessions.with(sessionIndex, next);
  const after = { position: applied.position, sessions };

  if (isNew) {
    return deliver(after, index, payload, true);
  }
  if (duplicate === undefined) {
    return failureResult(after, 'already-acknowledged');
  }
  return successResult(after, index, duplicate.position);
}

/**
 * Returns why delivering a new message now would break its session's order, or null. A client asks
 * for ordering by setting `after` to the sequence number that the message must follow. The message
 * is `out-of-order` if that predecessor is still missing, and `overtaken` if a message with a
 * higher number has already been delivered.
 */
function orderViolation(
  session: SessionRecord,
  { sequence, acknowledged, after }: SessionStamp,
): 'out-of-order' | 'overtaken' | null {
  if (after === undefined) {
    return null;
  }
  const latest = session.delivered.reduce((max, message) => Math.max(max, message.sequence), session.acknowledged);
  if (latest > sequence) {
    return 'overtaken';
  }
  return Math.max(latest, acknowledged) < after ? 'out-of-order' : null;
}

/**
 * Returns the position of the message with this session ID and sequence number, or null if it was
 * not delivered or its session no longer remembers it.
 */
export function positionOf({ sessions }: AppliedState, { session, sequence }: SessionStamp): number | null {
  const delivered = sessions.find(({ id }) => id === session)?.delivered;
  return delivered?.find((message) => message.sequence === sequence)?.position ?? null;
}

/**
 * Marks a session as used, forgets its acknowledged messages, and remembers the new message's
 * `position`, which is null for a duplicate.
 */
function touchSession(
  session: SessionRecord,
  lastUsed: number,
  stamp: SessionStamp,
  position: number | null,
): SessionRecord {
  const { id, maxPendingMessages } = session;
  const acknowledged = Math.max(session.acknowledged, stamp.acknowledged, stamp.sequence - maxPendingMessages);
  const delivered = session.delivered.filter(({ sequence }) => sequence > acknowledged);
  if (position !== null) {
    delivered.push({ sequence: stamp.sequence, position });
  }
  return { id, lastUsed, maxPendingMessages, acknowledged, delivered };
}

/**
 * Returns the ID of the session that the entry with this index and term opens. IDs always increase.
 *
 * The index alone would not be unique: disaster recovery (`recoverCluster`) can lose the end of the
 * log, whose indexes are then used again. So an ID is also at least about 1,000 times the term.
 * Recovery sets the term to the wall-clock time in milliseconds, which puts new IDs above all old
 * ones, unless the old cluster opened more than 1,000 sessions per millisecond.
 */
export function nextSessionId(previousId: number, index: number, term: number): number {
  return Math.max(previousId + 1, index, 1000 * (term - 1));
}

function openSession(
  { position, sessions }: AppliedState,
  index: number,
  { term, limits: { maxSessions, maxPendingMessages } }: Entry & { readonly kind: 'session' },
): AppliedEntry {
  // The last session has the highest ID so far, because sessions are evicted only by newer ones.
  const id = nextSessionId(sessions.at(-1)?.id ?? 0, index, term);
  const session: SessionRecord = { id, lastUsed: index, maxPendingMessages, acknowledged: 0, delivered: [] };
  return {
    applied: { position, sessions: [...mostRecentlyUsed(sessions, maxSessions - 1), session] },
    delivery: null,
    reply: { ok: true, index, position, session: id },
  };
}

/** Returns the `count` most recently used sessions, in their original order. */
function mostRecentlyUsed(sessions: readonly SessionRecord[], count: number): readonly SessionRecord[] {
  if (sessions.length <= count) {
    return sessions;
  }
  const uses = new Float64Array(sessions.map(({ lastUsed }) => lastUsed)).sort();
  const lastEvicted = uses[sessions.length - count - 1]!;
  return sessions.filter(({ lastUsed }) => lastUsed > lastEvicted);
}

function deliver(applied: AppliedState, index: number, payload: Uint8Array, isInSession: boolean): AppliedEntry {
  const position = applied.position + 1;
  return {
    applied: { position, sessions: applied.sessions },
    delivery: { index, position, payload, isInSession },
    reply: { ok: true, index, position },
  };
}

function successResult(applied: AppliedState, index: number, position: number): AppliedEntry {
  return { applied, delivery: null, reply: { ok: true, index, position } };
}

/**
 * Returns the result for an entry whose message is rejected instead of delivered. The error reports
 * the outcome as unknown, because an earlier copy of the same message may have been delivered.
 */
function failureResult(applied: AppliedState, code: 'session-expired' | 'already-acknowledged'): AppliedEntry {
  return { applied, delivery: null, reply: { ok: false, code, definite: false } };
}
