// Moves the bytes of snapshots, of which the protocol sees only the metadata. There are four flows:
//
//   save           application -> storage
//   readChunks     storage     -> application or backup
//   readChunkFor   storage     -> follower
//   receive        leader      -> storage
//
// Each works in chunks, so that a large snapshot delays neither heartbeats nor log writes.

import { concatBytes } from '../../base/bytes.ts';
import { asChaosError, ChaosError, failure, type Outcome, success } from '../../base/errors.ts';
import { type Clock, nowMs, sleep, type Timer, toPromise } from '../../base/ports/clock.ts';
import type { NodeId, SnapshotMeta } from '../protocol/messages.ts';
import type { SnapshotChunk, SnapshotChunkWrite, Storage } from '../storage/storage.ts';

/**
 * The chunk size for reading and writing large snapshots, in bytes. The node can do other work
 * between chunks.
 */
const chunkBytes = 1024 * 1024;
/**
 * The maximum pause between chunks when storing a snapshot, in milliseconds. The pauses let the
 * node write its log.
 */
const maxPauseMs = 20;
/**
 * If a follower acknowledges a snapshot chunk within this many milliseconds, the next chunk is
 * larger. Each chunk costs a round trip, so distant followers gain most from large chunks. The
 * limit is well above any round trip, so that their chunks grow too.
 */
const fastAckMs = 2000;
/** Acknowledgements to the leader are delayed while more received bytes than this are unstored. */
const maxBacklogBytes = 4 * chunkBytes;
/**
 * Before a node restores the leader's snapshot, it cancels any save of its own snapshot, and waits
 * for that save to end. The node fails if the wait takes this long.
 */
const cancelTimeoutMs = 60_000;

/** Where a chunk begins in the snapshot at log index `index`, and how large it may be. */
interface ChunkRequest {
  readonly index: number;
  readonly offset: number;
  readonly minChunkBytes: number;
  readonly maxChunkBytes: number;
}

/** The number of snapshots taken by this node, and the duration of the last one. */
export interface SnapshotStats {
  readonly count: number;
  readonly lastMs: number;
}

/**
 * Takes, stores, sends and receives snapshots, connecting the application, the storage and the
 * peers.
 */
export class SnapshotStore {
  readonly #storage: Storage;
  readonly #clock: Clock;
  readonly #onFailure: (error: ChaosError) => void;
  readonly #unstoredChunks: { readonly chunk: SnapshotChunkWrite; readonly onStored: () => void }[] = [];
  /**
   * The last snapshot chunk sent to each follower: its end offset, its maximum size, and when it
   * was sent.
   */
  readonly #sent = new Map<NodeId, { readonly end: number; readonly maxBytes: number; readonly sentMs: number }>();
  #isStoringChunk = false;
  /**
   * Callbacks that are waiting for the backlog of received but unstored snapshot chunks to drop to
   * 4 MiB or less. The node delays its acknowledgements this way, so that the leader cannot outpace
   * the disk.
   */
  readonly #drainCallbacks: (() => void)[] = [];
  /** Whether a call of `save` is in progress. */
  saving = false;
  /** While the running save is being cancelled, this is the callback of `cancelSave`. */
  #onCancelled: (() => void) | null = null;
  #cancelTimer: Timer | null = null;
  /** The storage keeps the snapshots at these indexes, because backups are copying them. */
  readonly pinned: number[] = [];
  stats: SnapshotStats = { count: 0, lastMs: 0 };
  /**
   * The number of `hold` calls not yet matched by a `release`. While this is nonzero, a stored
   * snapshot is still in use. No received snapshot is completed in the meantime, because that
   * deletes older ones.
   */
  #holdCount = 0;

  constructor(storage: Storage, clock: Clock, onFailure: (error: ChaosError) => void) {
    this.#storage = storage;
    this.#clock = clock;
    this.#onFailure = onFailure;
  }

