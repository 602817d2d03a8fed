import { type Graph, graphOf, targetOf } from './graph.ts';

/**
 * Labels each node with its strongly connected component (Tarjan 1972). The implementation is iterative because large components would overflow the
 * call stack.
 */
export function componentsOf({ begins, edges }: Graph): Int32Array {
  const count = begins.length - 1;
  const components = new Int32Array(count).fill(-1);
  const orders = new Int32Array(count);
  const lows = new Int32Array(count);
  const next = begins.slice();
  const open = new Int32Array(count);
  const path = new Int32Array(count);
  let order = 0;
  let opened = 0;
  let depth = 0;
  let component = 0;
  const visit = (node: number): void => {
    order++;
    orders[node] = order;
    lows[node] = order;
    open[opened++] = node;
    path[depth++] = node;
  };
  for (let root = 0; root < count; root++) {
    if (orders[root] !== 0) continue;
    visit(root);
    while (depth > 0) {
      const node = path[depth - 1] as number;
      const at = next[node] as number;
      if (at < (begins[node + 1] as number)) {
        next[node] = at + 1;
        const target = targetOf(edges[at] as number);
        if (orders[target] === 0) visit(target);
        else if (components[target] === -1) lows[node] = Math.min(lows[node] as number, orders[target] as number);
        continue;
      }
      depth--;
      if (lows[node] === orders[node]) {
        let member: number;
        do {
          member = open[--opened] as number;
          components[member] = component;
        } while (member !== node);
        component++;
      }
      const parent = depth > 0 ? (path[depth - 1] as number) : -1;
      if (parent >= 0) lows[parent] = Math.min(lows[parent] as number, lows[node] as number);
    }
  }
  return components;
}

/** Returns the sorted nodes of each component that contains at least two transactions. */
export function nodesOfComponents(components: Int32Array, transactions: number): Int32Array[] {
  const { begins, edges } = graphOf(
    components.length,
    components,
    components.map((_, node) => node),
  );
  const found: Int32Array[] = [];
  for (let component = 0; component < components.length; component++) {
    const nodes = edges.subarray(begins[component], begins[component + 1]);
    if ((nodes[1] ?? transactions) < transactions) found.push(nodes);
  }
  return found.sort((a, b) => (a[0] as number) - (b[0] as number));
}
