// Directed graphs of dependencies between transactions. A history may have millions of edges, so a
// graph is two integer arrays (compressed sparse rows), and is immutable once built.

import { groupInts } from '../../../base/int-groups.ts';
import { IntList } from '../../../base/int-list.ts';
import { none } from '../versions.ts';

/**
 * The kinds of edges from one transaction to a later one:
 * - `ww`: the later transaction overwrote a version written by the earlier one.
 * - `wr`: the later transaction read a version written by the earlier one.
 * - `rw`: the later transaction overwrote a version read by the earlier one.
 * - `process`: the same process completed the earlier transaction before starting the later one.
 * - `realtime`: the earlier transaction completed before the later one began.
 *
 * To keep the graph small, edges may be routed through *helper nodes*, which are not transactions.
 * For example, linking m transactions to n others through one helper node takes m + n edges instead
 * of m * n. The edge into the first helper node has the real kind, the following edges have kind
 * `via`, and the whole path counts as one edge.
 *
 * In `operation-graph.ts`, the helper nodes are a transaction's individual operations. That graph
 * has two more kinds that work like `via`: `back` leads to the previous operation, and `onward` to
 * the operation's transaction.
 */
export const edgeKinds = { ww: 0, wr: 1, rw: 2, process: 3, realtime: 4, via: 5, back: 6, onward: 7 } as const;

export type EdgeKindName = Exclude<keyof typeof edgeKinds, 'via' | 'back' | 'onward'>;

export const kindNames: readonly EdgeKindName[] = ['ww', 'wr', 'rw', 'process', 'realtime'];

/** Whether a bit mask of edge kinds, such as `1 << edgeKinds.ww`, includes `kind`. */
export function hasKind(mask: number, kind: number): boolean {
  return (mask & (1 << kind)) !== 0;
}

/**
 * A directed graph. The outgoing edges of node `n` occupy the range [`starts[n]`, `starts[n + 1]`)
 * of `edges`.
 */
export interface Graph {
  readonly starts: Int32Array;
  /** The target and kind of each edge, packed by `packEdge`. */
  readonly edges: Int32Array;
}

/** Packs an edge into one integer: the kind in the lowest three bits, and the target above them. */
export function packEdge(target: number, kind: number): number {
  return target * 8 + kind;
}

export function targetOf(edge: number): number {
  return edge >> 3;
}

export function edgeKindOf(edge: number): number {
  return edge & 7;
}

/**
 * Builds a graph edge by edge. Nodes 0 to `transactions - 1` are the transactions, and any
 * helper nodes are numbered after them.
 */
export class GraphBuilder {
  readonly #sources: IntList;
  readonly #edges: IntList;
  #nodes: number;

  /** `capacity` is the estimated number of edges. */
  constructor(transactions: number, capacity: number) {
    this.#nodes = transactions;
    this.#sources = new IntList(capacity);
    this.#edges = new IntList(capacity);
  }

  /** Adds a helper node and returns its number. */
  addNode(): number {
    return this.#nodes++;
  }

  add(source: number, target: number, kind: number): void {
    this.#sources.push(source);
    this.#edges.push(packEdge(target, kind));
  }

  get nodeCount(): number {
    return this.#nodes;
  }

  get edgeCount(): number {
    return this.#edges.length;
  }

  /**
   * Adds an rw edge from each reader to every writer other than itself. Direct edges would be
   * quadratic in number, so they are routed through helper nodes. For each position i in `writers`,
   * one helper node reaches all writers up to i, and another reaches all writers from i on. A
   * reader that is itself the writer at position i needs only two edges: to "up to i - 1" and to
   * "from i + 1 on".
   */
  addAntiDependencies(readers: readonly number[], writers: readonly number[]): void {
    if (readers.length < 2 || writers.length < 2) {
      for (const reader of readers) {
        for (const writer of writers) {
          if (reader !== writer) {
            this.add(reader, writer, edgeKinds.rw);
          }
        }
      }
      return;
    }

    const prefixChain = this.#chain(writers);
    const suffixChain = this.#chain(writers.toReversed()).reverse();
    const positionOf = new Map(writers.map((writer, position) => [writer, position]));
    for (const reader of readers) {
      // A reader that is not among the writers gets the position after the last writer, so that one
      // edge reaches them all.
      const position = positionOf.get(reader) ?? writers.length;
      const before = prefixChain[position - 1];
      const after = suffixChain[position + 1];
      if (before !== undefined) {
        this.add(reader, before, edgeKinds.rw);
      }
      if (after !== undefined) {
        this.add(reader, after, edgeKinds.rw);
      }
    }
  }

  /**
   * Adds a chain of helper nodes, one for each transaction. Each helper node leads to its
   * transaction and to all transactions before it.
   */
  #chain(transactions: readonly number[]): number[] {
    const nodes: number[] = [];
    for (const transaction of transactions) {
      const node = this.addNode();
      const previous = nodes.at(-1);
      if (previous !== undefined) {
        this.add(node, previous, edgeKinds.via);
      }
      this.add(node, transaction, edgeKinds.via);
      nodes.push(node);
    }
    return nodes;
  }

  build(): Graph {
    return buildGraph(this.#nodes, this.#sources.view(), this.#edges.view());
  }
}

/**
 * Whether edges of this kind begin at a helper node of the dependency graph rather than at a
 * transaction.
 */
export function isHelperEdge(kind: number): boolean {
  return kind >= edgeKinds.via;
}

/** Calls `visit` for each edge, in order of source node. */
export function forEachEdge({ starts, edges }: Graph, visit: (from: number, to: number, kind: number) => void): void {
  for (let from = 0; from + 1 < starts.length; from++) {
    for (let i = starts[from]!; i < starts[from + 1]!; i++) {
      visit(from, targetOf(edges[i]!), edgeKindOf(edges[i]!));
    }
  }
}

