// The Raft protocol as a pure function: `step(state, event)` returns the next state and the effects
// to perform. It has no clock, disk, network or randomness, so the same code runs in production, in
// simulations and in the model checker. This file dispatches each event to its handler:
//
//   election.ts         prevotes, votes, and becoming leader
//   replication.ts      the leader sends entries, heartbeats and snapshots
//   follower.ts         a follower stores entries
//   acknowledgement.ts  the leader handles the responses
//   rollback.ts         the leader detects a follower that has lost entries
//   commitment.ts       entries are committed, and then applied (applied.ts)
//   requests.ts         client requests, forwarding and leadership transfers
//   reads.ts            linearizable reads
//   membership.ts       joint consensus
//   snapshots.ts        log compaction, and installing a leader's snapshot
//   step-down.ts        becoming a follower
//
// The state in memory runs ahead of the disk. Writes are numbered, and a message that promises
// something, such as a vote, names the write that must be durable before it is sent.
// `assertInvariants` lists what every step preserves.
//
// Section and figure numbers in this folder refer to Ongaro and Ousterhout, "In Search of an
// Understandable Consensus Algorithm (Extended Version)", 2014. "Dissertation" is Ongaro,
// "Consensus: Bridging Theory and Practice", 2014.

import { assert, unreachable } from '../../base/assert.ts';
import { onFollowerResponse, onLeaderTimeout } from './acknowledgement.ts';
import { advanceCommitIndex } from './commitment.ts';
import {
  countSelfVoteIfDurable,
  hasActiveLeader,
  onElectionTimeout,
  onPreVote,
  onRequestPreVote,
  onRequestVote,
  onVote,
  resendVoteRequests,
} from './election.ts';
import type { Effect, Event, Step, TimerName, Transition } from './events.ts';
import { onAppendEntries, onApplyLag, onCommit } from './follower.ts';
import { Log } from './log.ts';
import { advanceChange } from './membership.ts';
import type { Message, NodeId } from './messages.ts';
import { onForwardRead, onRead, onReadIndex } from './reads.ts';
import { onBacklog, onHeartbeatTimeout, onLogRead, onSnapshotDeleted, replicateToAll } from './replication.ts';
import {
  forgetTransfer,
  onForward,
  onForwardDropped,
  onForwardResponses,
  onRequests,
  onTimeoutNow,
} from './requests.ts';
import { onInstallSnapshot, onLocalSnapshot, onSnapshotReceived } from './snapshots.ts';
import type { DurableState, ProtocolConfig, State } from './state.ts';
import { configurationsIn, forgetRequests, StepContext } from './step-context.ts';
import { adoptTerm, expireDraining, extendDraining } from './step-down.ts';

/**
 * The protocol's entry point. Computes a node's reaction to an event. If it throws, an invariant is
 * violated and the node must stop.
 */
export const step: Step = (state, event) => stepBatch(state, [event]);

/**
 * Handles several events in order. A leader sends its entries only once, at the end.
 *
 * After a leader change, a node waits a while for responses to the requests that it had forwarded
 * to the former leader. This is called *draining*, and each event may find that the time is up.
 */
export function stepBatch(state: State, events: readonly Event[]): Transition {
  const context = new StepContext(state);
  for (const event of events) {
    const before = context.state;
    context.nowMs = 'nowMs' in event ? event.nowMs : 0;
    handle(context, event);
    expireDraining(context);
    assertInvariants(before, context.state);
  }
  if (context.shouldReplicate) {
    replicateToAll(context);
  }
  return { state: context.state, effects: context.effects };
}

function handle(context: StepContext, event: Event): void {
  switch (event.type) {
    case 'receive':
      onMessage(context, event.from, event.message);
      break;
    case 'timeout':
      onTimeout(context, event.timer);
      break;
    case 'request':
      onRequests(context, event.requests);
      break;
    case 'read':
      onRead(context, event.requestId);
      break;
    case 'give-up':
      forgetRequests(context, event.requestIds);
      forgetTransfer(context, event.requestIds);
      break;
    case 'unsent':
      onForwardDropped(context, event.requestIds, event.code);
      break;
    case 'backlog':
      extendDraining(context);
      onBacklog(context, event.to);
      break;
    case 'persisted':
      onPersisted(context, event.write);
      break;
    case 'apply-lag':
      onApplyLag(context, event.applyLag);
      break;
    case 'log-read':
      onLogRead(context, event);
      break;
    case 'snapshot-stored':
      if (event.origin === 'local') {
        onLocalSnapshot(context, event.snapshot);
      } else {
        onSnapshotReceived(context, event.snapshot);
      }
      break;
    case 'snapshot-deleted':
      onSnapshotDeleted(context, event.to);
      break;
    default:
      unreachable(event);
  }
}

function onTimeout(context: StepContext, timer: TimerName): void {
  const { role } = context.state;
  if (timer === 'heartbeat') {
    if (role.name === 'candidate') {
      resendVoteRequests(context, role.votes);
    } else {
      onHeartbeatTimeout(context);
    }
  } else if (role.name === 'leader') {
    onLeaderTimeout(context);
  } else {
    onElectionTimeout(context);
  }
}

/**
 * Builds a node's startup state from its durable state, which at the first start is term 0, no
 * vote, no snapshot and no entries.
 */
