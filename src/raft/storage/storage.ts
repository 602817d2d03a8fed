import type { Callback, ChaosError } from '../../base/errors.ts';
import type { LogSlice, Write } from '../protocol/events.ts';
import type { SnapshotMeta } from '../protocol/messages.ts';
import type { DurableState } from '../protocol/state.ts';

/** The storage interface for durable state: term, vote, log and snapshots. */
export interface Storage {
  /** Locks the storage and reads its contents. Called once, before any other method. */
  open(events: StorageEvents, done: Callback<RecoveredState>): void;
  /** Appends a write. Writes become durable in order, as reported by `StorageEvents.onDurable`. */
  append(write: Write): void;
  /**
   * Stores a chunk of a snapshot taken by this node. Chunks arrive in order, and offset 0 starts a
   * new snapshot. Once `done` is called, the caller may reuse the buffer. For the last chunk,
   * `done` also signals that the snapshot is durable, so the log entries it covers may be deleted.
   * The storage keeps the two newest snapshots, and those named by `catchUpIndexes` and
   * `pinnedSnapshots`.
   */
  saveSnapshot(chunk: SnapshotChunkWrite, done: Callback<void>): void;
  /**
   * Like `saveSnapshot`, but for a snapshot received from the leader. A node may save one snapshot
   * while it receives another. The table of client sessions, which is part of `chunk.snapshot`, is
   * present only in the first and the last chunk.
   */
  receiveSnapshot(chunk: SnapshotChunkWrite, done: Callback<void>): void;
  /**
   * Reads a chunk of the snapshot with the given index. The result is null if no such snapshot is
   * stored.
   */
  readSnapshot(index: number, offset: number, maxBytes: number, done: Callback<SnapshotChunk | null>): void;
  /**
   * The index after which the log is kept on disk. It is the newest snapshot's index, or lower if a
   * lagging follower needs earlier entries.
   */
  readonly retainedIndex: number;
  /** Reads at least one entry. The result is null if `prevLogIndex` is below `retainedIndex`. */
  readLog(range: LogRange, done: Callback<LogSlice | null>): void;
  /** Unlocks the storage. */
  close(done: Callback<void>): void;
}

/** Up to `maxEntries` entries after `prevLogIndex`, and none after `stableIndex`. */
export interface LogRange {
  readonly prevLogIndex: number;
  readonly maxEntries: number;
  /** The entries up to this index are committed and durable, so they may be cached. */
  readonly stableIndex: number;
}

export interface SnapshotChunkWrite {
  readonly snapshot: SnapshotMeta;
  readonly offset: number;
  readonly data: Uint8Array;
  readonly last: boolean;
}

export interface SnapshotChunk {
  readonly data: Uint8Array;
  readonly last: boolean;
}

export interface StorageEvents {
  /**
   * Reports that all writes up to and including the one with the sequence number `write` are
   * durable. Writes that are synced together produce a single call, for the last of them.
   */
  onDurable(write: number): void;
  /** Reports that no further write will become durable, so the node must stop. */
  onFailure(error: ChaosError): void;
  /**
   * Returns the indexes after which lagging followers still need the log. The storage calls this
   * before it deletes files. It keeps the entries after these indexes, and any snapshots that end
   * at them, unless that takes too much space.
   */
  catchUpIndexes?(): readonly number[];
  /** Reports that the storage no longer keeps entries that a follower needs to catch up. */
  onCatchUpAbandoned?(reason: string): void;
  /** Returns the indexes of the snapshots that must not be deleted, however old they are. */
  pinnedSnapshots?(): readonly number[];
}

export interface RecoveredState {
  /**
   * The state read from disk. Its log starts after the snapshot. If the node crashed after storing
   * a snapshot from the leader, the old log might not contain the snapshot's last entry. In that
   * case, the old log is discarded.
   */
  readonly durable: DurableState;
  /** The size in bytes of the torn write that was discarded from the end of the log. */
  readonly tornBytes: number;
}
