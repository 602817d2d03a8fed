import { unreachable } from '../../base/assert.ts';
import { sameEntry } from '../../node/rules/entries.ts';
import { freshRead } from '../../node/rules/promises.ts';
import { electionSafety, stateMachineSafety } from '../../node/rules/rules.ts';
import { sameConfiguration, settledConfiguration } from '../../raft/protocol/configuration.ts';
import type { Entry } from '../../raft/protocol/messages.ts';
import type { History } from '../actors/actor.ts';
import { type Committed, configurationAt, meaningOf } from './committed.ts';
import { messageNumberOf } from './deliveries.ts';
import { changeRequest, subjectOf } from './inputs.ts';
import { beginningOf, initialMembers, type RaftScope } from './scope.ts';

/** A record of something a node did, such as a commit. Properties check later behavior against it. */
export type Observation =
  | { readonly type: 'leads'; readonly term: number }
  /** While leading this term, the node modified its log other than by appending. */
  | { readonly type: 'rewrote-log'; readonly term: number }
  | { readonly type: 'commits'; readonly from: number; readonly entries: readonly Entry[]; readonly term: number }
  | { readonly type: 'read-asked'; readonly requestId: number }
  /** A client learns that its request succeeded. See `Answer`. */
  | { readonly type: 'answered'; readonly requestId: number; readonly index: number; readonly position: number }
  /** A client learns that its request definitely had no effect. */
  | { readonly type: 'refused'; readonly requestId: number };

export interface Past {
  /** The leader of each term. */
  readonly leaders: readonly { readonly term: number; readonly node: number }[];
  readonly committed: Committed;
  /** The highest message position reported to any client. Tracked only if the scope includes reads. */
  readonly known: number;
  /**
   * The unanswered reads. Each records the highest position that any client had been told of when the read began. The read must return at least that
   * position.
   */
  readonly reads: readonly { readonly requestId: number; readonly known: number }[];
  /** The number of answered reads. */
  readonly served: number;
  /** The broadcasts and membership changes that were reported to their clients as having definitely failed. */
  readonly refused: readonly number[];
  /** The membership changes and leadership transfers that were reported to their clients as complete. */
  readonly done: readonly number[];
  readonly faults: readonly BrokenProperty[];
}

export type BrokenProperty =
  | 'Election Safety'
  | 'Leader Append-Only'
  | 'State Machine Safety'
  | 'Acknowledged Is Committed'
  | 'Definite Errors Hold'
  | 'No Duplicates'
  | 'Linearizable Reads';

/**
 * Whether each request reaches the leader at most once. The library's transport never duplicates a message (raft/transport/replay-window.ts). A
 * duplicating network, however, may redeliver a forwarded request, causing the leader to append its message again.
 */
export function requestsComeOnce({ network }: RaftScope): boolean {
  return network !== 'unordered-duplicating';
}

export function historyOf(scope: RaftScope): History<Past> {
  const committed = (beginningOf(scope)?.committed ?? []).map((entry) => ({ entry, term: entry.term }));
  return {
    initial: { leaders: [], committed, known: 0, reads: [], served: 0, refused: [], done: [], faults: [] },
    observe: (past, node, observation) => observed(past, node, observation as Observation, scope),
  };
}

function observed(past: Past, node: number, observation: Observation, scope: RaftScope): Past {
  switch (observation.type) {
    case 'leads': {
      const { term } = observation;
      const leader = past.leaders.find((known) => known.term === term);
      if (electionSafety(`${node}`, term, leader && `${leader.node}`) !== null)
        return withFault(past, 'Election Safety');
      const leaders = [...past.leaders, { term, node }].sort((a, b) => a.term - b.term);
      return { ...past, leaders };
    }
    case 'rewrote-log':
      return withFault(past, 'Leader Append-Only');
    case 'commits':
      return withChecks(
        committed(past, observation.from, observation.entries, observation.term),
        past.committed.length,
        scope,
      );
    case 'read-asked': {
      const asked = [...past.reads, { requestId: observation.requestId, known: past.known }];
      return { ...past, reads: asked.sort((a, b) => a.requestId - b.requestId) };
    }
    case 'answered':
      return answered(past, observation, scope);
    case 'refused':
      return requestsComeOnce(scope) ? refused(past, observation.requestId, scope) : past;
    default:
      return unreachable(observation);
  }
}

