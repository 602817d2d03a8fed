import type { Link } from '../../cluster/cluster.ts';

/**
 * The network partition shapes, using Jepsen's names where they exist. A partition consists of a shape and groups of nodes.
 *
 * - `halves`, `isolate-one`, `isolate-leader`: the groups cannot communicate in either direction.
 * - `one-way`: the first group cannot send to the second, but the second can send to the first.
 * - `bridge`: the first and last groups cannot communicate, but both can reach the single node between them.
 * - `hosts`: the machines cannot communicate with each other.
 * - `ring`: each node reaches only its nearest neighbors in a ring, just enough to form a majority. Every node sees a different majority.
 */
export const shapes = ['halves', 'isolate-one', 'isolate-leader', 'one-way', 'bridge', 'ring', 'hosts'] as const;
export type PartitionShape = (typeof shapes)[number];

export function feasibleShapes(
  nodeCount: number,
  hostCount: number,
  asked: readonly PartitionShape[] = shapes,
): readonly PartitionShape[] {
  return asked.filter((shape) => fewestNodes[shape] <= nodeCount && (shape !== 'hosts' || hostCount > 1));
}

export const fewestNodes: Readonly<Record<PartitionShape, number>> = {
  halves: 2,
  'isolate-one': 2,
  'isolate-leader': 2,
  'one-way': 2,
  bridge: 3,
  ring: 4,
  hosts: 2,
};

type Groups = readonly (readonly string[])[];

export function cutLinks(shape: PartitionShape, groups: Groups): Link[] {
  switch (shape) {
    case 'halves':
    case 'isolate-one':
    case 'isolate-leader':
    case 'hosts':
      return groups.flatMap((group) => groups.filter((other) => other !== group).flatMap((to) => links(group, to)));
    case 'one-way':
      return links(groups[0] ?? [], groups[1] ?? []);
    case 'bridge':
      return [...links(groups[0] ?? [], groups[2] ?? []), ...links(groups[2] ?? [], groups[0] ?? [])];
    case 'ring':
      return ringLinks(groups[0] ?? []);
  }
}

export function describe(shape: PartitionShape, groups: Groups): string {
  const words = groups.map((group) => group.join(' '));
  switch (shape) {
    case 'halves':
    case 'isolate-one':
    case 'isolate-leader':
    case 'hosts':
      return words.join(' | ');
    case 'one-way':
      return `${words[0]} ↛ ${words[1]}`;
    case 'bridge':
      return `${words[0]} | ${words[2]}, bridged by ${words[1]}`;
    case 'ring':
      return `ring ${words[0]}`;
  }
}

/**
 * The effect of a partition, as seen from the best-connected node (the one with the fewest cut links): which nodes are cut off from it, and whether
 * the rest can still reach each other.
 */
export interface Cutting {
  /**
   * The nodes whose link to the best-connected node is cut in at least one direction. They count as cut off, and cannot be expected to have a leader.
   */
  readonly off: readonly string[];
  /** The best-connected node, if some of the nodes that it reaches cannot reach each other, as in a `bridge` partition. Null if they all can. */
  readonly hub: string | null;
}

export function cutting(nodes: readonly string[], cut: readonly Link[]): Cutting {
  const parted = new Set(cut.flatMap(({ from, to }) => [`${from} ${to}`, `${to} ${from}`]));
  const beyond = (hub: string): string[] => nodes.filter((node) => parted.has(`${hub} ${node}`));
  const hub = nodes.reduce((best, other) => (beyond(other).length < beyond(best).length ? other : best));
  const off = beyond(hub);
  const left = nodes.filter((node) => !off.includes(node));
  const isWhole = left.every((node) => beyond(node).every((other) => off.includes(other)));
  return { off, hub: isWhole ? null : hub };
}

function links(group: readonly string[], others: readonly string[]): Link[] {
  return group.flatMap((from) => others.map((to) => ({ from, to })));
}

/**
 * Returns the links that a `ring` partition cuts, which are those between distant nodes. Each node keeps just enough neighbors to form a majority.
 */
function ringLinks(ring: readonly string[]): Link[] {
  const reach = Math.ceil(Math.floor(ring.length / 2) / 2);
  return ring.flatMap((from, at) =>
    ring.flatMap((to, other) => {
      const steps = Math.abs(at - other);
      return Math.min(steps, ring.length - steps) > reach ? [{ from, to }] : [];
    }),
  );
}
