// Builds the dependency graph of a history, finds its cycles, and describes them.
//
// An edge says that one transaction must come before another, so a cycle proves that no serial
// order explains the history. For example, if T1 reads x = [] and appends to y, while T2 reads
// y = [] and appends to x, each missed the other's append: T1 -rw-> T2 -rw-> T1, a G2-item.

import { abbreviate, formatList } from '../../../base/format.ts';
import { type Budget, unlimited } from '../../budget.ts';
import type { Anomaly } from '../../verdict.ts';
import { type Analysis, explainTimeEdge, operationIndices, transactionId, txnName } from '../analysis.ts';
import { withImplied, withPredicates } from '../anomalies.ts';
import type { ResolvedOptions } from '../request.ts';
import { markWriters } from '../transactions.ts';
import { none } from '../versions.ts';
import { findComponents, nodesOfComponents } from './components.ts';
import { type CycleClass, cycleClasses, type Scope, withScope } from './cycle-classes.ts';
import { CycleSearch, type CycleStep } from './cycle-search.ts';
import { edgeKinds, filterEdges, GraphBuilder, type Subgraph, subgraphExtractor } from './graph.ts';
import { addProcessOrder, addRealtimeOrder } from './time-order.ts';
import { tryOrders, type UnreadOrder } from './unread-order.ts';

export interface Cycle {
  readonly kind: string;
  readonly steps: readonly CycleStep[];
  /** The number of transactions in the strongly connected component that contains the cycle. */
  readonly component: number;
}

export interface Cycles {
  readonly found: readonly Cycle[];
  /** Kinds of cycles that could not be ruled out, because the search would have taken too long. */
  readonly undecided: ReadonlySet<string>;
  /** The number of edges derived from reads and writes, as opposed to time order. */
  readonly dependencies: number;
  /**
   * The number of strongly connected components with more than one transaction, and the number of
   * transactions in the largest one.
   */
  readonly components: number;
  readonly largest: number;
}

/**
 * What to search for. `forbidden` are the anomalies that make the history invalid, and `targets`
 * are those plus any others that are needed to confirm a requested consistency model. `scopes` says
 * which edges a cycle may use: only data dependencies, or also process or real-time order.
 */
type CycleQuery = Pick<ResolvedOptions, 'scopes' | 'forbidden' | 'targets'> & Partial<Pick<ResolvedOptions, 'budget'>>;

/**
 * Returns the result for a history that is known to be acyclic because a valid transaction order
 * has been found.
 */
export function noCycles(dependencies: number): Cycles {
  return { found: [], undecided: new Set(), dependencies, components: 0, largest: 0 };
}

/**
 * Finds a shortest cycle of each kind in each strongly connected component of the dependency graph.
 * A kind is skipped if a more severe cycle in the component already implies it.
 *
 * G0, G1c, G-single, G-nonadjacent and G2-item are always searched for. Their special cases, such
 * as long-fork, are searched for only if the request covers the special case but not the general
 * one. Each scope is first searched without the rw edges of predicate reads, and then with them.
 */
export function findCycles(analysis: Analysis, request: CycleQuery): Cycles {
  const { transactions } = analysis;
  const { scopes, forbidden } = request;
  const estimatedEdges = 2 * transactions.owners.length + 3 * transactions.count;
  const builder = new GraphBuilder(transactions.count, estimatedEdges);
  analysis.addDependencies(builder);
  const firstHelper = builder.nodeCount;
  analysis.predicates?.addEdges(builder);
  const helperEnd = builder.nodeCount;
  const dependencies = builder.edgeCount;
  if (scopes.includes('process')) {
    addProcessOrder(transactions, builder);
  }
  if (scopes.includes('realtime')) {
    addRealtimeOrder(transactions, builder);
  }
  const graph = builder.build();

  const components = findComponents(graph);
  const componentNodes = nodesOfComponents(components, transactions.count);
  const extract = subgraphExtractor(graph, components, {
    transactionCount: transactions.count,
    keepParallelRw: forbidsOnlyRwCycles(forbidden),
  });
  const finder = new CycleFinder(analysis, request, (node) => node >= firstHelper && node < helperEnd);
  let largest = 0;
  for (const nodes of componentNodes) {
    const subgraph = extract(nodes);
    largest = Math.max(largest, subgraph.transactions);
    finder.searchComponent(subgraph);
  }
  return { found: finder.found, undecided: finder.undecided, dependencies, components: componentNodes.length, largest };
}

