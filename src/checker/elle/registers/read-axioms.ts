import { binarySearch } from '../../../base/binary-search.ts';
import { IntList } from '../../int-list.ts';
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
 * - `causal` (see `causalOrders`): it also knows everything that those transactions knew.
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
  const { readStarts, reads, writeStarts, writes, writers, keys, keyCount } = accesses;
  const orders = new WriteOrders();
  /**
   * The current reader's reads, as one linked list per key. `lastRead` holds the last read of each
   * key, or `none`, and `previous` links each read to the preceding read of the same key.
   */
  const lastRead = new Int32Array(keyCount).fill(none);
  const previous = new Int32Array(reads.length).fill(none);
  const lastReaderOf = new Int32Array(readStarts.length).fill(none);
  for (let reader = 0; reader + 1 < readStarts.length; reader++) {
    const start = readStarts[reader]!;
    const end = readStarts[reader + 1]!;
    if (end - start < 2) {
      continue;
    }
    for (let i = start; i < end; i++) {
      const key = keys[reads[i]!]!;
      previous[i] = lastRead[key]!;
      lastRead[key] = i;
    }
    /**
     * The reader has read from the transaction that wrote `version`. If it read a different value
     * of that version's key, record that `version` precedes that value. Under `monotonic`, this
     * applies only from read `since` onward, which is the reader's first read from that
     * transaction.
     */
    const compare = (version: number, since: number): void => {
      for (let i = lastRead[keys[version]!]!; i !== none; i = previous[i]!) {
        const state = reads[i]!;
        if (state === version || (axiom === 'monotonic' && i < since)) {
          continue;
        }
        orders.add(version, state, reader);
      }
    };
    for (let since = start; since < end; since++) {
      const writer = writers[reads[since]!]!;
      if (writer === none || lastReaderOf[writer] === reader) {
        continue;
      }
      lastReaderOf[writer] = reader;
      const first = writeStarts[writer]!;
      const last = writeStarts[writer + 1]!;
      if (last - first <= 2 * (end - start)) {
        for (let i = first; i < last; i++) {
          compare(writes[i]!, since);
        }
        continue;
      }
      for (let i = start; i < end; i++) {
        const key = keys[reads[i]!]!;
        // `compare` visits all reads of a key, so call it only once per key.
        if (previous[i] !== none) {
          continue;
        }
        const version = versionOf(accesses, first, last, key);
        if (version !== none) {
          compare(version, since);
        }
      }
    }
    for (let i = start; i < end; i++) {
      lastRead[keys[reads[i]!]!] = none;
    }
  }
  return orders;
}

/**
 * Returns the version that a transaction wrote to a key, or `none`. The transaction's writes occupy
 * the range [first, last).
 */
function versionOf({ writes, keys }: Accesses, first: number, last: number, key: number): number {
  const position = binarySearch(first, last, (i) => keys[writes[i]!]! >= key);
  const version = position < last ? writes[position]! : none;
  return version !== none && keys[version] === key ? version : none;
}
