// The data structure behind the *order search*, a backtracking search for an order of the
// transactions' reads and writes (the *events*) that explains a history. Events are graph nodes,
// and an edge means that one event must precede another.

import { IntList } from '../../../base/int-list.ts';
import { type Edge, edgeKindOf, type Graph, packEdge, targetOf, withEdges } from '../cycles/graph.ts';
import { none } from '../versions.ts';

/**
 * A set of guesses made by the order search. A guess is an edge that the search added although the
 * opposite ordering was also possible. Each is identified by its index among the added edges, and
 * the list is ascending.
 */
export type Choices = readonly number[];

/**
 * Maintains a topological order of a graph as edges are added and removed (Marchetti-Spaccamela,
 * Nanni and Rohnert 1996). An added edge is either a guess by the search or forced by other edges.
 * For each one, this class records the guesses it depends on, so that the search knows which guess
 * to undo after a contradiction.
 *
 * For example, the order is A B C D, with the one edge A -> C. A new edge D -> A points backwards.
 * So A and the nodes reachable from A move to just after D, and the order becomes B D A C.
 */
export class EventOrder {
  readonly #graph: Graph;
  /** The node at each position. Every edge, original or added, leads to a later position. */
  readonly #nodes: Int32Array;
  /** The position of each node. */
  readonly #positions: Int32Array;
  /**
   * Each node's added edges, as a linked list. `#lastEdges` holds the most recently added edge from
   * each node, and `#previousEdges` links each edge to the previous one from the same node.
   */
  readonly #lastEdges: Int32Array;
  readonly #previousEdges = new IntList();
  /** For each added edge, `#sources` has its source, and `#edges` its packed target and kind. */
  readonly #sources = new IntList();
  readonly #edges = new IntList();
  /**
   * For each added edge, the guesses that it depends on. An edge that is a guess lists only itself.
   */
  readonly #choices: Choices[] = [];
  /**
   * For each node: the number of the last traversal (a call of `#isReachable`) that visited it,
   * its parent in that traversal, and the added edge from the parent, if any.
   */
  readonly #visits: Int32Array;
  readonly #parents: Int32Array;
  readonly #parentEdges: Int32Array;
  readonly #stack = new IntList();
  /** The number of the latest traversal. */
  #search = 0;
  #steps = 0;
  #firstMoved = Number.POSITIVE_INFINITY;

  /** `order` is a topological order of all nodes. It is modified in place. */
  constructor(graph: Graph, order: Int32Array) {
    this.#graph = graph;
    this.#nodes = order;
    this.#positions = new Int32Array(order.length);
    order.forEach((node, position) => {
      this.#positions[node] = position;
    });
    this.#lastEdges = new Int32Array(order.length).fill(none);
    this.#visits = new Int32Array(order.length);
    this.#parents = new Int32Array(order.length);
    this.#parentEdges = new Int32Array(order.length);
  }

  /** All nodes in their current order. Valid until the next edge is added. */
  get nodes(): Int32Array {
    return this.#nodes;
  }

  /**
   * Returns the first position in the order that has changed since the last call, or Infinity if
   * nothing has changed.
   */
  takeFirstMoved(): number {
    const first = this.#firstMoved;
    this.#firstMoved = Number.POSITIVE_INFINITY;
    return first;
  }

  isBefore(first: number, second: number): boolean {
    return this.distance(first, second) > 0;
  }

  /** Returns the number of positions from `first` to `second` in the order. */
  distance(first: number, second: number): number {
    return this.#positions[second]! - this.#positions[first]!;
  }

  get addedCount(): number {
    return this.#edges.length;
  }

  /** The work done so far, measured in edges traversed and nodes moved. */
  get steps(): number {
    return this.#steps;
  }

  /**
   * Returns null if the edge `from` -> `to` can be added without creating a cycle. Otherwise
   * returns the guesses on which the existing path from `to` to `from` depends. An empty list means
   * that the edge is impossible whatever is guessed.
   */
  findConflict(from: number, to: number): Choices | null {
    if (!this.#isReachable(to, from)) {
      return null;
    }

    const choices = new Set<number>();
    for (let node = from; node !== to; node = this.#parents[node]!) {
      const edge = this.#parentEdges[node]!;
      if (edge !== none) {
        for (const choice of this.#choices[edge]!) {
          choices.add(choice);
        }
      }
    }
    return [...choices].sort((a, b) => a - b);
  }

