import { IntList } from '../../int-list.ts';
import { type CycleEdge, type InferredEdge, linksOf } from '../cycles/cycle-edges.ts';
import { kinds, shortestPath } from '../cycles/graph.ts';
import { type Choices, EventOrder } from './event-order.ts';
import type { Events } from './events.ts';
import { none } from './versions.ts';

export type OrderDecision =
  | { readonly kind: 'holds' }
  /**
   * No order is possible. `cycle` is the proof. It is null if the dependencies already formed a cycle before the search added anything, because the
   * separate cycle search reports that.
   */
  | { readonly kind: 'violated'; readonly cycle: readonly CycleEdge[] | null }
  | { readonly kind: 'undecided'; readonly reason: 'time' | 'steps' };

/**
 * Limits for a search. `steps` caps the number of edges traversed plus events moved. A typical machine performs about 50 million steps per second.
 */
export interface SearchBudget {
  readonly steps: number;
  deadlineReached(): boolean;
}

/** A choice between two edges, one of which must be added to the graph. */
interface Dispute {
  readonly first: InferredEdge;
  readonly second: InferredEdge;
}

/**
 * Searches for an order of the transactions' read and write events in which every read returns the value recorded in the history. It starts from an
 * approximate order, replays it, and repairs each mismatch.
 *
 * Suppose that read R returned the value of write W, but the replay has another write X between them. Then X must come either before W or after R,
 * and the search adds one of these two edges. If one would create a cycle, the other is forced. Otherwise the search guesses. After a contradiction,
 * it reverses the latest guess that contributed to it (conflict-directed backjumping, Prosser 1993).
 *
 * The search is exhaustive, so a `violated` result is a proof. Any order found has been verified read by read.
 */
export class OrderSearch {
  readonly #events: Events;
  readonly #order: EventOrder | null;
  /**
   * `#shown` lists the edges that the search has added. If an edge was a guess, the same index of `#others` holds the alternative to try when
   * backtracking. If it was forced, that entry is null.
   */
  readonly #shown: InferredEdge[] = [];
  readonly #others: (InferredEdge | null)[] = [];

  /** `first` is a topological order of all nodes, or null if there is none. It is modified in place. */
  constructor(events: Events, first: Int32Array | null) {
    this.#events = events;
    this.#order = first === null ? null : new EventOrder(events.graph, first);
  }

  /**
   * Exports the current order so that a search for another isolation level can start from it. The argument is that search's event graph, which covers
   * the same transactions but may number its nodes differently. Returns a position for each of its nodes, or null if this search has no order.
   */
  placesFor({ transactions, toWrite, graph }: Events): Int32Array | null {
    if (this.#order === null) return null;
    const places = new Int32Array(graph.begins.length - 1).fill(0x7fff_ffff);
    this.#order.nodes.forEach((node, place) => {
      const writer = node - this.#events.toWrite;
      if (node < transactions) places[node] = place;
      if (writer >= 0 && writer < transactions) places[writer + toWrite] = place;
    });
    return places;
  }

  run(budget: SearchBudget): OrderDecision {
    const order = this.#order;
    if (order === null) return { kind: 'violated', cycle: null };
    const replay = new Replay(this.#events, order);
    for (let found = replay.next(); found !== null; found = replay.next()) {
      if (order.steps > budget.steps) return { kind: 'undecided', reason: 'steps' };
      if (budget.deadlineReached()) return { kind: 'undecided', reason: 'time' };
      const dispute = this.#disputeOf(found);
      const clash = this.#settle(order, dispute);
      if (clash !== null && clash.length === 0) return { kind: 'violated', cycle: this.#cycle(order, dispute) };
      if (clash !== null) this.#revise(order, clash);
      replay.goBackTo(order.takeFirstMoved());
    }
    return { kind: 'holds' };
  }

  /**
   * Adds one of two alternative edges to the graph and returns null. If both would create a cycle, adds nothing and returns the earlier guesses that
   * are responsible.
   */
  #settle(order: EventOrder, { first, second }: Dispute): Choices | null {
    const [notFirst, notSecond] = [order.whyNot(first.from, first.to), order.whyNot(second.from, second.to)];
    if (notFirst !== null && notSecond !== null) return merged(notFirst, notSecond);
    if (notFirst !== null) this.#add(order, second, notFirst, null);
    else if (notSecond !== null) this.#add(order, first, notSecond, null);
    else {
      // Both edges are possible, so choose the one that moves events the shorter distance.
      const isFirstNearer = order.distance(first.to, first.from) < order.distance(second.to, second.from);
      const [chosen, other] = isFirstNearer ? [first, second] : [second, first];
      this.#add(order, chosen, null, other);
    }
    return null;
  }

  /**
   * Backtracks after a contradiction. `clash` lists the guesses that caused it. Removes the latest of them and all edges added since, then adds that
   * guess's alternative.
   */
  #revise(order: EventOrder, clash: Choices): void {
    const last = clash.at(-1) as number;
    const other = this.#others[last] as InferredEdge;
    order.takeBack(last);
    this.#add(order, other, clash.slice(0, -1), null);
  }

  #add(order: EventOrder, edge: InferredEdge, follows: Choices | null, other: InferredEdge | null): void {
    this.#shown[order.added] = edge;
    this.#others[order.added] = other;
    order.add(edge.from, edge.to, edge.kind, follows);
  }

  #disputeOf({ reader, state, other }: Surprise): Dispute {
    const { rule, accesses, toWrite } = this.#events;
    const [writer, rival] = [accesses.writers[state] as number, accesses.writers[other] as number];
    const beginOf = (transaction: number): number => (rule === 'prefix' ? transaction + toWrite : transaction);
    const first: InferredEdge = {
      from: rival + toWrite,
      // This edge puts the interfering write before the write that was read. If the read returned the initial value, nothing can precede it, so make
      // the edge a self-loop, which is always rejected as a cycle.
      to: writer === none ? rival + toWrite : beginOf(writer),
      kind: kinds.ww,
      ...{ before: other, after: state, reader },
    };
    const second: InferredEdge =
      reader === none
        ? { from: writer + toWrite, to: rival, kind: kinds.ww, before: state, after: other, reader }
        : { from: reader, to: rival + toWrite, kind: kinds.rw, before: state, after: other, reader };
    return { first, second };
  }

  /**
   * Returns the cycle to report when both alternative edges are impossible regardless of any guess. It consists of the second alternative and a path
   * of forced edges back to that edge's source.
   */
  #cycle(order: EventOrder, { second }: Dispute): readonly CycleEdge[] | null {
    const path = shortestPath(order.graphWith(order.added), second.to, second.from);
    if (path === null) return null;
    const inferred = this.#shown.slice(0, order.added);
    return linksOf(this.#events, [second, ...path], [...inferred, second], (edge) => order.graphWith(edge));
  }
}

