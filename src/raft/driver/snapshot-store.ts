import { asChaosError, ChaosError, failure, type Outcome, success } from '../../base/errors.ts';
import { type Clock, nowMs, promised, sleep } from '../../base/ports/clock.ts';
import type { NodeId, SnapshotMeta } from '../protocol/messages.ts';
import type { SnapshotPiece, Storage, StoredPiece } from '../storage/storage.ts';

/** The chunk size for reading and writing large snapshots, in bytes. The node can do other work between chunks. */
const pieceBytes = 1024 * 1024;
/** The initial size of the chunk buffer. Most states are much smaller than a chunk, and allocating a full-size buffer for each one would be slow. */
const firstPieceBytes = 16 * 1024;
/** The maximum pause between chunks when storing a snapshot, in milliseconds. The pauses let the node write its log. */
const mostRestMs = 20;
/** If a follower acknowledges a snapshot chunk within this many milliseconds, the next chunk is larger. */
const quickMs = 100;
/**
 * A snapshot transfer counts as finished if the follower requests no further chunk for this many milliseconds. By then, the follower either has the
 * entire snapshot or is down.
 */
const sendingMs = 2000;

/** The number of snapshots taken by this node, and the duration of the last one. */
export interface SnapshotTimes {
  readonly count: number;
  readonly lastMs: number;
}

/** Moves snapshots between the application, the storage and the peers. */
export class SnapshotStore {
  readonly #storage: Storage;
  readonly #clock: Clock;
  readonly #failed: (error: ChaosError) => void;
  readonly #received: { readonly piece: StoredPiece; readonly stored: () => void }[] = [];
  /** The last snapshot chunk sent to each follower: its end offset, its maximum size, and when it was sent. */
  readonly #sent = new Map<NodeId, { readonly end: number; readonly maxBytes: number; readonly atMs: number }>();
  #receiving = false;
  /**
   * Callbacks that are waiting for the backlog of received but unstored snapshot chunks to drop to 4 MiB or less. The node delays its
   * acknowledgements this way, so that the leader cannot outpace the disk.
   */
  readonly #whenFewWait: (() => void)[] = [];
  #saving = false;
  #times: SnapshotTimes = { count: 0, lastMs: 0 };
  /**
   * The number of `hold` calls not yet matched by a `release`. While this is nonzero, a stored snapshot is still in use. No received snapshot is
   * completed in the meantime, because that deletes older ones.
   */
  #holds = 0;

  constructor(storage: Storage, clock: Clock, failed: (error: ChaosError) => void) {
    this.#storage = storage;
    this.#clock = clock;
    this.#failed = failed;
  }

  get saving(): boolean {
    return this.#saving;
  }

  get times(): SnapshotTimes {
    return this.#times;
  }

  /** Stores a snapshot of this node's application. `stored` is called once it is complete and durable. */
  save(snapshot: SnapshotMeta, state: Uint8Array | AsyncIterable<Uint8Array>, stored: () => void): void {
    this.#saving = true;
    const startedMs = nowMs(this.#clock);
    const ended = (outcome: Outcome<void>): void => {
      this.#saving = false;
      if (!outcome.ok) {
        this.#failed(outcome.error);
        return;
      }
      this.#times = { count: this.#times.count + 1, lastMs: nowMs(this.#clock) - startedMs };
      stored();
    };
    if (state instanceof Uint8Array && state.length <= pieceBytes) {
      this.#storage.saveSnapshot({ snapshot, offset: 0, data: state, last: true }, ended);
      return;
    }
    this.#saveInPieces(snapshot, state instanceof Uint8Array ? [state] : state).then(
      () => ended(success(undefined)),
      (error: unknown) => ended(failure(asChaosError(error, 'saving a snapshot'))),
    );
  }

