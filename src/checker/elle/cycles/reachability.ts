import { findComponents } from './components.ts';
import { buildGraph, type Graph, reverseGraph, targetOf } from './graph.ts';

/**
 * Returns each node's position in a topological order of the graph's strongly connected components.
 * Nodes in the same component share a position, and every edge between components leads to a higher
 * position. Nodes with nearby numbers stay close together if the edges allow it.
 */
export function topologicalOrder(graph: Graph): Int32Array {
  return findComponents(reverseGraph(graph));
}

/**
 * For each i, determines whether there is a path from `sources[i]` to `targets[i]`. Gives up and
 * returns null if `isOverBudget` returns true.
 *
 * Each pass handles 32 sources at once, by propagating a bit mask with one bit per source in
 * topological order. A pass covers only the range from its first source to its last target.
 */
export function checkReachability(
  graph: Graph,
  order: Int32Array,
  sources: ArrayLike<number>,
  targets: ArrayLike<number>,
  isOverBudget: (steps: number) => boolean,
): Uint8Array | null {
  const rankOf = (node: number): number => order[node]!;
  const isReachable = new Uint8Array(sources.length);
  const pending: number[] = [];
  for (let pair = 0; pair < sources.length; pair++) {
    const from = rankOf(sources[pair]!);
    const to = rankOf(targets[pair]!);
    if (from === to) {
      isReachable[pair] = 1;
    } else if (from < to) {
      pending.push(pair);
    }
  }
  if (pending.length === 0) {
    return isReachable;
  }
  pending.sort((a, b) => rankOf(sources[a]!) - rankOf(sources[b]!));
  const { starts, edges } = graph;
  const rankCount = order.reduce((max, rank) => Math.max(max, rank + 1), 0);
  const nodeIds = order.map((_, node) => node);
  const { starts: rankStarts, edges: nodes } = buildGraph(rankCount, order, nodeIds);
  const masks = new Int32Array(rankStarts.length);
  let steps = 0;
  for (let first = 0; first < pending.length; ) {
    const lowest = rankOf(sources[pending[first]!]!);
    let highest = lowest;
    let bits = 0;
    let last = first;
    for (let previous = -1; last < pending.length; last++) {
      const pair = pending[last]!;
      const rank = rankOf(sources[pair]!);
      if (rank !== previous) {
        if (bits === 32) {
          break;
        }
        masks[rank] = masks[rank]! | (1 << bits++);
        previous = rank;
      }
      highest = Math.max(highest, rankOf(targets[pair]!));
    }
    for (let rank = lowest; rank < highest; rank++) {
      const mask = masks[rank]!;
      if (mask === 0) {
        continue;
      }
      for (let i = rankStarts[rank]!; i < rankStarts[rank + 1]!; i++) {
        const node = nodes[i]!;
        const end = starts[node + 1]!;
        for (let edge = starts[node]!; edge < end; edge++) {
          const target = rankOf(targetOf(edges[edge]!));
          if (target <= highest) {
            masks[target] = masks[target]! | mask;
          }
        }
        steps += end - starts[node]!;
      }
    }
    let bit = -1;
    for (let previous = -1; first < last; first++) {
      const pair = pending[first]!;
      const rank = rankOf(sources[pair]!);
      if (rank !== previous) {
        bit++;
      }
      previous = rank;
      if ((masks[rankOf(targets[pair]!)]! & (1 << bit)) !== 0) {
        isReachable[pair] = 1;
      }
    }
    masks.fill(0, lowest, highest + 1);
    if (isOverBudget(steps)) {
      return null;
    }
  }
  return isReachable;
}
