import { type Accesses, updatesOnly } from './accesses.ts';
import { componentsOf } from './cycles/components.ts';
import { type Scope, scopes } from './cycles/cycle-classes.ts';
import { type InferredEdge, linksOf } from './cycles/cycle-edges.ts';
import { type Edge, filtered, type Graph, GraphBuilder, kinds, shortestPath, withEdges } from './cycles/graph.ts';
import { addProcessOrder, addRealtimeOrder, recordedOrder } from './cycles/time-order.ts';
import { causalOrders } from './registers/causal-orders.ts';
import { type Events, eventsOf, type Rule } from './registers/events.ts';
import { firstOrder, orderLike, sortedByEdges } from './registers/first-order.ts';
import { type OrderDecision, OrderSearch, type SearchBudget } from './registers/order-search.ts';
import { type DirectAxiom, directOrders, type Orders } from './registers/read-axioms.ts';
import type { VersionEdge } from './registers/version-order.ts';
import { none } from './registers/versions.ts';
import { outcomes, type Transactions } from './transactions.ts';

/**
 * An isolation level for which the checker has a decision procedure. The rules are:
 * - `committed`: ordering writers before their readers produces no cycle.
 * - `cursor`: in addition, no other transaction writes a key between a transaction's read and write of that key.
 * - `monotonic`, `atomic` and `causal`: monotonic atomic view, read atomic and causal consistency (see `read-axioms.ts`).
 * - `parallel`: parallel snapshot isolation. Like `causal`, but a transaction must also see all earlier writers of the keys it writes.
 * - `serial`, `snapshot` and `prefix`: serializability, snapshot isolation and prefix consistency (see `events.ts`).
 */
export interface Level {
  readonly rule: 'committed' | 'cursor' | DirectAxiom | 'causal' | 'parallel' | Rule;
  readonly scope: Scope;
}

/** Decides which isolation levels a register history satisfies. `known` lists the pairs of versions whose order is known. */
export class Levels {
  readonly #transactions: Transactions;
  readonly #accesses: Accesses;
  readonly #known: readonly VersionEdge[];
  readonly #graphs = new Map<Scope, Graph>();
  /** The transaction order searches, keyed by rule and scope. Each search resumes where it last stopped. */
  readonly #searches = new Map<string, OrderSearch>();
  #isFoundStrict: boolean | null = null;

  constructor(transactions: Transactions, accesses: Accesses, known: readonly VersionEdge[]) {
    this.#transactions = transactions;
    this.#accesses = accesses;
    this.#known = known;
  }

  /** Number of reads of keys that some transaction writes. */
  get dependencies(): number {
    const { reads, writes, writers, keys, keyCount } = this.#accesses;
    const isWritten = new Uint8Array(keyCount);
    for (const version of writes) isWritten[keys[version] as number] = 1;
    return reads.reduce((sum, state) => {
      const depends = writers[state] !== none || isWritten[keys[state] as number] === 1;
      return sum + (depends ? 1 : 0);
    }, 0);
  }

  /** Whether the history is strictly serializable and therefore satisfies every level. The result is cached so that the search runs only once. */
  isStrict(budget: SearchBudget): boolean {
    this.#isFoundStrict ??= this.#isTimed && this.#search('serial', 'realtime', budget).kind === 'holds';
    return this.#isFoundStrict;
  }

