import { buildGraph, type Graph, targetOf } from './graph.ts';

/**
 * Labels each node with its strongly connected component (Tarjan 1972). The implementation is
 * iterative because large components would overflow the call stack.
 */
export function findComponents({ starts, edges }: Graph): Int32Array {
  const count = starts.length - 1;
  const components = new Int32Array(count).fill(-1);
  const indices = new Int32Array(count);
  const lowLinks = new Int32Array(count);
  const next = starts.slice();
  const stack = new Int32Array(count);
  const path = new Int32Array(count);
  let order = 0;
  let stackSize = 0;
  let depth = 0;
  let component = 0;
  const visit = (node: number): void => {
    order++;
    indices[node] = order;
    lowLinks[node] = order;
    stack[stackSize++] = node;
    path[depth++] = node;
  };
  for (let root = 0; root < count; root++) {
    if (indices[root] !== 0) {
      continue;
    }
    visit(root);
    while (depth > 0) {
      const node = path[depth - 1]!;
      const i = next[node]!;
      if (i < starts[node + 1]!) {
        next[node] = i + 1;
        const target = targetOf(edges[i]!);
        if (indices[target] === 0) {
          visit(target);
        } else if (components[target] === -1) {
          lowLinks[node] = Math.min(lowLinks[node]!, indices[target]!);
        }
        continue;
      }
      depth--;
      if (lowLinks[node] === indices[node]) {
        let member: number;
        do {
          member = stack[--stackSize]!;
          components[member] = component;
        } while (member !== node);
        component++;
      }
      const parent = depth > 0 ? path[depth - 1]! : -1;
      if (parent >= 0) {
        lowLinks[parent] = Math.min(lowLinks[parent]!, lowLinks[node]!);
      }
    }
  }
  return components;
}

/** Returns the sorted nodes of each component that contains at least two transactions. */
export function nodesOfComponents(components: Int32Array, transactions: number): Int32Array[] {
  const nodeIds = components.map((_, node) => node);
  const { starts, edges } = buildGraph(components.length, components, nodeIds);
  const result: Int32Array[] = [];
  for (let component = 0; component < components.length; component++) {
    const nodes = edges.subarray(starts[component], starts[component + 1]);
    if ((nodes[1] ?? transactions) < transactions) {
      result.push(nodes);
    }
  }
  return result.sort((a, b) => a[0]! - b[0]!);
}
