// The `Analysis` of list-append histories: it derives the edges of the dependency graph, and
// explains those that end up in a reported cycle.
//
// For example, T1 appends 1 to x, T2 appends 2, T3 reads x = [1], and T4 reads x = [1 2]:
//
//   T1 -ww-> T2                 2 follows 1 in the longest read
//   T1 -wr-> T3, T2 -wr-> T4    a read depends on the writer of its last element
//   T3 -rw-> T2                 T3 missed the next element
//
// To keep the graph small, an edge does not store which operations caused it. `edge-reasons.ts`
// works that out for the edges that are reported.
//
// Terms (each of these things is represented by a number):
// - A *version* is an appended element. It is *unread* if no read returned it.
// - A *list* is the result of a read. Lists such as [1] and [1 2] share one stored array, a
//   *chain*, of which each is a prefix. A list is *compatible* if it is a prefix of the longest
//   list read from its key. A version's position is its index in that longest list.
// - A key is *ambiguous* if several transactions may have appended the same element to it.

import { sumOf } from '../../../base/numbers.ts';
import type { Operation } from '../../../history/operation.ts';
import { type Analysis, describeAmbiguities, type ReportAnomaly, type SkippedWrite, writerOf } from '../analysis.ts';
import { edgeKinds, type GraphBuilder, type Subgraph } from '../cycles/graph.ts';
import type { UnreadOrder, UnreadWriters } from '../cycles/unread-order.ts';
import { readTransactions, type Transactions } from '../transactions.ts';
import { none } from '../versions.ts';
import { explainListEdge } from './edge-reasons.ts';
import { reportListAnomalies } from './list-anomalies.ts';
import {
  formatRead,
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
import { findSkippedAppends } from './skipped-appends.ts';

/**
 * Analyses a history of lists in which each element is appended only once. A read reveals the order
 * of all appends before it, so a key's longest read determines its version order (Kingsbury and
 * Alvaro 2020). Appends that no read observes are ordered last.
 */
export function analyzeLists(history: Iterable<Operation>): Analysis {
  // `ReadLists` needs the table of versions, which `readTransactions` passes to this callback
  // before it reads the history.
  let lists!: ReadLists;
  const transactions = readTransactions(history, (versions) => {
    lists = new ReadLists(versions);
    return { write: 'append', operandOf: (key, read) => lists.addRead(key, read) };
  });
  return new ListAnalysis(inferListOrder(transactions, lists));
}

class ListAnalysis implements Analysis {
  readonly transactions: Transactions;
  /** No search for a transaction order is needed, because reads reveal the order of appends. */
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

  /** Expands a graph of transactions into one with a node for each read and append. */
  toOperationGraph(subgraph: Subgraph, unreadOrder: UnreadOrder | null): Subgraph {
    return buildOperationGraph(this.#order, subgraph, unreadOrder);
  }

  /**
   * Finds the keys to which several of a subgraph's transactions made unread appends. A key's
   * `updater` is a writer that first read the longest list. If lost updates are forbidden, its
   * append must precede the other unread ones.
   */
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
        writersOf.getOrInsert(key, []).push(transaction);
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
      const list = operands[mop]!;
      isLatest = isCompatible(this.#order, list) && nextWriter(this.#order, key, list) === none;
    }
    return false;
  }

  /** Finds the acknowledged appends that were lost although later appends survived. */
  skippedWrites(): ReadonlyMap<number, SkippedWrite> {
    return findSkippedAppends(this.#order);
  }

  /** Returns a test of whether any final read contains a version, or null for an ambiguous key. */
  survivalPredicate(key: number, finalReadMops: readonly number[]): ((version: number) => boolean) | null {
    const { lists } = this.#order;
    const { versions, operands } = this.transactions;
    if (isAmbiguous(versions, key)) {
      return null;
    }

    const survivors = new Set<number>();
    // How much of each chain has been added. Reads share chains, so this avoids quadratic time.
    const addedLengths = new Map<number, number>();
    for (const mop of finalReadMops) {
      const list = operands[mop]!;
      const chain = lists.chain(list);
      const length = lists.length(list);
      const addedLength = addedLengths.get(chain) ?? 0;
      for (let i = addedLength; i < length; i++) {
        survivors.add(lists.versionsOf(chain)[i]!);
      }
      addedLengths.set(chain, Math.max(addedLength, length));
    }
    return (version) => survivors.has(version);
  }

  describeRead(mop: number): string {
    return formatRead(this.#order, mop);
  }

  addDependencies(graph: GraphBuilder): void {
    addWwEdges(this.#order, graph);
    addReadEdges(this.#order, graph);
  }

  explainEdge(from: number, to: number, kind: 'ww' | 'wr' | 'rw'): string | null {
    return explainListEdge(this.#order, { from, to, kind });
  }

  uncheckedReasons(): string[] {
    return describeAmbiguities(this.transactions, 'appended');
  }

  get stats(): Readonly<Record<string, unknown>> {
    return { transactionsWithUnreadAppends: sumOf(this.#order.unread.values(), ({ size }) => size) };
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
    let previousWriter = none;
    for (let i = 0; i < elements.length; i++) {
      const writer = writerAt(order, elements, i);
      if (writer === none) {
        continue;
      }
      if (previousWriter !== none && previousWriter !== writer) {
        graph.add(previousWriter, writer, edgeKinds.ww);
      }
      previousWriter = writer;
    }

    for (const writer of unread.get(key) ?? []) {
      if (previousWriter !== none && previousWriter !== writer) {
        graph.add(previousWriter, writer, edgeKinds.ww);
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
    const list = operands[mop]!;
    // The read depends on the last element that another transaction appended. Any elements at the
    // end that the reader appended itself are skipped.
    const version = lastExternalVersion(order, list, reader);
    if (version !== none) {
      graph.add(writerOf(transactions, version), reader, edgeKinds.wr);
    }

    if (!isCompatible(order, list)) {
      continue;
    }
    const next = nextWriter(order, key, list);
    if (next !== none) {
      if (next !== reader) {
        graph.add(reader, next, edgeKinds.rw);
      }
    } else if (unread.has(key)) {
      lastReaders.getOrInsertComputed(key, () => new Set()).add(reader);
    }
  }

  // A read of the longest list missed every append that no read observed.
  for (const [key, readers] of lastReaders) {
    graph.addAntiDependencies([...readers], [...(unread.get(key) ?? [])]);
  }
}