  /**
   * Whether the real-time order includes each session's order, so that respecting the first also respects the second. This is not guaranteed if the
   * history was reordered to allow for clock skew, or if a transaction has no invocation and therefore no known start time.
   */
  get #isTimed(): boolean {
    const { invocations, recorded } = this.#transactions;
    return recorded.length === 0 && !invocations.includes(none);
  }

  decide({ rule, scope }: Level, budget: SearchBudget): OrderDecision {
    switch (rule) {
      case 'committed':
        return sortedByEdges(this.#graphOf(scope)) === null ? { kind: 'violated', cycle: null } : { kind: 'holds' };
      case 'cursor':
        return this.#search('serial', scope, budget, updatesOnly(this.#accesses));
      case 'parallel':
        return this.#parallel(scope, budget);
      case 'serial':
      case 'snapshot':
      case 'prefix':
        return this.#search(rule, scope, budget);
      case 'monotonic':
      case 'atomic':
        return this.#judge(this.#graphOf(scope), directOrders(rule, this.#accesses));
      case 'causal': {
        const graph = this.#graphOf(scope);
        // The edges that carry causality. Overwriting a value (ww) does not, because the later writer need not have seen it.
        const known = this.#known.length === 0 ? graph : filtered(graph, (kind) => kind !== kinds.ww);
        return this.#causal(graph, scope, budget, known);
      }
    }
  }

  /**
   * Decides causal consistency. `known` is the part of `graph` that carries causality: a transaction must see the writes of every transaction that
   * has a path to it in `known`.
   */
  #causal(graph: Graph, scope: Scope, budget: SearchBudget, known = graph): OrderDecision {
    const sorted = sortedByEdges(graph);
    if (sorted === null) return { kind: 'violated', cycle: null };
    const orders = causalOrders(this.#accesses, known, sorted, this.#sessionsOf(scope), budget);
    return orders === null ? undecidedBy(budget) : this.#judge(graph, orders, known);
  }

  /**
   * Decides parallel snapshot isolation: each key's writes must be totally ordered, and each writer must causally depend on all earlier writers of
   * the key. This is a backtracking search:
   *
   * 1. Add all write orderings that the reads force, until nothing changes.
   * 2. Guess an order for the remaining writes, and check causal consistency.
   * 3. If that fails, pick two writes whose order was only guessed, and repeat from step 1 with each of their two orders.
   */
  #parallel(scope: Scope, budget: SearchBudget): OrderDecision {
    if (this.decide({ rule: 'snapshot', scope }, budget).kind === 'holds') return { kind: 'holds' };
    let steps = budget.steps;
    let refuted: OrderDecision | null = null;
    const open: (readonly Edge[])[] = [[]];
    for (let chosen = open.pop(); chosen !== undefined; chosen = open.pop()) {
      const graph = withEdges(this.#graphOf(scope), chosen);
      steps -= graph.edges.length;
      if (steps < 0 || budget.deadlineReached()) return { kind: 'undecided', reason: steps < 0 ? 'steps' : 'time' };
      const forced = this.#saturated(graph, scope, { ...budget, steps });
      if (!('begins' in forced)) {
        if (forced.kind === 'undecided') return forced;
        refuted ??= forced;
        continue;
      }
      const sorted = sortedByEdges(forced) as Int32Array;
      const inOrder = this.#writesInOrder(sorted);
      const judged = this.#causal(withEdges(forced, inOrder), scope, { ...budget, steps });
      if (judged.kind !== 'violated') return judged;
      // Whether two writes are still unordered. Always returns true once the budget is exhausted, because the search will stop in its next iteration
      // anyway.
      const isOpen = ({ from, to }: { readonly from: number; readonly to: number }): boolean => {
        steps -= forced.edges.length;
        if (steps < 0 || budget.deadlineReached()) return true;
        return shortestPath(forced, from, to) === null && shortestPath(forced, to, from) === null;
      };
      const inCycle = (judged.cycle ?? []).filter(({ kind }) => kind === 'ww');
      const disputed = inCycle.find(isOpen) ?? inOrder.find(isOpen);
      // If all writes are already ordered, no other order can avoid this contradiction.
      if (disputed === undefined) {
        refuted ??= judged;
        continue;
      }
      const { from, to } = disputed;
      open.push([...chosen, { from: to, to: from, kind: kinds.ww }], [...chosen, { from, to, kind: kinds.ww }]);
    }
    return refuted ?? { kind: 'violated', cycle: null };
  }

  /**
   * Returns the graph extended with all write orders that causality requires. Returns an `OrderDecision` instead if these orders contradict each
   * other or the budget runs out.
   */
  #saturated(graph: Graph, scope: Scope, budget: SearchBudget): Graph | OrderDecision {
    for (let known = graph; ; ) {
      const sorted = sortedByEdges(known);
      if (sorted === null) return { kind: 'violated', cycle: null };
      const orders = causalOrders(this.#accesses, known, sorted, this.#sessionsOf(scope), budget);
      if (orders === null || budget.deadlineReached()) return undecidedBy(budget);
      if (orders.before.length === 0) return known;
      const judged = this.#judge(known, orders);
      if (judged.kind !== 'holds') return judged;
      known = withEdges(known, this.#edgesOf(orders));
    }
  }

  /** Returns an edge from each write to the next write of the same key, following the node order in `sorted`. */
  #writesInOrder(sorted: Int32Array): Edge[] {
    const { writeBegins, writes, keys, keyCount } = this.#accesses;
    const last = new Int32Array(keyCount).fill(none);
    const edges: Edge[] = [];
    for (const node of sorted) {
      if (node >= this.#transactions.count) continue;
      for (let at = writeBegins[node] as number; at < (writeBegins[node + 1] as number); at++) {
        const key = keys[writes[at] as number] as number;
        if (last[key] !== none) edges.push({ from: last[key] as number, to: node, kind: kinds.ww });
        last[key] = node;
      }
    }
    return edges;
  }

  /**
   * Searches for a transaction order that satisfies this level. An order that satisfies a stricter level also satisfies this one, and is usually
   * found faster because there are fewer choices. For example, a strictly serializable order also proves serializability.
   *
   * So one search is run for this level and one for each stricter level. They take turns, strictest first, with a larger step limit in each round,
   * until one finds an order or this level is proved impossible.
   */
  #search(rule: Rule, scope: Scope, budget: SearchBudget, accesses = this.#accesses): OrderDecision {
    const searches = accesses === this.#accesses ? this.#searches : new Map<string, OrderSearch>();
    const open = new Set(this.#strictestFirst(rule, scope));
    let last: OrderSearch | null = null;
    const fewSteps = stepsPerEdge * (1 + this.#graphOf(scope).edges.length);
    for (let steps = Math.min(budget.steps, fewSteps); ; steps = Math.min(budget.steps, turnGrowth * steps)) {
      for (const level of open) {
        if (budget.deadlineReached()) return { kind: 'undecided', reason: 'time' };
        const name = `${level.rule} ${level.scope}`;
        const search: OrderSearch = searches.get(name) ?? this.#begin(level, accesses, last);
        searches.set(name, search);
        const found = search.run({ ...budget, steps });
        const isAsked = level.rule === rule && level.scope === scope;
        if (found.kind === 'holds' || (found.kind === 'violated' && isAsked)) return found;
        if (found.kind === 'violated') open.delete(level);
        last = search;
      }
      if (steps === budget.steps) return undecidedBy(budget);
    }
  }

  /** Returns the levels that imply this level, strictest first and ending with the level itself. */
  #strictestFirst(rule: Rule, scope: Scope): { readonly rule: Rule; readonly scope: Scope }[] {
    const rules: readonly Rule[] = rule === 'serial' ? [rule] : ['serial', rule];
    return scopes
      .slice(scopes.indexOf(scope))
      .filter((each) => each === scope || each !== 'realtime' || this.#isTimed)
      .reverse()
      .flatMap((each) => rules.map((itsRule) => ({ rule: itsRule, scope: each })));
  }

  /**
   * Starts a search for an order that satisfies a level. `last` is the search that ran just before, for a stricter level. If the history's real-time
   * order is complete, the new search starts from the order that `last` has reached. Otherwise it starts from the order in which the transactions
   * completed.
   */
  #begin(
    { rule, scope }: { readonly rule: Rule; readonly scope: Scope },
    accesses: Accesses,
    last: OrderSearch | null,
  ): OrderSearch {
    const events = eventsOf(rule, accesses, this.#transactions.count, this.#graphOf(scope));
    const places = this.#isTimed ? (last?.placesFor(events) ?? null) : null;
    const order = places === null ? firstOrder(events, this.#ends()) : orderLike(events.graph, places);
    return new OrderSearch(events, order);
  }

  /**
   * Returns the position in the history at which each transaction ended. Transactions with an unknown outcome are treated as ending after all others.
   */
  #ends(): Int32Array {
    const { outcomes: all, invocations, completions, atPlace } = this.#transactions;
    return completions.map((place, at) =>
      all[at] === outcomes.ok ? place : atPlace.length + (invocations[at] as number),
    );
  }

  /**
   * Returns the graph of orderings that every isolation level must respect: writers precede their readers, and writes follow the known version order.
   * Depending on `scope`, it also includes process order or real-time order.
   */
  #graphOf(scope: Scope): Graph {
    const known = this.#graphs.get(scope);
    if (known !== undefined) return known;
    const { readBegins, reads, writers } = this.#accesses;
    const { count } = this.#transactions;
    const builder = new GraphBuilder(count, reads.length + 3 * count);
    for (let reader = 0; reader < count; reader++) {
      for (let at = readBegins[reader] as number; at < (readBegins[reader + 1] as number); at++) {
        const writer = writers[reads[at] as number] as number;
        if (writer !== none) builder.add(writer, reader, kinds.wr);
      }
    }
    for (const { from, to } of this.#known) {
      const [first, second] = [from === none ? none : (writers[from] as number), writers[to] as number];
      if (first !== none && second !== none && first !== second) builder.add(first, second, kinds.ww);
    }
    if (scope === 'process') addProcessOrder(this.#transactions, builder);
    if (scope === 'realtime') addRealtimeOrder(this.#transactions, builder);
    const graph = builder.build();
    this.#graphs.set(scope, graph);
    return graph;
  }

  /** Maps each transaction to the last transaction that its process completed before starting it, or `none`. */
  #sessionsOf(scope: Scope): Int32Array {
    const { count, atPlace, processes, processNames, invocations, outcomes: all } = this.#transactions;
    const sessions = new Int32Array(count).fill(none);
    if (scope === 'data') return sessions;
    const last = new Int32Array(processNames.length).fill(none);
    for (const place of recordedOrder(this.#transactions) ?? this.#transactions.atPlace.keys()) {
      const transaction = atPlace[place] as number;
      if (transaction === none || all[transaction] === outcomes.fail) continue;
      const process = processes[transaction] as number;
      const invoked = invocations[transaction] as number;
      if (invoked === place || invoked === none) sessions[transaction] = last[process] as number;
      if (invoked !== place && all[transaction] === outcomes.ok) last[process] = transaction;
    }
    return sessions;
  }

  /**
   * Decides whether the graph stays acyclic when the inferred write orderings in `orders` are added as edges. If not, returns a short cycle. `known`
   * is the subgraph from which the orderings were inferred, and is used to explain the cycle's edges.
   */
  #judge(graph: Graph, orders: Orders, known = graph): OrderDecision {
    const edges = this.#edgesOf(orders);
    const all = withEdges(graph, edges);
    if (sortedByEdges(all) !== null) return { kind: 'holds' };
    const components = componentsOf(all);
    const isClosing = ({ from, to }: InferredEdge): boolean => components[from] === components[to];
    const closing = edges.filter(isClosing);
    let shortest: readonly { from: number; to: number; kind: number }[] | null = null;
    for (const edge of closing.slice(0, mostTried)) {
      const path = shortestPath(all, edge.to, edge.from);
      if (path !== null && (shortest === null || path.length + 1 < shortest.length)) shortest = [edge, ...path];
    }
    if (shortest === null) return { kind: 'violated', cycle: null };
    const events: Events = eventsOf('serial', this.#accesses, this.#transactions.count, graph);
    return { kind: 'violated', cycle: linksOf(events, shortest, edges, () => known) };
  }

  #edgesOf({ before, after, readers }: Orders): InferredEdge[] {
    const { writers } = this.#accesses;
    const edges: InferredEdge[] = [];
    for (let at = 0; at < before.length; at++) {
      const [first, second, reader] = [before.at(at), after.at(at), readers.at(at)];
      const [from, to] = [writers[first] as number, writers[second] as number];
      // The ordering says that a write precedes the value that was read. If that value is the key's initial value, it has no writer to draw a ww edge
      // to. Instead, add an rw edge from the reader to the write that it missed.
      edges.push(
        to === none
          ? { from: reader, to: from, kind: kinds.rw, before: second, after: first, reader }
          : { from, to, kind: kinds.ww, before: first, after: second, reader },
      );
    }
    return edges;
  }
}

function undecidedBy(budget: SearchBudget): OrderDecision {
  return { kind: 'undecided', reason: budget.deadlineReached() ? 'time' : 'steps' };
}

/**
 * Order searches take turns. On its first turn, a search may take this many steps per edge in the graph. The limit grows fourfold with each round.
 */
const stepsPerEdge = 20;
const turnGrowth = 4;

/** The maximum number of edges to try when looking for a short cycle. Each attempt finds the shortest cycle through one edge. */
const mostTried = 20;