function committed(past: Past, from: number, entries: readonly Entry[], term: number): Past {
  const next = past.committed.length + 1;
  const added = from > next ? [] : entries.slice(next - from).map((entry) => ({ entry, term }));
  const grown = added.length === 0 ? past : { ...past, committed: [...past.committed, ...added] };
  const differs = entries.some((entry, at) => {
    const known = grown.committed[from + at - 1];
    return known === undefined || stateMachineSafety('', from + at, entry, known.entry, '', sameEntry) !== null;
  });
  return differs ? withFault(grown, 'State Machine Safety') : grown;
}

/**
 * Checks the newly committed entries, those after index `before`. Records a violation if one repeats an already committed message, or comes from a
 * request whose client was told that it definitely failed.
 */
function withChecks(past: Past, before: number, scope: RaftScope): Past {
  if (!requestsComeOnce(scope)) return past;
  const requests = past.committed.map(({ entry }) => requestOf(entry, scope));
  return requests.slice(before).reduce<Past>((checked, requestId, at) => {
    if (requestId === null) return checked;
    const isChange = subjectOf(requestId).kind === 'change';
    const once =
      isChange || requests.indexOf(requestId) === before + at ? checked : withFault(checked, 'No Duplicates');
    return past.refused.includes(requestId) ? withFault(once, 'Definite Errors Hold') : once;
  }, past);
}

function refused(past: Past, requestId: number, scope: RaftScope): Past {
  const subject = subjectOf(requestId);
  // A refused request must never be committed. Check this only for membership changes and for messages sent without a session. A message sent in a
  // session may still be committed by a retry, and reads and leadership transfers add no entry of their own.
  const isJudged = subject.kind === 'change' || (subject.kind === 'message' && !subject.isStamped);
  if (!isJudged || past.refused.includes(requestId)) return past;
  const next = { ...past, refused: [...past.refused, requestId].sort((a, b) => a - b) };
  const isThere = past.committed.some(({ entry }) => requestOf(entry, scope) === requestId);
  return isThere ? withFault(next, 'Definite Errors Hold') : next;
}

/**
 * Returns the ID of the request that created this entry. Returns null if no request did, or if several could have, as with a message that a client
 * may retry.
 */
function requestOf(entry: Entry, { changes }: RaftScope): number | null {
  if (entry.kind === 'message') return entry.stamp === null ? messageNumberOf(entry.payload) : null;
  if (entry.kind !== 'configuration') return null;
  const target = settledConfiguration(entry.configuration);
  const same = changes.flatMap((members, at) => (sameConfiguration(members, target) ? [at] : []));
  return same.length === 1 ? changeRequest(same[0] as number) : null;
}

function answered(past: Past, { requestId, index, position }: Observation & { type: 'answered' }, scope: RaftScope) {
  const subject = subjectOf(requestId);
  const known = scope.reads > 0 ? Math.max(past.known, position) : 0;
  const { messages } = meaningOf(past.committed);
  switch (subject.kind) {
    case 'message': {
      const isThere = index <= past.committed.length && messages[position - 1] === subject.number;
      return isThere ? { ...past, known } : withFault({ ...past, known }, 'Acknowledged Is Committed');
    }
    case 'change': {
      const next = { ...past, known, done: [...past.done, requestId].sort((a, b) => a - b) };
      const inForce = configurationAt(past.committed, index, initialMembers(scope));
      const isThere = index <= past.committed.length && sameConfiguration(inForce, scope.changes[subject.at] ?? []);
      return isThere ? next : withFault(next, 'Acknowledged Is Committed');
    }
    case 'transfer':
      return { ...past, known, done: [...past.done, requestId].sort((a, b) => a - b) };
    case 'read': {
      const read = past.reads.find((asked) => asked.requestId === requestId);
      const next = { ...past, known, reads: past.reads.filter((asked) => asked !== read), served: past.served + 1 };
      // A read must see every message that any client knew about when the read began, and it must see only committed messages.
      const isFresh = read !== undefined && freshRead('', position, read.known) === null;
      const sound = isFresh && position <= messages.length;
      return sound ? next : withFault(next, 'Linearizable Reads');
    }
    default:
      return unreachable(subject);
  }
}

function withFault(past: Past, fault: BrokenProperty): Past {
  return past.faults.includes(fault) ? past : { ...past, faults: [...past.faults, fault].sort() };
}
