// The `Analysis` of list-append histories: it derives the edges of the dependency graph, and
// explains those that end up in a reported cycle.
//
// For example, T1 appends 1 to x, T2 appends 2, T3 reads x = [1], and T4 reads x = [1 2]:
//
//   T1 -ww-> T2                 2 follows 1 in the longest read
//   T1 -wr-> T3, T2 -wr-> T4    a read depends on the writer of its last element
//   T3 -rw-> T2                 T3 missed the next element
//
// Edges carry no reasons, to keep the graph small. The `#explain` methods find them again.

import { addToList, addToSet } from '../../../base/multimap.ts';
import type { Operation } from '../../../history/operation.ts';
import { type Analysis, describeAmbiguities, type ReportAnomaly, txnName, writerOf } from '../analysis.ts';
import { edgeKinds, type GraphBuilder, type Subgraph } from '../cycles/graph.ts';
import type { UnreadOrder, UnreadWriters } from '../cycles/unread-order.ts';
import { readTransactions, type Transactions } from '../transactions.ts';
import { none } from '../versions.ts';
import { reportListAnomalies } from './list-anomalies.ts';
import {
  formatRead,
  hasUnknownPosition,
  inferListOrder,
  isAmbiguous,
  isCompatible,
  type ListOrder,
  lastExternalVersion,
  nextWriter,
  writerAt,
} from './list-order.ts';
import { reportSessionAnomalies } from './list-sessions.ts';
import { ReadLists } from './lists.ts';
import { buildOperationGraph } from './operation-graph.ts';
import { reportReversedAppends } from './reversed-appends.ts';

/**
 * Analyses a history of lists in which each element is appended only once. A read reveals the order
 * of all appends before it, so a key's longest read determines its version order (Kingsbury and
 * Alvaro 2020). Appends that no read observes are ordered last.
 */
export function analyzeLists(history: Iterable<Operation>): Analysis {
  // The lists need the table of versions, which the reader passes to this callback before it reads.
  let lists!: ReadLists;
  const transactions = readTransactions(history, (versions) => {
    lists = new ReadLists(versions);
    return { write: 'append', operandOf: (key, read) => lists.addRead(key, read) };
  });
  return new ListAnalysis(inferListOrder(transactions, lists));
}

class ListAnalysis implements Analysis {
  readonly transactions: Transactions;
  readonly searchOrder = null;
  readonly #order: ListOrder;

  constructor(order: ListOrder) {
    this.#order = order;
    this.transactions = order.transactions;
  }

