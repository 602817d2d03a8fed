import { isJoint, latestConfiguration, settledConfiguration, votersOf } from '../../raft/protocol/configuration.ts';
import type { Effect, Event, Step, Transition } from '../../raft/protocol/events.ts';
import type { ClientRequest, Configuration, Entry } from '../../raft/protocol/messages.ts';
import type { State } from '../../raft/protocol/state.ts';

/** A bug that alters the correct protocol's state transitions. */
export interface ProtocolBug extends BugDescription {
  readonly of: 'protocol';
  plant(step: Step): Step;
}

/**
 * Planted bug: a leader acknowledges a broadcast as soon as the entry is appended. If the leader is deposed before replicating the entry, the message
 * is lost.
 */
const lostAck: ProtocolBug = {
  of: 'protocol',
  name: 'lost-ack',
  summary: 'the leader acknowledges a broadcast before it is replicated',
  workload: 'broadcast',
  // A leader loses acknowledged messages only while it is isolated and has not yet noticed, so isolate the leader frequently.
  nemeses: ['partition:shape=isolate-leader:every=4:for=2'],
  plant: (step) => (state, event) => {
    const next = step(state, event);
    const { role } = next.state;
    if (role.name !== 'leader' || role.pending.length === 0) return next;
    const early: Effect[] = [];
    for (const { index, origin, requestId } of role.pending.slice(role.pending.first, role.pending.last)) {
      const answer = { ok: true, index, position: positionOf(next.state, index) } as const;
      const afterWrite = next.state.lastWrite;
      if (origin === state.config.id) early.push({ type: 'answer', requestId, answer, afterWrite });
      else {
        const message = { kind: 'forward-answers', term: next.state.term, answers: [{ requestId, answer }] } as const;
        early.push({ type: 'send', to: origin, message, afterWrite });
      }
    }
    const acknowledged: State = {
      ...next.state,
      role: { ...role, pending: role.pending.dropBefore(role.pending.last + 1) },
    };
    return { state: acknowledged, effects: [...next.effects, ...early] };
  },
};

/** Returns the position that the message at log index `index` will have, assuming the log does not change before that entry commits. */
function positionOf({ log, commitIndex, applied }: State, index: number): number {
  return applied.position + log.slice(commitIndex + 1, index).filter(({ kind }) => kind === 'message').length;
}

/** Planted bug: every node serves reads from its local state, without checking for newer commits. */
const staleRead: ProtocolBug = {
  of: 'protocol',
  name: 'stale-read',
  summary: 'every node answers reads from its own state, without asking the leader',
  workload: 'register',
  nemeses: ['partition'],
  plant: (step) => (state, event) => {
    if (event.type !== 'read') return step(state, event);
    const answer = { ok: true, index: state.commitIndex, position: state.applied.position } as const;
    return { state, effects: [{ type: 'answer', requestId: event.requestId, answer, afterWrite: 0 }] };
  },
};

/** Planted bug: a node immediately forgets its vote. A term can therefore have two leaders, each ignoring the other. */
const forgottenVote: ProtocolBug = {
  of: 'protocol',
  name: 'forgotten-vote',
  summary: 'a node forgets whom it has voted for, so that a term may have two leaders',
  workload: 'broadcast',
  // Two nodes must become candidates almost simultaneously, so use a narrow election timeout range.
  nemeses: ['kill:target=leader:every=3:for=1'],
  options: { 'election-timeout': '300ms..305ms' },
  plant: (step) => (state, event) => {
    const append = event.type === 'receive' && event.message.kind === 'append-entries' ? event.message : null;
    if (append !== null && state.role.name === 'leader' && append.term === state.term) return { state, effects: [] };
    const next = step(state, event);
    const effects = next.effects.map((effect) =>
      effect.type === 'persist' ? { ...effect, write: { ...effect.write, votedFor: null } } : effect,
    );
    return { state: { ...next.state, votedFor: null }, effects };
  },
};

/**
 * Planted bug: a leader changes the membership in a single step. Removed members are not notified, and they elect another leader if they form a
 * majority of the old configuration. Joint consensus (section 6 of the Raft paper) prevents this.
 */
