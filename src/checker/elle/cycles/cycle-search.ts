import { addToList } from '../../../base/multimap.ts';
import type { Budget } from '../../budget.ts';
import { IntList } from '../../int-list.ts';
import { findComponents } from './components.ts';
import { type CycleClass, requiredEdge, type Scope, scopeEdges } from './cycle-classes.ts';
import {
  type EdgeKindName,
  edgeKindOf,
  edgeKinds,
  filterEdges,
  forEachEdge,
  type Graph,
  GraphBuilder,
  isAuxiliaryEdge,
  kindNames,
  type Subgraph,
  targetOf,
} from './graph.ts';
import { checkReachability, topologicalOrder } from './reachability.ts';

/**
 * One edge of a cycle. `from` and `to` are global transaction numbers, not the local numbers used
 * within a strongly connected component.
 */
export interface CycleStep {
  readonly from: number;
  readonly to: number;
  readonly kind: EdgeKindName;
}

/**
 * The result of a search: a cycle, `absent` if there is none, or `undecided` if the search would
 * have taken too long.
 */
export type CycleSearchResult = readonly CycleStep[] | 'absent' | 'undecided';

/**
 * The maximum number of edges a search traverses while trying to shorten a cycle it has already
 * found.
 */
const maxShortenSteps = 2e7;

/**
 * The maximum number of edges a search traverses to find its first cycle. The limit counts edges
 * rather than time so that the verdict depends only on the history.
 */
const maxSearchSteps = 1e9;

/**
 * Bit flags that summarize the path followed so far:
 * - `allowsRwNext`: the cycle class allows an rw edge next.
 * - `hasSecondRw`: the path contains an rw edge other than the edge it started with.
 * - `hasScopeEdge`: the path contains the process-order or real-time edge that a `-process` or
 *   `-realtime` cycle requires.
 */
const allowsRwNext = 1;
const hasSecondRw = 2;
const hasScopeEdge = 4;
const stateCount = 8;

const via = 1 << edgeKinds.via;
const rw = 1 << edgeKinds.rw;

/**
 * Searches one component of the graph for the shortest cycle of a class. Every such cycle contains
 * an *anchor*, an edge of a specific kind. A breadth-first search starts from each candidate anchor
 * and visits (node, state) pairs, where the state comes from a small automaton that describes the
 * class. Each pair is visited at most once, so the cost is not exponential.
 */
export class CycleSearch {
  readonly #subgraph: Subgraph;
  readonly #budget: Pick<Budget, 'deadlineReached'>;
  /** For each transaction in the whole graph, 1 if it writes anything. */
  readonly #isUpdate: Uint8Array;
  readonly #visits: Int32Array;
  readonly #parents: Int32Array;
  /** For each (node, state) pair, the kind of edge by which the search reached it. */
  readonly #kinds: Uint8Array;
  /**
   * Marks the goals of the current breadth-first search, which are the nodes with an edge that
   * would close the cycle. A node is a goal if its entry equals the current search number, so the
   * array never needs clearing.
   */
  readonly #tails: Int32Array;
  /**
   * Each node's position in a topological order. The search skips nodes that come after all of its
   * goals, because they cannot lead back to close the cycle. Null if this pruning is disabled.
   */
  #order: Int32Array | null = null;
  #search = 0;
  #steps = 0;

  constructor(subgraph: Subgraph, isUpdate: Uint8Array, budget: Pick<Budget, 'deadlineReached'>) {
    this.#subgraph = subgraph;
    this.#isUpdate = isUpdate;
    this.#budget = budget;
    const count = subgraph.nodes.length;
    this.#visits = new Int32Array(count * stateCount);
    this.#parents = new Int32Array(count * stateCount);
    this.#kinds = new Uint8Array(count * stateCount);
    this.#tails = new Int32Array(count);
  }

