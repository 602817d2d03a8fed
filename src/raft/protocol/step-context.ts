// What all of the protocol's handlers share: the `StepContext` that they work on, and helpers for
// reading the log and responding to clients. A new term, vote or entry goes through a `persist…`
// method, which changes the state and emits the matching write together.
//
// Writes are numbered from 1. An effect's `afterWrite` is the number of the write that must be
// durable before the effect is performed, or 0 if it need not wait. `state.unsynced` lists the
// writes in progress, each with the last log index that it will make durable.

import { assert, present } from '../../base/assert.ts';
import { latestConfiguration } from './configuration.ts';
import type { Effect } from './events.ts';
import { Log } from './log.ts';
import type { ClientResponse, Entry, Message, NodeId, RequestErrorCode, RequestReply } from './messages.ts';
import type { Follower, Leader, LogStart, Requester, State } from './state.ts';

/**
 * Holds the node's state during a step, along with the effects produced so far. Handlers replace
 * `state` rather than mutate it.
 */
export class StepContext {
  state: State;
  readonly effects: Effect[] = [];
  /** The event's monotonic timestamp in milliseconds, or 0 if it has none. */
  nowMs = 0;
  /**
   * Whether the leader should send new entries to its followers at the end of the step. Sending
   * once per step results in fewer, larger messages.
   */
  shouldReplicate = false;

  constructor(state: State) {
    this.state = state;
  }

  /**
   * Replaces the state with an updated copy. Fields are copied by name because a spread is six
   * times slower in V8, and nearly every step calls this several times.
   */
  update(change: Partial<Omit<State, 'config'>>): void {
    const old = this.state;
    const copy: State = {
      config: old.config,
      term: old.term,
      votedFor: old.votedFor,
      log: old.log,
      logStart: old.logStart,
      snapshot: old.snapshot,
      configurations: old.configurations,
      commitIndex: old.commitIndex,
      applied: old.applied,
      applyLag: old.applyLag,
      role: old.role,
      lastContactMs: old.lastContactMs,
      lastWrite: old.lastWrite,
      durableWrite: old.durableWrite,
      termWrite: old.termWrite,
      unsynced: old.unsynced,
      durableIndex: old.durableIndex,
      waitingReads: old.waitingReads,
      draining: old.draining,
    };
    this.state = Object.assign(copy, change);
  }

  /** This node's leader state. Throws if this node is not the leader. */
  get leader(): Leader {
    const { role } = this.state;
    assert(role.name === 'leader', 'this node must be the leader');
    return role;
  }

  updateLeader(change: Partial<Omit<Leader, 'name'>>): void {
    const old = this.leader;
    const copy: Leader = {
      name: old.name,
      progress: old.progress,
      pending: old.pending,
      termStart: old.termStart,
      round: old.round,
      confirmedRound: old.confirmedRound,
      roundStartMs: old.roundStartMs,
      leaseUntilMs: old.leaseUntilMs,
      reads: old.reads,
      transfer: old.transfer,
      change: old.change,
    };
    this.update({ role: Object.assign(copy, change) });
  }

  updateFollower(change: Partial<Omit<Follower, 'name'>>): void {
    const { role } = this.state;
    assert(role.name === 'follower', 'this node must be a follower');
    const copy: Follower = {
      name: role.name,
      leader: role.leader,
      forwarded: role.forwarded,
      receiving: role.receiving,
    };
    this.update({ role: Object.assign(copy, change) });
  }

  emit(effect: Effect): void {
    this.effects.push(effect);
  }

  /**
   * Sends a message immediately. The message must not depend on writes that are not yet durable.
   */
  send(to: NodeId, message: Message): void {
    this.emit({ type: 'send', to, message, afterWrite: 0 });
  }

  /**
   * Sends a message once all earlier writes are durable. The receiver relies on those writes
   * surviving a crash of this node.
   */
  sendWhenDurable(to: NodeId, message: Message): void {
    const { lastWrite, durableWrite } = this.state;
    this.emit({ type: 'send', to, message, afterWrite: lastWrite > durableWrite ? lastWrite : 0 });
  }