  /**
   * Stores a snapshot of this node's application. `onStored` is called once it is complete and
   * durable. Nobody may modify the bytes of `state` afterward.
   */
  save(snapshot: SnapshotMeta, state: Uint8Array | AsyncIterable<Uint8Array>, onStored: () => void): void {
    this.saving = true;
    const startedMs = nowMs(this.#clock);
    const onSaved = (outcome: Outcome<void>): void => {
      this.saving = false;
      this.#cancelTimer?.cancel();
      if (!outcome.ok) {
        this.#onFailure(outcome.error);
        return;
      }
      const onCancelled = this.#onCancelled;
      if (onCancelled !== null) {
        this.#onCancelled = null;
        onCancelled();
        return;
      }
      this.stats = { count: this.stats.count + 1, lastMs: nowMs(this.#clock) - startedMs };
      onStored();
    };

    if (state instanceof Uint8Array && state.length <= chunkBytes) {
      this.#storage.saveSnapshot({ snapshot, offset: 0, data: state, last: true }, onSaved);
      return;
    }
    this.#saveInChunks(snapshot, state instanceof Uint8Array ? [state] : state).then(
      () => onSaved(success(undefined)),
      (error: unknown) => onSaved(failure(asChaosError(error, 'saving a snapshot'))),
    );
  }

  /**
   * Ends the running save at its next chunk, because a newer snapshot replaces it. Calls `done`
   * once the application's iterator has ended.
   */
  cancelSave(done: () => void): void {
    this.#onCancelled = done;
    this.#cancelTimer = this.#clock.setTimer(cancelTimeoutMs, () => {
      const problem = `this node's snapshot has stalled for ${cancelTimeoutMs / 1000} s, so it cannot restore the leader's`;
      const remedy = 'Restart the node. Find out why the iterator from `snapshot`, or the disk, has stalled.';
      this.#onFailure(new ChaosError('timeout', problem, { remedy }));
    });
  }

  stop(): void {
    this.#cancelTimer?.cancel();
  }

