// The leader's side of log replication (section 5.3). Each follower is in one of three modes:
//
// - `probe`: it is unknown where the two logs match. The leader sends one message at a time, and
//   backs up after each rejection. Every follower starts in this mode.
// - `replicate`: the follower has accepted a message. The leader pipelines entries, up to
//   `maxInflightMessages`. A rejection leads back to `probe`.
// - `snapshot`: the entries that the follower needs have been compacted (section 7). The leader
//   sends its snapshot, one chunk at a time.
//
// In the first two modes, entries that have left memory are read from disk if they are still there.
// A follower whose application is too far behind (`applyLag.isFull`) is sent no entries.
//
// See acknowledgement.ts for the responses, and follower.ts for the follower's side.

import { assert, present } from '../../base/assert.ts';
import { latestConfiguration, peersOf } from './configuration.ts';
import type { Event } from './events.ts';
import { Log } from './log.ts';
import { type Entry, type NodeId, payloadBytesOf } from './messages.ts';
import type { Progress, State } from './state.ts';
import { type StepContext, termAt } from './step-context.ts';

/**
 * Returns a new leader's initial progress for each member. The leader optimistically assumes that
 * followers are up to date, but does not count an entry as replicated until the follower
 * acknowledges it.
 */
export function leaderProgress(state: State): Progress[] {
  return latestConfiguration(state).map(() => initialProgress(state.log.last + 1));
}

export const readyToProbe = { name: 'probe', awaitsResponse: false } as const;

export function initialProgress(next: number): Progress {
  return {
    next,
    match: 0,
    mode: readyToProbe,
    missedQuorumChecks: 0,
    sentCommitIndex: 0,
    round: 0,
    applyLag: null,
    rollback: null,
  };
}

/**
 * Appends entries from the leader's current term to its log. Configuration entries take effect
 * immediately (section 6).
 */
export function appendAsLeader(context: StepContext, entries: readonly Entry[]): void {
  const before = latestConfiguration(context.state);
  const first = context.state.log.last + 1;
  context.persistLog(null, entries);
  const { leader } = context;
  const { term } = context.state;
  assert(
    entries.every((entry) => entry.term === term),
    'a leader must append only entries of its own term',
  );

  // `progress` is in the order of the members, so a new configuration rearranges it.
  const after = latestConfiguration(context.state);
  if (after === before) {
    return;
  }
  const progress = after.map(({ id }) => {
    const index = before.findIndex((member) => member.id === id);
    return leader.progress[index] ?? initialProgress(first);
  });
  context.updateLeader({ progress });
}

/**
 * Sends every follower a heartbeat tagged with the current round number. Followers echo that
 * number, so the leader can tell when a quorum has acknowledged the round. Later heartbeats carry
 * the same number until a new round begins.
 */
export function broadcastHeartbeat(context: StepContext): void {
  for (const peer of peersOf(context.state)) {
    sendHeartbeat(context, peer);
  }
}

/** Sends new entries, or a new commit index, to all followers. Called at the end of a step. */
export function replicateToAll(context: StepContext): void {
  if (context.state.role.name !== 'leader') {
    return;
  }
  for (const peer of peersOf(context.state)) {
    replicate(context, peer);
  }
}

/**
 * Sends new entries to a follower, up to the limit on in-flight messages. If there are no new
 * entries, sends any new commit index instead.
 */
function replicate(context: StepContext, peer: NodeId): void {
  const { state } = context;
  const progress = progressOf(state, peer);
  if (progress.mode.name === 'snapshot') {
    return;
  }
  if (progress.next <= state.logStart.index) {
    if (!mayBeOnDisk(state, progress) || hasRoomInFlight(state, progress)) {
      fetchCompacted(context, peer);
    }
    return;
  }

  fillWindow(context, peer, state);
  const { mode } = progressOf(context.state, peer);
  if (mode.name === 'replicate' && mode.inflight === 0) {
    sendCommitIndex(context, peer);
  }
}

/** A part of the leader's log: either the one in memory, or one that was read from disk. */
type LogPart = Pick<State, 'log' | 'logStart'>;

/** Sends a follower as many of its next entries as it may have in flight. */
function fillWindow(context: StepContext, peer: NodeId, part: LogPart): void {
  const { state } = context;
  let progress = progressOf(state, peer);
  if (progress.mode.name === 'probe' && hasRoomInFlight(state, progress)) {
    // An AppendEntries probe may be rejected or resent, so send it without entries if the next
    // entry is oversized.
    const batch = batchFrom(state, part, progress.next);
    sendEntries(context, peer, inflightCost(state, batch) > 1 ? [] : batch, part);
    return;
  }

  while (progress.next <= part.log.last && hasRoomInFlight(state, progress)) {
    sendEntries(context, peer, batchFrom(state, part, progress.next), part);
    progress = progressOf(context.state, peer);
  }
}

