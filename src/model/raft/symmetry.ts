import { entryOf } from '../../base/multimap.ts';
import { nodeNames } from '../../base/node-names.ts';
import type { Message } from '../../raft/protocol/messages.ts';
import type { ActorSymmetry } from '../actors/actor.ts';
import type { RaftInput } from './inputs.ts';
import { inOrder, type RaftLocal } from './local-state.ts';
import type { Past } from './past.ts';
import type { RaftScope } from './scope.ts';

/**
 * Renames the nodes in every value. The protocol core treats all members identically, and uses their order only for iteration. Requests are renamed
 * only with `compat`, where each node has its own request. `isSymmetric` determines which scopes allow renaming.
 */
export function raftSymmetry(scope: RaftScope): ActorSymmetry<RaftLocal, Message, RaftInput, Past> {
  const renamings = new Map<readonly number[], Renaming>();
  const renamed = <Value>(value: Value, permutation: readonly number[]): Value => {
    const renaming = entryOf(renamings, permutation, () => new Renaming(permutation, scope.compat === 'raft-lite'));
    return renaming.of(value, '') as Value;
  };
  return {
    local: (local, permutation) => {
      const { held, ...rest } = renamed(local, permutation);
      return { ...rest, held: inOrder(held) };
    },
    message: renamed,
    input: renamed,
    past: (past, permutation) => ({
      ...renamed(past, permutation),
      leaders: past.leaders.map(({ term, node }) => ({ term, node: permutation[node] as number })),
    }),
  };
}

/** Whether a scope's nodes may be renamed. This requires every node to be a member at all times. */
export function isSymmetric({ nodes, members, changes }: RaftScope): boolean {
  return members === nodes && changes.length === 0;
}

/** The fields that hold request IDs. */
const requestFields: readonly string[] = ['requestId', 'forwarded', 'delivered'];
/** The fields that list all members, sorted by name. Renaming leaves them unchanged. */
const memberFields: readonly string[] = ['configuration', 'members', 'target'];

/** Renames nodes in plain data. This affects every string, as well as lists that are ordered by node. */
class Renaming {
  readonly #permutation: readonly number[];
  readonly #renamesRequests: boolean;
  readonly #names: ReadonlyMap<string, string>;

  constructor(permutation: readonly number[], renamesRequests: boolean) {
    const names = nodeNames(permutation.length);
    this.#permutation = permutation;
    this.#renamesRequests = renamesRequests;
    this.#names = new Map(names.map((name, id) => [name, names[permutation[id] as number] as string]));
  }

  /** Renames the nodes in a value. `field` names the field that holds the value, either directly or as a list item. */
  of(value: unknown, field: string): unknown {
    if (typeof value === 'string') return value.replace(/\bn\d+\b/g, (name) => this.#names.get(name) ?? name);
    if (typeof value === 'number') return requestFields.includes(field) ? this.#request(value) : value;
    if (typeof value !== 'object' || value === null || memberFields.includes(field)) return value;
    if (value instanceof Uint8Array) return value.map((request) => this.#request(request));
    if (!Array.isArray(value)) {
      return Object.fromEntries(Object.entries(value).map(([name, part]) => [name, this.of(part, name)]));
    }
    const items = value.map((item) => this.of(item, field));
    if (field === 'votes') return items.sort();
    // `progress` holds one item per member, in member order, so renaming must also reorder its items.
    return field === 'progress' ? items.map((_, id) => items[this.#permutation.indexOf(id)]) : items;
  }

  /** Renames a request ID. This is needed only with `compat`, where node `id` owns request `id + 1` and the payload equals the request ID. */
  #request(requestId: number): number {
    return this.#renamesRequests ? (this.#permutation[requestId - 1] as number) + 1 : requestId;
  }
}