  /**
   * Coalesces the application's chunks, which may be very small, into larger ones for storage.
   * Pauses after each write to let log writes through.
   */
  async #saveInChunks(snapshot: SnapshotMeta, state: Iterable<Uint8Array> | AsyncIterable<Uint8Array>): Promise<void> {
    const parts: Uint8Array[] = [];
    let freeBytes = chunkBytes;
    let offset = 0;
    const saveParts = async ({ last }: { readonly last: boolean }): Promise<void> => {
      const data = concatBytes(parts.splice(0));
      await toPromise<void>(this.#clock, (done) => this.#storage.saveSnapshot({ snapshot, offset, data, last }, done));
      offset += data.length;
    };

    for await (let rest of state) {
      // A full chunk is written only once more data is known to follow, because the last one has a
      // flag.
      while (rest.length > freeBytes && this.#onCancelled === null) {
        parts.push(rest.subarray(0, freeBytes));
        rest = rest.subarray(freeBytes);
        freeBytes = chunkBytes;
        const startedMs = nowMs(this.#clock);
        await saveParts({ last: false });
        // Pause for as long as the write took, up to `maxPauseMs`.
        await sleep(this.#clock, Math.min(maxPauseMs, nowMs(this.#clock) - startedMs));
      }
      if (this.#onCancelled !== null) {
        return;
      }
      parts.push(rest);
      freeBytes -= rest.length;
    }
    await saveParts({ last: true });
  }

  /**
   * Stores the next chunk of a leader's snapshot. Calls `onStored` once the snapshot is complete
   * and durable.
   */
  receive(chunk: SnapshotChunkWrite, onStored: () => void): void {
    this.#unstoredChunks.push({ chunk, onStored });
    if (!this.#isStoringChunk) {
      this.#storeNextChunk();
    }
  }

  /**
   * Calls `callback` as soon as no more than 4 MiB of received chunks are waiting to be stored,
   * which is usually immediately.
   */
  whenDrained(callback: () => void): void {
    this.#drainCallbacks.push(callback);
    this.#notifyIfDrained();
  }

  get isBacklogged(): boolean {
    return this.#unstoredChunks.reduce((bytes, { chunk }) => bytes + chunk.data.length, 0) > maxBacklogBytes;
  }

  #notifyIfDrained(): void {
    if (!this.isBacklogged) {
      for (const callback of this.#drainCallbacks.splice(0)) {
        callback();
      }
    }
  }

  #storeNextChunk(): void {
    const [next] = this.#unstoredChunks;
    // Storing a snapshot's last chunk completes that snapshot and deletes older ones. So the last
    // chunk waits while a stored snapshot is still in use (see `hold`).
    const isReady = next !== undefined && !(next.chunk.last && this.#holdCount > 0);
    this.#isStoringChunk = isReady;
    if (!isReady) {
      return;
    }

    this.#unstoredChunks.shift();
    this.#notifyIfDrained();
    this.#storage.receiveSnapshot(next.chunk, (outcome) => {
      if (!outcome.ok) {
        this.#onFailure(outcome.error);
        return;
      }
      if (next.chunk.last) {
        next.onStored();
      }
      this.#storeNextChunk();
    });
  }

  /**
   * Reads the next snapshot chunk for a follower. The first chunk is small, because a lost chunk is
   * sent again in full. Chunks grow as long as the follower responds quickly.
   */
  readChunkFor(
    to: NodeId,
    { index, offset, minChunkBytes, maxChunkBytes }: ChunkRequest,
    done: (chunk: SnapshotChunk | null) => void,
  ): void {
    const previous = this.#sent.get(to);
    const isFastAck = previous?.end === offset && nowMs(this.#clock) - previous.sentMs < fastAckMs;
    const maxBytes = isFastAck ? Math.min(2 * previous.maxBytes, maxChunkBytes) : minChunkBytes;

    this.#storage.readSnapshot(index, offset, maxBytes, (outcome) => {
      if (!outcome.ok) {
        this.#onFailure(outcome.error);
        return;
      }
      // Treat the snapshot as deleted if the log entries after it are no longer on disk, because
      // the follower could not catch up from it.
      const chunk = index < this.#storage.retainedIndex ? null : outcome.value;
      const end = offset + (chunk?.data.length ?? 0);
      this.#sent.set(to, { end, maxBytes, sentMs: nowMs(this.#clock) });
      done(chunk);
    });
  }

  /**
   * Protects the stored snapshots while one is in use, for example while the application restores
   * it. Until the matching call to `release`, no snapshot from the leader is completed, because
   * that deletes older ones.
   */
  hold(): void {
    this.#holdCount++;
  }

  release(): void {
    this.#holdCount--;
    if (!this.#isStoringChunk) {
      this.#storeNextChunk();
    }
  }

  /**
   * Like `readChunks`, but a read error fails the node at once. Otherwise the error would surface
   * in the state machine that consumes the chunks, which would be blamed instead of the disk.
   */
  async *readChunksOrFail(index: number): AsyncGenerator<Uint8Array> {
    try {
      yield* this.readChunks(index);
    } catch (error) {
      this.#onFailure(asChaosError(error, 'reading a snapshot'));
      throw error;
    }
  }

  /** Keeps the snapshot at `index` on disk until `use` has settled. */
  async withPinned<T>(index: number, use: (chunks: () => AsyncIterable<Uint8Array>) => Promise<T>): Promise<T> {
    this.pinned.push(index);
    try {
      return await use(() => this.readChunks(index));
    } finally {
      this.pinned.splice(this.pinned.indexOf(index), 1);
    }
  }

  /** Streams the stored snapshot with this index. Throws `no-snapshot` if it is missing. */
  async *readChunks(index: number): AsyncGenerator<Uint8Array> {
    let offset = 0;
    let isLast = false;
    while (!isLast) {
      const chunk = await toPromise<SnapshotChunk | null>(this.#clock, (done) =>
        this.#storage.readSnapshot(index, offset, chunkBytes, done),
      );
      if (chunk === null) {
        throw new ChaosError('no-snapshot', `the snapshot at index ${index} no longer exists`);
      }
      yield chunk.data;
      offset += chunk.data.length;
      isLast = chunk.last;
    }
  }
}