  find(cycleClass: CycleClass, scope: Scope): CycleSearchResult {
    const allowed = cycleClass.allowed | scopeEdges[scope] | via;
    const anchors = this.#anchorsOf(cycleClass, allowed);
    if (anchors === null) {
      return 'undecided';
    }
    let best: readonly CycleStep[] | null = null;
    this.#steps = 0;
    for (const [head, tails] of anchors) {
      const maxLength = best === null ? Number.POSITIVE_INFINITY : best.length - 1;
      if (maxLength < 2) {
        break;
      }
      const cycle = this.#searchFrom(head, tails, cycleClass, allowed, requiredEdge[scope], maxLength);
      if (cycle !== null) {
        best = cycle;
      }
      if (best !== null && (this.#steps > maxShortenSteps || this.#budget.deadlineReached())) {
        break;
      }
      if (best === null && this.#isOverBudget(this.#steps)) {
        return 'undecided';
      }
    }
    return best ?? 'absent';
  }

  /**
   * Finds the edges from which to start searching: those of the kind that the cycle class requires,
   * and whose target has an allowed path back to their source. Returns a map from each target to
   * its sources, or null if this takes too long.
   */
  #anchorsOf(cycleClass: CycleClass, allowed: number): Map<number, number[]> | null {
    const { graph } = this.#subgraph;
    const tails = new IntList();
    const heads = new IntList();
    forEachEdge(graph, (tail, head, kind) => {
      if (kind !== cycleClass.anchor) {
        return;
      }
      tails.push(tail);
      heads.push(head);
    });
    const closes = this.#findClosable(cycleClass, allowed, heads.view(), tails.view());
    if (closes === null) {
      return null;
    }
    const anchors = new Map<number, number[]>();
    closes.forEach((isClosing, anchor) => {
      if (isClosing === 0) {
        return;
      }
      addToList(anchors, heads.at(anchor), tails.at(anchor));
    });
    return anchors;
  }

