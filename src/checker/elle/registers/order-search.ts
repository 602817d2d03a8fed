// The search that decides serializability, snapshot isolation and prefix consistency for registers.
// `Replay` finds the first read that the current order gets wrong, `OrderSearch` chooses an edge
// that repairs it, and `EventOrder` reorders the events to fit that edge.
//
// The *events* are the nodes of a graph whose edges mean "comes before". Transaction `t` reads at
// node `t`, and writes at node `t + writeOffset`. Any other nodes are *helpers*, which only connect
// transactions. The graph's `rule` says what is checked:
//
// - `serial`: a transaction reads and writes in one event, so `writeOffset` is 0.
// - `snapshot`: it writes after it reads, and nobody else writes the same keys in between.
// - `prefix`: like `snapshot`, but others may write the same keys in between.
//
// Among states, the initial values have the highest IDs. `Choices` is an ascending list of the
// search's guesses, each given by its index among the added edges.

import { IntList } from '../../../base/int-list.ts';
import { edgeKinds, shortestPath } from '../cycles/graph.ts';
import { none } from '../versions.ts';
import { type CycleEdge, type InferredEdge, toCycleEdges } from './cycle-edges.ts';
import { type Choices, EventOrder } from './event-order.ts';
import type { EventGraph } from './events.ts';
import { noPreference } from './initial-order.ts';

export type OrderDecision =
  | { readonly kind: 'holds' }
  /**
   * No order is possible. `cycle` is the proof. It is null if the dependencies already formed a
   * cycle before the search added anything, because the separate cycle search reports that.
   */
  | { readonly kind: 'violated'; readonly cycle: readonly CycleEdge[] | null }
  | { readonly kind: 'undecided'; readonly reason: 'time' | 'steps' };

/**
 * Limits for a search. `steps` caps the number of edges traversed plus events moved. A typical
 * machine performs about 50 million steps per second.
 */
export interface SearchBudget {
  readonly steps: number;
  deadlineReached(): boolean;
}

/**
 * Two alternative orderings of transactions, as graph edges. The search for a valid order must add
 * one of them.
 */
interface EdgeChoice {
  readonly first: InferredEdge;
  readonly second: InferredEdge;
}

/**
 * Searches for an order of the transactions' read and write events in which every read returns the
 * value recorded in the history. It starts from an approximate order, replays it, and repairs each
 * mismatch.
 *
 * Suppose that read R returned the value of write W, but the replay has another write X between
 * them. Then X must come either before W or after R, and the search adds one of these two edges. If
 * one would create a cycle, the other is forced. Otherwise the search guesses. After a
 * contradiction, it reverses the latest guess that contributed to it (conflict-directed
 * backjumping, Prosser 1993).
 *
 * The search is exhaustive, so a `violated` result is a proof. Any order found has been verified
 * read by read.
 */
export class OrderSearch {
  readonly #events: EventGraph;
  readonly #order: EventOrder | null;
  /**
   * `#addedEdges` lists the edges that the search has added. If an edge was a guess, the same index
   * of `#alternatives` holds the alternative to try when backtracking. If it was forced, that entry
   * is null.
   */
  readonly #addedEdges: InferredEdge[] = [];
  readonly #alternatives: (InferredEdge | null)[] = [];

  /**
   * `first` is a topological order of all nodes, or null if there is none. It is modified in place.
   */
  constructor(events: EventGraph, first: Int32Array | null) {
    this.#events = events;
    this.#order = first === null ? null : new EventOrder(events.graph, first);
  }

