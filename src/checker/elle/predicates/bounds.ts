// Places a read among the states of a key, if all that is known is a set of states of which it saw
// one. It follows their first, and precedes whatever follows them all. Only the known version order
// is used, which is partial. The state `none`, the start, precedes all others.

import type { VersionEdge } from '../registers/version-order.ts';
import { none } from '../versions.ts';

export interface Bounds {
  /** The possible state that precedes all other possible ones, if there is one. */
  readonly first: number | undefined;
  /** The states that follow all possible ones, and the earliest of those. */
  readonly later: readonly number[];
  readonly next: readonly number[];
  /** Whether each state between those bounds is a possible one, so that they say everything. */
  readonly isExact: boolean;
}

type Neighbours = ReadonlyMap<number, readonly number[]>;

export class KnownOrder {
  readonly #successors = new Map<number, number[]>();
  readonly #predecessors = new Map<number, number[]>();

  constructor(edgesByKey: ReadonlyMap<number, readonly VersionEdge[]>) {
    for (const edges of edgesByKey.values()) {
      for (const { from, to } of edges) {
        this.#successors.getOrInsert(from, []).push(to);
        this.#predecessors.getOrInsert(to, []).push(from);
      }
    }
  }

  /** Returns the states that precede at least one of the given ones. */
  before(states: readonly number[]): Set<number> {
    const earlier = reach(this.#predecessors, states);
    return states.some((state) => state !== none) ? earlier.add(none) : earlier;
  }

  /** `possible` is a part of `all`, and not empty. */
  bounds(possible: readonly number[], all: readonly number[]): Bounds {
    const [first, second] = this.#earliest(possible);
    const superseded = this.before(possible);
    let later = all.filter((state) => state !== none);
    for (const last of possible.filter((state) => state !== none && !superseded.has(state))) {
      if (later.length > 0) {
        const following = reach(this.#successors, [last]);
        later = later.filter((state) => following.has(state));
      }
    }

    const next = this.#earliest(later);
    if (first === undefined || second !== undefined) {
      return { first: undefined, later, next, isExact: false };
    }
    const earlier = this.before([first]);
    const placed = possible.length + later.length + all.filter((state) => earlier.has(state)).length;
    return { first, later, next, isExact: placed === all.length };
  }

  #earliest(states: readonly number[]): readonly number[] {
    if (states.includes(none)) {
      return [none];
    }
    const following = reach(this.#successors, states);
    return states.filter((state) => !following.has(state));
  }
}

/** Returns what at least one step leads to. */
function reach(neighbours: Neighbours, starts: readonly number[]): Set<number> {
  const reached = new Set<number>();
  const pending = [...starts];
  while (pending.length > 0) {
    for (const other of neighbours.get(pending.pop()!) ?? []) {
      if (!reached.has(other)) {
        reached.add(other);
        pending.push(other);
      }
    }
  }
  return reached;
}
