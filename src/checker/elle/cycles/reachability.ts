// Answers many queries of the form "is there a path from this node to that one?" at once. The cycle
// search uses it to skip the edges that lie on no cycle.
//
// Each source gets one bit, and a single sweep over the ranks passes the bits along the edges. For
// example, with the edges A -> C, B -> C and B -> D, and the bits A = 01 and B = 10, the sweep
// leaves C = 11 and D = 10. So A reaches C, but not D.

import { groupInts, type IntGroups } from '../../../base/int-groups.ts';
import { findComponents } from './components.ts';
import { type Graph, reverseGraph, targetOf } from './graph.ts';

/**
 * Returns each node's position in a topological order of the graph's strongly connected components.
 * Nodes in the same component share a position, and every edge between components leads to a higher
 * position. Nodes with nearby numbers stay close together if the edges allow it.
 */
export function topologicalOrder(graph: Graph): Int32Array {
  // `findComponents` numbers the components in reverse topological order, so reverse the graph.
  return findComponents(reverseGraph(graph));
}

/** Query `i` asks for a path from node `sources[i]` to node `targets[i]`. */
interface PathQueries {
  readonly sources: Int32Array;
  readonly targets: Int32Array;
}

/** The number of bits in a mask. */
const sourcesPerSweep = 32;

/** The queries that one sweep answers. */
interface Batch {
  readonly queries: number[];
  /** The bit of each source, by its rank. */
  readonly sourceBits: Map<number, number>;
  /** The sweep covers only the ranks from the first source to the last target. */
  readonly minRank: number;
  maxRank: number;
}

/**
 * Returns 1 for each query whose path exists, and 0 for the others. Gives up and returns null once
 * `isOverBudget` is true for the number of edges traversed.
 */
export function checkReachability(
  graph: Graph,
  ranks: Int32Array,
  { sources, targets }: PathQueries,
  isOverBudget: (steps: number) => boolean,
): Uint8Array | null {
  const sourceRanks = sources.map((node) => ranks[node]!);
  const targetRanks = targets.map((node) => ranks[node]!);

  // Nodes of the same rank reach each other, and a lower rank cannot be reached.
  const isReachable = new Uint8Array(sources.length);
  const pending: number[] = [];
  for (let query = 0; query < sources.length; query++) {
    if (sourceRanks[query] === targetRanks[query]) {
      isReachable[query] = 1;
    } else if (sourceRanks[query]! < targetRanks[query]!) {
      pending.push(query);
    }
  }
  if (pending.length === 0) {
    return isReachable;
  }

  const sweeper = new Sweeper(graph, ranks);
  for (const batch of splitIntoBatches(pending, sourceRanks, targetRanks)) {
    const masks = sweeper.sweep(batch);
    for (const query of batch.queries) {
      const sourceBit = batch.sourceBits.get(sourceRanks[query]!)!;
      const targetMask = masks[targetRanks[query]!]!;
      isReachable[query] = (targetMask & sourceBit) === 0 ? 0 : 1;
    }
    if (isOverBudget(sweeper.steps)) {
      return null;
    }
  }
  return isReachable;
}

/** Puts queries with nearby sources into the same batch, which keeps the sweeps short. */
function splitIntoBatches(queries: readonly number[], sourceRanks: Int32Array, targetRanks: Int32Array): Batch[] {
  const batches: Batch[] = [];
  for (const query of queries.toSorted((a, b) => sourceRanks[a]! - sourceRanks[b]!)) {
    const rank = sourceRanks[query]!;
    let batch = batches.at(-1);
    if (batch === undefined || (batch.sourceBits.size === sourcesPerSweep && !batch.sourceBits.has(rank))) {
      batch = { queries: [], sourceBits: new Map(), minRank: rank, maxRank: rank };
      batches.push(batch);
    }

    batch.sourceBits.getOrInsert(rank, 1 << batch.sourceBits.size);
    batch.queries.push(query);
    batch.maxRank = Math.max(batch.maxRank, targetRanks[query]!);
  }
  return batches;
}

class Sweeper {
  /** The edges traversed in all sweeps. */
  steps = 0;
  readonly #graph: Graph;
  readonly #ranks: Int32Array;
  readonly #nodesByRank: IntGroups;
  readonly #masks: Int32Array;

  constructor(graph: Graph, ranks: Int32Array) {
    const rankCount = ranks.reduce((max, rank) => Math.max(max, rank + 1), 0);
    const nodes = ranks.map((_, node) => node);
    this.#graph = graph;
    this.#ranks = ranks;
    this.#nodesByRank = groupInts(rankCount, ranks, nodes);
    this.#masks = new Int32Array(rankCount);
  }

  /**
   * Returns, for each rank in the batch's range, the bits of the sources that reach it. Valid until
   * the next sweep.
   */
  sweep({ sourceBits, minRank, maxRank }: Batch): Int32Array {
    const masks = this.#masks.fill(0, minRank, maxRank + 1);
    for (const [rank, bit] of sourceBits) {
      masks[rank] = bit;
    }

    const { starts, members } = this.#nodesByRank;
    for (let rank = minRank; rank < maxRank; rank++) {
      const mask = masks[rank]!;
      if (mask === 0) {
        continue;
      }
      for (let i = starts[rank]!; i < starts[rank + 1]!; i++) {
        this.#passToSuccessors(members[i]!, mask);
      }
    }
    return masks;
  }

  #passToSuccessors(node: number, mask: number): void {
    const { starts, edges } = this.#graph;
    const start = starts[node]!;
    const end = starts[node + 1]!;
    for (let i = start; i < end; i++) {
      const targetRank = this.#ranks[targetOf(edges[i]!)]!;
      this.#masks[targetRank]! |= mask;
    }
    this.steps += end - start;
  }
}
