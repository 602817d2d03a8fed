import { formatList } from '../../base/format.ts';
import type { Link } from '../../cluster/cluster.ts';

/**
 * The network partition shapes, using Jepsen's names where they exist. A partition consists of a
 * shape and groups of nodes.
 *
 * - `halves`, `isolate-one`, `isolate-leader`: the groups cannot communicate in either direction.
 * - `one-way`: the first group cannot send to the second, but the second can send to the first.
 * - `bridge`: all groups can reach the second, usually a single node, but not each other.
 * - `hosts`: nodes on different machines cannot communicate with each other.
 * - `ring`: each node reaches only its nearest neighbors in a ring, just enough to form a majority.
 *   Every node sees a different majority.
 */
export const shapes = ['halves', 'isolate-one', 'isolate-leader', 'one-way', 'bridge', 'ring', 'hosts'] as const;
export type PartitionShape = (typeof shapes)[number];

export function feasibleShapes(nodeCount: number, hostCount: number): readonly PartitionShape[] {
  return shapes.filter((shape) => minNodes(shape) <= nodeCount && (shape !== 'hosts' || hostCount > 1));
}

const largerShapes: Partial<Record<PartitionShape, number>> = { bridge: 3, ring: 4 };

export function minNodes(shape: PartitionShape): number {
  return largerShapes[shape] ?? 2;
}

export type Groups = readonly (readonly string[])[];

/** Returns the nodes in `group`, and the others. */
export function split(nodes: readonly string[], group: readonly string[]): Groups {
  return [nodes.filter((node) => group.includes(node)), nodes.filter((node) => !group.includes(node))];
}

/** The target of a partition that cuts these nodes off from all others. */
export function isolationOf(nodes: readonly string[], all: readonly string[]) {
  return { shape: nodes.length === 1 ? 'isolate-one' : 'halves', groups: split(all, nodes) };
}

export function cutLinks(shape: PartitionShape, groups: Groups): Link[] {
  switch (shape) {
    case 'one-way':
      return links(groups[0] ?? [], groups[1] ?? []);
    case 'bridge':
      return cutLinks('halves', groups.toSpliced(1, 1));
    case 'ring':
      return ringLinks(groups[0] ?? []);
    default:
      return groups.flatMap((group) => groups.filter((other) => other !== group).flatMap((to) => links(group, to)));
  }
}

/** Returns a short description for tables and labels, and a sentence that says the same. */
export function describePartition(shape: PartitionShape, groups: Groups): [description: string, title: string] {
  const labels = groups.map((group) => group.join(' '));
  const lists = groups.map((group) => formatList(group));
  switch (shape) {
    case 'one-way':
      return [`${labels[0]} cannot send to ${labels[1]}`, `drop packets one way, from ${lists[0]} to ${lists[1]}`];
    case 'bridge': {
      const [sides, title] = describePartition('halves', groups.toSpliced(1, 1));
      return [`${sides}, bridged by ${labels[1]}`, `${title}; all still reach ${lists[1]}`];
    }
    case 'ring':
      return [`ring ${labels[0]}`, `let each node reach only its neighbors in the ring ${groups.flat().join(', ')}`];
    default:
      return [labels.join(' | '), describeCut(groups)];
  }
}

function describeCut(groups: Groups): string {
  if (groups.length <= 2) {
    return `cut off ${groups.map((group) => formatList(group)).join(' from ')}`;
  }
  const labels = groups.map((group) => (group.length === 1 ? group[0]! : `(${group.join(' ')})`));
  return `cut off ${formatList(labels)} from each other`;
}

/**
 * The effect of a partition, as seen from the best-connected node (the one with the fewest cut
 * links): which nodes are cut off from it, and whether the rest can still reach each other.
 */
export interface Connectivity {
  /**
   * The nodes whose link to the best-connected node is cut in at least one direction. They count as
   * cut off, and cannot be expected to have a leader.
   */
  readonly isolated: readonly string[];
  /**
   * The best-connected node, if some of the nodes that it reaches cannot reach each other, as in a
   * `bridge` partition. Null if they all can.
   */
  readonly hub: string | null;
}

export function connectivity(nodes: readonly string[], cut: readonly Link[]): Connectivity {
  const cutPairs = new Set(cut.flatMap(({ from, to }) => [`${from} ${to}`, `${to} ${from}`]));
  const unreachableFrom = (hub: string): string[] => nodes.filter((node) => cutPairs.has(`${hub} ${node}`));
  const hub = nodes.reduce((best, other) =>
    unreachableFrom(other).length < unreachableFrom(best).length ? other : best,
  );
  const isolated = unreachableFrom(hub);
  const connected = nodes.filter((node) => !isolated.includes(node));
  const isFullyConnected = connected.every((node) => unreachableFrom(node).every((other) => isolated.includes(other)));
  return { isolated, hub: isFullyConnected ? null : hub };
}

function links(group: readonly string[], others: readonly string[]): Link[] {
  return group.flatMap((from) => others.map((to) => ({ from, to })));
}

/**
 * Returns the links that a `ring` partition cuts, which are those between distant nodes. Each node
 * keeps just enough neighbors to form a majority.
 */
function ringLinks(ring: readonly string[]): Link[] {
  // A majority needs floor(n / 2) other nodes. `reach` is how many that takes on each side.
  const reach = Math.ceil(Math.floor(ring.length / 2) / 2);
  return ring.flatMap((from, fromIndex) =>
    ring.flatMap((to, toIndex) => {
      const distance = Math.abs(fromIndex - toIndex);
      return Math.min(distance, ring.length - distance) > reach ? [{ from, to }] : [];
    }),
  );
}
