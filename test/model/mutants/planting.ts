import { type DiskContent, emptyDisk, encodeMessages } from '../../../src/model/raft/disk.ts';
import { defaultScope, type Protocol, type RaftScope } from '../../../src/model/raft/scope.ts';
import { commitTo } from '../../../src/raft/protocol/commitment.ts';
import { latestConfiguration } from '../../../src/raft/protocol/configuration.ts';
import type { Effect, Event, Step, Transition } from '../../../src/raft/protocol/events.ts';
import type { Configuration, Entry, Message, NodeId } from '../../../src/raft/protocol/messages.ts';
import type { State } from '../../../src/raft/protocol/state.ts';
import { recover, step } from '../../../src/raft/protocol/step.ts';
import { StepContext } from '../../../src/raft/protocol/step-context.ts';

/**
 * Protocol cores with one bug each, modeled on bugs in real Raft implementations, to show that the
 * model finds them. Each wraps the real core and alters one transition, so the core itself needs no
 * test hooks.
 */
export interface Mutant {
  readonly name: string;
  readonly summary: string;
  readonly protocol: Protocol;
  /** The smallest scope that exposes the bug. */
  readonly scope: RaftScope;
}

/** Two terms and no client messages. */
export const crashing: RaftScope = { ...defaultScope, broadcasts: 0, symmetry: true };

/** No faults, and writes are durable immediately. */
export const elections: RaftScope = { ...crashing, crashes: 0, lostWrites: false };

/** One message, nothing fails. */
export const broadcasting: RaftScope = { ...elections, broadcasts: 1 };

/** The real core, except for events that `change` overrides. */
export function mutant(change: (state: State, event: Event) => Transition | null): Protocol {
  const changed: Step = (state, event) => change(state, event) ?? step(state, event);
  return { step: changed, recover };
}

type Received<K extends Message['kind']> = Event & { type: 'receive'; message: Message & { kind: K } };

export function receives<K extends Message['kind']>(event: Event, kind: K): event is Received<K> {
  return event.type === 'receive' && event.message.kind === kind;
}

/** Commits up to this index, as the core would. */
export function committing({ state, effects }: Transition, index: number): Transition {
  if (index <= state.commitIndex) {
    return { state, effects };
  }
  const context = new StepContext(state);
  commitTo(context, index);
  return { state: context.state, effects: [...effects, ...context.effects] };
}

/** The last index that the leader knows to be durable on each member, itself included. */
export function durableOn({ state }: Transition, id: NodeId): number {
  if (state.role.name !== 'leader') {
    return 0;
  }
  if (id === state.config.id) {
    return state.durableIndex;
  }
  return state.role.progress[latestConfiguration(state).findIndex((member) => member.id === id)]?.match ?? 0;
}

/** The highest of the numbers that a majority of `count` has reached. */
export function quorumIndex(numbers: readonly number[], count = numbers.length): number {
  return [...numbers].sort((a, b) => b - a)[Math.floor(count / 2)] ?? 0;
}

export function sendImmediately(next: Transition, kind: Message['kind']): Transition {
  return withEffects(next, (effect) =>
    effect.type === 'send' && effect.message.kind === kind ? { ...effect, afterWrite: 0 } : effect,
  );
}

export function withEffects({ state, effects }: Transition, change: (effect: Effect) => Effect): Transition {
  return { state, effects: effects.map(change) };
}

export function diskWith(term: number, votedFor: NodeId | null, entries: readonly Entry[]): DiskContent {
  return { ...emptyDisk, term, votedFor, entries };
}

/** A disk whose log up to `index`, of this term, is in a snapshot. */
export function diskWithSnapshot(
  { term, votedFor, entries }: DiskContent,
  at: { readonly index: number; readonly term: number },
  { messages, members }: { readonly messages: readonly number[]; readonly members: Configuration },
): DiskContent {
  const snapshot = { ...at, position: messages.length, configuration: members, sessions: [] };
  return { term, votedFor, logStart: at, entries, snapshots: [{ snapshot, data: encodeMessages(messages) }] };
}

export function noop(term: number): Entry {
  return { kind: 'noop', term };
}

/** Message 1, as a client without a session broadcasts it. */
export const message: Entry = { kind: 'message', term: 1, payload: Uint8Array.of(1), stamp: null };

/** `n1`, `n2~`, `n3+`, `n4-`: a voter, a learner, an incoming and an outgoing voter. */
export function membersOf(...specs: readonly string[]): Configuration {
  const roles = { '~': 'learner', '+': 'incoming', '-': 'outgoing' } as const;
  return specs.map((spec) => {
    const mark = spec.at(-1) as keyof typeof roles;
    const role = roles[mark] ?? 'voter';
    return { id: spec.replace(/[~+-]$/, ''), address: '', role };
  });
}
