import { componentsOf } from './components.ts';
import { type Graph, graphOf, reversed, targetOf } from './graph.ts';

/**
 * Returns each node's position in a topological order of the graph's strongly connected components. Nodes in the same component share a position, and
 * every edge between components leads to a higher position. Nodes with nearby numbers stay close together if the edges allow it.
 */
export function topologicalOrder(graph: Graph): Int32Array {
  return componentsOf(reversed(graph));
}

/**
 * For each i, determines whether there is a path from `froms[i]` to `tos[i]`. Gives up and returns null if `isTooLong` returns true.
 *
 * Each pass handles 32 sources at once, by propagating a bit mask with one bit per source in topological order. A pass covers only the range from its
 * first source to its last target.
 */
export function pathsBetween(
  graph: Graph,
  order: Int32Array,
  froms: ArrayLike<number>,
  tos: ArrayLike<number>,
  isTooLong: (steps: number) => boolean,
): Uint8Array | null {
  const placeOf = (node: number): number => order[node] as number;
  const found = new Uint8Array(froms.length);
  const open: number[] = [];
  for (let pair = 0; pair < froms.length; pair++) {
    const [from, to] = [placeOf(froms[pair] as number), placeOf(tos[pair] as number)];
    if (from === to) found[pair] = 1;
    else if (from < to) open.push(pair);
  }
  if (open.length === 0) return found;
  open.sort((a, b) => placeOf(froms[a] as number) - placeOf(froms[b] as number));
  const { begins, edges } = graph;
  const places = order.reduce((most, place) => Math.max(most, place + 1), 0);
  const byPlace = order.map((_, node) => node);
  const { begins: starts, edges: nodes } = graphOf(places, order, byPlace);
  const masks = new Int32Array(starts.length);
  let steps = 0;
  for (let first = 0; first < open.length; ) {
    const lowest = placeOf(froms[open[first] as number] as number);
    let highest = lowest;
    let bits = 0;
    let last = first;
    for (let previous = -1; last < open.length; last++) {
      const pair = open[last] as number;
      const place = placeOf(froms[pair] as number);
      if (place !== previous) {
        if (bits === 32) break;
        masks[place] = (masks[place] as number) | (1 << bits++);
        previous = place;
      }
      highest = Math.max(highest, placeOf(tos[pair] as number));
    }
    for (let place = lowest; place < highest; place++) {
      const mask = masks[place] as number;
      if (mask === 0) continue;
      for (let at = starts[place] as number; at < (starts[place + 1] as number); at++) {
        const node = nodes[at] as number;
        const end = begins[node + 1] as number;
        for (let edge = begins[node] as number; edge < end; edge++) {
          const target = placeOf(targetOf(edges[edge] as number));
          if (target <= highest) masks[target] = (masks[target] as number) | mask;
        }
        steps += end - (begins[node] as number);
      }
    }
    let bit = -1;
    for (let previous = -1; first < last; first++) {
      const pair = open[first] as number;
      const place = placeOf(froms[pair] as number);
      if (place !== previous) bit++;
      previous = place;
      if (((masks[placeOf(tos[pair] as number)] as number) & (1 << bit)) !== 0) found[pair] = 1;
    }
    masks.fill(0, lowest, highest + 1);
    if (isTooLong(steps)) return null;
  }
  return found;
}
