import { type Graph, targetOf } from '../cycles/graph.ts';
import type { Events } from './events.ts';

/**
 * Returns an initial guess at the event order: writes follow the order in which their transactions ended (`ends`), as far as the edges allow. Returns
 * null if the edges form a cycle.
 */
export function firstOrder({ graph, transactions, toWrite }: Events, ends: Int32Array): Int32Array | null {
  const places = new Int32Array(graph.begins.length - 1).fill(0x7fff_ffff);
  places.set(ends.subarray(0, transactions), toWrite);
  return orderLike(graph, places);
}

/**
 * Returns a topological order that follows the preferred positions in `places` as closely as possible. A node moves earlier than its preferred
 * position if it must precede a node that prefers an earlier one. Returns null if the edges form a cycle.
 */
export function orderLike(graph: Graph, places: Int32Array): Int32Array | null {
  const sorted = sortedByEdges(graph);
  if (sorted === null) return null;
  const moments = earliestOfSuccessors(graph, sorted, places);
  // Sort by the adjusted preferred position, and break ties by topological rank. No node's adjusted position is later than that of its successors, so
  // the result is still a topological order.
  const count = sorted.length;
  const keys = Float64Array.from(sorted, (node, rank) => (moments[node] as number) * count + rank).sort();
  return Int32Array.from(keys, (key) => sorted[key % count] as number);
}

/** A topological order of all nodes; null if there is a cycle. */
export function sortedByEdges({ begins, edges }: Graph): Int32Array | null {
  const count = begins.length - 1;
  const waitsFor = new Int32Array(count);
  for (const edge of edges) waitsFor[targetOf(edge)] = (waitsFor[targetOf(edge)] as number) + 1;
  const sorted = new Int32Array(count);
  let length = 0;
  for (let node = 0; node < count; node++) if (waitsFor[node] === 0) sorted[length++] = node;
  for (let next = 0; next < length; next++) {
    const node = sorted[next] as number;
    for (let at = begins[node] as number; at < (begins[node + 1] as number); at++) {
      const target = targetOf(edges[at] as number);
      const left = (waitsFor[target] as number) - 1;
      waitsFor[target] = left;
      if (left === 0) sorted[length++] = target;
    }
  }
  return length === count ? sorted : null;
}

/** For each node, returns the minimum of `places` over the node and all nodes that must follow it. Overwrites `places`. */
function earliestOfSuccessors({ begins, edges }: Graph, sorted: Int32Array, places: Int32Array): Int32Array {
  for (let at = sorted.length - 1; at >= 0; at--) {
    const node = sorted[at] as number;
    let earliest = places[node] as number;
    for (let edge = begins[node] as number; edge < (begins[node + 1] as number); edge++) {
      earliest = Math.min(earliest, places[targetOf(edges[edge] as number)] as number);
    }
    places[node] = earliest;
  }
  return places;
}
