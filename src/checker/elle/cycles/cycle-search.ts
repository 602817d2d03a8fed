// Finds a shortest cycle of one class, such as G1c (`cycle-classes.ts`), in one strongly connected
// component of the transactions' dependency graph.
//
// Every cycle of a class contains an *anchor*, an edge of a certain kind from a *tail* to a *head*.
// So a breadth-first search from each head looks for a way back to a tail. Whether a path may
// continue or end depends on the edges it has used, which a *state* of three bits summarizes. The
// search visits each *pair* of a node and a state at most once.
//
// For example, G-nonadjacent needs two rw edges that are not in a row:
//
//   T1 -rw-> T2    the anchor; no flag is set, so rw may not come next
//   T2 -wr-> T3    allowsRwNext
//   T3 -rw-> T4    hasSecondRw
//   T4 -ww-> T1    hasSecondRw and allowsRwNext: the anchor may follow, so this is a cycle
//
// The lowest node numbers of a component are transactions. Its other nodes are *helpers*, which
// only bundle edges (`graph.ts`): a path from one transaction through helpers to the next counts as
// one edge.

import { IntList } from '../../../base/int-list.ts';
import type { Budget } from '../../budget.ts';
import { none } from '../versions.ts';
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
  hasKind,
  isHelperEdge,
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
const maxEdgesToShorten = 2e7;

/**
 * The maximum number of edges a search traverses to find its first cycle. The limit counts edges
 * rather than time so that the verdict depends only on the history.
 */
const maxEdgesToFind = 1e9;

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

function pairOf(node: number, state: number): number {
  return node * stateCount + state;
}

function nodeOf(pair: number): number {
  return Math.floor(pair / stateCount);
}

function stateOf(pair: number): number {
  return pair % stateCount;
}

/**
 * The cycles to search for: a class within a scope. The *scope* says whether a cycle has only data
 * dependencies, or also needs a process-order or a real-time edge.
 */
interface Pattern {
  readonly cycleClass: CycleClass;
  /** A bit mask of the edge kinds that a path may follow. */
  readonly allowed: number;
  /** A bit mask of the process-order or real-time edge that the scope requires, or 0. */
  readonly scopeMask: number;
  /** The flags that a path must have when it reaches a tail. */
  readonly goalState: number;
}

function patternOf(cycleClass: CycleClass, scope: Scope): Pattern {
  const allowed = cycleClass.allowed | scopeEdges[scope] | (1 << edgeKinds.via);
  const scopeMask = requiredEdge[scope];
  const goalState =
    (cycleClass.needsTwoRw ? hasSecondRw : 0) |
    (scopeMask === 0 ? 0 : hasScopeEdge) |
    (cycleClass.anchor === edgeKinds.rw ? allowsRwNext : 0);
  return { cycleClass, allowed, scopeMask, goalState };
}

/** The pairs that the search has reached by paths of one length, and has yet to expand. */
interface Frontier {
  /** The number of edges between transactions on these paths, including the anchor. */
  readonly pathLength: number;
  readonly helpers: number[];
  readonly transactions: number[];
}

/** Anchors as two columns: anchor `i` leads from `tails[i]` to `heads[i]`. */
interface Anchors {
  readonly heads: Int32Array;
  readonly tails: Int32Array;
}

interface Closability {
  /**
   * For each anchor, 1 if allowed edges lead from its head back to its tail. Null if finding out
   * took too long.
   */
  readonly isClosable: Uint8Array | null;
  /** Each node's position in a topological order of the allowed edges, if one was computed. */
  readonly ranks: Int32Array | null;
}