const hastyMembership: ProtocolBug = {
  of: 'protocol',
  name: 'hasty-membership',
  summary: 'a leader lets the new members decide at once, without a joint majority of the old and the new',
  workload: 'broadcast',
  nemeses: ['membership:shape=remove:target=majority:every=5:for=3'],
  plant: (step) => (state, event) => {
    const next = step(state, event);
    const joint = latestConfiguration(next.state);
    return isJoint(joint) ? settledAtOnce(next, joint) : next;
  },
};

/** Replaces the joint configuration in the last log entry with a configuration containing only the new members. */
function settledAtOnce({ state, effects }: Transition, joint: Configuration): Transition {
  const settled = settledConfiguration(joint);
  const swapped = (entries: readonly Entry[]): readonly Entry[] =>
    entries.map((entry) =>
      entry.kind === 'configuration' && entry.configuration === joint ? { ...entry, configuration: settled } : entry,
    );
  const isMember = (node: string): boolean => settled.some(({ id }) => id === node);
  const role =
    state.role.name === 'leader'
      ? { ...state.role, progress: state.role.progress.filter((_, place) => isMember(joint[place]?.id ?? '')) }
      : state.role;
  const { log } = state;
  return {
    state: {
      ...state,
      role,
      log: log.truncate(log.last).append(swapped(log.slice(log.last, log.last))),
      configurations: state.configurations.with(-1, { index: log.last, configuration: settled }),
    },
    effects: effects.flatMap((effect): Effect[] => {
      if (effect.type === 'configure') return [{ ...effect, configuration: settled }];
      if (effect.type === 'persist') {
        return [{ ...effect, write: { ...effect.write, entries: swapped(effect.write.entries) } }];
      }
      if (effect.type !== 'send' || effect.message.kind !== 'append-entries') return [effect];
      const message = { ...effect.message, entries: swapped(effect.message.entries) };
      return isMember(effect.to) ? [{ ...effect, message }] : [];
    }),
  };
}

/** Planted bug: a node skips the first log entry after a snapshot, both on restart and when installing a snapshot from the leader. */
const forgetfulSnapshot: ProtocolBug = {
  of: 'protocol',
  name: 'forgetful-snapshot',
  summary: 'a node that goes on from a snapshot takes the entry after it for one that the snapshot covers',
  workload: 'broadcast',
  nemeses: ['kill', 'membership'],
  options: { 'snapshot-every': '200' },
  plant: (step) => (state, event) => {
    const next = step(state, event);
    const { logStart, commitIndex } = state;
    if (logStart.index === 0 || commitIndex !== logStart.index) return next;
    let skipped = 0;
    const effects = next.effects.map((effect): Effect => {
      if (effect.type !== 'deliver') return effect;
      const kept = effect.deliveries.filter(({ index }) => index > commitIndex + 1);
      skipped += effect.deliveries.length - kept.length;
      return {
        ...effect,
        deliveries: kept.map((delivery) => ({ ...delivery, position: delivery.position - skipped })),
      };
    });
    const { applied } = next.state;
    return { state: { ...next.state, applied: { ...applied, position: applied.position - skipped } }, effects };
  },
};

/** Planted bug: a leader forgets sessions opened before its term, so it accepts duplicates of messages that its predecessor already committed. */
const forgottenSessions: ProtocolBug = {
  of: 'protocol',
  name: 'forgotten-sessions',
  summary: 'a new leader does not know the sessions of before, so a message that is sent again is delivered twice',
  workload: 'sessions',
  // These faults make leaders step down before responding, which causes clients to retry.
  nemeses: ['kill:every=3:for=1', 'transfer:every=3:hops=10'],
  plant: (step) => (state, event) => {
    const { role } = state;
    if (role.name !== 'leader') return step(state, event);
    const forget = (asked: readonly ClientRequest[]): readonly ClientRequest[] =>
      asked.map((one) =>
        one.request.type === 'broadcast' && (one.request.stamp?.session ?? role.termStart) < role.termStart
          ? { ...one, request: { ...one.request, stamp: null } }
          : one,
      );
    if (event.type === 'request') return step(state, { ...event, asked: forget(event.asked) });
    if (event.type !== 'receive' || event.message.kind !== 'forward') return step(state, event);
    return step(state, { ...event, message: { ...event.message, asked: forget(event.message.asked) } });
  },
};

