import type { ActorSymmetry } from '../../src/model/actors/actor.ts';
import { ComponentStore } from '../../src/model/actors/component-store.ts';
import { type SystemState, stateLayout } from '../../src/model/actors/state-hash.ts';
import type { RaftModel } from '../../src/model/raft/raft-model.ts';
import type { RaftScope } from '../../src/model/raft/scope.ts';

/**
 * An independent implementation of node permutation: every value that looks like a node name or ID
 * is renamed, and per-node lists are reordered. The tests compare the model's symmetry reduction
 * against it.
 */
export type Permutation = readonly number[];

export const permutations: readonly Permutation[] = [
  [0, 1, 2],
  [0, 2, 1],
  [1, 0, 2],
  [1, 2, 0],
  [2, 0, 1],
  [2, 1, 0],
];

export function inverse(permutation: Permutation): Permutation {
  return permutation.map((_, id) => permutation.indexOf(id));
}

/**
 * `key` is the property that holds the value. If `requests` is true, request IDs and payloads are
 * one-based node IDs.
 */
export function renamed(value: unknown, permutation: Permutation, requests: boolean, key = ''): unknown {
  const node = (id: number): number => permutation[id]!;
  if (typeof value === 'string') {
    return value.replace(/\bn([1-9])\b/g, (_, id) => `n${node(Number(id) - 1) + 1}`);
  }
  if (typeof value === 'number') {
    if (['id', 'node', 'from', 'to'].includes(key)) {
      return node(value);
    }
    return requests && ['requestId', 'forwarded', 'delivered'].includes(key) ? node(value - 1) + 1 : value;
  }
  if (value instanceof Uint8Array) {
    return requests ? value.map((byte) => node(byte - 1) + 1) : value;
  }
  // Session IDs are not node IDs.
  if (key === 'sessions') {
    return value;
  }
  if (Array.isArray(value)) {
    const items = value.map((item) => renamed(item, permutation, requests, key));
    if (key === 'progress') {
      return value.map((_, id) => items[permutation.indexOf(id)]);
    }
    if (key === 'votes') {
      return items.sort();
    }
    if (items.every(isMember)) {
      return items.sort((a, b) => (a.id < b.id ? -1 : 1));
    }
    return key === 'heldEffects' ? items.sort(byReceiver) : items;
  }
  if (typeof value !== 'object' || value === null) {
    return value;
  }
  return Object.fromEntries(
    Object.entries(value).map(([name, part]) => [name, renamed(part, permutation, requests, name)]),
  );
}

/** Members are in the order of their names. */
function isMember(item: unknown): item is { readonly id: string } {
  return typeof item === 'object' && item !== null && 'role' in item;
}

/** Effects that wait for the same write are in the order of their receivers, if they have any. */
function byReceiver(a: unknown, b: unknown): number {
  const [first, second] = [a, b] as [Held, Held];
  const to = first.to ?? '';
  const other = second.to ?? '';
  return first.afterWrite - second.afterWrite || to.localeCompare(other, 'en');
}

interface Held {
  readonly afterWrite: number;
  readonly to?: string;
}

/** The contents of a part, and its renaming by the model's own symmetry. */
export function renamedBy<L, M, I, P>(
  symmetry: ActorSymmetry<L, M, I, P>,
  part: unknown,
  permutation: Permutation,
): unknown {
  const value = part as { history: P } | { from: number; to: number; message: M } | { id: number; local: L };
  if ('history' in value) {
    return { history: symmetry.history(value.history, permutation) };
  }
  if ('message' in value) {
    return {
      from: permutation[value.from],
      to: permutation[value.to],
      message: symmetry.message(value.message, permutation),
    };
  }
  return { ...value, id: permutation[value.id], local: symmetry.local(value.local, permutation) };
}

/** Renames states of a model without symmetry, and compares them by content. */
export class Renamer {
  readonly #requests: boolean;
  readonly #ordered: boolean;
  readonly #nodes: number;
  readonly #store: ComponentStore;
  /** The ID of each part under each permutation. */
  readonly #cache = new Map<number, readonly number[]>();

  constructor(model: RaftModel, { nodes, compat, network }: RaftScope) {
    this.#nodes = nodes;
    this.#requests = compat === 'raft-lite';
    this.#ordered = network === 'ordered';
    this.#store = new ComponentStore(model.memory);
  }

  /** The parts that a state consists of. */
  partsOf(state: SystemState): readonly number[] {
    return state.slice(stateLayout.history);
  }

  value(part: number): unknown {
    return this.#store.value(part);
  }

  renamed(state: SystemState, order: number): SystemState {
    const permutation = permutations[order]!;
    const words = [state[stateLayout.crashes]!, this.#inputs(state[stateLayout.inputs]!, permutation)];
    const parts = this.partsOf(state).map((part) => this.#part(part, order));
    words.push(parts[0]!);
    for (let id = 0; id < this.#nodes; id++) {
      words.push(parts[1 + permutation.indexOf(id)]!);
    }
    return [...words, ...this.#sortMessages(parts.slice(1 + this.#nodes))];
  }

  /** A key shared by all permutations of a state. */
  kind(state: SystemState): string {
    return permutations.reduce((minimum, _, order) => {
      const text = this.renamed(state, order).join();
      return minimum === '' || text < minimum ? text : minimum;
    }, '');
  }

  #part(part: number, order: number): number {
    const cached = this.#cache.get(part);
    if (cached !== undefined) {
      return cached[order]!;
    }
    const value = this.value(part);
    const ids = permutations.map((permutation) => this.#store.idOf(renamed(value, permutation, this.#requests)));
    this.#cache.set(part, ids);
    return ids[order]!;
  }

  /** If each node has its own input, node `id` has input `id`. */
  #inputs(delivered: number, permutation: Permutation): number {
    if (!this.#requests) {
      return delivered;
    }
    return permutation.reduce((bits, to, from) => ((delivered & (1 << from)) === 0 ? bits : bits | (1 << to)), 0);
  }

  /** Sorts messages as the network does: by ID, or by channel and then send order. */
  #sortMessages(messages: readonly number[]): number[] {
    const sortKey = (message: number): number => {
      if (!this.#ordered) {
        return message;
      }
      const { from, to } = this.value(message) as { from: number; to: number };
      return from * this.#nodes + to;
    };
    return [...messages].sort((a, b) => sortKey(a) - sortKey(b));
  }
}