  /**
   * Exports the current order so that a search for another isolation level can start from it. The
   * argument is that search's event graph, which covers the same transactions but may number its
   * nodes differently. Returns a position for each of its nodes, or null if this search has no
   * order.
   */
  positionsFor({ transactions, writeOffset, graph }: EventGraph): Int32Array | null {
    if (this.#order === null) {
      return null;
    }
    const positions = new Int32Array(graph.starts.length - 1).fill(noPreference);
    this.#order.nodes.forEach((node, position) => {
      const writer = node - this.#events.writeOffset;
      if (node < transactions) {
        positions[node] = position;
      }
      if (writer >= 0 && writer < transactions) {
        positions[writer + writeOffset] = position;
      }
    });
    return positions;
  }

  run(budget: SearchBudget): OrderDecision {
    const order = this.#order;
    if (order === null) {
      return { kind: 'violated', cycle: null };
    }

    const replay = new Replay(this.#events, order);
    for (let mismatch = replay.next(); mismatch !== null; mismatch = replay.next()) {
      if (order.steps > budget.steps) {
        return { kind: 'undecided', reason: 'steps' };
      }
      if (budget.deadlineReached()) {
        return { kind: 'undecided', reason: 'time' };
      }

      const choice = this.#choiceFor(mismatch);
      const conflict = this.#resolve(order, choice);
      if (conflict !== null) {
        // A contradiction that depends on no guess is final.
        if (conflict.length === 0) {
          return { kind: 'violated', cycle: this.#cycle(order, choice) };
        }
        this.#backjump(order, conflict);
      }
      replay.rewindTo(order.takeFirstMoved());
    }
    return { kind: 'holds' };
  }

  /**
   * Adds one of two alternative edges to the graph and returns null. If both would create a cycle,
   * adds nothing and returns the earlier guesses that are responsible.
   */
  #resolve(order: EventOrder, { first, second }: EdgeChoice): Choices | null {
    const firstConflict = order.findConflict(first.from, first.to);
    const secondConflict = order.findConflict(second.from, second.to);
    if (firstConflict !== null && secondConflict !== null) {
      return mergeChoices(firstConflict, secondConflict);
    }

    if (firstConflict !== null) {
      this.#addForced(order, second, firstConflict);
    } else if (secondConflict !== null) {
      this.#addForced(order, first, secondConflict);
    } else {
      // Neither ordering creates a cycle, so choose the one that changes the current topological
      // order less.
      const isFirstNearer = order.distance(first.to, first.from) < order.distance(second.to, second.from);
      const chosen = isFirstNearer ? first : second;
      const other = isFirstNearer ? second : first;
      this.#addGuess(order, chosen, other);
    }
    return null;
  }

  /**
   * Backtracks after a contradiction. `conflict` lists the guesses that caused it. Removes the
   * latest of them and all edges added since, then adds that guess's alternative.
   */
  #backjump(order: EventOrder, conflict: Choices): void {
    const last = conflict.at(-1)!;
    const other = this.#alternatives[last]!;
    order.rollBackTo(last);
    this.#addForced(order, other, conflict.slice(0, -1));
  }

  /** Adds an edge that follows from the guesses in `causes`. */
  #addForced(order: EventOrder, edge: InferredEdge, causes: Choices): void {
    this.#addedEdges[order.addedCount] = edge;
    this.#alternatives[order.addedCount] = null;
    order.add(edge.from, edge.to, edge.kind, causes);
  }

  #addGuess(order: EventOrder, edge: InferredEdge, alternative: InferredEdge): void {
    this.#addedEdges[order.addedCount] = edge;
    this.#alternatives[order.addedCount] = alternative;
    order.add(edge.from, edge.to, edge.kind, null);
  }

  /**
   * Returns the two ways to move the interfering write `other` out of the way: earlier, or later.
   */
  #choiceFor({ reader, state, other }: ReplayMismatch): EdgeChoice {
    const { rule, accesses, writeOffset } = this.#events;
    const writer = accesses.writers[state]!;
    const otherWriter = accesses.writers[other]!;
    // Returns the event of a transaction before which an earlier writer of the same key must have
    // finished: the read of its snapshot or, under the `prefix` rule, its write.
    const beginOf = (transaction: number): number => (rule === 'prefix' ? transaction + writeOffset : transaction);

    const first: InferredEdge = {
      from: otherWriter + writeOffset,
      // This edge puts the interfering write before the write that was read. If the read returned
      // the initial value, nothing can precede it, so make the edge a self-loop, which is always
      // rejected as a cycle.
      to: writer === none ? otherWriter + writeOffset : beginOf(writer),
      kind: edgeKinds.ww,
      before: other,
      after: state,
      reader,
    };

    // This edge puts the interfering write after the read. If the mismatch is that two writers
    // overlap, it makes `otherWriter` begin after `writer` has finished.
    const second: InferredEdge =
      reader === none
        ? { from: writer + writeOffset, to: otherWriter, kind: edgeKinds.ww, before: state, after: other, reader }
        : { from: reader, to: otherWriter + writeOffset, kind: edgeKinds.rw, before: state, after: other, reader };
    return { first, second };
  }

  /**
   * Returns the cycle to report when both alternative edges are impossible regardless of any guess.
   * It consists of the second alternative and a path of forced edges back to that edge's source.
   */
  #cycle(order: EventOrder, { second }: EdgeChoice): readonly CycleEdge[] | null {
    const path = shortestPath(order.graphWith(order.addedCount), second.to, second.from);
    if (path === null) {
      return null;
    }
    const inferred = this.#addedEdges.slice(0, order.addedCount);
    return toCycleEdges(this.#events, [second, ...path], [...inferred, second], (edge) => order.graphWith(edge));
  }
}

