// How a leader handles its followers' responses, and their silence. A response updates the
// follower's `Progress`, and may commit entries or confirm reads. Responses can be late or
// reordered, so they never lower a follower's `match` (Raft's matchIndex) or `round` (the latest
// numbered round of heartbeats that it has answered). See replication.ts for the sending side.
//
// The exception is a *rollback*: a follower has lost entries that it had acknowledged, for example
// because its disk was restored from a backup. The leader then resets that follower's progress. The
// follower may also have forgotten a vote, so its responses are ignored until a majority without it
// has confirmed the leader. Then it is readmitted (see rollback.ts).
//
// As in etcd, a follower is in one of three modes: `probe` while the leader searches for the point
// where their logs match, `replicate` while entries are pipelined, and `snapshot`.

import { assert } from '../../base/assert.ts';
import { advanceCommitIndex } from './commitment.ts';
import { hasQuorum, latestConfiguration } from './configuration.ts';
import { abortStalledChange, advanceChange } from './membership.ts';
import type { MessageOf, NodeId } from './messages.ts';
import { confirmReads } from './reads.ts';
import {
  copyProgress,
  isTrackedPeer,
  progressOf,
  readyToProbe,
  sendSnapshotChunk,
  setProgress,
} from './replication.ts';
import { maybeSendTimeoutNow } from './requests.ts';
import { detectRollback, tryReadmit } from './rollback.ts';
import type { State } from './state.ts';
import { lastPossibleMatch, type StepContext } from './step-context.ts';
import { abandonTransfer, becomeFollower } from './step-down.ts';

/** A follower's response to its leader (section 5.3, or section 7 for snapshots). */
type FollowerResponse = MessageOf<'append-accepted' | 'append-rejected' | 'snapshot-ack'>;

/**
 * Handles a follower's response. Responses from former members, and responses to requests of
 * earlier terms, are ignored.
 */
export function onFollowerResponse(context: StepContext, from: NodeId, response: FollowerResponse): void {
  const { state } = context;
  if (state.role.name !== 'leader' || response.term !== state.term || !isTrackedPeer(state, from)) {
    return;
  }

  // Ignore the rejection of a request that this node sent in an earlier term. `rejectStaleTerm`
  // marks such a rejection with a `prevLogIndex` of 0.
  if (response.kind === 'append-rejected' && response.prevLogIndex === 0) {
    return;
  }

  if (response.kind === 'append-rejected') {
    detectRollback(context, from, response);
  }
  const progress = progressOf(context.state, from);
  if (progress.rollback?.stage === 'detected' && !tryReadmit(context, from, progress.rollback.round)) {
    return;
  }

  const round = Math.max(progress.round, response.round);
  const { applyLag } = response.kind === 'append-accepted' ? response : progress;
  setProgress(context, from, { round, missedQuorumChecks: 0, applyLag });
  if (response.kind === 'append-accepted') {
    onAccepted(context, from, response.matchIndex);
  } else if (response.kind === 'append-rejected') {
    onRejected(context, from, response);
  } else {
    onSnapshotAck(context, from, response);
  }

  // `applyLag` says how far the follower's state machine is behind. A membership change may be
  // waiting for that lag to shrink before it makes the follower a voter.
  if (progress.applyLag !== null) {
    advanceChange(context);
  }
  maybeSendTimeoutNow(context);
  context.shouldReplicate = true;
  confirmReads(context);
}

