import { concatBytes } from '../../base/bytes.ts';
import { asChaosError } from '../../base/errors.ts';
import type { SnapshotChunk } from '../storage/storage.ts';
import { deserializeError, type SerializedError, serializeError } from './errors.ts';
import type { Outbox } from './outbox.ts';

/** The messages that transfer snapshots between threads. The receiver requests each chunk, so only one chunk is in memory at a time. */
export type ChunkMessage =
  | { readonly type: 'next-chunk'; readonly stream: number }
  | { readonly type: 'cancel-stream'; readonly stream: number }
  | { readonly type: 'chunk'; readonly stream: number; readonly chunk: SnapshotChunk }
  | { readonly type: 'stream-error'; readonly stream: number; readonly error: SerializedError };

/** Small snapshot chunks are coalesced until they reach this many bytes before they are sent to the other thread. */
const chunkBytes = 1024 * 1024;

interface Waiter {
  readonly resolve: (chunk: SnapshotChunk) => void;
  readonly reject: (error: Error) => void;
}

/** Streams snapshots to and from the other thread, one chunk at a time. */
export class ChunkStreams {
  readonly #outbox: Pick<Outbox<ChunkMessage>, 'add'>;
  readonly #offered = new Map<number, AsyncIterator<Uint8Array>>();
  readonly #waiting = new Map<number, Waiter>();

  constructor(outbox: Pick<Outbox<ChunkMessage>, 'add'>) {
    this.#outbox = outbox;
  }

  /** Makes a snapshot available to the other thread, which reads it by calling `read` with the same `stream` number. */
  offer(stream: number, chunks: AsyncIterable<Uint8Array>): void {
    this.#offered.set(stream, chunks[Symbol.asyncIterator]());
  }

  /** Yields the chunks of the snapshot that the other thread offered under this `stream` number. */
  async *read(stream: number): AsyncGenerator<Uint8Array> {
    let isDone = false;
    try {
      while (!isDone) {
        const { data, last } = await new Promise<SnapshotChunk>((resolve, reject) => {
          this.#waiting.set(stream, { resolve, reject });
          this.#outbox.add({ type: 'next-chunk', stream });
        });
        isDone = last;
        yield data;
      }
    } finally {
      if (!isDone) this.#outbox.add({ type: 'cancel-stream', stream });
    }
  }

  onMessage(message: ChunkMessage): void {
    const { type, stream } = message;
    if (type === 'next-chunk') {
      void this.#send(stream);
      return;
    }
    if (type === 'cancel-stream') {
      void this.#offered.get(stream)?.return?.();
      this.#offered.delete(stream);
      return;
    }
    const waiter = this.#waiting.get(stream);
    this.#waiting.delete(stream);
    if (type === 'chunk') waiter?.resolve(message.chunk);
    else waiter?.reject(deserializeError(message.error));
  }

  async #send(stream: number): Promise<void> {
    const chunks = this.#offered.get(stream);
    if (chunks === undefined) return;
    try {
      const parts: Uint8Array[] = [];
      let last = false;
      for (let length = 0; length < chunkBytes && !last; ) {
        const next = await chunks.next();
        last = next.done === true;
        if (next.done === true) break;
        // Copy the chunk, because the application may reuse its buffer for the next one.
        parts.push(new Uint8Array(next.value));
        length += next.value.length;
      }
      if (last) this.#offered.delete(stream);
      const data = concatBytes(parts);
      this.#outbox.add({ type: 'chunk', stream, chunk: { data, last } }, data.buffer as ArrayBuffer);
    } catch (error) {
      this.#offered.delete(stream);
      this.#outbox.add({
        type: 'stream-error',
        stream,
        error: serializeError(asChaosError(error, 'reading a snapshot')),
      });
    }
  }
}
