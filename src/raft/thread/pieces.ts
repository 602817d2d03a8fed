import { joined } from '../../base/bytes.ts';
import { asChaosError } from '../../base/errors.ts';
import type { SnapshotPiece } from '../storage/storage.ts';
import { dataOfError, type ErrorData, errorOfData } from './errors.ts';
import type { Outbox } from './outbox.ts';

/** The messages that transfer snapshots between threads. The receiver requests each piece, so only one piece is in memory at a time. */
export type PieceMessage =
  | { readonly type: 'next-piece'; readonly stream: number }
  | { readonly type: 'no-more-pieces'; readonly stream: number }
  | { readonly type: 'piece'; readonly stream: number; readonly piece: SnapshotPiece }
  | { readonly type: 'failed-piece'; readonly stream: number; readonly error: ErrorData };

/** Small snapshot pieces are coalesced until they reach this many bytes before they are sent to the other thread. */
const pieceBytes = 1024 * 1024;

interface Waiter {
  readonly resolve: (piece: SnapshotPiece) => void;
  readonly reject: (error: Error) => void;
}

/** Streams snapshots to and from the other thread, one piece at a time. */
export class PieceStreams {
  readonly #outbox: Pick<Outbox<PieceMessage>, 'add'>;
  readonly #offered = new Map<number, AsyncIterator<Uint8Array>>();
  readonly #waiting = new Map<number, Waiter>();

  constructor(outbox: Pick<Outbox<PieceMessage>, 'add'>) {
    this.#outbox = outbox;
  }

  /** Makes a snapshot available to the other thread, which reads it by calling `take` with the same `stream` number. */
  offer(stream: number, pieces: AsyncIterable<Uint8Array>): void {
    this.#offered.set(stream, pieces[Symbol.asyncIterator]());
  }

  /** Yields the pieces of the snapshot that the other thread offered under this `stream` number. */
  async *take(stream: number): AsyncGenerator<Uint8Array> {
    let isOver = false;
    try {
      while (!isOver) {
        const { data, last } = await new Promise<SnapshotPiece>((resolve, reject) => {
          this.#waiting.set(stream, { resolve, reject });
          this.#outbox.add({ type: 'next-piece', stream });
        });
        isOver = last;
        yield data;
      }
    } finally {
      if (!isOver) this.#outbox.add({ type: 'no-more-pieces', stream });
    }
  }

  received(message: PieceMessage): void {
    const { type, stream } = message;
    if (type === 'next-piece') {
      void this.#send(stream);
      return;
    }
    if (type === 'no-more-pieces') {
      void this.#offered.get(stream)?.return?.();
      this.#offered.delete(stream);
      return;
    }
    const waiter = this.#waiting.get(stream);
    this.#waiting.delete(stream);
    if (type === 'piece') waiter?.resolve(message.piece);
    else waiter?.reject(errorOfData(message.error));
  }

  async #send(stream: number): Promise<void> {
    const pieces = this.#offered.get(stream);
    if (pieces === undefined) return;
    try {
      const gathered: Uint8Array[] = [];
      let last = false;
      for (let length = 0; length < pieceBytes && !last; ) {
        const next = await pieces.next();
        last = next.done === true;
        if (next.done === true) break;
        // Copy the piece, because the application may reuse its buffer for the next one.
        gathered.push(new Uint8Array(next.value));
        length += next.value.length;
      }
      if (last) this.#offered.delete(stream);
      const data = joined(gathered);
      this.#outbox.add({ type: 'piece', stream, piece: { data, last } }, data.buffer as ArrayBuffer);
    } catch (error) {
      this.#offered.delete(stream);
      this.#outbox.add({ type: 'failed-piece', stream, error: dataOfError(asChaosError(error, 'reading a snapshot')) });
    }
  }
}
