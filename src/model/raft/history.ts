// What the Raft model remembers about the past. This *history* is a history variable as in TLA+,
// not a Jepsen history. Some properties cannot be read from the nodes' current states: Election
// Safety, for example, is violated even if a term's first leader has crashed before the second is
// elected. So nodes report *observations*, and this file adds each to the history, with the name of
// any property that it violates.
//
// The history is part of every state. Its sets are therefore kept sorted, so that the same facts in
// another order do not make a new state.

import { unreachable } from '../../base/assert.ts';
import { checkElectionSafety } from '../../checker/protocol.ts';
import { finalConfiguration, sameConfiguration } from '../../raft/protocol/configuration.ts';
import type { Entry } from '../../raft/protocol/messages.ts';
import { sameEntry } from '../../raft-rules/entries.ts';
import { checkReadFreshness } from '../../raft-rules/guarantees.ts';
import { checkStateMachineSafety } from '../../raft-rules/invariants.ts';
import type { HistoryRecorder } from '../actors/actor.ts';
import { type CommittedLog, configurationAt, expectedDeliveries } from './committed.ts';
import { messageNumberOf } from './deliveries.ts';
import { changeRequestId, purposeOf } from './inputs.ts';
import { initialClusterOf, initialMembers, type RaftScope } from './scope.ts';

/**
 * A record of something a node did, such as a commit. Properties check later behavior against it.
 */
export type Observation =
  | { readonly type: 'elected'; readonly term: number }
  /** While leading this term, the node modified its log other than by appending. */
  | { readonly type: 'rewrote-log'; readonly term: number }
  /** The node committed `entries`, of which the first has the index `from`. */
  | { readonly type: 'commits'; readonly from: number; readonly entries: readonly Entry[]; readonly term: number }
  | { readonly type: 'read-started'; readonly requestId: number }
  /** A client learns that its request succeeded. */
  | { readonly type: 'answered'; readonly requestId: number; readonly index: number; readonly position: number }
  /** A client learns that its request definitely had no effect. */
  | { readonly type: 'refused'; readonly requestId: number };

export interface RaftHistory {
  /** The leader of each term. */
  readonly leaders: readonly { readonly term: number; readonly node: number }[];
  readonly committed: CommittedLog;
  /**
   * The highest position in the delivery order that was reported to any client. Tracked only if the
   * model includes reads.
   */
  readonly maxReportedPosition: number;
  /**
   * The unanswered reads. Each records the highest position that any client had been told of when
   * the read began. The read must return at least that position.
   */
  readonly reads: readonly { readonly requestId: number; readonly maxReportedPosition: number }[];
  /** The number of answered reads. */
  readonly servedReads: number;
  /**
   * The request IDs of the broadcasts and membership changes that were reported to their clients as
   * having definitely failed.
   */
  readonly rejected: readonly number[];
  /**
   * The request IDs of the membership changes and leadership transfers that were reported to their
   * clients as complete.
   */
  readonly completed: readonly number[];
  readonly violations: readonly HistoryProperty[];
}

export type HistoryProperty =
  | 'Election Safety'
  | 'Leader Append-Only'
  | 'State Machine Safety'
  | 'Acknowledged Is Committed'
  | 'Definite Failures Have No Effect'
  | 'No Duplicates'
  | 'Linearizable Reads';

/**
 * Whether each request reaches the leader at most once. The library's transport never duplicates a
 * message (raft/transport/replay-window.ts). A duplicating network, however, may redeliver a
 * forwarded request, causing the leader to append its message again.
 */
export function hasAtMostOnceDelivery({ network }: RaftScope): boolean {
  return network !== 'unordered-duplicating';
}

/** A placeholder node name. The checks in raft-rules need names only for their error messages. */
const unnamed = '';

export function createHistoryRecorder(scope: RaftScope): HistoryRecorder<RaftHistory> {
  const committed = (initialClusterOf(scope)?.committed ?? []).map((entry) => ({ entry, term: entry.term }));
  return {
    initial: {
      leaders: [],
      committed,
      maxReportedPosition: 0,
      reads: [],
      servedReads: 0,
      rejected: [],
      completed: [],
      violations: [],
    },
    observe: (history, node, observation) => applyObservation(history, node, observation as Observation, scope),
  };
}

function applyObservation(history: RaftHistory, node: number, observation: Observation, scope: RaftScope): RaftHistory {
  switch (observation.type) {
    case 'elected':
      return recordElection(history, node, observation.term);
    case 'rewrote-log':
      return withViolation(history, 'Leader Append-Only');
    case 'commits':
      return checkNewCommits(recordCommits(history, observation), history.committed.length, scope);
    case 'read-started': {
      const pending = [
        ...history.reads,
        { requestId: observation.requestId, maxReportedPosition: history.maxReportedPosition },
      ];
      return { ...history, reads: pending.sort((a, b) => a.requestId - b.requestId) };
    }
    case 'answered':
      return recordResponse(history, observation, scope);
    case 'refused':
      return hasAtMostOnceDelivery(scope) ? recordRejection(history, observation.requestId, scope) : history;
    default:
      return unreachable(observation);
  }
}

function recordElection(history: RaftHistory, node: number, term: number): RaftHistory {
  const leader = history.leaders.find((recorded) => recorded.term === term);
  if (checkElectionSafety(`${node}`, term, leader && `${leader.node}`) !== null) {
    return withViolation(history, 'Election Safety');
  }
  const leaders = [...history.leaders, { term, node }].sort((a, b) => a.term - b.term);
  return { ...history, leaders };
}

