// Reduces register transactions to the reads and writes that matter for isolation. In
// `Transactions`, `owners[mop]` is a mop's transaction, and `operands[mop]` is the version that it
// read or wrote.

import { groupInts, type IntGroups } from '../../../base/int-groups.ts';
import { IntList } from '../../../base/int-list.ts';
import { isCommitted } from '../analysis.ts';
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
  readonly transactionCount: number;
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

/** Returns the state of `key` that a read returned. `version` is `none` for the initial value. */
export function stateOf({ versions }: Transactions, key: number, version: number): number {
  return version === none ? versions.count + key : version;
}

/**
 * Extracts the externally visible reads and writes from a history. `isExcluded` selects keys to
 * ignore because several transactions may have written the same value to them. A transaction with
 * an unknown outcome is included only if another transaction read from it; otherwise it cannot
 * affect the result. `intermediate` is 1 for each write that its own transaction later overwrites.
 */
export function extractAccesses(
  transactions: Transactions,
  intermediate: Uint8Array,
  isExcluded: (key: number) => boolean,
): Accesses {
  const { versions, owners } = transactions;
  const { keyCount } = versions;
  const keys = new Int32Array(versions.count + keyCount);
  const writers = new Int32Array(keys.length).fill(none);
  for (let version = 0; version < versions.count; version++) {
    const key = versions.keys.at(version);
    keys[version] = key;
    const mop = versions.writers.at(version);
    if (mop !== none && intermediate[mop] !== 1 && !isExcluded(key)) {
      writers[version] = owners[mop]!;
    }
  }
  for (let key = 0; key < keyCount; key++) {
    keys[stateOf(transactions, key, none)] = key;
  }

  const { starts: readStarts, members: reads } = externalReads(transactions, writers, isExcluded);
  const { starts: writeStarts, members: writes } = installedWrites(transactions, writers, reads);
  return { transactionCount: transactions.count, readStarts, reads, writeStarts, writes, writers, keys, keyCount };
}

/** Returns, for each transaction, the states that it read and did not write itself. */
function externalReads(
  transactions: Transactions,
  writers: Int32Array,
  isExcluded: (key: number) => boolean,
): IntGroups {
  const { count, starts, owners, writes: isWrite, keys, operands, versions } = transactions;
  const readStarts = new Int32Array(count + 1);
  const reads = new IntList(owners.length);
  const writtenBy = new Int32Array(versions.keyCount).fill(none);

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
      if (isKnown && writtenBy[key] !== transaction && !isExcluded(key)) {
        reads.push(stateOf(transactions, key, version));
      }
    }
    readStarts[transaction + 1] = reads.length;
  }
  return { starts: readStarts, members: reads.view() };
}

/**
 * Returns, for each transaction that committed or was read from, its final writes, sorted by key.
 */
function installedWrites(transactions: Transactions, writers: Int32Array, reads: Int32Array): IntGroups {
  const { count, versions } = transactions;
  const wasRead = new Uint8Array(count);
  for (let i = 0; i < reads.length; i++) {
    const writer = writers[reads[i]!]!;
    if (writer !== none) {
      wasRead[writer] = 1;
    }
  }

  const installed = new IntList(versions.count);
  for (let version = 0; version < versions.count; version++) {
    const writer = writers[version]!;
    if (writer !== none && (isCommitted(transactions, writer) || wasRead[writer] === 1)) {
      installed.push(version);
    }
  }

  // Grouping keeps the order, so after grouping by key and then by writer, each writer's versions
  // are sorted by key.
  const installedKeys = installed.view().map((version) => versions.keys.at(version));
  const byKey = groupInts(versions.keyCount, installedKeys, installed.view()).members;
  const installers = byKey.map((version) => writers[version]!);
  return groupInts(count, installers, byKey);
}

/**
 * Returns the accesses with each transaction's reads restricted to the keys that it also writes.
 */
export function updatesOnly(accesses: Accesses): Accesses {
  const { readStarts, reads, writeStarts, writes, keys, keyCount } = accesses;
  const starts = new Int32Array(readStarts.length);
  const keptReads = new IntList(reads.length);
  const writtenBy = new Int32Array(keyCount).fill(none);

  for (let transaction = 0; transaction < accesses.transactionCount; transaction++) {
    for (let i = writeStarts[transaction]!; i < writeStarts[transaction + 1]!; i++) {
      const version = writes[i]!;
      const key = keys[version]!;
      writtenBy[key] = transaction;
    }
    for (let i = readStarts[transaction]!; i < readStarts[transaction + 1]!; i++) {
      const state = reads[i]!;
      const key = keys[state]!;
      if (writtenBy[key] === transaction) {
        keptReads.push(state);
      }
    }
    starts[transaction + 1] = keptReads.length;
  }
  return { ...accesses, readStarts: starts, reads: keptReads.view() };
}