  /**
   * For each edge from which a cycle search could start, determines whether allowed edges lead from
   * its target back to its source.
   */
  #findClosable(
    { beforeRw, updatesOnly }: CycleClass,
    allowed: number,
    heads: Int32Array,
    tails: Int32Array,
  ): Uint8Array | null {
    const { graph } = this.#subgraph;
    this.#order = null;
    if ((allowed & rw) !== 0 && !updatesOnly) {
      const components = findComponents(productGraph(graph, allowed, beforeRw));
      const start = (beforeRw & rw) === 0 ? 0 : 1;
      return Uint8Array.from(heads, (head, anchor) =>
        components[2 * head + start] === components[2 * tails[anchor]! + 1] ? 1 : 0,
      );
    }
    const paths = filterEdges(
      graph,
      (kind, from) => (allowed & (1 << kind)) !== 0 && !(updatesOnly && this.#isReadOnly(from)),
    );
    this.#order = topologicalOrder(paths);
    return checkReachability(paths, this.#order, heads, tails, (steps) => this.#isOverBudget(steps));
  }

  #isOverBudget(steps: number): boolean {
    return steps > maxSearchSteps || this.#budget.deadlineReached();
  }

  #isReadOnly(node: number): boolean {
    const { nodes, transactions } = this.#subgraph;
    return node < transactions && this.#isUpdate[nodes[node]!] === 0;
  }

  #rankOf(node: number): number {
    return this.#order === null ? 0 : this.#order[node]!;
  }

  /**
   * Returns the shortest cycle that starts with an edge from one of `tails` to `head`. Returns null
   * if there is none with at most `maxLength` edges.
   */
  #searchFrom(
    head: number,
    tails: readonly number[],
    cycleClass: CycleClass,
    allowed: number,
    scopeMask: number,
    maxLength: number,
  ): readonly CycleStep[] | null {
    const { graph, transactions } = this.#subgraph;
    const { anchor, beforeRw, updatesOnly, needsTwoRw } = cycleClass;
    this.#search++;
    let maxRank = 0;
    for (const tail of tails) {
      this.#tails[tail] = this.#search;
      maxRank = Math.max(maxRank, this.#rankOf(tail));
    }
    const goalState =
      (needsTwoRw ? hasSecondRw : 0) |
      (scopeMask === 0 ? 0 : hasScopeEdge) |
      (anchor === edgeKinds.rw ? allowsRwNext : 0);
    const start = head * stateCount + ((beforeRw & (1 << anchor)) === 0 ? 0 : allowsRwNext);
    this.#visits[start] = this.#search;
    this.#parents[start] = -1;
    // The search frontier. `reached` holds transactions, and `helpers` holds the auxiliary nodes
    // through which some edges are routed. Auxiliary nodes are expanded first because they do not
    // add to the path length.
    let [helpers, reached]: [number[], number[]] = head < transactions ? [[], [start]] : [[start], []];
    for (let length = 1; length <= maxLength && helpers.length + reached.length > 0; length++) {
      const [nextHelpers, nextReached]: [number[], number[]] = [[], []];
      for (;;) {
        const isAuxiliary = helpers.length > 0;
        const pair = isAuxiliary ? helpers.pop() : reached.pop();
        if (pair === undefined) {
          break;
        }
        const node = Math.floor(pair / stateCount);
        if (updatesOnly && this.#isReadOnly(node)) {
          continue;
        }
        for (let i = graph.starts[node]!; i < graph.starts[node + 1]!; i++) {
          this.#steps++;
          const edge = graph.edges[i]!;
          const kind = edgeKindOf(edge);
          if ((allowed & (1 << kind)) === 0) {
            continue;
          }
          const state = nextState(pair % stateCount, kind, beforeRw, scopeMask);
          if (state < 0) {
            continue;
          }
          const target = targetOf(edge);
          const next = target * stateCount + state;
          if (this.#visits[next] === this.#search || this.#rankOf(target) > maxRank) {
            continue;
          }
          this.#visits[next] = this.#search;
          this.#parents[next] = pair;
          this.#kinds[next] = kind;
          if (this.#tails[target] === this.#search && (state & goalState) === goalState) {
            // Skip the cycle if its last edge makes it too long. An edge that leaves an auxiliary
            // node adds no length, because it only continues an edge that was already counted.
            if (!isAuxiliary && length + 1 > maxLength) {
              continue;
            }
            const cycle = this.#trace(next, anchor);
            if (cycle !== null) {
              return cycle;
            }
            continue;
          }
          if (target < transactions) {
            (isAuxiliary ? reached : nextReached).push(next);
          } else {
            (isAuxiliary ? helpers : nextHelpers).push(next);
          }
        }
      }
      [helpers, reached] = [nextHelpers, nextReached];
    }
    return null;
  }

  /**
   * Reconstructs a cycle from the breadth-first search's parent links. Its first edge has the kind
   * `anchor`, and it ends at the (node, state) pair `last`. Returns null if the cycle visits a
   * transaction twice.
   */
  #trace(last: number, anchor: number): readonly CycleStep[] | null {
    const { nodes, transactions } = this.#subgraph;
    const tail = Math.floor(last / stateCount);
    const path: { readonly node: number; readonly kind: number }[] = [];
    for (let pair = last; pair >= 0; pair = this.#parents[pair]!) {
      path.push({ node: Math.floor(pair / stateCount), kind: this.#kinds[pair]! });
    }
    path.reverse();
    const steps: CycleStep[] = [];
    let from = tail;
    let kind = anchor;
    path.forEach((hop, i) => {
      // A path through helper nodes counts as a single edge and takes its kind from the path's
      // first edge.
      if (i > 0 && !isAuxiliaryEdge(hop.kind)) {
        kind = hop.kind;
      }
      if (hop.node >= transactions && i < path.length - 1) {
        return;
      }
      const source = nodes[from]!;
      const target = nodes[hop.node]!;
      steps.push({ from: source, to: target, kind: kindNames[kind]! });
      from = hop.node;
    });
    return new Set(steps.map((step) => step.from)).size === steps.length ? steps : null;
  }
}

/**
 * Returns the search state after following an edge, or -1 if the cycle class does not allow the
 * edge.
 */
function nextState(state: number, kind: number, beforeRw: number, scopeMask: number): number {
  if (isAuxiliaryEdge(kind)) {
    return state;
  }
  if (kind === edgeKinds.rw && (state & allowsRwNext) === 0) {
    return -1;
  }
  const flags = state & ~allowsRwNext;
  const next = (beforeRw & (1 << kind)) === 0 ? flags : flags | allowsRwNext;
  if (kind === edgeKinds.rw) {
    return next | hasSecondRw;
  }
  return (scopeMask & (1 << kind)) === 0 ? next : next | hasScopeEdge;
}

/**
 * Builds a graph that enforces the cycle class's rule about which edges may precede an rw edge.
 * Each node `n` has two copies. Copy `2n + 1` is entered by edges that may precede an rw edge, and
 * only this copy has outgoing rw edges. All other edges enter copy `2n`.
 *
 * Every cycle in this graph therefore obeys the rule. It may pass through both copies of a node,
 * but then it contains a shorter cycle that also obeys the rule.
 */
function productGraph(graph: Graph, allowed: number, beforeRw: number): Graph {
  const builder = new GraphBuilder(2 * (graph.starts.length - 1), 2 * graph.edges.length);
  forEachEdge(graph, (from, to, kind) => {
    if ((allowed & (1 << kind)) === 0) {
      return;
    }
    for (const allowsRw of [0, 1]) {
      if (kind === edgeKinds.rw && allowsRw === 0) {
        continue;
      }
      const next = isAuxiliaryEdge(kind) ? allowsRw : (beforeRw & (1 << kind)) === 0 ? 0 : 1;
      builder.add(2 * from + allowsRw, 2 * to + next, kind);
    }
  });
  return builder.build();
}
