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
 *
 * A *marker* is one more key, which only the writer of some version writes. To read it says whether
 * that write was visible, and nothing else. Markers come after the history's keys, and their
 * versions after the history's.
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
  /** The indexes of the `reads` that are rows of the same predicate read as the one before. */
  readonly simultaneous?: ReadonlySet<number>;
}

/** A predicate read's view of a row that it did not return. */
export interface InferredRead {
  readonly transaction: number;
  readonly key: number;
  /** It saw the `version` (`read`), that or a later one (`wr`), or an earlier one (`rw`). */
  readonly relation: 'read' | 'wr' | 'rw';
  readonly version: number;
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
 * `inferred` are further reads, sorted by transaction.
 */
export function extractAccesses(
  transactions: Transactions,
  intermediate: Uint8Array,
  isExcluded: (key: number) => boolean,
  inferred: readonly InferredRead[] = [],
): Accesses {
  const { versions, owners } = transactions;
  const markers = new Map<number, number>();
  for (const { relation, version } of inferred) {
    if (relation !== 'read') {
      markers.getOrInsert(version, markers.size);
    }
  }
  const firstInitial = versions.count + markers.size;
  const keyCount = versions.keyCount + markers.size;
  const keys = new Int32Array(firstInitial + keyCount);
  const writers = new Int32Array(keys.length).fill(none);
  for (let version = 0; version < versions.count; version++) {
    const key = versions.keys.at(version);
    keys[version] = key;
    const mop = versions.writers.at(version);
    if (mop !== none && intermediate[mop] !== 1 && !isExcluded(key)) {
      writers[version] = owners[mop]!;
    }
  }
  for (const [version, marker] of markers) {
    keys[versions.count + marker] = versions.keyCount + marker;
    writers[versions.count + marker] = writers[version]!;
  }
  for (let key = 0; key < keyCount; key++) {
    keys[firstInitial + key] = key;
  }
  const stateRead = ({ key, relation, version }: InferredRead): number => {
    if (relation === 'read') {
      return version === none ? firstInitial + key : version;
    }
    return markers.get(version)! + (relation === 'wr' ? versions.count : firstInitial + versions.keyCount);
  };

  const states = { writers, keys, keyCount };
  const reads = externalReads(transactions, states, isExcluded, { inferred, stateRead });
  const { starts: writeStarts, members: writes } = installedWrites(transactions, states, reads.reads);
  return { transactionCount: transactions.count, ...reads, writeStarts, writes, ...states };
}

type States = Pick<Accesses, 'writers' | 'keys' | 'keyCount'>;

/** Returns, for each transaction, the states that it read and did not write itself. */
function externalReads(
  transactions: Transactions,
  { writers, keyCount }: States,
  isExcluded: (key: number) => boolean,
  { inferred, stateRead }: { readonly inferred: readonly InferredRead[]; stateRead(read: InferredRead): number },
): Pick<Accesses, 'readStarts' | 'reads' | 'simultaneous'> {
  const { count, starts, owners, writes: isWrite, keys, operands, versions, predicateReads } = transactions;
  const firstInitial = writers.length - keyCount;
  const simultaneous = new Set<number>();
  let nextInferred = 0;
  /** The first predicate read that ends after the current micro-operation. */
  let statement = 0;
  let lastMop = none;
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
        while (statement < predicateReads.length && predicateReads[statement]!.end <= mop) {
          statement++;
        }
        if (statement < predicateReads.length && predicateReads[statement]!.start <= lastMop) {
          simultaneous.add(reads.length);
        }
        lastMop = mop;
        reads.push(version === none ? firstInitial + key : version);
      }
    }
    while (inferred[nextInferred]?.transaction === transaction) {
      reads.push(stateRead(inferred[nextInferred++]!));
    }
    readStarts[transaction + 1] = reads.length;
  }
  return { readStarts, reads: reads.view(), simultaneous };
}

/**
 * Returns, for each transaction that committed or was read from, its final writes, sorted by key.
 */
function installedWrites(
  transactions: Transactions,
  { writers, keys, keyCount }: States,
  reads: Int32Array,
): IntGroups {
  const { count } = transactions;
  const versionCount = writers.length - keyCount;
  const wasRead = new Uint8Array(count);
  for (let i = 0; i < reads.length; i++) {
    const writer = writers[reads[i]!]!;
    if (writer !== none) {
      wasRead[writer] = 1;
    }
  }

  const installed = new IntList(versionCount);
  for (let version = 0; version < versionCount; version++) {
    const writer = writers[version]!;
    if (writer !== none && (isCommitted(transactions, writer) || wasRead[writer] === 1)) {
      installed.push(version);
    }
  }

  // Grouping keeps the order, so after grouping by key and then by writer, each writer's versions
  // are sorted by key.
  const installedKeys = installed.view().map((version) => keys[version]!);
  const byKey = groupInts(keyCount, installedKeys, installed.view()).members;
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