/** The searches in one component, which share their working memory. */
export class CycleSearch {
  readonly #subgraph: Subgraph;
  readonly #budget: Pick<Budget, 'deadlineReached'>;
  /** For each transaction in the whole graph, 1 if it writes anything. */
  readonly #isUpdate: Uint8Array;
  /** For each pair, the number of the last search that visited it. */
  readonly #visitedInSearch: Int32Array;
  /** For each pair, the pair from which the search reached it, or `none`. */
  readonly #parents: Int32Array;
  /** For each (node, state) pair, the kind of edge by which the search reached it. */
  readonly #arrivalKinds: Uint8Array;
  /**
   * For each node, the number of the last search in which it was a tail. Storing the number, and
   * not a flag, means that the array never needs clearing.
   */
  readonly #tailInSearch: Int32Array;
  /**
   * Each node's *rank*: its position in a topological order. The search skips nodes that rank above
   * all tails, because they cannot lead back to one. Null if this pruning is disabled.
   */
  #ranks: Int32Array | null = null;
  /** The highest rank of any tail of the current search. */
  #maxRank = 0;
  /** The number of the current breadth-first search. */
  #searchNumber = 0;
  /** The edges that the current `find` has traversed. */
  #edgesTraversed = 0;

  constructor(subgraph: Subgraph, isUpdate: Uint8Array, budget: Pick<Budget, 'deadlineReached'>) {
    this.#subgraph = subgraph;
    this.#isUpdate = isUpdate;
    this.#budget = budget;
    const count = subgraph.nodes.length;
    this.#visitedInSearch = new Int32Array(count * stateCount);
    this.#parents = new Int32Array(count * stateCount);
    this.#arrivalKinds = new Uint8Array(count * stateCount);
    this.#tailInSearch = new Int32Array(count);
  }

  find(cycleClass: CycleClass, scope: Scope): CycleSearchResult {
    const pattern = patternOf(cycleClass, scope);
    const anchors = findAnchors(this.#subgraph.graph, cycleClass);
    const { isClosable, ranks } = this.#findClosable(pattern, anchors);
    if (isClosable === null) {
      return 'undecided';
    }
    this.#ranks = ranks;

    let best: readonly CycleStep[] | null = null;
    this.#edgesTraversed = 0;
    for (const [head, tails] of tailsByHead(anchors, isClosable)) {
      // Only a shorter cycle is of interest, and none has fewer than two edges.
      const maxLength: number = best === null ? Number.POSITIVE_INFINITY : best.length - 1;
      if (maxLength < 2) {
        break;
      }
      best = this.#searchFrom(head, tails, pattern, maxLength) ?? best;

      if (best !== null && (this.#edgesTraversed > maxEdgesToShorten || this.#budget.deadlineReached())) {
        break;
      }
      if (best === null && this.#isOverBudget(this.#edgesTraversed)) {
        return 'undecided';
      }
    }
    return best ?? 'absent';
  }

  /**
   * Determines which anchors are closable, meaning that allowed edges lead from the head back to
   * the tail. Only these anchors can lie on a cycle.
   */
  #findClosable({ cycleClass, allowed }: Pattern, { heads, tails }: Anchors): Closability {
    // `beforeRw` is a bit mask of the edge kinds that may directly precede an rw edge.
    // `updatesOnly` means that a path must not pass through read-only transactions.
    const { beforeRw, updatesOnly } = cycleClass;
    const { graph } = this.#subgraph;

    // If paths may follow rw edges, the anchor is an edge like any other: it lies on a cycle if its
    // ends are in the same strongly connected component of the `productGraph`.
    if (hasKind(allowed, edgeKinds.rw) && !updatesOnly) {
      const components = findComponents(productGraph(graph, allowed, beforeRw));
      const headCopy = copyEnteredBy(edgeKinds.rw, beforeRw);
      const isClosable = Uint8Array.from(heads, (head, anchor) => {
        const tail = tails[anchor]!;
        return components[productNode(head, headCopy)] === components[productNode(tail, rwAllowedCopy)] ? 1 : 0;
      });
      return { isClosable, ranks: null };
    }

    // Otherwise, look for a path back in the graph of allowed edges. That graph's topological order
    // also prunes the searches that follow.
    const paths = filterEdges(
      graph,
      (kind, from) => hasKind(allowed, kind) && !(updatesOnly && this.#isReadOnly(from)),
    );
    const ranks = topologicalOrder(paths);
    const isClosable = checkReachability(paths, ranks, { sources: heads, targets: tails }, (edgesTraversed) =>
      this.#isOverBudget(edgesTraversed),
    );
    return { isClosable, ranks };
  }

  #isOverBudget(edgesTraversed: number): boolean {
    return edgesTraversed > maxEdgesToFind || this.#budget.deadlineReached();
  }

  #isReadOnly(node: number): boolean {
    return this.#isTransaction(node) && this.#isUpdate[this.#subgraph.nodes[node]!] === 0;
  }

