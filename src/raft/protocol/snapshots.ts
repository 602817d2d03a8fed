// Log compaction (section 7), in which a snapshot replaces a prefix of the log. A node either takes
// the snapshot itself, or receives it in chunks from a leader. In both cases the log is shortened
// only once the snapshot is durable.
// See replication.ts for the sending side.

import { assert, present } from '../../base/assert.ts';
import { acceptance, followLeader, rejectStaleTerm } from './follower.ts';
import type { MessageOf, NodeId, SnapshotMeta } from './messages.ts';
import type { SnapshotReceiving, State } from './state.ts';
import { configurationsIn, type StepContext, serveWaitingReads, termAt } from './step-context.ts';

/**
 * Returns the metadata for a snapshot of the current application state. Returns null on a joining
 * node that does not know the membership yet.
 */
export function snapshotOf(state: State): SnapshotMeta | null {
  const { commitIndex, applied, configurations } = state;
  const { configuration } = present(configurations[0], 'the oldest configuration must be committed');
  if (configuration.length === 0) {
    return null;
  }
  return {
    index: commitIndex,
    term: termAt(state, commitIndex),
    position: applied.position,
    configuration,
    sessions: applied.sessions,
  };
}

/**
 * Returns the indexes after which followers still need the log, so that the leader keeps those
 * entries on disk. An unresponsive follower is left out, unless it is in the middle of catching up:
 * it has received part of a snapshot, or needs entries that have left the leader's memory. Such a
 * follower may be silent only because it is busy restoring a snapshot.
 */
export function catchUpIndexes({ role, logStart }: State): number[] {
  if (role.name !== 'leader') {
    return [];
  }
  return role.progress.flatMap(({ mode, match, missedQuorumChecks }) => {
    const isResponsive = missedQuorumChecks < 2;
    if (mode.name === 'snapshot') {
      return isResponsive || mode.offset > 0 ? [mode.snapshot.index] : [];
    }
    return match > 0 && (isResponsive || match < logStart.index) ? [match] : [];
  });
}

/** Handles a snapshot chunk received by a follower (figure 13). */
export function onInstallSnapshot(context: StepContext, from: NodeId, install: MessageOf<'install-snapshot'>): void {
  const { term } = context.state;
  const { snapshot, round } = install;
  if (install.term < term) {
    rejectStaleTerm(context, from);
    return;
  }

  followLeader(context, from);
  if (snapshot.index <= context.state.commitIndex) {
    context.sendWhenDurable(from, acceptance(context.state, snapshot.index, round));
    return;
  }
  receiveChunk(context, from, install);
}

/** Stores a chunk if it is the next one, and in any case tells the sender where to continue. */
function receiveChunk(context: StepContext, from: NodeId, install: MessageOf<'install-snapshot'>): void {
  const { role, term } = context.state;
  const { snapshot, offset, data, last, round } = install;
  assert(role.name === 'follower', 'a node that receives a snapshot must be a follower');

  const transfer = role.receiving;
  let receiving =
    transfer !== null && isSameTransfer(transfer, from, snapshot)
      ? transfer
      : { from, snapshot, received: 0, complete: false };
  if (!receiving.complete && offset === receiving.received) {
    context.emit({ type: 'store-snapshot', snapshot, offset, data, last });
    receiving = { ...receiving, received: offset + data.length, complete: last };
  }
  context.updateFollower({ receiving });

  const { received, complete } = receiving;
  context.send(from, { kind: 'snapshot-ack', term, index: snapshot.index, received, complete, round });
}

/**
 * Whether a chunk belongs to the snapshot that this node is receiving. The sender must match,
 * because two nodes' snapshots at the same index may not be byte-identical.
 */
function isSameTransfer(transfer: SnapshotReceiving, from: NodeId, { index, term }: SnapshotMeta): boolean {
  return transfer.from === from && transfer.snapshot.index === index && transfer.snapshot.term === term;
}

/**
 * Compacts the log after a local snapshot becomes durable. The most recent entries covered by the
 * snapshot are retained.
 */
export function onLocalSnapshot(context: StepContext, snapshot: SnapshotMeta): void {
  const { state } = context;
  if (isNewer(state, snapshot)) {
    context.update({ snapshot });
  }
  const last = compactionIndex(state, snapshot.index);
  if (last <= state.logStart.index) {
    return;
  }
  context.update({ logStart: { index: last, term: termAt(state, last) }, log: state.log.dropBefore(last + 1) });
}

/**
 * Returns the index of the last log entry to drop after a snapshot. Some recent entries are
 * retained even though the snapshot covers them, because for a follower that lacks them, the leader
 * would otherwise have to read them from disk, or send the entire snapshot.
 */
function compactionIndex(state: State, index: number): number {
  const { logStart, log, config } = state;

  // Walk back from the snapshot's last entry until enough entries or bytes are retained.
  const end = Math.min(index, log.last);
  let last = end;
  while (last > logStart.index) {
    const bytes = log.bytesBetween(last - 1, end);
    if (index - last >= config.keptEntries || bytes > config.keptBytes) {
      break;
    }
    last--;
  }
  return last;
}

/**
 * Replaces a prefix of the log with a leader's snapshot once that snapshot is durable (figure 13,
 * steps 6 to 8).
 */
export function onSnapshotReceived(context: StepContext, snapshot: SnapshotMeta): void {
  const { state } = context;
  if (isNewer(state, snapshot)) {
    context.update({ snapshot });
  }

  // This node may have become a candidate or leader while the snapshot was being stored. If so, it
  // does not install the snapshot, and its log and commit index stay as they are.
  if (state.role.name !== 'follower' && state.role.name !== 'pre-candidate') {
    return;
  }
  const { receiving } = state.role;
  if (receiving?.snapshot.index === snapshot.index) {
    context.update({ role: { ...state.role, receiving: null } });
  }
  if (snapshot.index > state.commitIndex) {
    install(context, snapshot);
  }

  const leader = state.role.name === 'follower' ? state.role.leader : null;
  if (leader === null) {
    return;
  }
  context.sendWhenDurable(leader, acceptance(context.state, snapshot.index, 0));
}

function install(context: StepContext, snapshot: SnapshotMeta): void {
  const { index, term, position, sessions, configuration } = snapshot;
  const { state } = context;

  // The entries after the snapshot are kept only if the log agrees with its last entry.
  const isInLog = index <= state.log.last && termAt(state, index) === term;
  if (isInLog) {
    context.update({ log: state.log.dropBefore(index + 1), logStart: { index, term } });
    context.markDurableUpTo(index);
  } else {
    context.restartLog({ index, term });
  }

  const { log } = context.state;
  context.update({ commitIndex: index, applied: { position, sessions } });
  context.setConfigurations([{ index, configuration }, ...configurationsIn(log.first, log.slice(log.first, log.last))]);
  context.emit({ type: 'restore', snapshot });
  serveWaitingReads(context);
}

function isNewer(state: State, snapshot: SnapshotMeta): boolean {
  return state.snapshot === null || snapshot.index > state.snapshot.index;
}