/** Records that a follower's log matches up to `matchIndex`, and starts pipelining to it. */
function onAccepted(context: StepContext, from: NodeId, matchIndex: number): void {
  assert(matchIndex <= context.state.log.last, "a follower's match index must not exceed the leader's last index");
  const progress = progressOf(context.state, from);
  const { mode } = progress;
  // Ignore heartbeat responses while a snapshot is being sent to this follower. Those heartbeats
  // refer to index 0, so their responses say nothing about its log. Only an acknowledgement that
  // covers the snapshot's last index ends the transfer.
  if (mode.name === 'snapshot' && matchIndex < mode.snapshot.index) {
    return;
  }
  // Ignore the response to a heartbeat that overtook the AppendEntries probe. It does not show
  // where the two logs match.
  if (mode.name === 'probe' && matchIndex === 0 && progress.next > 1) {
    return;
  }

  const match = Math.max(progress.match, matchIndex);
  const next = Math.max(progress.next, match + 1);
  let inflight = 0;
  // Count one in-flight message as acknowledged only if the response advances `match`. A response
  // that does not, such as one to a heartbeat, leaves the count unchanged.
  if (mode.name === 'replicate' && match < next - 1) {
    inflight = mode.inflight - (match > progress.match ? 1 : 0);
  }
  const replicate = { name: 'replicate', inflight: Math.max(0, inflight) } as const;
  setProgress(context, from, { match, next, mode: replicate });

  if (match > context.state.commitIndex) {
    advanceCommitIndex(context);
  }
  if (match > progress.match) {
    advanceChange(context);
  }
}

/**
 * Handles a log mismatch at `prevLogIndex`. The leader backs up to the last index at which the two
 * logs might agree.
 */
function onRejected(context: StepContext, from: NodeId, response: MessageOf<'append-rejected'>): void {
  const progress = progressOf(context.state, from);
  const { prevLogIndex, hintIndex, hintTerm } = response;
  const { name } = progress.mode;

  // A rejection is stale if the follower has since accepted that entry, or if it does not answer
  // the current probe.
  const isStale = prevLogIndex <= progress.match || (name === 'probe' && prevLogIndex !== progress.next - 1);
  if (isStale || name === 'snapshot') {
    return;
  }

  const { state } = context;
  const possibleMatch = lastPossibleMatch(state, Math.min(hintIndex, prevLogIndex - 1), hintTerm, state.logStart.index);
  const next = Math.max(progress.match, possibleMatch) + 1;
  setProgress(context, from, { next, mode: readyToProbe });
}

/** Sends the next chunk, from the offset that the follower reports. */
function onSnapshotAck(context: StepContext, from: NodeId, ack: MessageOf<'snapshot-ack'>): void {
  const progress = progressOf(context.state, from);
  const { mode } = progress;
  if (mode.name !== 'snapshot' || mode.snapshot.index !== ack.index) {
    return;
  }
  const hasProgressed = ack.received !== mode.offset;
  const updated = { ...mode, offset: ack.received, idleHeartbeats: 0 };
  setProgress(context, from, { mode: updated });
  if (hasProgressed && !ack.complete) {
    sendSnapshotChunk(context, from);
  }
}

/**
 * Increments each follower's `missedQuorumChecks`, the number of quorum checks since its last
 * response. The count is capped at 2.
 */
function countQuorumCheck(context: StepContext): void {
  const progress = context.leader.progress.map((follower) =>
    copyProgress(follower, { missedQuorumChecks: Math.min(2, follower.missedQuorumChecks + 1) }),
  );
  context.updateLeader({ progress });
}

/**
 * Runs the leader's quorum check, once per election timeout. If a quorum has not responded since
 * the last check, the leader steps down so that clients look for a new leader (dissertation,
 * section 6.2). A leadership transfer that has not completed by now fails.
 *
 * If `checkQuorum` is disabled, the check runs only during a membership change, to detect
 * unresponsive members.
 */
export function onLeaderTimeout(context: StepContext): void {
  const { config } = context.state;
  const hadTransfer = context.leader.transfer !== null;
  abandonTransfer(context, null);
  if (config.checkQuorum && !isQuorumActive(context.state)) {
    becomeFollower(context, null);
    return;
  }

  // Resume any membership change that the leadership transfer had paused.
  if (hadTransfer) {
    advanceChange(context);
  }
  abortStalledChange(context);
  countQuorumCheck(context);

  const { role } = context.state;
  const needsNextCheck = config.checkQuorum || (role.name === 'leader' && role.change !== null);
  if (needsNextCheck) {
    context.emit({ type: 'set-timer', timer: 'election' });
  }
}

function isQuorumActive(state: State): boolean {
  return hasQuorum(
    latestConfiguration(state),
    (id) => id === state.config.id || progressOf(state, id).missedQuorumChecks === 0,
  );
}