function merged(some: Choices, others: Choices): Choices {
  return [...new Set([...some, ...others])].sort((a, b) => a - b);
}

/**
 * A mismatch found while replaying the current order. There are two kinds:
 * - A wrong read: transaction `reader` read `state` in the history, but the key holds `other` in the replay.
 * - Overlapping writers, which snapshot isolation forbids: the writer of `state` began before the writer of `other` had finished. `reader` is then
 *   `none`.
 */
interface Surprise {
  readonly reader: number;
  readonly state: number;
  readonly other: number;
}

/** Executes the events in order, stopping when a read returns something other than what the history recorded. */
export class Replay {
  readonly #events: Events;
  readonly #order: EventOrder;
  /** Each key's state after the events executed so far. */
  readonly #current: Int32Array;
  /** The undo log. `#overwritten` lists the overwritten states in order, and `#counts` records its length before each event. */
  readonly #overwritten = new IntList();
  readonly #counts: Int32Array;
  #place = 0;

  constructor(events: Events, order: EventOrder) {
    const { writers, keyCount } = events.accesses;
    this.#events = events;
    this.#order = order;
    this.#current = Int32Array.from({ length: keyCount }, (_, key) => writers.length - keyCount + key);
    this.#counts = new Int32Array(order.nodes.length);
  }

  /** Executes events up to the next conflict and returns that conflict, or null if it reaches the end. */
  next(): Surprise | null {
    const { nodes } = this.#order;
    const { transactions, toWrite } = this.#events;
    for (; this.#place < nodes.length; this.#place++) {
      const node = nodes[this.#place] as number;
      this.#counts[this.#place] = this.#overwritten.length;
      const surprise =
        (node < transactions ? this.#read(node) : null) ??
        (node >= toWrite && node < toWrite + transactions ? this.#write(node - toWrite) : null);
      if (surprise !== null) return surprise;
    }
    return null;
  }

  /** Undoes all events at or after position `place` in the order. */
  goBackTo(place: number): void {
    this.#place = Math.min(place, this.#place);
    const { keys } = this.#events.accesses;
    while (this.#overwritten.length > (this.#counts[this.#place] as number)) {
      const state = this.#overwritten.pop();
      this.#current[keys[state] as number] = state;
    }
  }

  #read(reader: number): Surprise | null {
    const { readBegins, reads, keys } = this.#events.accesses;
    for (let at = readBegins[reader] as number; at < (readBegins[reader + 1] as number); at++) {
      const state = reads[at] as number;
      const other = this.#current[keys[state] as number] as number;
      if (other !== state) return { reader, state, other };
    }
    return null;
  }

  #write(writer: number): Surprise | null {
    const { rule, toWrite, accesses } = this.#events;
    const { writeBegins, writes, writers, keys, keyCount } = accesses;
    for (let at = writeBegins[writer] as number; at < (writeBegins[writer + 1] as number); at++) {
      const state = writes[at] as number;
      const key = keys[state] as number;
      const other = this.#current[key] as number;
      if (rule === 'snapshot' && other < writers.length - keyCount) {
        const hadEnded = this.#order.isBefore((writers[other] as number) + toWrite, writer);
        if (!hadEnded) return { reader: none, state, other };
      }
      this.#overwritten.push(other);
      this.#current[key] = state;
    }
    return null;
  }
}
