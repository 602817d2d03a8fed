// Adds the edges of Elle's dependency graph that come from time rather than from data. Models such
// as strict serializability need real-time order. Models such as strong session serializability
// need process order, the order of each client's own transactions.

import { outcomes, type Transactions } from '../transactions.ts';
import { none } from '../versions.ts';
import { edgeKinds, type GraphBuilder } from './graph.ts';

/**
 * Adds a realtime edge from each committed transaction to every transaction invoked after it
 * completed. A transaction without an invocation may have begun at any time, and a transaction with
 * an unknown outcome never ends.
 */
export function addRealtimeOrder(transactions: Transactions, graph: GraphBuilder): void {
  const timeline = new Timeline(graph, edgeKinds.realtime);
  forEachEvent(transactions, null, (transaction, isInvocation) => {
    if (isInvocation) {
      timeline.begin(transaction);
    } else {
      timeline.end(transaction);
    }
  });
  // A history from several machines may have been reordered to allow for clock skew, by moving each
  // invocation earlier. Only then is `recorded` filled, with each event's original position.
  if (transactions.recorded.length > 0) {
    addOrderByClock(transactions, graph);
  }
}

/**
 * Adds real-time edges between transactions of the same process or the same node, in the order in
 * which they were originally recorded. When a history has been reordered to allow for clock skew,
 * that original order is still reliable within one process or node.
 */
function addOrderByClock(transactions: Transactions, graph: GraphBuilder): void {
  const timelines = new Map<string, Timeline>();
  forEachEvent(transactions, recordedOrder(transactions), (transaction, isInvocation, position) => {
    const { process, node } = transactions.recorded[position]!;
    const clocks = node === undefined ? [`process ${process}`] : [`process ${process}`, `node ${node}`];
    for (const clock of clocks) {
      const timeline = timelines.getOrInsertComputed(clock, () => new Timeline(graph, edgeKinds.realtime));
      if (isInvocation) {
        timeline.begin(transaction);
      } else {
        timeline.end(transaction);
      }
    }
  });
}

/**
 * Returns the history's positions in the order in which the events were originally recorded.
 * Returns null unless the history was reordered to allow for clock skew.
 */
export function recordedOrder({ txnAt, recorded }: Transactions): readonly number[] | null {
  if (recorded.length === 0) {
    return null;
  }
  const recordedPosition = (position: number): number => recorded[position]?.position ?? position;
  return [...txnAt.keys()].sort((a, b) => recordedPosition(a) - recordedPosition(b));
}

/**
 * Adds a process edge from each committed transaction to every later transaction of the same
 * process.
 */
export function addProcessOrder(transactions: Transactions, graph: GraphBuilder): void {
  const timelines = transactions.processNames.map(() => new Timeline(graph, edgeKinds.process));
  forEachEvent(transactions, recordedOrder(transactions), (transaction, isInvocation) => {
    const process = transactions.processes[transaction]!;
    const timeline = timelines[process]!;
    // A completion without an invocation also marks the beginning of its transaction, because a
    // process runs one transaction at a time.
    if (isInvocation || transactions.invocations[transaction] === none) {
      timeline.begin(transaction);
    }
    if (!isInvocation) {
      timeline.end(transaction);
    }
  });
}

/**
 * Adds edges so that each transaction reaches all transactions that began after it completed.
 * Direct edges would be quadratic in number, so extra vertices of the graph represent points in
 * time. A transaction links to the point at which it completed. Each point links to the next point,
 * and to the transactions that began before that next point.
 *
 * For example, A and B complete, C begins, D completes, and E begins. With the points p and q, the
 * edges are A -> p, B -> p, p -> C, p -> q, D -> q and q -> E. So D reaches E, but not C.
 *
 * An edge into the timeline, such as A -> p, has the kind `realtime` or `process`. The edges that
 * leave a point have the kind `via`, which only continues the preceding edge.
 */
class Timeline {
  readonly #graph: GraphBuilder;
  readonly #kind: number;
  /** The latest point in time, or `none` before the first completion. */
  #timeNode: number = none;
  /**
   * Whether a transaction has begun since `#timeNode`. If so, the next completion needs a new point
   * in time.
   */
  #hasSuccessor = false;

  constructor(graph: GraphBuilder, kind: number) {
    this.#graph = graph;
    this.#kind = kind;
  }

  begin(transaction: number): void {
    if (this.#timeNode === none) {
      return;
    }
    this.#graph.add(this.#timeNode, transaction, edgeKinds.via);
    this.#hasSuccessor = true;
  }

  end(transaction: number): void {
    if (this.#timeNode === none || this.#hasSuccessor) {
      const next = this.#graph.addNode();
      if (this.#timeNode !== none) {
        this.#graph.add(this.#timeNode, next, edgeKinds.via);
      }
      this.#timeNode = next;
      this.#hasSuccessor = false;
    }
    this.#graph.add(transaction, this.#timeNode, this.#kind);
  }
}

/**
 * Calls `visit` for the invocation of each transaction that may have taken effect, and for the
 * completion of each committed transaction. `order` lists the history positions in the order to
 * visit them, or is null to use history order.
 */
function forEachEvent(
  transactions: Transactions,
  order: readonly number[] | null,
  visit: (transaction: number, isInvocation: boolean, position: number) => void,
): void {
  const { txnAt, invocations } = transactions;
  for (let i = 0; i < txnAt.length; i++) {
    const position = order === null ? i : order[i]!;
    const transaction = txnAt[position]!;
    if (transaction === none || transactions.outcomes[transaction] === outcomes.fail) {
      continue;
    }
    const isInvocation = invocations[transaction] === position;
    if (isInvocation || transactions.outcomes[transaction] === outcomes.ok) {
      visit(transaction, isInvocation, position);
    }
  }
}
