// The results of session messages, with which any node answers a retry (dissertation, section 6.3).
// The protocol maps a message's stamp to its position, and this maps the position to the result.
//
// A node that restores a snapshot never applies its messages, so the results are part of its data:
//
//   length of the results (u32) | results | the state machine's bytes

import { ByteReader, ByteWriter, concatBytes, readU32 } from '../base/bytes.ts';
import { encodePlainData } from './codec/plain-data.ts';
import { list, optional, record, text, u53 } from './codec/values.ts';
import { RaftError } from './errors.ts';
import type { SessionRecord } from './protocol/messages.ts';

const resultsCodec = list(record((field) => ({ position: field(u53), encoded: field(optional(text)) })));
const lengthBytes = 4;
const minResultsBetweenSweeps = 16;

export class SessionResults {
  /**
   * The protocol's sessions. They may be ahead of the state machine, which is harmless: a message
   * that they have forgotten can never be retried again.
   */
  sessions: readonly SessionRecord[] = [];
  /** Results are encoded at once, because they may refer to state that later messages change. */
  #encoded = new Map<number, string | null>();
  #sweepAtSize = minResultsBetweenSweeps;

  add(position: number, result: unknown): void {
    this.#encoded.set(position, encodePlainData(result));
    if (this.#encoded.size >= this.#sweepAtSize) {
      this.#sweep();
    }
  }

  /** Returns the encoded result, null if it was not plain data, or undefined if there is none. */
  get(position: number): string | null | undefined {
    return this.#encoded.get(position);
  }

  /** Drops the results that no session remembers, so rarely that the cost per message is fixed. */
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
  snapshot(state: Uint8Array | AsyncIterable<Uint8Array>): Uint8Array | AsyncIterable<Uint8Array> {
    this.#sweep();
    const results = Array.from(this.#encoded, ([position, encoded]) => ({ position, encoded }));
    const writer = new ByteWriter();
    resultsCodec.write(writer, results);
    const header = new ByteWriter().bytes(writer.finish()).finish();
    return state instanceof Uint8Array ? concatBytes([header, state]) : prepend(header, state);
  }

  /** Takes the results from a snapshot's data. Returns the rest, in a buffer of its own. */
  restore(data: Uint8Array): Uint8Array {
    if (data.length === 0) {
      throw new RaftError('bad-config', 'the snapshot comes from a node without a stateMachine', true, {
        remedy: 'Set `stateMachine` on all nodes of a cluster from its first start, or on none.',
      });
    }
    const reader = new ByteReader(data);
    const results = resultsCodec.read(new ByteReader(reader.bytes()));
    this.#encoded = new Map(results.map(({ position, encoded }) => [position, encoded]));
    return new Uint8Array(reader.rest());
  }

  /** Like `restore`, but reads only as many chunks as the results take. */
  async restoreFrom(chunks: AsyncIterable<Uint8Array>): Promise<AsyncIterable<Uint8Array>> {
    const iterator = chunks[Symbol.asyncIterator]();
    let start: Uint8Array = new Uint8Array();
    while (start.length < lengthBytes || start.length < lengthBytes + readU32(start, 0)) {
      const next = await iterator.next();
      if (next.done === true) {
        break;
      }
      start = concatBytes([start, next.value]);
    }
    return prepend(this.restore(start), { [Symbol.asyncIterator]: () => iterator });
  }
}

/**
 * Begins to read `rest` before it yields `first`. Otherwise a reader that stops early would not
 * close it, and a user's generator would start only after further messages were applied.
 */
async function* prepend(first: Uint8Array, rest: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const pending = [first];
  for await (const chunk of rest) {
    yield* pending.splice(0);
    yield chunk;
  }
  yield* pending;
}
