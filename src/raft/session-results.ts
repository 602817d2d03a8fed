// Stores the state machine's results for messages sent in a session, so that any node can answer a
// retry (Ongaro's dissertation, section 6.3). The protocol maps a message's session and sequence
// number to its position in the delivery order, and this file maps the position to the result.
//
// A node that restores a snapshot never applies the messages that the snapshot covers, and so
// cannot compute their results. They are therefore stored in the snapshot's data:
//
//   length of the results (u32) | results | the state machine's bytes

import { ByteReader, ByteWriter, concatBytes, readU32 } from '../base/bytes.ts';
import { encodePlainData } from './codec/plain-data.ts';
import { list, optional, record, text, u53 } from './codec/values.ts';
import type { SnapshotData } from './driver/application-queue.ts';
import type { SessionRecord } from './protocol/messages.ts';

const resultsCodec = list(record((field) => ({ position: field(u53), encoded: field(optional(text)) })));
const lengthBytes = 4;
const minResultsBetweenSweeps = 16;

export class SessionResults {
  /**
   * The protocol's session table, which lists the messages that may still be retried. Only their
   * results are needed. The table may reflect later log entries than the state machine has applied.
   * That is harmless, because a message that has left the table can never be retried.
   */
  sessions: readonly SessionRecord[] = [];
  /**
   * The results by message position. Each result is encoded immediately, because it may refer to
   * state that later messages modify.
   */
  #encoded = new Map<number, string | null>();
  #sweepAtSize = minResultsBetweenSweeps;

  add(position: number, result: unknown): void {
    this.#encoded.set(position, encodePlainData(result));
    if (this.#encoded.size >= this.#sweepAtSize) {
      this.#sweep();
    }
  }

  /** Returns the encoded result, null if it could not be encoded, or undefined if there is none. */
  get(position: number): string | null | undefined {
    return this.#encoded.get(position);
  }

  /**
   * Drops the results of messages that have left the session table. The next sweep is due when the
   * map has about doubled, so the amortized cost per message is constant.
   */
  #sweep(): void {
    const remembered = new Set(this.sessions.flatMap(({ delivered }) => delivered.map(({ position }) => position)));
    for (const position of this.#encoded.keys()) {
      if (!remembered.has(position)) {
        this.#encoded.delete(position);
      }
    }
    this.#sweepAtSize = 2 * remembered.size + this.sessions.length + minResultsBetweenSweeps;
  }

  /** Returns the data of a snapshot: the current results, and then `state`. */
  snapshot(state: SnapshotData): SnapshotData {
    this.#sweep();
    const results = Array.from(this.#encoded, ([position, encoded]) => ({ position, encoded }));
    const writer = new ByteWriter();
    resultsCodec.write(writer, results);
    const header = new ByteWriter().bytes(writer.finish()).finish();
    return state instanceof Uint8Array ? concatBytes([header, state]) : prepend(header, state);
  }

  /** Loads the results from a snapshot's first chunks, and returns the state machine's bytes. */
  async restore(chunks: AsyncIterable<Uint8Array>): Promise<AsyncIterable<Uint8Array>> {
    const iterator = chunks[Symbol.asyncIterator]();
    let start: Uint8Array = new Uint8Array();
    while (start.length < lengthBytes || start.length < lengthBytes + readU32(start, 0)) {
      const next = await iterator.next();
      if (next.done === true) {
        break;
      }
      start = concatBytes([start, next.value]);
    }
    const reader = new ByteReader(start);
    const results = resultsCodec.read(new ByteReader(reader.bytes()));
    this.#encoded = new Map(results.map(({ position, encoded }) => [position, encoded]));
    return prepend(new Uint8Array(reader.rest()), { [Symbol.asyncIterator]: () => iterator });
  }
}

/**
 * Yields `first`, and then the chunks of `rest`. It starts reading `rest` before it yields
 * anything, so that `rest` is closed if the reader stops early.
 */
async function* prepend(first: Uint8Array, rest: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const pending = [first];
  for await (const chunk of rest) {
    yield* pending.splice(0);
    yield chunk;
  }
  yield* pending;
}
