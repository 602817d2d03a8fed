// Tries the possible orders of appends that no read observed.
//
// If the last read of x returned [1], and T2 and T3 then append 2 and 3, the list may be [1 2 3] or
// [1 3 2]. Each order adds a different ww edge to the dependency graph. The history violates a
// consistency model only if every order closes a forbidden cycle.

import { type Edge, edgeKinds, type Subgraph, withEdges } from './graph.ts';

/** For each key, the assumed order of the transactions whose writes no read observed. */
export type UnreadOrder = ReadonlyMap<number, readonly number[]>;

/**
 * Transactions that wrote the same key in an unknown order. They are all in one strongly connected
 * component of the dependency graph.
 */
export interface UnreadWriters {
  readonly key: number;
  readonly writers: readonly number[];
  /**
   * The transaction that read the key's latest version before writing the key, or -1 if there is
   * none. If lost updates are forbidden, its write comes first.
   */
  readonly updater: number;
}

export interface OrderAttempt<Violation> {
  /**
   * `possible` if some order has no violations, `impossible` if every order has some, and
   * `undecided` if there were too many orders to try.
   */
  readonly outcome: 'possible' | 'impossible' | 'undecided';
  /** The violations of the first order that was tried. Empty if the outcome is `possible`. */
  readonly first: readonly Violation[];
}

/**
 * Limits on how many write orders are tried. Each attempt costs the component's edge count, and the
 * total is capped at `maxEdges`. At least `minOrders` orders are tried, however large the component
 * is.
 */
const maxEdges = 2e7;
const minOrders = 2;

/**
 * Tries every order of the unobserved writes until one produces no violations. Starts with the
 * order in which the transactions completed, which is usually the right one.
 */
export function tryOrders<Violation>(
  subgraph: Subgraph,
  unread: readonly UnreadWriters[],
  findViolations: (subgraph: Subgraph, order: UnreadOrder) => readonly Violation[],
): OrderAttempt<Violation> {
  const maxOrders = Math.max(minOrders, Math.floor(maxEdges / (subgraph.graph.edges.length + 1)));
  let first: readonly Violation[] = [];
  let tried = 0;
  for (const order of enumerateOrders(unread)) {
    if (tried === maxOrders) {
      return { outcome: 'undecided', first };
    }
    const violations = findViolations(withOrder(subgraph, unread, order), order);
    if (violations.length === 0) {
      return { outcome: 'possible', first: [] };
    }
    if (tried === 0) {
      first = violations;
    }
    tried++;
  }
  return { outcome: 'impossible', first };
}

/** Yields every combination of one permutation for each key. */
function* enumerateOrders([next, ...others]: readonly UnreadWriters[]): Generator<Map<number, readonly number[]>> {
  if (next === undefined) {
    yield new Map();
    return;
  }
  for (const rest of enumerateOrders(others)) {
    for (const writers of permutations(next.writers)) {
      yield new Map(rest).set(next.key, writers);
    }
  }
}

function* permutations(items: readonly number[]): Generator<readonly number[]> {
  if (items.length < 2) {
    yield items;
  } else {
    for (const [i, item] of items.entries()) {
      for (const rest of permutations(items.toSpliced(i, 1))) {
        yield [item, ...rest];
      }
    }
  }
}

/**
 * Returns the component with ww edges for an assumed order of the writes that no read observed.
 * Each writer gets an edge to the next. A writer that must come first, because it had read the
 * key's latest version, also gets an edge to all the others.
 */
function withOrder(subgraph: Subgraph, unread: readonly UnreadWriters[], order: UnreadOrder): Subgraph {
  const transactions = subgraph.nodes.subarray(0, subgraph.transactions);
  const localNodes = new Map(Array.from(transactions, (transaction, local) => [transaction, local]));
  const edges: Edge[] = [];
  const addEdge = (from: number, to: number): void => {
    edges.push({ from: localNodes.get(from)!, to: localNodes.get(to)!, kind: edgeKinds.ww });
  };

  for (const { key, writers, updater } of unread) {
    const ordered = order.get(key) ?? [];
    for (let i = 1; i < ordered.length; i++) {
      addEdge(ordered[i - 1]!, ordered[i]!);
    }
    if (writers.includes(updater)) {
      for (const other of writers) {
        if (other !== updater) {
          addEdge(updater, other);
        }
      }
    }
  }
  return { ...subgraph, graph: withEdges(subgraph.graph, edges) };
}
