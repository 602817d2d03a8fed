import { addToList, addToSet } from '../../../base/multimap.ts';
import type { Operation } from '../../../history/operation.ts';
import { type Analysis, nameOf, type Report, writerOf } from '../analysis.ts';
import { type GraphBuilder, kinds, type Subgraph } from '../cycles/graph.ts';
import { unfold } from '../registers/unfolded.ts';
import type { UnreadOrder, UnreadWriters } from '../registers/unread-order.ts';
import { elementText, none, shownList } from '../registers/versions.ts';
import { reportSessionAnomalies } from '../sessions.ts';
import { readTransactions, type Transactions } from '../transactions.ts';
import { reportListAnomalies } from './list-anomalies.ts';
import { isAmbiguous, isOnTrunk, type ListOrder, lastOfOthers, orderOf } from './list-order.ts';
import { Lists } from './lists.ts';
import { reportReversedAppends } from './reversed-appends.ts';

/**
 * Analyses a history of lists in which each element is appended only once. A read reveals the order of all appends before it, so a key's longest read
 * determines its version order (Kingsbury and Alvaro 2020). Appends that no read observes are ordered last.
 */
export function analyzeLists(history: Iterable<Operation>): Analysis {
  let lists: Lists | undefined;
  const transactions = readTransactions(history, (versions) => {
    const made = new Lists(versions);
    lists = made;
    return { write: 'append', operandOf: (key, read) => made.take(key, read) };
  });
  return new ListAnalysis(orderOf(transactions, lists as Lists));
}

class ListAnalysis implements Analysis {
  readonly transactions: Transactions;
  readonly rule = null;
  readonly #order: ListOrder;

  constructor(order: ListOrder) {
    this.#order = order;
    this.transactions = order.transactions;
  }