/**
 * Planted bug: a follower acknowledges log entries before syncing them. If a majority loses power, acknowledged messages are lost. A leader still
 * syncs its own entries before counting them toward a majority, so a single-node cluster is unaffected.
 */
const earlyAck: ProtocolBug = {
  of: 'protocol',
  name: 'early-ack',
  summary: 'a node acknowledges entries before its disk has synced them, so that a power cut loses them',
  workload: 'broadcast',
  nemeses: ['power:target=all:call=1:every=4:for=1'],
  plant: (step) => (state, event) => {
    const next = step(state, event);
    const effects = next.effects.map((effect) =>
      effect.type === 'send' && effect.message.kind === 'append-accepted' ? { ...effect, afterWrite: 0 } : effect,
    );
    return { ...next, effects };
  },
};

export const protocolBugs: readonly ProtocolBug[] = [
  earlyAck,
  lostAck,
  staleRead,
  forgottenVote,
  hastyMembership,
  forgetfulSnapshot,
  forgottenSessions,
];

/**
 * Planted bug: elections require a unanimous vote, and a leader steps down if any member stops responding. A single failed node therefore halts the
 * cluster. The nodes never contradict each other, so the model checker cannot find this bug.
 */
export const unanimousQuorum: ProtocolBug = {
  of: 'protocol',
  name: 'unanimous-quorum',
  summary: 'a leader needs every node instead of a majority, so one fault stops the cluster',
  workload: 'broadcast',
  nemeses: ['kill:target=one'],
  plant: (step) => (state, event) => {
    const candidate = withVote(state, event);
    const voters = votersOf(latestConfiguration(state));
    // The wrapped, correct protocol would make this node leader on a simple majority. To require unanimity, record each vote here, and call that
    // protocol only once every voter has granted its vote.
    if (candidate !== null && !voters.every((voter) => candidate.votes.includes(voter))) {
      return { state: { ...state, role: candidate }, effects: [] };
    }
    return step(event.type === 'timeout' ? silentTogether(state, voters) : state, event);
  },
};

type Candidate = State['role'] & { readonly name: 'candidate' | 'pre-candidate' };

/** Returns the candidate role with the event's vote added, or null if the event carries no vote for this candidate. */
function withVote({ role, term }: State, event: Event): Candidate | null {
  if (event.type !== 'receive' || (role.name !== 'candidate' && role.name !== 'pre-candidate')) return null;
  const { from, message } = event;
  const isVote =
    role.name === 'candidate'
      ? message.kind === 'vote' && message.granted && message.term === term
      : message.kind === 'prevote' && message.granted && message.term === term + 1;
  return isVote ? { ...role, votes: [...role.votes, from] } : null;
}

/** Modifies a leader's state so that all voters appear unresponsive if any one of them is. */
function silentTogether(state: State, voters: readonly string[]): State {
  const { role, config } = state;
  if (role.name !== 'leader') return state;
  const members = latestConfiguration(state).map(({ id }) => id);
  const isSilent = role.progress.some(({ missedQuorumChecks }, place) => {
    const member = members[place] ?? '';
    return missedQuorumChecks > 0 && member !== config.id && voters.includes(member);
  });
  if (!isSilent) return state;
  const progress = role.progress.map((known) => ({ ...known, missedQuorumChecks: 1 }));
  return { ...state, role: { ...role, progress } };
}

export interface BugDescription {
  readonly name: string;
  readonly summary: string;
  /** The workload and nemeses that expose the bug. */
  readonly workload: string;
  readonly nemeses: readonly string[];
  /** Node options that make the bug more likely to appear. User-specified options take precedence. */
  readonly options?: Readonly<Record<string, string>>;
}
