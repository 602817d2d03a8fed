// Decides whether a register history satisfies an isolation level.
//
// A register read does not reveal the order of earlier writes, so a level holds if *some* order of
// the writes explains all reads. Every procedure starts from the graph of what is certain (a writer
// precedes its readers), and works in one of two ways:
//
// - Inference, for the weak levels: the reads force some writes to precede others
//   (`read-axioms.ts`, `causal-orders.ts`), and the level holds if these orders close no cycle.
// - Search, for the strong levels: guess orders, and backtrack (`order-search.ts`, `#checkPsi`). A
//   search can run out of budget, which leaves the level undecided.
//
// `Accesses` lists the states that each transaction read and the versions it wrote. A level's
// *scope* says which order in time it also respects: none (`data`), that within each process (also
// called a session), or real time. A *budget* limits a search's time and its units of work
// (`steps`).
//
// Graph edges are named as in Elle: the later transaction reads the earlier one's write (wr),
// overwrites its write (ww), or overwrites what it read (rw).

import { findComponents } from '../cycles/components.ts';
import { type Scope, scopes } from '../cycles/cycle-classes.ts';
import {
  type Edge,
  edgeKinds,
  filterEdges,
  forEachEdge,
  type Graph,
  GraphBuilder,
  shortestPath,
  withEdges,
} from '../cycles/graph.ts';
import { addProcessOrder, addRealtimeOrder, recordedOrder } from '../cycles/time-order.ts';
import { outcomes, type Transactions } from '../transactions.ts';
import { none } from '../versions.ts';
import { type Accesses, updatesOnly } from './accesses.ts';
import { causalOrders } from './causal-orders.ts';
import { type CycleEdge, type InferredEdge, toCycleEdges } from './cycle-edges.ts';
import { buildEventGraph, type EventGraph, type OrderRule } from './events.ts';
import { closestOrder, initialOrder, topologicalSort } from './initial-order.ts';
import { type OrderDecision, OrderSearch, type SearchBudget } from './order-search.ts';
import { type DirectAxiom, directOrders, type WriteOrders } from './read-axioms.ts';
import type { VersionEdge } from './version-order.ts';

/**
 * An isolation level for which the checker has a decision procedure. The rules are:
 * - `committed`: ordering writers before their readers produces no cycle.
 * - `cursor`: in addition, no other transaction writes a key between a transaction's read and write
 *   of that key.
 * - `monotonic`, `atomic` and `causal`: monotonic atomic view, read atomic and causal consistency
 *   (see `read-axioms.ts`).
 * - `parallel`: parallel snapshot isolation. Like `causal`, but a transaction must also see all
 *   earlier writers of the keys it writes.
 * - `serial`, `snapshot` and `prefix`: serializability, snapshot isolation and prefix consistency
 *   (see `events.ts`).
 */
export interface IsolationLevel {
  readonly rule: 'committed' | 'cursor' | DirectAxiom | 'causal' | 'parallel' | OrderRule;
  readonly scope: Scope;
}

type WriterPair = Pick<Edge, 'from' | 'to'>;

type SearchLevel = { readonly rule: OrderRule; readonly scope: Scope };

/** A graph with all the write orders that causality forces, or the reason why there is none. */
type Saturation = { readonly kind: 'saturated'; readonly graph: Graph } | Exclude<OrderDecision, { kind: 'holds' }>;

/**
 * The searches for several levels take turns (see `#search`). On its first turn, a search may take
 * this many steps per edge in the graph. The limit grows fourfold with each pass.
 */
const stepsPerEdge = 20;
const stepLimitGrowth = 4;

/**
 * The maximum number of edges to try when looking for a short cycle. Each attempt finds the
 * shortest cycle through one edge.
 */
const maxCycleAttempts = 20;

/**
 * Decides which isolation levels a register history satisfies. `versionEdges` lists the pairs of
 * versions whose order is known.
 */
export class IsolationChecker {
  readonly #transactions: Transactions;
  readonly #accesses: Accesses;
  readonly #versionEdges: readonly VersionEdge[];
  readonly #graphs = new Map<Scope, Graph>();
  /**
   * The searches for a valid transaction order, keyed by rule and scope. Each search resumes where
   * it last stopped.
   */
  readonly #searches = new Map<string, OrderSearch>();
  #isStrictCache: boolean | null = null;

