import type { InitialCluster } from '../../../src/model/raft/scope.ts';
import { latestConfiguration } from '../../../src/raft/protocol/configuration.ts';
import type { Effect, Transition } from '../../../src/raft/protocol/events.ts';
import type { Entry, Message, RequestReply } from '../../../src/raft/protocol/messages.ts';
import type { State } from '../../../src/raft/protocol/state.ts';
import { recover, step } from '../../../src/raft/protocol/step.ts';
import { termAt } from '../../../src/raft/protocol/step-context.ts';
import {
  broadcasting,
  committing,
  crashing,
  diskWith,
  durableOn,
  elections,
  type Mutant,
  mutant,
  noop,
  quorumIndex,
  receives,
  sendImmediately,
  withEffects,
} from './planting.ts';
import { conflicting } from './snapshots.ts';

/** Bugs in elections, replication, delivery and reads. */
export const logMutants: readonly Mutant[] = [
  {
    name: 'vote-not-kept',
    summary: 'a vote is forgotten over a restart',
    protocol: { step, recover: (config, durable, nowMs) => recover(config, { ...durable, votedFor: null }, nowMs) },
    scope: { ...elections, crashes: 1, maxTerm: 1 },
  },
  {
    name: 'two-votes',
    summary: 'a follower votes for every candidate, also twice in a term',
    protocol: mutant((state, event) =>
      receives(event, 'request-vote') && state.role.name === 'follower'
        ? step({ ...state, votedFor: null }, event)
        : null,
    ),
    scope: { ...elections, maxTerm: 1 },
  },
  {
    name: 'vote-for-shorter-log',
    summary: 'a vote is given to a candidate whose log is shorter than the own one',
    protocol: mutant((state, event) => {
      if (!receives(event, 'request-vote')) {
        return null;
      }
      const longest = { lastLogTerm: state.term, lastLogIndex: Number.MAX_SAFE_INTEGER };
      return step(state, { ...event, message: { ...event.message, ...longest } });
    }),
    scope: elections,
  },
  {
    name: 'old-term-committed',
    summary: 'a leader commits entries of earlier terms by counting the nodes that have them',
    protocol: mutant((state, event) => commitByCounting(step(state, event))),
    // Figure 8 of the paper, from (b) on.
    scope: { ...elections, maxTerm: 4, entriesPerMessage: 1, initialCluster: deposed([noop(1)], [noop(2)]) },
  },
  {
    name: 'not-truncated',
    summary: 'a follower keeps its own entries if they conflict with those of the leader',
    protocol: mutant((state, event) => {
      if (!receives(event, 'append-entries')) {
        return null;
      }
      return step(state, { ...event, message: withOwnEntries(state, event.message) });
    }),
    scope: { ...elections, maxTerm: 3, initialCluster: deposed([noop(1)], [noop(2)]) },
  },
  {
    name: 'commit-beyond-match',
    summary: 'a follower commits what it has up to the commit index of the leader, also what has not been compared',
    protocol: mutant((state, event) => {
      if (!receives(event, 'append-entries')) {
        return null;
      }
      const next = step(state, event);
      if (!next.effects.some((effect) => effect.type === 'send' && effect.message.kind === 'append-accepted')) {
        return next;
      }
      return committing(next, Math.min(event.message.leaderCommit, next.state.log.last));
    }),
    // Heartbeats sent during a snapshot transfer skip the consistency check.
    scope: { ...elections, maxTerm: 3, heartbeats: 1, symmetry: false, initialCluster: conflicting },
  },
  {
    name: 'vote-before-durable',
    summary: 'a vote is sent that the disk may still lose',
    protocol: mutant((state, event) => sendImmediately(step(state, event), 'vote')),
    scope: { ...crashing, maxTerm: 1 },
  },
  {
    name: 'old-leader-followed',
    summary: 'entries of a leader of an earlier term are accepted',
    protocol: mutant((state, event) => {
      if (!receives(event, 'append-entries') || state.role.name === 'leader') {
        return null;
      }
      return step(state, { ...event, message: { ...event.message, term: Math.max(state.term, event.message.term) } });
    }),
    scope: elections,
  },
  {
    name: 'nothing-delivered',
    summary: 'committed messages are not delivered',
    protocol: mutant((state, event) => withEffects(step(state, event), withNothing)),
    scope: { ...broadcasting, maxTerm: 1 },
  },
  {
    name: 'other-delivered',
    summary: 'messages change on their way from the log to the application',
    protocol: mutant((state, event) => withEffects(step(state, event), withoutPayload)),
    scope: { ...broadcasting, maxTerm: 1 },
  },
  {
    name: 'delivered-twice',
    summary: 'every message is delivered twice',
    protocol: mutant((state, event) => withEffects(step(state, event), deliveredTwice)),
    scope: { ...broadcasting, maxTerm: 1 },
  },
  {
    name: 'errors-definite',
    summary: 'every error is called definite, also of a broadcast that may still be committed',
    protocol: mutant((state, event) => withEffects(step(state, event), markDefinite)),
    scope: broadcasting,
  },
];

/** The disks after n1 has led term 1 and n2, by the vote of n3, term 2. */
function deposed(first: readonly Entry[], second: readonly Entry[]): InitialCluster {
  const disks = [diskWith(2, null, first), diskWith(2, 'n2', second), diskWith(2, 'n2', [])];
  return { disks, committed: [] };
}

function commitByCounting(next: Transition): Transition {
  const { state } = next;
  if (state.role.name !== 'leader') {
    return next;
  }
  return committing(next, quorumIndex(latestConfiguration(state).map(({ id }) => durableOn(next, id))));
}

/** The message with the follower's own entries in place of those that conflict with them. */
function withOwnEntries(state: State, append: Message & { kind: 'append-entries' }): Message {
  const { prevLogIndex, prevLogTerm, entries } = append;
  if (prevLogIndex > state.log.last || termAt(state, prevLogIndex) !== prevLogTerm) {
    return append;
  }
  const own = entries.map((entry, at): Entry => {
    const index = prevLogIndex + 1 + at;
    return index <= state.log.last ? state.log.get(index) : entry;
  });
  return { ...append, entries: own };
}

function withNothing(effect: Effect): Effect {
  return effect.type === 'deliver' ? { ...effect, deliveries: [] } : effect;
}

function withoutPayload(effect: Effect): Effect {
  if (effect.type !== 'deliver') {
    return effect;
  }
  return { ...effect, deliveries: effect.deliveries.map((delivery) => ({ ...delivery, payload: new Uint8Array() })) };
}

function deliveredTwice(effect: Effect): Effect {
  if (effect.type !== 'deliver') {
    return effect;
  }
  return { ...effect, deliveries: effect.deliveries.flatMap((delivery) => [delivery, delivery]) };
}

export function markDefinite(effect: Effect): Effect {
  if (effect.type === 'reply') {
    return { ...effect, reply: definitely(effect.reply) };
  }
  if (effect.type !== 'send' || effect.message.kind !== 'forward-responses') {
    return effect;
  }
  const responses = effect.message.responses.map(({ requestId, reply }) => ({ requestId, reply: definitely(reply) }));
  return { ...effect, message: { ...effect.message, responses } };
}

function definitely(reply: RequestReply): RequestReply {
  return reply.ok ? reply : { ...reply, definite: true };
}
