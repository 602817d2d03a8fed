// The dependency graph at the level of single reads and appends, for the weak isolation levels.
//
// For example, W appends to x and y, and R sees the append to x but misses the one to y. Between
// transactions this is always the cycle W -wr-> R -rw-> W. Between operations, the order counts:
//
//   R reads x first:   W -wr-> read x -via->  read y -rw-> W    observed-transaction-vanishes
//   R reads y first:   W -wr-> read x -back-> read y -rw-> W    only a fractured-read
//
// A `via` edge continues a path without adding a dependency, here to the next operation of the same
// transaction. A `back` edge leads to the previous operation.

import { binarySearch } from '../../../base/binary-search.ts';
import { isCommitted, writerOf } from '../analysis.ts';
import { edgeKinds, forEachEdge, GraphBuilder, isHelperEdge, type Subgraph } from '../cycles/graph.ts';
import type { UnreadOrder } from '../cycles/unread-order.ts';
import { none } from '../versions.ts';
import { hasUnknownPosition, isAmbiguous, isCompatible, type ListOrder } from './list-order.ts';

/**
 * An operation on a key. For a write, `position` is its position in the list (see
 * `appendPosition`). For a read, it is the number of elements returned.
 */
interface KeyOperation {
  readonly node: number;
  readonly transaction: number;
  readonly position: number;
}

/** *Unread* appends, which no read observed, get positions from here up, after all real ones. */
const unreadPosition = 0x1_0000_0000;

interface KeyOperations {
  readonly writes: KeyOperation[];
  readonly reads: KeyOperation[];
}

/**
 * Expands a strongly connected component so that each read and append is a node of its own, in
 * addition to the transaction nodes (following Adya 1999, section 4.2). A cycle can then show which
 * operation saw or missed a write, which matters for weak isolation levels. The edges are:
 *
 * - `wr`: from a transaction to each read that observed its append.
 * - `ww`: from a transaction to each later append to the same key.
 * - `rw`: from a read to each transaction whose append it missed.
 * - `via`: from an operation to the next one in its transaction, and out of each new helper node.
 * - `back`: from an operation to the previous one in its transaction.
 * - `onward`: from an operation to its own transaction's node, so that a path can continue to other
 *   transactions.
 *
 * `unread` is the order to assume for appends that no read observed, if any.
 */
export function buildOperationGraph(order: ListOrder, subgraph: Subgraph, unread: UnreadOrder | null): Subgraph {
  const graph = new GraphBuilder(subgraph.nodes.length, 8 * subgraph.nodes.length);
  // For each node of the new graph, `nodes` holds its number in the dependency graph of the entire
  // history, of which `subgraph` is one component. The nodes copied from `subgraph` come first. An
  // operation gets its transaction's number, and a new helper node gets `none`.
  const nodes = [...subgraph.nodes];
  const addNode = (transaction: number): number => {
    nodes.push(transaction);
    return graph.addNode();
  };

  // Add a node for each operation, linked to its neighbours and to its transaction.
  const firstOps = new Int32Array(subgraph.nodes.length).fill(none);
  const keys = new Map<number, KeyOperations>();
  for (let local = 0; local < subgraph.transactions; local++) {
    const transaction = subgraph.nodes[local]!;
    let previous: number = none;
    for (const { key, isWrite, position } of operationsOf(order, transaction, unread)) {
      const node = addNode(transaction);
      graph.add(node, local, edgeKinds.onward);
      if (previous === none) {
        firstOps[local] = node;
      } else {
        graph.add(previous, node, edgeKinds.via);
        graph.add(node, previous, edgeKinds.back);
      }
      previous = node;

      const operations = keys.getOrInsertComputed(key, () => ({ writes: [], reads: [] }));
      operations[isWrite ? 'writes' : 'reads'].push({ node, transaction: local, position });
    }
  }

  for (const operations of keys.values()) {
    addKeyEdges(graph, operations, () => addNode(none));
  }
  addTimeEdges(graph, subgraph, firstOps);
  return { graph: graph.build(), transactions: subgraph.transactions, nodes: Int32Array.from(nodes) };
}

/**
 * Yields those reads and appends of a transaction that can be placed in their key's append order.
 * It skips keys to which the same value may have been appended twice, reads that contradict the
 * longest list read from their key, and elements that appear only in such reads
 * (`hasUnknownPosition`). Unread appends are not skipped.
 */
