import { entryOf } from '../../../base/multimap.ts';
import type { RecordedPlace } from '../../../history/operation.ts';
import { none } from '../registers/versions.ts';
import { outcomes, type Transactions } from '../transactions.ts';
import { type GraphBuilder, kinds } from './graph.ts';

/**
 * Adds a realtime edge from each committed transaction to every transaction invoked after it completed. A transaction without an invocation may have
 * begun at any time, and a transaction with an unknown outcome never ends.
 */
export function addRealtimeOrder(transactions: Transactions, graph: GraphBuilder): void {
  const line = new TimeLine(graph, kinds.realtime);
  forEachEvent(transactions, null, (transaction, isBegin) => {
    if (isBegin) line.begin(transaction);
    else line.end(transaction);
  });
  if (transactions.recorded.length > 0) addOrderByClock(transactions, graph);
}

/**
 * Adds real-time edges between transactions of the same process or the same node, in the order in which they were originally recorded. When a history
 * has been reordered to allow for clock skew, that original order is still reliable within one process or node.
 */
function addOrderByClock(transactions: Transactions, graph: GraphBuilder): void {
  const lines = new Map<string, TimeLine>();
  forEachEvent(transactions, recordedOrder(transactions), (transaction, isBegin, place) => {
    const { process, node } = transactions.recorded[place] as RecordedPlace;
    for (const clock of [`process ${process}`, ...(node === undefined ? [] : [`node ${node}`])]) {
      const line = entryOf(lines, clock, () => new TimeLine(graph, kinds.realtime));
      if (isBegin) line.begin(transaction);
      else line.end(transaction);
    }
  });
}

/**
 * Returns the history's positions in the order in which the events were originally recorded. Returns null unless the history was reordered to allow
 * for clock skew.
 */
export function recordedOrder({ atPlace, recorded }: Transactions): readonly number[] | null {
  if (recorded.length === 0) return null;
  const placeOf = (place: number): number => recorded[place]?.place ?? place;
  return [...atPlace.keys()].sort((a, b) => placeOf(a) - placeOf(b));
}

/** Adds a process edge from each committed transaction to every later transaction of the same process. */
export function addProcessOrder(transactions: Transactions, graph: GraphBuilder): void {
  const lines = transactions.processNames.map(() => new TimeLine(graph, kinds.process));
  forEachEvent(transactions, recordedOrder(transactions), (transaction, isBegin) => {
    const line = lines[transactions.processes[transaction] as number] as TimeLine;
    // A completion without an invocation also marks the beginning of its transaction, because a process runs one transaction at a time.
    if (isBegin || transactions.invocations[transaction] === none) line.begin(transaction);
    if (!isBegin) line.end(transaction);
  });
}

/**
 * Adds edges so that each transaction reaches all transactions that began after it completed. Direct edges would be quadratic in number, so auxiliary
 * nodes represent points in time. A transaction links to the point at which it completed. Each point links to the next point, and to the transactions
 * that began before that next point.
 */
class TimeLine {
  readonly #graph: GraphBuilder;
  readonly #kind: number;
  #moment: number = none;
  #hasLed = false;

  constructor(graph: GraphBuilder, kind: number) {
    this.#graph = graph;
    this.#kind = kind;
  }

  begin(transaction: number): void {
    if (this.#moment === none) return;
    this.#graph.add(this.#moment, transaction, kinds.via);
    this.#hasLed = true;
  }

  end(transaction: number): void {
    if (this.#moment === none || this.#hasLed) {
      const next = this.#graph.addNode();
      if (this.#moment !== none) this.#graph.add(this.#moment, next, kinds.via);
      this.#moment = next;
      this.#hasLed = false;
    }
    this.#graph.add(transaction, this.#moment, this.#kind);
  }
}

/**
 * Calls `take` for the invocation of each transaction that may have taken effect, and for the completion of each committed transaction. `order` lists
 * the history positions in the order to visit them, or is null to use history order.
 */
function forEachEvent(
  transactions: Transactions,
  order: readonly number[] | null,
  take: (transaction: number, isBegin: boolean, place: number) => void,
): void {
  const { atPlace, invocations } = transactions;
  for (let at = 0; at < atPlace.length; at++) {
    const place = order === null ? at : (order[at] as number);
    const transaction = atPlace[place] as number;
    if (transaction === none || transactions.outcomes[transaction] === outcomes.fail) continue;
    const isBegin = invocations[transaction] === place;
    if (isBegin || transactions.outcomes[transaction] === outcomes.ok) take(transaction, isBegin, place);
  }
}