  /**
   * Adds an edge, which must not create a cycle (check with `findConflict`). `causes` lists the
   * earlier guesses that force this edge, or is null if the edge is itself a guess.
   */
  add(from: number, to: number, kind: number, causes: Choices | null): void {
    if (!this.isBefore(from, to)) {
      // This traversal finds no path, but it marks the nodes that `#moveVisited` must move.
      this.#isReachable(to, from);
      this.#moveVisited(this.#positions[to]!, this.#positions[from]!);
    }

    const edge = this.#edges.length;
    this.#edges.push(packEdge(to, kind));
    this.#sources.push(from);
    this.#previousEdges.push(this.#lastEdges[from]!);
    this.#choices[edge] = causes ?? [edge];
    this.#lastEdges[from] = edge;
  }

  /** Removes all but the first `count` added edges. The node order remains valid. */
  rollBackTo(count: number): void {
    while (this.#edges.length > count) {
      const edge = this.#edges.length - 1;
      this.#lastEdges[this.#sources.at(edge)] = this.#previousEdges.at(edge);
      for (const column of [this.#edges, this.#sources, this.#previousEdges]) {
        column.pop();
      }
    }
  }

  /**
   * Returns the original graph plus those added edges that are certain, meaning that they depend on
   * no guess. Only the first `added` edges are considered.
   */
  graphWith(added: number): Graph {
    const edges: Edge[] = [];
    for (let edge = 0; edge < added; edge++) {
      if (this.#choices[edge]!.length > 0) {
        continue;
      }
      const packed = this.#edges.at(edge);
      edges.push({ from: this.#sources.at(edge), to: targetOf(packed), kind: edgeKindOf(packed) });
    }
    return withEdges(this.#graph, edges);
  }

  /**
   * Whether there is a path from `from` to `to`. The traversal visits only nodes that lie between
   * the two in the current order.
   */
  #isReachable(from: number, to: number): boolean {
    const maxPosition = this.#positions[to]!;
    if (this.#positions[from]! > maxPosition) {
      return false;
    }

    const { starts, edges } = this.#graph;
    this.#search++;
    this.#visits[from] = this.#search;
    this.#stack.push(from);

    while (this.#stack.length > 0) {
      const node = this.#stack.pop();
      for (let i = starts[node]!; i < starts[node + 1]!; i++) {
        this.#visit(node, targetOf(edges[i]!), none, maxPosition);
      }
      for (let edge = this.#lastEdges[node]!; edge !== none; edge = this.#previousEdges.at(edge)) {
        this.#visit(node, targetOf(this.#edges.at(edge)), edge, maxPosition);
      }
      if (this.#visits[to] === this.#search) {
        this.#stack.truncate(0);
        return true;
      }
    }
    return false;
  }

  #visit(from: number, node: number, edge: number, maxPosition: number): void {
    this.#steps++;
    if (this.#visits[node] === this.#search || this.#positions[node]! > maxPosition) {
      return;
    }
    this.#visits[node] = this.#search;
    this.#parents[node] = from;
    this.#parentEdges[node] = edge;
    this.#stack.push(node);
  }

  /**
   * Repairs the order for a new edge that points backward, from position `last` to position
   * `first`. Within that range, the nodes reachable from the edge's target move to the end. The
   * preceding call of `#isReachable` has marked them.
   */
  #moveVisited(first: number, last: number): void {
    const moved: number[] = [];
    let position = first;
    const placeNode = (node: number): void => {
      this.#nodes[position] = node;
      this.#positions[node] = position++;
    };

    for (let i = first; i <= last; i++) {
      const node = this.#nodes[i]!;
      if (this.#visits[node] === this.#search) {
        moved.push(node);
      } else {
        placeNode(node);
      }
    }
    for (const node of moved) {
      placeNode(node);
    }

    this.#steps += last - first;
    this.#firstMoved = Math.min(this.#firstMoved, first);
  }
}
