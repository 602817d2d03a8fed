import { finalConfiguration, isJoint, latestConfiguration } from '../../../src/raft/protocol/configuration.ts';
import type { Effect, Event, Step, Transition } from '../../../src/raft/protocol/events.ts';
import { Log } from '../../../src/raft/protocol/log.ts';
import type { Configuration, Entry } from '../../../src/raft/protocol/messages.ts';
import type { State } from '../../../src/raft/protocol/state.ts';
import { step } from '../../../src/raft/protocol/step.ts';

/** Mutants of the protocol, with one bug each. The tests must detect all of them. */
export const mutants: readonly { readonly name: string; readonly step: Step }[] = [
  {
    name: 'a follower accepts before it has written',
    step: mapEffects((effect) =>
      effect.type === 'send' && effect.message.kind === 'append-accepted' ? { ...effect, afterWrite: 0 } : effect,
    ),
  },
  {
    name: 'a node forgets whom it has voted for',
    step: mapState((state) => ({ ...state, votedFor: null })),
  },
  {
    name: 'a node votes for any log',
    step: mapEvents((event) =>
      event.type === 'receive' && event.message.kind === 'request-vote'
        ? { ...event, message: { ...event.message, lastLogTerm: Number.POSITIVE_INFINITY } }
        : event,
    ),
  },
  {
    name: 'a leader counts what it has not written',
    step: (state, event) => {
      const { role, log } = state;
      return step(role.name === 'leader' ? { ...state, durableIndex: log.last } : state, event);
    },
  },
  {
    name: 'every node answers reads by itself',
    step: (state, event) => {
      if (event.type !== 'read') {
        return step(state, event);
      }
      const reply = { ok: true, index: state.commitIndex, position: state.applied.position } as const;
      return { state, effects: [{ type: 'reply', requestId: event.requestId, reply, afterWrite: 0 }] };
    },
  },
  {
    name: 'a session forgets what it has delivered',
    step: mapState((state) => ({
      ...state,
      applied: { ...state.applied, sessions: state.applied.sessions.map((item) => ({ ...item, delivered: [] })) },
    })),
  },
  {
    name: 'a snapshot comes without the sessions',
    step: mapEvents((event) =>
      event.type === 'snapshot-stored' ? { ...event, snapshot: { ...event.snapshot, sessions: [] } } : event,
    ),
  },
  {
    name: 'an answer is called certain that is not',
    step: mapEffects((effect) =>
      effect.type === 'reply' && !effect.reply.ok ? { ...effect, reply: { ...effect.reply, definite: true } } : effect,
    ),
  },
  {
    name: 'a leader does not tell what a read must see',
    step: mapEffects((effect) =>
      effect.type === 'send' && effect.message.kind === 'read-index' && effect.message.index !== null
        ? { ...effect, message: { ...effect.message, index: 0 } }
        : effect,
    ),
  },
  {
    name: 'a deposed leader forgets who waits',
    step: (before, event) => {
      const { state, effects } = step(before, event);
      const isDeposed = before.role.name === 'leader' && state.role.name !== 'leader';
      return { state, effects: isDeposed ? effects.filter(({ type }) => type !== 'reply') : effects };
    },
  },
  {
    name: 'a node never votes for others',
    step: (before, event) => {
      const { state, effects } = step(before, event);
      const hasVoted = event.type === 'receive' && event.message.kind === 'request-vote' && state.votedFor !== null;
      if (!hasVoted || before.votedFor !== null) {
        return { state, effects };
      }
      return { state: { ...state, votedFor: null }, effects: effects.map(refused) };
    },
  },
  {
    name: 'members are changed at once, without a joint configuration',
    step: (state, event) => withoutJoint(step(state, event)),
  },
];

function mapEvents(change: (event: Event) => Event): Step {
  return (state, event) => step(state, change(event));
}

function mapState(change: (state: State) => State): Step {
  return (before, event) => {
    const { state, effects } = step(before, event);
    return { state: change(state), effects };
  };
}

function mapEffects(change: (effect: Effect) => Effect): Step {
  return (before, event) => {
    const { state, effects } = step(before, event);
    return { state, effects: effects.map(change) };
  };
}

function refused(effect: Effect): Effect {
  const isVote = effect.type === 'send' && effect.message.kind === 'vote';
  return isVote ? { ...effect, message: { ...effect.message, granted: false } } : effect;
}

const settled = new WeakMap<Configuration, Configuration>();

/** Instead of a joint configuration, the next one is there already. */
function settle(configuration: Configuration): Configuration {
  if (!isJoint(configuration)) {
    return configuration;
  }
  const after = settled.get(configuration) ?? finalConfiguration(configuration);
  settled.set(configuration, after);
  return after;
}

function withoutJoint({ state, effects }: Transition): Transition {
  const joint = latestConfiguration(state);
  if (!isJoint(joint)) {
    return { state, effects };
  }
  const { role, log } = state;
  const entries = log.slice(log.first, log.last).map(settleEntry);
  const stays = joint.map(({ id }) => settle(joint).some((member) => member.id === id));
  return {
    state: {
      ...state,
      log: Log.of(log.first, entries),
      configurations: state.configurations.map((item) => ({ ...item, configuration: settle(item.configuration) })),
      role: role.name === 'leader' ? { ...role, progress: role.progress.filter((_, at) => stays[at]) } : role,
    },
    effects: effects.filter(({ type }) => type !== 'send').map(settleEffect),
  };
}

/** Other entries must stay the same objects, because the tracer takes a copy for a new entry. */
function settleEntry(entry: Entry): Entry {
  return entry.kind === 'configuration' && isJoint(entry.configuration)
    ? { ...entry, configuration: settle(entry.configuration) }
    : entry;
}

function settleEffect(effect: Effect): Effect {
  if (effect.type === 'configure') {
    return { ...effect, configuration: settle(effect.configuration) };
  }
  if (effect.type !== 'persist') {
    return effect;
  }
  return { ...effect, write: { ...effect.write, entries: effect.write.entries.map(settleEntry) } };
}
