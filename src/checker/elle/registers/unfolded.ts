import { smallest } from '../../../base/binary-search.ts';
import { entryOf } from '../../../base/multimap.ts';
import { isCommitted, writerOf } from '../analysis.ts';
import { forEachEdge, GraphBuilder, isPassing, kinds, type Subgraph } from '../cycles/graph.ts';
import { isAmbiguous, isOnTrunk, type ListOrder } from '../lists/list-order.ts';
import type { UnreadOrder } from './unread-order.ts';
import { none } from './versions.ts';

/**
 * An operation on a key. For a write, `place` is its position in the list (`afterAllRead` if no read observed it). For a read, `place` is the number
 * of elements returned.
 */
interface KeyOperation {
  readonly node: number;
  readonly transaction: number;
  readonly place: number;
}

/** The position assigned to unobserved appends. It is greater than any real list position. */
const afterAllRead = 0x1_0000_0000;

interface KeyOperations {
  readonly writes: KeyOperation[];
  readonly reads: KeyOperation[];
}

/**
 * Expands a strongly connected component so that each read and append is a node of its own, in addition to the transaction nodes (following Adya
 * 1999, section 4.2). A cycle can then show which operation saw or missed a write, which matters for weak isolation levels. The edges are:
 *
 * - `wr`: from a transaction to each read that observed its append.
 * - `ww`: from a transaction to each later append to the same key.
 * - `rw`: from a read to each transaction whose append it missed.
 * - `via`: from an operation to the next one in its transaction.
 * - `back`: from an operation to the previous one in its transaction.
 * - `onward`: from an operation to its own transaction's node, so that a path can continue to other transactions.
 *
 * `unread` is the order to assume for appends that no read observed, if any.
 */
export function unfold(order: ListOrder, subgraph: Subgraph, unread: UnreadOrder | null): Subgraph {
  const graph = new GraphBuilder(subgraph.nodes.length, 8 * subgraph.nodes.length);
  const nodes = [...subgraph.nodes];
  const addNode = (transaction: number): number => {
    nodes.push(transaction);
    return graph.addNode();
  };
  const firstOperations = new Int32Array(subgraph.nodes.length).fill(none);
  const keys = new Map<number, KeyOperations>();
  for (let local = 0; local < subgraph.transactions; local++) {
    const transaction = subgraph.nodes[local] as number;
    let previous: number = none;
    for (const { key, isWrite, place } of operationsOf(order, transaction, unread)) {
      const node = addNode(transaction);
      graph.add(node, local, kinds.onward);
      if (previous === none) firstOperations[local] = node;
      else {
        graph.add(previous, node, kinds.via);
        graph.add(node, previous, kinds.back);
      }
      previous = node;
      const operations = entryOf(keys, key, () => ({ writes: [], reads: [] }));
      operations[isWrite ? 'writes' : 'reads'].push({ node, transaction: local, place });
    }
  }
  for (const operations of keys.values()) addKey(graph, operations, () => addNode(none));
  addTimes(graph, subgraph, firstOperations);
  return { graph: graph.build(), transactions: subgraph.transactions, nodes: Int32Array.from(nodes) };
}

/** Yields a transaction's operations on keys with a known write order. */
function* operationsOf(
  { transactions, lists, shared, places }: ListOrder,
  transaction: number,
  unread: UnreadOrder | null,
) {
  const { begins, keys, writes, operands, versions } = transactions;
  for (let micro = begins[transaction] as number; micro < (begins[transaction + 1] as number); micro++) {
    const [key, operand] = [keys[micro] as number, operands[micro] as number];
    if (isAmbiguous(versions, key)) continue;
    if (writes[micro] === 0) {
      if (isCommitted(transactions, transaction) && isOnTrunk(lists, shared, operand)) {
        yield { key, isWrite: false, place: lists.length(operand) };
      }
    } else if (writerOf(transactions, operand) === transaction) {
      const place = places[operand] as number;
      // Skip an element that appears only in reads that contradict the key's longest list. Its position in the append order is unknown.
      if (place !== none) yield { key, isWrite: true, place };
      else if (!lists.isSeen(operand)) {
        const rank = unread?.get(key)?.indexOf(transaction) ?? none;
        yield { key, isWrite: true, place: rank === none ? Number.POSITIVE_INFINITY : afterAllRead + rank };
      }
    }
  }
}

/**
 * Adds the wr, ww and rw edges for one key. Direct edges would be quadratic in number, so each kind is routed through its own chain of auxiliary
 * nodes, with one node per write in list order. One edge to or from a chain is then enough for each operation:
 *
 * - wr: a read that observes a write also observes all earlier ones.
 * - ww: a write follows all earlier ones.
 * - rw: a read that misses a write also misses all later ones.
 */
function addKey(graph: GraphBuilder, { writes, reads }: KeyOperations, addNode: () => number): void {
  writes.sort((a, b) => a.place - b.place);
  const chain = writes.map(({ transaction, place }) => {
    const links = { shown: addNode(), overwritten: addNode(), missed: addNode() };
    graph.add(links.missed, transaction, kinds.via);
    if (place !== Number.POSITIVE_INFINITY) {
      graph.add(transaction, links.shown, kinds.wr);
      graph.add(transaction, links.overwritten, kinds.ww);
    }
    return links;
  });
  for (let at = 1; at < chain.length; at++) {
    const [before, after] = [chain[at - 1], chain[at]] as [(typeof chain)[0], (typeof chain)[0]];
    graph.add(before.shown, after.shown, kinds.via);
    graph.add(before.overwritten, after.overwritten, kinds.via);
    graph.add(before.missed, after.missed, kinds.via);
  }
  /**
   * Finds the last write before list position `place` that does not belong to `transaction`. Returns that write's auxiliary nodes, or undefined if
   * there is no such write.
   */
  const lastBefore = (place: number, transaction: number) => {
    let at = countBefore(writes, place) - 1;
    while (writes[at]?.transaction === transaction) at--;
    return chain[at];
  };
  for (const { node, transaction, place } of writes) {
    const before = lastBefore(place, transaction);
    if (before !== undefined) graph.add(before.overwritten, node, kinds.via);
  }
  for (const { node, transaction, place } of reads) {
    const before = lastBefore(place, transaction);
    if (before !== undefined) graph.add(before.shown, node, kinds.via);
    const after = chain[countBefore(writes, place)];
    if (after !== undefined) graph.add(node, after.missed, kinds.rw);
  }
}

/** Returns the number of writes before this position. `writes` must be sorted. */
function countBefore(writes: readonly KeyOperation[], place: number): number {
  return smallest(0, writes.length, (at) => (writes[at] as KeyOperation).place >= place);
}

/**
 * Adds the real-time and process order edges. Each edge points to the later transaction's first operation, and therefore applies to all its
 * operations.
 */
function addTimes(graph: GraphBuilder, { graph: folded, transactions }: Subgraph, firstOperations: Int32Array): void {
  forEachEdge(folded, (from, to, kind) => {
    if (kind !== kinds.process && kind !== kinds.realtime && !isPassing(kind)) return;
    const first = to < transactions ? (firstOperations[to] as number) : none;
    graph.add(from, first === none ? to : first, kind);
  });
}
