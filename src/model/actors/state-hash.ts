import { mixBits } from '../../base/mix-bits.ts';
import { type Fingerprint, finalizeHash } from '../fingerprint.ts';
import type { ComponentStore } from './component-store.ts';
import type { Permutations } from './symmetry.ts';

/**
 * The state of an actor system, encoded as `[crashes, inputs, history, ...actors, ...messages]`.
 * `crashes` counts the crashes so far, and `inputs` is a bitmask of the external inputs delivered
 * so far. The remaining elements are IDs of values in the component store, which holds each
 * distinct value once, along with its hash.
 */
export type SystemState = readonly number[];
/** The index of each element in a `SystemState`. `nodes` is the index of the first actor. */
export const stateLayout = { crashes: 0, inputs: 1, history: 2, nodes: 3 } as const;

/**
 * Computes a state's fingerprint from the content hashes of its parts, so fingerprints are stable
 * across runs. The hashes are summed, so the order of the parts does not matter. If the network
 * delivers in order, each message's position in its channel is first mixed into its hash. With
 * symmetry reduction, the fingerprint is the minimum over all permutations of the actors.
 */
export class StateHasher<Local, Message, Input, History> {
  readonly #store: ComponentStore;
  readonly #permutations: Permutations<Local, Message, Input, History> | null;
  readonly #messagesStart: number;
  readonly #channelOf: ((envelope: number) => number) | null;
  /** The high and low halves of the hash sum for each permutation of the actors. */
  readonly #sums: Int32Array;

  /**
   * `messagesStart` is the index of the first message in a state. `channelOf` returns a message's
   * channel, and is null for unordered networks.
   */
  constructor(
    store: ComponentStore,
    permutations: Permutations<Local, Message, Input, History> | null,
    messagesStart: number,
    channelOf: ((envelope: number) => number) | null,
  ) {
    this.#store = store;
    this.#permutations = permutations;
    this.#messagesStart = messagesStart;
    this.#channelOf = channelOf;
    this.#sums = new Int32Array(2 * (permutations?.count ?? 1));
  }

  compute(state: SystemState, into: Fingerprint): void {
    if (this.#permutations === null) {
      this.#hashPlain(state, into);
    } else {
      this.#hashSymmetric(state, this.#permutations, into);
    }
  }

  #hashPlain(state: SystemState, into: Fingerprint): void {
    const store = this.#store;
    const isOrdered = this.#channelOf !== null;
    let high = mixBits(state[stateLayout.crashes]! + 1);
    let low = mixBits(state[stateLayout.inputs]!);

    for (let index = stateLayout.history; index < state.length; index++) {
      const part = state[index]!;
      const queuePosition = isOrdered ? this.#queuePosition(state, index) : 0;
      high = (high + mixQueuePosition(store.high(part), queuePosition)) | 0;
      low = (low + mixQueuePosition(store.low(part), queuePosition)) | 0;
    }
    finalizeHash(high, low, into);
  }

  #hashSymmetric(
    state: SystemState,
    permutations: Permutations<Local, Message, Input, History>,
    into: Fingerprint,
  ): void {
    // Compute the sum of `#hashPlain` for all permutations at once.
    const sums = this.#sums;
    const crashes = mixBits(state[stateLayout.crashes]! + 1);
    const inputs = permutations.inputs(state[stateLayout.inputs]!);
    for (let index = 0; index < sums.length; index += 2) {
      sums[index] = crashes;
      sums[index + 1] = mixBits(inputs[index >> 1]!);
    }

    for (let index = stateLayout.history; index < state.length; index++) {
      const offset = permutations.hashesOf(state[index]!);
      const { hashes } = permutations;
      const queuePosition = this.#queuePosition(state, index);
      for (let i = 0; i < sums.length; i++) {
        sums[i] = sums[i]! + mixQueuePosition(hashes[offset + i]!, queuePosition);
      }
    }
    finalizeSmallest(sums, into);
  }

  /**
   * Returns the number of messages ahead of this one in its channel. Mixing this count into the
   * fingerprint makes it sensitive to message order within a channel.
   */
  #queuePosition(state: SystemState, index: number): number {
    const channelOf = this.#channelOf;
    if (channelOf === null || index <= this.#messagesStart) {
      return 0;
    }
    const channel = channelOf(state[index]!);
    let aheadCount = 0;
    for (let i = index - 1; i >= this.#messagesStart && channelOf(state[i]!) === channel; i--) {
      aheadCount++;
    }
    return aheadCount;
  }
}

/**
 * Finalizes each pair of a high and a low half in `sums`, and writes the smallest result to `into`.
 */
function finalizeSmallest(sums: Int32Array, into: Fingerprint): void {
  let high = 0;
  let low = 0;
  for (let index = 0; index < sums.length; index += 2) {
    finalizeHash(sums[index]!, sums[index + 1]!, into);
    const nextHigh = into[0]!;
    const nextLow = into[1]!;
    if (index === 0 || nextHigh < high || (nextHigh === high && nextLow < low)) {
      high = nextHigh;
      low = nextLow;
    }
  }
  into[0] = high;
  into[1] = low;
}

/**
 * Combines a message's hash with `queuePosition`, the number of messages ahead of it in its
 * channel.
 */
function mixQueuePosition(hash: number, queuePosition: number): number {
  return queuePosition === 0 ? hash : mixBits(hash + Math.imul(queuePosition, 0x9e3779b1));
}
