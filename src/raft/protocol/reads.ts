import { latestConfiguration, quorumValue } from './configuration.ts';
import type { NodeId } from './messages.ts';
import { beginRound, broadcastHeartbeat, progressOf } from './replication.ts';
import { isLeaving } from './requests.ts';
import type { PendingRead } from './state.ts';
import { definiteFailure, reply, type StepContext, sendReadIndex, serveRead, takeForwarded } from './step-context.ts';

/**
 * Serves linearizable reads without appending a log entry (ReadIndex, dissertation, section 6.4):
 * 1. The leader records its commit index.
 * 2. A heartbeat round confirms that it is still the leader. This step is skipped if it holds a
 *    lease (section 6.4.1).
 * 3. The node that the client contacted serves the read once it has applied the log up to that
 *    index.
 *
 * Reads that arrive during a round wait for the next round, which confirms them all together. A
 * follower forwards a read to the leader, unless the leader is being removed from the cluster.
 */
export function onRead(context: StepContext, requestId: number): void {
  const { role, config, term } = context.state;
  if (role.name === 'leader') {
    registerRead(context, config.id, requestId);
  } else if (role.name === 'follower' && role.leader !== null && !isLeaving(context.state, role.leader)) {
    context.send(role.leader, { kind: 'forward-read', term, requestId });
    context.updateFollower({ forwarded: [...role.forwarded, requestId] });
  } else {
    reply(context, { origin: config.id, requestId }, definiteFailure('no-leader'));
  }
}

export function onForwardRead(context: StepContext, origin: NodeId, requestId: number): void {
  if (context.state.role.name === 'leader') {
    registerRead(context, origin, requestId);
  } else {
    sendReadIndex(context, origin, requestId, null);
  }
}

/** Handles the leader's response to a forwarded read. A null `index` is a rejection. */
export function onReadIndex(context: StepContext, requestId: number, index: number | null): void {
  if (takeForwarded(context, [requestId]).size === 0) {
    return;
  }
  if (index !== null) {
    serveRead(context, requestId, index);
  } else {
    reply(context, { origin: context.state.config.id, requestId }, definiteFailure('not-leader'));
  }
}

/**
 * Confirms a read at once if the leader holds a lease, and otherwise queues it for the next
 * heartbeat round. `role.termStart` is the index of the leader's no-op.
 */
function registerRead(context: StepContext, origin: NodeId, requestId: number): void {
  const { role, commitIndex } = context.state;
  if (role.name !== 'leader') {
    return;
  }

  // A new leader does not know which entries earlier leaders committed until its own no-op is
  // committed, so the read must wait for that no-op.
  const index = Math.max(commitIndex, role.termStart);
  if (role.leaseUntilMs !== null && context.nowMs < role.leaseUntilMs && commitIndex >= role.termStart) {
    releaseRead(context, origin, requestId, index);
    return;
  }

  const read = { origin, requestId, index, round: role.round + 1 };
  context.updateLeader({ reads: [...role.reads, read] });
  advanceReads(context);
}

/** Hands a confirmed read back to the node whose client asked for it. */
function releaseRead(context: StepContext, origin: NodeId, requestId: number, index: number): void {
  if (origin === context.state.config.id) {
    serveRead(context, requestId, index);
  } else {
    sendReadIndex(context, origin, requestId, index);
  }
}

/**
 * Starts a heartbeat round if any reads are waiting for one. Does nothing while a round is in
 * progress or before the leader's no-op is committed.
 */
export function advanceReads(context: StepContext): void {
  const { role, commitIndex } = context.state;
  if (role.name !== 'leader' || role.reads.length === 0 || commitIndex < role.termStart) {
    return;
  }
  if (role.confirmedRound === role.round) {
    beginRound(context);
    broadcastHeartbeat(context);
  }
  confirmReads(context);
}

/** Serves the pending reads for which a quorum has confirmed this node's leadership. */
export function confirmReads(context: StepContext): void {
  const { state } = context;
  const { role, config } = state;
  if (role.name !== 'leader' || role.confirmedRound === role.round) {
    return;
  }

  const confirmedRound = quorumValue(latestConfiguration(state), (id) =>
    id === config.id ? role.round : progressOf(state, id).round,
  );
  if (confirmedRound <= role.confirmedRound) {
    return;
  }

  const isConfirmed = (read: PendingRead) => read.round <= confirmedRound && read.index <= state.commitIndex;
  const confirmed = role.reads.filter(isConfirmed);
  const reads = role.reads.filter((read) => !isConfirmed(read));
  context.updateLeader({ confirmedRound, reads, leaseUntilMs: leaseExpiryMs(context, confirmedRound) });
  for (const { origin, requestId, index } of confirmed) {
    releaseRead(context, origin, requestId, index);
  }
  advanceReads(context);
}

/**
 * Returns the lease's expiry after a quorum has acknowledged a heartbeat round. The nodes in that
 * quorum will not elect another leader for at least an election timeout after the round began. Only
 * the latest round renews the lease, because only its start time is known. A null `leaseUntilMs` is
 * never renewed: it means that a leadership transfer has given up the lease for the rest of the
 * term.
 */
function leaseExpiryMs({ state, leader }: StepContext, confirmedRound: number): number | null {
  const { leaseMs } = state.config;
  const isRenewed = leaseMs !== null && leader.leaseUntilMs !== null && confirmedRound === leader.round;
  return isRenewed ? leader.roundStartMs + leaseMs : leader.leaseUntilMs;
}