  /** Updates this node's term and vote, and persists them. */
  persistTermAndVote(term: number, votedFor: NodeId | null): void {
    assert(term >= this.state.term, `the term must never decrease: ${this.state.term} to ${term}`);
    const isNew = term > this.state.term;
    this.update({ term, votedFor });
    this.#persist(null, null, []);
    if (isNew) {
      this.update({ termWrite: this.state.lastWrite });
    }
  }

  /**
   * Truncates the log at `truncateFrom` unless it is null, appends the entries, and persists the
   * result.
   */
  persistLog(truncateFrom: number | null, entries: readonly Entry[]): void {
    if (truncateFrom !== null) {
      this.#truncate(truncateFrom);
    }
    const first = this.state.log.last + 1;
    this.update({ log: this.state.log.append(entries) });
    this.#persist(null, truncateFrom, entries);

    const added = configurationsIn(first, entries);
    if (added.length > 0) {
      this.setConfigurations([...this.state.configurations, ...added]);
    }
  }

  /**
   * Clears the log and persists the change. The log restarts after `start`, which is covered by a
   * stored snapshot.
   */
  restartLog(start: LogStart): void {
    this.update({ log: Log.of(start.index + 1), logStart: start });
    this.markDurableUpTo(start.index);
    this.#persist(start, null, []);
  }

  /** Marks all entries up to `index` as durable, because a stored snapshot covers them. */
  markDurableUpTo(index: number): void {
    const { durableIndex, unsynced, log } = this.state;
    const clamp = (lastIndex: number) => Math.min(log.last, Math.max(lastIndex, index));
    this.update({
      durableIndex: clamp(durableIndex),
      unsynced: unsynced.map(({ write, lastIndex }) => ({ write, lastIndex: clamp(lastIndex) })),
    });
  }

  setConfigurations(configurations: State['configurations']): void {
    const before = latestConfiguration(this.state);
    this.update({ configurations });
    const latest = present(configurations.at(-1), 'a node must always have a cluster configuration');
    if (latest.configuration !== before) {
      this.emit({ type: 'configure', ...latest });
    }
  }

  #truncate(truncateFrom: number): void {
    const { log, commitIndex, unsynced, durableIndex, configurations } = this.state;
    assert(
      truncateFrom > commitIndex,
      `committed entries must never be truncated: index ${truncateFrom}, commit index ${commitIndex}`,
    );

    // Writes in progress may include the dropped entries. When they complete, the new entries at
    // the same indexes must not count as durable.
    const lastRetained = truncateFrom - 1;
    this.update({
      log: log.truncate(truncateFrom),
      durableIndex: Math.min(durableIndex, lastRetained),
      unsynced: unsynced.map(({ write, lastIndex }) => ({ write, lastIndex: Math.min(lastIndex, lastRetained) })),
    });

    const remaining = configurations.filter(({ index }) => index <= lastRetained);
    if (remaining.length < configurations.length) {
      this.setConfigurations(remaining);
    }
  }

  #persist(restartAfter: LogStart | null, truncateFrom: number | null, entries: readonly Entry[]): void {
    const { term, votedFor, log, unsynced } = this.state;
    const write = this.state.lastWrite + 1;
    this.update({ lastWrite: write, unsynced: [...unsynced, { write, lastIndex: log.last }] });
    this.emit({ type: 'persist', write: { write, term, votedFor, restartAfter, truncateFrom, entries } });
  }
}

/** The configurations in these entries. `first` is the index of the first entry. */
export function configurationsIn(first: number, entries: readonly Entry[]): State['configurations'] {
  return entries.flatMap((entry, offset) =>
    entry.kind === 'configuration' ? [{ index: first + offset, configuration: entry.configuration }] : [],
  );
}

/** Returns the term of a log entry, or of the entry just before the start of the log. */
export function termAt(state: Pick<State, 'log' | 'logStart'>, index: number): number {
  return index === state.logStart.index ? state.logStart.term : state.log.get(index).term;
}

/**
 * Returns the highest index at which this log might still match another node's log (fast
 * backtracking, section 5.3).
 *
 * The other log's entry at `index` has term `term`, so none of its earlier entries has a higher
 * term. The search therefore walks back from `index` and skips local entries with a higher term. It
 * stops at `knownMatch`, up to which the logs are known to match.
 */