function hasRoomInFlight({ config }: State, { mode, applyLag }: Progress): boolean {
  if (applyLag?.isFull || mode.name === 'snapshot') {
    return false;
  }
  return mode.name === 'probe' ? !mode.awaitsResponse : mode.inflight < config.maxInflightMessages;
}

/**
 * Whether the entries that a follower needs may still be on disk. The leader keeps them only for
 * followers whose match index it knows (see `catchUpIndexes`).
 */
function mayBeOnDisk({ config }: State, { match }: Progress): boolean {
  return config.readsLogFromDisk && match > 0;
}

/**
 * Serves a follower whose next entry has been compacted out of memory: reads the entries from disk
 * if they may be there, and otherwise starts sending the snapshot.
 */
function fetchCompacted(context: StepContext, peer: NodeId): void {
  const { config, commitIndex, durableIndex } = context.state;
  const progress = progressOf(context.state, peer);
  if (!mayBeOnDisk(context.state, progress)) {
    beginSnapshot(context, peer);
    return;
  }
  // Read only committed, durable entries. An entry can be compacted before its write has finished,
  // and the next heartbeat then tries again.
  const stableIndex = Math.min(commitIndex, durableIndex);
  if (progress.next <= stableIndex) {
    const maxEntries = config.maxEntriesPerMessage * config.maxInflightMessages;
    context.emit({ type: 'read-log', to: peer, prevLogIndex: progress.next - 1, maxEntries, stableIndex });
  }
}

/**
 * Sends a follower the entries that were read from disk. They are committed, so they cannot have
 * changed since the read.
 */
export function onLogRead(context: StepContext, { to, prevLogIndex, slice }: Event & { type: 'log-read' }): void {
  const { state } = context;
  if (state.role.name !== 'leader' || !isTrackedPeer(state, to)) {
    return;
  }
  context.shouldReplicate = true;
  const progress = progressOf(state, to);
  if (progress.mode.name === 'snapshot' || progress.next !== prevLogIndex + 1) {
    return;
  }
  if (slice === null) {
    beginSnapshot(context, to);
    return;
  }

  const logStart = { index: prevLogIndex, term: slice.prevLogTerm };
  const part = { logStart, log: Log.of(progress.next, slice.entries) };
  if (hasRoomInFlight(state, progress)) {
    fillWindow(context, to, part);
  } else {
    // The follower can take no more entries, so send a heartbeat. The read supplied its
    // `prevLogTerm`, with which the follower detects lost entries.
    sendEntries(context, to, [], part);
  }
}

/**
 * Tells a follower the commit index, if the follower has not been told yet. The value is capped at
 * the follower's match index, because the follower's later entries may differ from the leader's.
 * The follower does not respond.
 */
function sendCommitIndex(context: StepContext, peer: NodeId): void {
  const { term, commitIndex } = context.state;
  const progress = progressOf(context.state, peer);
  const sentCommitIndex = Math.min(commitIndex, progress.match);
  if (sentCommitIndex <= progress.sentCommitIndex) {
    return;
  }
  context.send(peer, { kind: 'commit', term, commitIndex: sentCommitIndex });
  setProgress(context, peer, { sentCommitIndex });
}

/**
 * Sends these entries to a follower. An empty message only checks whether the follower's log
 * matches the leader's up to this point.
 */
function sendEntries(
  context: StepContext,
  peer: NodeId,
  entries: readonly Entry[],
  part: LogPart = context.state,
): void {
  const { state, leader } = context;
  const progress = progressOf(state, peer);
  const prevLogIndex = progress.next - 1;
  context.send(peer, {
    kind: 'append-entries',
    term: state.term,
    prevLogIndex,
    prevLogTerm: termAt(part, prevLogIndex),
    entries,
    leaderCommit: state.commitIndex,
    round: leader.round,
  });

  const { mode } = progress;
  // Track the commit index that the follower learns from this message. The follower caps it at the
  // message's last entry, because any later entries in its log may differ from the leader's.
  const sentCommitIndex = Math.min(state.commitIndex, prevLogIndex + entries.length);
  if (mode.name === 'replicate') {
    // Optimistically advance `next` past these entries without waiting for a response, because the
    // follower will probably accept them.
    const next = progress.next + entries.length;
    const inflight = mode.inflight + inflightCost(state, entries);
    setProgress(context, peer, { next, mode: { name: 'replicate', inflight }, sentCommitIndex });
  } else {
    setProgress(context, peer, { mode: { name: 'probe', awaitsResponse: true }, sentCommitIndex });
  }
}

