// Infers the order of each key's appends: it is the order of the longest list read from the key.
//
// For example, T1, T2 and T3 append a, b and c to a key, and its longest read is [a b]. Then a and
// b have the `positions` 0 and 1. The `successors` of the reads [], [a] and [a b] are T1, T2 and
// `none`. T3 is `unread`: all that is known is that c comes after b.
//
// Everything is identified by a number. A `read` refers to a chain and a length. A key has several
// chains only if its reads contradict each other.

import { writerOf } from '../analysis.ts';
import type { Transactions } from '../transactions.ts';
import { formatElements, none, type Versions } from '../versions.ts';
import type { ReadLists } from './lists.ts';

/** Each key's version order, to the extent that reads reveal it. */
export interface ListOrder {
  readonly transactions: Transactions;
  readonly lists: ReadLists;
  /** For each key, its longest chain, or `none`. That chain defines the key's append order. */
  readonly longestChains: Int32Array;
  /** For each chain, the length of the prefix that it shares with its key's longest chain. */
  readonly sharedLengths: Int32Array;
  /** For each appended element, its position in the longest list read from its key, or `none`. */
  readonly positions: Int32Array;
  /** For each key, the index in `successors` at which its entries start. */
  readonly offsets: Int32Array;
  /**
   * For a read of `key` that returned `n` elements, entry `offsets[key] + n` is the transaction
   * that appended the next element, which is the first one the read missed. It is `none` if no
   * later element was ever read. Appends by failed transactions are skipped.
   */
  readonly successors: Int32Array;
  /**
   * For each key, the transactions with appends that no read observed. These appends are ordered
   * after all others.
   */
  readonly unread: ReadonlyMap<number, ReadonlySet<number>>;
}

export function inferListOrder(transactions: Transactions, lists: ReadLists): ListOrder {
  const { versions } = transactions;
  const longestChains = new Int32Array(versions.keyCount);
  const sharedLengths = new Int32Array(lists.chainCount);
  const positions = new Int32Array(versions.count).fill(none);
  const offsets = new Int32Array(versions.keyCount);

  let successorCount = 0;
  for (let key = 0; key < versions.keyCount; key++) {
    const longest = lists.longestChainOf(key);
    longestChains[key] = longest;
    offsets[key] = successorCount;
    // One entry for each length that a read can have, including 0.
    successorCount += (longest === none ? 0 : lists.versionsOf(longest).length) + 1;
    if (longest === none) {
      continue;
    }

    for (const chain of lists.chainsOf(key)) {
      sharedLengths[chain] = lists.commonPrefixLength(chain, longest);
    }
    // Go backwards, so that a duplicated element keeps its first position.
    const order = lists.versionsOf(longest);
    for (let i = order.length - 1; i >= 0; i--) {
      positions[order[i]!] = i;
    }
  }

  const unread = findUnreadWriters(transactions, lists);

  // Walk each list backwards, remembering the nearest writer that follows.
  const successors = new Int32Array(successorCount).fill(none);
  longestChains.forEach((longest, key) => {
    if (longest === none) {
      return;
    }
    const order = lists.versionsOf(longest);
    let next = none;
    for (let i = order.length - 1; i >= 0; i--) {
      const writer = writerAt({ transactions, positions }, order, i);
      if (writer !== none) {
        next = writer;
      }
      successors[offsets[key]! + i] = next;
    }
  });
  return { transactions, lists, longestChains, sharedLengths, positions, offsets, successors, unread };
}

/**
 * Returns the transaction that appended the element at `position` of a key's longest list, or
 * `none`. If the list contains an element twice, only the first occurrence has a writer.
 */
export function writerAt(
  { transactions, positions }: Pick<ListOrder, 'transactions' | 'positions'>,
  longestList: readonly number[],
  position: number,
): number {
  const version = longestList[position]!;
  return positions[version] === position ? writerOf(transactions, version) : none;
}

/**
 * Returns the transaction that appended the first element that a read missed, or `none`. The read
 * must be a prefix of the key's longest list (`isCompatible`).
 */
export function nextWriter({ lists, offsets, successors }: ListOrder, key: number, read: number): number {
  return successors[offsets[key]! + lists.length(read)]!;
}

/**
 * Whether an element appears only in reads that contradict its key's longest list, so that it
 * cannot be placed in the append order.
 */
export function hasUnknownPosition({ positions, lists }: ListOrder, version: number): boolean {
  return positions[version] === none && lists.isSeen(version);
}

function findUnreadWriters(transactions: Transactions, lists: ReadLists): Map<number, Set<number>> {
  const { versions } = transactions;
  const unread = new Map<number, Set<number>>();
  for (let version = 0; version < versions.count; version++) {
    const writer = writerOf(transactions, version);
    if (writer === none || lists.isSeen(version)) {
      continue;
    }
    const key = versions.keys.at(version);
    unread.getOrInsertComputed(key, () => new Set()).add(writer);
  }
  return unread;
}

/**
 * Whether a read returned a prefix of the longest list read from its key. If not, the two reads
 * contradict each other, and this one cannot be placed in the key's append order.
 */
export function isCompatible({ lists, sharedLengths }: ListOrder, read: number): boolean {
  const chain = lists.chain(read);
  return chain === none || lists.length(read) <= sharedLengths[chain]!;
}

/**
 * Returns the last version in a read that was written by a transaction other than `reader`, or
 * `none` if there is no such version. Versions from failed or unknown writers are skipped.
 */
export function lastExternalVersion({ transactions, lists }: ListOrder, read: number, reader: number): number {
  const chain = lists.chain(read);
  if (chain === none) {
    return none;
  }
  const order = lists.versionsOf(chain);
  for (let i = lists.length(read) - 1; i >= 0; i--) {
    const writer = writerOf(transactions, order[i]!);
    if (writer !== none && writer !== reader) {
      return order[i]!;
    }
  }
  return none;
}

/**
 * Returns the first read of `key` that returned more than `length` elements of the key's longest
 * list, as a micro-operation index.
 */
export function findLongerRead({ transactions, lists, longestChains }: ListOrder, key: number, length: number): number {
  const { operands, writes, keys } = transactions;
  return operands.findIndex((read, mop) => {
    const isOfKey = writes[mop] === 0 && keys[mop] === key;
    return isOfKey && lists.chain(read) === longestChains[key] && lists.length(read) > length;
  });
}

/** Describes what a read returned, such as `x = [1 2]`. */
export function formatRead({ transactions: { keys, operands, versions }, lists }: ListOrder, mop: number): string {
  return `${versions.formatKey(keys[mop]!)} = ${formatElements(lists.elements(operands[mop]!))}`;
}

/**
 * Whether several transactions may have written the same value to a key. Reads of such a key prove
 * nothing.
 */
export function isAmbiguous(versions: Versions, key: number): boolean {
  return versions.ambiguous.size > 0 && versions.ambiguous.has(key);
}
