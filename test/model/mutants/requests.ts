import type { Effect } from '../../../src/raft/protocol/events.ts';
import type { ClientRequest } from '../../../src/raft/protocol/messages.ts';
import type { State } from '../../../src/raft/protocol/state.ts';
import { step } from '../../../src/raft/protocol/step.ts';
import { broadcasting, elections, type Mutant, mutant, receives } from './planting.ts';

/** Bugs in reads, sessions, prevotes and transfers. */
export const requestMutants: readonly Mutant[] = [
  {
    name: 'read-without-round',
    summary: 'a leader serves reads without confirming its leadership',
    protocol: mutant((state, event) => {
      if (event.type !== 'read' || state.role.name !== 'leader' || state.commitIndex < state.role.termStart) {
        return null;
      }
      return { state, effects: [readServed(state, event.requestId)] };
    }),
    scope: { ...broadcasting, network: 'ordered', reads: 1 },
  },
  {
    name: 'read-before-noop',
    summary: 'a new leader takes its own commit index for that of its predecessors',
    protocol: mutant((state, event) => {
      const { role, commitIndex } = state;
      if (role.name !== 'leader' || commitIndex >= role.termStart) {
        return null;
      }
      return step({ ...state, role: { ...role, termStart: commitIndex } }, event);
    }),
    scope: { ...broadcasting, network: 'ordered', reads: 1 },
  },
  {
    name: 'round-of-earlier-term',
    summary: 'a follower echoes the round of a message of an earlier term in its own term',
    protocol: mutant((state, event) => {
      if (!receives(event, 'append-entries') || event.message.term >= state.term) {
        return null;
      }
      const { round } = event.message;
      const echoed = (effect: Effect): Effect =>
        effect.type === 'send' && effect.message.kind === 'append-rejected'
          ? { ...effect, message: { ...effect.message, prevLogIndex: 1, round } }
          : effect;
      return { state, effects: step(state, event).effects.map(echoed) };
    }),
    scope: { ...elections, nodes: 2, members: 2, reads: 1, crashes: 1 },
  },
  {
    name: 'stamp-ignored',
    summary: 'a retried message is delivered twice',
    protocol: mutant((state, event) => {
      if (event.type === 'request') {
        return step(state, { ...event, requests: event.requests.map(unstamped) });
      }
      if (!receives(event, 'forward')) {
        return null;
      }
      return step(state, { ...event, message: { ...event.message, requests: event.message.requests.map(unstamped) } });
    }),
    scope: { ...elections, nodes: 1, members: 1, retries: 1 },
  },
  {
    name: 'prevote-counted',
    summary: 'a prevote that comes late counts as a vote',
    protocol: mutant((state, event) => {
      if (!receives(event, 'prevote') || state.role.name !== 'candidate' || !event.message.granted) {
        return null;
      }
      return step(state, { ...event, message: { ...event.message, kind: 'vote' } });
    }),
    scope: { ...elections, preVote: true, maxTerm: 1 },
  },
  {
    name: 'transferee-not-compared',
    summary: 'a candidate that its leader chose gets all votes, with any log',
    protocol: mutant((state, event) => {
      if (!receives(event, 'request-vote') || !event.message.transfer) {
        return null;
      }
      const longest = { lastLogTerm: state.term, lastLogIndex: Number.MAX_SAFE_INTEGER };
      return step(state, { ...event, message: { ...event.message, ...longest } });
    }),
    scope: { ...broadcasting, network: 'ordered', transfers: 1 },
  },
];

function readServed({ commitIndex, applied }: State, requestId: number): Effect {
  const reply = { ok: true, index: commitIndex, position: applied.position } as const;
  return { type: 'reply', requestId, reply, afterWrite: 0 };
}

function unstamped({ requestId, request }: ClientRequest): ClientRequest {
  return { requestId, request: request.type === 'broadcast' ? { ...request, stamp: null } : request };
}