  constructor(transactions: Transactions, accesses: Accesses, versionEdges: readonly VersionEdge[]) {
    this.#transactions = transactions;
    this.#accesses = accesses;
    this.#versionEdges = versionEdges;
  }

  /** Number of reads of keys that some transaction writes. */
  get dependencies(): number {
    const { reads, writes, writers, keys, keyCount } = this.#accesses;
    const isWritten = new Uint8Array(keyCount);
    for (const version of writes) {
      isWritten[keys[version]!] = 1;
    }
    return reads.reduce((sum, state) => {
      const depends = writers[state] !== none || isWritten[keys[state]!] === 1;
      return sum + (depends ? 1 : 0);
    }, 0);
  }

  /**
   * Whether the history is strictly serializable and therefore satisfies every level. The result is
   * cached so that the search runs only once.
   */
  isStrict(budget: SearchBudget): boolean {
    this.#isStrictCache ??= this.#hasRealtimeOrder && this.#search('serial', 'realtime', budget).kind === 'holds';
    return this.#isStrictCache;
  }

  /**
   * Whether the real-time order includes each session's order, so that respecting the first also
   * respects the second. This is not guaranteed if the history was reordered to allow for clock
   * skew, or if a transaction has no invocation and therefore no known start time.
   */
  get #hasRealtimeOrder(): boolean {
    const { invocations, recorded } = this.#transactions;
    // `recorded` holds the original positions of a reordered history, and is otherwise empty.
    return recorded.length === 0 && !invocations.includes(none);
  }

  decide({ rule, scope }: IsolationLevel, budget: SearchBudget): OrderDecision {
    switch (rule) {
      case 'committed':
        return topologicalSort(this.#graphOf(scope)) === null ? { kind: 'violated', cycle: null } : { kind: 'holds' };
      case 'cursor':
        // This is serializability, counting only the reads of keys that the reader also writes.
        return this.#search('serial', scope, budget, updatesOnly(this.#accesses));
      case 'parallel':
        return this.#checkPsi(scope, budget);
      case 'serial':
      case 'snapshot':
      case 'prefix':
        return this.#search(rule, scope, budget);
      case 'monotonic':
      case 'atomic':
        return this.#checkAcyclic(this.#graphOf(scope), directOrders(rule, this.#accesses));
      case 'causal': {
        const graph = this.#graphOf(scope);
        // The edges that carry causality. Overwriting a value (ww) does not, because the later
        // writer need not have seen it.
        const causality = this.#versionEdges.length === 0 ? graph : filterEdges(graph, (kind) => kind !== edgeKinds.ww);
        return this.#checkCausal(graph, scope, budget, causality);
      }
    }
  }

  /** Returns a cycle that the reads close without any inferred order of writes, or null. */
  cycleOfReads(scope: Scope): readonly CycleEdge[] | null {
    const graph = this.#graphOf(scope);
    const reads: Edge[] = [];
    forEachEdge(graph, (from, to, kind) => kind === edgeKinds.wr && reads.push({ from, to, kind }));
    const cycle = shortCycleThrough(graph, reads);
    const events = buildEventGraph('serial', this.#accesses, this.#transactions.count, graph);
    return cycle && toCycleEdges(events, cycle, [], () => graph);
  }

  /**
   * Decides causal consistency. `causality` is the part of `graph` that carries causality: a
   * transaction must see the writes of every transaction that has a path to it in `causality`.
   */
  #checkCausal(graph: Graph, scope: Scope, budget: SearchBudget, causality = graph): OrderDecision {
    const sorted = topologicalSort(graph);
    if (sorted === null) {
      return { kind: 'violated', cycle: null };
    }
    const orders = causalOrders(this.#accesses, causality, sorted, this.#sessionPredecessors(scope), budget);
    return orders === null ? budgetExhausted(budget) : this.#checkAcyclic(graph, orders, causality);
  }

  /**
   * Decides parallel snapshot isolation: each key's writes must be totally ordered, and each writer
   * must causally depend on all earlier writers of the key. This is a backtracking search:
   *
   * 1. Add all write orderings that the reads force, until nothing changes.
   * 2. Guess an order for the remaining writes, and check causal consistency.
   * 3. If that fails, pick two writes whose order was only guessed, and repeat from step 1 with
   *    each of their two orders.
   */
  #checkPsi(scope: Scope, budget: SearchBudget): OrderDecision {
    // Snapshot isolation implies this level, and has a faster search.
    if (this.decide({ rule: 'snapshot', scope }, budget).kind === 'holds') {
      return { kind: 'holds' };
    }

    const remaining = { ...budget };
    // The first contradiction found, which is reported if every branch fails.
    let firstViolation: OrderDecision | null = null;
    // Each entry is a branch of the search: the write orders that it assumes.
    const branches: (readonly Edge[])[] = [[]];
    while (branches.length > 0) {
      const assumedEdges = branches.pop()!;
      const graph = withEdges(this.#graphOf(scope), assumedEdges);
      remaining.steps -= graph.edges.length;
      if (remaining.steps < 0 || budget.deadlineReached()) {
        return { kind: 'undecided', reason: remaining.steps < 0 ? 'steps' : 'time' };
      }

      // Step 1: add the forced orders.
      const saturation = this.#saturate(graph, scope, { ...remaining });
      if (saturation.kind === 'undecided') {
        return saturation;
      }
      if (saturation.kind === 'violated') {
        firstViolation ??= saturation;
        continue;
      }
      const forced = saturation.graph;

      // Step 2: guess the rest.
      const sorted = topologicalSort(forced)!;
      const guessedEdges = this.#writesInOrder(sorted);
      const decision = this.#checkCausal(withEdges(forced, guessedEdges), scope, { ...remaining });
      if (decision.kind !== 'violated') {
        return decision;
      }

      // Step 3: branch on two unordered writes, preferably on the cycle.
      const inCycle = (decision.cycle ?? []).filter(({ kind }) => kind === 'ww');
      const unordered = pickUnordered(forced, [...inCycle, ...guessedEdges], remaining);
      // If all writes are already ordered, no other order can avoid this contradiction.
      if (unordered === undefined) {
        firstViolation ??= decision;
        continue;
      }

      const { from, to } = unordered;
      branches.push(
        [...assumedEdges, { from: to, to: from, kind: edgeKinds.ww }],
        [...assumedEdges, { from, to, kind: edgeKinds.ww }],
      );
    }
    return firstViolation ?? { kind: 'violated', cycle: null };
  }

  /**
   * Adds the write orders that causality requires. Each new edge may force more, so this repeats
   * until none is new.
   */
  #saturate(graph: Graph, scope: Scope, budget: SearchBudget): Saturation {
    let known = graph;
    while (true) {
      const sorted = topologicalSort(known);
      if (sorted === null) {
        return { kind: 'violated', cycle: null };
      }

      const orders = causalOrders(this.#accesses, known, sorted, this.#sessionPredecessors(scope), budget);
      if (orders === null || budget.deadlineReached()) {
        return budgetExhausted(budget);
      }

      if (orders.before.length === 0) {
        return { kind: 'saturated', graph: known };
      }
      const decision = this.#checkAcyclic(known, orders);
      if (decision.kind !== 'holds') {
        return decision;
      }
      known = withEdges(known, this.#edgesOf(orders));
    }
  }

  /**
   * Returns an edge from each write to the next write of the same key, following the node order in
   * `sorted`.
   */
  #writesInOrder(sorted: Int32Array): Edge[] {
    const { writeStarts, writes, keys, keyCount } = this.#accesses;
    const lastWriters = new Int32Array(keyCount).fill(none);
    const edges: Edge[] = [];

    for (const node of sorted) {
      // The nodes beyond the transactions are helpers that stand for points in time.
      if (node >= this.#transactions.count) {
        continue;
      }
      for (let i = writeStarts[node]!; i < writeStarts[node + 1]!; i++) {
        const version = writes[i]!;
        const key = keys[version]!;
        if (lastWriters[key] !== none) {
          edges.push({ from: lastWriters[key]!, to: node, kind: edgeKinds.ww });
        }
        lastWriters[key] = node;
      }
    }
    return edges;
  }

  /**
   * Searches for a transaction order that satisfies this level. An order that satisfies a stricter
   * level also satisfies this one, and is usually found faster because there are fewer choices. For
   * example, a strictly serializable order also proves serializability.
   *
   * So one search is run for this level and one for each stricter level. They take turns, strictest
   * first, with a larger step limit in each pass, until one finds an order or this level is proved
   * impossible.
   */
  #search(rule: OrderRule, scope: Scope, budget: SearchBudget, accesses = this.#accesses): OrderDecision {
    // The cached searches cover all reads and writes, so a search over a subset starts afresh.
    const searches = accesses === this.#accesses ? this.#searches : new Map<string, OrderSearch>();
    const openLevels = new Set(this.#strictestFirst(rule, scope));
    let previousSearch: OrderSearch | null = null;
    const initialSteps = stepsPerEdge * (1 + this.#graphOf(scope).edges.length);
    let steps = Math.min(budget.steps, initialSteps);

    while (true) {
      for (const level of openLevels) {
        if (budget.deadlineReached()) {
          return { kind: 'undecided', reason: 'time' };
        }

        const name = `${level.rule} ${level.scope}`;
        const search: OrderSearch = searches.get(name) ?? this.#startSearch(level, accesses, previousSearch);
        searches.set(name, search);
        const decision = search.run({ ...budget, steps });

        const isRequested = level.rule === rule && level.scope === scope;
        if (decision.kind === 'holds' || (decision.kind === 'violated' && isRequested)) {
          return decision;
        }
        if (decision.kind === 'violated') {
          // A stricter level is impossible, which says nothing about the requested one.
          openLevels.delete(level);
        }
        previousSearch = search;
      }

      if (steps === budget.steps) {
        return budgetExhausted(budget);
      }
      steps = Math.min(budget.steps, stepLimitGrowth * steps);
    }
  }

  /** Returns the levels that imply this level, strictest first and ending with the level itself. */
  #strictestFirst(rule: OrderRule, scope: Scope): SearchLevel[] {
    const rules: readonly OrderRule[] = rule === 'serial' ? [rule] : ['serial', rule];
    const implyingScopes = scopes.slice(scopes.indexOf(scope));
    // Real-time order implies the weaker scopes only if it includes each session's order.
    const usableScopes = implyingScopes.filter(
      (candidate) => candidate === scope || candidate !== 'realtime' || this.#hasRealtimeOrder,
    );
    return usableScopes
      .reverse()
      .flatMap((candidate) => rules.map((levelRule) => ({ rule: levelRule, scope: candidate })));
  }

  /**
   * Starts a search for an order that satisfies a level. `previousSearch` is the search that ran
   * just before, for a stricter level. If `#hasRealtimeOrder` is true, the new search starts from
   * the order that `previousSearch` has reached. Otherwise it starts from the order in which the
   * transactions completed.
   */
  #startSearch({ rule, scope }: SearchLevel, accesses: Accesses, previousSearch: OrderSearch | null): OrderSearch {
    const events = buildEventGraph(rule, accesses, this.#transactions.count, this.#graphOf(scope));
    const positions = this.#hasRealtimeOrder ? (previousSearch?.positionsFor(events) ?? null) : null;
    const order =
      positions === null ? initialOrder(events, this.#endPositions()) : closestOrder(events.graph, positions);
    return new OrderSearch(events, order);
  }

  /**
   * Returns the position in the history at which each transaction ended. Transactions with an
   * unknown outcome are treated as ending after all others.
   */
  #endPositions(): Int32Array {
    const { outcomes: allOutcomes, invocations, completions, txnAt } = this.#transactions;
    return completions.map((position, i) =>
      allOutcomes[i] === outcomes.ok ? position : txnAt.length + invocations[i]!,
    );
  }

  /**
   * Returns the graph of orderings that every isolation level must respect: writers precede their
   * readers, and writes follow the known version order. Depending on `scope`, it also includes
   * process order or real-time order.
   */
  #graphOf(scope: Scope): Graph {
    const cached = this.#graphs.get(scope);
    if (cached !== undefined) {
      return cached;
    }

    const { readStarts, reads, writers } = this.#accesses;
    const { count } = this.#transactions;
    const builder = new GraphBuilder(count, reads.length + 3 * count);
    for (let reader = 0; reader < count; reader++) {
      for (let i = readStarts[reader]!; i < readStarts[reader + 1]!; i++) {
        const state = reads[i]!;
        const writer = writers[state]!;
        if (writer !== none) {
          builder.add(writer, reader, edgeKinds.wr);
        }
      }
    }

    for (const { from, to } of this.#versionEdges) {
      const first = from === none ? none : writers[from]!;
      const second = writers[to]!;
      if (first !== none && second !== none && first !== second) {
        builder.add(first, second, edgeKinds.ww);
      }
    }

    if (scope === 'process') {
      addProcessOrder(this.#transactions, builder);
    }
    if (scope === 'realtime') {
      addRealtimeOrder(this.#transactions, builder);
    }

    const graph = builder.build();
    this.#graphs.set(scope, graph);
    return graph;
  }

  /**
   * Maps each transaction to the last transaction that its process completed before starting it, or
   * `none`.
   */
  #sessionPredecessors(scope: Scope): Int32Array {
    const { count, txnAt, processes, processNames, invocations, outcomes: allOutcomes } = this.#transactions;
    const predecessors = new Int32Array(count).fill(none);
    if (scope === 'data') {
      return predecessors;
    }

    const lastCommitted = new Int32Array(processNames.length).fill(none);
    for (const position of recordedOrder(this.#transactions) ?? this.#transactions.txnAt.keys()) {
      const transaction = txnAt[position]!;
      if (transaction === none || allOutcomes[transaction] === outcomes.fail) {
        continue;
      }

      const process = processes[transaction]!;
      const invoked = invocations[transaction]!;
      const beginsHere = invoked === position || invoked === none;
      const commitsHere = invoked !== position && allOutcomes[transaction] === outcomes.ok;
      if (beginsHere) {
        predecessors[transaction] = lastCommitted[process]!;
      }
      if (commitsHere) {
        lastCommitted[process] = transaction;
      }
    }
    return predecessors;
  }

  /**
   * Decides whether the graph stays acyclic when the inferred write orderings in `orders` are added
   * as edges. If not, returns a short cycle. `known` is the subgraph from which the orderings were
   * inferred, and is used to explain the cycle's edges.
   */
  #checkAcyclic(graph: Graph, orders: WriteOrders, known = graph): OrderDecision {
    const edges = this.#edgesOf(orders);
    const extended = withEdges(graph, edges);
    if (topologicalSort(extended) !== null) {
      return { kind: 'holds' };
    }

    const shortest = shortCycleThrough(extended, edges);
    if (shortest === null) {
      return { kind: 'violated', cycle: null };
    }

    const events: EventGraph = buildEventGraph('serial', this.#accesses, this.#transactions.count, graph);
    return { kind: 'violated', cycle: toCycleEdges(events, shortest, edges, () => known) };
  }

  /** Turns orders between versions into edges between transactions. */
  #edgesOf({ before, after, readers }: WriteOrders): InferredEdge[] {
    const { writers } = this.#accesses;
    const edges: InferredEdge[] = [];
    for (let i = 0; i < before.length; i++) {
      const first = before.at(i);
      const second = after.at(i);
      const reader = readers.at(i);
      const from = writers[first]!;
      const to = writers[second]!;
      // The ordering says that a write precedes the value that was read. If that value is the key's
      // initial value, it has no writer to draw a ww edge to. Instead, add an rw edge from the
      // reader to the write that it missed.
      edges.push(
        to === none
          ? { from: reader, to: from, kind: edgeKinds.rw, before: second, after: first, reader }
          : { from, to, kind: edgeKinds.ww, before: first, after: second, reader },
      );
    }
    return edges;
  }
}

/**
 * Picks the first pair of writers that no path in `graph` connects, and deducts the work from
 * `remaining`. If the budget runs out, returns the current pair unchecked, because the search is
 * about to stop.
 */
function pickUnordered(
  graph: Graph,
  pairs: readonly WriterPair[],
  remaining: { steps: number; deadlineReached(): boolean },
): WriterPair | undefined {
  for (const pair of pairs) {
    remaining.steps -= graph.edges.length;
    if (remaining.steps < 0 || remaining.deadlineReached()) {
      return pair;
    }
    if (shortestPath(graph, pair.from, pair.to) === null && shortestPath(graph, pair.to, pair.from) === null) {
      return pair;
    }
  }
  return undefined;
}

/**
 * Returns a short cycle through one of the graph's `edges`, or null if none of them lies on a
 * cycle.
 */
function shortCycleThrough(graph: Graph, edges: readonly Edge[]): readonly Edge[] | null {
  const components = findComponents(graph);
  const closing = edges.filter(({ from, to }) => components[from] === components[to]);

  let shortest: readonly Edge[] | null = null;
  for (const edge of closing.slice(0, maxCycleAttempts)) {
    const path = shortestPath(graph, edge.to, edge.from);
    if (path !== null && (shortest === null || path.length + 1 < shortest.length)) {
      shortest = [edge, ...path];
    }
  }
  return shortest;
}

function budgetExhausted(budget: SearchBudget): Extract<OrderDecision, { kind: 'undecided' }> {
  return { kind: 'undecided', reason: budget.deadlineReached() ? 'time' : 'steps' };
}
