import { groupInts } from '../../../base/int-groups.ts';
import { none } from '../versions.ts';
import { type Graph, targetOf } from './graph.ts';

/**
 * Labels each node with its strongly connected component: a largest set of nodes that all reach
 * each other. Every cycle lies within one component. An edge between two components always goes
 * from the higher label to the lower one.
 *
 * This is Tarjan's depth-first search (1972), with an explicit path because large components would
 * overflow the call stack.
 */
export function findComponents({ starts, edges }: Graph): Int32Array {
  const count = starts.length - 1;
  const components = new Int32Array(count).fill(none);
  let componentCount = 0;

  // Nodes are numbered from 1 as they are visited. A node's low link is the lowest number of an
  // unlabelled node that it is known to reach.
  const visitNumbers = new Int32Array(count);
  const lowLinks = new Int32Array(count);
  let visitCount = 0;

  // The stack of nodes that are visited but have no label yet.
  const unlabelled = new Int32Array(count);
  let unlabelledCount = 0;

  // The path from the root to the current node, and the next edge to follow from each node.
  const path = new Int32Array(count);
  const nextEdges = starts.slice();
  let depth = 0;

  const enter = (node: number): void => {
    visitCount++;
    visitNumbers[node] = visitCount;
    lowLinks[node] = visitCount;
    unlabelled[unlabelledCount++] = node;
    path[depth++] = node;
  };

  const leave = (node: number): void => {
    // If a node reaches no unlabelled node that was visited before it, it is the root of its
    // component. The component's other nodes are above it on the stack.
    if (lowLinks[node] === visitNumbers[node]) {
      while (components[node] === none) {
        const member = unlabelled[--unlabelledCount]!;
        components[member] = componentCount;
      }
      componentCount++;
    }
    depth--;
    if (depth > 0) {
      const parent = path[depth - 1]!;
      lowLinks[parent] = Math.min(lowLinks[parent]!, lowLinks[node]!);
    }
  };

  for (let root = 0; root < count; root++) {
    if (visitNumbers[root] === 0) {
      enter(root);
    }
    while (depth > 0) {
      const node = path[depth - 1]!;
      const edge = nextEdges[node]!;
      if (edge === starts[node + 1]) {
        leave(node);
        continue;
      }

      nextEdges[node] = edge + 1;
      const target = targetOf(edges[edge]!);
      if (visitNumbers[target] === 0) {
        enter(target);
      } else if (components[target] === none) {
        lowLinks[node] = Math.min(lowLinks[node]!, visitNumbers[target]!);
      }
    }
  }
  return components;
}

/** Returns the sorted nodes of each component that contains at least two transactions. */
export function nodesOfComponents(components: Int32Array, transactions: number): Int32Array[] {
  const nodeIds = components.map((_, node) => node);
  const { starts, members } = groupInts(components.length, components, nodeIds);

  const result: Int32Array[] = [];
  for (let component = 0; component < components.length; component++) {
    const nodes = members.subarray(starts[component], starts[component + 1]);
    // The nodes below `transactions` are transactions, and the rest are helpers that bundle edges.
    // So a sorted component has at least two transactions if its second node is a transaction.
    if (nodes.length >= 2 && nodes[1]! < transactions) {
      result.push(nodes);
    }
  }
  return result.sort((a, b) => a[0]! - b[0]!);
}
