// Chooses the order of events from which `OrderSearch` starts. Any topological order would be
// correct, but the closer it is to what the database did, the less the search has to repair.
//
// The *events* are the nodes of a graph whose edges mean "comes before". Transaction `t` reads at
// node `t`, and writes at node `t + writeOffset`. The edges that leave node `n` are stored in
// `edges`, from index `starts[n]` up to `starts[n + 1]`.

import { type Graph, targetOf } from '../cycles/graph.ts';
import type { EventGraph } from './events.ts';

/**
 * The preferred position of a node that may come as late as its successors allow: the largest
 * 32-bit integer.
 */
export const noPreference = 0x7fff_ffff;

/**
 * Returns an initial guess at the event order: writes follow the order in which their transactions
 * ended (`ends`), as far as the edges allow. Returns null if the edges form a cycle.
 */
export function initialOrder({ graph, transactions, writeOffset }: EventGraph, ends: Int32Array): Int32Array | null {
  const positions = new Int32Array(graph.starts.length - 1).fill(noPreference);
  positions.set(ends.subarray(0, transactions), writeOffset);
  return closestOrder(graph, positions);
}

/**
 * Returns a topological order that follows the preferred positions in `positions` as closely as
 * possible. A node moves earlier than its preferred position if it must precede a node that prefers
 * an earlier one. Returns null if the edges form a cycle.
 */
export function closestOrder(graph: Graph, positions: Int32Array): Int32Array | null {
  const sorted = topologicalSort(graph);
  if (sorted === null) {
    return null;
  }
  const priorities = earliestOfSuccessors(graph, sorted, positions);

  // Sort by the adjusted preferred position, and break ties by topological rank. No node's adjusted
  // position is later than that of its successors, so the result is still a topological order.
  // Both go into one number, because a typed array sorts much faster without a comparator.
  const count = sorted.length;
  const keys = Float64Array.from(sorted, (node, rank) => priorities[node]! * count + rank).sort();
  return Int32Array.from(keys, (key) => sorted[key % count]!);
}

/** Returns a topological order of all nodes (Kahn 1962), or null if there is a cycle. */
export function topologicalSort({ starts, edges }: Graph): Int32Array | null {
  const count = starts.length - 1;
  const inDegree = new Int32Array(count);
  for (const edge of edges) {
    inDegree[targetOf(edge)]! += 1;
  }

  // `sorted` is also the queue: a node joins it once all its predecessors have been processed.
  const sorted = new Int32Array(count);
  let length = 0;
  for (let node = 0; node < count; node++) {
    if (inDegree[node] === 0) {
      sorted[length++] = node;
    }
  }

  for (let next = 0; next < length; next++) {
    const node = sorted[next]!;
    for (let i = starts[node]!; i < starts[node + 1]!; i++) {
      const target = targetOf(edges[i]!);
      const remaining = inDegree[target]! - 1;
      inDegree[target] = remaining;
      if (remaining === 0) {
        sorted[length++] = target;
      }
    }
  }
  return length === count ? sorted : null;
}

/**
 * For each node, returns the minimum of `positions` over the node and all nodes that must follow
 * it. Overwrites `positions`.
 */
function earliestOfSuccessors({ starts, edges }: Graph, sorted: Int32Array, positions: Int32Array): Int32Array {
  for (let i = sorted.length - 1; i >= 0; i--) {
    const node = sorted[i]!;
    let earliest = positions[node]!;
    for (let edge = starts[node]!; edge < starts[node + 1]!; edge++) {
      const successor = targetOf(edges[edge]!);
      earliest = Math.min(earliest, positions[successor]!);
    }
    positions[node] = earliest;
  }
  return positions;
}
