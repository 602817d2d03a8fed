/**
 * Each topology says whether two of `count` nodes are neighbours, given their indexes `low < high`.
 */
export const topologies: Readonly<Record<string, (low: number, high: number, count: number) => boolean>> = {
  grid: (low, high, count) => {
    const width = Math.ceil(Math.sqrt(count));
    return high - low === width || (high - low === 1 && high % width !== 0);
  },
  line: (low, high) => high - low === 1,
  tree: (low, high) => Math.floor((high - 1) / 2) === low,
  total: () => true,
};

/** The neighbours of each node, as the message `topology` has them. */
export function neighbours(topology: string, nodes: readonly string[]): Record<string, string[]> {
  const isLinked = (a: number, b: number) =>
    a !== b && topologies[topology]?.(Math.min(a, b), Math.max(a, b), nodes.length);
  return Object.fromEntries(nodes.map((node, a) => [node, nodes.filter((_, b) => isLinked(a, b))]));
}