  report(report: Report): void {
    reportListAnomalies(this.#order, report);
    reportReversedAppends(this.#order, report);
  }

  reportSessions(report: Report): void {
    reportSessionAnomalies(this.#order, report);
  }

  unfold(subgraph: Subgraph, order: UnreadOrder | null): Subgraph {
    return unfold(this.#order, subgraph, order);
  }

  unreadWriters({ nodes, transactions: count }: Subgraph): UnreadWriters[] {
    const { unread } = this.#order;
    const writersOf = new Map<number, number[]>();
    for (const transaction of unread.size === 0 ? [] : nodes.subarray(0, count)) {
      for (const key of this.#keysOf(transaction)) {
        if (!unread.get(key)?.has(transaction) || isAmbiguous(this.transactions.versions, key)) continue;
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
    const { begins, keys } = this.transactions;
    return new Set(keys.subarray(begins[transaction], begins[transaction + 1]));
  }

  /** Whether a transaction read the key's longest known list before appending to the key. */
  #hasReadLatest(transaction: number, key: number): boolean {
    const { begins, keys, writes, operands } = this.transactions;
    const { lists, shared, offsets, successors } = this.#order;
    let isLatest = false;
    for (let micro = begins[transaction] as number; micro < (begins[transaction + 1] as number); micro++) {
      if (keys[micro] !== key) continue;
      if (writes[micro] === 1) return isLatest;
      const read = operands[micro] as number;
      isLatest = isOnTrunk(lists, shared, read) && successors[(offsets[key] as number) + lists.length(read)] === none;
    }
    return false;
  }

  keptBy(key: number, reads: readonly number[]): ((version: number) => boolean) | null {
    const { lists } = this.#order;
    const { versions, operands } = this.transactions;
    if (isAmbiguous(versions, key)) return null;
    const kept = new Set<number>();
    const lengths = new Map<number, number>();
    for (const micro of reads) {
      const read = operands[micro] as number;
      const [chain, length] = [lists.chain(read), lists.length(read)];
      const known = lengths.get(chain) ?? 0;
      for (let at = known; at < length; at++) kept.add(lists.versionsOf(chain)[at] as number);
      lengths.set(chain, Math.max(known, length));
    }
    return (version) => kept.has(version);
  }

  found(read: number): string {
    const { keys, operands, versions } = this.transactions;
    const elements = this.#order.lists.elements(operands[read] as number);
    return `${versions.keyText(keys[read] as number)} = ${shownList(elements)}`;
  }

  addDependencies(graph: GraphBuilder): void {
    addOrder(this.#order, graph);
    addReads(this.#order, graph);
  }

  reason(from: number, to: number, kind: 'ww' | 'wr' | 'rw'): string | null {
    const { begins, keys, writes } = this.transactions;
    for (let micro = begins[to] as number; micro < (begins[to + 1] as number); micro++) {
      if (this.transactions.versions.ambiguous.has(keys[micro] as number)) continue;
      const isWrite = writes[micro] === 1;
      if (isWrite !== (kind !== 'wr')) continue;
      const reason =
        kind === 'wr'
          ? this.#reasonToRead(from, to, micro)
          : kind === 'ww'
            ? this.#reasonToFollow(from, to, micro)
            : this.#reasonToMiss(from, to, micro);
      if (reason !== null) return reason;
    }
    return null;
  }

  unjudged(): string[] {
    return ambiguities(this.transactions, 'appended', 'to');
  }

  get stats(): Readonly<Record<string, unknown>> {
    let unread = 0;
    for (const writers of this.#order.unread.values()) unread += writers.size;
    return { transactionsWithUnreadAppends: unread };
  }

  #reasonToRead(from: number, to: number, micro: number): string | null {
    const { lists } = this.#order;
    const read = this.transactions.operands[micro] as number;
    const version = lastOfOthers(this.#order, read, to);
    if (version === none || writerOf(this.transactions, version) !== from) return null;
    const [reader, writer] = [nameOf(this.transactions, to), nameOf(this.transactions, from)];
    const { key, value: element } = this.transactions.versions.words(version);
    return `${reader} read ${key} = ${shownList(lists.elements(read))}, with ${writer}'s append of ${element}`;
  }

  #reasonToFollow(from: number, to: number, micro: number): string | null {
    const { longestChains, lists, places } = this.#order;
    const { keys, operands } = this.transactions;
    const version = operands[micro] as number;
    const longest = longestChains[keys[micro] as number] as number;
    if (longest === none) return null;
    const place = places[version] as number;
    const order = lists.versionsOf(longest);
    const isUnread = place === none;
    if (isUnread && lists.isSeen(version)) return null;
    for (let at = (isUnread ? order.length : place) - 1; at >= 0; at--) {
      const before = order[at] as number;
      const writer = writerOf(this.transactions, before);
      if (places[before] !== at || writer === none || writer === to) continue;
      if (writer !== from) return null;
      const [second, first] = [nameOf(this.transactions, to), nameOf(this.transactions, from)];
      const { key, value: element } = this.transactions.versions.words(version);
      const after = `${second} appended ${element} to ${key} after ${first} appended ${this.transactions.versions.text(before)}`;
      return isUnread ? `${after}, the last that any read of ${key} shows` : after;
    }
    return null;
  }

  #reasonToMiss(from: number, to: number, micro: number): string | null {
    const { shared, lists, offsets, successors, places } = this.#order;
    const { begins, keys, operands, writes } = this.transactions;
    const version = operands[micro] as number;
    const key = keys[micro] as number;
    const place = places[version] as number;
    if (place === none && lists.isSeen(version)) return null;
    for (let at = begins[from] as number; at < (begins[from + 1] as number); at++) {
      const read = operands[at] as number;
      if (keys[at] !== key || writes[at] === 1 || !isOnTrunk(lists, shared, read)) continue;
      const next = successors[(offsets[key] as number) + lists.length(read)] as number;
      const isNext = next === to && place >= lists.length(read);
      if (!isNext && !(next === none && place === none)) continue;
      const [reader, writer] = [nameOf(this.transactions, from), nameOf(this.transactions, to)];
      const words = this.transactions.versions.words(version);
      return `${reader} read ${words.key} = ${shownList(lists.elements(read))} and so did not see ${writer}'s append of ${words.value}`;
    }
    return null;
  }
}

/** Explains why some keys could not be checked: several transactions wrote the same element to them. */
export function ambiguities(transactions: Transactions, wrote: 'appended' | 'written', to: string): string[] {
  const { versions, owners } = transactions;
  return [...versions.ambiguous].map(([key, version]) => {
    const writers = [versions.writers.at(version), versions.rivals.get(version) as number];
    const names = writers.map((micro) => nameOf(transactions, owners[micro] as number)).join(' and ');
    const [value, name] = [versions.values[version] ?? '', versions.keyValues[key] ?? ''].map(elementText);
    return `${value} was ${wrote} ${to} ${name} more than once (${names}), so that nobody can say whose was read`;
  });
}

/** Adds the ww edges: from each version's writer to the next version's writer, and from the last writer to the writers of unobserved appends. */
function addOrder({ transactions, lists, longestChains, places, unread }: ListOrder, graph: GraphBuilder): void {
  longestChains.forEach((longest, key) => {
    if (longest === none || isAmbiguous(transactions.versions, key)) return;
    const order = lists.versionsOf(longest);
    let last = none;
    for (let at = 0; at < order.length; at++) {
      const writer = places[order[at] as number] === at ? writerOf(transactions, order[at] as number) : none;
      if (writer === none) continue;
      if (last !== none && last !== writer) graph.add(last, writer, kinds.ww);
      last = writer;
    }
    for (const writer of unread.get(key) ?? []) {
      if (last !== none && last !== writer) graph.add(last, writer, kinds.ww);
    }
  });
}

/** Adds the edges implied by reads: wr edges from writers to their readers, and rw edges from each reader to the writer of the next version. */
function addReads(order: ListOrder, graph: GraphBuilder): void {
  const { transactions, lists, shared, offsets, successors, unread } = order;
  const { owners, writes, keys, operands, versions } = transactions;
  /** For each key, the transactions that read its longest known list. */
  const lastReaders = new Map<number, Set<number>>();
  for (let micro = 0; micro < owners.length; micro++) {
    const key = keys[micro] as number;
    if (writes[micro] === 1 || isAmbiguous(versions, key)) continue;
    const reader = owners[micro] as number;
    const read = operands[micro] as number;
    // The read depends on the last element that another transaction appended. Any elements at the end that the reader appended itself are skipped.
    const version = lastOfOthers(order, read, reader);
    if (version !== none) graph.add(writerOf(transactions, version), reader, kinds.wr);
    if (!isOnTrunk(lists, shared, read)) continue;
    const next = successors[(offsets[key] as number) + lists.length(read)] as number;
    if (next !== none) {
      if (next !== reader) graph.add(reader, next, kinds.rw);
    } else if (unread.has(key)) {
      addToSet(lastReaders, key, reader);
    }
  }
  for (const [key, readers] of lastReaders) graph.addAntiDependencies([...readers], [...(unread.get(key) ?? [])]);
}
