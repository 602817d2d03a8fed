import type { Events } from './events.ts';
import { type Edge, type Graph, type KindName, kindNames, kinds, shortestPath } from './graph.ts';
import { none } from './versions.ts';

/**
 * An edge between two transactions that is inferred rather than directly observed. It follows from reads that prove that a key's state `before`
 * preceded its state `after`.
 */
export interface InferredEdge extends Edge {
  readonly before: number;
  readonly after: number;
  /** The transaction whose read proves the edge, or `none` if two transactions wrote the key concurrently. */
  readonly reader: number;
}

/** An edge in a cycle: transaction `from` precedes transaction `to`. */
export interface CycleEdge {
  readonly from: number;
  readonly to: number;
  readonly kind: KindName;
  /** The proof for an edge inferred from reads. Null if the edge was observed directly. */
  readonly inferred: Inference | null;
}

export interface Inference extends InferredEdge {
  /**
   * A path of transactions that proves the order of the two states. The path starts at the earlier state's writer. It ends at the reader if the
   * reader observed the later state, or at the later state's writer if the reader observed the earlier state. Null if no path proves the order but
   * the opposite order always creates a cycle.
   */
  readonly by: readonly number[] | null;
}

/**
 * Converts a cycle of events into a cycle of transactions. `inferred` lists the inferred edges in discovery order. `before(edge)` returns the graph
 * without that edge or any later ones, so that no edge is used to explain itself.
 */
export function linksOf(
  events: Events,
  cycle: readonly Edge[],
  inferred: readonly InferredEdge[],
  before: (edge: number) => Graph,
): CycleEdge[] {
  const inferenceOf = ({ from, to, kind }: Edge): Inference | null => {
    const at = inferred.findIndex((edge) => edge.from === from && edge.to === to && edge.kind === kind);
    const edge = inferred[at];
    return edge === undefined ? null : { ...edge, by: supportOf(events, edge, before(at)) };
  };
  const transactionAt = (node: number): number => transactionOf(events, node);
  // Start the cycle at the first edge that leaves a transaction rather than a helper node, so that no path through helper nodes is split.
  const start = cycle.findIndex(({ from, kind }) => transactionAt(from) !== none && kind !== kinds.via);
  const links: CycleEdge[] = [];
  let open: Omit<CycleEdge, 'to'> | null = null;
  for (const edge of [...cycle.slice(start), ...cycle.slice(0, start)]) {
    const [from, to] = [transactionAt(edge.from), transactionAt(edge.to)];
    if (from !== none && from !== to) {
      open = { from, kind: kindNames[edge.kind] as KindName, inferred: inferenceOf(edge) };
    }
    if (to === none || open === null) continue;
    links.push({ ...open, to });
    open = null;
  }
  return links;
}

function supportOf(events: Events, edge: InferredEdge, graph: Graph): readonly number[] | null {
  const { writers } = events.accesses;
  const [earlier, later] = [writers[edge.before] as number, writers[edge.after] as number];
  if (earlier === none || later === none) return [];
  const isLaterRead = edge.kind === kinds.ww && edge.reader !== none;
  const path = isLaterRead
    ? shortestPath(graph, earlier + events.toWrite, edge.reader)
    : shortestPath(graph, earlier, later + events.toWrite);
  if (path === null) return null;
  const transactions = [path[0]?.from ?? none, ...path.map(({ to }) => to)].map((node) => transactionOf(events, node));
  return transactions.filter((transaction, at) => transaction !== none && transaction !== transactions[at - 1]);
}

function transactionOf({ transactions, toWrite }: Events, node: number): number {
  if (node < transactions) return node;
  return node >= toWrite && node < toWrite + transactions ? node - toWrite : none;
}
