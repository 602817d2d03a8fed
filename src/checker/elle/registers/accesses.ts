import { IntList } from '../../int-list.ts';
import { isCommitted } from '../analysis.ts';
import { buildGraph } from '../cycles/graph.ts';
import type { Transactions } from '../transactions.ts';
import { none } from '../versions.ts';

/**
 * The reads and writes through which register transactions affect each other, stored as flat
 * integer arrays. If a transaction writes a key several times, only its last write counts. A read
 * is ignored if the same transaction has already written the key.
 *
 * A *state* is anything that a key can hold: a written value (a version) or the key's initial
 * value. With V versions in total, states 0 to V - 1 are the versions, and state V + k is the
 * initial state of key k.
 */
export interface Accesses {
  /**
   * `reads` holds the states that each transaction read, in read order. Transaction `t` occupies
   * the range [`readStarts[t]`, `readStarts[t + 1]`).
   */
  readonly readStarts: Int32Array;
  readonly reads: Int32Array;
  /**
   * `writes` holds the versions that each transaction wrote, sorted by key. Transaction `t`
   * occupies the range [`writeStarts[t]`, `writeStarts[t + 1]`).
   */
  readonly writeStarts: Int32Array;
  readonly writes: Int32Array;
  /**
   * `writers` maps each state to the transaction that wrote it, or `none`. `keys` maps each state
   * to its key.
   */
  readonly writers: Int32Array;
  readonly keys: Int32Array;
  readonly keyCount: number;
}

/**
 * Extracts the externally visible reads and writes from a history. `isExcluded` selects keys to
 * ignore because several transactions may have written the same value to them. A transaction with
 * an unknown outcome is included only if another transaction read from it; otherwise it cannot
 * affect the result.
 */
export function extractAccesses(
  transactions: Transactions,
  intermediate: Uint8Array,
  isExcluded: (key: number) => boolean,
): Accesses {
  const { count, starts, owners, writes: isWrite, keys, operands, versions } = transactions;
  const { keyCount } = versions;
  const states = versions.count + keyCount;
  const stateKeys = new Int32Array(states);
  const writers = new Int32Array(states).fill(none);
  const excluded = Uint8Array.from({ length: keyCount }, (_, key) => (isExcluded(key) ? 1 : 0));
  for (let version = 0; version < versions.count; version++) {
    const key = versions.keys.at(version);
    stateKeys[version] = key;
    const mop = versions.writers.at(version);
    if (mop !== none && intermediate[mop] !== 1 && excluded[key] === 0) {
      writers[version] = owners[mop]!;
    }
  }
  for (let key = 0; key < keyCount; key++) {
    stateKeys[versions.count + key] = key;
  }

  const readStarts = new Int32Array(count + 1);
  const reads = new IntList(owners.length);
  const wasRead = new Uint8Array(count);
  const writtenBy = new Int32Array(keyCount).fill(none);
  for (let transaction = 0; transaction < count; transaction++) {
    for (let mop = starts[transaction]!; mop < starts[transaction + 1]!; mop++) {
      const key = keys[mop]!;
      if (isWrite[mop] === 1) {
        writtenBy[key] = transaction;
        continue;
      }
      const version = operands[mop]!;
      const writer = version === none ? none : writers[version]!;
      // Whether the read observed the initial state or another transaction's final write. Reads of
      // intermediate or never-written values are reported as separate anomalies.
      const isKnown = version === none || (writer !== none && writer !== transaction);
      if (writtenBy[key] === transaction || excluded[key] === 1 || !isKnown) {
        continue;
      }
      reads.push(version === none ? versions.count + key : version);
      if (writer !== none) {
        wasRead[writer] = 1;
      }
    }
    readStarts[transaction + 1] = reads.length;
  }

  // The final writes of all transactions that took effect, grouped by writer and sorted by key.
  const installed = new IntList(versions.count);
  for (let version = 0; version < versions.count; version++) {
    const writer = writers[version]!;
    if (writer !== none && (isCommitted(transactions, writer) || wasRead[writer] === 1)) {
      installed.push(version);
    }
  }
  const installedKeys = installed.view().map((version) => stateKeys[version]!);
  const byKey = buildGraph(keyCount, installedKeys, installed.view()).edges;
  const installers = byKey.map((version) => writers[version]!);
  const { starts: writeStarts, edges: writes } = buildGraph(count, installers, byKey);
  return { readStarts, reads: reads.view(), writeStarts, writes, writers, keys: stateKeys, keyCount };
}

/**
 * Returns the accesses with each transaction's reads restricted to the keys that it also writes.
 */
export function updatesOnly(accesses: Accesses): Accesses {
  const { readStarts, reads, writeStarts, writes, keys, keyCount } = accesses;
  const starts = new Int32Array(readStarts.length);
  const keptReads = new IntList(reads.length);
  const writtenBy = new Int32Array(keyCount).fill(none);
  for (let transaction = 0; transaction + 1 < readStarts.length; transaction++) {
    for (let i = writeStarts[transaction]!; i < writeStarts[transaction + 1]!; i++) {
      writtenBy[keys[writes[i]!]!] = transaction;
    }
    for (let i = readStarts[transaction]!; i < readStarts[transaction + 1]!; i++) {
      const state = reads[i]!;
      if (writtenBy[keys[state]!] === transaction) {
        keptReads.push(state);
      }
    }
    starts[transaction + 1] = keptReads.length;
  }
  return { ...accesses, readStarts: starts, reads: keptReads.view() };
}
