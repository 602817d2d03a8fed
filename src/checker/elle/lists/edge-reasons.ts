// Puts an edge of a list-append history's dependency graph into words. The graph stores no reasons,
// so this looks for the read or append that caused the edge. `list-append.ts` has an example.
// It also defines the terms.

import { txnName, writerOf } from '../analysis.ts';
import { none } from '../versions.ts';
import {
  formatRead,
  hasUnknownPosition,
  isAmbiguous,
  isCompatible,
  type ListOrder,
  lastExternalVersion,
  nextWriter,
  writerAt,
} from './list-order.ts';

/** An edge between two transactions. */
interface Dependency {
  readonly from: number;
  readonly to: number;
  readonly kind: 'ww' | 'wr' | 'rw';
}

/**
 * The functions that explain each kind of edge. Each examines one mop of the edge's target
 * transaction, and returns null if that mop did not cause the edge.
 */
const explainers = { wr: explainWr, ww: explainWw, rw: explainRw };

/** Returns the reason for an edge, or null if no mop accounts for it. */
export function explainListEdge(order: ListOrder, edge: Dependency): string | null {
  const { starts, keys, writes, versions } = order.transactions;
  const explain = explainers[edge.kind];
  const endsAtAppend = edge.kind !== 'wr';

  for (let mop = starts[edge.to]!; mop < starts[edge.to + 1]!; mop++) {
    const isAppend = writes[mop] === 1;
    if (isAppend !== endsAtAppend || isAmbiguous(versions, keys[mop]!)) {
      continue;
    }
    const reason = explain(order, edge, mop);
    if (reason !== null) {
      return reason;
    }
  }
  return null;
}

/** Explains that transaction `to` read a list that ends with an element appended by `from`. */
function explainWr(order: ListOrder, { from, to }: Dependency, readMop: number): string | null {
  const { transactions } = order;
  const list = transactions.operands[readMop]!;
  const version = lastExternalVersion(order, list, to);
  if (version === none || writerOf(transactions, version) !== from) {
    return null;
  }

  const reader = txnName(transactions, to);
  const writer = txnName(transactions, from);
  const element = transactions.versions.format(version);
  return `${reader} read ${formatRead(order, readMop)}, with ${writer}'s append of ${element}`;
}

/** Explains that an append by transaction `to` directly follows an append by `from`. */
function explainWw(order: ListOrder, { from, to }: Dependency, appendMop: number): string | null {
  const { transactions, positions } = order;
  const earlierVersion = findPrecedingVersion(order, appendMop);
  if (earlierVersion === none || writerOf(transactions, earlierVersion) !== from) {
    return null;
  }

  const version = transactions.operands[appendMop]!;
  const second = txnName(transactions, to);
  const first = txnName(transactions, from);
  const { key, value: element } = transactions.versions.labels(version);
  const earlierElement = transactions.versions.format(earlierVersion);
  const reason = `${second} appended ${element} to ${key} after ${first} appended ${earlierElement}`;
  const isUnread = positions[version] === none;
  return isUnread ? `${reason}, the last element observed in any read of ${key}` : reason;
}

/** Returns the nearest version before an append that another transaction appended, or `none`. */
function findPrecedingVersion(order: ListOrder, appendMop: number): number {
  const { keys, operands, owners } = order.transactions;
  const key = keys[appendMop]!;
  const version = operands[appendMop]!;
  const longestChain = order.longestChains[key]!;
  // A version's position is unknown if only incompatible lists contain it.
  if (longestChain === none || hasUnknownPosition(order, version)) {
    return none;
  }

  // An unread version has no position, and follows the whole list.
  const longestList = order.lists.versionsOf(longestChain);
  const position = order.positions[version]!;
  const end = position === none ? longestList.length : position;
  for (let i = end - 1; i >= 0; i--) {
    const writer = writerAt(order, longestList, i);
    if (writer !== none && writer !== owners[appendMop]) {
      return longestList[i]!;
    }
  }
  return none;
}

/** Explains that a read by transaction `from` missed the next append, which `to` made. */
function explainRw(order: ListOrder, edge: Dependency, appendMop: number): string | null {
  const { transactions } = order;
  const readMop = findReadThatMissed(order, edge, appendMop);
  if (readMop === none) {
    return null;
  }

  const reader = txnName(transactions, edge.from);
  const writer = txnName(transactions, edge.to);
  const element = transactions.versions.format(transactions.operands[appendMop]!);
  return `${reader} read ${formatRead(order, readMop)} and so did not see ${writer}'s append of ${element}`;
}

/**
 * Returns a read by transaction `from` that missed the append by `to`, and is not known to have
 * missed an earlier append by another transaction. Returns `none` if there is no such read.
 */
function findReadThatMissed(order: ListOrder, { from, to }: Dependency, appendMop: number): number {
  const { starts, keys, operands, writes } = order.transactions;
  const key = keys[appendMop]!;
  const version = operands[appendMop]!;
  if (hasUnknownPosition(order, version)) {
    return none;
  }

  const position = order.positions[version]!;
  for (let mop = starts[from]!; mop < starts[from + 1]!; mop++) {
    const list = operands[mop]!;
    if (keys[mop] !== key || writes[mop] === 1 || !isCompatible(order, list)) {
      continue;
    }
    const firstMissedWriter = nextWriter(order, key, list);
    const missesNextAppend = firstMissedWriter === to && position >= order.lists.length(list);
    const missesUnreadAppend = firstMissedWriter === none && position === none;
    if (missesNextAppend || missesUnreadAppend) {
      return mop;
    }
  }
  return none;
}