  report(report: ReportAnomaly): void {
    reportListAnomalies(this.#order, report);
    reportReversedAppends(this.#order, report);
  }

  reportSessions(report: ReportAnomaly): void {
    reportSessionAnomalies(this.#order, report);
  }

  toOperationGraph(subgraph: Subgraph, order: UnreadOrder | null): Subgraph {
    return buildOperationGraph(this.#order, subgraph, order);
  }

  unreadWriters({ nodes, transactions: count }: Subgraph): UnreadWriters[] {
    const { unread } = this.#order;
    if (unread.size === 0) {
      return [];
    }

    const writersOf = new Map<number, number[]>();
    for (const transaction of nodes.subarray(0, count)) {
      for (const key of this.#keysOf(transaction)) {
        if (!unread.get(key)?.has(transaction) || isAmbiguous(this.transactions.versions, key)) {
          continue;
        }
        addToList(writersOf, key, transaction);
      }
    }

    return [...writersOf]
      .filter(([, writers]) => writers.length > 1)
      .map(([key, writers]) => {
        const updater = writers.find((writer) => this.#hasReadLatest(writer, key)) ?? none;
        return { key, writers, updater };
      });
  }

  #keysOf(transaction: number): Set<number> {
    const { starts, keys } = this.transactions;
    return new Set(keys.subarray(starts[transaction], starts[transaction + 1]));
  }

  /** Whether a transaction read the key's longest known list before appending to the key. */
  #hasReadLatest(transaction: number, key: number): boolean {
    const { starts, keys, writes, operands } = this.transactions;
    let isLatest = false;
    for (let mop = starts[transaction]!; mop < starts[transaction + 1]!; mop++) {
      if (keys[mop] !== key) {
        continue;
      }
      if (writes[mop] === 1) {
        return isLatest;
      }
      const read = operands[mop]!;
      isLatest = isCompatible(this.#order, read) && nextWriter(this.#order, key, read) === none;
    }
    return false;
  }

  survivalPredicate(key: number, reads: readonly number[]): ((version: number) => boolean) | null {
    const { lists } = this.#order;
    const { versions, operands } = this.transactions;
    if (isAmbiguous(versions, key)) {
      return null;
    }

    const survivors = new Set<number>();
    // How much of each chain has been added. Reads share chains, so this avoids quadratic time.
    const lengths = new Map<number, number>();
    for (const mop of reads) {
      const read = operands[mop]!;
      const chain = lists.chain(read);
      const length = lists.length(read);
      const known = lengths.get(chain) ?? 0;
      for (let i = known; i < length; i++) {
        survivors.add(lists.versionsOf(chain)[i]!);
      }
      lengths.set(chain, Math.max(known, length));
    }
    return (version) => survivors.has(version);
  }

  describeRead(read: number): string {
    return formatRead(this.#order, read);
  }

  addDependencies(graph: GraphBuilder): void {
    addWwEdges(this.#order, graph);
    addReadEdges(this.#order, graph);
  }

  explainEdge(from: number, to: number, kind: 'ww' | 'wr' | 'rw'): string | null {
    const { starts, keys, writes } = this.transactions;
    for (let mop = starts[to]!; mop < starts[to + 1]!; mop++) {
      if (this.transactions.versions.ambiguous.has(keys[mop]!)) {
        continue;
      }
      const isWrite = writes[mop] === 1;
      let reason: string | null = null;
      if (kind === 'wr' && !isWrite) {
        reason = this.#explainWr(from, to, mop);
      } else if (kind === 'ww' && isWrite) {
        reason = this.#explainWw(from, to, mop);
      } else if (kind === 'rw' && isWrite) {
        reason = this.#explainRw(from, to, mop);
      }
      if (reason !== null) {
        return reason;
      }
    }
    return null;
  }

  uncheckedReasons(): string[] {
    return describeAmbiguities(this.transactions, 'appended');
  }

  get stats(): Readonly<Record<string, unknown>> {
    let unread = 0;
    for (const writers of this.#order.unread.values()) {
      unread += writers.size;
    }
    return { transactionsWithUnreadAppends: unread };
  }

  /** Explains that the read `mop` of `to` ends with an append of `from`. Null if it does not. */
  #explainWr(from: number, to: number, mop: number): string | null {
    const read = this.transactions.operands[mop]!;
    const version = lastExternalVersion(this.#order, read, to);
    if (version === none || writerOf(this.transactions, version) !== from) {
      return null;
    }
    const reader = txnName(this.transactions, to);
    const writer = txnName(this.transactions, from);
    const element = this.transactions.versions.format(version);
    return `${reader} read ${formatRead(this.#order, mop)}, with ${writer}'s append of ${element}`;
  }

  /** Explains that the append `mop` of `to` directly follows one of `from`. Null if it does not. */
  #explainWw(from: number, to: number, mop: number): string | null {
    const { longestChains, lists, positions } = this.#order;
    const { keys, operands } = this.transactions;
    const version = operands[mop]!;
    const longest = longestChains[keys[mop]!]!;
    if (longest === none || hasUnknownPosition(this.#order, version)) {
      return null;
    }

    // Walk back to the nearest element that another transaction appended.
    const position = positions[version]!;
    const order = lists.versionsOf(longest);
    const isUnread = position === none;
    const end = isUnread ? order.length : position;
    for (let i = end - 1; i >= 0; i--) {
      const before = order[i]!;
      const writer = writerAt(this.#order, order, i);
      if (writer === none || writer === to) {
        continue;
      }
      if (writer !== from) {
        return null;
      }

      const second = txnName(this.transactions, to);
      const first = txnName(this.transactions, from);
      const { key, value: element } = this.transactions.versions.labels(version);
      const earlierElement = this.transactions.versions.format(before);
      const after = `${second} appended ${element} to ${key} after ${first} appended ${earlierElement}`;
      return isUnread ? `${after}, the last element observed in any read of ${key}` : after;
    }
    return null;
  }

  /**
   * Explains that `to` is the first writer that a read of `from` missed, by its append `mop`. Null
   * if it is not.
   */
  #explainRw(from: number, to: number, mop: number): string | null {
    const { lists, positions } = this.#order;
    const { starts, keys, operands, writes } = this.transactions;
    const version = operands[mop]!;
    const key = keys[mop]!;
    const position = positions[version]!;
    if (hasUnknownPosition(this.#order, version)) {
      return null;
    }

    for (let i = starts[from]!; i < starts[from + 1]!; i++) {
      const read = operands[i]!;
      if (keys[i] !== key || writes[i] === 1 || !isCompatible(this.#order, read)) {
        continue;
      }
      const next = nextWriter(this.#order, key, read);
      const isNext = next === to && position >= lists.length(read);
      const missesUnreadAppend = next === none && position === none;
      if (!isNext && !missesUnreadAppend) {
        continue;
      }

      const reader = txnName(this.transactions, from);
      const writer = txnName(this.transactions, to);
      const element = this.transactions.versions.format(version);
      return `${reader} read ${formatRead(this.#order, i)} and so did not see ${writer}'s append of ${element}`;
    }
    return null;
  }
}

/**
 * Adds the ww edges: from each version's writer to the next version's writer, and from the last
 * writer to the writers of unobserved appends.
 */
function addWwEdges(order: ListOrder, graph: GraphBuilder): void {
  const { transactions, lists, longestChains, unread } = order;
  longestChains.forEach((longest, key) => {
    if (longest === none || isAmbiguous(transactions.versions, key)) {
      return;
    }
    const elements = lists.versionsOf(longest);
    let last = none;
    for (let i = 0; i < elements.length; i++) {
      const writer = writerAt(order, elements, i);
      if (writer === none) {
        continue;
      }
      if (last !== none && last !== writer) {
        graph.add(last, writer, edgeKinds.ww);
      }
      last = writer;
    }

    for (const writer of unread.get(key) ?? []) {
      if (last !== none && last !== writer) {
        graph.add(last, writer, edgeKinds.ww);
      }
    }
  });
}

/**
 * Adds the edges implied by reads: wr edges from writers to their readers, and rw edges from each
 * reader to the writer of the next version.
 */
function addReadEdges(order: ListOrder, graph: GraphBuilder): void {
  const { transactions, unread } = order;
  const { owners, writes, keys, operands, versions } = transactions;
  /** For each key, the transactions that read its longest known list. */
  const lastReaders = new Map<number, Set<number>>();

  for (let mop = 0; mop < owners.length; mop++) {
    const key = keys[mop]!;
    if (writes[mop] === 1 || isAmbiguous(versions, key)) {
      continue;
    }

    const reader = owners[mop]!;
    const read = operands[mop]!;
    // The read depends on the last element that another transaction appended. Any elements at the
    // end that the reader appended itself are skipped.
    const version = lastExternalVersion(order, read, reader);
    if (version !== none) {
      graph.add(writerOf(transactions, version), reader, edgeKinds.wr);
    }

    if (!isCompatible(order, read)) {
      continue;
    }
    const next = nextWriter(order, key, read);
    if (next !== none) {
      if (next !== reader) {
        graph.add(reader, next, edgeKinds.rw);
      }
    } else if (unread.has(key)) {
      addToSet(lastReaders, key, reader);
    }
  }

  // A read of the longest list missed every append that no read observed.
  for (const [key, readers] of lastReaders) {
    graph.addAntiDependencies([...readers], [...(unread.get(key) ?? [])]);
  }
}
