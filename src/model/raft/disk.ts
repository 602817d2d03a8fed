// A node's disk in the model: what the library's storage holds, as immutable plain data, without
// files or checksums. Each write happens entirely or not at all.

import type { Write } from '../../raft/protocol/events.ts';
import type { Entry, SnapshotMeta } from '../../raft/protocol/messages.ts';
import type { DurableState, LogStart } from '../../raft/protocol/state.ts';

/** The contents of a node's disk. See raft/storage/storage.ts. */
export interface DiskContent {
  readonly term: number;
  readonly votedFor: string | null;
  /**
   * The index and term of the entry just before the start of the log. A stored snapshot covers that
   * entry.
   */
  readonly logStart: LogStart;
  readonly entries: readonly Entry[];
  /** The two most recent snapshots, oldest first. */
  readonly snapshots: readonly StoredSnapshot[];
}

export interface StoredSnapshot {
  readonly snapshot: SnapshotMeta;
  /** The application state in the snapshot: one byte per delivered message, followed by a 0. */
  readonly data: Uint8Array;
}

export const emptyDisk: DiskContent = {
  term: 0,
  votedFor: null,
  logStart: { index: 0, term: 0 },
  entries: [],
  snapshots: [],
};

/**
 * Returns the disk contents after a write. If `restartAfter` is set, it is a snapshot's last index
 * and term: the old log is discarded, and the new log starts after that entry.
 */
export function applyWrite(
  disk: DiskContent,
  { term, votedFor, restartAfter, truncateFrom, entries }: Omit<Write, 'write'>,
): DiskContent {
  if (restartAfter !== null) {
    return compact({ ...disk, term, votedFor, logStart: restartAfter, entries });
  }
  const retained =
    truncateFrom === null ? disk.entries : disk.entries.slice(0, Math.max(0, truncateFrom - 1 - disk.logStart.index));
  return compact({ ...disk, term, votedFor, entries: [...retained, ...entries] });
}

/**
 * Returns the disk contents after storing a snapshot. Only the two most recent snapshots are kept.
 */
export function storeSnapshot(disk: DiskContent, { snapshot, data }: StoredSnapshot): DiskContent {
  const others = disk.snapshots.filter((stored) => stored.snapshot.index !== snapshot.index);
  const snapshots = [...others, { snapshot, data }].sort((a, b) => a.snapshot.index - b.snapshot.index).slice(-2);
  return compact({ ...disk, snapshots });
}

/**
 * Returns the disk contents as a node reads them at startup. See `RecoveredState` in
 * raft/storage/storage.ts.
 */
export function recoverDisk(disk: DiskContent): DiskContent {
  const newest = disk.snapshots.at(-1)?.snapshot;
  if (newest === undefined) {
    return disk;
  }
  const { index, term } = newest;
  if (disk.logStart.index === index && disk.logStart.term === term) {
    return disk;
  }
  // The log does not start where the snapshot ends, so discard it. This happens if a node crashes
  // after storing the leader's snapshot, but before resetting its log.
  return { ...disk, logStart: { index, term }, entries: [] };
}

/** Returns the reason a node cannot start from this disk, or null if it can. */
export function startupErrorOf({ logStart, snapshots }: DiskContent): string | null {
  const isSnapshotMissing = logStart.index > 0 && snapshots.length === 0;
  return isSnapshotMissing ? `its log starts after entry ${logStart.index}, but the snapshot is missing` : null;
}

export function durableStateOf({ term, votedFor, entries, snapshots }: DiskContent): DurableState {
  return { term, votedFor, snapshot: snapshots.at(-1)?.snapshot ?? null, entries };
}

/**
 * Removes the log entries covered by the newest snapshot. The log is left unchanged if it does not
 * contain the snapshot's last entry.
 */
function compact(disk: DiskContent): DiskContent {
  const newest = disk.snapshots.at(-1)?.snapshot;
  if (newest === undefined || newest.index <= disk.logStart.index) {
    return disk;
  }
  const { index, term } = newest;
  const coveredCount = index - disk.logStart.index;
  if (disk.entries[coveredCount - 1]?.term !== term) {
    return disk;
  }
  return { ...disk, logStart: { index, term }, entries: disk.entries.slice(coveredCount) };
}

/**
 * Encodes the application state as one byte per message, followed by a 0. The model sends snapshots
 * in one-byte chunks. The extra byte gives even a single-message snapshot two chunks, so
 * multi-chunk transfers are exercised.
 */
export function encodeMessages(messages: readonly number[]): Uint8Array {
  return Uint8Array.of(...messages, 0);
}

export function decodeMessages(data: Uint8Array): number[] {
  return [...data.subarray(0, -1)];
}
