// Reverts a node to follower, and responds to the requests that this interrupts. An error is
// definite only if the request can never take effect. Requests that were forwarded to the former
// leader are *draining*: they wait a little longer for its response.

import { assert } from '../../base/assert.ts';
import type { NodeId } from './messages.ts';
import type { PendingRead, PendingRequest } from './state.ts';
import {
  definiteFailure,
  indefiniteFailure,
  reply,
  replyToAll,
  type StepContext,
  sendReadIndex,
} from './step-context.ts';

/** Becomes a follower after seeing a higher term in a message sent by `from` (section 5.1). */
export function adoptTerm(context: StepContext, term: number, from: NodeId): void {
  assert(term > context.state.term, 'a new term must be higher than the current term');
  context.persistTermAndVote(term, null);
  const { role } = context.state;
  if (role.name === 'leader') {
    abandonTransfer(context, from);
  }
  becomeFollower(context, null);
}

export function becomeFollower(context: StepContext, leader: NodeId | null): void {
  const { role } = context.state;
  switch (role.name) {
    case 'follower':
      if (role.leader === leader) {
        return;
      }
      abandonForwarded(context, role.forwarded);
      break;
    case 'pre-candidate':
    case 'candidate':
      break;
    case 'leader':
      abandonTransfer(context, null);
      abandonChange(context, 'leadership-lost');
      abandonPending(context, role.pending.slice(role.pending.first, role.pending.last));
      abandonReads(context, role.reads);
      context.emit({ type: 'cancel-timer', timer: 'heartbeat' });
      context.emit({ type: 'set-timer', timer: 'election' });
      break;
  }

  // Keep a partially received snapshot, because its remaining chunks may still arrive.
  const receiving = role.name === 'follower' || role.name === 'pre-candidate' ? role.receiving : null;
  context.update({ role: { name: 'follower', leader, forwarded: [], receiving } });
}

/**
 * Fails the requests whose entries are uncommitted. The error reports the outcome as unknown,
 * because a later leader may still commit those entries.
 */
function abandonPending(context: StepContext, pending: readonly PendingRequest[]): void {
  replyToAll(
    context,
    pending.map(({ origin, requestId }) => ({ origin, requestId, reply: indefiniteFailure('leadership-lost') })),
  );
}

/**
 * Fails the unconfirmed reads. The error is definite, because a read has no side effects. A
 * follower that forwarded a read learns of the failure from a null read index.
 */
function abandonReads(context: StepContext, reads: readonly PendingRead[]): void {
  for (const { origin, requestId } of reads) {
    if (origin !== context.state.config.id) {
      sendReadIndex(context, origin, requestId, null);
    } else {
      reply(context, { origin, requestId }, definiteFailure('leadership-lost'));
    }
  }
}

/**
 * Handles the requests that this node forwarded to its former leader. If that leader has gone
 * silent, they fail with an unknown outcome, because it may have appended them to its log. A leader
 * that was heard from recently has probably transferred its leadership, and its responses are on
 * their way. This node waits for them until one minimum election timeout has passed since it last
 * heard from that leader.
 */
export function abandonForwarded(context: StepContext, forwarded: readonly number[]): void {
  if (forwarded.length === 0) {
    return;
  }
  const { lastContactMs, draining, config } = context.state;
  // With a deadline of 0, `expireDraining` fails the requests right after this event.
  const untilMs = lastContactMs === null || !config.checkQuorum ? 0 : lastContactMs + config.minElectionTimeoutMs;
  context.update({ draining: { requestIds: [...(draining?.requestIds ?? []), ...forwarded], untilMs } });
}

/**
 * Extends the wait for the former leader's responses to forwarded requests. Called when outgoing
 * messages are waiting for bandwidth, since a large request may then still be in transit.
 */
export function extendDraining(context: StepContext): void {
  const { draining, config } = context.state;
  if (draining !== null) {
    context.update({ draining: { ...draining, untilMs: context.nowMs + config.minElectionTimeoutMs } });
  }
}

/**
 * Fails the requests that the former leader has not responded to in time. The wait also ends after
 * an election timeout without any leader, which resets `lastContactMs` to null. Called after every
 * event.
 */
export function expireDraining(context: StepContext): void {
  const { draining, lastContactMs, config } = context.state;
  if (draining === null || (lastContactMs !== null && context.nowMs < draining.untilMs)) {
    return;
  }
  context.update({ draining: null });
  for (const requestId of draining.requestIds) {
    reply(context, { origin: config.id, requestId }, indefiniteFailure('leadership-lost'));
  }
}

/**
 * Ends a leadership transfer and responds to the caller. `deposedBy` is the node whose higher term
 * deposed this leader, or null if the transfer ends for another reason. The transfer has succeeded
 * if `deposedBy` is its target, and has failed otherwise.
 */
export function abandonTransfer(context: StepContext, deposedBy: NodeId | null): void {
  const { role, commitIndex, applied } = context.state;
  if (role.name !== 'leader' || role.transfer === null) {
    return;
  }
  const { transfer } = role;
  context.updateLeader({ transfer: null });
  if (deposedBy === transfer.to) {
    reply(context, transfer, { ok: true, index: commitIndex, position: applied.position });
  } else {
    // Once the target has been told to start an election, it may still win.
    const toFailure = transfer.timeoutNowSent ? indefiniteFailure : definiteFailure;
    reply(context, transfer, toFailure('transfer-failed'));
  }
}

/**
 * Fails a membership change with the error `code`. After `leadership-lost`, the next leader may
 * still complete the change. After any other error, the voters remain unchanged.
 */
export function abandonChange(
  context: StepContext,
  code: 'leadership-lost' | 'not-caught-up' | 'no-live-majority' | 'change-replaced',
): void {
  const { role } = context.state;
  if (role.name !== 'leader' || role.change === null) {
    return;
  }
  const { requesters } = role.change;
  context.updateLeader({ change: null });
  for (const requester of requesters) {
    reply(context, requester, code === 'leadership-lost' ? indefiniteFailure(code) : definiteFailure(code));
  }
}
