import { findComponents } from './components.ts';
import { buildGraph, type Graph, reverseGraph, targetOf } from './graph.ts';

/**
 * Returns each node's position in a topological order of the graph's strongly connected components. Nodes in the same component share a position, and
 * every edge between components leads to a higher position. Nodes with nearby numbers stay close together if the edges allow it.
 */
export function topologicalOrder(graph: Graph): Int32Array {
  return findComponents(reverseGraph(graph));
}

/**
 * For each i, determines whether there is a path from `sources[i]` to `targets[i]`. Gives up and returns null if `isOverBudget` returns true.
 *
 * Each pass handles 32 sources at once, by propagating a bit mask with one bit per source in topological order. A pass covers only the range from its
 * first source to its last target.
 */
export function checkReachability(
  graph: Graph,
  order: Int32Array,
  sources: ArrayLike<number>,
  targets: ArrayLike<number>,
  isOverBudget: (steps: number) => boolean,
): Uint8Array | null {
  const rankOf = (node: number): number => order[node] as number;
  const isReachable = new Uint8Array(sources.length);
  const pending: number[] = [];
  for (let pair = 0; pair < sources.length; pair++) {
    const [from, to] = [rankOf(sources[pair] as number), rankOf(targets[pair] as number)];
    if (from === to) isReachable[pair] = 1;
    else if (from < to) pending.push(pair);
  }
  if (pending.length === 0) return isReachable;
  pending.sort((a, b) => rankOf(sources[a] as number) - rankOf(sources[b] as number));
  const { starts, edges } = graph;
  const rankCount = order.reduce((max, rank) => Math.max(max, rank + 1), 0);
  const nodeIds = order.map((_, node) => node);
  const { starts: rankStarts, edges: nodes } = buildGraph(rankCount, order, nodeIds);
  const masks = new Int32Array(rankStarts.length);
  let steps = 0;
  for (let first = 0; first < pending.length; ) {
    const lowest = rankOf(sources[pending[first] as number] as number);
    let highest = lowest;
    let bits = 0;
    let last = first;
    for (let previous = -1; last < pending.length; last++) {
      const pair = pending[last] as number;
      const rank = rankOf(sources[pair] as number);
      if (rank !== previous) {
        if (bits === 32) break;
        masks[rank] = (masks[rank] as number) | (1 << bits++);
        previous = rank;
      }
      highest = Math.max(highest, rankOf(targets[pair] as number));
    }
    for (let rank = lowest; rank < highest; rank++) {
      const mask = masks[rank] as number;
      if (mask === 0) continue;
      for (let i = rankStarts[rank] as number; i < (rankStarts[rank + 1] as number); i++) {
        const node = nodes[i] as number;
        const end = starts[node + 1] as number;
        for (let edge = starts[node] as number; edge < end; edge++) {
          const target = rankOf(targetOf(edges[edge] as number));
          if (target <= highest) masks[target] = (masks[target] as number) | mask;
        }
        steps += end - (starts[node] as number);
      }
    }
    let bit = -1;
    for (let previous = -1; first < last; first++) {
      const pair = pending[first] as number;
      const rank = rankOf(sources[pair] as number);
      if (rank !== previous) bit++;
      previous = rank;
      if (((masks[rankOf(targets[pair] as number)] as number) & (1 << bit)) !== 0) isReachable[pair] = 1;
    }
    masks.fill(0, lowest, highest + 1);
    if (isOverBudget(steps)) return null;
  }
  return isReachable;
}