function mergeChoices(left: Choices, right: Choices): Choices {
  return [...new Set([...left, ...right])].sort((a, b) => a - b);
}

/**
 * A mismatch found while replaying the current order. There are two kinds:
 * - A wrong read: transaction `reader` read `state` in the history, but the key holds `other` in
 *   the replay.
 * - Overlapping writers, which snapshot isolation forbids: the writer of `state` began before the
 *   writer of `other` had finished. `reader` is then `none`.
 */
interface ReplayMismatch {
  readonly reader: number;
  readonly state: number;
  readonly other: number;
}

/**
 * Executes the events in order, stopping when a read returns something other than what the history
 * recorded.
 */
class Replay {
  readonly #events: EventGraph;
  readonly #order: EventOrder;
  /** Each key's state after the events executed so far. */
  readonly #current: Int32Array;
  /**
   * The undo log. `#overwritten` lists the overwritten states in order, and `#undoLengths` records
   * its length before each event.
   */
  readonly #overwritten = new IntList();
  readonly #undoLengths: Int32Array;
  #position = 0;

  constructor(events: EventGraph, order: EventOrder) {
    const { writers, keyCount } = events.accesses;
    this.#events = events;
    this.#order = order;
    const firstInitialState = writers.length - keyCount;
    this.#current = Int32Array.from({ length: keyCount }, (_, key) => firstInitialState + key);
    this.#undoLengths = new Int32Array(order.nodes.length);
  }

  /** Executes events up to the next mismatch and returns it, or null if there is none. */
  next(): ReplayMismatch | null {
    const { nodes } = this.#order;
    for (; this.#position < nodes.length; this.#position++) {
      const node = nodes[this.#position]!;
      this.#undoLengths[this.#position] = this.#overwritten.length;
      const mismatch = this.#execute(node);
      if (mismatch !== null) {
        return mismatch;
      }
    }
    return null;
  }

  /** Undoes all events at or after position `position` in the order. */
  rewindTo(position: number): void {
    this.#position = Math.min(position, this.#position);
    const { keys } = this.#events.accesses;
    while (this.#overwritten.length > this.#undoLengths[this.#position]!) {
      const state = this.#overwritten.pop();
      this.#current[keys[state]!] = state;
    }
  }

  /**
   * Executes a node: the reads of a transaction, its writes, both (under `serial`), or nothing (a
   * helper node).
   */
  #execute(node: number): ReplayMismatch | null {
    const { transactions, writeOffset } = this.#events;
    const wrongRead = node < transactions ? this.#read(node) : null;
    if (wrongRead !== null) {
      return wrongRead;
    }
    const writer = node - writeOffset;
    return writer >= 0 && writer < transactions ? this.#write(writer) : null;
  }

  #read(reader: number): ReplayMismatch | null {
    const { readStarts, reads, keys } = this.#events.accesses;
    for (let i = readStarts[reader]!; i < readStarts[reader + 1]!; i++) {
      const state = reads[i]!;
      const key = keys[state]!;
      const other = this.#current[key]!;
      if (other !== state) {
        return { reader, state, other };
      }
    }
    return null;
  }

  #write(writer: number): ReplayMismatch | null {
    const { rule, writeOffset, accesses } = this.#events;
    const { writeStarts, writes, writers, keys } = accesses;
    for (let i = writeStarts[writer]!; i < writeStarts[writer + 1]!; i++) {
      const state = writes[i]!;
      const key = keys[state]!;
      const other = this.#current[key]!;
      if (rule === 'snapshot' && writers[other] !== none) {
        const hadEnded = this.#order.isBefore(writers[other]! + writeOffset, writer);
        if (!hadEnded) {
          return { reader: none, state, other };
        }
      }
      this.#overwritten.push(other);
      this.#current[key] = state;
    }
    return null;
  }
}