export function lastPossibleMatch(state: State, index: number, term: number, knownMatch: number): number {
  let candidate = Math.min(index, state.log.last);
  while (candidate > knownMatch && termAt(state, candidate) > term) {
    candidate--;
  }
  return candidate;
}

/** Responds to a client, either directly or through the node that forwarded its request. */
export function reply(context: StepContext, { origin, requestId }: Requester, reply: RequestReply): void {
  replyToAll(context, [{ origin, requestId, reply }]);
}

/** Responds to several clients, sending one message per node. */
export function replyToAll(
  context: StepContext,
  replies: readonly (Requester & { readonly reply: RequestReply })[],
): void {
  const { id } = context.state.config;
  const forwarded = new Map<NodeId, ClientResponse[]>();
  for (const { origin, requestId, reply } of replies) {
    if (origin === id) {
      context.emit({ type: 'reply', requestId, reply, afterWrite: 0 });
    } else {
      forwarded.getOrInsert(origin, []).push({ requestId, reply });
    }
  }
  for (const [origin, responses] of forwarded) {
    context.send(origin, { kind: 'forward-responses', term: context.state.term, responses });
  }
}

/** Creates the response for a failed request that did not and will never take effect. */
export function definiteFailure(code: RequestErrorCode): RequestReply {
  return { ok: false, code, definite: true };
}

/** Creates the response for a failed request that may have taken effect or may still do so. */
export function indefiniteFailure(code: RequestErrorCode): RequestReply {
  return { ok: false, code, definite: false };
}

export function sendReadIndex(context: StepContext, origin: NodeId, requestId: number, index: number | null): void {
  context.send(origin, { kind: 'read-index', term: context.state.term, requestId, index });
}

/**
 * Responds to a local client's read once all entries up to `index` have been delivered. `index` is
 * the read index, for which the leader has already confirmed its leadership.
 */
export function serveRead(context: StepContext, requestId: number, index: number): void {
  context.update({ waitingReads: [...context.state.waitingReads, { requestId, index }] });
  serveWaitingReads(context);
}

export function serveWaitingReads(context: StepContext): void {
  const { waitingReads, commitIndex, applied, config } = context.state;
  const ready = waitingReads.filter(({ index }) => index <= commitIndex);
  if (ready.length === 0) {
    return;
  }
  context.update({ waitingReads: waitingReads.filter(({ index }) => index > commitIndex) });
  const { position } = applied;
  for (const { requestId } of ready) {
    reply(context, { origin: config.id, requestId }, { ok: true, index: commitIndex, position });
  }
}

/**
 * Stops waiting for responses to these forwarded requests. Returns the IDs that this node was still
 * waiting for. `role.forwarded` has the requests that went to the current leader, and `draining`
 * those that the previous leader may still answer.
 */
export function takeForwarded(context: StepContext, requestIds: readonly number[]): ReadonlySet<number> {
  const { role, draining } = context.state;
  const idSet = new Set(requestIds);
  const removed = new Set<number>();
  const without = (ids: readonly number[]): number[] => {
    const remaining: number[] = [];
    for (const id of ids) {
      if (idSet.has(id)) {
        removed.add(id);
      } else {
        remaining.push(id);
      }
    }
    return remaining;
  };

  if (role.name === 'follower') {
    context.updateFollower({ forwarded: without(role.forwarded) });
  }
  if (draining !== null) {
    const remaining = without(draining.requestIds);
    context.update({ draining: remaining.length === 0 ? null : { ...draining, requestIds: remaining } });
  }
  return removed;
}

/**
 * Forgets forwarded requests and reads whose clients have stopped waiting. Otherwise, requests that
 * never get a response would accumulate.
 */
export function forgetRequests(context: StepContext, requestIds: readonly number[]): void {
  const { waitingReads } = context.state;
  const forgotten = new Set(requestIds);
  takeForwarded(context, requestIds);
  context.update({ waitingReads: waitingReads.filter(({ requestId }) => !forgotten.has(requestId)) });
}
