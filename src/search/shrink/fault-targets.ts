// Renames and removes the nodes in a fault's target: the JSON in which a nemesis records what the
// fault does. For example, `{ nodes: ['n1'] }` or `{ shape: 'halves', groups: [['n1'], ['n2']] }`.
//
// - A partition has a `shape` and `groups` of nodes.
// - A membership fault has `stages`, each with its voters and learners.
// - Most other faults have `nodes`.
//
// Users' own nemeses may record anything, so a field counts only if it is an array.

import { nonVoters } from '../../nemesis/faults/membership-shapes.ts';
import { cutLinks, type PartitionShape } from '../../nemesis/faults/partition-shapes.ts';
import type { FaultTarget } from '../../nemesis/nemesis.ts';
import type { PlannedFault } from '../../nemesis/plan.ts';

/** Maps each node to its new name, or to null if it is removed. */
export type NodeRenaming = ReadonlyMap<string, string | null>;

export function renameFaultNodes(fault: PlannedFault, renaming: NodeRenaming): PlannedFault {
  return { ...fault, target: renameNodes(fault.target, renaming) as FaultTarget };
}

/** Renames the nodes in a JSON value, in keys too. Removed nodes drop out of arrays and keys. */
function renameNodes(value: unknown, renaming: NodeRenaming): unknown {
  const nameOf = (text: string): string | null => {
    const renamed = renaming.get(text);
    return renamed === undefined ? text : renamed;
  };
  if (typeof value === 'string') {
    return nameOf(value);
  }
  if (Array.isArray(value)) {
    return value.map((item) => renameNodes(item, renaming)).filter((item) => item !== null);
  }
  if (typeof value !== 'object' || value === null) {
    return value;
  }
  const fields = Object.entries(value).map(([name, field]) => [nameOf(name), renameNodes(field, renaming)] as const);
  return Object.fromEntries(fields.filter(([name]) => name !== null));
}

/**
 * Whether a fault still does anything after nodes have been removed from the run. It must still cut
 * a link, change the membership or hit a node.
 */
export function hasEffect({ nodes, shape, groups, stages }: FaultTarget, remainingNodes: readonly string[]): boolean {
  if (Array.isArray(groups)) {
    return cutLinks(shape as PartitionShape, groups).length > 0;
  }
  if (Array.isArray(stages)) {
    // Every stage needs a voter. If all nodes vote in all stages, the membership never changes.
    return stages.every(({ voters }) => voters.length > 0) && nonVoters(remainingNodes, stages).length > 0;
  }
  // A target of unknown form is assumed to have an effect.
  return !Array.isArray(nodes) || nodes.length > 0;
}

/** Variants of a target, each with one node removed. Empty if it does not list its nodes. */
export function smallerTargets(target: FaultTarget): readonly FaultTarget[] {
  const { nodes, groups, shape } = target;
  if (Array.isArray(nodes) && nodes.length > 1) {
    return nodes.map((_, index) => removeTargetNode(target, nodes.length, index));
  }
  if (!Array.isArray(groups) || shape === 'ring') {
    return [];
  }

  return groups.flatMap((group: unknown, groupIndex) => {
    // A node that is removed from its group reaches all nodes. In a bridge partition, the nodes of
    // the second group already do, so removing one of them changes nothing.
    const isBridge = shape === 'bridge' && groupIndex === 1;
    if (!Array.isArray(group) || group.length < 2 || isBridge) {
      return [];
    }
    const smallerGroups = group.map((_, index) => group.toSpliced(index, 1));
    return smallerGroups.map((smaller) => ({ ...target, groups: groups.with(groupIndex, smaller) }));
  });
}

/**
 * Removes a node from a target, along with the node's entries in any parallel arrays, such as the
 * per-node clock changes.
 */
function removeTargetNode(target: FaultTarget, nodeCount: number, index: number): FaultTarget {
  const fields = Object.entries(target).map(([name, field]) => {
    const isPerNode = Array.isArray(field) && field.length === nodeCount;
    return [name, isPerNode ? field.toSpliced(index, 1) : field] as const;
  });
  return Object.fromEntries(fields) as FaultTarget;
}
