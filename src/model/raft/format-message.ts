import { unreachable } from '../../base/assert.ts';
import type { Configuration, Entry, Message, Request, RequestReply } from '../../raft/protocol/messages.ts';
import { messageNumberOf } from './deliveries.ts';

/** Returns a human-readable description of a message. */
export function formatMessage(message: Message): string {
  const details = [`term ${message.term}`, ...detailsOf(message)];
  return `${message.kind} (${details.join(', ')})`;
}

function detailsOf(message: Message): string[] {
  switch (message.kind) {
    case 'request-prevote':
      return [`last entry ${message.lastLogIndex} of term ${message.lastLogTerm}`];
    case 'request-vote': {
      const last = `last entry ${message.lastLogIndex} of term ${message.lastLogTerm}`;
      return message.transfer ? [last, 'leadership transfer'] : [last];
    }
    case 'prevote':
    case 'vote':
      return [message.granted ? 'granted' : 'rejected'];

    case 'append-entries': {
      const { prevLogIndex, prevLogTerm, entries, leaderCommit, round } = message;
      const summary = `${formatEntries(entries)} after entry ${prevLogIndex} of term ${prevLogTerm}`;
      return [summary, `commit ${leaderCommit}`, ...formatRound(round)];
    }
    case 'commit':
      return [`up to ${message.commitIndex}`];
    case 'append-accepted':
      return [`up to ${message.matchIndex}`, ...formatRound(message.round)];
    case 'append-rejected':
      if (message.prevLogIndex === 0) {
        return ['stale term'];
      }
      return [`no match at index ${message.prevLogIndex}`, `try ${message.hintIndex}`, ...formatRound(message.round)];

    case 'install-snapshot': {
      const { snapshot, offset, data, last, round } = message;
      const chunk = `bytes ${offset} to ${offset + data.length}${last ? ', final chunk' : ''}`;
      return [`up to ${snapshot.index} of term ${snapshot.term}`, chunk, ...formatRound(round)];
    }
    case 'snapshot-ack': {
      const { index, received, complete, round } = message;
      return [`${received} bytes of snapshot at index ${index}${complete ? ', complete' : ''}`, ...formatRound(round)];
    }

    case 'forward':
      return message.requests.map(({ request }) => formatRequest(request));
    case 'forward-responses':
      return message.responses.map(({ reply }) => formatResponse(reply));
    case 'forward-read':
    case 'timeout-now':
      return [];
    case 'read-index':
      return [message.index === null ? 'not the leader' : `index ${message.index}`];
    default:
      return unreachable(message);
  }
}

export function formatRequest(request: Request): string {
  switch (request.type) {
    case 'broadcast':
      return `broadcast ${formatPayload(request.payload)}${request.stamp === null ? '' : ' in a session'}`;
    case 'open-session':
      return 'open a session';
    case 'transfer-leadership':
      return `transfer leadership to ${request.to}`;
    case 'change-membership':
      return `change membership to ${formatMembers(request.members)}`;
    default:
      return unreachable(request);
  }
}

function formatResponse(response: RequestReply): string {
  if (response.ok) {
    return `done at index ${response.index}, position ${response.position}`;
  }
  return `${response.code}${response.definite ? '' : ', outcome unknown'}`;
}

/**
 * Formats entries, as in `[1:- 1:m2]`. Each entry is shown as its term followed by its content: a
 * message, `-` for a no-op, `S` for a new session, or a member list.
 */
export function formatEntries(entries: readonly Entry[]): string {
  return `[${entries.map((entry) => `${entry.term}:${formatEntry(entry)}`).join(' ')}]`;
}

export function formatEntry(entry: Entry): string {
  switch (entry.kind) {
    case 'log-id':
    case 'noop':
      return '-';
    case 'session':
      return 'S';
    case 'message':
      return formatPayload(entry.payload);
    case 'configuration':
      return `{${formatMembers(entry.configuration)}}`;
    default:
      return unreachable(entry);
  }
}

/**
 * Formats members, as in `n1 n2+ n3- n4~`. The suffix is `+` for an incoming voter, `-` for an
 * outgoing voter, `-~` for a voter being demoted to learner, and `~` for a learner.
 */
export function formatMembers(members: Configuration): string {
  const suffixes = { voter: '', incoming: '+', outgoing: '-', demoted: '-~', learner: '~' } as const;
  return members.map(({ id, role }) => `${id}${suffixes[role]}`).join(' ');
}

function formatPayload(payload: Uint8Array): string {
  return `m${messageNumberOf(payload)}`;
}

/** A leader numbers its rounds of heartbeats, and followers echo the number. */
function formatRound(round: number): string[] {
  return round === 0 ? [] : [`round ${round}`];
}
