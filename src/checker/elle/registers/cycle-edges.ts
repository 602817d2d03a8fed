// Turns a cycle found in a history of read-write registers into a witness that a person can verify:
// a cycle of transactions, with a proof for each edge that was inferred rather than observed.
//
// The cycle comes from the *event graph*, in which transaction `t` reads at node `t` and writes at
// node `t + writeOffset`. Edges out of a helper have the kind `via`.

import type { CycleStep } from '../cycles/cycle-search.ts';
import { type Edge, edgeKinds, type Graph, kindNames, shortestPath } from '../cycles/graph.ts';
import { none } from '../versions.ts';
import type { EventGraph } from './events.ts';

/**
 * An edge between two transactions that no single read shows directly. It is deduced from the fact
 * that a key must have held the value `before` earlier than the value `after`. Each is a number
 * that identifies a written value or a key's initial value.
 */
export interface InferredEdge extends Edge {
  readonly before: number;
  readonly after: number;
  /**
   * The transaction whose read forces this edge. It is `none` if the edge is instead forced by
   * snapshot isolation's rule that two writers of a key must not overlap.
   */
  readonly reader: number;
}

/** An edge in a cycle: transaction `from` precedes transaction `to`. */
export interface CycleEdge extends CycleStep {
  /** The proof for an edge inferred from reads. Null if the edge was observed directly. */
  readonly inferred: Inference | null;
}

export interface Inference extends InferredEdge {
  /**
   * A path of dependent transactions that proves that `before` was written earlier than `after`. It
   * starts at the writer of `before`. If `reader` read `after`, the path ends at `reader`.
   * Otherwise it ends at the writer of `after`.
   *
   * Null if there is no such path, and the order is known only because the opposite order always
   * leads to a cycle.
   */
  readonly proof: readonly number[] | null;
}

/**
 * Converts a cycle in the event graph, where a transaction may have separate read and write nodes,
 * into a cycle of transactions. Each inferred edge gets a proof.
 *
 * `inferred` lists the inferred edges in the order in which they were found. `graphBefore(i)` must
 * return the graph as it was before edge `i` was added, so that the proofs are not circular.
 */
export function toCycleEdges(
  events: EventGraph,
  cycle: readonly Edge[],
  inferred: readonly InferredEdge[],
  graphBefore: (edge: number) => Graph,
): CycleEdge[] {
  const inferenceOf = ({ from, to, kind }: Edge): Inference | null => {
    const i = inferred.findIndex((edge) => edge.from === from && edge.to === to && edge.kind === kind);
    const edge = inferred[i];
    return edge === undefined ? null : { ...edge, proof: findProof(events, edge, graphBefore(i)) };
  };
  const transactionAt = (node: number): number => transactionOf(events, node);

  // An edge between two transactions may be routed through helper nodes. Rotate the cycle to
  // start at a transaction, so that no such edge is cut in two.
  const start = cycle.findIndex(({ from, kind }) => transactionAt(from) !== none && kind !== edgeKinds.via);
  const rotated = [...cycle.slice(start), ...cycle.slice(0, start)];

  // An edge is pending from where the cycle leaves a transaction until it enters the next.
  const cycleEdges: CycleEdge[] = [];
  let pending: Omit<CycleEdge, 'to'> | null = null;
  for (const edge of rotated) {
    const from = transactionAt(edge.from);
    const to = transactionAt(edge.to);
    if (from !== none && from !== to) {
      pending = { from, kind: kindNames[edge.kind]!, inferred: inferenceOf(edge) };
    }
    if (to === none || pending === null) {
      continue;
    }
    cycleEdges.push({ ...pending, to });
    pending = null;
  }
  return cycleEdges;
}

/**
 * Returns the `proof` of an `Inference`. It is empty for an initial value, which precedes all
 * writes.
 */
function findProof(events: EventGraph, edge: InferredEdge, graph: Graph): readonly number[] | null {
  const { writers } = events.accesses;
  const earlier = writers[edge.before]!;
  const later = writers[edge.after]!;
  if (earlier === none || later === none) {
    return [];
  }

  const isLaterRead = edge.kind === edgeKinds.ww && edge.reader !== none;
  const path = isLaterRead
    ? shortestPath(graph, earlier + events.writeOffset, edge.reader)
    : shortestPath(graph, earlier, later + events.writeOffset);
  if (path === null) {
    return null;
  }

  // Drop helper nodes, and name a transaction once even if the path has both of its events.
  const nodes = [path[0]?.from ?? none, ...path.map(({ to }) => to)];
  const transactions = nodes.map((node) => transactionOf(events, node));
  return transactions.filter((transaction, i) => transaction !== none && transaction !== transactions[i - 1]);
}

/** Returns the transaction that reads or writes at a node, or `none` for a helper node. */
function transactionOf({ transactions, writeOffset }: EventGraph, node: number): number {
  if (node < transactions) {
    return node;
  }
  return node >= writeOffset && node < writeOffset + transactions ? node - writeOffset : none;
}
