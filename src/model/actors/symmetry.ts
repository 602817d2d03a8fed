import { newFingerprint } from '../fingerprint.ts';
import { hashPlain } from '../plain-hash.ts';
import type { ActorSymmetry, ActorSystem, ActorView } from './actor.ts';
import type { ComponentStore } from './component-store.ts';
import type { Envelope } from './transitions.ts';

/**
 * Symmetry reduction: the search visits only one of the states that differ by a permutation of the
 * actors.
 *
 * A permutation renames the actors everywhere: in local states, in messages and in the history (the
 * model's record of past events). If the actors behave identically, the successors of a renamed
 * state are the renamed successors of the original. A property that refers to no specific actor
 * holds in both states or in neither, so one state can represent all of its renamings. (Clarke,
 * Emerson, Jha, Sistla: Symmetry Reductions in Model Checking, 1998.)
 *
 * The search never rewrites states. Instead, it defines a state's fingerprint as the minimum over
 * all permutations, so all renamings share one fingerprint. The paths it finds are therefore real
 * executions: no step requires a renaming.
 *
 * The reduction is sound if the actors behave identically, `ActorSymmetry` renames every reference
 * to an actor, and no property refers to a specific actor. The tests compare reduced searches with
 * unreduced ones.
 */
export class Permutations<Local, Message, Input, History> {
  readonly #store: ComponentStore;
  readonly #symmetry: ActorSymmetry<Local, Message, Input, History>;
  readonly #permutations: readonly (readonly number[])[];
  /** For each permutation, the counterpart of each input (see `permuteInputs`). */
  readonly #inputMappings: readonly (readonly number[])[];
  /** The cached results of `inputs`. */
  readonly #inputs = new Map<number, readonly number[]>();
  /**
   * The hash of each actor state, message and history under each permutation of the actors.
   * `hashesOf` may reallocate this array, so do not cache it.
   */
  hashes: Int32Array;
  #isHashed = new Uint8Array(initialCapacity);
  readonly #hash = newFingerprint();

  constructor(
    system: ActorSystem<Local, Message, Input, History>,
    symmetry: ActorSymmetry<Local, Message, Input, History>,
    store: ComponentStore,
  ) {
    this.#store = store;
    this.#symmetry = symmetry;
    this.#permutations = permutationsOf(system.names.map((_, id) => id));
    this.#inputMappings = this.#permutations.map((permutation) => permuteInputs(system, symmetry, permutation));
    this.hashes = new Int32Array(2 * this.count * initialCapacity);
  }

  /** The number of permutations. Permutation 0 is the identity. */
  get count(): number {
    return this.#permutations.length;
  }

  /**
   * An input is an external event, such as a client request, and bit `i` of `delivered` says
   * whether input `i` has been delivered. Returns this bitmask as it would be under each
   * permutation. For example, swapping actors 0 and 1 turns "actor 0's input was delivered" into
   * "actor 1's input was delivered".
   */
  inputs(delivered: number): readonly number[] {
    return this.#inputs.getOrInsertComputed(delivered, () =>
      this.#inputMappings.map((mapping) => permuteBits(delivered, mapping)),
    );
  }

  /**
   * Hashes a part of a state, such as a message, under every permutation of the actors. `part` is
   * its ID in the `ComponentStore`. Returns the offset at which the results start in `hashes`. Each
   * 64-bit hash occupies two consecutive elements.
   */
  hashesOf(part: number): number {
    const offset = 2 * this.count * part;
    if (this.#isHashed[part] !== 1) {
      this.#hashAllPermutations(part, offset);
    }
    return offset;
  }

  #hashAllPermutations(part: number, offset: number): void {
    while (part >= this.#isHashed.length) {
      this.#grow();
    }
    for (const [index, permutation] of this.#permutations.entries()) {
      hashPlain(this.#permute(this.#store.value(part), permutation), this.#hash);
      this.hashes.set(this.#hash, offset + 2 * index);
    }
    this.#isHashed[part] = 1;
  }

  #grow(): void {
    const hashes = new Int32Array(2 * this.hashes.length);
    const isHashed = new Uint8Array(2 * this.#isHashed.length);
    hashes.set(this.hashes);
    isHashed.set(this.#isHashed);
    this.hashes = hashes;
    this.#isHashed = isHashed;
  }

  /**
   * Renames the actors in one part of a state. The part's fields determine whether it is a message,
   * a history or an actor state.
   */
  #permute(part: unknown, permutation: readonly number[]): unknown {
    const symmetry = this.#symmetry;
    const value = part as Envelope<Message> | { readonly history: History } | ActorView<Local>;
    if ('message' in value) {
      return {
        from: permutation[value.from],
        to: permutation[value.to],
        message: symmetry.message(value.message, permutation),
      };
    }
    if ('history' in value) {
      return { history: symmetry.history(value.history, permutation) };
    }
    return { ...value, id: permutation[value.id], local: symmetry.local(value.local, permutation) };
  }
}

/** The initial capacity of `hashes`, in state parts. */
const initialCapacity = 4096;

/** Moves each bit `i` to position `mapping[i]`. */
function permuteBits(bits: number, mapping: readonly number[]): number {
  let permuted = 0;
  for (const [from, to] of mapping.entries()) {
    if ((bits & (1 << from)) !== 0) {
      permuted |= 1 << to;
    }
  }
  return permuted;
}

/**
 * Maps each input's index to the index of its counterpart under a permutation of the actors. For
 * example, if actors 0 and 1 are swapped, an input for actor 0 maps to the equivalent input for
 * actor 1. An input without a fixed receiver (`to: 'any'`) maps to itself. Among identical inputs,
 * the nth maps to the nth counterpart, so the mapping is one-to-one.
 */
function permuteInputs<Local, Message, Input, History>(
  { inputs }: ActorSystem<Local, Message, Input, History>,
  symmetry: ActorSymmetry<Local, Message, Input, History>,
  permutation: readonly number[],
): number[] {
  const names = inputs.map(({ to, input }) => JSON.stringify([to, input]));
  return inputs.map(({ to, input }, index) => {
    if (to === 'any') {
      return index;
    }
    const permuted = JSON.stringify([permutation[to], symmetry.input(input, permutation)]);
    const occurrence = names.slice(0, index).filter((name) => name === names[index]).length;
    const counterparts = [...names.keys()].filter((other) => names[other] === permuted);
    return counterparts[occurrence] ?? -1;
  });
}

/** Returns all permutations of `items`, starting with the original order. */
function permutationsOf(items: readonly number[]): number[][] {
  if (items.length === 0) {
    return [[]];
  }
  return items.flatMap((first) =>
    permutationsOf(items.filter((item) => item !== first)).map((rest) => [first, ...rest]),
  );
}
