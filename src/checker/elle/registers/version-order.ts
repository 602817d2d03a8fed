import { addToList, entryOf } from '../../../base/multimap.ts';
import { componentsOf } from '../cycles/components.ts';
import { type Edge, edgeOf, graphOf, kinds, shortestPath } from '../cycles/graph.ts';
import { outcomes, type Transactions } from '../transactions.ts';
import { none } from './versions.ts';

/** An edge from one version of a key to a later version. `none` represents the initial state. */
export interface VersionEdge {
  readonly from: number;
  readonly to: number;
  /** The transactions that read or wrote the two versions. */
  readonly by: readonly [number, number];
  /** The identifiers that the database assigned to the two versions. */
  readonly stated?: readonly [string, string];
}

/**
 * Returns each key's known version order as a list of edges. Edges come from versions reported by the database, and from transactions that read one
 * version and then wrote the next. The second kind is omitted for a key if it would create a cycle.
 */
export function replacementsOf(
  transactions: Transactions,
  stated: ReadonlyMap<number, readonly VersionEdge[]>,
): ReadonlyMap<number, readonly VersionEdge[]> {
  const edges = new Map(stated);
  for (const [key, replaced] of updatesOf(transactions)) {
    const all = [...(stated.get(key) ?? []), ...replaced];
    if (circlesOf(all, none).length === 0) edges.set(key, all);
  }
  return edges;
}

/**
 * Returns each key's update edges. Every transaction that read a key before writing it contributes an edge from the version it read to the version it
 * wrote.
 */
function updatesOf({ outcomes: all, begins, writes, keys, operands }: Transactions): Map<number, VersionEdge[]> {
  const edges = new Map<number, VersionEdge[]>();
  for (let transaction = 0; transaction < all.length; transaction++) {
    if (all[transaction] === outcomes.fail) continue;
    const first = new Map<number, number | null>();
    const lastWritten = new Map<number, number>();
    for (let micro = begins[transaction] as number; micro < (begins[transaction + 1] as number); micro++) {
      const [key, version] = [keys[micro] as number, operands[micro] as number];
      if (!first.has(key)) first.set(key, writes[micro] === 1 ? null : version);
      if (writes[micro] === 1) lastWritten.set(key, version);
    }
    for (const [key, to] of lastWritten) {
      const from = first.get(key) ?? none;
      if (from !== none) addToList(edges, key, { from, to, by: [transaction, transaction] });
    }
  }
  return edges;
}

/** Returns a predicate that checks whether a version follows every version in `found`, according to `edges`. All versions follow the initial one. */
export function afterAll<Version>(
  found: ReadonlySet<Version>,
  initial: Version,
  edges: readonly { readonly from: Version; readonly to: Version }[],
): (version: Version) => boolean {
  const next = new Map<Version, Version[]>();
  for (const { from, to } of edges) addToList(next, from, to);
  const laterThanEach = [...found]
    .filter((version) => version !== initial)
    .map((version) => {
      const reached = new Set([version]);
      for (const each of reached) for (const other of next.get(each) ?? []) reached.add(other);
      reached.delete(version);
      return reached;
    });
  return (version) => laterThanEach.every((later) => later.has(version));
}

/**
 * Returns the cycles formed by the edges, one per strongly connected group of versions. An edge into the initial version counts as a cycle by itself.
 */
export function circlesOf<Step extends { readonly from: unknown; readonly to: unknown }>(
  edges: readonly Step[],
  initial: Step['from'],
): (readonly Step[])[] {
  const back = edges.find(({ to }) => to === initial);
  if (back !== undefined) return [[back]];
  const numbers = new Map<unknown, number>();
  const numberOf = (version: unknown): number => entryOf(numbers, version, () => numbers.size);
  const sources = Int32Array.from(edges, ({ from }) => numberOf(from));
  const targets = Int32Array.from(edges, ({ to }) => edgeOf(numberOf(to), kinds.ww));
  const graph = graphOf(numbers.size, sources, targets);
  const components = componentsOf(graph);
  const firsts = new Map<number | undefined, Step>();
  for (const edge of edges) {
    const component = components[numberOf(edge.from)];
    if (component === components[numberOf(edge.to)]) entryOf(firsts, component, () => edge);
  }
  return Array.from(firsts.values(), (first) => {
    const rest = shortestPath(graph, numberOf(first.to), numberOf(first.from)) ?? [];
    const stepOf = (edge: Edge): Step[] =>
      edges.filter(({ from, to }) => numberOf(from) === edge.from && numberOf(to) === edge.to).slice(0, 1);
    return [first, ...rest.flatMap(stepOf)];
  });
}