/**
 * Returns how many messages these entries count as toward a follower's in-flight limit: their total
 * size divided by `maxBytesPerMessage`, rounded up. This is normally 1. It is more for an oversized
 * entry, and 0 if there are no entries.
 */
function inflightCost({ config }: State, entries: readonly Entry[]): number {
  const bytes = entries.reduce((sum, entry) => sum + payloadBytesOf(entry), 0);
  return entries.length === 0 ? 0 : Math.max(1, Math.ceil(bytes / config.maxBytesPerMessage));
}

/** Returns the entries from index `from` that fit in one message. The first one always fits. */
function batchFrom({ config }: State, { log }: LogPart, from: number): Entry[] {
  const { maxEntriesPerMessage, maxBytesPerMessage } = config;
  const maxIndex = Math.min(log.last, from + maxEntriesPerMessage - 1);
  let bytes = 0;
  let to = from - 1;
  while (to < maxIndex) {
    const entry = log.get(to + 1);
    bytes += payloadBytesOf(entry);
    if (bytes > maxBytesPerMessage && to >= from) {
      break;
    }
    to++;
  }
  return log.slice(from, to);
}

/**
 * Sends heartbeats to all followers. A heartbeat refers to the last entry sent, so the follower
 * rejects it if entries were lost. Entries are not resent merely because no response has come,
 * since a large entry on a slow link would then be sent again and again.
 *
 * A new round begins in two cases. If a follower seems to have lost entries that it acknowledged (a
 * *rollback*), only its response in a later round can prove that. And a leader that uses a lease
 * renews it with a new round whenever a quorum has confirmed the last one.
 */
export function onHeartbeatTimeout(context: StepContext): void {
  const { role, config } = context.state;
  if (role.name !== 'leader') {
    return;
  }
  context.emit({ type: 'set-timer', timer: 'heartbeat' });
  const suspectsRollback = role.progress.some(({ rollback }) => rollback !== null && rollback.round > role.round);
  if (suspectsRollback || (config.leaseMs !== null && role.confirmedRound === role.round)) {
    beginRound(context);
  }
  for (const peer of peersOf(context.state)) {
    sendHeartbeat(context, peer);
    resendLostChunk(context, peer);
  }
}

/**
 * Starts a new heartbeat round. A response that carries the new round number proves that the
 * follower still accepted this leader after the round began.
 */
export function beginRound(context: StepContext): void {
  context.updateLeader({ round: context.leader.round + 1, roundStartMs: context.nowMs });
}

/**
 * Sends a heartbeat to a follower. It carries no entries, because the follower may be down. Entries
 * are sent once the follower responds.
 */
function sendHeartbeat(context: StepContext, peer: NodeId): void {
  const { state } = context;
  const { mode, next } = progressOf(state, peer);
  if (mode.name !== 'snapshot' && next > state.logStart.index) {
    sendEntries(context, peer, []);
    return;
  }
  if (mode.name !== 'snapshot') {
    fetchCompacted(context, peer);
  }
  sendBareHeartbeat(context, peer);
}

/**
 * Sends a heartbeat that refers to index 0. That index matches every log, so the follower accepts
 * the heartbeat even if it overtakes entries that were sent earlier.
 */
function sendBareHeartbeat(context: StepContext, peer: NodeId): void {
  const { term, commitIndex: leaderCommit } = context.state;
  const emptyAppend = { prevLogIndex: 0, prevLogTerm: 0, entries: [] };
  context.send(peer, { kind: 'append-entries', term, ...emptyAppend, leaderCommit, round: context.leader.round });
}

/**
 * Keeps in touch with a follower whose connection has a backlog. The ordinary heartbeats wait there
 * behind the entries, so the leader sends the heartbeat and the commit index in forms that may
 * overtake them. During a snapshot transfer, this only restarts the chunk's timeout, because the
 * chunk may still be queued.
 */
export function onBacklog(context: StepContext, peer: NodeId): void {
  const { role, term, commitIndex } = context.state;
  if (role.name !== 'leader' || !isTrackedPeer(context.state, peer)) {
    return;
  }
  const { mode, match } = progressOf(context.state, peer);
  if (mode.name === 'snapshot') {
    setProgress(context, peer, { mode: { ...mode, idleHeartbeats: 0 } });
    return;
  }
  sendBareHeartbeat(context, peer);
  context.send(peer, { kind: 'commit', term, commitIndex: Math.min(commitIndex, match) });
}

