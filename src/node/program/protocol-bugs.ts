// Planted bugs in the Raft protocol. Each wraps the correct `step` function, and changes the event
// that goes in or the state and effects that come out. bugs.ts lists them with the other bugs.
//
// An effect's `afterWrite` is the disk write that must be durable first; with 0 it waits for none.

import { finalConfiguration, isJoint, latestConfiguration, votersOf } from '../../raft/protocol/configuration.ts';
import type { Effect, Event, Step, Transition } from '../../raft/protocol/events.ts';
import type { ClientRequest, Configuration, Entry } from '../../raft/protocol/messages.ts';
import type { State } from '../../raft/protocol/state.ts';

export interface BugDescription {
  readonly name: string;
  readonly summary: string;
  /** The workload and nemeses that expose the bug. */
  readonly workload: string;
  readonly nemeses: readonly string[];
  /**
   * Node options that make the bug more likely to appear. User-specified options take precedence.
   */
  readonly options?: Readonly<Record<string, string>>;
}

/** A bug that alters the correct protocol's state transitions. */
export interface ProtocolBug extends BugDescription {
  readonly target: 'protocol';
  plant(step: Step): Step;
}

/**
 * Planted bug: a leader acknowledges a broadcast as soon as the entry is appended. If the leader is
 * deposed before replicating the entry, the message is lost.
 */
const lostAck: ProtocolBug = {
  target: 'protocol',
  name: 'lost-ack',
  summary: 'the leader acknowledges a broadcast before it is replicated',
  workload: 'broadcast',
  // A leader loses acknowledged messages only while it is isolated and has not yet noticed, so
  // isolate the leader frequently.
  nemeses: ['partition:shape=isolate-leader:every=4:for=2'],
  plant: (step) => (state, event) => {
    const next = step(state, event);
    const { role } = next.state;
    if (role.name !== 'leader' || role.pending.length === 0) {
      return next;
    }

    const earlyAcks: Effect[] = [];
    for (const { index, origin, requestId } of role.pending.slice(role.pending.first, role.pending.last)) {
      const reply = { ok: true, index, position: positionOf(next.state, index) } as const;
      const afterWrite = next.state.lastWrite;
      if (origin === state.config.id) {
        earlyAcks.push({ type: 'reply', requestId, reply, afterWrite });
      } else {
        const message = {
          kind: 'forward-responses',
          term: next.state.term,
          responses: [{ requestId, reply }],
        } as const;
        earlyAcks.push({ type: 'send', to: origin, message, afterWrite });
      }
    }

    // Forget the requests, so that their commit does not answer them again.
    const acknowledged: State = {
      ...next.state,
      role: { ...role, pending: role.pending.dropBefore(role.pending.last + 1) },
    };
    return { state: acknowledged, effects: [...next.effects, ...earlyAcks] };
  },
};

/**
 * Returns the position that the message at log index `index` will have, assuming the log does not
 * change before that entry commits.
 */
function positionOf({ log, commitIndex, applied }: State, index: number): number {
  return applied.position + log.slice(commitIndex + 1, index).filter(({ kind }) => kind === 'message').length;
}

const staleRead: ProtocolBug = {
  target: 'protocol',
  name: 'stale-read',
  summary: 'every node serves reads from its local state, without contacting the leader',
  workload: 'register',
  nemeses: ['partition'],
  plant: (step) => (state, event) => {
    if (event.type !== 'read') {
      return step(state, event);
    }
    const reply = { ok: true, index: state.commitIndex, position: state.applied.position } as const;
    return { state, effects: [{ type: 'reply', requestId: event.requestId, reply, afterWrite: 0 }] };
  },
};

/**
 * Planted bug: a node immediately forgets its vote. A term can therefore have two leaders, each
 * ignoring the other.
 */
const forgottenVote: ProtocolBug = {
  target: 'protocol',
  name: 'forgotten-vote',
  summary: 'a node forgets its vote at once, so a term may have two leaders',
  workload: 'broadcast',
  // For the bug to show, two nodes must become candidates almost simultaneously, so use a narrow
  // election timeout range.
  nemeses: ['kill:target=leader:every=3:for=1'],
  options: { 'election-timeout': '300ms..305ms' },
  plant: (step) => (state, event) => {
    // The correct protocol would stop the node when it hears from a second leader of its term.
    const append = event.type === 'receive' && event.message.kind === 'append-entries' ? event.message : null;
    if (append !== null && state.role.name === 'leader' && append.term === state.term) {
      return { state, effects: [] };
    }

    const next = step(state, event);
    const effects = next.effects.map((effect) =>
      effect.type === 'persist' ? { ...effect, write: { ...effect.write, votedFor: null } } : effect,
    );
    return { state: { ...next.state, votedFor: null }, effects };
  },
};