  #isTransaction(node: number): boolean {
    return node < this.#subgraph.transactions;
  }

  #rankOf(node: number): number {
    return this.#ranks === null ? 0 : this.#ranks[node]!;
  }

  /**
   * Returns the shortest cycle that starts with an edge from one of `tails` to `head`. Returns null
   * if there is none with at most `maxLength` edges.
   */
  #searchFrom(
    head: number,
    tails: readonly number[],
    pattern: Pattern,
    maxLength: number,
  ): readonly CycleStep[] | null {
    this.#searchNumber++;
    this.#maxRank = 0;
    for (const tail of tails) {
      this.#tailInSearch[tail] = this.#searchNumber;
      this.#maxRank = Math.max(this.#maxRank, this.#rankOf(tail));
    }

    const { anchor, beforeRw } = pattern.cycleClass;
    const start = pairOf(head, hasKind(beforeRw, anchor) ? allowsRwNext : 0);
    this.#visitedInSearch[start] = this.#searchNumber;
    this.#parents[start] = none;
    let frontier: Frontier = { pathLength: 1, helpers: [], transactions: [] };
    this.#enqueue(frontier, start);

    while (frontier.pathLength <= maxLength && !isEmpty(frontier)) {
      const next: Frontier = { pathLength: frontier.pathLength + 1, helpers: [], transactions: [] };
      while (!isEmpty(frontier)) {
        // An edge that leaves a helper node continues an edge that was already counted. So helper
        // nodes go first, and what they reach joins the same frontier.
        const cycle =
          frontier.helpers.length > 0
            ? this.#expand(frontier.helpers.pop()!, frontier, pattern, maxLength)
            : this.#expand(frontier.transactions.pop()!, next, pattern, maxLength);
        if (cycle !== null) {
          return cycle;
        }
      }
      frontier = next;
    }
    return null;
  }

  /**
   * Follows the edges from a pair, and adds the new pairs to `into`. Returns a cycle as soon as an
   * edge closes one.
   */
  #expand(pair: number, into: Frontier, pattern: Pattern, maxLength: number): readonly CycleStep[] | null {
    const { starts, edges } = this.#subgraph.graph;
    const { cycleClass, goalState } = pattern;
    const node = nodeOf(pair);
    if (cycleClass.updatesOnly && this.#isReadOnly(node)) {
      return null;
    }

    for (let i = starts[node]!; i < starts[node + 1]!; i++) {
      this.#edgesTraversed++;
      const kind = edgeKindOf(edges[i]!);
      const state = nextState(stateOf(pair), kind, pattern);
      if (state === none) {
        continue;
      }

      const target = targetOf(edges[i]!);
      const next = pairOf(target, state);
      if (this.#visitedInSearch[next] === this.#searchNumber || this.#rankOf(target) > this.#maxRank) {
        continue;
      }
      this.#visitedInSearch[next] = this.#searchNumber;
      this.#parents[next] = pair;
      this.#arrivalKinds[next] = kind;

      const isGoal = this.#tailInSearch[target] === this.#searchNumber && (state & goalState) === goalState;
      if (!isGoal) {
        this.#enqueue(into, next);
      } else if (into.pathLength <= maxLength) {
        const cycle = this.#trace(next, cycleClass.anchor);
        if (cycle !== null) {
          return cycle;
        }
      }
    }
    return null;
  }

  #enqueue(frontier: Frontier, pair: number): void {
    if (this.#isTransaction(nodeOf(pair))) {
      frontier.transactions.push(pair);
    } else {
      frontier.helpers.push(pair);
    }
  }

  /**
   * Reconstructs a cycle from the breadth-first search's parent links. Its first edge has the kind
   * `anchor`, and it ends at the (node, state) pair `last`. Returns null if the cycle visits a
   * transaction twice.
   */
  #trace(last: number, anchor: number): readonly CycleStep[] | null {
    const { nodes } = this.#subgraph;
    const tail = nodeOf(last);
    const path: { readonly node: number; readonly kind: number }[] = [];
    for (let pair = last; pair !== none; pair = this.#parents[pair]!) {
      path.push({ node: nodeOf(pair), kind: this.#arrivalKinds[pair]! });
    }
    path.reverse();

    const steps: CycleStep[] = [];
    let from = tail;
    let kind = anchor;
    for (const [i, hop] of path.entries()) {
      // A path through helper nodes counts as a single edge and takes its kind from the path's
      // first edge.
      if (i > 0 && !isHelperEdge(hop.kind)) {
        kind = hop.kind;
      }
      const isInnerHelper = !this.#isTransaction(hop.node) && i < path.length - 1;
      if (isInnerHelper) {
        continue;
      }
      const source = nodes[from]!;
      const target = nodes[hop.node]!;
      steps.push({ from: source, to: target, kind: kindNames[kind]! });
      from = hop.node;
    }

    const isSimple = new Set(steps.map((step) => step.from)).size === steps.length;
    return isSimple ? steps : null;
  }
}