function* operationsOf(order: ListOrder, transaction: number, unread: UnreadOrder | null) {
  const { transactions, lists } = order;
  const { starts, keys, writes, operands, versions } = transactions;
  for (let mop = starts[transaction]!; mop < starts[transaction + 1]!; mop++) {
    const key = keys[mop]!;
    // The ID of the appended element (its version), or of the list that a read returned.
    const operand = operands[mop]!;
    if (isAmbiguous(versions, key)) {
      continue;
    }
    if (writes[mop] === 0) {
      if (isCommitted(transactions, transaction) && isCompatible(order, operand)) {
        yield { key, isWrite: false, position: lists.length(operand) };
      }
    } else if (writerOf(transactions, operand) === transaction && !hasUnknownPosition(order, operand)) {
      yield { key, isWrite: true, position: appendPosition(order, operand, unread?.get(key)) };
    }
  }
}

/**
 * Returns an element's position in its list. An element that no read observed gets
 * `unreadPosition` plus the index of its writer in `assumedOrder`, or Infinity if the writer is
 * not listed there.
 */
function appendPosition(
  { transactions, positions }: ListOrder,
  version: number,
  assumedOrder: readonly number[] = [],
): number {
  const position = positions[version]!;
  if (position !== none) {
    return position;
  }
  const rank = assumedOrder.indexOf(writerOf(transactions, version));
  return rank === none ? Number.POSITIVE_INFINITY : unreadPosition + rank;
}

/**
 * Adds the wr, ww and rw edges for one key. Direct edges would be quadratic in number, so each kind
 * is routed through its own chain of helper nodes, with one node per write in list order. One
 * edge to or from a chain is then enough for each operation:
 *
 * - wr: a read that observes a write also observes all earlier ones.
 * - ww: a write follows all earlier ones.
 * - rw: a read that misses a write also misses all later ones.
 */
function addKeyEdges(graph: GraphBuilder, { writes, reads }: KeyOperations, addNode: () => number): void {
  writes.sort((a, b) => a.position - b.position);
  const chain = writes.map(({ transaction, position }) => {
    // A path through `observed` or `overwritten` comes from this write or an earlier one. A path
    // through `missed` leads to this write or a later one.
    const links = { observed: addNode(), overwritten: addNode(), missed: addNode() };
    graph.add(links.missed, transaction, edgeKinds.via);
    // An unread append that is not in the assumed order is not known to precede anything.
    if (position !== Number.POSITIVE_INFINITY) {
      graph.add(transaction, links.observed, edgeKinds.wr);
      graph.add(transaction, links.overwritten, edgeKinds.ww);
    }
    return links;
  });

  for (let i = 1; i < chain.length; i++) {
    const before = chain[i - 1]!;
    const after = chain[i]!;
    graph.add(before.observed, after.observed, edgeKinds.via);
    graph.add(before.overwritten, after.overwritten, edgeKinds.via);
    graph.add(before.missed, after.missed, edgeKinds.via);
  }

  /**
   * Finds the last write before list position `position` that does not belong to `transaction`.
   * Returns that write's helper nodes, or undefined if there is no such write.
   */
  const lastBefore = (position: number, transaction: number) => {
    let i = countBefore(writes, position) - 1;
    while (writes[i]?.transaction === transaction) {
      i--;
    }
    return chain[i];
  };

  for (const { node, transaction, position } of writes) {
    const before = lastBefore(position, transaction);
    if (before !== undefined) {
      graph.add(before.overwritten, node, edgeKinds.via);
    }
  }

  for (const { node, transaction, position } of reads) {
    const before = lastBefore(position, transaction);
    if (before !== undefined) {
      graph.add(before.observed, node, edgeKinds.via);
    }
    const after = chain[countBefore(writes, position)];
    if (after !== undefined) {
      graph.add(node, after.missed, edgeKinds.rw);
    }
  }
}

/** Returns the number of writes before this position. `writes` must be sorted. */
function countBefore(writes: readonly KeyOperation[], position: number): number {
  return binarySearch(0, writes.length, (i) => writes[i]!.position >= position);
}

/**
 * Adds the real-time and process order edges. Each edge points to the later transaction's first
 * operation, and therefore applies to all its operations.
 */
function addTimeEdges(
  graph: GraphBuilder,
  { graph: transactionGraph, transactions }: Subgraph,
  firstOps: Int32Array,
): void {
  forEachEdge(transactionGraph, (from, to, kind) => {
    if (kind !== edgeKinds.process && kind !== edgeKinds.realtime && !isHelperEdge(kind)) {
      return;
    }
    const first = to < transactions ? firstOps[to]! : none;
    graph.add(from, first === none ? to : first, kind);
  });
}