  /** Coalesces the application's chunks, which may be very small, into larger ones for storage. Pauses after each write to let log writes through. */
  async #saveInPieces(snapshot: SnapshotMeta, state: Iterable<Uint8Array> | AsyncIterable<Uint8Array>): Promise<void> {
    let gathered = new Uint8Array(firstPieceBytes);
    let [offset, length] = [0, 0];
    const save = async (last: boolean): Promise<void> => {
      const piece = { snapshot, offset, data: gathered.subarray(0, length), last };
      await promised<void>(this.#clock, (done) => this.#storage.saveSnapshot(piece, done));
      offset += length;
      length = 0;
    };
    for await (const given of state) {
      for (let at = 0; at < given.length; ) {
        // A full buffer is written only here, once more data is known to follow. If the data ends exactly at a chunk boundary, the buffer is instead
        // written after the loop, flagged as the last chunk.
        if (length === pieceBytes) {
          const startedMs = nowMs(this.#clock);
          await save(false);
          // Pause for as long as the write took, up to `mostRestMs`.
          await sleep(this.#clock, Math.min(mostRestMs, nowMs(this.#clock) - startedMs));
        }
        if (length === gathered.length) {
          const longer = new Uint8Array(Math.min(pieceBytes, 4 * length));
          longer.set(gathered);
          gathered = longer;
        }
        const part = given.subarray(at, at + gathered.length - length);
        gathered.set(part, length);
        length += part.length;
        at += part.length;
      }
    }
    await save(true);
  }

  /** Stores the next chunk of a leader's snapshot. Calls `stored` once the snapshot is complete and durable. */
  receive(piece: StoredPiece, stored: () => void): void {
    this.#received.push({ piece, stored });
    if (!this.#receiving) this.#receiveNext();
  }

  /** Calls `act` as soon as no more than 4 MiB of received chunks are waiting to be stored, which is usually immediately. */
  whenFewWait(act: () => void): void {
    this.#whenFewWait.push(act);
    this.#tellIfFewWait();
  }

  #tellIfFewWait(): void {
    const waitingBytes = this.#received.reduce((bytes, { piece }) => bytes + piece.data.length, 0);
    if (waitingBytes <= 4 * pieceBytes) for (const act of this.#whenFewWait.splice(0)) act();
  }

  #receiveNext(): void {
    const [next] = this.#received;
    // Storing a snapshot's last chunk completes that snapshot and deletes older ones. So the last chunk waits while a stored snapshot is still in use
    // (see `hold`).
    const isReady = next !== undefined && !(next.piece.last && this.#holds > 0);
    this.#receiving = isReady;
    if (!isReady) return;
    this.#received.shift();
    this.#tellIfFewWait();
    this.#storage.receiveSnapshot(next.piece, (outcome) => {
      if (!outcome.ok) {
        this.#failed(outcome.error);
        return;
      }
      if (next.piece.last) next.stored();
      this.#receiveNext();
    });
  }

  /**
   * Reads the next snapshot chunk for a follower. The first chunk is small, because a lost chunk is sent again in full. Chunks
   * grow as long as the follower responds quickly.
   */
  readFor(
    to: NodeId,
    index: number,
    offset: number,
    [leastBytes, mostBytes]: readonly [least: number, most: number],
    done: (piece: SnapshotPiece | null) => void,
  ): void {
    const before = this.#sent.get(to);
    const isQuick = before?.end === offset && nowMs(this.#clock) - before.atMs < quickMs;
    const maxBytes = isQuick ? Math.min(2 * before.maxBytes, mostBytes) : leastBytes;
    this.#storage.readSnapshot(index, offset, maxBytes, (outcome) => {
      if (!outcome.ok) {
        this.#failed(outcome.error);
        return;
      }
      const piece = outcome.value;
      const end = offset + (piece?.data.length ?? 0);
      this.#sent.set(to, { end, maxBytes, atMs: nowMs(this.#clock) });
      done(piece);
    });
  }

  /** Whether a snapshot is being sent to a follower. If so, the node postpones its next snapshot, which could force the follower to start over. */
  get sends(): boolean {
    const now = nowMs(this.#clock);
    return [...this.#sent.values()].some(({ atMs }) => now - atMs < sendingMs);
  }

  /**
   * Protects the stored snapshots while one is in use, for example while the application restores it. Until the matching call to `release`, no
   * snapshot from the leader is completed, because that deletes older ones.
   */
  hold(): void {
    this.#holds++;
  }

  release(): void {
    this.#holds--;
    if (!this.#receiving) this.#receiveNext();
  }

  /** Like `pieces`, but the node fails if the snapshot cannot be read. The disk is then reported as the cause, and not the state machine. */
  async *piecesToRestore(index: number): AsyncGenerator<Uint8Array> {
    try {
      yield* this.pieces(index);
    } catch (error) {
      this.#failed(asChaosError(error, 'reading a snapshot'));
      throw error;
    }
  }

  /** Streams the stored snapshot with this index. Throws `no-snapshot` if it is missing. */
  async *pieces(index: number): AsyncGenerator<Uint8Array> {
    for (let [offset, isLast] = [0, false]; !isLast; ) {
      const piece = await promised<SnapshotPiece | null>(this.#clock, (done) =>
        this.#storage.readSnapshot(index, offset, pieceBytes, done),
      );
      if (piece === null) throw goneError(index);
      yield piece.data;
      offset += piece.data.length;
      isLast = piece.last;
    }
  }
}

function goneError(index: number): ChaosError {
  return new ChaosError('no-snapshot', `the snapshot of index ${index} is not stored any more`);
}