export function recover(config: ProtocolConfig, durable: DurableState, nowMs: number): Transition {
  const { term, votedFor, snapshot, entries } = durable;
  const logStart = { index: snapshot?.index ?? 0, term: snapshot?.term ?? 0 };
  const log = Log.of(logStart.index + 1, entries);
  const first = { index: logStart.index, configuration: snapshot?.configuration ?? config.initial };
  const configurations = [first, ...configurationsIn(log.first, entries)];

  const state: State = {
    config,
    term,
    votedFor,
    log,
    logStart,
    snapshot,
    configurations,
    commitIndex: logStart.index,
    applied: { position: snapshot?.position ?? 0, sessions: snapshot?.sessions ?? [] },
    applyLag: null,
    role: { name: 'follower', leader: null, forwarded: [], receiving: null },
    // With leases, act as if a leader had just been heard from, so that this node refuses to vote
    // for the minimum election timeout. It may have acknowledged a heartbeat just before it
    // restarted, and the leader's read lease relies on it not voting that soon.
    lastContactMs: config.leaseMs === null ? null : nowMs,
    lastWrite: 0,
    durableWrite: 0,
    termWrite: 0,
    unsynced: [],
    durableIndex: log.last,
    waitingReads: [],
    draining: null,
  };

  const effects: Effect[] = [{ type: 'configure', ...(configurations.at(-1) ?? first) }];
  if (snapshot !== null) {
    effects.push({ type: 'restore', snapshot });
  }
  effects.push({ type: 'set-timer', timer: 'election' });
  return { state, effects };
}

/**
 * Handles a message from another node. If the message has a higher term, this node first moves to
 * that term. There are two exceptions:
 * - Prevote messages carry a term that has not begun yet, so that term is not adopted.
 * - Vote requests are ignored while this node is hearing from a leader, unless they are part of a
 *   leadership transfer.
 */
function onMessage(context: StepContext, from: NodeId, message: Message): void {
  if (message.kind === 'request-prevote') {
    onRequestPreVote(context, from, message);
    return;
  }
  if (message.kind === 'prevote') {
    onPreVote(context, from, message);
    return;
  }
  if (message.kind === 'request-vote' && !message.transfer && hasActiveLeader(context)) {
    return;
  }

  if (message.term > context.state.term) {
    adoptTerm(context, message.term, from);
  }
  dispatchMessage(context, from, message);
}

/** Handles a message from this node's current term or an earlier one. */
function dispatchMessage(
  context: StepContext,
  from: NodeId,
  message: Exclude<Message, { kind: 'request-prevote' | 'prevote' }>,
) {
  switch (message.kind) {
    case 'request-vote':
      onRequestVote(context, from, message);
      break;
    case 'vote':
      onVote(context, from, message);
      break;
    case 'append-entries':
      onAppendEntries(context, from, message);
      break;
    case 'commit':
      onCommit(context, from, message);
      break;
    case 'install-snapshot':
      onInstallSnapshot(context, from, message);
      break;
    case 'append-accepted':
    case 'append-rejected':
    case 'snapshot-ack':
      onFollowerResponse(context, from, message);
      break;
    case 'forward':
      onForward(context, from, message.requests);
      break;
    case 'forward-responses':
      onForwardResponses(context, message.responses);
      break;
    case 'forward-read':
      onForwardRead(context, from, message.requestId);
      break;
    case 'read-index':
      onReadIndex(context, message.requestId, message.index);
      break;
    case 'timeout-now':
      onTimeoutNow(context, message.term);
      break;
    default:
      unreachable(message);
  }
}

/**
 * Handles the news that all writes up to number `write` are durable. That may win an election,
 * commit entries, or complete the roll call of a membership change.
 */
function onPersisted(context: StepContext, write: number): void {
  const { unsynced, durableWrite, lastWrite } = context.state;
  assert(
    write > durableWrite && write <= lastWrite,
    `write ${write} must be in the pending range ${durableWrite}..${lastWrite}`,
  );

  const synced = unsynced.findLast((unsyncedWrite) => unsyncedWrite.write <= write);
  context.update({
    durableWrite: write,
    unsynced: unsynced.filter((unsyncedWrite) => unsyncedWrite.write > write),
    durableIndex: Math.max(synced?.lastIndex ?? 0, context.state.durableIndex),
  });

  // A node counts its own vote and its own entries only once they are durable.
  countSelfVoteIfDurable(context);
  advanceCommitIndex(context);
  const { role } = context.state;
  if (role.name === 'leader' && role.change?.rollCall) {
    advanceChange(context);
  }
}

/**
 * Checks the invariants that a single step must preserve. The model checker checks the properties
 * that involve several nodes.
 */
function assertInvariants(before: State, after: State): void {
  assert(after.term >= before.term, 'the term must never decrease');
  assert(
    after.term > before.term || before.votedFor === null || after.votedFor === before.votedFor,
    'a node must vote at most once per term',
  );
  assert(after.commitIndex >= before.commitIndex, 'the commit index must never decrease');
  assert(after.applied.position >= before.applied.position, 'the applied position must never decrease');

  assert(after.commitIndex <= after.log.last, 'the commit index must be within the log');
  assert(after.durableIndex <= after.log.last, 'the durable index must be within the log');
  assert(after.log.first === after.logStart.index + 1, 'the first log entry must follow the compacted prefix');
  assert(after.logStart.index <= after.commitIndex, 'only committed entries may be compacted');

  const stayedLeader = before.role.name === 'leader' && after.role.name === 'leader';
  assert(!stayedLeader || after.log.last >= before.log.last, 'a leader must only append to its log');
  assert(
    after.role.name !== 'leader' || before.role.name === 'leader' || before.role.name === 'candidate',
    'only a candidate may become leader',
  );
}
