import { edgeKinds, forEachEdge, type Graph, GraphBuilder } from '../cycles/graph.ts';
import type { Accesses } from './accesses.ts';

/**
 * The rule that a transaction order must obey:
 * - `serial`: each transaction reads and writes at a single instant.
 * - `snapshot`: each transaction reads at one instant and writes at a later one, and no other
 *   transaction writes the same keys in between (Berenson et al. 1995). Snapshots may be
 *   arbitrarily old.
 * - `prefix`: like `snapshot`, but other transactions may write the same keys in between
 *   (Burckhardt et al. 2015).
 */
export type OrderRule = 'serial' | 'snapshot' | 'prefix';

/**
 * A graph of the events that a search must put in order. Each transaction has two events: the
 * instant at which it reads and the instant at which it writes. Under the `serial` rule, both are
 * the same node. The graph from which it is built may also have helper nodes, which only connect
 * transactions. Each of those remains a single node.
 */
export interface EventGraph {
  readonly rule: OrderRule;
  /** What each transaction read and wrote. */
  readonly accesses: Accesses;
  readonly transactions: number;
  /** The known order: each edge leads to an event that must come later. */
  readonly graph: Graph;
  /** Transaction `t` reads at node `t` and writes at node `t + writeOffset`. */
  readonly writeOffset: number;
}

/**
 * Builds the event graph for all transactions. `known` is a graph whose first nodes are the
 * transactions, and whose edges each point to a transaction that must come later.
 */
export function buildEventGraph(rule: OrderRule, accesses: Accesses, transactions: number, known: Graph): EventGraph {
  if (rule === 'serial') {
    return { rule, accesses, transactions, graph: known, writeOffset: 0 };
  }

  // The nodes of `known` keep their numbers, and the write events follow them.
  const writeOffset = known.starts.length - 1;
  const graph = new GraphBuilder(writeOffset + transactions, known.edges.length + transactions);
  forEachEdge(known, (from, to, kind) => {
    // A transaction's writes precede the reads of a later one. Only `prefix` lets two writers of a
    // key overlap, so there a ww edge orders just their writes.
    const targetsWrite = rule === 'prefix' && kind === edgeKinds.ww;
    const source = from < transactions ? from + writeOffset : from;
    const target = targetsWrite ? to + writeOffset : to;
    graph.add(source, target, kind);
  });

  // Each transaction reads before it writes. A `via` edge orders two nodes without being a
  // dependency between transactions.
  for (let transaction = 0; transaction < transactions; transaction++) {
    graph.add(transaction, transaction + writeOffset, edgeKinds.via);
  }
  return { rule, accesses, transactions, graph: graph.build(), writeOffset };
}