/**
 * Planted bug: a leader changes the membership in a single step. Removed members are not notified,
 * and they elect another leader if they form a majority of the old configuration. Joint consensus
 * (section 6 of the Raft paper) prevents this.
 */
const hastyMembership: ProtocolBug = {
  target: 'protocol',
  name: 'hasty-membership',
  summary: 'a leader changes the membership in one step, without joint consensus',
  workload: 'broadcast',
  nemeses: ['membership:shape=remove:target=majority:every=5:for=3'],
  plant: (step) => (state, event) => {
    const next = step(state, event);
    const joint = latestConfiguration(next.state);
    return isJoint(joint) ? skipJointConsensus(next, joint) : next;
  },
};

/**
 * Replaces the joint configuration in the last log entry with a configuration containing only the
 * new members.
 */
function skipJointConsensus({ state, effects }: Transition, joint: Configuration): Transition {
  const settled = finalConfiguration(joint);
  const swap = { joint, settled };

  let { role } = state;
  if (role.name === 'leader') {
    // `progress` is in the order of the members.
    const progress = role.progress.filter((_, index) => settled.some(({ id }) => id === joint[index]?.id));
    role = { ...role, progress };
  }

  const { last } = state.log;
  const log = state.log.truncate(last).append(swapInEntries(state.log.slice(last, last), swap));
  const configurations = state.configurations.with(-1, { index: last, configuration: settled });
  return {
    state: { ...state, role, log, configurations },
    effects: effects.flatMap((effect) => swapInEffect(effect, swap)),
  };
}

/** A joint configuration, and the final one that takes its place. */
interface ConfigurationSwap {
  readonly joint: Configuration;
  readonly settled: Configuration;
}

function swapInEntries(entries: readonly Entry[], { joint, settled }: ConfigurationSwap): readonly Entry[] {
  return entries.map((entry) =>
    entry.kind === 'configuration' && entry.configuration === joint ? { ...entry, configuration: settled } : entry,
  );
}

/** Returns the changed effect, or none if it would send entries to a removed member. */
function swapInEffect(effect: Effect, swap: ConfigurationSwap): Effect[] {
  if (effect.type === 'configure') {
    return [{ ...effect, configuration: swap.settled }];
  }
  if (effect.type === 'persist') {
    const write = { ...effect.write, entries: swapInEntries(effect.write.entries, swap) };
    return [{ ...effect, write }];
  }
  if (effect.type === 'send' && effect.message.kind === 'append-entries') {
    const message = { ...effect.message, entries: swapInEntries(effect.message.entries, swap) };
    const isToMember = swap.settled.some(({ id }) => id === effect.to);
    return isToMember ? [{ ...effect, message }] : [];
  }
  return [effect];
}

/**
 * Planted bug: if a snapshot has replaced all committed entries in a node's log, the node never
 * delivers the entry that follows. This can happen after it restarts, installs the leader's
 * snapshot, or takes its own.
 */
const forgetfulSnapshot: ProtocolBug = {
  target: 'protocol',
  name: 'forgetful-snapshot',
  summary: 'a node can skip the first entry after a snapshot that it takes or restores',
  workload: 'broadcast',
  nemeses: ['kill', 'membership'],
  options: { 'snapshot-every': '200' },
  plant: (step) => (state, event) => {
    const next = step(state, event);
    const { logStart, commitIndex } = state;
    if (logStart.index === 0 || commitIndex !== logStart.index) {
      return next;
    }

    // Nothing was committed since the snapshot. Drop the next entry, and renumber the rest.
    let skipped = 0;
    const effects = next.effects.map((effect): Effect => {
      if (effect.type !== 'deliver') {
        return effect;
      }
      const remaining = effect.deliveries.filter(({ index }) => index > commitIndex + 1);
      skipped += effect.deliveries.length - remaining.length;
      return {
        ...effect,
        deliveries: remaining.map((delivery) => ({ ...delivery, position: delivery.position - skipped })),
      };
    });
    const { applied } = next.state;
    return { state: { ...next.state, applied: { ...applied, position: applied.position - skipped } }, effects };
  },
};

