import { IntList } from '../int-list.ts';
import { type CycleEdge, type InferredEdge, linksOf } from './cycle-edges.ts';
import { type Choices, EventOrder } from './event-order.ts';
import type { Events } from './events.ts';
import { kinds, shortestPath } from './graph.ts';
import { none } from './versions.ts';

export type OrderDecision =
  | { readonly kind: 'holds' }
  /** No order is possible. `cycle` is the proof, or null if the known order already contains a cycle, which the cycle search reports. */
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
 * Searches for an event order in which every read returns the value recorded in the history, starting from an approximate order. Whenever a read
 * finds a different state, one of two edges must be added: the conflicting write either precedes the write that was read or follows the read. If only
 * one edge is possible, it is forced. Otherwise the search picks one, and switches to the other if that choice proves impossible, keeping unrelated
 * choices (conflict-directed backjumping, Prosser 1993). A result of "impossible" is therefore a proof, and any order found has been verified read by
 * read.
 */
export class OrderSearch {
  readonly #events: Events;
  readonly #order: EventOrder | null;
  /** `#shown` holds the added edges. For each one, `#others` holds the alternative edge, or null if there was no choice. */
  readonly #shown: InferredEdge[] = [];
  readonly #others: (InferredEdge | null)[] = [];

  /** `first` is a topological order of all nodes, or null if there is none. It is modified in place. */
  constructor(events: Events, first: Int32Array | null) {
    this.#events = events;
    this.#order = first === null ? null : new EventOrder(events.graph, first);
  }

  /**
   * Returns each event's position in the current order, indexed by the nodes of another event graph for the same transactions. A search for another
   * level can use these positions as its starting point. Returns null if there is no order.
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

  /** Adds one of the two edges to the graph. If neither is possible, adds nothing and returns the earlier choices that rule them out. */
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

  /** Replaces the last of the conflicting choices with its alternative, and removes all edges added after it. */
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
      // If the read observed the initial state, this edge is impossible, because no write precedes that state. Represent it as a self-loop.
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

  /** Returns the cycle that proves a contradiction. It consists of the dispute's `second` edge plus edges that do not depend on any choice. */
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
 * A conflict between the current order and the history: transaction `reader` observed `state`, but in this order the key holds `other`. `reader` is
 * `none` for a write-write conflict, in which the writer of `state` began before the writer of `other` had finished.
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
