import { type Entry, payloadBytesOf } from './messages.ts';
import { Sequence } from './sequence.ts';

/** Each entry counts this many bytes in addition to its payload, so that empty ones count too. */
const entryOverheadBytes = 64;

/**
 * An immutable sequence of log entries that counts its bytes. Compaction and backpressure both use
 * this count, which includes entries that never reach the state machine, such as the duplicate of a
 * message that a client has retried.
 */
export class Log {
  readonly first: number;
  readonly last: number;
  readonly length: number;
  readonly #entries: Sequence<Entry>;
  /** The running total of bytes at each index. It starts with 0 at `first - 1`. */
  readonly #totals: Sequence<number>;

  private constructor(entries: Sequence<Entry>, totals: Sequence<number>) {
    this.first = entries.first;
    this.last = entries.last;
    this.length = entries.length;
    this.#entries = entries;
    this.#totals = totals;
  }

  static of(first: number, entries: readonly Entry[] = []): Log {
    return new Log(Sequence.of(first), Sequence.of(first - 1, [0])).append(entries);
  }

  get(index: number): Entry {
    return this.#entries.get(index);
  }

  /** Returns the entries from `from` to `to`, inclusive. */
  slice(from: number, to: number): Entry[] {
    return this.#entries.slice(from, to);
  }

  /** Returns the bytes of the entries after index `after`, up to and including index `upTo`. */
  bytesBetween(after: number, upTo: number): number {
    const start = Math.max(after, this.first - 1);
    return upTo <= start ? 0 : this.#totals.get(upTo) - this.#totals.get(start);
  }

  append(entries: readonly Entry[]): Log {
    if (entries.length === 0) {
      return this;
    }
    let total = this.#totals.get(this.last);
    const totals = entries.map((entry) => {
      total += entryOverheadBytes + payloadBytesOf(entry);
      return total;
    });
    return new Log(this.#entries.append(entries), this.#totals.append(totals));
  }

  /** Returns the log before `index`. */
  truncate(index: number): Log {
    return new Log(this.#entries.truncate(index), this.#totals.truncate(index));
  }

  /** Returns the log from `index` on. It is a copy, so that the dropped entries are freed. */
  dropBefore(index: number): Log {
    return index <= this.first ? this : Log.of(index, this.slice(index, this.last));
  }
}