/** Collects the cycles of one component after another. */
class CycleFinder {
  readonly found: Cycle[] = [];
  readonly undecided = new Set<string>();
  readonly #analysis: Analysis;
  readonly #request: CycleQuery;
  readonly #budget: Budget;
  /** For each transaction, 1 if it writes anything. */
  readonly #isUpdate: Uint8Array;
  /** Whether a node is a helper through which the rw edges of predicate reads lead. */
  readonly #isPredicateHelper: (node: number) => boolean;

  constructor(analysis: Analysis, request: CycleQuery, isPredicateHelper: (node: number) => boolean) {
    this.#isPredicateHelper = isPredicateHelper;
    this.#analysis = analysis;
    this.#request = request;
    this.#budget = request.budget ?? unlimited;
    this.#isUpdate = markWriters(analysis.transactions);
  }

  searchComponent(subgraph: Subgraph): void {
    const { targets } = this.#request;
    const cycles = this.#cyclesIn(subgraph, null);
    for (const cycle of cycles) {
      this.found.push(cycle);
    }

    // Writes that no read observed have an unknown order. Try their possible orders only if no
    // relevant cycle has been found yet and the requested models depend on that order.
    if (!cycles.some(({ kind }) => targets.has(kind)) && orderMatters(targets)) {
      this.#searchUnreadOrders(subgraph);
    }
  }

  /**
   * Tries the possible orders of the writes that no read observed. Reports cycles only if every
   * order produces a cycle in the component.
   */
  #searchUnreadOrders(subgraph: Subgraph): void {
    const { targets } = this.#request;
    const writers = this.#analysis.unreadWriters(subgraph);
    if (writers.length === 0) {
      return;
    }

    // A key's `updater` is a transaction that read the key's latest version and then wrote to it.
    // Its write is normally ordered first among the unobserved writes. Drop that constraint if lost
    // updates (G-cursor) are permitted, because another write may then fall between its read and
    // its write.
    const unread = targets.has('G-cursor') ? writers : writers.map((entry) => ({ ...entry, updater: none }));
    const attempt = tryOrders(subgraph, unread, (ordered, order) =>
      this.#cyclesIn(ordered, order).filter(({ kind }) => targets.has(kind)),
    );