/**
 * Starts sending the latest snapshot to a follower, because the entries it needs have been
 * compacted (section 7).
 */
function beginSnapshot(context: StepContext, peer: NodeId): void {
  const { state } = context;
  const snapshot = present(state.snapshot, 'compacted entries must be covered by a snapshot');
  const mode = { name: 'snapshot', snapshot, offset: 0, idleHeartbeats: 0 } as const;
  setProgress(context, peer, { mode });
  sendSnapshotChunk(context, peer);
}

export function sendSnapshotChunk(context: StepContext, peer: NodeId): void {
  const { mode } = progressOf(context.state, peer);
  assert(mode.name === 'snapshot', () => `a snapshot transfer to ${peer} must be in progress`);
  const { snapshot, offset } = mode;
  const { term } = context.state;
  context.emit({ type: 'send-snapshot', to: peer, term, snapshot, offset, round: context.leader.round });
}

/**
 * Called at each heartbeat. Resends the snapshot chunk in flight if it has gone unacknowledged for
 * `chunkTimeoutHeartbeats`.
 */
function resendLostChunk(context: StepContext, peer: NodeId): void {
  const progress = progressOf(context.state, peer);
  const { mode } = progress;
  // Chunks for an unresponsive follower would only pile up in the send queue.
  if (mode.name !== 'snapshot' || progress.missedQuorumChecks > 1) {
    return;
  }
  const isLost = mode.idleHeartbeats >= chunkTimeoutHeartbeats;
  setProgress(context, peer, { mode: { ...mode, idleHeartbeats: isLost ? 0 : mode.idleHeartbeats + 1 } });
  if (isLost) {
    sendSnapshotChunk(context, peer);
  }
}

/**
 * The number of heartbeats after which an unacknowledged snapshot chunk counts as lost. Heartbeats
 * while it is still queued do not count.
 */
const chunkTimeoutHeartbeats = 8;

/** Switches a follower to the latest snapshot, because the one being sent has been deleted. */
export function onSnapshotDeleted(context: StepContext, peer: NodeId): void {
  const { role } = context.state;
  if (role.name !== 'leader' || !isTrackedPeer(context.state, peer)) {
    return;
  }
  const progress = progressOf(context.state, peer);
  if (progress.mode.name !== 'snapshot') {
    return;
  }
  setProgress(context, peer, { mode: readyToProbe });
  context.shouldReplicate = true;
}

/**
 * Whether `peer` is a member other than this node, meaning that the leader tracks its `Progress`.
 */
export function isTrackedPeer(state: State, peer: NodeId): boolean {
  return peer !== state.config.id && latestConfiguration(state).some(({ id }) => id === peer);
}

export function progressOf(state: State, peer: NodeId): Progress {
  assert(state.role.name === 'leader', 'only a leader may track follower progress');
  return present(state.role.progress[memberIndex(state, peer)], () => `${peer} is a member`);
}

/**
 * Whether a follower has stored the log up to `index`, and its application has nothing left to
 * restore or apply. Such a follower could serve clients at once if leadership were transferred to
 * it.
 */
export function canServe(state: State, follower: NodeId, index: number): boolean {
  const { match, applyLag } = progressOf(state, follower);
  return match >= index && applyLag === null;
}

export function setProgress(context: StepContext, peer: NodeId, change: Partial<Progress>): void {
  const { progress } = context.leader;
  const index = memberIndex(context.state, peer);
  const old = present(progress[index], () => `${peer} is a member`);
  context.updateLeader({ progress: progress.with(index, copyProgress(old, change)) });
}

/**
 * Returns a copy of `old` with `change` applied. Copying the fields by name is faster than a spread
 * (see `StepContext.update`).
 */
export function copyProgress(old: Progress, change: Partial<Progress>): Progress {
  const copy: Progress = {
    next: old.next,
    match: old.match,
    mode: old.mode,
    missedQuorumChecks: old.missedQuorumChecks,
    sentCommitIndex: old.sentCommitIndex,
    round: old.round,
    applyLag: old.applyLag,
    rollback: old.rollback,
  };
  return Object.assign(copy, change);
}

function memberIndex(state: State, peer: NodeId): number {
  return latestConfiguration(state).findIndex(({ id }) => id === peer);
}
