import { plural } from '../../base/format.ts';
import type { ActorView } from '../actors/actor.ts';
import type { LogBox, NodeCard } from '../state-view.ts';
import { formatEntry, formatMembers } from './format-message.ts';
import type { PlainState, RaftLocal } from './local-state.ts';

/**
 * Summarizes a Raft node's state for the model explorer's web page. If the node is down, the
 * summary shows its disk contents.
 */
export function raftCard({ id, up, local }: ActorView<RaftLocal>): Omit<NodeCard, 'name' | 'timers'> {
  const { term, votedFor, commitIndex, logStart } = local.state;
  const fields = [
    { name: 'term', value: String(term) },
    { name: 'vote', value: votedFor ?? 'none' },
  ];
  if (logStart.index > 0) {
    fields.push({ name: 'snapshot', value: `up to ${logStart.index}` });
  }
  if (up) {
    fields.push({ name: 'commit', value: String(commitIndex) }, ...roleFields(local));
  }

  return {
    ...statusOf(up, local),
    fields,
    log: logBoxes(local),
    logOffset: logStart.index,
    details: up ? detailsOf(id, local) : ['down: showing its persisted state'],
  };
}

function statusOf(up: boolean, { failure, state }: RaftLocal): Pick<NodeCard, 'status' | 'tone'> {
  if (!up) {
    return { status: 'down', tone: 'down' };
  }
  if (failure !== null) {
    return { status: 'stopped', tone: 'down' };
  }
  const styleByRole = { follower: 'plain', 'pre-candidate': 'busy', candidate: 'busy', leader: 'active' } as const;
  return { status: state.role.name, tone: styleByRole[state.role.name] };
}

function roleFields({ state: { role } }: RaftLocal): NodeCard['fields'] {
  switch (role.name) {
    case 'follower':
      return role.leader === null ? [] : [{ name: 'leader', value: role.leader }];
    case 'pre-candidate':
    case 'candidate':
      return [{ name: 'votes', value: role.votes.length === 0 ? 'none yet' : role.votes.join(', ') }];
    case 'leader':
      return [];
  }
}

function logBoxes({ state }: RaftLocal): LogBox[] {
  return state.log.map((entry, index) => ({
    term: entry.term,
    label: entry.kind === 'noop' ? 'no-op' : formatEntry(entry),
    committed: state.logStart.index + index < state.commitIndex,
    durable: state.logStart.index + index < state.durableIndex,
  }));
}

function detailsOf(id: number, local: RaftLocal): string[] {
  const { state, writes, snapshotWrites, heldEffects, failure, deliveryError } = local;
  const details: string[] = [];
  if (failure !== null) {
    details.push(`stopped: ${failure}`);
  }
  if (deliveryError !== null) {
    details.push(deliveryError);
  }

  const latest = state.configurations.at(-1);
  if (latest !== undefined && latest.index > 0) {
    details.push(`members: ${formatMembers(latest.configuration)}`);
  }
  details.push(...describeLeader(id, state));

  if (writes.length > 0) {
    details.push(`${plural(writes.length, 'write')} not yet durable`);
  }
  if (snapshotWrites.length > 0) {
    details.push(`${plural(snapshotWrites.length, 'snapshot')} not yet durable`);
  }
  if (heldEffects.length > 0) {
    details.push(`${plural(heldEffects.length, 'effect')} waiting for the disk`);
  }
  return details;
}

/**
 * Describes what a leader knows about the other nodes' logs, and its outstanding work, such as
 * client requests.
 */
function describeLeader(nodeIndex: number, { role, configurations }: PlainState): string[] {
  if (role.name !== 'leader') {
    return [];
  }

  const details: string[] = [];
  const members = configurations.at(-1)?.configuration ?? [];
  const matchIndexes = members
    .map(({ id }, index) => ({ id, match: role.progress[index]?.match ?? 0 }))
    .filter(({ id }) => id !== `n${nodeIndex + 1}`)
    .map(({ id, match }) => `${id} ${match}`);
  if (matchIndexes.length > 0) {
    details.push(`match index: ${matchIndexes.join(', ')}`);
  }

  if (role.pending.length > 0) {
    details.push(`pending: ${plural(role.pending.length, 'request')}`);
  }
  if (role.reads.length > 0) {
    details.push(`pending: ${plural(role.reads.length, 'read')}`);
  }
  if (role.transfer !== null) {
    details.push(`transferring leadership to ${role.transfer.to}`);
  }
  if (role.change !== null) {
    details.push(`changing membership to ${formatMembers(role.change.target)}`);
  }
  return details;
}