    if (attempt.outcome === 'impossible') {
      for (const cycle of attempt.first) {
        this.found.push(cycle);
      }
    } else if (attempt.outcome === 'undecided') {
      for (const { kind } of attempt.first) {
        this.undecided.add(kind);
      }
    }
  }

  /**
   * Finds the cycles in a component. `order` is the assumed order of unobserved writes, or null if
   * none is assumed.
   */
  #cyclesIn(subgraph: Subgraph, order: UnreadOrder | null): Cycle[] {
    const { scopes, targets } = this.#request;
    const searches = this.#searchesIn(subgraph, order);
    let implied = new Set<string>();
    const cycles: Cycle[] = [];

    for (const scope of scopes) {
      for (const { name, cycleClass, searchFor } of searches) {
        const kind = withScope(name, scope);
        if (implied.has(kind) || !shouldSearch(cycleClass, scope, targets)) {
          continue;
        }
        const result = searchFor(cycleClass)?.find(cycleClass, scope) ?? 'absent';
        if (result === 'undecided') {
          this.undecided.add(kind);
        } else if (result !== 'absent') {
          cycles.push({ kind, steps: result, component: subgraph.transactions });
          implied = withImplied([...implied, kind]);
        }
      }
    }
    return cycles;
  }

  /** Returns the classes of cycles to search for, most severe first, with their anomalies. */
  #searchesIn(subgraph: Subgraph, order: UnreadOrder | null) {
    const { graph, nodes } = subgraph;
    const searchFor = this.#prepareSearches(subgraph, order);
    const searches = cycleClasses.map((cycleClass) => ({ name: cycleClass.name, cycleClass, searchFor }));
    if (!nodes.some(this.#isPredicateHelper)) {
      return searches;
    }
    const itemGraph = filterEdges(graph, (_, from) => !this.#isPredicateHelper(nodes[from]!));
    const searchItemsFor = this.#prepareSearches({ ...subgraph, graph: itemGraph }, order);
    return [
      ...searches.map((search) => ({ ...search, searchFor: searchItemsFor })),
      ...searches
        .filter(({ cycleClass }) => cycleClass.anchor === edgeKinds.rw && cycleClass.superset === null)
        .map((search) => ({ ...search, name: withPredicates(search.name) })),
    ];
  }

  /**
   * Returns a function that picks the search for a class of cycles. Most classes are defined on the
   * graph of transactions. The others need a graph of the individual reads and writes, which is
   * built on first use. Register histories have no such graph, so for those classes the function
   * returns null.
   */
  #prepareSearches(subgraph: Subgraph, order: UnreadOrder | null): (cycleClass: CycleClass) => CycleSearch | null {
    const analysis = this.#analysis;
    const transactionSearch = new CycleSearch(subgraph, this.#isUpdate, this.#budget);
    let operationSearch: CycleSearch | null = null;
    return ({ isOperationLevel }) => {
      if (!isOperationLevel) {
        return transactionSearch;
      }
      if (analysis.toOperationGraph !== null) {
        operationSearch ??= new CycleSearch(analysis.toOperationGraph(subgraph, order), this.#isUpdate, this.#budget);
      }
      return operationSearch;
    };
  }
}

function shouldSearch({ name, superset }: CycleClass, scope: Scope, targets: ReadonlySet<string>): boolean {
  return superset === null || (targets.has(withScope(name, scope)) && !targets.has(withScope(superset, scope)));
}

/**
 * Whether the possible orders of writes that no read observed must be tried. This is necessary only
 * for the anomalies listed here. For all others, any order consistent with the dependencies gives
 * the same verdict.
 */
function orderMatters(targets: ReadonlySet<string>): boolean {
  return ['G-cursor', 'G-monotonic', 'G-single', 'write-conflict'].some((kind) => targets.has(kind));
}

/**
 * Whether the request forbids cycles with rw edges but allows the more severe cycles without them.
 * No consistency model does this, but a user can request individual anomalies.
 */
function forbidsOnlyRwCycles(forbidden: ReadonlySet<string>): boolean {
  return forbidden.has('G-single') && !forbidden.has('G1c');
}

/**
 * The maximum number of edges explained in a cycle's summary sentence. The `details` field lists
 * all edges.
 */
const maxExplainedEdges = 6;

/** Describes a cycle with the observations that prove each of its edges. */
export function describeCycle(analysis: Analysis, { steps, component }: Cycle): Omit<Anomaly, 'kind'> {
  const { transactions } = analysis;
  const members = steps.map(({ from }) => from);
  const reasons = steps.map((step) => explainStep(analysis, step));
  const names = abbreviate(members, maxExplainedEdges, (member) => txnName(transactions, member));
  const explanation = reasons.slice(0, maxExplainedEdges).join('; ');
  const indexAt = (position: number): number | null => (position === none ? null : transactions.indices[position]!);

  const ellipsis = members.length > maxExplainedEdges ? '; and so on' : '';
  return {
    sentence: `${formatList(names)} form a cycle: ${explanation}${ellipsis}.`,
    operations: operationIndices(transactions, members),
    premises: { edges: steps.map(({ kind }) => kind) },
    details: {
      transactions: members.map((member) => ({
        transaction: transactionId(transactions, member),
        invocation: indexAt(transactions.invocations[member]!),
        completion: indexAt(transactions.completions[member]!),
      })),
      edges: steps.map(({ from, to, kind }, i) => ({
        from: transactionId(transactions, from),
        to: transactionId(transactions, to),
        kind,
        reason: reasons[i],
      })),
      componentSize: component,
    },
  };
}

/**
 * Whether a cycle merely repeats a plain dependency cycle: it has process-order or real-time edges,
 * but each of them runs parallel to an rw edge. Such a cycle is reported only if it rules out
 * consistency models that the plain cycle does not.
 */
export function isRedundant(analysis: Analysis, { steps }: Cycle): boolean {
  const timeEdges = steps.filter(({ kind }) => kind === 'process' || kind === 'realtime');
  return timeEdges.length > 0 && timeEdges.every(({ from, to }) => analysis.explainEdge(from, to, 'rw') !== null);
}

function explainStep(analysis: Analysis, { from, to, kind }: CycleStep): string {
  if (kind === 'process' || kind === 'realtime') {
    return explainTimeEdge(analysis.transactions, from, to, kind);
  }
  const name = (transaction: number): string => txnName(analysis.transactions, transaction);
  const reason = analysis.explainEdge(from, to, kind);
  if (reason !== null) {
    return reason;
  }
  // An edge that no observation explains comes from an assumed write order. Every other order was
  // also tried, and each one produces a cycle.
  return `${name(to)} wrote a key after ${name(from)}; no read shows their order, but every order creates a cycle`;
}
