import { nodeNames } from '../../base/node-names.ts';
import type { Message } from '../../raft/protocol/messages.ts';
import type { ActorSymmetry } from '../actors/actor.ts';
import type { RaftHistory } from './history.ts';
import type { RaftInput } from './inputs.ts';
import { type RaftLocal, sortHeldEffects } from './local-state.ts';
import type { RaftScope } from './scope.ts';

/**
 * Defines symmetry reduction for the Raft model: how to permute the node names in states, messages,
 * inputs and the history. This is sound because the protocol core treats all members identically,
 * and uses their order only for iteration. Use it only for model settings (`scope`) that satisfy
 * `isSymmetric`.
 *
 * `scope.compat` can make the model mimic that of raft-lite, another Raft library. Each node then
 * has its own client request, so request IDs are permuted along with the nodes.
 */
export function raftSymmetry(scope: RaftScope): ActorSymmetry<RaftLocal, Message, RaftInput, RaftHistory> {
  const permutations = new Map<readonly number[], NodePermutation>();
  const permute = <Value>(value: Value, permutation: readonly number[]): Value => {
    const nodePermutation = permutations.getOrInsertComputed(
      permutation,
      () => new NodePermutation(permutation, scope.compat === 'raft-lite'),
    );
    return nodePermutation.apply(value, '') as Value;
  };

  return {
    local: (local, permutation) => {
      const { heldEffects, ...rest } = permute(local, permutation);
      return { ...rest, heldEffects: sortHeldEffects(heldEffects) };
    },
    message: permute,
    input: permute,
    history: (history, permutation) => ({
      ...permute(history, permutation),
      leaders: history.leaders.map(({ term, node }) => ({ term, node: permutation[node]! })),
    }),
  };
}

/**
 * Whether symmetry reduction is sound for these model settings. The nodes are interchangeable only
 * if every node is a member at all times.
 */
export function isSymmetric({ nodes, members, changes }: RaftScope): boolean {
  return members === nodes && changes.length === 0;
}

/** The fields that hold request IDs. */
const requestFields: readonly string[] = ['requestId', 'requestIds', 'forwarded', 'delivered'];
/**
 * The fields that list all members, sorted by name. They are skipped when renaming nodes, because
 * permuting all the names and sorting them again would give the same list.
 */
const memberFields: readonly string[] = ['configuration', 'members', 'target'];

/**
 * Applies a permutation of the nodes to plain data. It replaces node names such as `n1` in every
 * string, and reorders lists that have one item per node.
 */
class NodePermutation {
  readonly #permutation: readonly number[];
  readonly #permutesRequests: boolean;
  readonly #names: ReadonlyMap<string, string>;

  constructor(permutation: readonly number[], permutesRequests: boolean) {
    const names = nodeNames(permutation.length);
    this.#permutation = permutation;
    this.#permutesRequests = permutesRequests;
    this.#names = new Map(permutation.map((newId, id) => [names[id]!, names[newId]!]));
  }

  /**
   * Renames the nodes in a value. `field` is the name of the property that holds the value or its
   * enclosing list. It identifies values that need special handling, such as request IDs.
   */
  apply(value: unknown, field: string): unknown {
    if (typeof value === 'string') {
      return value.replace(/\bn\d+\b/g, (name) => this.#names.get(name) ?? name);
    }
    if (typeof value === 'number') {
      return requestFields.includes(field) ? this.#permuteRequestId(value) : value;
    }
    if (typeof value !== 'object' || value === null || memberFields.includes(field)) {
      return value;
    }
    if (value instanceof Uint8Array) {
      return value.map((request) => this.#permuteRequestId(request));
    }
    if (!Array.isArray(value)) {
      return Object.fromEntries(Object.entries(value).map(([name, part]) => [name, this.apply(part, name)]));
    }

    const items = value.map((item) => this.apply(item, field));
    if (field === 'votes') {
      return items.sort();
    }
    // `progress` holds one item per member, in member order, so renaming must also reorder its
    // items.
    return field === 'progress' ? items.map((_, id) => items[this.#permutation.indexOf(id)]) : items;
  }

  /**
   * Permutes a request ID along with the nodes. This applies only when mimicking raft-lite's model,
   * where node `i` always receives request `i + 1`. If node `i` becomes node `j`, request `i + 1`
   * becomes `j + 1`. Payloads are mapped the same way, because a payload is its request's ID.
   */
  #permuteRequestId(requestId: number): number {
    return this.#permutesRequests ? this.#permutation[requestId - 1]! + 1 : requestId;
  }
}