function findAnchors(graph: Graph, cycleClass: CycleClass): Anchors {
  const tails = new IntList();
  const heads = new IntList();
  forEachEdge(graph, (tail, head, kind) => {
    if (kind === cycleClass.anchor) {
      tails.push(tail);
      heads.push(head);
    }
  });
  return { heads: heads.view(), tails: tails.view() };
}

/** Groups the closable anchors by head, because one search serves all anchors with that head. */
function tailsByHead({ heads, tails }: Anchors, isClosable: Uint8Array): Map<number, number[]> {
  const groups = new Map<number, number[]>();
  for (let anchor = 0; anchor < isClosable.length; anchor++) {
    if (isClosable[anchor] === 1) {
      groups.getOrInsert(heads[anchor]!, []).push(tails[anchor]!);
    }
  }
  return groups;
}

function isEmpty({ helpers, transactions }: Frontier): boolean {
  return helpers.length === 0 && transactions.length === 0;
}

/** Returns the state after following an edge, or `none` if the pattern forbids the edge here. */
function nextState(state: number, kind: number, { cycleClass, allowed, scopeMask }: Pattern): number {
  if (!hasKind(allowed, kind)) {
    return none;
  }
  if (isHelperEdge(kind)) {
    return state;
  }
  if (kind === edgeKinds.rw && (state & allowsRwNext) === 0) {
    return none;
  }

  const next = hasKind(cycleClass.beforeRw, kind) ? state | allowsRwNext : state & ~allowsRwNext;
  if (kind === edgeKinds.rw) {
    return next | hasSecondRw;
  }
  return hasKind(scopeMask, kind) ? next | hasScopeEdge : next;
}

/** The two copies of each node in the `productGraph`. */
const rwForbiddenCopy = 0;
const rwAllowedCopy = 1;

/**
 * Builds a graph that enforces the cycle class's rule about which edges may precede an rw edge.
 * Each node has two copies. Edges that may precede an rw edge enter `rwAllowedCopy`, and only this
 * copy has outgoing rw edges. All other edges enter `rwForbiddenCopy`.
 *
 * Every cycle in this graph therefore obeys the rule. It may pass through both copies of a node,
 * but then it contains a shorter cycle that also obeys the rule.
 */
function productGraph(graph: Graph, allowed: number, beforeRw: number): Graph {
  const builder = new GraphBuilder(2 * (graph.starts.length - 1), 2 * graph.edges.length);
  forEachEdge(graph, (from, to, kind) => {
    if (!hasKind(allowed, kind)) {
      return;
    }
    for (const fromCopy of [rwForbiddenCopy, rwAllowedCopy]) {
      if (kind === edgeKinds.rw && fromCopy === rwForbiddenCopy) {
        continue;
      }
      const toCopy = isHelperEdge(kind) ? fromCopy : copyEnteredBy(kind, beforeRw);
      builder.add(productNode(from, fromCopy), productNode(to, toCopy), kind);
    }
  });
  return builder.build();
}

function productNode(node: number, copy: number): number {
  return 2 * node + copy;
}

/** Returns the copy of its target that an edge enters in the `productGraph`. */
function copyEnteredBy(kind: number, beforeRw: number): number {
  return hasKind(beforeRw, kind) ? rwAllowedCopy : rwForbiddenCopy;
}
