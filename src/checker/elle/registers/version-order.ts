// Works out which versions (written values) of a register are known to follow which others. This
// partial order distinguishes a lost write from an overwritten one. For example, if a transaction
// read x = 1 and wrote x = 2, then 2 follows 1, and a final read of 1 shows that 2 is lost.

import { findComponents } from '../cycles/components.ts';
import { buildGraph, type Edge, edgeKinds, packEdge, shortestPath } from '../cycles/graph.ts';
import { outcomes, type Transactions } from '../transactions.ts';
import { none } from '../versions.ts';

/** An edge from one version of a key to a later version. `none` represents the initial state. */
export interface VersionEdge {
  readonly from: number;
  readonly to: number;
  /** The identifiers that the database assigned to the two versions. */
  readonly revisions?: readonly [string, string];
}

/**
 * Returns each key's known version order as a list of edges. Edges come from versions reported by
 * the database, and from transactions that read one version and then wrote the next. The second
 * kind is omitted for a key if it would create a cycle.
 */
export function knownVersionOrder(
  transactions: Transactions,
  reported: ReadonlyMap<number, readonly VersionEdge[]>,
): ReadonlyMap<number, readonly VersionEdge[]> {
  const edges = new Map(reported);
  for (const [key, replaced] of updateEdges(transactions)) {
    const all = [...(reported.get(key) ?? []), ...replaced];
    const isAcyclic = all.length === 1 ? all[0]!.from !== all[0]!.to : findVersionCycles(all, none).length === 0;
    if (isAcyclic) {
      edges.set(key, all);
    }
  }
  return edges;
}

/**
 * Returns each key's update edges. Every transaction that read a key before writing it contributes
 * an edge from the version it read to the version it wrote.
 */
function updateEdges({ outcomes: results, starts, writes, keys, operands }: Transactions): Map<number, VersionEdge[]> {
  const edges = new Map<number, VersionEdge[]>();
  for (let transaction = 0; transaction < results.length; transaction++) {
    if (results[transaction] === outcomes.fail) {
      continue;
    }

    // For each key, the version that the transaction read in its first access to the key. The entry
    // is `none` if that access was a write, or read the initial value, which needs no edge.
    const firstRead = new Map<number, number>();
    const lastWritten = new Map<number, number>();
    for (let mop = starts[transaction]!; mop < starts[transaction + 1]!; mop++) {
      const key = keys[mop]!;
      const version = operands[mop]!;
      firstRead.getOrInsert(key, writes[mop] === 1 ? none : version);
      if (writes[mop] === 1) {
        lastWritten.set(key, version);
      }
    }

    for (const [key, to] of lastWritten) {
      const from = firstRead.get(key)!;
      if (from !== none) {
        edges.getOrInsert(key, []).push({ from, to });
      }
    }
  }
  return edges;
}

/**
 * Returns a predicate that tests whether a version follows every version in `versions`, according
 * to `edges`. Every version follows `initial`.
 */
export function followsAll<Version>(
  versions: ReadonlySet<Version>,
  initial: Version,
  edges: readonly { readonly from: Version; readonly to: Version }[],
): (version: Version) => boolean {
  const next = new Map<Version, Version[]>();
  for (const { from, to } of edges) {
    next.getOrInsert(from, []).push(to);
  }

  const descendants = [...versions]
    .filter((version) => version !== initial)
    .map((version) => {
      const reached = new Set([version]);
      // Iterating over a Set also visits the items that are added meanwhile.
      for (const current of reached) {
        for (const other of next.get(current) ?? []) {
          reached.add(other);
        }
      }
      reached.delete(version);
      return reached;
    });
  return (version) => descendants.every((later) => later.has(version));
}

/**
 * Returns the cycles formed by the edges, one per strongly connected group of versions. An edge
 * into the initial version counts as a cycle by itself.
 */
export function findVersionCycles<Step extends { readonly from: unknown; readonly to: unknown }>(
  edges: readonly Step[],
  initial: Step['from'],
): (readonly Step[])[] {
  const backEdge = edges.find(({ to }) => to === initial);
  if (backEdge !== undefined) {
    return [[backEdge]];
  }

  // Number the versions, to use them as the nodes of a graph.
  const numbers = new Map<unknown, number>();
  const numberOf = (version: unknown): number => numbers.getOrInsertComputed(version, () => numbers.size);
  const sources = Int32Array.from(edges, ({ from }) => numberOf(from));
  const targets = Int32Array.from(edges, ({ to }) => packEdge(numberOf(to), edgeKinds.ww));
  const graph = buildGraph(numbers.size, sources, targets);

  // Every edge within a strongly connected component lies on a cycle. Pick the first edge of each
  // component.
  const components = findComponents(graph);
  const firstEdges = new Map<number | undefined, Step>();
  for (const edge of edges) {
    const component = components[numberOf(edge.from)];
    if (component === components[numberOf(edge.to)]) {
      firstEdges.getOrInsertComputed(component, () => edge);
    }
  }

  // Complete each picked edge to a cycle with the shortest path back to its source.
  const stepOf = (edge: Edge): Step =>
    edges.find(({ from, to }) => numberOf(from) === edge.from && numberOf(to) === edge.to)!;
  return Array.from(firstEdges.values(), (first) => {
    const rest = shortestPath(graph, numberOf(first.to), numberOf(first.from)) ?? [];
    return [first, ...rest.map(stepOf)];
  });
}
