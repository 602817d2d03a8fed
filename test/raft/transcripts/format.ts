import { unreachable } from '../../../src/base/assert.ts';
import { latestConfiguration } from '../../../src/raft/protocol/configuration.ts';
import type {
  Configuration,
  Entry,
  MemberRole,
  Message,
  NodeId,
  RequestReply,
} from '../../../src/raft/protocol/messages.ts';
import type { Role, State } from '../../../src/raft/protocol/state.ts';
import type { Envelope } from '../protocol/cluster.ts';
import type { ClusterMember } from '../protocol/member.ts';
import { entriesOf } from '../protocol/setup.ts';

/** Formats node states and messages for transcripts. */

/** Entries of the initial log carry only their index and term, see `messageOf` in setup.ts. */
const placeholder = /^\d+\.\d+$/;

/**
 * An entry is shown as its term and its content, if any: `1` is a no-op of term 1, `2:x` the
 * message x of term 2.
 */
function formatEntry(entry: Entry): string {
  switch (entry.kind) {
    case 'log-id':
    case 'noop':
      return `${entry.term}`;
    case 'session':
      return `${entry.term}:session`;
    case 'configuration':
      return `${entry.term}:{${formatConfiguration(entry.configuration)}}`;
    case 'message': {
      const text = new TextDecoder().decode(entry.payload);
      if (placeholder.test(text)) {
        return `${entry.term}`;
      }
      return entry.stamp === null ? `${entry.term}:${text}` : `${entry.term}:${text}#${entry.stamp.sequence}`;
    }
    default:
      return unreachable(entry);
  }
}

/**
 * Voters by their names; `(d)` is a learner, `+d` is incoming, `-d` is outgoing, and `~d` is being
 * demoted.
 */
function formatConfiguration(configuration: Configuration): string {
  const marks: Record<MemberRole, readonly [string, string]> = {
    voter: ['', ''],
    learner: ['(', ')'],
    incoming: ['+', ''],
    outgoing: ['-', ''],
    demoted: ['~', ''],
  };
  return configuration.map(({ id, role }) => marks[role].join(id)).join(' ');
}

/**
 * The log, with a bar after what the node knows to be committed; what a snapshot covers is a number
 * in brackets.
 */
function formatLog(state: State): string {
  const { logStart, commitIndex } = state;
  const args = entriesOf(state).map(formatEntry);
  const committed = commitIndex - logStart.index;
  const covered = logStart.index === 0 ? [] : [`[1 to ${logStart.index}]`];
  return [...covered, ...args.slice(0, committed), '|', ...args.slice(committed)].join(' ');
}

function formatRole(role: Role, term: number, votedFor: NodeId | null): string {
  switch (role.name) {
    case 'follower':
      if (role.leader !== null) {
        return `follower of ${role.leader}, term ${term}`;
      }
      return votedFor === null ? `follower, term ${term}` : `follower, term ${term}, voted for ${votedFor}`;
    case 'pre-candidate':
      return `pre-candidate, term ${term}, prevotes ${role.votes.join(' ')}`;
    case 'candidate':
      return `candidate, term ${term}, votes ${role.votes.join(' ')}`.trim();
    case 'leader':
      return `leader, term ${term}`;
    default:
      return unreachable(role);
  }
}

export function formatMember(name: NodeId, { state, up, disk, delivered }: ClusterMember): string {
  if (!up) {
    return `${name}  down`;
  }
  const role = formatRole(state.role, state.term, state.votedFor);
  const writing = disk.unsynced.length > 0 ? ' (writing)' : '';
  const output = delivered.length > 0 ? `   delivered ${formatDelivered(delivered.map(({ text }) => text))}` : '';
  return `${name}  ${role.padEnd(30)}  log ${formatLog(state)}${writing}${output}`;
}

function formatDelivered(texts: readonly string[]): string {
  return texts.length > 4 ? `${texts.length} messages, ... ${texts.slice(-2).join(' ')}` : texts.join(' ');
}

/** The members, as this node has them. */
export function formatMembership(name: NodeId, { state }: ClusterMember): string {
  return `${name}  ${formatConfiguration(latestConfiguration(state)) || 'knows no members'}`;
}

export function formatEnvelope({ from, to, message }: Envelope): string {
  const about = formatMessage(message);
  return `${from}->${to}  ${message.kind}, term ${message.term}${about === '' ? '' : `: ${about}`}`;
}

function formatMessage(message: Message): string {
  switch (message.kind) {
    case 'request-prevote':
      return `last entry ${message.lastLogIndex} of term ${message.lastLogTerm}`;
    case 'request-vote': {
      const request = message.transfer ? ", at its leader's wish" : '';
      return `last entry ${message.lastLogIndex} of term ${message.lastLogTerm}${request}`;
    }
    case 'prevote':
    case 'vote':
      return message.granted ? 'granted' : 'refused';
    case 'append-entries': {
      const { prevLogIndex, prevLogTerm, entries, leaderCommit } = message;
      const description = entries.length === 0 ? 'nothing' : entries.map(formatEntry).join(' ');
      return `${description}, after entry ${prevLogIndex} of term ${prevLogTerm}; committed up to ${leaderCommit}`;
    }
    case 'commit':
      return `up to ${message.commitIndex}`;
    case 'append-accepted':
      return `up to ${message.matchIndex}`;
    case 'append-rejected': {
      const { prevLogIndex, hintIndex, hintTerm } = message;
      if (prevLogIndex === 0) {
        return 'the request is of an earlier term';
      }
      return `not after ${prevLogIndex}, at most after ${hintIndex} of term ${hintTerm}`;
    }
    case 'install-snapshot': {
      const { snapshot, offset, data, last } = message;
      return `entries 1 to ${snapshot.index}, bytes ${offset} to ${offset + data.length}${last ? ', the last' : ''}`;
    }
    case 'snapshot-ack':
      return message.complete ? `all ${message.received} bytes` : `${message.received} bytes so far`;
    case 'forward':
      return message.requests.map(({ request }) => request.type).join(' ');
    case 'forward-responses':
      return message.responses.map(({ reply }) => formatReply(reply)).join(', ');
    case 'read-index':
      return message.index === null ? 'does not lead' : `once entry ${message.index} is delivered`;
    case 'forward-read':
    case 'timeout-now':
      return '';
    default:
      return unreachable(message);
  }
}

export function formatReply(reply: RequestReply): string {
  if (reply.ok) {
    return `done, at entry ${reply.index}, message ${reply.position}`;
  }
  return `${reply.code}, ${reply.definite ? 'certainly not done' : 'perhaps done'}`;
}