/**
 * Records a node's commits. Appends the entries that no node had committed yet, and checks that the
 * remaining entries equal the ones already recorded at their indexes.
 */
function recordCommits(history: RaftHistory, { from, entries, term }: Observation & { type: 'commits' }): RaftHistory {
  // If the entries start beyond the end of the committed log, none is appended. The check below
  // then reports a violation.
  const nextIndex = history.committed.length + 1;
  const added = from > nextIndex ? [] : entries.slice(nextIndex - from).map((entry) => ({ entry, term }));
  const extended = added.length === 0 ? history : { ...history, committed: [...history.committed, ...added] };

  const differs = entries.some((entry, offset) => {
    const logIndex = from + offset;
    const recorded = extended.committed[logIndex - 1];
    if (recorded === undefined) {
      return true;
    }
    return checkStateMachineSafety(unnamed, logIndex, entry, recorded.entry, unnamed, sameEntry) !== null;
  });
  return differs ? withViolation(extended, 'State Machine Safety') : extended;
}

/**
 * Checks the newly committed entries, those after index `before`. Records a violation if one
 * repeats an already committed message, or comes from a request whose client was told that it
 * definitely failed.
 */
function checkNewCommits(history: RaftHistory, before: number, scope: RaftScope): RaftHistory {
  if (!hasAtMostOnceDelivery(scope)) {
    return history;
  }
  const requests = history.committed.map(({ entry }) => requestOf(entry, scope));

  let checked = history;
  for (let offset = before; offset < requests.length; offset++) {
    const requestId = requests[offset] ?? null;
    if (requestId === null) {
      continue;
    }
    // A request's ID encodes its kind. A membership change may take several entries, so those are
    // not duplicates.
    const isChange = purposeOf(requestId).kind === 'change';
    if (!isChange && requests.indexOf(requestId) < offset) {
      checked = withViolation(checked, 'No Duplicates');
    }
    if (history.rejected.includes(requestId)) {
      checked = withViolation(checked, 'Definite Failures Have No Effect');
    }
  }
  return checked;
}

function recordRejection(history: RaftHistory, requestId: number, scope: RaftScope): RaftHistory {
  const purpose = purposeOf(requestId);
  // A refused request must never be committed. Check this only for membership changes and for
  // messages sent without a session. A message sent in a session may still be committed by a retry,
  // and reads and leadership transfers add no entry of their own.
  const isChecked = purpose.kind === 'change' || (purpose.kind === 'message' && !purpose.hasSession);
  if (!isChecked || history.rejected.includes(requestId)) {
    return history;
  }

  const next = { ...history, rejected: [...history.rejected, requestId].sort((a, b) => a - b) };
  const isCommitted = history.committed.some(({ entry }) => requestOf(entry, scope) === requestId);
  return isCommitted ? withViolation(next, 'Definite Failures Have No Effect') : next;
}

/**
 * Returns the ID of the request that created this entry. Returns null if no request did, or if
 * several could have, as with a message that a client may retry.
 */
function requestOf(entry: Entry, { changes }: RaftScope): number | null {
  if (entry.kind === 'message') {
    // Only a message in a client session has a stamp, and may be retried. The payload of any other
    // message is a number that is also its request ID.
    return entry.stamp === null ? messageNumberOf(entry.payload) : null;
  }
  if (entry.kind !== 'configuration') {
    return null;
  }
  const target = finalConfiguration(entry.configuration);
  const matches = changes.flatMap((members, index) => (sameConfiguration(members, target) ? [index] : []));
  return matches.length === 1 ? changeRequestId(matches[0]!) : null;
}

/**
 * Records that a client was told of a success, and checks the response against the committed
 * entries.
 */
function recordResponse(
  history: RaftHistory,
  { requestId, index, position }: Observation & { type: 'answered' },
  scope: RaftScope,
): RaftHistory {
  const purpose = purposeOf(requestId);
  const maxReportedPosition = scope.reads > 0 ? Math.max(history.maxReportedPosition, position) : 0;
  const next = { ...history, maxReportedPosition };
  const completed = [...history.completed, requestId].sort((a, b) => a - b);
  const { messages } = expectedDeliveries(history.committed);
  const isInLog = index <= history.committed.length;

  switch (purpose.kind) {
    case 'message': {
      const isCommitted = isInLog && messages[position - 1] === purpose.number;
      return isCommitted ? next : withViolation(next, 'Acknowledged Is Committed');
    }
    case 'change': {
      const activeMembers = configurationAt(history.committed, index, initialMembers(scope));
      const isCommitted = isInLog && sameConfiguration(activeMembers, scope.changes[purpose.index] ?? []);
      const changed = { ...next, completed };
      return isCommitted ? changed : withViolation(changed, 'Acknowledged Is Committed');
    }
    case 'transfer':
      return { ...next, completed };
    case 'read': {
      const read = history.reads.find((pending) => pending.requestId === requestId);
      const reads = history.reads.filter((pending) => pending !== read);
      const served = { ...next, reads, servedReads: history.servedReads + 1 };
      // A read must see every message that any client knew about when the read began, and it must
      // see only committed messages.
      const isFresh = read !== undefined && checkReadFreshness(unnamed, position, read.maxReportedPosition) === null;
      return isFresh && position <= messages.length ? served : withViolation(served, 'Linearizable Reads');
    }
    default:
      return unreachable(purpose);
  }
}

function withViolation(history: RaftHistory, property: HistoryProperty): RaftHistory {
  return history.violations.includes(property)
    ? history
    : { ...history, violations: [...history.violations, property].sort() };
}
