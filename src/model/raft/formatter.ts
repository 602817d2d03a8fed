import { plural } from '../../base/format.ts';
import type { Message } from '../../raft/protocol/messages.ts';
import type { ActorFormatter } from '../actors/actor.ts';
import { raftCard } from './card.ts';
import { formatEntries, formatMembers, formatMessage, formatRequest } from './format-message.ts';
import type { RaftHistory } from './history.ts';
import type { RaftInput } from './inputs.ts';
import { lastIndexOf, type PlainState, type RaftLocal } from './local-state.ts';

/**
 * Describes the Raft model's nodes, messages and history in counterexamples and in the explorer.
 */
export const raftFormatter: ActorFormatter<RaftLocal, Message, RaftInput, RaftHistory> = {
  local: formatLocal,
  message: formatMessage,
  input: formatInput,
  timer: (timer) => `${timer} timeout`,
  history: ({ committed, violations }) => [
    `committed so far: ${formatEntries(committed.map(({ entry }) => entry))}`,
    ...violations.map((violation) => `violated: ${violation}`),
  ],
  card: raftCard,
  notes,
};

function formatLocal(local: RaftLocal): string[] {
  const { term, votedFor, commitIndex, configurations } = local.state;
  const lines = [
    `${formatRole(local)} of term ${term}`,
    votedFor === null ? 'has not voted' : `voted for ${votedFor}`,
    `${formatLog(local.state)}, ${commitIndex} committed`,
  ];

  const latest = configurations.at(-1);
  if (latest !== undefined && latest.index > 0) {
    lines.push(`members ${formatMembers(latest.configuration)}`);
  }
  if (local.writes.length > 0) {
    lines.push(`${plural(local.writes.length, 'write')} not synced`);
  }
  for (const { snapshot } of local.snapshotWrites) {
    lines.push(`snapshot up to index ${snapshot.index} not stored`);
  }

  if (local.deliveryError !== null) {
    lines.push(`violated: ${local.deliveryError}`);
  }
  if (local.failure !== null) {
    lines.push(`stopped: ${local.failure}`);
  }
  return lines;
}

function formatInput(input: RaftInput): string {
  switch (input.kind) {
    case 'read':
      return 'read';
    case 'request':
      return formatRequest(input.request);
    case 'snapshot':
      return 'take a snapshot';
  }
}

/**
 * Returns diagram notes for a node's step: any errors, and changes to its role, term, log or commit
 * index.
 */
function notes(before: RaftLocal, after: RaftLocal): string[] {
  const previous = before.state;
  const current = after.state;
  const notes: string[] = [];
  if (after.failure !== null) {
    notes.push(`stops: ${after.failure}`);
  }
  if (after.deliveryError !== null && before.deliveryError === null) {
    notes.push(after.deliveryError);
  }

  const isNewElection = current.role.name !== 'follower' && current.term !== previous.term;
  if (current.role.name !== previous.role.name || isNewElection) {
    notes.push(`${formatRole(after)} of term ${current.term}`);
  } else if (current.term !== previous.term) {
    notes.push(`term ${current.term}`);
  }

  if (after.installed) {
    notes.push(`installs the snapshot, ${formatLog(current)}`);
  } else if (after.truncated) {
    notes.push(`truncates entries, ${formatLog(current)}`);
  } else if (lastIndexOf(current) !== lastIndexOf(previous) || current.logStart.index !== previous.logStart.index) {
    notes.push(formatLog(current));
  }
  if (current.commitIndex > previous.commitIndex) {
    notes.push(`commits up to index ${current.commitIndex}`);
  }
  return notes;
}

function formatRole({ state: { role } }: RaftLocal): string {
  switch (role.name) {
    case 'follower':
      return role.leader === null ? 'follower' : `follower of ${role.leader}`;
    case 'pre-candidate':
    case 'candidate':
      return `${role.name} with ${plural(role.votes.length, 'vote')}`;
    case 'leader':
      return 'leader';
  }
}

function formatLog({ log, logStart }: PlainState): string {
  return `log ${formatEntries(log)}${logStart.index === 0 ? '' : ` after ${logStart.index}`}`;
}
