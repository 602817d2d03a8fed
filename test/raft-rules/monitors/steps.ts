// Builds the steps of a node by hand, so that a monitor can be shown what the real protocol never
// does. Unless a test says otherwise, the node is n1, a follower in term 2 among the voters n1, n2
// and n3. Its log is durable and uncommitted, with one entry of term 1 and one of term 2. Messages
// are of term 2, and arrive at 1000 ms.

import type { Effect, Event, Write } from '../../../src/raft/protocol/events.ts';
import { Log } from '../../../src/raft/protocol/log.ts';
import type {
  Configuration,
  Entry,
  Message,
  MessageOf,
  NodeId,
  Request,
  RequestErrorCode,
  SessionRecord,
  SessionStamp,
  SnapshotMeta,
} from '../../../src/raft/protocol/messages.ts';
import { Sequence } from '../../../src/raft/protocol/sequence.ts';
import type { Follower, Leader, Progress, ProtocolConfig, Role, State } from '../../../src/raft/protocol/state.ts';
import { recover } from '../../../src/raft/protocol/step.ts';
import type { ObservedStep } from '../../../src/raft-rules/monitors/observed-step.ts';
import { members, smallConfig } from '../../raft/protocol/setup.ts';

export const three = members('n1', 'n2', 'n3');

export interface Change extends Partial<Omit<State, 'config' | 'log'>> {
  readonly config?: Partial<ProtocolConfig>;
  /** The entries after `logStart`. A number stands for a no-op of that term. */
  readonly log?: readonly (number | Entry)[];
}

/** Takes one step, which changes the state as given, and has these events and effects. */
export type TakeStep = (change?: Change, ...eventsAndEffects: readonly (Event | Effect)[]) => void;

export function stateOf(change: Change = {}): State {
  const durable = { term: 2, votedFor: null, snapshot: null, entries: [] };
  const { state } = recover({ ...smallConfig, id: 'n1', initial: three }, durable, 0);
  const started = changed(state, { log: [1, 2], ...change });
  return { ...started, durableIndex: change.durableIndex ?? started.log.last };
}

/** Parts that do not change keep their identity, because monitors compare references. */
function changed(state: State, { config, log, ...fields }: Change): State {
  const first = (fields.logStart ?? state.logStart).index + 1;
  const entries = log?.map((entry): Entry => (typeof entry === 'number' ? { kind: 'noop', term: entry } : entry));
  return {
    ...state,
    ...fields,
    config: { ...state.config, ...config },
    log: entries === undefined ? state.log.dropBefore(first) : Log.of(first, entries),
  };
}

/** Returns the function that shows `monitor` the next step of a node that begins as `initial`. */
export function stepsOf(monitor: { stepped(step: ObservedStep): void }, initial: Change = {}): TakeStep {
  let after = stateOf(initial);
  return (change = {}, ...items) => {
    const before = after;
    after = changed(before, change);
    const effects = items.filter(isEffect);
    monitor.stepped({ before, after, effects, events: items.filter((item): item is Event => !isEffect(item)) });
  };
}

function isEffect(item: Event | Effect): item is Effect {
  return ['persist', 'send', 'reply', 'deliver', 'store-snapshot', 'set-timer'].includes(item.type);
}

// Parts of a state

export function follower(leader: NodeId | null, fields: Partial<Follower> = {}): Role {
  return { name: 'follower', leader, forwarded: [], receiving: null, ...fields };
}

export const preCandidate: Role = { name: 'pre-candidate', votes: [], receiving: null };
export const candidate: Role = { name: 'candidate', votes: [], selfVoteWrite: 0 };

/** A leader whose term begins at entry 2. `n2` and `n3` are the progress of its followers. */
export function leader({ n2, n3, ...fields }: Partial<Leader & Record<'n2' | 'n3', Partial<Progress>>> = {}): Leader {
  const mode = { name: 'replicate', inflight: 0 } as const;
  const idle = { next: 1, match: 0, mode, missedQuorumChecks: 0, sentCommitIndex: 0, round: 0 };
  return {
    name: 'leader',
    progress: [{}, n2, n3].map((own) => ({ ...idle, applyLag: null, rollback: null, ...own })),
    pending: Sequence.of(1),
    termStart: 2,
    round: 0,
    confirmedRound: 0,
    roundStartMs: 0,
    leaseUntilMs: null,
    reads: [],
    transfer: null,
    change: null,
    ...fields,
  };
}

