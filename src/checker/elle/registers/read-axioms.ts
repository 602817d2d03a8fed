// Infers the order of writes that monotonic atomic view and read atomic require. The caller adds
// these orders to the dependency graph, and the consistency model holds if they close no cycle.
//
// For example, this is a fractured read:
//
//   A writes x = 1 and y = 1
//   B writes x = 2 and y = 2
//   R reads  x = 1, then y = 2
//
// R saw A's x, so it must see A's y or something newer: y = 1 precedes y = 2, and A precedes B.
// Read atomic also applies this backwards. R saw B's y, so x = 2 precedes x = 1, and B precedes A:
// a cycle. Monotonic atomic view allows the history, because R read x before it had seen B.
//
// States and transactions are numbered. `accesses.reads` lists the states that were read, and those
// of transaction t begin at `readStarts[t]`. `writes` and `writeStarts` do the same for versions.

import { binarySearch } from '../../../base/binary-search.ts';
import { IntList } from '../../../base/int-list.ts';
import { none } from '../versions.ts';
import type { Accesses } from './accesses.ts';

/**
 * Consistency models that can be checked without a search (Biswas and Enea 2019). Each defines
 * which transactions a reader *knows*, meaning that it must see their writes. If the reader reads x
 * from A and knows B, which also wrote x, then B's write must precede A's. The model holds if these
 * orderings, together with reads-from and session order, form no cycle.
 *
 * - `monotonic`: the reader knows the transactions that it has read from so far.
 * - `atomic`: it knows all transactions that it reads from, even later on.
 *
 * Both are *direct*, because the reader knows only transactions that it reads from itself. Causal
 * consistency, in which it also knows all that they knew, is handled in `causal-orders.ts`.
 */
export type DirectAxiom = 'monotonic' | 'atomic';

/**
 * A list of orderings between two states of a key. Each entry holds the earlier state, the later
 * state, and the transaction whose read proves the ordering.
 */
export class WriteOrders {
  readonly before = new IntList();
  readonly after = new IntList();
  readonly readers = new IntList();

  add(before: number, after: number, reader: number): void {
    this.before.push(before);
    this.after.push(after);
    this.readers.push(reader);
  }
}

/**
 * Returns the write orders that monotonic atomic view or read atomic requires. Runs in linear time
 * unless transactions read many keys from writers that wrote many keys; the worst case is O(n^1.5)
 * for n operations.
 */
export function directOrders(axiom: DirectAxiom, accesses: Accesses): WriteOrders {
  const inference = new DirectInference(axiom, accesses);
  for (let reader = 0; reader < accesses.transactionCount; reader++) {
    inference.addReader(reader);
  }
  return inference.orders;
}

/**
 * Decides how to find the keys that a reader and a writer share. If the writer has at most this
 * many writes per read of the reader, its writes are scanned. Otherwise each of the reader's keys
 * is looked up among the writes. Scanning the smaller side gives the O(n^1.5) bound.
 */
const maxScannedWritesPerRead = 2;

/**
 * Examines one reading transaction after another. A *read* here is an index into `accesses.reads`.
 */
class DirectInference {
  readonly orders = new WriteOrders();
  readonly #axiom: DirectAxiom;
  readonly #accesses: Accesses;
  /** For each key, the current reader's last read of it, or `none`. */
  readonly #lastRead: Int32Array;
  /** For each read, its transaction's previous read of the same key, or `none`. */
  readonly #previousRead: Int32Array;
  /**
   * For each writer, the last reader that was compared with it, so that no pair is compared twice.
   */
  readonly #lastReader: Int32Array;
  /** The last result of `#firstAfter`, which is asked about ascending reads. */
  #statementEnd = 0;

  constructor(axiom: DirectAxiom, accesses: Accesses) {
    this.#axiom = axiom;
    this.#accesses = accesses;
    this.#lastRead = new Int32Array(accesses.keyCount).fill(none);
    this.#previousRead = new Int32Array(accesses.reads.length).fill(none);
    this.#lastReader = new Int32Array(accesses.transactionCount).fill(none);
  }

  addReader(reader: number): void {
    const { readStarts, reads, writers } = this.#accesses;
    const start = readStarts[reader]!;
    const end = readStarts[reader + 1]!;
    // It takes one read to know a writer, and another to miss one of its writes.
    if (end - start < 2) {
      return;
    }

    // Index the reads by key.
    for (let read = start; read < end; read++) {
      const key = this.#keyOf(read);
      this.#previousRead[read] = this.#lastRead[key]!;
      this.#lastRead[key] = read;
    }

    // Compare the reads with the writes of each transaction that the reader read from.
    for (let read = start; read < end; read++) {
      const state = reads[read]!;
      const writer = writers[state]!;
      if (writer !== none && this.#lastReader[writer] !== reader) {
        this.#lastReader[writer] = reader;
        const knownSince = this.#axiom === 'monotonic' ? this.#firstAfter(read) : start;
        this.#compareWithWriter(reader, writer, knownSince);
      }
    }

    // Clear the index for the next reader.
    for (let read = start; read < end; read++) {
      this.#lastRead[this.#keyOf(read)] = none;
    }
  }

  /** Returns the first read that follows `read` in time. The rows of one result have no order. */
  #firstAfter(read: number): number {
    if (read >= this.#statementEnd) {
      this.#statementEnd = read + 1;
      while (this.#accesses.simultaneous?.has(this.#statementEnd)) {
        this.#statementEnd++;
      }
    }
    return this.#statementEnd;
  }

  /**
   * Adds the orders for all keys that `writer` wrote and `reader` read. The reader knows the writer
   * from the read `knownSince` on.
   */
  #compareWithWriter(reader: number, writer: number, knownSince: number): void {
    const { readStarts, writeStarts, writes } = this.#accesses;
    const readCount = readStarts[reader + 1]! - readStarts[reader]!;
    const writeCount = writeStarts[writer + 1]! - writeStarts[writer]!;

    if (writeCount <= maxScannedWritesPerRead * readCount) {
      for (let write = writeStarts[writer]!; write < writeStarts[writer + 1]!; write++) {
        this.#orderBeforeReads(writes[write]!, reader, knownSince);
      }
      return;
    }

    for (let read = readStarts[reader]!; read < readStarts[reader + 1]!; read++) {
      const isFirstOfKey = this.#previousRead[read] === none;
      const version = isFirstOfKey ? versionWritten(this.#accesses, writer, this.#keyOf(read)) : none;
      if (version !== none) {
        this.#orderBeforeReads(version, reader, knownSince);
      }
    }
  }

  /**
   * Records that `version` precedes every other state of its key that the reader read while it knew
   * the version.
   */
  #orderBeforeReads(version: number, reader: number, knownSince: number): void {
    const { reads, keys } = this.#accesses;
    const key = keys[version]!;
    for (let read = this.#lastRead[key]!; read !== none; read = this.#previousRead[read]!) {
      const state = reads[read]!;
      if (state !== version && read >= knownSince) {
        this.orders.add(version, state, reader);
      }
    }
  }

  #keyOf(read: number): number {
    const state = this.#accesses.reads[read]!;
    return this.#accesses.keys[state]!;
  }
}

/**
 * Returns the version that a transaction wrote to a key, or `none`. Its writes are sorted by key.
 */
function versionWritten({ writeStarts, writes, keys }: Accesses, writer: number, key: number): number {
  const keyOf = (write: number): number => keys[writes[write]!]!;
  const end = writeStarts[writer + 1]!;
  const found = binarySearch(writeStarts[writer]!, end, (write) => keyOf(write) >= key);
  return found < end && keyOf(found) === key ? writes[found]! : none;
}