export function reverseGraph(graph: Graph): Graph {
  const builder = new GraphBuilder(graph.starts.length - 1, graph.edges.length);
  forEachEdge(graph, (from, to, kind) => builder.add(to, from, kind));
  return builder.build();
}

/**
 * Builds a graph from a list of sources and a list of packed edges. Edges with the same source keep
 * their order.
 */
export function buildGraph(nodes: number, sources: Int32Array, edges: Int32Array): Graph {
  const { starts, members } = groupInts(nodes, sources, edges);
  return { starts, edges: members };
}

/**
 * A strongly connected component as a standalone graph. Its nodes are renumbered, with transactions
 * first.
 */
export interface Subgraph {
  readonly graph: Graph;
  /** The number of nodes that are transactions. */
  readonly transactions: number;
  /** Maps each node in the component to its number in the whole graph. */
  readonly nodes: Int32Array;
}

const dataEdgeMask = (1 << edgeKinds.ww) | (1 << edgeKinds.wr);

/**
 * Returns a function that extracts a strongly connected component from a graph, given the
 * component's nodes. `components` holds the component number of each node. Duplicate edges are
 * dropped.
 *
 * An rw edge that runs parallel to a ww or wr edge is dropped too, unless `keepParallelRw` is set.
 * Any cycle through it also exists through the ww or wr edge, where it is a more severe anomaly.
 */
export function subgraphExtractor(
  { starts, edges }: Graph,
  components: Int32Array,
  { transactionCount, keepParallelRw }: { readonly transactionCount: number; readonly keepParallelRw: boolean },
): (nodes: Int32Array) => Subgraph {
  const localOf = new Int32Array(components.length);

  return (nodes) => {
    nodes.forEach((node, local) => {
      localOf[node] = local;
    });
    const component = components[nodes[0]!];
    const masks = new Int32Array(nodes.length);
    const builder = new GraphBuilder(nodes.length, 2 * nodes.length);

    nodes.forEach((node, local) => {
      // Merge the node's edges into one mask of kinds for each target.
      const targets: number[] = [];
      for (let i = starts[node]!; i < starts[node + 1]!; i++) {
        const edge = edges[i]!;
        if (components[targetOf(edge)] !== component) {
          continue;
        }
        const target = localOf[targetOf(edge)]!;
        if (masks[target] === 0) {
          targets.push(target);
        }
        masks[target] = masks[target]! | (1 << edgeKindOf(edge));
      }

      for (const target of targets) {
        const mask = masks[target]!;
        masks[target] = 0;
        const dropsRw = !keepParallelRw && (mask & dataEdgeMask) !== 0;
        addEdgeOfEachKind(builder, local, target, dropsRw ? mask & ~(1 << edgeKinds.rw) : mask);
      }
    });

    const firstHelper = nodes.findIndex((node) => node >= transactionCount);
    return { graph: builder.build(), transactions: firstHelper < 0 ? nodes.length : firstHelper, nodes };
  };
}

function addEdgeOfEachKind(builder: GraphBuilder, from: number, to: number, mask: number): void {
  for (let kind: number = edgeKinds.ww; kind <= edgeKinds.via; kind++) {
    if (hasKind(mask, kind)) {
      builder.add(from, to, kind);
    }
  }
}

export interface Edge {
  readonly from: number;
  readonly to: number;
  readonly kind: number;
}

/** Returns a copy of the graph with additional edges. */
export function withEdges({ starts, edges }: Graph, extra: readonly Edge[]): Graph {
  const sources = new Int32Array(edges.length + extra.length);
  for (let node = 0; node + 1 < starts.length; node++) {
    sources.fill(node, starts[node]!, starts[node + 1]!);
  }

  const all = new Int32Array(sources.length);
  all.set(edges);
  extra.forEach(({ from, to, kind }, i) => {
    sources[edges.length + i] = from;
    all[edges.length + i] = packEdge(to, kind);
  });
  return buildGraph(starts.length - 1, sources, all);
}

/** Returns the graph without the edges that `predicate` rejects. */
export function filterEdges(graph: Graph, predicate: (kind: number, from: number) => boolean): Graph {
  const builder = new GraphBuilder(graph.starts.length - 1, graph.edges.length);
  forEachEdge(graph, (from, to, kind) => {
    if (predicate(kind, from)) {
      builder.add(from, to, kind);
    }
  });
  return builder.build();
}

/** Returns a path with the fewest edges from one node to another; null if there is none. */
export function shortestPath({ starts, edges }: Graph, from: number, to: number): Edge[] | null {
  /** For each node, the index of the edge by which the search reached it. */
  const reachedBy = new Int32Array(starts.length - 1).fill(none);
  const sources = new Int32Array(starts.length - 1).fill(none);
  const queue = [from];

  for (let next = 0; next < queue.length && reachedBy[to] === none; next++) {
    const node = queue[next]!;
    for (let i = starts[node]!; i < starts[node + 1]!; i++) {
      const target = targetOf(edges[i]!);
      if (reachedBy[target] !== none) {
        continue;
      }
      reachedBy[target] = i;
      sources[target] = node;
      queue.push(target);
    }
  }

  if (reachedBy[to] === none) {
    return null;
  }

  // Walk back from the end. Take at least one edge, because `from` and `to` may be the same node.
  const path: Edge[] = [];
  let node = to;
  do {
    const source = sources[node]!;
    const edge = edges[reachedBy[node]!]!;
    path.push({ from: source, to: node, kind: edgeKindOf(edge) });
    node = source;
  } while (node !== from);
  return path.reverse();
}