export function transferTo(to: NodeId, fields: Partial<Leader['transfer']> = {}): Leader['transfer'] {
  return { origin: 'n1', requestId: 1, to, acceptsLag: false, timeoutNowSent: false, ...fields };
}

/** Lists configurations by the index of their entry. The first one is the committed one. */
export function configured(byIndex: Record<number, Configuration>): State['configurations'] {
  return Object.entries(byIndex).map(([index, configuration]) => ({ index: Number(index), configuration }));
}

export function configurationEntry(configuration: Configuration): Entry {
  return { kind: 'configuration', term: 2, configuration };
}

export function messageEntry(bytes: number, stamp: SessionStamp | null = null): Entry {
  return { kind: 'message', term: 2, payload: new Uint8Array(bytes), stamp };
}

export function snapshotAt(index: number, fields: Partial<SnapshotMeta> = {}): SnapshotMeta {
  return { index, term: 2, position: 0, configuration: three, sessions: [], ...fields };
}

export function sendingSnapshot(index: number, offset: number): Progress['mode'] {
  return { name: 'snapshot', snapshot: snapshotAt(index), offset, idleHeartbeats: 0 };
}

export function session(id: number, fields: Partial<SessionRecord> = {}): SessionRecord {
  return { id, lastUsed: id, maxPendingMessages: 100, acknowledged: 0, delivered: [], ...fields };
}

export function lag(messages: number) {
  return { messages, isFull: false, isRestoring: false };
}

// Events and effects

type Kind = Message['kind'];

const usualFields: { readonly [K in Kind]: Omit<MessageOf<K>, 'kind' | 'term'> } = {
  'request-prevote': { lastLogIndex: 2, lastLogTerm: 2 },
  prevote: { granted: true },
  'request-vote': { lastLogIndex: 2, lastLogTerm: 2, transfer: false },
  vote: { granted: true },
  'append-entries': { prevLogIndex: 2, prevLogTerm: 2, entries: [], leaderCommit: 0, round: 0 },
  commit: { commitIndex: 0 },
  'append-accepted': { matchIndex: 2, round: 0, applyLag: null },
  'append-rejected': { prevLogIndex: 2, hintIndex: 0, hintTerm: 0, round: 0 },
  'install-snapshot': { snapshot: snapshotAt(9), offset: 0, data: new Uint8Array(1), last: false, round: 0 },
  'snapshot-ack': { index: 9, received: 0, complete: false, round: 0 },
  forward: { requests: [] },
  'forward-responses': { responses: [] },
  'forward-read': { requestId: 1 },
  'read-index': { requestId: 1, index: 2 },
  'timeout-now': {},
};

export function message<K extends Kind>(kind: K, fields: Partial<MessageOf<NoInfer<K>>> = {}): Message {
  return { kind, term: 2, ...usualFields[kind], ...fields } as Message;
}

export function receive<K extends Kind>(
  from: NodeId,
  kind: K,
  fields: Partial<MessageOf<NoInfer<K>>> = {},
  nowMs = 1000,
): Event {
  return { type: 'receive', from, nowMs, message: message(kind, fields) };
}

export function send<K extends Kind>(to: NodeId, kind: K, fields: Partial<MessageOf<NoInfer<K>>> = {}): Effect {
  return { type: 'send', to, afterWrite: 0, message: message(kind, fields) };
}

export function request(content: Request, requestId = 1): Event {
  return { type: 'request', requests: [{ requestId, request: content }] };
}

export function failure(code: RequestErrorCode, definite: boolean): Effect {
  return { type: 'reply', requestId: 1, reply: { ok: false, code, definite }, afterWrite: 0 };
}

export function persist(fields: Partial<Write>): Effect {
  const nothing = { write: 1, term: 2, votedFor: null, restartAfter: null, truncateFrom: null, entries: [] };
  return { type: 'persist', write: { ...nothing, ...fields } };
}

export const timeout: Event = { type: 'timeout', timer: 'election', nowMs: 1000 };
export const resetTimer: Effect = { type: 'set-timer', timer: 'election' };