/**
 * Planted bug: a leader forgets sessions opened before its term, so it accepts duplicates of
 * messages that its predecessor already committed.
 */
const forgottenSessions: ProtocolBug = {
  target: 'protocol',
  name: 'forgotten-sessions',
  summary: 'a new leader ignores existing sessions, so a retried message is delivered twice',
  workload: 'sessions',
  // These faults make leaders step down before responding, which causes clients to retry.
  nemeses: ['kill:every=3:for=1', 'transfer:every=3:hops=10'],
  plant: (step) => (state, event) => {
    const { role } = state;
    if (role.name !== 'leader') {
      return step(state, event);
    }

    const stripSessions = (requests: readonly ClientRequest[]): readonly ClientRequest[] =>
      requests.map(({ requestId, request }) => {
        // A `stamp` names a message's session. Without it, a duplicate is not recognized. A
        // session's id is at least the index of the entry that opened it, so an id below
        // `termStart`, the first index of this term, proves that the session is old. Old sessions
        // with higher ids escape the bug.
        const isForgotten =
          request.type === 'broadcast' && request.stamp !== null && request.stamp.session < role.termStart;
        return { requestId, request: isForgotten ? { ...request, stamp: null } : request };
      });

    if (event.type === 'request') {
      return step(state, { ...event, requests: stripSessions(event.requests) });
    }
    if (event.type !== 'receive' || event.message.kind !== 'forward') {
      return step(state, event);
    }
    return step(state, { ...event, message: { ...event.message, requests: stripSessions(event.message.requests) } });
  },
};

/**
 * Planted bug: a follower acknowledges log entries before syncing them. If a majority loses power,
 * acknowledged messages are lost. A leader still syncs its own entries before counting them toward
 * a majority, so a single-node cluster is unaffected.
 */
const earlyAck: ProtocolBug = {
  target: 'protocol',
  name: 'early-ack',
  summary: 'a node acknowledges entries before syncing them, so a power failure loses them',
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
 * Planted bug: elections require a unanimous vote, and a leader steps down if any member stops
 * responding. A single failed node therefore halts the cluster. The nodes never contradict each
 * other, so the model checker cannot find this bug.
 */
export const unanimousQuorum: ProtocolBug = {
  target: 'protocol',
  name: 'unanimous-quorum',
  summary: 'a leader needs every node instead of a majority, so one fault stops the cluster',
  workload: 'broadcast',
  nemeses: ['kill:target=one'],
  plant: (step) => (state, event) => {
    const candidate = withVote(state, event);
    const voters = votersOf(latestConfiguration(state));
    // The wrapped, correct protocol would make this node leader on a simple majority. To require
    // unanimity, record each vote here, and call that protocol only once every voter has granted
    // its vote.
    if (candidate !== null && !voters.every((voter) => candidate.votes.includes(voter))) {
      return { state: { ...state, role: candidate }, effects: [] };
    }
    return step(event.type === 'timeout' ? markAllUnresponsive(state, voters) : state, event);
  },
};

type Candidate = State['role'] & { readonly name: 'candidate' | 'pre-candidate' };

/**
 * Returns the candidate role with the event's vote added, or null if the event carries no vote for
 * this candidate.
 */
function withVote({ role, term }: State, event: Event): Candidate | null {
  if (event.type !== 'receive' || (role.name !== 'candidate' && role.name !== 'pre-candidate')) {
    return null;
  }
  const { from, message } = event;
  const isVote =
    role.name === 'candidate'
      ? message.kind === 'vote' && message.granted && message.term === term
      : message.kind === 'prevote' && message.granted && message.term === term + 1;
  return isVote ? { ...role, votes: [...role.votes, from] } : null;
}

/** Modifies a leader's state so that all voters appear unresponsive if any one of them is. */
function markAllUnresponsive(state: State, voters: readonly string[]): State {
  const { role, config } = state;
  if (role.name !== 'leader') {
    return state;
  }
  const members = latestConfiguration(state).map(({ id }) => id);
  const isSilent = role.progress.some(({ missedQuorumChecks }, index) => {
    const member = members[index]!;
    return missedQuorumChecks > 0 && member !== config.id && voters.includes(member);
  });
  if (!isSilent) {
    return state;
  }
  const progress = role.progress.map((follower) => ({ ...follower, missedQuorumChecks: 1 }));
  return { ...state, role: { ...role, progress } };
}
